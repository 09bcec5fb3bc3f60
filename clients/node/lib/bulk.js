//  bulk: runs getMany, setMany and deleteMany a part at a time, so that a large call does not block the event loop and its renewals.
//
//  Requests for one key still keep their order: a later request first starts the waiting entries for its keys.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('./builtins.js').buffer;
const { Closed, Maybe } = require('./errors.js');
const { keysOf } = require('./ordering.js');
const { TimeSlice, fulfilledBy, isTransient } = require('./timing.js');

const WINDOW = 16384; // The most unanswered entries of one call
const WINDOW_BYTES = 16 << 20; // The next entry waits while the unanswered keys and values have this many bytes.
const BLOCKING_SHARE = 1 / 6; // The share of the shortest lease for which a call may encode before it returns
const STARTED = Symbol('started');

//  Two binary keys may get the same text, which only starts an entry early.
const textOf = (key) => (key instanceof Uint8Array ? Buffer.from(key).toString() : key);
//  For a string this counts characters, which is close enough and needs no pass over it.
const sizeOf = ({ key, value }) => key.length + (value?.length ?? 0);

/**
 * @typedef {object} Plan
 * @property {string} map
 * @property {unknown[]} keys
 * @property {(at: number) => object} prepare Checks and encodes an entry. If it throws, the call sends nothing more.
 * @property {(prepared: object) => Promise<unknown>} send
 * @property {() => number} shortestLease Returns the milliseconds of the shortest lease that the client is renewing.
 */

class BulkCall {
  /** When an entry last succeeded. The timeout of the others begins again then, because replies may be of any size. */
  answeredAt = -Infinity;
  #calls;
  #plan;
  #prepared;
  #results;
  #index; // Built only if another request uses the map meanwhile
  #unanswered = 0;
  #unansweredBytes = 0;
  #failure; // The error of the first entry that has failed, and its position
  #cancelled = false;
  #wake;

  /**
   * @param {BulkCalls} calls
   * @param {Plan} plan
   */
  constructor(calls, plan) {
    this.#calls = calls;
    this.#plan = plan;
    this.#prepared = new Array(plan.keys.length);
    this.#results = new Array(plan.keys.length);
  }

  async run() {
    const { keys, prepare, shortestLease } = this.#plan;
    const slice = new TimeSlice();
    //  The program may change its values after the call, so they are encoded right away unless that endangers a lease.
    let blocksUntil;
    try {
      for (let at = 0; at < keys.length && !this.#cancelled; at++) {
        this.#prepared[at] ??= prepare(at);
        if (slice.isOver && performance.now() >= (blocksUntil ??= slice.startedAt + BLOCKING_SHARE * shortestLease())) await slice.next();
      }
      for (let at = 0; at < keys.length && !this.#cancelled; at++) {
        this.#start(at);
        if (this.#unanswered >= WINDOW || this.#unansweredBytes >= WINDOW_BYTES) await this.#answered(WINDOW / 2, WINDOW_BYTES / 2);
        if (slice.isOver) await slice.next();
      }
    } finally {
      this.#calls.remove(this);
    }
    await this.#answered(0, 0);
    if (this.#failure) throw this.#failure.fault;
    return this.#results;
  }

  #answered(left, bytesLeft) {
    return new Promise((resolve) => {
      this.#wake = () => this.#unanswered <= left && this.#unansweredBytes <= bytesLeft && resolve();
      this.#wake();
    });
  }

  async #start(at) {
    let prepared = this.#prepared[at];
    if (prepared === STARTED || this.#cancelled) return;
    this.#prepared[at] = STARTED;
    this.#unanswered++;
    let size = 0;
    try {
      prepared ??= this.#plan.prepare(at);
      size = sizeOf(prepared);
      this.#unansweredBytes += size;
      this.#results[at] = await this.#calls.sendFor(this, this.#plan.send, prepared);
      this.answeredAt = performance.now();
    } catch (fault) {
      this.fail(fault, at);
    }
    this.#unanswered--;
    this.#unansweredBytes -= size;
    this.#wake?.();
  }

  //  During an outage, each further part would take another timeout.
  fail(fault, at = Infinity) {
    if (!this.#failure || at < this.#failure.at) this.#failure = { fault, at };
    this.#cancelled ||= isTransient(fault) || fault instanceof Maybe || fault instanceof Closed;
  }

  startKey(map, key) {
    if (map !== this.#plan.map) return;
    const { first, next } = this.#index ??= this.#buildIndex();
    for (let at = first.get(key) ?? -1; at >= 0; at = next[at]) this.#start(at);
    first.delete(key);
  }

  //  A key may occur several times, so each position links to the next one with the same key.
  #buildIndex() {
    const { keys } = this.#plan;
    const [first, next] = [new Map(), new Int32Array(keys.length)];
    for (let at = keys.length - 1; at >= 0 && this.#prepared[at] !== STARTED; at--) {
      const key = textOf(keys[at]);
      next[at] = first.get(key) ?? -1;
      first.set(key, at);
    }
    return { first, next };
  }
}

//  The bulk calls of one client that still have entries to send, oldest first.
class BulkCalls {
  /** @type {BulkCall | undefined} The call that is making a request right now. */
  sender;
  /** @type {Set<BulkCall>} */
  #waiting = new Set();
  #onEmpty;

  /**
   * Resolves with the result of each entry, or rejects with the first error.
   * @param {Plan} plan
   */
  run(plan) {
    const call = new BulkCall(this, plan);
    this.#waiting.add(call);
    return call.run();
  }

  remove(call) {
    this.#waiting.delete(call);
    if (!this.#waiting.size) this.#onEmpty?.();
  }

  sendFor(call, send, prepared) {
    const outer = this.sender;
    this.sender = call;
    try {
      return send(prepared);
    } finally {
      this.sender = outer;
    }
  }

  /**
   * Starts the entries that a new request must not overtake.
   * @param {unknown[]} record
   */
  startEarlier(record) {
    if (!this.#waiting.size) return;
    for (const call of this.#waiting) {
      if (call === this.sender) return;
      for (const [map, key] of keysOf(record)) call.startKey(String(map), textOf(key));
    }
  }

  /**
   * Waits until all entries have been sent, and cancels those that are left at the time `end`.
   * @param {number} end
   */
  async close(end) {
    if (!this.#waiting.size) return;
    await fulfilledBy(new Promise((resolve) => {
      this.#onEmpty = resolve;
    }), end);
    for (const call of this.#waiting) call.fail(new Closed('the client was closed during the request'));
  }
}

module.exports = { BulkCalls };
