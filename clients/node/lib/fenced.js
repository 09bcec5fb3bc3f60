//  fenced: runs a single-key call that has a Fence as a small transaction. Each function resolves with the reply that the
//  plain request would have had.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { performance } = require('node:perf_hooks');
const { check } = require('./calls.js');
const { copyOf } = require('./codecs.js');
const { commitRequest, readRequest, repliesOf } = require('./commits.js');
const { S } = require('./errors.js');
const { Fence } = require('./fence.js');
const { runAttempts } = require('./transactions.js');
const { nameOf } = require('./wire.js');

/** @type {WeakMap<object, Map<string, Promise<unknown>>>} */
const lastCalls = new WeakMap(); // By grid, and then by map and key

//  A write that reads first takes several requests, so later calls for its key have to wait here.
function inOrder(map, key, readsFirst, call) {
  if (!lastCalls.has(map.grid)) lastCalls.set(map.grid, new Map());
  const [calls, name] = [lastCalls.get(map.grid), nameOf(map.name, key)];
  if (!readsFirst && !calls.has(name)) return call();
  const deadline = performance.now() + (map.timeout || map.grid.timeout);
  const late = { record: ['TRANSACT'], status: S.TIMEOUT };
  const result = calls.get(name)?.then(() => (performance.now() < deadline ? call() : check(late))) ?? call();
  const ended = result.catch(() => {}).then(() => calls.get(name) === ended && calls.delete(name));
  calls.set(name, ended);
  return result;
}

async function fencedRead(map, op, key, fence) {
  const records = [[op, map.name, copyOf(key)], Fence.recordOf(fence)];
  return repliesOf(check(await inOrder(map, key, false, () => map.run(readRequest(records)))), records)[0];
}

function statusOf({ nx, ifversion }, { status, version }) {
  if (nx) return status === S.OK ? S.EXISTS : S.OK;
  return status === S.OK && BigInt(ifversion ?? version) !== BigInt(version) ? S.MISMATCH : status;
}

//  A transaction's writes return nothing, so a write whose result depends on the entry reads the entry first.
function fencedWrite(map, op, key, value, { fence, nx, xx, ifversion, ...options }) {
  const record = [op, map.name, copyOf(key), op === 'PUT' ? copyOf(value) : value, options];
  map.grid.near.forget(map.name, key);
  if (op === 'PUT' && !nx && !xx) return inOrder(map, key, false, () => map.run(commitRequest([], [record], fence)));
  return inOrder(map, key, true, () => runAttempts(map.grid, async (attempt) => {
    if (op !== 'PUT' && op !== 'DEL') return attempt.writeWithResult(record);
    const status = statusOf({ nx, ifversion }, await attempt.read(['EXISTS', map.name, record[2]]));
    if (status === S.OK) attempt.write(record);
    return { record, status };
  }, { fence, timeout: (map.timeout || map.grid.timeout) / 1000 }));
}

module.exports = { fencedRead, fencedWrite };
