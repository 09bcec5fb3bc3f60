//  transactions: conditions and writes in one TRANSACT request, and optimistic transactions that retry on conflict.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { NEEDS_0_4, bytesOf, check, distinct, milliseconds } = require('./calls.js');
const { copyOf, encodeWith } = require('./codecs.js');
const { READ, Request, WRITE } = require('./core.js');
const { Closed, Conflict, S, Timeout } = require('./errors.js');
const { UNUSED_BY_REMOVE, only, unlessCallback } = require('./options.js');
const { Job, Queue, delayOf } = require('./queues.js');
const { fulfilledBy, isTransient, sleep } = require('./timing.js');
const { nameOf, slotOf } = require('./wire.js');

const [PAUSE_MIN, PAUSE_MAX] = [4, 500]; // Milliseconds between two attempts
//  After that many conflicts, attempts come in bursts with only the shortest pause, so that no transaction keeps losing.
const [PATIENT_CONFLICTS, BURST] = [10, 5];
const GRACE = 250; // A request near the deadline still gets these milliseconds, because a commit that is cut short is in doubt.

const getRecord = (map, key) => ['GET', map, key, null, { watch: true }];

function putRecord(map, key, value, options) {
  return ['PUT', map.name, key, copyOf(encodeWith(map.codec, value)), ...(options ? [options] : [])];
}

function requestOf(conditions, records, kind) {
  return new Request(['TRANSACT', null, null, [conditions, records.map((record, at) => [at + 1, ...record])]], -1, kind);
}

function commitRequest(conditions, writes, fence) {
  const request = requestOf(conditions, writes, writes.length ? WRITE : READ);
  request.written = writes.map(([, map, key]) => [map, key]);
  if (writes.length && fence !== undefined && fence !== null) request.record.push({ fence, ...NEEDS_0_4 });
  else if (writes.some(([op]) => op === 'UPDATE' || op === 'ACK')) request.record.push(NEEDS_0_4);
  return request;
}

const conditionsHeld = (reply) => check(reply, S.MISMATCH).status === S.OK;

async function commit(grid, changes) {
  const given = grid.checkFence(only(changes, 'expect', 'put', 'delete', 'timeout', 'fence'));
  const { expect = [], put = [], delete: remove = [], timeout, fence } = given;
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
  const request = commitRequest(conditions, [...puts, ...removals], fence);
  if (timeout !== undefined) request.setTimeout(milliseconds(timeout, 'timeout'));
  return conditionsHeld(await grid.run(request));
}

//  What a transaction remembers of the reply to a GET. `data` is undefined if the key does not exist.
function readOf(reply) {
  const { record: [, map, key], status, value, version } = check(reply, S.NOTFOUND);
  return { map, key, data: status === S.OK ? value : undefined, version };
}

//  One run of a transaction's function.
class Attempt {
  reads = new Map();
  writes = new Map(); // The last PUT or DEL of each entry by its name, and queue records under separate keys
  jobs = new Set(); // Those that the commit acknowledges
  pushed = new Set(); // The names of the queues that get jobs
  ended = false;

  constructor(grid, prefetched, fence, deadline) {
    Object.assign(this, { grid, prefetched, fence, deadline });
  }

  //  Resolves like Promise.allSettled. A function that outlives the deadline can no longer use the transaction.
  async execute(run) {
    const outcome = Promise.allSettled([Promise.resolve(new Transaction(this)).then(run)]);
    const inTime = this.deadline === Infinity || await fulfilledBy(outcome, this.deadline + GRACE);
    const [result] = inTime ? await outcome
      : [{ reason: new Timeout('the function of the transaction did not finish in time; nothing was changed', S.TIMEOUT) }];
    this.ended = true;
    return result;
  }

  send(request) {
    request.optimistic = !request.writes || this.reads.size > 0;
    const left = Math.max(GRACE, Math.ceil(this.deadline - performance.now()));
    if (left < this.grid.timeout) request.setTimeout(left);
    return this.grid.run(request);
  }

  keyOf(key) {
    if (this.ended) throw new Closed('the transaction has ended; use it only inside its function');
    return copyOf(bytesOf(key));
  }

  //  A PUT or DEL replaces the earlier one for its key, but must stay behind the pushes to that key.
  write(name, record) {
    if (this.pushed.has(name)) this.writes.delete(name);
    this.writes.set(name, record);
  }

  //  The stored bytes as this transaction sees them.
  async stored(map, key) {
    const name = nameOf(map, key);
    const write = this.writes.get(name);
    if (write) return write[3];
    if (!this.reads.has(name)) {
      const read = this.prefetched.get(name) ?? readOf(await this.send(new Request(getRecord(map, key), slotOf(key))));
      if (!this.reads.has(name)) this.reads.set(name, read); // A concurrent read of the key may have finished first.
    }
    return this.reads.get(name).data;
  }

