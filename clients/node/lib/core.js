//  core: the state machine of a client, without sockets and clocks. doc/reference/protocol.md, section 14, has its rules, and
//  clients/cases.json has its test cases.
//
//  The front end hands over requests (ask), bytes (receive), lost connections (closed) and the time in milliseconds
//  (tick). After each of these it opens the links in `connects`, closes those in `closes`, sends `out` of those in
//  `sends`, and tells the requests in `finished`.
//
//  A request is QUEUED at a link, FLYING once it is sent, and LATER while it waits for another attempt. Requests of one
//  slot wait together, so that none overtakes an earlier one for its key. A new request is HELD while it waits for its turn
//  before or after a transaction, or for an earlier read of its key.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Batch } = require('./batches.js');
const { NAMES, S, UPGRADE_ADVICE } = require('./errors.js');
const { Identity } = require('./identity.js');
const { Losers } = require('./losers.js');
const { Decoder, encode, encodeRecord } = require('./msgpack.js');
const { Ordering } = require('./ordering.js');
const { Parking } = require('./parking.js');
const { PendingReads } = require('./reads.js');
const { DONE, FLYING, HELD, LATER, POLL_SLOT, QUEUED, READ, Request, UNGUARDED, WAITS, WRITE } = require('./request.js');
const { Runs, withOptions } = require('./runs.js');
const { Search } = require('./search.js');
const { SessionUse } = require('./sessions.js');
const { ASK_FOR_PROGRESS, Broken, CauseKind, Frames, SIGNATURE, frame } = require('./wire.js');

const [IDLE, CONNECTING, OPEN] = [0, 1, 2];

const SILENCE = 500; // Without a reply for so long, a request is lost; then twice as long, up to eight times
const CONNECT_MIN = 5000; // A connection attempt gets the timeout, but at least this long
const LEARN_SILENCE = 250;
const SLOW_TRANSFER = 250; // A transfer is slow if it still advances this long after a request was sent
const CONGESTION = 1500; // How long after a slow transfer the other connections may need to recover
const STARVED_MAX = 4000; // The longest silence that congestion explains
const TRANSFER_MAX = 120000; // The longest time for which a transfer keeps a CHANGES open
const LEARN_PAUSE = 100; // Between two questions for routes
const LEARN_AGAIN = 10000; // While in use
const LEARN_WAITING = 1500; // While a LOCK waits, because its silence does not show whether the router is alive
const LEARN_ISOLATED = 1000; // While the router has no quorum
const SHUN = 2000; // An owner that was silent is avoided for so long
const LEVEL_MIN = 7; // The lowest format level that has every feature of this client
const BATCH = 256; // Requests in a message: more gain nothing
const BODY = 1 << 20; // Bytes in a message, unless a single request is larger
const CHARGE = 128; // Bytes of a WITH record, and of the options that a run adds
const NOTHING = Buffer.alloc(0);

const isBody = (data, at) => data[at] === 0x5a && data[at + 1] === 0x47 && data[at + 2] === 1;

//  A connection to an endpoint, open or not.
class Link {
  constructor(endpoint) {
    this.endpoint = endpoint;
    this.state = IDLE;
    this.frames = new Frames();
    this.queue = [];
    this.runs = new Runs();
    this.flying = 0; // Requests in flight, except for LOCK, CHANGES and WAIT
    this.bytes = 0; // Theirs
    this.dirty = false; // It is in Machine.busy
    this.out = [];
    this.since = 0; // When it began to connect
    this.checkId = 0; // The id of the HELLO that checks which cluster a new connection has reached
    this.heardAt = 0;
    this.progressAt = -Infinity; // When a transfer that delays its replies last advanced, here or between members
    this.carriedAt = -Infinity; // When a transfer on this connection itself last advanced
    this.congestedUntil = -Infinity; // Until then, a slow transfer on another connection may starve this one
    this.shunnedUntil = 0;
    this.shuns = 0;
    this.pushes = 0; // Number of the last push INVALIDATE
    this.confirmedAt = 0; // When the latest tracked read that it has answered was sent
    this.tells = false; // It owns partitions, and tells when keys change
    this.obstructed = false; // Its last attempt failed in the handshake, or for lack of a local resource.
    this.transport = null; // The front end's
  }

  //  Whether one of the client's own questions is waiting for the connection to open.
  get awaitsHandshake() {
    return this.state === CONNECTING && Boolean(this.queue[0]?.then);
  }
}

