//  kept: an entry that lives as long as this client renews it. See section 10.12 of doc/reference/protocol.md.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Background } = require('./background.js');
const { bytesOf, check } = require('./calls.js');
const { copyOf, encodeWith } = require('./codecs.js');
const { Full, Maybe, Replaced, S } = require('./errors.js');
const { only } = require('./options.js');
const { INTERVAL } = require('./renewal.js');
const { READ, Request, WRITE } = require('./request.js');
const { RETRY_PAUSE, fulfilledBy, isTransient } = require('./timing.js');
const { slotOf } = require('./wire.js');

const [TTL_MIN, TTL_MAX] = [0.1, 3600]; // Seconds
const TIMEOUT_MIN = 1000; // Milliseconds. A shorter request would end before the client notices that a member is silent.
const RENEW_TIMEOUT_MIN = 2500; // A renewal must outlast two searches for another member.
const FULL_PAUSE = 1000; // The most milliseconds between two attempts while the servers are out of memory

const isRetried = (fault) => isTransient(fault) || fault instanceof Maybe || fault instanceof Full;

/** @typedef {{ data: Buffer, resolve: (stored: boolean) => void, reject: (fault: Error) => void, remembered?: boolean }} Update */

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
  #request; // The latest request. Only one is in flight at a time.
  #round; // The promise of the running round of requests
  #timer;
  #guard; // A separate timer reports the state "down", so that a request that hangs cannot delay it.

  constructor(map, key, value, options) {
    const { ttl = 10, onState, onError } = only(options, 'ttl', 'onState', 'onError');
    if (typeof ttl !== 'number' || !(ttl >= TTL_MIN && ttl <= TTL_MAX))
      throw new RangeError(`the ttl of a kept entry must be a number from ${TTL_MIN} to ${TTL_MAX} seconds, not ${ttl}`);
    this.#map = map;
    this.#key = copyOf(bytesOf(key));
    this.#ttl = Math.round(ttl * 1000);
    this.#data = copyOf(encodeWith(map.codec, value));
    this.#background = new Background(map.grid, 'down', { onState, onError }, () => this.#remove());
    this.#startRound();
  }

  get state() {
    return this.#background.state;
  }

  get error() {
    return this.#background.error;
  }

  waitUp(options) {
    return this.#background.waitFor('up', options);
  }

  async set(value) {
    if (this.#background.stoppedBy) throw this.#background.stoppedBy;
    const data = copyOf(encodeWith(this.#map.codec, value));
    return new Promise((resolve, reject) => {
      this.#update?.resolve(false);
      this.#update = { data, resolve, reject };
      if (!this.#round) this.#startRound();
    });
  }

  close() {
    return this.#background.close();
  }

  get #briefTimeout() {
    return Math.min(this.#map.timeout || this.#map.grid.timeout, Math.max(TIMEOUT_MIN, Math.ceil(INTERVAL * this.#ttl)));
  }

  //  RENEW is safe to repeat, so it needs no session. KEEP gets the whole timeout, because its value may be large.
  #send(op, value, options) {
    const map = this.#map;
    const kind = op === 'RENEW' ? READ : WRITE;
    const request = this.#request = new Request([op, map.name, this.#key, value, options], slotOf(this.#key), kind);
    request.givesBack = op === 'UNKEEP';
    if (op !== 'RENEW') map.grid.near.forget(map.name, this.#key);
    if (op === 'KEEP') return map.run(request);
    request.setTimeout(Math.max(this.#briefTimeout, op === 'RENEW' ? RENEW_TIMEOUT_MIN : 0));
    return map.grid.run(request);
  }

  #startRound() {
    clearTimeout(this.#timer);
    const update = this.#update;
    this.#round = this.#runRound(update).then((due) => {
      this.#round = undefined;
      if (this.#background.stoppedBy) return;
      const hasNewValue = this.#update && this.#update !== update;
      this.#timer = setTimeout(() => this.#startRound(), hasNewValue ? 0 : Math.max(0, due - performance.now()));
    });
  }

  //  Resolves with the time at which the next round is due.
  async #runRound(update) {
    const startedAt = performance.now();
    try {
      if (update) await this.#storeUpdate(update);
      else await this.#hold();
      this.#confirm(undefined);
      return startedAt + INTERVAL * this.#ttl;
    } catch (fault) {
      this.#handle(fault);
      const pause = fault instanceof Full ? Math.min(FULL_PAUSE, INTERVAL * this.#ttl) : Math.min(RETRY_PAUSE, this.#ttl / 10);
      return performance.now() + pause;
    }
  }

  async #store(data) {
    const options = { px: this.#ttl, owner: this.#token, stored: this.#version };
    ({ value: this.#token, version: this.#version } = check(await this.#send('KEEP', data, options)));
    this.#data = data;
    this.#exists = true;
  }

  //  Renews the entry, or stores it if it does not exist.
  async #hold() {
    const options = { stored: this.#version };
    if (this.#exists && check(await this.#send('RENEW', this.#token, options), S.NOTFOUND).status === S.OK) return;
    this.#exists = false;
    this.#background.setState('down');
    if (!this.#background.stoppedBy) await this.#store(this.#data);
  }

  //  If the server rejects the new value, the old one still has to be renewed.
  async #storeUpdate(update) {
    try {
      await this.#store(update.data);
      update.resolve(true);
    } catch (fault) {
      if (this.#background.stoppedBy || (fault.status !== S.TOOBIG && fault.status !== S.NOMEM)) throw fault;
      if (fault.status === S.NOMEM) {
        await this.#hold();
        this.#confirm(this.error);
        throw fault;
      }
      if (this.#update === update) this.#update = undefined;
      update.reject(fault);
      if (update.remembered) this.#background.report(fault); // Its promise has already been resolved.
      await this.#hold();
    }
    if (this.#update === update) this.#update = undefined;
  }

  #confirm(error) {
    if (this.#background.stoppedBy) return;
    this.#guard = this.#guard?.refresh() ?? setTimeout(() => this.#background.setState('down'), this.#ttl);
    this.#background.error = error;
    this.#background.setState('up');
  }

  #handle(fault) {
    const background = this.#background;
    if (background.stoppedBy) return;
    if (isRetried(fault)) {
      const isNew = fault instanceof Full && !(background.error instanceof Full);
      background.error = fault;
      if (this.#update) Object.assign(this.#update, { remembered: true }).resolve(false);
      if (isNew) background.report(fault);
      return;
    }
    clearTimeout(this.#guard);
    this.#update?.reject(fault);
    if (fault instanceof Replaced) {
      this.#token = undefined;
      background.stop('replaced', fault);
    } else background.fail('down', fault);
  }

  //  A KEEP in flight may still create the entry, and only its reply has the token that removes it.
  async #remove() {
    clearTimeout(this.#timer);
    clearTimeout(this.#guard);
    if (this.#round) {
      if (this.#request.record[0] === 'KEEP') await fulfilledBy(this.#round, performance.now() + this.#briefTimeout);
      this.#map.grid.sockets.abandon(this.#request);
    }
    this.#update?.reject(this.#background.stoppedBy);
    if (this.#token !== undefined) await this.#send('UNKEEP', this.#token).catch(() => {}); // The entry will lapse anyway.
  }
}

module.exports = { KeptEntry };
