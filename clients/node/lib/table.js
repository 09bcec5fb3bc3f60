//  table: a read-only local copy of a prefix or a map, which a watch keeps up to date.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Background } = require('./background.js');
const { bytesOf, check, randomId } = require('./calls.js');
const { copyOf } = require('./codecs.js');
const { TableCommit } = require('./contents.js');
const { CursorExpired, S, TableTooLarge, Unavailable, ZgridError } = require('./errors.js');
const { only } = require('./options.js');
const { FINAL, classOf } = require('./retry.js');
const { StagedMap } = require('./staged.js');
const { TimeSlice } = require('./timing.js');
const { StagedView } = require('./views.js');
const { changesRequest, releaseCursor } = require('./watch.js');

const CONFIRM_EVERY = 1500; // Milliseconds after which the table asks for proof that it is still current
const STALE_AFTER = 4900; // Milliseconds for which that proof counts
const PROOF_AGE = 1900; // A router notices a silent partition only after this long, unless the request has no wait.
const CHANGE_BYTES = 64; // The approximate size of a change that waits for onCommit, without its key and value
const CAUGHT_UP = 'caught up'; // What `sync` waits for

class FollowedTable extends StagedView {
  #map;
  #prefix;
  #hasRows;
  #limits;
  #wantsCommits;
  #wantsChanges;
  #background;
  #entries;
  /** @type {TableCommit | undefined} The commit or snapshot that has not ended yet. Readers see nothing of it. */
  #commit;
  #cursor;
  #request;
  #requests = 0; // How many have been sent
  #syncedRequest = 0; // The table has all writes from before this one was sent.
  /** @type {Set<{ after: number }>} The calls of `sync` that are waiting, oldest first, with the last request before each. */
  #syncs = new Set();
  /** @type {{ id: number, first: number, sentAt: number } | undefined} The requests that together serve some of those calls. */
  #round;
  #interrupted; // The last request that `sync` has abandoned

  constructor(map, options) {
    const { prefix, rows, maxEntries = 1e6, maxBytes = 2 ** 30, ...callbacks } = only(options,
      'prefix', 'rows', 'maxEntries', 'maxBytes', 'onChange', 'onCommit', 'onState', 'onError');
    const [limits, entries] = [{ maxEntries, maxBytes }, new StagedMap()];
    for (const [name, limit] of Object.entries(limits))
      if (!Number.isSafeInteger(limit) || limit < 1) throw new RangeError(`${name} must be a positive integer, not ${limit}`);
    super(entries);
    this.#map = map;
    this.#prefix = prefix === undefined || prefix === '' ? null : copyOf(bytesOf(prefix));
    this.#hasRows = Boolean(rows);
    this.#limits = limits;
    this.#wantsCommits = Boolean(callbacks.onCommit);
    this.#wantsChanges = Boolean(callbacks.onChange || callbacks.onCommit);
    this.#entries = entries;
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

  //  Only a request without a wait proves anything about the writes before it, so a waiting one is abandoned.
  async sync(options) {
    const call = { after: this.#requests };
    this.#syncs.add(call);
    if (this.#request?.silence) {
      this.#interrupted = this.#request;
      this.#map.grid.sockets.abandon(this.#request);
    }
    try {
      await this.#background.waitUntil(CAUGHT_UP, () => this.#syncedRequest > call.after, options);
    } finally {
      this.#syncs.delete(call);
    }
  }

  //  A backlog may take several requests. If they carry one ID, the server ignores the writes since the first, so that they end.
  #roundFor(number, sentAt) {
    const oldest = [...this.#syncs].find(({ after }) => after >= this.#syncedRequest);
    if (!oldest) this.#round = undefined;
    else if (!this.#round || oldest.after >= this.#round.first) this.#round = { id: randomId(), first: number, sentAt };
    return this.#round;
  }

  close() {
    return this.#background.close();
  }

  async #follow() {
    const background = this.#background;
    while (!background.stoppedBy) {
      let pause = 0;
      try {
        await this.#fetch();
        await background.waitForRoom();
      } catch (fault) {
        if (!background.stoppedBy) pause = this.#handle(fault);
      }
      if (this.#commit && (this.#cursor === undefined || background.stoppedBy)) {
        await new TimeSlice().run(this.#commit.settle());
        this.#commit = undefined;
      }
      if (pause) await background.pause(pause);
    }
  }

  //  Returns the milliseconds until the next attempt.
  #handle(fault) {
    //  Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
    if (fault instanceof TableTooLarge && !this.#commit.isSnapshot) {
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
    const background = this.#background;
    const [opening, sentAt, number] = [this.#cursor === undefined, performance.now(), ++this.#requests];
    const round = this.#roundFor(number, sentAt);
    const wait = round ? 0 : Math.min(CONFIRM_EVERY, Math.max(0, Math.ceil(background.validUntil - CONFIRM_EVERY - sentAt)));
    const options = { prefix: this.#prefix ? true : undefined, snapshot: opening || undefined, wait, checkpoints: true,
      commits: true, rows: this.#hasRows || undefined, sync: round?.id };
    const request = this.#request = changesRequest(this.#map, this.#prefix, this.#cursor, options);
    await this.#map.grid.run(request);
    if (background.stoppedBy || (request === this.#interrupted && request.status !== S.OK)) return;
    const [cursor, changes, { snapshot, more, reachable, ends }] = check(request).value;
    const provenAt = wait ? Math.min(sentAt, performance.now() - PROOF_AGE) : round?.sentAt ?? sentAt;
    this.#cursor = cursor;
    if (opening) this.#begin(true);
    await new TimeSlice().run(this.#apply(changes, ends));
    if (snapshot || more || opening || background.stoppedBy) return;
    //  Either proves that all partitions have answered.
    if (reachable || !changes.length) {
      if (round) this.#syncedRequest = round.first;
      background.confirm(provenAt + STALE_AFTER);
      background.notify(CAUGHT_UP);
    }
  }

  #begin(isSnapshot) {
    const onProblem = (fault) => this.#background.stoppedBy || this.#background.report(fault);
    this.#commit = new TableCommit(this.#entries, isSnapshot,
      { map: this.#map, limits: this.#limits, reports: this.#wantsChanges, onProblem });
  }

  * #apply(changes, ends) {
    let start = 0;
    for (const end of ends) {
      yield* this.#stage(changes.slice(start, end));
      if (this.#background.stoppedBy) return;
      if (this.#commit) yield* this.#publish();
      start = end;
    }
    yield* this.#stage(changes.slice(start));
    this.#commit?.checkBacklog();
  }

  * #stage(changes) {
    if (!changes.length) return;
    if (!this.#commit) this.#begin(false);
    yield* this.#commit.stage(changes);
  }

  * #publish() {
    const { callbacks } = this.#background;
    const changes = [];
    let size = 0;
    yield* this.#commit.publish((change, bytes) => {
      if (this.#background.stoppedBy) return;
      callbacks.call('onChange', change, bytes);
      if (this.#wantsCommits) changes.push(change);
      size += bytes + CHANGE_BYTES;
    });
    this.#commit = undefined;
    if (changes.length && !this.#background.stoppedBy) callbacks.call('onCommit', changes, size);
  }

  #release() {
    this.#map.grid.sockets.abandon(this.#request);
    if (this.#cursor !== undefined) releaseCursor(this.#map, this.#cursor);
    this.#cursor = undefined;
  }
}

module.exports = { FollowedTable };
