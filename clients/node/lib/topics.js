//  topics: subscriptions (doc/reference/protocol.md, section 15): one connection to any member, which delivers the messages of
//  the whole cluster. While nothing arrives, it asks for a sign of life: a subscription to a token, which is answered.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { randomBytes } = require('./builtins.js').crypto;
const { inspect } = require('./builtins.js').util;
const { dial } = require('./dial.js');
const { Closed, ClusterMismatch, S, Unavailable, errorOf } = require('./errors.js');
const { Decoder } = require('./msgpack.js');
const { probe } = require('./probe.js');
const { startTimer } = require('./timing.js');
const { Denied, Frames, SIGNATURE, frame } = require('./wire.js');

const QUIET = 1000; // Then it asks
const MOST = 10000; // Messages that wait here; more wait at the server, which drops them at its own limit
const PATIENCE = 1000; // For each step of connecting, if there are other members to try; doubled with each round
const PUBLISHERS_MAX = 1024; // Members whose message numbers are remembered, for each topic
const DEAD = 5000; // Then it connects to another member: longer than a failover takes

//  A name with one of * ? [ and \ is a pattern.
function topicOf(channel) {
  if (typeof channel !== 'string' && !(channel instanceof Uint8Array))
    throw new TypeError('a channel name must be a string or bytes; pass several channels as separate arguments');
  const name = Buffer.from(channel);
  if (!name.length || name.length > 255 || name.includes(0))
    throw new TypeError(`a channel name must be 1 to 255 bytes with no zero byte: ${JSON.stringify(channel)}`);
  return Buffer.concat([Buffer.from(/[*?[\\]/.test(name.toString('latin1')) ? 'p' : 'c'), name, Buffer.alloc(1)]);
}

//  The endpoints that take subscribers, each with the public endpoint of its member.
function subscriberEndpoints(routes, configured, sealed) {
  const [routers, pubsub] = [routes.routers, routes.pubsub].map((ends) => (ends ?? []).filter((end) => end.startsWith('tcp://')));
  //  Only public endpoints support TLS. The two lists correspond only if every member is in both.
  const usePublic = sealed || (pubsub.length > 0 && pubsub.length !== routers.length);
  const ends = (usePublic ? routers : pubsub).map((endpoint, at) => ({ endpoint, router: routers[at] }));
  //  A single server may be behind NAT, where only the port that this client was given is reachable.
  if (ends.length === 1 && configured.length === 1 && ends[0].endpoint !== configured[0])
    ends.push({ endpoint: configured[0], router: configured[0] });
  return ends;
}

class Subscription {
  //  where: resolves with the result of subscriberEndpoints
  constructor(channels, decode, where, timeout, safety, identity) {
    if (!channels.length) throw new TypeError('at least one channel or pattern is required');
    this.topics = new Map(channels.map(topicOf).map((topic) => [topic.toString('latin1'), topic]));
    Object.assign(this, { decode, where, timeout, safety, identity, lost: 0, messages: [], waiting: [], closed: false, socket: null });
    this.confirmed = new Promise((resolve, reject) => Object.assign(this, { confirm: resolve, fail: reject }));
    this.confirmed.catch(() => {}); // Whoever waits for it is told
    this.isConfirmed = false;
    this.live = false; // The present connection is confirmed
    this.numbers = new Map(); // The last message on this connection, by publisher and topic
    this.first = Math.floor(Math.random() * 65536); // Spreads subscribers over the members
    this.attempts = 0; // Since the last confirmation
    this.cancelDeadline = startTimer(() => setImmediate(() => this.expire()), timeout);
    this.connect();
  }

  //  The first confirmation must come within the timeout. Later, the subscription keeps trying.
  expire() {
    if (this.isConfirmed) return;
    this.fail(this.why instanceof ClusterMismatch ? this.why : new Unavailable(this.why?.message ?? 'the server is not responding'));
    this.close();
  }

  async connect() {
    let ends;
    try {
      ends = await this.where();
      if (!ends.length) throw new Unavailable('no server accepts subscriptions');
    } catch (fault) {
      this.again(fault);
      return;
    }
    if (this.closed) return;
    this.safety.refresh();
    const round = Math.floor(this.attempts / ends.length);
    const patience = ends.length > 1 ? PATIENCE * 2 ** Math.min(round, 5) : Math.max(this.timeout, DEAD);
    Object.assign(this, { frames: new Frames('SUB', this.safety.user), tokens: [], subscribed: false,
      patience, unansweredSince: Infinity });
    this.heardAt = this.askedAt = performance.now();
    //  Timers run before the sockets are read. After a busy spell, what has arrived must count first.
    this.timer = setInterval(() => setImmediate((now) => this.look(now), performance.now()), QUIET / 4);
    const { endpoint, router } = ends[(this.first + this.attempts++) % ends.length];
    this.router = router;
    this.cancelDial = dial(endpoint, this.safety, undefined, (fault, socket) => (socket ? this.adopt(socket) : this.again(fault)));
  }

  //  The routes may still list a member whose address has passed to another cluster.
  checkCluster() {
    const onProgress = () => {
      this.heardAt = performance.now();
    };
    this.cancelProbe = probe(this.router, this.safety, onProgress, (fault, hello) => {
      const mismatch = !fault && this.identity.mismatch(hello);
      if (fault || mismatch) this.again(fault ?? new ClusterMismatch(`${this.router}: ${mismatch}`, S.CLUSTER_MISMATCH));
      else this.subscribe();
    });
  }

  subscribe() {
    this.subscribed = true;
    for (const topic of this.topics.values()) this.socket.write(frame([Buffer.from([1]), topic]));
    this.ask();
  }

  adopt(socket) {
    const end = (fault) => {
      if (this.socket === socket) this.again(fault);
    };
    this.socket = socket;
    this.safety.watchHandshake(socket, this.frames);
    this.heardAt = performance.now();
    socket.on('error', end).on('close', () => end(new Error('connection closed by the server')));
    socket.on('data', (data) => {
      try {
        if (this.socket === socket) this.receive(data);
      } catch (fault) {
        end(fault);
      }
    });
    socket.write(this.frames.begin());
  }

  hangUp() {
    clearInterval(this.timer);
    this.cancelDial?.();
    this.cancelProbe?.();
    this.socket?.destroy();
    this.socket = this.timer = null;
  }

  again(fault) {
    if (this.closed) return;
    this.hangUp();
    this.why = fault;
    //  Messages can arrive before all members have confirmed a connection, and then its end is a gap too.
    if (this.live || this.numbers.size) this.lost++;
    this.live = false;
    this.numbers.clear();
    if (fault instanceof Denied) {
      this.denial = errorOf(S.DENIED, 'SUBSCRIBE', { error: fault.message });
      this.fail(this.denial);
      for (const { reject } of this.waiting.splice(0)) reject(this.denial);
      this.close();
    } else this.retry = setTimeout(() => this.connect(), 50);
  }

  //  Only an unanswered probe counts against the server, never the time in which the program did not read.
  look(now) {
    if (!this.timer) return;
    if (this.socket?.isPaused()) this.unansweredSince = Infinity;
    else if (!this.subscribed) {
      if (now - this.heardAt >= this.patience) this.again(new Error('the server is not responding'));
    } else if (now - this.unansweredSince >= DEAD - QUIET) this.again(new Error('the server stopped responding'));
    else if (now - Math.max(this.heardAt, this.askedAt) >= (this.live ? QUIET : QUIET / 2)) this.ask();
  }

  //  Until the subscription is confirmed, earlier tokens stay valid: a distant server may still answer them.
  ask() {
    if (this.live) for (const token of this.tokens.splice(0)) this.socket.write(frame([Buffer.from([0]), token]));
    this.tokens.push(Buffer.from(`s${randomBytes(8).toString('hex')}\0`));
    this.askedAt = performance.now();
    this.unansweredSince = Math.min(this.unansweredSince, this.askedAt);
    this.socket.write(frame([Buffer.from([1]), this.tokens.at(-1)]));
  }

  receive(data) {
    this.heardAt = performance.now();
    this.unansweredSince = Infinity;
    const wasOpen = this.frames.open;
    const messages = this.frames.feed(data);
    if (this.frames.answer.length) this.socket.write(this.frames.answer);
    this.frames.answer = Buffer.alloc(0);
    if (this.frames.open && !wasOpen) {
      if (this.identity.isKnown) this.checkCluster();
      else this.subscribe();
    }
    for (const parts of messages) this.take(parts[0], parts[parts.length - 1]);
  }

  take(topic, body) {
    if (!this.live && this.tokens.some((token) => token.equals(topic))) {
      Object.assign(this, { isConfirmed: true, live: true, first: this.first + this.attempts, attempts: 0 });
      this.cancelDeadline();
      this.confirm(this);
    }
    const name = topic.toString('latin1');
    if (!this.topics.has(name) || !body.subarray(0, 3).equals(SIGNATURE)) return;
    if (this.numbers.size > PUBLISHERS_MAX * this.topics.size) {
      //  Most of these members have left the cluster. Forgetting their numbers could hide a gap, so it counts as one.
      this.numbers.clear();
      this.lost++;
    }
    for (const decoder = new Decoder(body, 3); !decoder.done;) {
      const [publisher, channel, number, data] = decoder.next();
      const from = `${publisher} ${name}`;
      const before = this.numbers.get(from) ?? number - 1;
      this.lost += number > before ? number - before - 1 : 1; // Otherwise the publisher has restarted.
      this.numbers.set(from, number);
      this.deliver({ channel: channel.toString(), data });
    }
  }

  deliver(message) {
    const reader = this.waiting.shift();
    if (reader) this.give(message, reader);
    else if (this.messages.push(message) >= MOST) this.socket.pause();
  }

  give({ channel, data }, { resolve, reject }) {
    try {
      resolve({ done: false, value: [channel, this.decode(data)] });
    } catch (fault) {
      reject(fault);
    }
  }

  next() {
    return new Promise((resolve, reject) => {
      if (this.messages.length) {
        this.give(this.messages.shift(), { resolve, reject });
        if (this.messages.length < MOST / 2 && this.socket?.isPaused()) this.socket.resume();
      } else if (this.denial) reject(this.denial);
      else if (this.closed) resolve({ done: true, value: undefined });
      else this.waiting.push({ resolve, reject });
    });
  }

  async return() {
    await this.close();
    return { done: true, value: undefined };
  }

  async close() {
    if (this.closed) return;
    this.closed = true;
    clearTimeout(this.retry);
    this.cancelDeadline();
    this.fail(new Closed('this subscription was closed'));
    for (const { resolve } of this.waiting.splice(0)) resolve({ done: true, value: undefined });
    const { socket } = this;
    this.hangUp();
    if (socket && !socket.closed) await new Promise((resolve) => socket.once('close', resolve));
  }

  [inspect.custom]() {
    return `Subscription { lost: ${this.lost}, closed: ${this.closed} }`;
  }

  [Symbol.asyncIterator]() {
    return this;
  }
}

module.exports = { Subscription, subscriberEndpoints };
