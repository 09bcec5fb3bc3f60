//  kept: an entry that lives as long as this client renews it, and the claim of the first free name of a list.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { distinct } = require('./calls.js');
const { copyOf, encodeWith } = require('./codecs.js');
const { S } = require('./errors.js');
const { Keeper, Kept } = require('./keeper.js');
const { only } = require('./options.js');

/** @typedef {{ data: Buffer, resolve: (stored: boolean) => void, reject: (fault: Error) => void, remembered?: boolean }} Update */

/** @implements {import('./keeper.js').Payload} */
class KeptValue {
  noun = 'kept entry';
  #codec;
  #data; // The value to restore after a lapse
  /** @type {Update | undefined} A new value that the server has not accepted yet. */
  #update;

  constructor(map, names, value, options) {
    this.#codec = map.codec;
    this.#data = copyOf(encodeWith(map.codec, value));
    this.keeper = new Keeper(map, names, this, options);
    this.keeper.store();
  }

  async set(value) {
    const { background } = this.keeper;
    if (background.stoppedBy) throw background.stoppedBy;
    const data = copyOf(encodeWith(this.#codec, value));
    return new Promise((resolve, reject) => {
      this.#update?.resolve(false);
      this.#update = { data, resolve, reject };
      if (background.rejection?.status === S.TOOBIG) background.clearError(); // That was about another value.
      this.keeper.store();
    });
  }

  get isDue() {
    return this.#update !== undefined;
  }

  get isFailing() {
    return Boolean(this.#update?.remembered);
  }

  nextWrite() {
    const value = this.#update?.data ?? this.#data;
    return { op: 'KEEP', value, bytes: value.length, creates: true, update: this.#update };
  }

  stored({ value, update }) {
    this.#data = value;
    update?.resolve(true);
    if (this.#update === update) this.#update = undefined;
  }

  shrink({ update }, fault) {
    if (!this.#update) return false;
    if (this.#update === update) this.#update = undefined;
    update?.reject(fault);
    if (update?.remembered) this.keeper.background.report(fault); // Its promise has already been settled.
    return true;
  }

  postpone({ update }) {
    if (!this.#update) return false;
    const { rejection } = this.keeper.background;
    this.#update.remembered = true;
    if (rejection && rejection.status !== S.TOOBIG) this.#update.reject(rejection);
    else this.#update.resolve(false);
    return this.#update !== update;
  }

  end(fault) {
    this.#update?.reject(fault);
  }
}

class KeptEntry extends Kept {
  #value;

  constructor(map, names, value, options) {
    const kept = new KeptValue(map, names, value, options);
    super(kept.keeper);
    this.#value = kept;
  }

  set(value) {
    return this.#value.set(value);
  }
}

async function claim(map, names, value, options) {
  const { timeout, signal, ...given } = only(options, 'ttl', 'timeout', 'signal', 'onState', 'onError');
  const keys = distinct(names);
  if (!keys.length) throw new RangeError('claim needs at least one name');
  signal?.throwIfAborted();
  const entry = new KeptEntry(map, keys, value, { ...given, ifFree: true });
  try {
    await entry.waitUp({ timeout, signal });
  } catch (fault) {
    entry.close(); // The caller's timeout must not include the wait for an unanswered request.
    throw fault;
  }
  return entry;
}

module.exports = { KeptEntry, claim };
