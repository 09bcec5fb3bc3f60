//  pending: the rows of an owned table, and which of them the server may lack. It decides what goes into each request.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('./builtins.js').buffer;

/** @typedef {{ rows: number, bytes: number }} Limit */
/** @typedef {[id: string, data: string | undefined]} Row A row without data is a removal. */

/** @type {Limit} What the server accepts in one commit. */
const COMMIT_LIMIT = { rows: 10000, bytes: 8 << 20 };
/** @type {Limit} What a load sends at once, so that other clients need not wait. */
const PIECE_LIMIT = { rows: 1000, bytes: 256 << 10 };

/** @param {Row} row */
const sizeOf = ([id, data]) => id.length + (data?.length ?? 0);

/** @param {string} text */
const bufferOf = (text) => Buffer.from(text, 'latin1');

//  A set that is emptied from its front. It keeps its iterator, because a new one would pass all the gaps again.
class FieldQueue extends Set {
  #iterator;

  shift() {
    const { value } = (this.#iterator ??= this.values()).next();
    this.delete(value);
    if (!this.size) this.#iterator = undefined;
    return value;
  }
}

class PendingRows {
  /** @type {Map<string, string>} Fields and encoded values as Latin-1 strings, which need far less memory than Buffers. */
  rows = new Map();
  #changed = new FieldQueue();
  #removed = new FieldQueue();
  /** @type {Set<string>} Unstored removals from updates that set no rows, which can go ahead of the rest. */
  #ahead = new Set();
  //  After a lapse, the first `#unvisited` fields from this iterator are pending too. Copying them would block the event loop.
  #reload;
  #unvisited = 0;

  get count() {
    return this.#changed.size + this.#removed.size + this.#unvisited;
  }

  get removals() {
    return this.#removed.size;
  }

  get removalsAhead() {
    return this.#ahead.size;
  }

  /**
   * @param {Row} row
   * @param {boolean} [canGoAhead] The row is a removal from an update that sets no rows.
   */
  change([id, data], canGoAhead = false) {
    if (data === undefined) this.rows.delete(id);
    else this.rows.set(id, data);
    this.markPending(id);
    if (canGoAhead) this.#ahead.add(id);
    //  If a removed row is set again, the remaining removals may be only a part of an update.
    else if (data !== undefined && this.#ahead.has(id)) this.#ahead.clear();
  }

  /** @param {Row[]} rows Those of a request that was stored. */
  acknowledge(rows) {
    if (!this.#ahead.size) return;
    for (const [id] of rows) {
      if (!this.#removed.has(id)) this.#ahead.delete(id);
    }
  }

  /** @param {string} id */
  markPending(id) {
    const exists = this.rows.has(id);
    (exists ? this.#removed : this.#changed).delete(id);
    (exists ? this.#changed : this.#removed).add(id);
  }

  /** Makes exactly the present rows pending, for a server that starts from an empty table. */
  startOver() {
    this.#changed = new FieldQueue();
    this.dropRemovals();
    this.#unvisited = this.rows.size;
    this.#reload = this.rows.size ? this.rows.keys() : undefined;
  }

  /** Forgets the pending removals, which a request that empties the table makes unnecessary. */
  dropRemovals() {
    this.#removed = new FieldQueue();
    this.#ahead.clear();
  }

  /**
   * Tells whether everything that is pending fits into one commit, or just the removals that can go ahead.
   * @param {boolean} onlyAhead
   */
  fitsOneCommit(onlyAhead) {
    if (this.#unvisited || (onlyAhead ? this.#ahead.size : this.count) > COMMIT_LIMIT.rows) return false;
    const ids = onlyAhead ? [...this.#ahead] : [...this.#removed, ...this.#changed];
    return ids.reduce((sum, id) => sum + sizeOf([id, this.rows.get(id)]), 0) <= COMMIT_LIMIT.bytes;
  }

  /** @returns {{ rows: Row[], bytes: number }} */
  takeAhead() {
    /** @type {Row[]} */
    const rows = [...this.#ahead].map((id) => [id, undefined]);
    for (const [id] of rows) this.#removed.delete(id);
    return { rows, bytes: rows.reduce((sum, row) => sum + sizeOf(row), 0) };
  }

  #shift() {
    if (this.#removed.size) return this.#removed.shift();
    if (this.#changed.size) return this.#changed.shift();
    const { value, done } = this.#reload.next();
    this.#unvisited = done ? 0 : this.#unvisited - 1;
    if (!this.#unvisited) this.#reload = undefined;
    return value;
  }

  /**
   * Takes pending rows up to a limit, or one that is larger. Removals come first.
   * @param {Limit} limit
   * @returns {{ rows: Row[], bytes: number }}
   */
  take(limit) {
    const rows = [];
    let bytes = 0;
    while (this.count && rows.length < limit.rows) {
      const id = this.#shift();
      if (id === undefined) break;
      const row = [id, this.rows.get(id)];
      if (rows.length && bytes + sizeOf(row) > limit.bytes) {
        this.markPending(id);
        break;
      }
      rows.push(row);
      bytes += sizeOf(row);
    }
    return { rows, bytes };
  }
}

module.exports = { COMMIT_LIMIT, PIECE_LIMIT, PendingRows, bufferOf, sizeOf };
