//  views: the reading methods that tables share with a Map, and the rows of a hash in a followed table.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf } = require('./calls.js');

/**
 * Keys and fields may be any bytes, and a Map compares only strings by their contents.
 * @param {string | Uint8Array} key
 */
const idOf = (key) => (typeof key === 'string' && !/[^\0-\x7f]/.test(key) ? key : bytesOf(key).toString('latin1'));

//  A subclass provides `entries`.
class MapView {
  * keys() {
    for (const [key] of this) yield key;
  }

  * values() {
    for (const [, value] of this) yield value;
  }

  forEach(callback, thisArg) {
    for (const [key, value] of this) callback.call(thisArg, value, key, this);
  }

  [Symbol.iterator]() {
    return this.entries();
  }
}

class StagedView extends MapView {
  #items;

  /** @param {import('./staged.js').StagedMap} items */
  constructor(items) {
    super();
    this.#items = items;
  }

  get size() {
    return this.#items.summary.size;
  }

  get(key) {
    return this.#items.get(idOf(key))?.value;
  }

  has(key) {
    return this.#items.get(idOf(key)) !== undefined;
  }

  * entries() {
    for (const { key, value } of this.#items.values()) yield [key, value];
  }
}

class FollowedRows extends StagedView {
  #rows;

  /** @param {import('./staged.js').StagedMap} rows */
  constructor(rows) {
    super(rows);
    this.#rows = rows;
  }

  get owned() {
    return this.#rows.summary.owned;
  }

  get loading() {
    return this.#rows.summary.loading;
  }
}

module.exports = { FollowedRows, MapView, StagedView, idOf };