class Machine {
  constructor(endpoints, timeout = 5000, user = undefined, cluster = undefined) {
    this.identity = new Identity(cluster);
    this.user = user;
    this.timeout = timeout;
    this.links = new Map();
    this.router = null;
    this.owners = []; // Links, by partition
    this.epoch = 0;
    this.older = 0; // Tables in a row that were older than this one
    this.session = this.lockSession = null; // LOCK waits, and would hold back the ack of the others
    this.heads = new Map(); // Encoded WITH records, by session
    this.clockOffset = null; // The cluster's time minus `now`, if it has AP maps
    this.era = this.lockEra = -1;
    this.use = this.lockUse = new SessionUse();
    this.window = this.batch = 1;
    this.hasRuns = true; // Requests carry the option `after`. The scenarios that all clients share turn this off.
    this.windowBytes = this.frameMax = 1 << 16;
    this.now = 0; // As the front end said last
    this.lastId = 1; // 1 is the id of WITH
    this.open = new Map(); // In the order of their ids
    this.reads = new PendingReads((request) => this.place(request));
    this.parking = new Parking();
    this.losers = new Losers();
    this.ordering = new Ordering(this.open, (request, previous) => {
      if (!this.losers.absorb(request, previous, this.lastId) && !Batch.absorb(this, request)) this.start(request);
    });
    this.locks = new Map(); // Those that wait for a lock
    this.polls = new Map(); // Those that wait for changes or jobs; they hold back no ack
    this.questions = new Map(); // The client's own
    this.later = new Map(); // By slot: { due, requests, flying }
    this.laterAt = this.lookAt = this.learnAt = Infinity;
    this.learnedAt = -Infinity;
    this.askedAt = Infinity; // When the router was asked for routes, until it answers
    this.refusedFrom = Infinity; // Since when the router only refuses
    this.refusedFor = 1000;
    this.busy = [];
    this.connects = [];
    this.closes = [];
    this.sends = [];
    this.finished = [];
    this.onInvalidate = () => {};
    this.onDone = () => {}; // Before anybody is told
    this.onConnected = () => {}; // May repeat the same value
    this.onReconnect = () => {}; // A server may have restarted.
    this.carriesRenewals = false; // See channel.js.
    this.search = new Search(this, endpoints);
  }

  //  ------------------------------------------------------------------------------------------------
  //  What the front end calls

  //  Takes a new request. flush sends it.
  ask(request, now) {
    this.now = request.askedAt = now;
    request.deadline = now + (request.timeout || this.timeout) + (request.kind >= WAITS ? request.record[4].wait ?? 0 : 0);
    this.lookAt = Math.min(this.lookAt, request.deadline);
    request.data = encodeRecord(this.lastId + 1, request.record); // Throws for a value that the protocol does not have
    request.id = request.rank = ++this.lastId;
    this.table(request).set(request.id, request);
    if (request.kind >= WAITS || request.unordered) this.place(request);
    else if (this.ordering.admit(request)) this.start(request);
    else request.state = HELD;
    if (now - this.learnedAt > LEARN_AGAIN && this.router) this.learnSoon();
  }

  //  Nobody waits for it any more. What was not sent never is.
  abandon(request, now) {
    this.now = now;
    if (request.state === DONE || request.forsaken) return;
    if (request.record[0] === 'TAKE' && (request.state === FLYING || request.doubt)) {
      //  It stays open, because only its reply has the receipt with which the job can be released.
      this.finished.push(Object.assign(request, { forsaken: true, status: S.MAYBE, deadline: now + 2 * this.timeout }));
    } else this.giveUp(request);
  }

  //  Starts the requests that have waited behind a reservation.
  endReservation(reservation, now) {
    this.now = now;
    this.ordering.finish(reservation);
  }

  //  Tells the router that the sessions have ended. Nothing waits for a reply, because they expire anyway.
  endSessions() {
    //  BYE could overtake and cancel an unanswered write, such as the release of a lock.
    if (this.router?.state !== OPEN || this.open.size || this.locks.size) return;
    const parts = [...this.use.byeRecords(), ...this.lockUse.byeRecords()].slice(0, this.window)
      .map((record) => encodeRecord(++this.lastId, record));
    while (parts.length) this.router.out.push(frame([SIGNATURE, ...parts.splice(0, Math.max(1, this.batch))]));
    this.sends.push(this.router);
  }

  get idle() {
    return !(this.open.size || this.locks.size || this.polls.size);
  }

  //  The requests of the program.
  get unfinished() {
    return [...this.open.values(), ...this.locks.values(), ...this.polls.values()];
  }

  //  Puts what was asked since the last time into messages.
  flush(now) {
    this.now = now;
    const { busy } = this;
    this.busy = [];
    for (const link of busy) {
      link.dirty = false;
      if (link.state === OPEN) this.write(link);
      else if (link.state === IDLE && link.queue.length) {
        const frames = new Frames('DEALER', this.user);
        Object.assign(link, { state: CONNECTING, since: now, checkId: 0, frames, out: [frames.begin()] });
        this.connects.push(link);
        this.lookAt = Math.min(this.lookAt, now + SILENCE);
      }
    }
  }

