//  owner: turns the changes of an owned table into OWN requests, and tells the waiting calls what has become of them.
//
//  Setting and removing rows is idempotent, and the server ignores a request once it has seen a higher step. So the rows of a
//  failed request simply become pending again, whether it was executed or not.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { textOf } = require('./calls.js');
const { S } = require('./errors.js');
const { Keeper } = require('./keeper.js');
const { COMMIT_LIMIT, PIECE_LIMIT, PendingRows, bufferOf } = require('./pending.js');

const REMOVALS_MAX = 1e6; // With this many more pending removals than rows, the table is stored again instead.

/** @typedef {import('./pending.js').Row} Row */

//  The result of all calls that wait for the same request.
class Outcome {
  /** @type {Map<string, Error>} The rows that the server has rejected meanwhile. */
  rejected = new Map();
  /** @type {Promise<boolean>} */
  stored = new Promise((resolve, reject) => {
    Object.assign(this, { resolve, reject });
  });
}

/** @implements {import('./keeper.js').Payload} */
class Owner {
  noun = 'owned table';
  isFailing = false;
  #pending = new PendingRows();
  #step = 0;
  //  Every change of the table gets the next number.
  #edits = 1;
  #resetEdit = 1; // The last one that has made a reset necessary
  #sentEdit = 0; // The last one before a request that has succeeded
  #storedEdit = 0; // The same for a request that has left the table complete
  #isLoading = false; // Rows are sent in pieces until none is pending.
  #isSplit = false; // A load has begun, and its last request has not been acknowledged.
  #pieceRows = PIECE_LIMIT.rows;
  #isFull = false; // The server has no memory for more rows.
  /** @type {Set<{ newer: Set<string>, isCleared: boolean }>} The loads that are still reading their rows, oldest first. */
  #loads = new Set();
  /** @type {Outcome | undefined} For the calls that wait for the next request that completes the table. */
  #nextOutcome;
  /** @type {Outcome | undefined} The same for calls that only remove rows, which succeed even while the memory is full. */
  #removalOutcome;
  /** @type {Outcome[]} For the calls that wait for the request in flight, or for its repetition. */
  #sentOutcomes = [];
  #isScheduled = false;

  constructor(map, key, options) {
    this.keeper = new Keeper(map, [key], this, options);
    this.#schedule();
  }

  /** @returns {Map<string, string>} */
  get rows() {
    return this.#pending.rows;
  }

