//  keeper: the state machine of kept entries and owned tables, which stores, renews, restores and removes one key. See section
//  10.12 of doc/reference/protocol.md.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Background } = require('./background.js');
const { bytesOf, check, randomId, textOf } = require('./calls.js');
const { copyOf } = require('./codecs.js');
const { Fenced, NameTaken, Replaced, S, Unavailable } = require('./errors.js');
const { Fence } = require('./fence.js');
const { only } = require('./options.js');
const { INTERVAL } = require('./renewal.js');
const { READ, Request, WRITE } = require('./request.js');
const { FINAL, classOf } = require('./retry.js');
const { fulfilledBy } = require('./timing.js');
const { slotOf } = require('./wire.js');

const [TTL_MIN, TTL_MAX] = [0.1, 3600]; // Seconds
const TIMEOUT_MIN = 1000; // Milliseconds. A shorter request would end before the client notices that a member is silent.
const RENEW_TIMEOUT_MIN = 2500; // A renewal must outlast two searches for another member.
const SMALL_VALUE = 4096; // Restoring a value of more bytes could delay the renewals of other entries.

/**
 * One KEEP or OWN. Only a write that `creates` the key can succeed without an existing entry.
 * @typedef {{ op: string, value: unknown, options?: object, bytes: number, creates: boolean }} Write
 */

/**
 * What a keeper stores: one value, or rows. Each write from `nextWrite` gets `stored`, or else `unsent`, unless the work ends.
 * @typedef {object} Payload
 * @property {string} noun What messages call it.
 * @property {boolean} isDue Whether it has changes that the server may lack.
 * @property {boolean} isFailing Whether the last attempt to store such a change has failed.
 * @property {(exists: boolean) => Write} nextWrite
 * @property {(write: Write) => void} stored
 * @property {(write: Write) => void} [unsent] Takes back a write that may not have been executed.
 * @property {(write: Write, fault: Error) => boolean} shrink Handles TOOBIG, and returns whether a smaller write can follow.
 * @property {(write: Write, fault: Error) => boolean} postpone Answers the waiting calls after a failure, and returns whether a
 *   different write can follow without a pause.
 * @property {() => void} [lapsed]
 * @property {(fault: Error) => void} end Rejects the waiting calls, because the work has stopped.
 */

//  Runs one kind of request whenever it is due, with at most one in flight.
class Routine {
  /** @type {Promise<void> | undefined} */
  running;
  #step;
  #timer;
  #abandon;
  #stopped = false;

  /** @param {() => Promise<number>} step Resolves with the time at which it is due again. */
  constructor(step) {
    this.#step = step;
  }

  start() {
    if (this.running || this.#stopped) return;
    clearTimeout(this.#timer);
    this.running = this.#step().then((due) => {
      this.running = undefined;
      if (due < Infinity) this.startAt(due);
    });
  }