  receive(link, data, now) {
    this.now = link.heardAt = now;
    const { frames } = link;
    try {
      if (data[0] === 0 && data[1] === data.length - 2 && frames.open && !frames.size && !frames.parts.length) {
        if (isBody(data, 2)) this.replies(link, data, 5); // One short message: the usual case
        if (link.queue.length) this.stir(link);
        return;
      }
      const wasOpen = frames.open;
      const messages = frames.feed(data);
      if (frames.takeProgress()) link.progressAt = link.carriedAt = now;
      if (frames.takeRelayReport()) link.progressAt = now;
      if (frames.open && !wasOpen) frames.answer = Buffer.concat([frames.answer, ASK_FOR_PROGRESS]);
      if (frames.answer.length) {
        link.out.push(frames.answer);
        frames.answer = frames.answer.subarray(0, 0);
        this.sends.push(link);
      }
      if (link.state === CONNECTING && frames.open && !link.checkId) this.checkCluster(link);
      for (const message of messages) {
        const body = message[message.length - 1];
        if (isBody(body, 0)) this.replies(link, body, 3);
      }
    } catch (fault) {
      link.obstructed = !frames.open;
      this.closes.push(link);
      if (fault instanceof Broken) this.drop(link, fault.message, fault.kind);
      else this.drop(link, `malformed reply: ${fault.message}`);
      return;
    }
    if (link.queue.length) this.stir(link);
  }

  //  The connection has ended, or could not be made.
  closed(link, why, now) {
    this.now = now;
    this.drop(link, why);
  }

  //  Does what is due.
  tick(now) {
    this.now = now;
    if (Math.min(this.lookAt, this.routerSilentAt) <= now) this.look(); // It may find congestion that explains the silence.
    if (this.learnAt <= now) this.learn();
    if (this.routerSilentAt <= now) {
      this.askedAt = Infinity;
      this.search.begin(true);
    }
    this.search.tick();
    if (this.laterAt <= now) this.release();
  }

  //  When tick has something to do next.
  get nextAt() {
    return Math.min(this.lookAt, this.laterAt, this.learnAt, this.routerSilentAt, this.search.due);
  }

  //  The probes wait behind a transfer, like any other request.
  get routerSilentAt() {
    const { router, askedAt } = this;
    if (!router || askedAt === Infinity) return askedAt + LEARN_SILENCE;
    //  During any transfer they get longer, because it takes time to tell whether it is slow.
    const wait = [...this.links.values()].some((link) => link.carriedAt > askedAt) ? SILENCE : LEARN_SILENCE;
    return Math.max(askedAt + wait, router.progressAt + SILENCE, this.starvedUntil(router, askedAt));
  }

  //  ------------------------------------------------------------------------------------------------
  //  Sending

  table({ kind }) {
    return kind < WAITS ? this.open : kind === WAITS ? this.locks : this.polls;
  }

  useOf({ kind }) {
    return kind === WAITS ? this.lockUse : this.use;
  }

  target(request) {
    const { owners } = this;
    if (owners.length && request.slot >= 0 && request.moves <= 3) {
      const link = owners[(request.slot * owners.length) >> 14];
      if (link && !link.shunnedUntil) return link;
    }
    return this.router;
  }

  //  A renewal cannot afford to wait for a handshake, so it goes through the router until the primary is connected.
  openTarget(request) {
    const link = this.target(request);
    if (!this.router || link.state === OPEN) return link;
    if (link.state === IDLE && !link.queue.length) this.question(link, 'HELLO', null, () => {});
    return this.router;
  }

  //  It has something to send.
  stir(link) {
    if (link.dirty) return;
    link.dirty = true;
    this.busy.push(link);
  }

  //  Called when a request's turn has come. A reservation is granted, and keeps the turn until endReservation.
  start(request) {
    if (request.reserves) {
      this.open.delete(request.id);
      this.finished.push(Object.assign(request, { state: DONE, status: S.OK }));
    } else this.reads.admit(request);
  }

  //  Queues it, or lets it wait behind others of its slot.
  place(request) {
    if (this.later.size && this.later.has(request.lane)) {
      this.postpone(request);
      return;
    }
    if ((request.kind === WRITE || request.kind === WAITS) && !request.guard) {
      request.guard = request.kind === WRITE ? this.session : this.lockSession;
      if (!request.guard) {
        this.postpone(request, Infinity);
        if (this.router) this.learnSoon();
        else this.search.begin(true);
        return;
      }
      this.useOf(request).add(request.slot);
    }
    const link = this.carriesRenewals ? this.openTarget(request) : this.target(request);
    if (!link) {
      this.postpone(request, Infinity);
      this.search.begin(true);
      return;
    }
    request.state = QUEUED;
    request.link = link;
    link.queue.push(request);
    this.stir(link);
  }

  //  As many messages as the window has room for.
  write(link) {
    let at = 0;
    for (let before = -1; at < link.queue.length && at !== before;) {
      before = at;
      at = this.writeSome(link, at);
    }
    link.queue = at < link.queue.length ? link.queue.slice(at) : [];
    if (link.out.length) {
      this.sends.push(link);
      this.lookAt = Math.min(this.lookAt, this.now + SILENCE);
    }
  }

