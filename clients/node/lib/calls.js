//  calls: checks the arguments of a call, and turns the status of its reply into an error.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer, isUtf8 } = require('./builtins.js').buffer;
const { randomBytes } = require('./builtins.js').crypto;
const { utf8 } = require('./codecs.js');
const { ClusterMismatch, InvalidCursor, LeaseLost, Maybe, S, errorOf } = require('./errors.js');
const { writeAscii } = require('./msgpack.js');

function distinct(keys) {
  if (typeof keys === 'string' || !keys) throw new TypeError('expected an array of keys');
  return [...new Set(keys)];
}

function bytesOf(key) {
  if (typeof key === 'string') {
    const data = key.length <= 64 && Buffer.allocUnsafe(key.length);
    return data && writeAscii(key, data, 0) ? data : utf8(key);
  }
  if (key instanceof Uint8Array) return Buffer.from(key.buffer, key.byteOffset, key.length);
  throw new TypeError(`keys must be strings or bytes, not ${typeof key}`);
}

//  Keys that are no UTF-8 stay bytes.
const textOf = (key) => (isUtf8(key) ? key.toString() : Buffer.from(key));

function milliseconds(seconds, what) {
  if (!(seconds > 0)) throw new RangeError(`${what} must be more than 0 seconds, not ${seconds}`);
  return Math.max(1, Math.round(seconds * 1000));
}

const pxOf = (ttl) => (ttl === undefined || ttl === Infinity ? undefined : milliseconds(ttl, 'ttl'));

//  A number from 1 to 2^53 - 1, by which a server recognizes requests that belong together.
const randomId = () => Number(randomBytes(8).readBigUInt64BE() >> 11n) || 1;

function failure({ record, status, meta, writes, wrongCluster }) {
  const names = record.slice(1, 3).filter((one) => one !== null && one !== undefined);
  const fault = errorOf(status, [record[0], ...names.map((one) => JSON.stringify(one.toString()))].join(' '), meta);
  if (wrongCluster) return new ClusterMismatch(fault.message, status);
  if (record[0] === 'TRANSACT' && status === S.NOTFOUND)
    return new LeaseLost('the transaction changed nothing, because the lease of a job that it acknowledges has ended', status);
  if (record[0] === 'CHANGES' && (status === S.MALFORMED || status === S.CLUSTER_MISMATCH))
    return new InvalidCursor(fault.message, status);
  //  A read has changed nothing; DESTROY has, where partitions have answered
  return status === S.PARTIAL && writes ? new Maybe(fault.message, status) : fault;
}

//  The request, if its status is OK or one of these.
function check(request, ...allowed) {
  if (request.status === S.OK || allowed.includes(request.status)) return request;
  throw failure(request);
}

module.exports = { bytesOf, check, distinct, failure, milliseconds, pxOf, randomId, textOf };
