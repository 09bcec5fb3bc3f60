//  claims: gives a transaction that keeps losing its turn, by briefly keeping other writers from the keys that it reads.
//  Correctness rests on the commit's conditions, so a claim that fails is not an error.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { randomInt } = require('./builtins.js').crypto;
const { readRequest } = require('./commits.js');
const { S } = require('./errors.js');
const { POLLS, POLL_SLOT } = require('./request.js');

const [CONFLICTS_MIN, AGE_MIN] = [2, 250]; // A transaction claims after this many conflicts and milliseconds.
const KEYS_MAX = 1000;
const HOLD_MARGIN = 100; // Milliseconds
const RELEASE_TIMEOUT = 250;

class Claims {
  ticket = 0;
  #grid;
  #startedAt = performance.now();
  #denied = false;
  /** @type {[string, { map: string, key: Buffer }][]} The keys that may be claimed, with their names. */
  #keys = [];

  constructor(grid) {
    this.#grid = grid;
  }

  get active() {
    return this.#keys.length > 0;
  }

  areDue(conflicts) {
    return conflicts >= CONFLICTS_MIN && performance.now() - this.#startedAt >= AGE_MIN && !this.#denied;
  }

  #request(value, options, timeout) {
    const request = readRequest(this.#keys.map(([, { map, key }]) => ['CLAIM', map, key, value, options]));
    request.addOptions({ ticket: this.ticket });
    request.setTimeout(timeout);
    return request.skipOrdering();
  }

  //  Claims what the last attempt has read, waiting until `end` at most. Resolves with whether that succeeded.
  async acquire(attempt, end) {
    const now = performance.now();
    this.ticket ||= randomInt(1, 2 ** 21) * 2 ** 32 + randomInt(2 ** 32);
    this.#keys = [...attempt.reads].slice(0, KEYS_MAX);
    const timeout = Math.max(1, Math.min(this.#grid.timeout, Math.ceil(end - now)));
    const request = this.#request(Math.round(now - this.#startedAt), { px: Math.ceil(2 * attempt.duration) + HOLD_MARGIN }, timeout);
    //  Like a poll, it waits on the server, so its silence is no reason to send it again.
    const { status } = await this.#grid.run(Object.assign(request, { kind: POLLS, slot: POLL_SLOT, silence: timeout }));
    this.#denied = status === S.DENIED;
    if (status !== S.OK) await this.release();
    return status === S.OK;
  }

  //  A commit ends the claims on the keys that it names.
  committed(isNamed) {
    if (this.#keys.every(([name]) => isNamed(name))) this.#keys = [];
  }

  async release() {
    if (!this.active) return;
    const request = Object.assign(this.#request(null, { release: true }, RELEASE_TIMEOUT), { givesBack: true });
    this.#keys = [];
    await this.#grid.run(request).catch(() => {}); // The claims will expire anyway.
  }
}

module.exports = { Claims };
