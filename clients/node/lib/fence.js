//  fence: the condition that a lock is still held with a certain token.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, textOf } = require('./calls.js');
const { copyOf } = require('./codecs.js');

class Fence {
  #key; // A Buffer cannot be frozen, so requests use this private copy.

  /**
   * @param {string} map
   * @param {string | Uint8Array} key
   * @param {number | bigint} token
   */
  constructor(map, key, token) {
    if (typeof map !== 'string' || !map) throw new TypeError("a Fence needs the name of its lock's map");
    if (!Number.isSafeInteger(token) && typeof token !== 'bigint') throw new TypeError('the token of a Fence must be an integer');
    if (token <= 0 || token >= 2 ** 64) throw new RangeError(`the token of a Fence must be from 1 to 2^64 - 1, not ${token}`);
    this.#key = copyOf(bytesOf(key));
    Object.freeze(Object.assign(this, { map, key: textOf(this.#key), token }));
  }

  //  The record that makes a transaction depend on the fence.
  static recordOf(fence) {
    return ['HELD', fence.map, fence.#key, fence.token];
  }
}

//  Sending only the token would silently give a different guarantee.
function rejectFence(fence) {
  if (fence instanceof Fence)
    throw new TypeError('this call does not accept a Fence; use a transaction, as in grid.transact(run, { fence })');
}

module.exports = { Fence, rejectFence };
