//  owned: an owned table as programs see it: a hash that only this client changes, and that lives as long as it renews it.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, distinct, textOf } = require('./calls.js');
const { encodeWith, wordOf } = require('./codecs.js');
const { Refused, S } = require('./errors.js');
const { Kept } = require('./keeper.js');
const { only } = require('./options.js');
const { Owner } = require('./owner.js');
const { COMMIT_LIMIT, bufferOf, sizeOf } = require('./pending.js');
const { TimeSlice } = require('./timing.js');
const { MapView, idOf } = require('./views.js');

/** @param {Iterable<[unknown, unknown]> | object} entries */
function* pairsOf(entries) {
  if (typeof entries !== 'object' || !entries) throw new TypeError('the rows must be an object, a Map, or pairs of field and value');
  if (!(Symbol.iterator in entries)) {
    for (const field of Object.keys(entries)) yield [field, entries[field]];
    return;
  }
  for (const pair of entries) {
    if (!Array.isArray(pair)) throw new TypeError(`each row must be a pair of field and value, not ${typeof pair}`);
    yield pair;
  }
}

class OwnedTable extends Kept {
  #map;
  #owner;

  constructor(map, key, options) {
    const owner = new Owner(map, key, options);
    super(owner.keeper);
    this.#map = map;
    this.#owner = owner;
  }

  waitUp(options) {
    return this.#owner.keeper.background.waitUntilGood(options, this.#owner.watchProgress());
  }

  get size() {
    return this.#owner.rows.size;
  }

  get(field) {
    const data = this.#owner.rows.get(idOf(field));
    return data === undefined ? undefined : this.#map.decode(bufferOf(data));
  }

  has(field) {
    return this.#owner.rows.has(idOf(field));
  }

  * entries() {
    for (const [id, data] of this.#owner.rows) yield [textOf(bufferOf(id)), this.#map.decode(bufferOf(data))];
  }

  * keys() {
    for (const id of this.#owner.rows.keys()) yield textOf(bufferOf(id));
  }

  set(field, value) {
    return this.update([[field, value]]);
  }

  delete(field) {
    return this.update([], { delete: [field] });
  }

  async update(entries, options) {
    this.#throwIfStopped();
    const { delete: removed = [] } = only(options, 'delete');
    const rows = [];
    let bytes = 0;
    const add = (row) => {
      bytes += sizeOf(row);
      if (rows.push(row) <= COMMIT_LIMIT.rows && bytes <= COMMIT_LIMIT.bytes) return;
      throw new Refused(`nothing was changed, because one update is limited to ${COMMIT_LIMIT.rows} rows and 8 MiB; `
        + 'use several updates, or load() to store any number of rows in pieces', S.TOOBIG);
    };
    for (const [field, value] of pairsOf(entries)) add(this.#encode(field, value));
    const setsNothing = !rows.length;
    for (const field of distinct(removed)) add([idOf(field), undefined]);
    for (const row of rows) this.#owner.change(row, { canGoAhead: setsNothing });
    return this.#owner.commit(rows, setsNothing && rows.length > 0);
  }

  //  All rows are encoded before the first is applied, so that a bad one changes nothing.
  async load(entries) {
    this.#throwIfStopped();
    const [load, slice, rows] = [this.#owner.beginLoad(), new TimeSlice(), []];
    const nextSlice = () => slice.next().then(() => this.#throwIfStopped());
    try {
      for (const [field, value] of pairsOf(entries)) {
        rows.push(this.#encode(field, value));
        if (slice.isOver) await nextSlice();
      }
      for (const row of rows) {
        this.#owner.change(row, { source: load });
        if (slice.isOver) await nextSlice();
      }
    } finally {
      this.#owner.endLoad(load);
    }
    return this.#owner.commit(rows);
  }

  async clear() {
    this.#throwIfStopped();
    this.#owner.clear();
    return this.#owner.commit([], true);
  }

  #throwIfStopped() {
    const { stoppedBy } = this.#owner.keeper.background;
    if (stoppedBy) throw stoppedBy;
  }

  /** @returns {import('./pending.js').Row} */
  #encode(field, value) {
    const [id, data] = [idOf(field), bytesOf(wordOf(encodeWith(this.#map.codec, value)))];
    if (id.length + data.length <= COMMIT_LIMIT.bytes) return [id, data.toString('latin1')];
    const text = `nothing was changed, because a row of ${id.length + data.length} bytes exceeds the limit of 8 MiB; `
      + 'split it into smaller rows, and store those with load()';
    throw Object.assign(new Refused(text, S.TOOBIG), { field });
  }
}

//  A class can extend only one other.
for (const name of ['values', 'forEach', Symbol.iterator])
  Object.defineProperty(OwnedTable.prototype, name, Object.getOwnPropertyDescriptor(MapView.prototype, name));

module.exports = { OwnedTable };
