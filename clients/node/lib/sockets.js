//  sockets: gives the state machine its connections and its time. What one turn of the event loop asks goes into one
//  message.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { performance } = require('./builtins.js').perfHooks;
const process = require('./builtins.js').process;
const { setImmediate: nextTurn } = require('./builtins.js').timersPromises;
const { BulkCalls } = require('./bulk.js');
const { Machine } = require('./core.js');
const { dial } = require('./dial.js');
const { Closed, S } = require('./errors.js');
const { copyOf } = require('./msgpack.js');
const { WAITS } = require('./request.js');
const { TIMER_MAX, fulfilledBy } = require('./timing.js');
const { PING } = require('./wire.js');

const QUIET = 5; // Seconds of silence until a connection is probed
const IDLE_DELAY = 10; // Additional seconds for an idle client that also has connections for renewals
const BLOCKED = 20; // Milliseconds of delay that show that the program has blocked the event loop
const DEAD = 12; // Seconds of silence until it is closed
const SHORTAGES = ['EMFILE', 'ENFILE', 'ENOMEM', 'ENOBUFS'];
const DISCONNECTS = ['ECONNRESET', 'EPIPE', 'ETIMEDOUT']; // A server that stops causes these, even during a handshake.

//  The bytes that the kernel has accepted, and those that wait for it. Only the TCP handle reports the progress of a write.
//  A TLS handle, whose parent it is, counts the whole write until the last byte has left.
function uploadOf({ _handle: handle }) {
  const { bytesWritten = 0, writeQueueSize = 0 } = handle?._parent ?? handle ?? {};
  return { sent: bytesWritten - writeQueueSize, unsent: writeQueueSize };
}

//  Closes a connection that has gone dead. TCP keepalive is not enough: it pauses while data is unacknowledged, and Node
//  cannot set TCP_USER_TIMEOUT. Counts ticks instead of reading the clock, because a blocked event loop hears nothing.
function watchForSilence(link, socket, tick = 1000, mayDelay = () => false) {
  let silent = 0;
  let delayed = 0;
  let heardAt = link.heardAt;
  let upload = uploadOf(socket);
  const timer = setInterval(() => {
    //  A probe waits behind a large value, so progress with that value counts too.
    const before = upload;
    upload = uploadOf(socket);
    const progressed = before.unsent > 0 && upload.sent > before.sent;
    silent = !link.frames.open || link.heardAt !== heardAt || progressed ? 0 : silent + 1;
    heardAt = link.heardAt;
    if (!silent) delayed = 0;
    else if (silent === QUIET && mayDelay() && delayed++ < IDLE_DELAY) silent--;
    if (silent >= DEAD) socket.destroy(new Error(`no response for ${DEAD} seconds`));
    else if (silent === QUIET) socket.write(PING);
  }, tick).unref();
  socket.once('close', () => clearInterval(timer));
}

class Sockets {
  constructor(endpoints, timeout, safety, cluster) {
    this.machine = new Machine(endpoints, timeout, safety.user, cluster);
    this.safety = safety;
    this.bulkCalls = new BulkCalls();
    this.probesRarely = false;
    this.closing = false; // Only requests that give back a lock or a job are still accepted.
    this.closed = false;
    this.onIdle = null;
    this.fresh = []; // Requests since the last flush
    this.freshSince = 0;
    this.timer = null;
    this.timerAt = Infinity;
    this.flush = () => {
      const blocked = performance.now() - this.freshSince;
      if (blocked > BLOCKED) // The timeout starts when a request can be sent.
        for (const request of this.fresh) request.deadline += blocked;
      this.fresh = [];
      this.act();
    };
  }

  //  Resolves with the request when it is done.
  run(request) {
    return new Promise((resolve, reject) => {
      if (this.closed || !(request.givesBack || this.bulkCalls.sender)) this.throwIfCancelled();
      if (!request.unordered) this.bulkCalls.startEarlier(request.record);
      request.done = { resolve, reject };
      request.bulkCall = this.bulkCalls.sender;
      this.machine.ask(request, performance.now());
      if (this.fresh.push(request) > 1) return;
      this.freshSince = this.machine.now;
      process.nextTick(this.flush);
    });
  }

  throwIfCancelled(signal) {
    signal?.throwIfAborted();
    if (this.closing) throw new Closed('the client is closed');
  }

  //  Runs a request, and abandons it when the signal is aborted. It then rejects, unless the request has succeeded.
  async abortable(request, signal) {
    const abandon = () => this.abandon(request);
    signal?.throwIfAborted();
    signal?.addEventListener('abort', abandon);
    try {
      await this.run(request);
    } finally {
      signal?.removeEventListener('abort', abandon);
    }
    if (request.status !== S.OK) signal?.throwIfAborted();
    return request;
  }

  //  Nobody waits for it any more.
  abandon(request) {
    if (this.closed) return;
    this.machine.abandon(request, performance.now());
    this.act();
  }

