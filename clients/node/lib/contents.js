//  contents: applies one commit to the entries of a followed table, within its size limits, and finds the differences.
//
//  The methods that may take long are generators, so that the caller can give the event loop its turn between their steps.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { hash: hashOnce } = require('./builtins.js').crypto;
const { textOf } = require('./calls.js');
const { Refused, S, TableTooLarge } = require('./errors.js');
const { StagedMap } = require('./staged.js');
const { FollowedRows } = require('./views.js');
const { decodeChange } = require('./watch.js');

/**
 * An entry or a row. A hash has `rows` instead of a digest, and its value is a view of them.
 * @typedef {{ key: string | Buffer, value: any, digest?: string, rows?: StagedMap, bytes: number, generation: number }} Entry
 */

const SHORT_VALUE = 256; // Up to this many bytes, a copy of a value is much cheaper than its hash.
const STEP_ITEMS = 16; // Reading the clock after every small entry would take a tenth of the time.

//  Values are compared by a digest of their bytes, so that the table does not hold large ones twice. A hash begins with a character
//  that is not a byte, so it never equals a short value.
const digestOf = (data) => (data.length <= SHORT_VALUE ? data.toString('latin1') : `\u0100${hashOnce('sha256', data, 'latin1')}`);

//  An ASCII key or field is the same as its ID, so they share one string.
function nameOf(id, bytes) {
  for (let at = 0; at < bytes.length; at++) if (bytes[at] > 127) return textOf(bytes);
  return id;
}

function changeOf(before, after) {
  return { kind: after ? 'put' : 'delete', key: (after ?? before).key, value: after?.value, previous: before?.value };
}

class TableCommit {
  isVisible = false;
  #entries;
  #table;
  #stepItems = 0;
  #received = 0; // The bytes of all keys, fields and values, even those that later changes have overwritten
  /** @type {Set<StagedMap>} The rows of the hashes that this commit changes. */
  #hashes = new Set();
  /** @type {[Entry | undefined, Entry | undefined][]} Plain values report every change, whereas rows report only the outcome. */
  #log = [];
  /** @type {Map<string, Entry | undefined>} Where the log has left each of its keys. */
  #logged = new Map();

  /**
   * @param {StagedMap} entries
   * @param {boolean} isSnapshot Whether the commit replaces all entries.
   * @param {object} table
   * @param {object} table.map
   * @param {{ maxEntries: number, maxBytes: number }} table.limits
   * @param {boolean} table.reports Whether the program wants to know the differences.
   * @param {(fault: Error) => void} table.onProblem Called for each entry or row that is left out.
   */
  constructor(entries, isSnapshot, table) {
    this.isSnapshot = isSnapshot;
    this.#entries = entries;
    this.#table = table;
    entries.begin(this);
    if (isSnapshot) entries.clear();
  }

