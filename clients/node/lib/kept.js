//  kept: an entry that lives as long as this client renews it. See section 10.12 of doc/reference/protocol.md.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Background } = require('./background.js');
const { bytesOf, check } = require('./calls.js');
const { copyOf, encodeWith } = require('./codecs.js');
const { Replaced, S, Unavailable } = require('./errors.js');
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

/** @typedef {{ data: Buffer, resolve: (stored: boolean) => void, reject: (fault: Error) => void, remembered?: boolean }} Update */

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

class KeptEntry {
  #map;
  #key;
  #ttl; // Milliseconds
  #background;
  #data; // The value to restore after a lapse
  /** @type {Update | undefined} A new value that the server has not accepted yet. */
  #update;
  #token;
  #version; // From the last KEEP
  #exists = false;
  #mayBeOvertaken = false; // A KEEP without a reply may still be on its way on the program's connections.
  //  These run side by side, so that the entry is renewed while a new value is uploaded or retried.
  #storing = new Routine(() => this.#store());
  #renewing = new Routine(() => this.#renew());

  constructor(map, key, value, options) {
    const { ttl = 10, onState, onError } = only(options, 'ttl', 'onState', 'onError');
    if (typeof ttl !== 'number' || !(ttl >= TTL_MIN && ttl <= TTL_MAX))
      throw new RangeError(`the ttl of a kept entry must be a number from ${TTL_MIN} to ${TTL_MAX} seconds, not ${ttl}`);
    this.#map = map;
    this.#key = copyOf(bytesOf(key));
    this.#ttl = Math.round(ttl * 1000);
    this.#data = copyOf(encodeWith(map.codec, value));
    this.#background = new Background(map.grid, { subject: `the kept entry "${this.#key}" in the map "${map.name}"`,
      states: ['up', 'down'], callbacks: { onState, onError }, lease: this.#ttl, close: () => this.#remove(),
      onReconnect: () => (this.#exists ? this.#renewing : this.#storing).startAt(0) });
    this.#storing.start();
  }

  get state() {
    return this.#background.state;
  }

  get error() {
    return this.#background.error;
  }

  waitUp(options) {
    return this.#background.waitUntilGood(options);
  }

  async set(value) {
    if (this.#background.stoppedBy) throw this.#background.stoppedBy;
    const data = copyOf(encodeWith(this.#map.codec, value));
    return new Promise((resolve, reject) => {
      this.#update?.resolve(false);
      this.#update = { data, resolve, reject };
      if (this.#background.rejection?.status === S.TOOBIG) this.#background.clearError(); // That was about another value.
      this.#storing.startAt(0); // This covers a KEEP that is just finishing.
      this.#storing.start();
    });
  }

  close() {
    return this.#background.close();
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
    try {
      const request = this.#request('RENEW', READ, this.#token, { stored: version }, Math.max(this.#briefTimeout, RENEW_TIMEOUT_MIN));
      await this.#renewing.send(this.#map.grid.channel.sockets, request.skipOrdering());
      if (this.#background.stoppedBy) return Infinity;
      if (request.status !== S.OK && version !== this.#version) return 0; // A KEEP has succeeded meanwhile.
      if (check(request, S.NOTFOUND).status === S.OK) {
        this.#background.confirm(sentAt + this.#ttl, this.#update?.remembered);
        return sentAt + INTERVAL * this.#ttl;
      }
      this.#exists = false;
      this.#background.failed(new Unavailable('the entry has lapsed, and is being stored again', S.NOTFOUND), true);
      this.#storing.startAt(0);
      return Infinity;
    } catch (fault) {
      return this.#handle(fault);
    }
  }

  //  What the program asks for keeps its order with its other requests. Only restoring a small value counts as a renewal.
  async #sendKeep(data) {
    const { grid, timeout } = this.#map;
    const isRenewal = this.#token !== undefined && !this.#exists && data.length <= SMALL_VALUE && !this.#mayBeOvertaken;
    const sockets = isRenewal ? grid.channel.sockets : grid.sockets;
    const request = this.#request('KEEP', WRITE, data, { px: this.#ttl, owner: this.#token, stored: this.#version }, timeout);
    const { status } = await this.#storing.send(sockets, request);
    if (sockets === grid.sockets && (status === S.OK || status === S.MAYBE)) this.#mayBeOvertaken = status === S.MAYBE;
    return check(request);
  }

  async #store() {
    const [sentAt, update] = [performance.now(), this.#update];
    if (this.#exists && !update) return Infinity;
    const data = update?.data ?? this.#data;
    try {
      ({ value: this.#token, version: this.#version } = await this.#sendKeep(data));
      [this.#data, this.#exists] = [data, true];
      update?.resolve(true);
      this.#map.grid.channel.open();
      this.#renewing.startAt(sentAt + INTERVAL * this.#ttl);
      this.#background.confirm(sentAt + this.#ttl);
    } catch (fault) {
      if (fault.status !== S.TOOBIG || !this.#update) return this.#storeFailed(fault, update);
      update?.reject(fault);
      if (update?.remembered) this.#background.report(fault); // Its promise has already been settled.
    }
    if (this.#update === update) this.#update = undefined;
    return this.#update || !this.#exists ? 0 : Infinity;
  }

  #storeFailed(fault, update) {
    const due = this.#handle(fault);
    if (!this.#update || this.#background.stoppedBy) return due;
    const { rejection } = this.#background;
    this.#update.remembered = true;
    if (rejection && rejection.status !== S.TOOBIG) this.#update.reject(rejection);
    else this.#update.resolve(false);
    return this.#update === update ? due : 0;
  }

  //  Returns the time of the next attempt.
  #handle(fault) {
    if (this.#background.stoppedBy) return Infinity;
    if (classOf(fault) !== FINAL) return performance.now() + this.#background.failed(fault, false);
    this.#storing.stop();
    this.#renewing.stop();
    this.#update?.reject(fault);
    if (fault instanceof Replaced) this.#token = undefined;
    this.#background.stop(fault);
    return Infinity;
  }

  //  A KEEP in flight may still create the entry, and only its reply has the token that removes it.
  async #remove() {
    this.#storing.stop();
    this.#renewing.stop();
    this.#renewing.abandon();
    if (this.#storing.running) await fulfilledBy(this.#storing.running, performance.now() + this.#briefTimeout);
    this.#storing.abandon();
    this.#update?.reject(this.#background.stoppedBy);
    if (this.#token === undefined) return;
    const request = Object.assign(this.#request('UNKEEP', WRITE, this.#token, undefined, this.#briefTimeout), { givesBack: true });
    await this.#map.grid.run(request).catch(() => {}); // The entry will lapse anyway.
  }
}

module.exports = { KeptEntry };