  //  Connects, or checks that the router still responds, without waiting for a request.
  checkConnection() {
    this.machine.now = performance.now();
    if (this.machine.router) this.machine.learnSoon();
    else this.machine.search.begin(true);
    this.act();
  }

  endReservation(reservation) {
    if (this.closed) return;
    this.machine.endReservation(reservation, performance.now());
    this.act();
  }

  //  Does what the machine wants.
  act() {
    const { machine } = this;
    if (this.closed) return;
    while (machine.busy.length || machine.sends.length || machine.closes.length || machine.connects.length) {
      machine.flush(performance.now());
      const { closes, connects, sends } = machine;
      if (closes.length) this.destroy(closes.splice(0));
      if (connects.length) for (const link of connects.splice(0)) this.connect(link);
      machine.sends = [];
      for (const link of sends) {
        const { out } = link;
        if (!link.transport?.socket || !out.length) continue;
        link.out = [];
        link.transport.socket.write(out.length === 1 ? out[0] : Buffer.concat(out));
      }
    }
    const { finished } = machine;
    if (finished.length) {
      machine.finished = [];
      for (const request of finished) request.done?.resolve(request);
    }
    if (this.onIdle && machine.idle) this.onIdle();
    const due = machine.nextAt;
    if (due >= this.timerAt) return;
    clearTimeout(this.timer);
    this.timerAt = due;
    //  Timers run before the sockets are read. After a busy spell, the replies that have arrived must count first.
    const delay = Math.min(Math.max(0, Math.ceil(due - performance.now())), TIMER_MAX);
    this.timer = setTimeout(() => setImmediate((now) => this.tick(now), performance.now()), delay);
  }

  tick(now) {
    if (this.closed) return;
    this.timerAt = Infinity;
    this.safety.refresh();
    this.machine.tick(now);
    this.act();
  }

  destroy(links) {
    for (const link of links) {
      link.transport?.cancel();
      link.transport?.socket?.destroy();
      link.transport = null;
    }
  }

  connect(link) {
    const transport = link.transport = { socket: null, cancel: null };
    let why = 'connection closed by the server';
    let obstructed = false;
    const { frames } = link;
    const callback = (size, buffer) => {
      if (link.transport !== transport) return;
      this.machine.receive(link, copyOf(buffer, size), performance.now());
      this.act();
    };
    const ended = () => {
      if (link.transport !== transport) return;
      Object.assign(link, { transport: null, obstructed });
      this.machine.closed(link, why, performance.now());
      this.act();
    };
    const onread = { buffer: Buffer.allocUnsafeSlow(65536), callback }; // Cheaper than events
    transport.cancel = dial(link.endpoint, this.safety, onread, (failure, socket) => {
      if (!socket) {
        why = failure.message;
        obstructed = SHORTAGES.includes(failure.code);
        ended();
        return;
      }
      transport.socket = socket.on('close', ended).on('error', (fault) => {
        obstructed = !frames.open && !DISCONNECTS.includes(fault.code);
        why = obstructed && this.safety.sealed ? `the TLS handshake failed: ${fault.reason ?? fault.message}` : fault.message;
      });
      this.safety.watchHandshake(socket, frames);
      watchForSilence(link, socket, undefined, () => this.probesRarely && this.machine.idle);
      for (const part of link.out.splice(0)) socket.write(part);
    });
  }

  //  Rejects new requests, and cancels those that wait for a lock, a job or a change.
  beginClose() {
    this.closing = true;
    for (const request of this.machine.unfinished) {
      if (request.forsaken || (request.kind < WAITS && request.record[0] !== 'TAKE')) continue;
      request.done?.reject(new Closed('the client was closed during the request'));
      this.machine.abandon(request, performance.now());
    }
    this.act();
  }

  //  Resolves when all requests are finished, or at the time `end`.
  async drain(end) {
    let idle;
    await this.bulkCalls.close(end);
    do {
      await nextTurn(); // A reply may lead to another request, as when a leader resigns.
      if (this.machine.idle) return;
      idle = new Promise((resolve) => {
        this.onIdle = resolve;
      });
    } while (await fulfilledBy(idle, end));
  }

  //  Resolves when the connections are gone.
  async close() {
    if (this.closed) return;
    this.machine.endSessions();
    this.act();
    this.closed = true;
    clearTimeout(this.timer);
    const { machine } = this;
    for (const request of [...machine.unfinished, ...machine.finished])
      request.done?.reject(new Closed('the client was closed during the request'));
    const transports = [...machine.links.values(), ...machine.closes].map((link) => link.transport).filter(Boolean);
    for (const { cancel } of transports) cancel();
    const sockets = transports.map(({ socket }) => socket).filter(Boolean);
    await Promise.all(sockets.map((socket) => new Promise((resolve) => {
      if (socket.closed) resolve();
      socket.once('close', resolve);
      socket.destroy();
    })));
  }
}

module.exports = { Sockets, watchForSilence };
