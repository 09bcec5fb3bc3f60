//  transactions: conditions and writes in one TRANSACT request, and optimistic transactions that retry on conflict.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, check, distinct, milliseconds, only } = require('./calls.js');
const { encodeWith } = require('./codecs.js');
const { READ, Request, WRITE } = require('./core.js');
const { Closed, Conflict, S } = require('./errors.js');
const { isTransient, sleep } = require('./timing.js');
const { slotOf } = require('./wire.js');

const [PAUSE_MIN, PAUSE_MAX] = [4, 500]; // Milliseconds between two attempts

const nameOf = (map, key) => `${map.length} ${map}${key.toString('latin1')}`;
const getRecord = (map, key) => ['GET', map, key, null, { watch: true }];

//  The bytes are copied, because the program may change its buffers before the commit.
const copyOf = (data) => Buffer.from(typeof data === 'number' ? String(data) : data);

function putRecord(map, key, value, options) {
  return ['PUT', map.name, key, copyOf(encodeWith(map.codec, value)), ...(options ? [options] : [])];
}

function requestOf(conditions, records, kind) {
  return new Request(['TRANSACT', null, null, [conditions, records.map((record, at) => [at + 1, ...record])]], -1, kind);
}

//  Resolves with whether the conditions held.
async function send(grid, conditions, writes, timeout) {
  const request = requestOf(conditions, writes, writes.length ? WRITE : READ);
  request.written = writes.map(([, map, key]) => [map, key]);
  if (timeout !== undefined) request.setTimeout(timeout);
  return check(await grid.run(request), S.MISMATCH).status === S.OK;
}

async function commit(grid, changes) {
  const { expect = [], put = [], delete: remove = [], timeout } = only(changes, 'expect', 'put', 'delete', 'timeout');
  const conditions = [...expect].map((condition) => {
    const { map, key, version } = only(condition, 'map', 'key', 'version');
    if (!(Number.isInteger(version) || typeof version === 'bigint') || version < 0)
      throw new TypeError(`a condition needs a version from entry(), or 0 for a missing key, not ${version}`);
    return [grid.mapOf(map).name, bytesOf(key), version];
  });
  const puts = [...put].map((write) => {
    const { map, key, value, ...times } = only(write, 'map', 'key', 'value', 'ttl', 'keepTtl');
    const target = grid.mapOf(map);
    return putRecord(target, bytesOf(key), value, target.times(times));
  });
  const removals = [...remove].map((write) => ['DEL', grid.mapOf(only(write, 'map', 'key').map).name, bytesOf(write.key)]);
  return send(grid, conditions, [...puts, ...removals], timeout === undefined ? undefined : milliseconds(timeout, 'timeout'));
}

//  What a transaction remembers of the reply to a GET. `data` is undefined if the key does not exist.
function readOf(reply) {
  const { record: [, map, key], status, value, version } = check(reply, S.NOTFOUND);
  return { map, key, data: status === S.OK ? value : undefined, version };
}

//  One run of a transaction's function.
class Attempt {
  constructor(grid, prefetched) {
    Object.assign(this, { grid, prefetched, reads: new Map(), writes: new Map(), ended: false });
  }

  keyOf(key) {
    if (this.ended) throw new Closed('the transaction has ended; use it only inside its function');
    return copyOf(bytesOf(key));
  }

  //  The stored bytes as this transaction sees them.
  async stored(map, key) {
    const name = nameOf(map, key);
    const write = this.writes.get(name);
    if (write) return write[3];
    if (!this.reads.has(name)) {
      const read = this.prefetched.get(name) ?? readOf(await this.grid.run(new Request(getRecord(map, key), slotOf(key))));
      if (!this.reads.has(name)) this.reads.set(name, read); // A concurrent read of the key may have finished first.
    }
    return this.reads.get(name).data;
  }

  //  Resolves with false after a conflict. Reads that all come from one moment need no check.
  async commit() {
    const { reads, writes } = this;
    if (!writes.size && (reads.size < 2 || [...reads.keys()].every((name) => this.prefetched.has(name)))) return true;
    return send(this.grid, [...reads.values()].map(({ map, key, version }) => [map, key, version]), [...writes.values()]);
  }

  //  Discards the writes. If the check fails, the function's own error is the more useful one to report.
  async sawInconsistentState() {
    this.writes.clear();
    return !await this.commit().catch(() => true);
  }

  //  Reads the same keys at one moment. If one reply cannot hold them, the next attempt reads them one by one.
  async readAgain() {
    const names = [...this.reads.keys()];
    const records = [...this.reads.values()].map(({ map, key }) => getRecord(map, key));
    const reply = check(await this.grid.run(requestOf([], records, READ)), S.TOOBIG);
    return new Map((reply.status === S.OK ? reply.value : []).map(([, status, value, version = 0, meta], at) => (
      [names[at], readOf({ record: records[at], status, value, version, meta })])));
  }
}

class TransactionMap {
  #attempt;
  #map;

  constructor(attempt, map) {
    this.#attempt = attempt;
    this.#map = map;
  }

  async get(key) {
    const data = await this.#attempt.stored(this.#map.name, this.#attempt.keyOf(key));
    return data && this.#map.decode(copyOf(data));
  }

  async getMany(keys) {
    const entries = await Promise.all(distinct(keys).map(async (key) => [key, await this.get(key)]));
    return new Map(entries.filter(([, value]) => value !== undefined));
  }

  async has(key) {
    return await this.#attempt.stored(this.#map.name, this.#attempt.keyOf(key)) !== undefined;
  }

  set(key, value, options) {
    const { writes } = this.#attempt;
    const data = this.#attempt.keyOf(key);
    const name = nameOf(this.#map.name, data);
    let times = this.#map.times(only(options, 'ttl', 'keepTtl'));
    if (times?.keepttl && writes.has(name)) times = writes.get(name)[4]; // It keeps the TTL that the earlier write has left.
    writes.set(name, putRecord(this.#map, data, value, times));
  }

  delete(key) {
    const data = this.#attempt.keyOf(key);
    this.#attempt.writes.set(nameOf(this.#map.name, data), ['DEL', this.#map.name, data]);
  }
}

class Transaction {
  #attempt;

  constructor(attempt) {
    this.#attempt = attempt;
  }

  map(map, options) {
    return new TransactionMap(this.#attempt, this.#attempt.grid.mapOf(map, only(options, 'codec', 'ttl')));
  }
}

async function transact(grid, run, options) {
  const { timeout = 30 } = only(options, 'timeout');
  if (typeof run !== 'function') throw new TypeError('transact needs a function');
  const limit = milliseconds(timeout, 'timeout');
  const end = performance.now() + limit;
  let attempt = new Attempt(grid, new Map());
  for (let pause = PAUSE_MIN; ; pause = Math.min(4 * pause, PAUSE_MAX, limit / 20)) {
    const [{ status, value, reason }] = await Promise.allSettled([Promise.resolve(new Transaction(attempt)).then(run)]);
    attempt.ended = true;
    if (status === 'fulfilled') {
      if (await attempt.commit()) return value;
    } else if (isTransient(reason) || !await attempt.sawInconsistentState()) throw reason;
    if (performance.now() >= end)
      throw new Conflict(`the transaction still conflicted with other writes after ${timeout} s; nothing was changed`, S.MISMATCH);
    await sleep((1 + Math.random()) * pause / 2);
    attempt = new Attempt(grid, await attempt.readAgain());
  }
}

module.exports = { commit, transact };