  //  A message of what fits, from this place on. Returns the place behind it.
  writeSome(link, first) {
    const parts = [SIGNATURE, NOTHING]; // Room for WITH
    let guard = null;
    let waits = false;
    let size = 0;
    let at = first;
    for (; at < link.queue.length && at - first < this.batch && !waits; at++) {
      const request = link.queue[at];
      if (request.state !== QUEUED || request.link !== link) continue; // It was given up
      const isOrdered = request.lane >= 0 && request.kind < WAITS;
      if (isOrdered && ((this.later.size && this.later.has(request.lane)) || link.runs.blocks(request))) {
        this.postpone(request); // An earlier request was rejected while this one waited, or has another session.
        continue;
      }
      const cost = request.data.length + CHARGE;
      if (cost > this.frameMax) {
        this.finish(request, S.TOOBIG, null, 0, { error: 'the request is too large' });
        continue;
      }
      if (link.flying && (link.flying >= this.window || link.bytes + cost > this.windowBytes)) break;
      const another = guard && request.guard && request.guard !== guard && !request.guard.equals(guard);
      if (parts.length > 2 && (another || size + cost > BODY || request.kind >= WAITS)) break;
      if (!this.parking.admit(request)) continue;
      waits = request.kind >= WAITS;
      guard ??= request.guard;
      const data = this.hasRuns && isOrdered ? link.runs.send(request, this.open) : request.data;
      parts.push(request.followers ? withOptions(request, { park: true }) : data);
      request.state = FLYING;
      request.sentAt = this.now;
      if (waits) continue; // A LOCK, CHANGES or WAIT is alone: its reply may take a minute
      size += cost;
      link.flying++;
      link.bytes += cost;
    }
    if (parts.length > 2) {
      if (guard) parts[1] = this.head(guard, waits ? this.locks : this.open);
      link.out.push(frame(parts));
    }
    return at;
  }

  //  WITH: what is behind it belongs to a session. The server may forget its results of requests before `ack`.
  //  Valid until the next call.
  head(guard, known) {
    const ack = known.keys().next().value;
    if (this.clockOffset !== null) // AP maps recognize a write that has been delayed.
      return encode([1, 'WITH', null, null, null, { session: guard, ack, sent: Math.round(this.now + this.clockOffset) }]);
    let head = this.heads.get(guard);
    if (!head) {
      if (this.heads.size > 3) this.heads.clear();
      head = encode([1, 'WITH', null, null, null, { session: guard, ack: 2 ** 32 }]);
      this.heads.set(guard, head);
    }
    head.writeUInt32BE(Math.floor(ack / 2 ** 32), head.length - 8); // The last element, in eight bytes
    head.writeUInt32BE(ack % 2 ** 32, head.length - 4);
    return head;
  }

  //  ------------------------------------------------------------------------------------------------
  //  Replies

  replies(link, body, start) {
    const decoder = new Decoder(body, start);
    while (!decoder.done) {
      const reply = decoder.next();
      const number = reply[0];
      const status = reply[1];
      const value = reply[2] ?? null; // Others may leave out the last ones
      const version = reply[3] ?? 0;
      const meta = reply[4] ?? null;
      const request = this.open.get(number) ?? this.locks.get(number) ?? this.polls.get(number);
      if (!request) this.other(link, number, status, value, version, meta);
      else if (status < S.MAYBE || status > S.STALE_REQUEST) {
        if (link === this.router) {
          this.refusedFrom = Infinity;
          this.refusedFor = 1000;
        }
        if (meta?.dropped && request.expectsValue(status)) { // Returning null would claim that there was no value.
          this.finish(request, S.MAYBE, null, 0, { error: 'the request was executed, but the server no longer has its result' });
        } else this.finish(request, status, value, version, meta);
      } else if (request.link === link && request.state === FLYING) this.refuse(link, request, status, meta ?? {});
    }
  }

  finish(request, status, value = null, version = 0, meta = null) {
    this.land(request);
    request.state = DONE;
    this.table(request).delete(request.id);
    request.status = status;
    request.value = value;
    request.version = version;
    request.meta = meta;
    this.onDone(request);
    this.reads.finish(request);
    this.ordering.finish(request);
    request.batch?.finished(request);
    if (!request.forsaken) this.finished.push(request);
    else if (status === S.OK) this.ask(request.undo(), this.now);
    this.losers.answer(this);
  }

  //  An answer to the client's own question, a push, or a late reply.
  other(link, number, status, value, version, meta) {
    if (link.state === CONNECTING && number === link.checkId) this.checked(link, status, value);
    else if (number) {
      const question = this.questions.get(number);
      if (!question) return;
      this.questions.delete(number);
      this.land(question);
      Object.assign(question, { status, value, meta });
      question.then(link, question);
    } else if (status === 'VIEW' && version > this.epoch) this.learnSoon();
    else if (status === 'INVALIDATE') {
      const missed = version !== link.pushes + 1;
      link.pushes = version;
      this.onInvalidate(missed ? null : value);
    }
  }

