//  table: a read-only local copy of a prefix or a map, which a watch keeps up to date.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Background } = require('./background.js');
const { bytesOf, check, textOf } = require('./calls.js');
const { copyOf } = require('./codecs.js');
const { Contents, digestOf, idOf } = require('./contents.js');
const { CursorExpired, Refused, S, TableTooLarge, Unavailable, ZgridError } = require('./errors.js');
const { only } = require('./options.js');
const { Request } = require('./request.js');
const { FINAL, classOf } = require('./retry.js');
const { RETRY_PAUSE, TimeSlice, sleep } = require('./timing.js');
const { changesRequest, decodeChange, releaseCursor } = require('./watch.js');

const CONFIRM_EVERY = 1500; // Milliseconds after which the table asks for proof that it is still current
const STALE_AFTER = 4900; // Milliseconds for which that proof counts
const PROOF_AGE = 1900; // A router notices a silent partition only after this long, unless the request has no wait.
const BUSY_REPLIES = 3; // After this many replies with changes, the table stops hoping for an empty one.

class FollowedTable {
  #map;
  #prefix;
  #background;
  #contents;
  #snapshot; // The contents that are being built, until the snapshot is complete
  #cursor;
  #request;
  #busyReplies = 0;
  #probe;

  constructor(map, options) {
    const { prefix, maxEntries = 1e6, maxBytes = 2 ** 30, ...callbacks } = only(options,
      'prefix', 'maxEntries', 'maxBytes', 'onChange', 'onState', 'onError');
    const limits = { maxEntries, maxBytes };
    for (const [name, limit] of Object.entries(limits))
      if (!Number.isSafeInteger(limit) || limit < 1) throw new RangeError(`${name} must be a positive integer, not ${limit}`);
    this.#map = map;
    this.#prefix = prefix === undefined || prefix === '' ? null : copyOf(bytesOf(prefix));
    this.#contents = new Contents(limits);
    this.#background = new Background(map.grid, { subject: `the followed table of the map "${map.name}"`,
      states: ['synced', 'stale'], callbacks, close: async () => this.#release() });
    this.#follow();
  }

  get state() {
    return this.#background.state;
  }

  get stale() {
    return this.state !== 'synced';
  }

  get error() {
    return this.#background.error;
  }

  waitSynced(options) {
    return this.#background.waitUntilGood(options);
  }

  close() {
    return this.#background.close();
  }

  get size() {
    return this.#contents.entries.size;
  }

  get(key) {
    return this.#contents.entries.get(idOf(bytesOf(key)))?.value;
  }

  has(key) {
    return this.#contents.entries.has(idOf(bytesOf(key)));
  }

  * entries() {
    for (const { key, value } of this.#contents.entries.values()) yield [key, value];
  }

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

  async #follow() {
    const background = this.#background;
    while (!background.stoppedBy) {
      try {
        await this.#fetch();
        await background.waitForRoom();
      } catch (fault) {
        if (!background.stoppedBy) await background.pause(this.#handle(fault));
      }
    }
  }

  //  Returns the milliseconds until the next attempt.
  #handle(fault) {
    this.#cancelProbe();
    //  Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
    if (fault instanceof TableTooLarge && !this.#snapshot) {
      this.#release();
      return this.#background.failed(new Unavailable('reading a new snapshot to check the size of the table', S.TRYAGAIN), true);
    }
    if (classOf(fault) === FINAL) {
      this.#release();
      this.#background.stop(fault);
      return 0;
    }
    if (fault instanceof CursorExpired) fault.message = 'some changes are no longer available, so the table is reading a new snapshot';
    //  After an unexpected error, a reply may have been applied only in part.
    if (fault instanceof CursorExpired || !(fault instanceof ZgridError)) this.#cursor = undefined;
    return this.#background.failed(fault, true);
  }