  startAt(due) {
    clearTimeout(this.#timer);
    if (!this.#stopped) this.#timer = setTimeout(() => this.start(), Math.max(0, Math.ceil(due - performance.now())));
  }

  send(sockets, request) {
    this.#abandon = () => sockets.abandon(request);
    return sockets.run(request);
  }

  abandon() {
    if (this.running) this.#abandon?.();
  }

  stop() {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }
}

class Keeper {
  /** @type {Background} */
  background;
  #map;
  #payload;
  #names; // The keys to try, in order
  #at = 0; // The present one
  #ttl; // Milliseconds
  #ifFree;
  #instance = randomId(); // By this, the server recognizes a repeated write.
  #token;
  #version; // From the last write
  #exists = false;
  #mayBeOvertaken = false; // A write without a reply may still be on its way on the program's connections.
  #mayBeRecreated = false; // A write without a reply may have outdated the token or the version.
  //  These run side by side, so that the entry is renewed while a new value is uploaded or retried.
  #storing = new Routine(() => this.#store());
  #renewing = new Routine(() => this.#renew());

  /**
   * @param {object} map
   * @param {(string | Uint8Array)[]} names With `ifFree`, the keeper takes the first one that is free.
   * @param {Payload} payload
   * @param {object} [options]
   */
  constructor(map, names, payload, options) {
    const { ttl = 10, ifFree, onState, onError } = only(options, 'ttl', 'ifFree', 'onState', 'onError');
    if (typeof ttl !== 'number' || !(ttl >= TTL_MIN && ttl <= TTL_MAX))
      throw new RangeError(`the ttl of a kept entry must be a number from ${TTL_MIN} to ${TTL_MAX} seconds, not ${ttl}`);
    this.#map = map;
    this.#payload = payload;
    this.#names = names.map((name) => copyOf(bytesOf(name)));
    this.#ttl = Math.round(ttl * 1000);
    this.#ifFree = Boolean(ifFree);
    this.background = new Background(map.grid, { subject: this.#subject,
      states: ['up', 'down'], callbacks: { onState, onError }, lease: this.#ttl, close: () => this.#remove(),
      onReconnect: () => (this.#exists ? this.#renewing : this.#storing).startAt(0) });
  }

  get #key() {
    return this.#names[this.#at];
  }

  get #subject() {
    return `the ${this.#payload.noun} "${this.#key}" in the map "${this.#map.name}"`;
  }

  get key() {
    return textOf(this.#key);
  }

  get token() {
    if (this.#token === undefined) this.#map.grid.gaveEmptyToken = true;
    return this.#token;
  }

  get fence() {
    if (this.#token === undefined)
      throw new Fenced(`${this.#subject} has no fence, because it has not been stored; await waitUp() first`, S.FENCED);
    return new Fence(this.#map.name, this.#key, this.#token);
  }

  /** Sends what is due now, or after the write that is in flight. */
  store() {
    this.#storing.startAt(0); // This covers a write that is just finishing.
    this.#storing.start();
  }

  get #briefTimeout() {
    return Math.min(this.#map.timeout || this.#map.grid.timeout, Math.max(TIMEOUT_MIN, Math.ceil(INTERVAL * this.#ttl)));
  }

  #request(op, kind, value, options, timeout) {
    const map = this.#map;
    const request = new Request([op, map.name, this.#key, value, options], slotOf(this.#key), kind);
    if (timeout) request.setTimeout(timeout);
    if (kind === WRITE) map.grid.near.forget(map.name, this.#key);
    return request;
  }

  //  RENEW is safe to repeat, so it needs no session.
  async #renew() {
    if (!this.#exists) return Infinity;
    const [sentAt, version] = [performance.now(), this.#version];
    const due = sentAt + INTERVAL * this.#ttl;
    try {
      const request = this.#request('RENEW', READ, this.#token, { stored: version }, Math.max(this.#briefTimeout, RENEW_TIMEOUT_MIN));
      const { status } = await this.#renewing.send(this.#map.grid.channel.sockets, request.skipOrdering());
      if (this.background.stoppedBy || !this.#exists) return Infinity;
      if (status !== S.OK && version !== this.#version) return 0; // A write has succeeded meanwhile.
      //  The entry's own write may be the cause, and only the reply to a write can tell.
      if ((status === S.NOTFOUND || status === S.REPLACED) && this.#mayBeRecreated && this.#payload.isDue) return due;
      if (check(request, S.NOTFOUND).status !== S.OK) {
        this.#lapse();
        this.#storing.startAt(0);
        return Infinity;
      }
      this.background.confirm(sentAt + this.#ttl, this.#payload.isFailing);
      return due;
    } catch (fault) {
      return this.#handle(fault);
    }
  }

  #lapse() {
    if (!this.#exists) return;
    this.#exists = false;
    this.#payload.lapsed?.();
    this.background.failed(new Unavailable('the entry has lapsed, and is being stored again', S.NOTFOUND), true);
  }

  //  What the program asks for keeps its order with its other requests. Only restoring a small value counts as a renewal.
  async #send({ op, value, options, bytes, creates }) {
    const { grid, timeout } = this.#map;
    const isRenewal = this.#token !== undefined && !this.#exists && bytes <= SMALL_VALUE && !this.#mayBeOvertaken;
    const sockets = isRenewal ? grid.channel.sockets : grid.sockets;
    const identity = { owner: this.#token, stored: this.#version, instance: this.#instance, nx: this.#ifFree || undefined };
    const request = this.#request(op, WRITE, value, { px: this.#ttl, ...identity, ...options }, timeout);
    const wasInDoubt = this.#mayBeRecreated;
    this.#mayBeRecreated ||= creates;
    const { status } = await this.#storing.send(sockets, request);
    if (status !== S.MAYBE) this.#mayBeRecreated = wasInDoubt && status !== S.OK;
    if (sockets === grid.sockets && (status === S.OK || status === S.MAYBE)) this.#mayBeOvertaken = status === S.MAYBE;
    return check(request);
  }

  get #isDue() {
    return !this.#exists || this.#payload.isDue;
  }

  async #store() {
    if (!this.#isDue) return Infinity;
    const [sentAt, write] = [performance.now(), this.#payload.nextWrite(this.#exists)];
    try {
      ({ value: this.#token, version: this.#version } = await this.#send(write));
    } catch (fault) {
      return this.#storeFailed(write, fault);
    }
    this.#exists ||= write.creates;
    this.#payload.stored(write);
    if (this.#exists) {
      this.#map.grid.channel.open();
      this.#renewing.startAt(sentAt + INTERVAL * this.#ttl);
      this.background.confirm(sentAt + this.#ttl, this.#payload.isFailing);
      this.background.notify('up');
    }
    return this.#isDue ? 0 : Infinity;
  }

  #storeFailed(write, fault) {
    if (this.background.stoppedBy) return Infinity;
    this.#payload.unsent?.(write);
    if (fault.status === S.NOTFOUND && !write.creates) {
      this.#lapse();
      return 0;
    }
    if (this.#ifFree && this.#token === undefined && [S.EXISTS, S.REPLACED].includes(fault.status)) return this.#tryNextName();
    if (fault.status === S.TOOBIG && this.#payload.shrink(write, fault)) return 0;
    const due = this.#handle(fault);
    return !this.background.stoppedBy && this.#payload.postpone(write, fault) ? 0 : due;
  }

  #tryNextName() {
    const { length } = this.#names;
    if (this.#at + 1 < length) {
      this.#at++;
      this.background.subject = this.#subject;
      return 0;
    }
    const what = length > 1 ? `all ${length} names from "${this.#names[0]}" to "${this.#key}" are` : `the name "${this.#key}" is`;
    return this.#handle(new NameTaken(`${what} taken in the map "${this.#map.name}"; choose another name or try again later`, S.EXISTS));
  }

  //  Returns the time of the next attempt.
  #handle(fault) {
    if (this.background.stoppedBy) return Infinity;
    if (classOf(fault) !== FINAL) return performance.now() + this.background.failed(fault, false);
    this.#storing.stop();
    this.#renewing.stop();
    this.#payload.end(fault);
    this.background.stop(fault);
    return Infinity;
  }

  //  A write in flight may still create the entry, and only its reply has the token that removes it.
  async #remove() {
    const isReplaced = this.background.error instanceof Replaced;
    this.#storing.stop();
    this.#renewing.stop();
    this.#renewing.abandon();
    if (this.#storing.running) await fulfilledBy(this.#storing.running, performance.now() + this.#briefTimeout);
    this.#storing.abandon();
    this.#payload.end(this.background.stoppedBy);
    if (this.#token === undefined || isReplaced) return;
    const request = Object.assign(this.#request('UNKEEP', WRITE, this.#token, undefined, this.#briefTimeout), { givesBack: true });
    await this.#map.grid.run(request).catch(() => {}); // The entry will lapse anyway.
  }
}

//  What programs can do with both a kept entry and an owned table.
class Kept {
  #keeper;

  /** @param {Keeper} keeper */
  constructor(keeper) {
    this.#keeper = keeper;
  }

  get key() {
    return this.#keeper.key;
  }

  get token() {
    return this.#keeper.token;
  }

  get fence() {
    return this.#keeper.fence;
  }

  get state() {
    return this.#keeper.background.state;
  }

  get error() {
    return this.#keeper.background.error;
  }

  waitUp(options) {
    return this.#keeper.background.waitUntilGood(options);
  }

  close() {
    return this.#keeper.background.close();
  }
}

module.exports = { Keeper, Kept };