  //  Nothing has happened, or nobody knows: another attempt, unless there cannot be one.
  refuse(link, request, status, meta) {
    const wasParked = Boolean(request.followers);
    this.land(request);
    request.cause = String(meta.error ?? '');
    request.refused = status;
    if (status === S.SESSION_EXPIRED || status === S.STALE_REQUEST) {
      if (request.doubt) this.finish(request, S.MAYBE, null, 0, meta);
      else this.expired(request);
      return;
    }
    if (status === S.MAYBE) {
      if (request.kind === UNGUARDED) {
        this.finish(request, status, null, 0, meta);
        return;
      }
      request.doubt = request.writes;
    }
    if (link === this.router && status !== S.BUSY) this.search.refused();
    let pause = meta.retry ?? 0;
    if (status === S.MOVED) pause = this.moved(request, meta);
    else if (status === S.UNAVAILABLE || status === S.MAYBE || status === S.TIMEOUT) {
      this.learnSoon();
      pause = Math.min(8 * 2 ** request.refusals, 200);
    } else if (status === S.TRYAGAIN && meta.park && link !== this.router && Parking.accept(request, this.now)) {
      //  An endpoint that ignores the option must not cause a busy loop.
      pause = wasParked ? request.sentAt + pause - this.now : 0;
    } else if (!pause) pause = Math.min(2 ** request.refusals, 50);
    request.refusals++;
    this.postpone(request, this.now + pause);
  }

  moved(request, meta) {
    this.learnSoon();
    if (++request.moves > 3) return Math.min(2 ** (request.moves - 3), 50);
    const owner = this.link(meta.owner ?? '');
    if (owner && this.owners.length && meta.epoch >= this.epoch)
      this.owners[(request.slot * this.owners.length) >> 14] = owner;
    return 0;
  }

  //  Its session is too old, and it was not executed: it becomes a new request under a new session.
  expired(request) {
    if (request.kind === WAITS) {
      if (this.lockSession?.equals(request.guard)) [this.lockSession, this.lockEra] = [null, -1];
    } else if (this.session?.equals(request.guard)) [this.session, this.era] = [null, -1];
    request.guard = null;
    request.renew = true;
    this.learnSoon();
    this.postpone(request);
  }

  //  ------------------------------------------------------------------------------------------------
  //  Other attempts

  //  Everything that a link was to do is done by others.
  drop(link, why, kind = CauseKind.OTHER) {
    const wasOpen = link.state === OPEN;
    const queued = link.queue;
    const flying = this.flyingAt(link);
    Object.assign(link, { state: IDLE, out: [], queue: [], pushes: 0, progressAt: -Infinity, carriedAt: -Infinity });
    this.onInvalidate(null);
    if (this.router === link) {
      this.router = null;
      this.askedAt = Infinity;
      this.onConnected(false);
      this.search.begin(true);
    } else if (queued.length || flying.length || !wasOpen) this.shun(link);
    if (wasOpen && this.router) this.onReconnect();
    this.search.failed(link, why, kind);
    //  Some may have found another way by now, or have been given up
    for (const request of flying) if (request.state === FLYING && request.link === link) this.lost(request);
    for (const request of queued) {
      if (request.then) this.questions.delete(request.id);
      else if (request.state === QUEUED && request.link === link) this.postpone(request);
    }
    link.flying = link.bytes = 0;
  }

  flyingAt(link) {
    return [...this.questions.values(), ...this.unfinished]
      .filter((request) => request.link === link && request.state === FLYING);
  }

  //  It is not in flight any more.
  land(request) {
    if (request.state === FLYING && request.kind < WAITS && request.link) {
      request.link.flying--;
      if (request.guard) request.link.runs.land(request);
      request.link.bytes -= request.data.length + CHARGE;
      const lane = this.later.size ? this.later.get(request.lane) : undefined;
      if (lane?.flying?.delete(request) && !lane.flying.size) this.laterAt = Math.min(this.laterAt, lane.due);
    }
    request.state = LATER;
    if (request.followers) for (const follower of this.parking.land(request)) this.postpone(follower);
  }

  //  It is sent when this time has come, as are the others of its slot.
  postpone(request, due = 0) {
    this.land(request);
    let lane = this.later.get(request.lane);
    if (!lane) this.later.set(request.lane, lane = { due: 0, requests: [], flying: null });
    lane.requests.push(request);
    lane.due = Math.max(lane.due, due);
    this.laterAt = Math.min(this.laterAt, lane.due);
    request.link = null;
  }

  //  Before a retry, a lane collects its slot's unsent requests, and notes those in flight, which may be rejected too.
  gather() {
    const lanes = new Map([...this.later].filter(([slot, lane]) => slot >= 0 && lane.due <= this.now && !lane.flying
      && lane.requests.some((request) => request.kind < WAITS)));
    if (!lanes.size) return;
    for (const lane of lanes.values()) lane.flying = new Set();
    for (const request of this.open.values()) {
      if (request.state === FLYING) lanes.get(request.lane)?.flying.add(request);
      else if (request.state === QUEUED && lanes.has(request.lane)) this.postpone(request);
    }
    for (const link of this.links.values()) link.queue = link.queue.filter((request) => request.link === link);
  }

  //  Queues those whose pause is over, in the order in which they were asked.
  release() {
    const requests = [];
    this.gather();
    this.laterAt = Infinity;
    for (const [slot, lane] of this.later) {
      if (lane.flying?.size) continue;
      if (lane.due <= this.now) {
        this.later.delete(slot);
        for (const request of lane.requests) requests.push(request);
      } else this.laterAt = Math.min(this.laterAt, lane.due);
    }
    Parking.choose(requests.sort((one, other) => one.rank - other.rank));
    for (const request of requests) {
      if (request.state !== LATER) continue;
      if (request.renew) this.renew(request);
      this.place(request);
    }
  }