  async #fetch() {
    const opening = this.#cursor === undefined;
    const sentAt = performance.now();
    const wait = Math.min(CONFIRM_EVERY, Math.max(0, Math.ceil(this.#background.validUntil - CONFIRM_EVERY - sentAt)));
    const options = { prefix: this.#prefix ? true : undefined, snapshot: opening || undefined, wait, checkpoints: true };
    this.#request = changesRequest(this.#map, this.#prefix, this.#cursor, options);
    const [cursor, changes, { snapshot, more, reachable }] = check(await this.#map.grid.run(this.#request)).value;
    if (this.#background.stoppedBy) return;
    const provenAt = wait ? Math.min(sentAt, performance.now() - PROOF_AGE) : sentAt;
    const slice = new TimeSlice();
    this.#cursor = cursor;
    if (opening) this.#snapshot = new Contents(this.#contents.limits);
    for (const change of changes) {
      this.#apply(change);
      if (slice.isOver) await slice.next();
      if (this.#background.stoppedBy) return;
    }
    if (snapshot) return;
    if (this.#snapshot) await this.#swap(slice);
    if (more || opening || this.#background.stoppedBy) return;
    //  Either proves that all partitions have answered.
    if (reachable || !changes.length) this.#confirm(provenAt);
    else if (!wait && ++this.#busyReplies >= BUSY_REPLIES && !this.#probe) this.#probePartitions(sentAt);
  }

  //  Servers before release 0.6 never send `reachable`, and a busy map may never give an empty reply. SIZE also succeeds only
  //  if all partitions answer.
  async #probePartitions(caughtUpAt) {
    const probe = this.#probe = new Request(['SIZE', this.#map.name]).skipOrdering();
    probe.setTimeout(CONFIRM_EVERY);
    await this.#map.grid.run(probe).catch(() => {}); // The client is closing, which also closes this table.
    if (probe.status !== S.OK) await sleep(RETRY_PAUSE);
    if (this.#probe !== probe) return;
    this.#probe = undefined;
    if (probe.status === S.OK) this.#confirm(caughtUpAt);
  }

  #cancelProbe() {
    if (this.#probe) this.#map.grid.sockets.abandon(this.#probe);
    this.#probe = undefined;
  }

  #confirm(provenAt) {
    this.#busyReplies = 0;
    this.#background.confirm(provenAt + STALE_AFTER);
  }

  #apply([kind, key, data]) {
    const contents = this.#snapshot ?? this.#contents;
    const id = idOf(key);
    let entry;
    let problem;
    if (kind === 'put') {
      const digest = digestOf(data);
      entry = this.#contents.entries.get(id);
      try {
        if (entry?.digest !== digest)
          entry = { key: textOf(key), value: decodeChange(this.#map, key, data), digest, bytes: key.length + data.length };
      } catch (fault) {
        [entry, problem] = [undefined, fault];
      }
    } else if (kind === 'collection') {
      problem = new Refused(`key ${JSON.stringify(key.toString())} is left out of the table, because it holds a ${data}`, S.WRONGTYPE);
      problem.key = textOf(key);
    }
    const previous = contents.replace(id, entry);
    if (contents === this.#contents) this.#reportDifference(previous, entry);
    if (problem && !this.#background.stoppedBy) this.#background.report(problem);
  }

  async #swap(slice) {
    const [before, after] = [this.#contents.entries, this.#snapshot.entries];
    [this.#contents, this.#snapshot] = [this.#snapshot, undefined];
    for (const [id, entry] of before) {
      if (!after.has(id)) this.#reportDifference(entry, undefined);
      if (slice.isOver) await slice.next();
    }
    for (const [id, entry] of after) {
      this.#reportDifference(before.get(id), entry);
      if (slice.isOver) await slice.next();
    }
  }

  #reportDifference(previous, entry) {
    if (previous?.digest === entry?.digest || this.#background.stoppedBy) return;
    const { key, bytes } = entry ?? previous;
    const change = { kind: entry ? 'put' : 'delete', key, value: entry?.value, previous: previous?.value };
    this.#background.callbacks.call('onChange', change, bytes);
  }

  #release() {
    this.#cancelProbe();
    this.#map.grid.sockets.abandon(this.#request);
    if (this.#cursor !== undefined) releaseCursor(this.#map, this.#cursor);
    this.#cursor = this.#snapshot = undefined;
  }
}

module.exports = { FollowedTable };
