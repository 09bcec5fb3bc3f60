//  request: one record, and its state on the way through the state machine in core.js.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { S } = require('./errors.js');

const [QUEUED, FLYING, LATER, DONE, HELD] = [0, 1, 2, 3, 4];
const [READ, WRITE, UNGUARDED, WAITS, POLLS] = [0, 1, 2, 3, 4]; // UNGUARDED: no session; WAITS: LOCK; POLLS: CHANGES, WAIT
const POLL_SLOT = -2; // CHANGES goes to the router, but its retries must not delay the other requests without a slot.
const UNORDERED_LANE = -3;
//  The writes whose callers need the value of a successful reply
const RETURNS_VALUE = new Set(['GETDEL', 'GETPUT', 'INCR', 'DECR', 'INCRBYFLOAT', 'APPEND', 'SETRANGE', 'UPDATE', 'EXEC',
  'TAKE', 'REQUEUE', 'LOCK', 'TRYLOCK', 'KEEP', 'OWN']);

class Request {
  constructor(record, slot = -1, kind = READ) {
    this.record = record; // Without the id
    this.slot = slot;
    this.lane = slot; // The requests of one lane wait together for a retry.
    this.kind = kind;
    this.id = 0;
    this.rank = 0; // Its first id, which keeps its place in the order when a new session gives it another
    this.data = null;
    this.state = QUEUED;
    this.link = null;
    this.guard = null; // The session that it was sent under
    this.timeout = 0; // Milliseconds, or 0 for the client's timeout
    this.deadline = Infinity;
    this.bulkCall = undefined; // The call whose other replies extend its deadline
    this.askedAt = this.sentAt = 0;
    this.losses = this.moves = this.refusals = 0;
    this.doubt = false; // An attempt without an answer may have been executed
    this.forsaken = false; // A LOCK or TAKE that nobody waits for any more
    this.givesBack = false; // It releases a lock or a job, so it is accepted even while the client closes
    this.renew = false; // It needs another id, under another session
    this.refused = 0; // The last refusal,
    this.cause = ''; // and its text
    this.mayPark = false; // Its primary has offered to keep it until a locked key is free.
    this.earlier = this.later = null; // Its neighbors among the writes in flight for its slot (runs.js)
    this.followers = null; // While it is parked: the requests that wait for it
    this.stamp = -1; // Of the copy that is made of its reply; -1: none
    this.then = null; // Of the client's own questions
    this.done = null; // The front end's
    this.status = -1;
    this.value = null;
    this.version = 0;
    this.meta = null;
    this.optimistic = false; // It is a read or a conditional commit of transact(), which retries after a conflict
    this.reserves = false; // It is never sent, and only reserves a turn; see ordering.js.
    this.written = null; // The maps and keys that a TRANSACT writes, if they are known
    this.combinable = false; // It is a commit that may join a Batch.
    this.sentAfter = 0; // The requests up to this rank had been made before this commit was sent.
    this.batchMax = 0; // The size limit of a Batch that begins with it, or 0 for the default
    this.batch = null;
    this.pendingKey = null; // Where PendingReads counts this read
    this.silence = kind === POLLS ? record[4]?.wait ?? 0 : 0; // Milliseconds for which the server may hold it
    this.wrongCluster = false; // It failed because only another cluster was reachable.
  }

  addOptions(more) {
    const [op, map, key, value, options] = this.record;
    this.record = [op, map, key, value, { ...options, ...more }];
  }

  //  Lets it overtake the client's other requests, and lets them overtake it.
  skipOrdering() {
    this.lane = UNORDERED_LANE - (this.isRenewal ? 1 + this.slot : 0); // One failing partition must not delay all renewals.
    return this;
  }

  get unordered() {
    return this.lane <= UNORDERED_LANE;
  }

  //  Replaces the client's timeout, and tells the server.
  setTimeout(milliseconds) {
    this.addOptions({ deadline: milliseconds });
    this.timeout = milliseconds;
  }

  //  The request that gives back what this LOCK or TAKE was granted.
  undo() {
    const [op, map, key] = this.record;
    const record = op === 'TAKE' ? ['ACK', map, key, this.value?.[0], { release: true, unseen: true }] : ['UNLOCK', map, key, this.value];
    return Object.assign(new Request(record, this.slot, WRITE), { givesBack: true });
  }

  //  Whether the caller of this write needs the value of a reply with this status.
  expectsValue(status) {
    const [op, , , , options] = this.record;
    if (op === 'PUT') return Boolean(options?.get) && [S.OK, S.EXISTS, S.MISMATCH].includes(status);
    if (op === 'CAS') return status === S.MISMATCH;
    return status === S.OK && RETURNS_VALUE.has(op);
  }

  get writes() {
    return this.kind > READ && this.kind < POLLS;
  }

  //  Whether it extends the life of a kept entry, a lock or a job.
  get isRenewal() {
    const [op, , , , options] = this.record;
    if (op === 'OWN') return Boolean(options?.owner && options.reset);
    return op === 'RENEW' || op === 'LEASE' || Boolean(op === 'KEEP' ? options?.owner : op === 'ACK' && options?.px);
  }

  //  Until then, a missing reply is expected.
  get silentUntil() {
    return this.sentAt + this.silence;
  }
}

module.exports = { DONE, FLYING, HELD, LATER, POLLS, POLL_SLOT, QUEUED, READ, Request, UNGUARDED, WAITS, WRITE };