  renew(request) {
    const known = this.table(request);
    known.delete(request.id);
    Object.assign(request, { id: ++this.lastId, renew: false, losses: 0 });
    request.data = encode([request.id, ...request.record]);
    known.set(request.id, request);
  }

  //  There will be no answer to this attempt.
  lost(request) {
    this.land(request);
    request.losses++;
    if (request.then) this.questions.delete(request.id);
    else if (request.kind === UNGUARDED) this.finish(request, S.MAYBE);
    else {
      request.doubt = request.writes;
      this.postpone(request);
    }
  }

  //  There is a router, or a session, again.
  resume() {
    for (const lane of this.later.values()) if (lane.due === Infinity) lane.due = this.now;
    this.laterAt = this.later.size ? this.now : Infinity;
  }

  //  Owners have changed. What is on its way to another one is sent again, so that nothing overtakes it.
  reroute() {
    for (const link of this.links.values()) {
      for (const request of link.queue)
        if (!request.then && request.state === QUEUED && request.link === link && this.target(request) !== link)
          this.postpone(request);
      link.queue = link.queue.filter((one) => one.then || (one.state === QUEUED && one.link === link));
    }
    const waits = [...this.polls.values()].filter((request) => request.slot !== POLL_SLOT);
    for (const request of [...this.open.values(), ...waits])
      if (request.state === FLYING && request.kind !== UNGUARDED && this.target(request) !== request.link)
        this.lost(request);
  }

  //  The router serves its keys for a while.
  shun(link) {
    link.shunnedUntil = this.now + SHUN * 2 ** Math.min(link.shuns++, 5);
    this.lookAt = Math.min(this.lookAt, this.now + SILENCE);
    this.learnSoon();
    this.reroute();
  }

  //  ------------------------------------------------------------------------------------------------
  //  Silence and deadlines

  //  Looks for what is overdue.
  look() {
    const denied = this.search.denied();
    this.lookAt = Infinity;
    this.noteCongestion();
    for (const link of [...this.links.values()]) this.lookAtLink(link);
    for (const request of this.unfinished) {
      if (request.state === DONE) continue;
      const transferUntil = request.state === FLYING ? request.link.progressAt + SILENCE : -Infinity;
      if (request.record[0] === 'CHANGES') // Its watch would only ask for the same changes again.
        request.deadline = Math.max(request.deadline, Math.min(transferUntil, request.sentAt + TRANSFER_MAX));
      if (request.bulkCall) request.deadline = Math.max(request.deadline, request.bulkCall.answeredAt + (request.timeout || this.timeout));
      if (request.deadline <= this.now || denied) {
        this.giveUp(request);
        continue;
      }
      let due = Math.min(request.deadline, this.search.checkRenewal(request));
      if (request.state === FLYING) {
        let late = Math.max(request.silentUntil + SILENCE * 2 ** Math.min(request.losses, 3), transferUntil);
        if (late <= this.now) late = this.overdue(request);
        due = Math.min(due, late, request.kind === WAITS ? this.checkRouter() : Infinity);
      }
      this.lookAt = Math.min(this.lookAt, due);
    }
  }

  //  A client's connections usually share a network link. If that is slow, TCP can starve some while others advance.
  noteCongestion() {
    const slow = new Set();
    for (const { state, link, sentAt } of this.open.values())
      if (state === FLYING && link.carriedAt >= sentAt + SLOW_TRANSFER) slow.add(link);
    for (const link of this.links.values())
      for (const other of slow)
        if (other !== link) link.congestedUntil = Math.max(link.congestedUntil, other.carriedAt + CONGESTION);
  }

  //  Until then, congestion explains why there is no reply to what was sent at this time.
  starvedUntil(link, since) {
    return Math.min(link.congestedUntil, Math.max(since, link.progressAt) + STARVED_MAX);
  }

  //  Returns when to do so again.
  checkRouter() {
    if (this.learnedAt + LEARN_WAITING > this.now) return this.learnedAt + LEARN_WAITING;
    this.learnSoon();
    return this.now + LEARN_WAITING;
  }

  lookAtLink(link) {
    if (link.state === CONNECTING) this.lookAtAttempt(link);
    if (link.shunnedUntil) {
      if (link.shunnedUntil <= this.now && this.routerIsTransferring()) link.shunnedUntil = this.now + SILENCE;
      if (link.shunnedUntil <= this.now) {
        link.shunnedUntil = 0;
        this.reroute();
      } else this.lookAt = Math.min(this.lookAt, link.shunnedUntil);
    }
  }

  //  Whether a return to an owner would resend a request that is part of a slow transfer through the router.
  routerIsTransferring() {
    const { router, now } = this;
    if (!router || Math.max(router.progressAt + SILENCE, router.congestedUntil) <= now) return false;
    return this.flyingAt(router).some(({ slot, kind, sentAt, data }) =>
      slot >= 0 && kind <= WRITE && (sentAt + SILENCE <= now || data.length > BODY));
  }

