//  transactions: optimistic transactions as programs see them, and the loop that retries them after a conflict.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Attempt } = require('./attempt.js');
const { distinct, milliseconds } = require('./calls.js');
const { Claims } = require('./claims.js');
const { copyOf, encodeWith } = require('./codecs.js');
const { putRecord } = require('./commits.js');
const { Conflict, S } = require('./errors.js');
const { Job } = require('./jobs.js');
const { UNUSED_BY_REMOVE, only, unlessCallback } = require('./options.js');
const { Queue, delayOf } = require('./queues.js');
const { isTransient, sleep } = require('./timing.js');
const { TransactionHash, TransactionList, TransactionSet, TransactionSortedSet } = require('./transaction-collections.js');

const [PAUSE_MIN, PAUSE_MAX] = [4, 500]; // Milliseconds between two attempts
//  After that many conflicts, attempts come in bursts with only the shortest pause, so that no transaction keeps losing.
const [PATIENT_CONFLICTS, BURST] = [10, 5];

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
    if (values.length) this.#attempt.write(record);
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
    const data = await this.#attempt.get(this.#map.name, this.#attempt.keyOf(key));
    return data && this.#map.decode(copyOf(data));
  }

  async getMany(keys) {
    const entries = await Promise.all(distinct(keys).map(async (key) => [key, await this.get(key)]));
    return new Map(entries.filter(([, value]) => value !== undefined));
  }

  async has(key) {
    return this.#attempt.has(this.#map.name, this.#attempt.keyOf(key));
  }

  set(key, value, options) {
    this.#attempt.write(putRecord(this.#map, this.#attempt.keyOf(key), value, this.#map.times(only(options, 'ttl', 'keepTtl'))));
  }

  delete(key, options, source) {
    this.#map.check(unlessCallback(options, source), UNUSED_BY_REMOVE);
    this.#attempt.write(['DEL', this.#map.name, this.#attempt.keyOf(key)]);
  }

  add(key, amount = 1, options = undefined) {
    if (!Number.isFinite(amount) && typeof amount !== 'bigint') throw new TypeError('the amount must be a finite number');
    const [op, given] = this.#map.incrementOf(amount, only(options, 'initial', 'initialTtl', 'ttl', 'keepTtl'));
    this.#attempt.write([op, this.#map.name, this.#attempt.keyOf(key), amount, given]);
  }

  hash(key, options) {
    return new TransactionHash(this.#attempt, this.#map, key, options);
  }

  list(key, options) {
    return new TransactionList(this.#attempt, this.#map, key, options);
  }

  setOf(key, options) {
    return new TransactionSet(this.#attempt, this.#map, key, options);
  }

  sortedSet(key, options) {
    return new TransactionSortedSet(this.#attempt, this.#map, key, options);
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
    this.#attempt.ack(job, map.name, this.#attempt.keyOf(key));
  }
}

//  Milliseconds to wait after this many conflicts, for a transaction that may take `limit` milliseconds.
function pauseAfter(conflicts, limit) {
  const inBurst = conflicts > PATIENT_CONFLICTS && conflicts % BURST;
  return (1 + Math.random()) / 2 * (inBurst ? PAUSE_MIN : Math.min(PAUSE_MIN * 4 ** (conflicts - 1), PAUSE_MAX, limit / 20));
}

//  Calls `run` with one Attempt after another until one commits.
async function runAttempts(grid, run, options) {
  const { timeout = 30, fence, reserved = false } = options;
  const limit = milliseconds(timeout, 'timeout');
  const end = performance.now() + limit;
  const deadline = options.timeout ? end : Infinity; // The default limits only the retries, so a slow function can finish.
  const claims = new Claims(grid);
  try {
    for (let conflicts = 1, earlier; ; conflicts++) {
      const attempt = new Attempt(grid, fence, deadline, claims, reserved);
      if (earlier) await attempt.prefetch(earlier);
      const { status, value, reason } = await attempt.execute(run);
      if (status === 'fulfilled') {
        if (await attempt.commit()) return value;
      } else if (isTransient(reason) || !await attempt.sawInconsistentState()) throw reason;
      await claims.release();
      const claimed = performance.now() < end && claims.areDue(conflicts) && await claims.acquire(attempt, end);
      if (!claimed) await sleep(Math.max(0, Math.min(pauseAfter(conflicts, limit), end - performance.now())));
      if (performance.now() >= end)
        throw new Conflict(`the transaction still conflicted with other writes after ${timeout} s; nothing was changed`, S.MISMATCH);
      earlier = attempt;
    }
  } finally {
    claims.release(); // The caller need not wait for this.
  }
}

async function transact(grid, run, options) {
  const given = grid.checkFence(only(options, 'timeout', 'fence'));
  if (typeof run !== 'function') throw new TypeError('transact needs a function');
  return runAttempts(grid, (attempt) => run(new Transaction(attempt)), given);
}

module.exports = { runAttempts, transact };