  //  The changes that a program makes before it awaits anything share a request.
  async #schedule() {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    await undefined;
    this.#isScheduled = false;
    this.keeper.store();
  }

  /** @returns {() => boolean} Tells whether the server has the changes made so far, and has them again after any lapse. */
  watchProgress() {
    const edits = this.#edits;
    return () => this.#storedEdit >= Math.max(edits, this.#resetEdit);
  }

  /**
   * Changes a row locally. A load that was called earlier must no longer overwrite it.
   * @param {Row} row
   * @param {{ source?: object, canGoAhead?: boolean }} origin The load that it comes from, or whether its update sets no rows.
   */
  change(row, { source, canGoAhead }) {
    if (source?.isCleared || source?.newer.has(row[0])) return;
    for (const load of this.#loads) {
      if (load === source) break;
      load.newer.add(row[0]);
    }
    const hadRemovalsAhead = this.#pending.removalsAhead > 0;
    this.#pending.change(row, canGoAhead);
    if (hadRemovalsAhead && !this.#pending.removalsAhead) { // Those removals now wait for the other rows.
      this.#removalOutcome?.resolve((this.#nextOutcome ??= new Outcome()).stored);
      this.#removalOutcome = undefined;
    }
    if (source) this.#isLoading = true;
    if (this.#pending.removals > this.rows.size + REMOVALS_MAX) this.#startOver();
  }

  clear() {
    for (const load of this.#loads) load.isCleared = true;
    this.#pending.rows = new Map();
    this.#startOver();
  }

  #startOver() {
    this.#pending.startOver();
    this.#resetEdit = ++this.#edits;
    [this.#isLoading, this.#isSplit] = [this.rows.size > 0, false];
  }

  beginLoad() {
    const load = { newer: new Set(), isCleared: false };
    this.#loads.add(load);
    this.#edits++;
    return load;
  }

  endLoad(load) {
    this.#loads.delete(load);
    this.#schedule();
  }

  /**
   * Sends the changes so far, and resolves with whether they were stored.
   * @param {Row[]} rows The caller's own changes.
   * @param {boolean} onlyRemoves
   */
  async commit(rows, onlyRemoves = false) {
    const outcome = onlyRemoves ? this.#removalOutcome ??= new Outcome() : this.#nextOutcome ??= new Outcome();
    this.#edits++;
    this.#schedule();
    const stored = await outcome.stored;
    const row = outcome.rejected.size && rows.find(([id, data]) => data !== undefined && outcome.rejected.has(id));
    if (row) throw outcome.rejected.get(row[0]);
    return stored;
  }

  get #needsReset() {
    return this.#sentEdit < this.#resetEdit;
  }

  get isDue() {
    return this.#needsReset || this.#pending.count > 0 || (this.#storedEdit < this.#edits && !this.#loads.size);
  }

  //  A server without free memory still accepts a request that only removes rows or empties the table.
  get #canFreeMemory() {
    const { removals, removalsAhead } = this.#pending;
    return this.#isFull && (this.#needsReset || (this.#isInLoad ? removals : removalsAhead) > 0);
  }

  //  During a load, followers wait for its end anyway, so every removal can go first.
  get #isInLoad() {
    return this.#isLoading || this.#isSplit;
  }

  /** @param {boolean} onlyFrees */
  #takeRows(onlyFrees) {
    const pending = this.#pending;
    const limit = this.#isLoading ? { ...PIECE_LIMIT, rows: this.#pieceRows } : COMMIT_LIMIT;
    if (!onlyFrees) return pending.take(limit);
    return this.#isInLoad ? pending.take({ ...limit, rows: Math.min(limit.rows, pending.removals) }) : pending.takeAhead();
  }

  nextWrite(exists) {
    const [pending, reset] = [this.#pending, this.#needsReset];
    if (reset) pending.dropRemovals();
    const onlyFrees = exists && this.#canFreeMemory;
    this.#isLoading ||= this.#loads.size > 0 || !pending.fitsOneCommit(onlyFrees);
    const { rows, bytes } = this.#takeRows(onlyFrees);
    const isComplete = !pending.count && !this.#loads.size;
    const loading = !isComplete && this.#isInLoad;
    this.#isSplit ||= this.#isLoading;
    this.#isLoading &&= loading;
    const value = [];
    for (const [id, data] of rows) value.push(bufferOf(id), data === undefined ? null : bufferOf(data));
    const removalOutcome = loading && pending.removals ? undefined : this.#removalOutcome;
    if (isComplete) {
      if (this.#nextOutcome) this.#sentOutcomes.push(this.#nextOutcome);
      this.#nextOutcome = undefined;
    }
    if (removalOutcome) {
      this.#sentOutcomes.push(removalOutcome);
      this.#removalOutcome = undefined;
    }
    const options = { step: ++this.#step, reset: reset || undefined, loading: loading || undefined };
    return { op: 'OWN', value, options, bytes, creates: reset, rows, isComplete, onlyFrees, removalOutcome, edits: this.#edits };
  }

  stored({ rows, edits, isComplete, onlyFrees, removalOutcome }) {
    this.#pending.acknowledge(rows);
    this.#sentEdit = edits;
    this.#pieceRows = Math.min(2 * this.#pieceRows || 1, PIECE_LIMIT.rows);
    if (!onlyFrees || isComplete) this.#isFull = this.isFailing = false;
    removalOutcome?.resolve(true);
    if (!isComplete) {
      this.#sentOutcomes = this.#sentOutcomes.filter((outcome) => outcome !== removalOutcome);
      return;
    }
    [this.#storedEdit, this.#isSplit] = [edits, false];
    for (const outcome of this.#sentOutcomes.splice(0)) outcome.resolve(true);
  }

  unsent({ rows }) {
    for (const [id] of rows) this.#pending.markPending(id);
  }

  lapsed() {
    this.#startOver();
  }

  //  The client checks the usual limits itself, so this happens only if an operator has lowered limits.value_max.
  shrink({ rows, creates }, fault) {
    //  Before it gives up a row, a new table is tried without any, because its name may be what is too long.
    if (rows.length > (creates ? 0 : 1)) {
      [this.#isLoading, this.#pieceRows] = [true, Math.min(Math.floor(rows.length / 2), PIECE_LIMIT.rows)];
      return true;
    }
    const [id, data] = rows[0] ?? [];
    if (data === undefined) return false;
    if (this.rows.get(id) !== data) return true;
    fault.field = textOf(bufferOf(id));
    fault.message += `; the row ${JSON.stringify(fault.field.toString())} was removed from the table`;
    this.#pending.change([id, undefined]);
    for (const outcome of [...this.#sentOutcomes, this.#nextOutcome]) outcome?.rejected.set(id, fault);
    this.keeper.background.report(fault); // The call that set it may have returned already.
    return true;
  }

  postpone({ onlyFrees, creates }, fault) {
    const { rejection, state } = this.keeper.background;
    this.isFailing = true;
    this.#isFull ||= fault.status === S.NOMEM;
    this.#isSplit ||= creates && fault.status !== S.NOMEM; // It may have been stored with rows, which an empty reset would undo.
    const freesNext = fault.status === S.NOMEM && !onlyFrees && this.#canFreeMemory && (!creates || state === 'up');
    this.#settleAll(rejection, freesNext);
    return freesNext;
  }

  end(fault) {
    this.#settleAll(fault, false);
  }

  #settleAll(fault, sparesRemovals) {
    const outcomes = [...this.#sentOutcomes.splice(0), this.#nextOutcome];
    this.#nextOutcome = undefined;
    if (!sparesRemovals) {
      outcomes.push(this.#removalOutcome);
      this.#removalOutcome = undefined;
    }
    for (const outcome of outcomes) {
      if (fault) outcome?.reject(fault);
      else outcome?.resolve(false);
    }
  }
}

module.exports = { Owner };