  //  A slow connection attempt continues until the timeout. Requests do not wait for it, but go to the router.
  lookAtAttempt(link) {
    const limit = link.since + Math.max(this.timeout, CONNECT_MIN);
    if (limit <= this.now) {
      this.closes.push(link);
      this.drop(link, 'not responding');
    } else if (link.since + SILENCE > this.now) this.lookAt = Math.min(this.lookAt, link.since + SILENCE);
    else {
      if (!link.shunnedUntil) this.shun(link);
      else if (link.shunnedUntil <= this.now) link.shunnedUntil = this.now + SILENCE;
      this.lookAt = Math.min(this.lookAt, limit);
    }
  }

  //  A reply is missing. Returns when to look again.
  overdue(request) {
    const { link } = request;
    if (request.kind === UNGUARDED) return Infinity;
    const until = this.starvedUntil(link, request.silentUntil);
    //  Each look also checks whether the congestion continues.
    if (request.kind !== WAITS && until > this.now) return Math.min(until, this.now + SILENCE);
    if (request.kind === WAITS || link.heardAt > Math.max(request.silentUntil, link.progressAt)) {
      if (request.kind !== WAITS && request.losses) this.search.begin(false);
      this.lost(request);
    } else if (link !== this.router) this.shun(link);
    else if (this.askedAt === Infinity && !this.search.active) this.learnSoon(); // It shows whether it is alive
    return this.now + SILENCE;
  }

  //  Its deadline has come, or nobody waits for it.
  giveUp(request) {
    request.batch?.withdraw(request);
    const flying = request.state === FLYING;
    let status = S.TIMEOUT;
    if (request.kind === WAITS && (flying || request.doubt) && !request.forsaken) {
      this.forsake(request);
      return;
    }
    if (request.writes && (flying || request.doubt)) status = S.MAYBE;
    else if (!this.router && this.search.mismatches.size) {
      status = S.CLUSTER_MISMATCH;
      Object.assign(request, { wrongCluster: true, cause: this.search.cause() });
    } else if (!this.router && this.search.hasCause(CauseKind.TOO_OLD)) {
      status = S.BADOP;
      request.cause = this.search.cause();
    } else if ([S.UNAVAILABLE, S.BUSY, S.TRYAGAIN].includes(request.refused)) status = request.refused;
    else if (!this.router) {
      status = S.UNAVAILABLE;
      request.cause = this.search.cause();
    }
    if (status === S.MAYBE) this.useOf(request).canEnd = false; // See endSessions.
    this.finish(request, status, null, 0, request.cause ? { error: request.cause } : null);
  }

  //  A LOCK that may still be granted is resent with the shortest wait, which takes it out of the server's queue. If the
  //  answer is that it was granted, it is unlocked.
  forsake(request) {
    const record = [...request.record.slice(0, 4), { ...request.record[4], wait: Math.min(request.record[4].wait ?? 0, 1) }];
    const other = Object.assign(new Request(record, request.slot, WAITS), request, { record, state: LATER, doubt: true });
    Object.assign(other, { forsaken: true, deadline: this.now + 2 * this.timeout, done: null });
    other.data = encodeRecord(other.id, record);
    this.finish(request, S.MAYBE);
    this.locks = new Map([...this.locks, [other.id, other]].sort(([one], [another]) => one - another)); // For the ack
    this.postpone(other);
    this.lookAt = Math.min(this.lookAt, this.now + SILENCE);
  }

  //  ------------------------------------------------------------------------------------------------
  //  Routes and sessions

  //  The link to an endpoint. null: it cannot be reached from here.
  link(endpoint) {
    if (!endpoint.startsWith('tcp://')) return null;
    let found = this.links.get(endpoint);
    if (!found) this.links.set(endpoint, found = new Link(endpoint));
    return found;
  }

  //  A connection counts as open only after its server has shown that it belongs to this client's cluster.
  checkCluster(link) {
    if (!this.identity.isKnown) {
      this.opened(link);
      return;
    }
    link.checkId = ++this.lastId;
    link.out.push(frame([SIGNATURE, encode([link.checkId, 'HELLO'])]));
    this.sends.push(link);
  }

  //  Returns whether it has ended the connection. Such a server would ignore options, and so give wrong results.
  dropIfTooOld(link, { level = 0 }) {
    if (level >= LEVEL_MIN) return false;
    this.closes.push(link);
    this.drop(link, `the server is too old for this client; ${UPGRADE_ADVICE}`, CauseKind.TOO_OLD);
    return true;
  }

  checked(link, status, hello) {
    if (status === S.OK && this.dropIfTooOld(link, hello)) return;
    const why = status === S.OK ? this.identity.mismatch(hello) : `not ready (${NAMES[status]})`;
    if (why) {
      this.closes.push(link);
      this.drop(link, why, status === S.OK ? CauseKind.WRONG_CLUSTER : CauseKind.OTHER);
    } else this.opened(link);
  }

  opened(link) {
    link.state = OPEN;
    link.shuns = 0;
    link.obstructed = false;
    this.search.mismatches.delete(link.endpoint);
    this.stir(link);
  }