  //  Resolves with false after a conflict. Reads that all come from one moment need no check.
  async commit() {
    const { reads, writes } = this;
    if (!writes.size && (reads.size < 2 || [...reads.keys()].every((name) => this.prefetched.has(name)))) return true;
    const conditions = [...reads.values()].map(({ map, key, version }) => [map, key, version]);
    if (!conditionsHeld(await this.send(commitRequest(conditions, [...writes.values()], this.fence)))) return false;
    this.jobs.forEach(Job.markCommitted);
    return true;
  }

  //  Discards the writes. If the check fails, the function's own error is the more useful one to report.
  async sawInconsistentState() {
    this.writes.clear();
    this.jobs.clear();
    return !await this.commit().catch(() => true);
  }

  //  Reads the same keys at one moment. If one reply cannot hold them, the next attempt reads them one by one.
  async readAgain() {
    const names = [...this.reads.keys()];
    const records = [...this.reads.values()].map(({ map, key }) => getRecord(map, key));
    const reply = check(await this.send(requestOf([], records, READ)), S.TOOBIG);
    return new Map((reply.status === S.OK ? reply.value : []).map(([, status, value, version = 0, meta], at) => (
      [names[at], readOf({ record: records[at], status, value, version, meta })])));
  }
}

class TransactionQueue {
  #attempt;
  #map;
  #key;

  constructor(attempt, queue) {
    this.#attempt = attempt;
    [this.#map, this.#key] = Queue.locate(queue);
  }

  push(...values) {
    this.pushAfter(0, ...values);
  }

  pushAfter(seconds, ...values) {
    const elements = values.map((value) => copyOf(encodeWith(this.#map.codec, value)));
    const key = this.#attempt.keyOf(this.#key);
    const record = ['UPDATE', this.#map.name, key, ['RPUSH', ...elements], { queue: true, ...delayOf(seconds) }];
    if (!values.length) return;
    this.#attempt.pushed.add(nameOf(this.#map.name, key));
    this.#attempt.writes.set(record, record);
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
    this.#attempt.write(name, putRecord(this.#map, data, value, times));
  }

  delete(key, options, source) {
    this.#map.check(unlessCallback(options, source), UNUSED_BY_REMOVE);
    const data = this.#attempt.keyOf(key);
    this.#attempt.write(nameOf(this.#map.name, data), ['DEL', this.#map.name, data]);
  }

  queue(key) {
    return new TransactionQueue(this.#attempt, this.#map.queue(key));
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

  queue(queue, options) {
    if (!(queue instanceof Queue)) return this.queue(this.#attempt.grid.queue(queue, only(options, 'codec')));
    only(options);
    return new TransactionQueue(this.#attempt, queue);
  }

  ack(job) {
    if (!(job instanceof Job)) throw new TypeError(`expected a job from a queue, not ${typeof job}`);
    const [map, key] = Queue.locate(Job.queueOf(job));
    this.#attempt.writes.set(job, ['ACK', map.name, this.#attempt.keyOf(key), job.receipt]);
    this.#attempt.jobs.add(job);
  }
}

async function transact(grid, run, options) {
  const { timeout = 30, fence } = grid.checkFence(only(options, 'timeout', 'fence'));
  if (typeof run !== 'function') throw new TypeError('transact needs a function');
  const limit = milliseconds(timeout, 'timeout');
  const end = performance.now() + limit;
  const deadline = options?.timeout ? end : Infinity; // The default limits only the retries, so a slow function can finish.
  let attempt = new Attempt(grid, new Map(), fence, deadline);
  for (let conflicts = 1, backoff = PAUSE_MIN; ; conflicts++, backoff = Math.min(4 * backoff, PAUSE_MAX, limit / 20)) {
    const { status, value, reason } = await attempt.execute(run);
    if (status === 'fulfilled') {
      if (await attempt.commit()) return value;
    } else if (isTransient(reason) || !await attempt.sawInconsistentState()) throw reason;
    const pause = conflicts > PATIENT_CONFLICTS && conflicts % BURST ? PAUSE_MIN : backoff;
    await sleep(Math.max(0, Math.min((1 + Math.random()) * pause / 2, end - performance.now())));
    if (performance.now() >= end)
      throw new Conflict(`the transaction still conflicted with other writes after ${timeout} s; nothing was changed`, S.MISMATCH);
    attempt = new Attempt(grid, await attempt.readAgain(), fence, deadline);
  }
}

module.exports = { commit, transact };
