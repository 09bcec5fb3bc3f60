//  watch: follows the changes of a key, a prefix or a map with one CHANGES request at a time.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, check, textOf } = require('./calls.js');
const { Closed, CodecError } = require('./errors.js');
const { only } = require('./options.js');
const { POLLS, POLL_SLOT, Request } = require('./request.js');
const { RETRY_PAUSE, fulfilledBy, isTransient, sleep } = require('./timing.js');

const WAIT = 5000; // Milliseconds that the server holds a request while nothing changes
const STALE_AFTER = 2 * WAIT + 2000; // An observer is stale if no request that it sent within this time has succeeded.

function changesRequest(map, key, cursor, options) {
  return new Request(['CHANGES', map.name, key, cursor, options], POLL_SLOT, POLLS);
}

//  Otherwise the server would report the watch as hung.
function releaseCursor(map, cursor) {
  map.grid.run(changesRequest(map, null, cursor, { release: true })).catch(() => {});
}

//  The program has not named the key of a change, so the error has to.
function decodeChange(map, key, data, field = undefined) {
  try {
    return map.decode(data);
  } catch (fault) {
    const row = field ? `, field ${JSON.stringify(field.toString())}` : '';
    const error = new CodecError(`${fault.message} (key ${JSON.stringify(key.toString())}${row})`);
    throw Object.assign(error, { key: textOf(key) }, field && { field: textOf(field) });
  }
}

//  Iterates over what `advance` returns, until this object or its client is closed.
class Stream {
  async next() {
    try {
      return { value: await this.advance(), done: false };
    } catch (fault) {
      if (fault instanceof Closed) return { value: undefined, done: true };
      throw fault;
    }
  }

  async return() {
    await this.close();
    return { value: undefined, done: true };
  }

  [Symbol.asyncIterator]() {
    return this;
  }
}

class Watch extends Stream {
  #map;
  #pending = []; // Changes that the program has not seen yet, the next one last
  #final; // The cursor and inSnapshot after all of them
  #request = null;
  #fetching = null; // A request outlives a poll that times out, so the next poll continues with it.
  #closed = false;
  #onReply;
  #longPollsUntil = 0; // After a failure or a late reply, an observer needs the next reply at once.

  constructor(map, cursor) {
    super();
    this.#map = map;
    this.cursor = cursor;
    this.inSnapshot = false;
  }

  //  A caller that passes onReply paces its own retries, so it gets every failure.
  static async open(map, options, onReply = undefined) {
    const { key, prefix, snapshot, cursor } = only(options, 'key', 'prefix', 'snapshot', 'cursor');
    if (key !== undefined && prefix !== undefined) throw new TypeError('key and prefix cannot be combined');
    if (typeof (cursor ?? '') !== 'string' && !(cursor instanceof Uint8Array))
      throw new TypeError(`the cursor must be the string that a watch returned, not ${typeof cursor}`);
    const watch = new Watch(map, cursor instanceof Uint8Array ? Buffer.from(cursor).toString() : cursor);
    watch.#onReply = onReply;
    const filter = key === undefined ? prefix : key;
    const flags = { prefix: prefix !== undefined || undefined, snapshot: Boolean(snapshot) || undefined };
    await watch.#fetch(filter === undefined ? null : bytesOf(filter), { ...flags, wait: 0 });
    return watch;
  }

  async #fetch(key, options) {
    this.#request = changesRequest(this.#map, key, this.cursor, { ...options, checkpoints: true });
    const sentAt = performance.now();
    this.receive(check(await this.#map.grid.run(this.#request)).value);
    this.#longPollsUntil = this.#onReply ? sentAt + STALE_AFTER / 2 : Infinity;
    this.#onReply?.(sentAt + STALE_AFTER);
  }

  async #fetchMore() {
    try {
      await this.#fetch(null, { wait: performance.now() < this.#longPollsUntil ? WAIT : 0 });
    } catch (fault) {
      this.#longPollsUntil = 0;
      if (this.#onReply || !isTransient(fault)) throw fault;
      if (!this.#closed) await sleep(RETRY_PAUSE);
    }
  }

  receive([cursor, changes, { snapshot = false, completes = false }]) {
    this.#final = { cursor, inSnapshot: snapshot };
    this.inSnapshot ||= snapshot || completes;
    this.#pending = [...changes].reverse();
    if (!changes.length) Object.assign(this, this.#final);
  }

  //  The cursor moves first, so that the program can continue after a value that cannot be decoded.
  #take() {
    const [kind, key, value, version, ttl, mark, checkpoint] = this.#pending.pop();
    if (this.#pending.length) this.cursor = checkpoint ? String(checkpoint) : this.cursor + mark;
    else Object.assign(this, this.#final);
    const change = { kind, key: textOf(key), value: undefined, version, ttl: ttl > 0 ? ttl / 1000 : Infinity };
    if (kind === 'put') change.value = decodeChange(this.#map, key, value);
    else if (kind === 'collection') change.value = value.toString();
    return change;
  }

  async poll(timeout = Infinity) {
    if (!(timeout >= 0)) throw new RangeError(`timeout must be a number of seconds, not ${timeout}`);
    const end = performance.now() + timeout * 1000;
    const wasInSnapshot = this.inSnapshot;
    for (;;) {
      if (this.#closed) throw new Closed('this watch was closed');
      if (this.#pending.length) return this.#take();
      if (this.inSnapshot !== wasInSnapshot) return undefined;
      this.#fetching ??= this.#fetchMore().finally(() => {
        this.#fetching = null;
      });
      if (!await fulfilledBy(this.#fetching, end)) return undefined;
    }
  }

  async advance() {
    return await this.poll() ?? this.advance();
  }

  async close() {
    if (this.#closed) return;
    this.#closed = true;
    if (this.#request) this.#map.grid.sockets.abandon(this.#request);
    releaseCursor(this.#map, this.cursor);
  }
}

module.exports = { Stream, Watch, changesRequest, decodeChange, releaseCursor };