  //  Something that the client itself wants to know.
  question(link, op, options, then) {
    const request = new Request(options ? [op, null, null, null, options] : [op]);
    Object.assign(request, { id: ++this.lastId, then, link });
    request.data = encode([request.id, ...request.record]);
    this.questions.set(request.id, request);
    const at = link.queue.findIndex((one) => !one.then);
    link.queue.splice(at < 0 ? link.queue.length : at, 0, request); // In front of the program's
    this.stir(link);
  }

  learnSoon() {
    this.learnAt = Math.min(this.learnAt, Math.max(this.now, this.learnedAt + LEARN_PAUSE));
  }

  //  Asks the router for routes and a session.
  learn() {
    this.learnAt = Infinity;
    if (!this.router || this.askedAt !== Infinity) return;
    this.learnedAt = this.askedAt = this.now;
    this.question(this.router, 'ROUTES', null, (link, reply) => this.takeRoutes(link, reply));
    this.question(this.router, 'HELLO', { views: true }, (link, reply) => {
      if (link !== this.router) return;
      this.askedAt = Infinity;
      if (reply.status !== S.OK || this.dropIfTooOld(link, reply.value)) return;
      this.search.heard();
      this.takeHello(reply.value);
    });
  }

  //  Takes limits and session from the router's HELLO: each has another one. The second is for locks.
  takeHello(hello) {
    this.identity.learn(hello);
    this.clockOffset = hello.clock ? hello.clock - this.now : null;
    this.onConnected(!hello.isolated);
    if (hello.isolated) {
      this.search.begin(false);
      this.learnAt = Math.min(this.learnAt, this.now + LEARN_ISOLATED);
    }
    [this.window, this.windowBytes] = hello.window;
    this.batch = Math.min(hello.batch, BATCH);
    this.frameMax = hello.frame;
    const era = hello.era ?? 0;
    const session = Buffer.from(hello.session);
    if (!this.session || era > this.era) {
      [this.session, this.era, this.use] = [session, era, new SessionUse(session, hello)];
      if (!this.lockSession) this.learnSoon();
    } else if (!this.lockSession || era > this.lockEra) {
      [this.lockSession, this.lockEra, this.lockUse] = [session, era, new SessionUse(session, hello)];
    } else return;
    this.resume();
  }

  takeRoutes(link, { status, value: table }) {
    if (link !== this.router) return;
    if (status !== S.OK) {
      this.learnSoon();
      return;
    }
    this.older = table.epoch < this.epoch ? this.older + 1 : 0;
    if (this.older > 0 && this.older < 3) return;
    this.older = 0;
    if (table.epoch > this.epoch) [this.refusedFrom, this.refusedFor] = [Infinity, 1000];
    this.epoch = table.epoch;
    const ends = table.endpoints.map((end) => this.link(end));
    for (const end of ends) if (end) end.tells = true;
    this.owners = Array.from({ length: table.partitions }, (_, at) => ends[table.owners.readUInt16BE(2 * at)] ?? null);
    this.search.routers = (table.routers ?? []).filter((end) => end.startsWith('tcp://'));
    this.reroute();
    this.trim();
  }

  //  Closes links that nothing needs.
  trim() {
    const needed = new Set([...this.owners, this.router]);
    for (const [endpoint, link] of this.links) {
      if (needed.has(link) || this.search.needs(link)) continue;
      if ([...link.queue, ...this.flyingAt(link)].some((one) => !one.then)) continue;
      for (const question of this.questions.values()) if (question.link === link) this.questions.delete(question.id);
      link.queue = []; // Else flush would connect it again, and nobody would close it
      this.links.delete(endpoint);
      this.search.forget(endpoint);
      if (link.tells) this.onInvalidate(null);
      if (link.state !== IDLE) {
        link.state = IDLE;
        this.closes.push(link);
      }
    }
  }

  //  Goes on with this router. anew: it belongs to another cluster, which knows nothing of what was sent.
  settle(router, hello, anew) {
    const former = this.router;
    this.router = router;
    this.askedAt = this.refusedFrom = Infinity;
    this.refusedFor = 1000;
    if (anew) this.beginAnew(router);
    router.shunnedUntil = 0;
    if (former && former !== router) for (const request of this.flyingAt(former)) this.lost(request);
    this.takeHello(hello);
    this.learnedAt = -Infinity;
    this.learnSoon();
    this.reroute();
    this.resume();
    this.trim();
    if (!former || anew) this.onReconnect();
  }

  beginAnew(router) {
    Object.assign(this, { owners: [], epoch: 0, older: 0, session: null, lockSession: null, era: -1, lockEra: -1 });
    this.lockUse.canEnd = false;
    for (const request of [...this.open.values(), ...this.locks.values()]) {
      if (request.kind !== READ && (request.doubt || request.state === FLYING))
        this.finish(request, S.MAYBE, null, 0, { error: 'the cluster was restarted' });
      else if (request.guard) {
        request.guard = null;
        request.renew = true;
        if (request.state === QUEUED) this.postpone(request);
      }
    }
    for (const link of [...this.links.values()]) {
      if (link === router || link.state === IDLE) continue;
      this.closes.push(link);
      this.drop(link, 'belongs to another cluster');
    }
  }
}

module.exports = { Machine };
