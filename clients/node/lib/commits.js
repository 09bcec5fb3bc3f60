//  commits: builds TRANSACT requests, and implements grid.commit, which sends just one.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, check, milliseconds } = require('./calls.js');
const { copyOf, encodeWith } = require('./codecs.js');
const { S } = require('./errors.js');
const { Fence } = require('./fence.js');
const { only } = require('./options.js');
const { READ, Request, WRITE } = require('./request.js');

const keyOf = (key) => copyOf(bytesOf(key)); // A batch encodes the records again later.
const numbered = (records) => records.map((record, at) => [at + 1, ...record]);

function putRecord(map, key, value, options) {
  return ['PUT', map.name, key, copyOf(encodeWith(map.codec, value)), ...(options ? [options] : [])];
}

const requestOf = (conditions, records, kind) => new Request(['TRANSACT', null, null, [conditions, numbered(records)]], -1, kind);
const readRequest = (records) => requestOf([], records, READ);

//  Splits the reply to a readRequest into one reply for each record.
function repliesOf(reply, records) {
  return reply.value.map(([, status, value, version = 0, meta], at) => ({ record: records[at], status, value, version, meta }));
}

function commitRequest(conditions, writes, fence) {
  const [held, token] = fence instanceof Fence ? [[Fence.recordOf(fence)], null] : [[], fence ?? null];
  const request = requestOf(conditions, [...writes, ...held], writes.length ? WRITE : READ);
  request.combinable = writes.length > 0;
  request.written = writes.map(([, map, key]) => [map, key]);
  if (writes.length && token !== null) request.addOptions({ fence: token });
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
    return [grid.mapOf(map).name, keyOf(key), version];
  });
  const puts = [...put].map((write) => {
    const { map, key, value, ...times } = only(write, 'map', 'key', 'value', 'ttl', 'keepTtl');
    const target = grid.mapOf(map);
    return putRecord(target, keyOf(key), value, target.times(times));
  });
  const removals = [...remove].map((write) => ['DEL', grid.mapOf(only(write, 'map', 'key').map).name, keyOf(write.key)]);
  const request = commitRequest(conditions, [...puts, ...removals], fence);
  if (timeout !== undefined) request.setTimeout(milliseconds(timeout, 'timeout'));
  return conditionsHeld(await grid.run(request));
}

module.exports = { commit, commitRequest, conditionsHeld, numbered, putRecord, readRequest, repliesOf };