  /** @param {[string, Buffer, any][]} changes A part of a reply to CHANGES. */
  * stage(changes) {
    for (const change of changes) {
      const { 0: kind, 1: key, 2: data } = change;
      const id = key.toString('latin1');
      this.#received += key.length;
      if (kind === 'rows') yield* this.#stageRows(id, key, data);
      else this.#stageValue(id, kind, key, data);
      const { size, bytes } = this.#entries.summaryAfter;
      if (size > this.#table.limits.maxEntries) throw this.#tooLarge('maxEntries');
      if (bytes > this.#table.limits.maxBytes) throw this.#tooLarge('maxBytes');
      if (this.#endsStep(data)) yield;
    }
  }

  #endsStep(data) {
    return ++this.#stepItems % STEP_ITEMS === 0 || data?.length > SHORT_VALUE;
  }

  /** Throws if the commit has grown so long that a new snapshot needs less memory than waiting for its end. */
  checkBacklog() {
    if (!this.isSnapshot && this.#received > this.#table.limits.maxBytes) throw this.#tooLarge('maxBytes');
  }

  #tooLarge(limit) {
    return new TableTooLarge(`the followed table has stopped, because it would exceed ${limit} (${this.#table.limits[limit]}); `
      + 'raise that option or follow a longer prefix');
  }

  //  Returns the visible entry or row if it has the same bytes, and undefined if they cannot be decoded.
  #decode(id, visible, data, key, field = undefined) {
    const name = field ?? key;
    const digest = digestOf(data);
    this.#received += data.length;
    if (visible?.digest === digest) return visible;
    try {
      const value = decodeChange(this.#table.map, key, data, field);
      //  ASCII text equals its digest, and then only one of the two strings is kept.
      return { key: nameOf(id, name), value, digest: value === digest ? value : digest, bytes: name.length + data.length, generation: 0 };
    } catch (fault) {
      this.#table.onProblem(fault);
      return undefined;
    }
  }

  #stageValue(id, kind, key, data) {
    const visible = this.#entries.get(id);
    const entry = kind === 'put' ? this.#decode(id, visible, data, key) : undefined;
    if (kind === 'collection') {
      const text = `key ${JSON.stringify(key.toString())} is left out of the table, because it holds a ${data}`;
      this.#table.onProblem(Object.assign(new Refused(text, S.WRONGTYPE), { key: textOf(key) }));
    }
    //  A removed hash keeps the rows that were last reported, which lets a callback undo what it has derived from them.
    const rows = this.#entries.stage(id, entry)?.rows;
    rows?.withdraw();
    if (rows !== visible?.rows) this.#hashes.delete(rows);
    if (this.isSnapshot || visible?.rows || !this.#table.reports) return;
    this.#log.push([this.#lastLogged(id, visible), entry]);
    this.#logged.set(id, entry);
  }

  #lastLogged(id, before) {
    return this.#logged.has(id) ? this.#logged.get(id) : before;
  }

  //  A hash that is removed and created again in one commit keeps its view, and reports only the rows that differ.
  * #stageRows(id, key, { reset, owned, loading, rows: words }) {
    const staged = this.#entries.getStaged(id);
    const known = staged?.rows ? staged : this.#entries.get(id);
    const rows = known?.rows ?? new StagedMap();
    this.#hashes.add(rows);
    rows.begin(this);
    if (reset || !staged?.rows) rows.clear();
    Object.assign(rows.summaryAfter, { owned: Boolean(owned), loading: Boolean(loading) });
    for (let at = 0; at < words.length; at += 2) {
      const field = words[at];
      const data = words[at + 1];
      const fieldId = field.toString('latin1');
      this.#received += field.length;
      rows.stage(fieldId, data === null ? undefined : this.#decode(fieldId, rows.get(fieldId), data, key, field));
      if (this.#endsStep(data)) yield;
    }
    const value = known?.rows ? known.value : new FollowedRows(rows);
    this.#entries.stage(id, { key: textOf(key), value, rows, bytes: key.length + rows.summaryAfter.bytes, generation: 0 });
  }

  /**
   * Makes the whole commit visible in the first step, and then reports its differences.
   * @param {(change: object, bytes: number) => void} report
   */
  * publish(report) {
    this.isVisible = true;
    if (this.#table.reports) yield* this.#report(report);
    yield* this.settle();
  }

  * #report(report) {
    const compare = (before, after) => {
      if (before?.rows || before?.digest !== after?.digest) report(changeOf(before, after), (after ?? before).bytes);
    };
    for (const [before, after] of this.#log) yield compare(before, after);
    for (const [id, before, after] of this.#entries.settle(true)) {
      if (after?.rows) yield* this.#publishHash(this.#lastLogged(id, before), after, report);
      else compare(this.#lastLogged(id, before), after);
      yield;
    }
  }

  //  A new hash is reported before its rows, and the end of a load after them.
  * #publishHash(previous, hash, report) {
    const { key, rows } = hash;
    const [old, now] = [rows.summaryBefore, rows.summary];
    const isNew = previous?.rows !== rows;
    if (isNew) report(changeOf(previous, hash), previous?.bytes ?? 0);
    for (const [, before, after] of rows.settle(true)) {
      if (before?.digest !== after?.digest) {
        const { key: field, bytes } = after ?? before;
        report({ kind: after ? 'put' : 'delete', key, field, value: after?.value, previous: before?.value }, bytes);
      }
      yield;
    }
    if (!isNew && (old.loading !== now.loading || old.owned !== now.owned)) report(changeOf(previous, hash), 0);
  }

  /** Frees whatever readers do not see. For a commit that was not published, that is all of it. */
  * settle() {
    yield* this.#entries.settle(false);
    for (const rows of this.#hashes) {
      yield* rows.settle(false);
      yield;
    }
  }
}

module.exports = { TableCommit };
