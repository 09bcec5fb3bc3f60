//  calls: checks the arguments of a call, and turns the status of its reply into an error.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer, isUtf8 } = require('./builtins.js').buffer;
const { randomBytes } = require('./builtins.js').crypto;
const { utf8 } = require('./codecs.js');
const { ClusterMismatch, InvalidCursor, LeaseLost, Maybe, S, ServerTooOld, errorOf } = require('./errors.js');
const { writeAscii } = require('./msgpack.js');

//  With this option, an older server rejects a request instead of ignoring the parts that it does not know.
const NEEDS_0_4 = Object.freeze({ must: ['delay'] });
const LEVEL_0_5 = 5; // The format level of a cluster that has the features of release 0.5
const LEVEL_0_7 = 7;
const KEPT_OPERATIONS = ['KEEP', 'RENEW', 'UNKEEP'];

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

//  The refusals that older members explain only in their text.
const OlderRefusal = Object.freeze({ NONE: 0, NO_DELAY_IN_0_3: 1, NO_KEEP_NX_IN_0_6: 2 });

//  Translates an older member's text into a reason. No other code may look at the wording of a refusal.
function olderRefusalOf(status, meta) {
  if (status !== S.MALFORMED) return OlderRefusal.NONE;
  if (/option nx/.test(meta?.error)) return OlderRefusal.NO_KEEP_NX_IN_0_6;
  return /required option/.test(meta?.error) ? OlderRefusal.NO_DELAY_IN_0_3 : OlderRefusal.NONE;
}

function isTooOld([op, , , , options], status, meta) {
  const isNew = op === 'JOBS' || options?.must?.includes('delay');
  return isNew && (status === S.BADOP || olderRefusalOf(status, meta) === OlderRefusal.NO_DELAY_IN_0_3);
}

//  Whether release 0.4 rejects this record in a transaction.
const recordNeeds05 = ([op, , , , options]) => !['GET', 'PUT', 'DEL', 'ACK'].includes(op) && !options?.queue;

function requestNeeds05([op, , , value]) {
  if (op === 'TRANSACT') return value?.[1].some((record) => recordNeeds05(record.slice(1)));
  return op === 'PREVIEW' || op === 'REQUEUE' || (op === 'ACK' && Array.isArray(value));
}

//  Names the feature of release 0.7 because of which an older server or format level has rejected a request.
function missingFeature([op, , , value, options], status, meta, level) {
  if (op === 'KEEP' && options?.nx && (status === S.BADOP || olderRefusalOf(status, meta) === OlderRefusal.NO_KEEP_NX_IN_0_6))
    return 'claiming a free name';
  if (status !== S.BADOP) return undefined;
  if (op === 'OWN') return 'owning a table';
  if (op === 'CHANGES' && options?.rows) return 'following rows';
  const isFenced = op === 'TRANSACT' && value?.[1].some((record) => record[1] === 'HELD');
  return isFenced && level < LEVEL_0_7 ? 'a kept entry as a fence' : undefined;
}

//  The status is always BADOP, so that background work keeps trying until the upgrade is finished.
function needsRelease07(feature, cause) {
  const needs = 'zgrid release 0.7 or later on all members, followed by `zgrid upgrade finish`';
  return new ServerTooOld(`${feature} needs ${needs}; ${cause}`, S.BADOP);
}

function failure({ record, status, meta, writes, level, wrongCluster }) {
  const names = record.slice(1, 3).filter((one) => one !== null && one !== undefined);
  const fault = errorOf(status, [record[0], ...names.map((one) => JSON.stringify(one.toString()))].join(' '), meta);
  if (wrongCluster) return new ClusterMismatch(fault.message, status);
  if ((status === S.MALFORMED || status === S.BADOP) && level < LEVEL_0_5 && requestNeeds05(record)) {
    const needs = 'zgrid release 0.5 or later on all members, followed by `zgrid upgrade finish`';
    return new ServerTooOld(`this call needs ${needs}; ${fault.message}`, status);
  }
  const feature = missingFeature(record, status, meta, level);
  if (feature) return needsRelease07(feature, fault.message);
  if (status === S.BADOP && KEPT_OPERATIONS.includes(record[0])) {
    const needs = 'zgrid release 0.6 or later on all members, followed by `zgrid upgrade finish`';
    return new ServerTooOld(`kept entries need ${needs}; ${fault.message}`, status);
  }
  if (isTooOld(record, status, meta))
    return new ServerTooOld(`this call needs zgrid release 0.4 or later on all members; ${fault.message}`, status);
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

module.exports = { LEVEL_0_5, NEEDS_0_4, bytesOf, check, distinct, failure, milliseconds, needsRelease07, pxOf, randomId, recordNeeds05,
  textOf };
