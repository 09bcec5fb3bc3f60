//  errors: what a call throws. Each class says whether the cluster has done what it was asked for.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

//  The base of all errors of zgrid. status: the number of the protocol, undefined if no server was involved.
class ZgridError extends Error {
  constructor(text, status) {
    super(text);
    this.name = new.target.name;
    this.status = status;
  }
}

class Maybe extends ZgridError {} // A write that may have been executed, or in part: an answer was lost
class Timeout extends ZgridError {} // No answer in time. Nothing was changed
class Unavailable extends ZgridError {} // No member could do it in time. Nothing was changed
class ClusterMismatch extends Unavailable {} // Only a cluster with another name is reachable. Nothing was changed
class Conflict extends ZgridError {} // The condition of a write does not hold. Nothing was changed
class Fenced extends Conflict {} // The lock of a Fence is no longer held, or a later token has been used on the key
class Replaced extends Conflict {} // Another owner or write has replaced a kept entry
class NameTaken extends Conflict {} // A claim has found no free name
class Locked extends ZgridError {} // Somebody else holds the lock
class LockLost extends ZgridError {} // The lock is not held any more: its lease had ended
class Full extends ZgridError {} // The servers have no memory left for it. The old value stays
class Refused extends ZgridError {} // A value of the wrong type or size, an operation that the map does not have
class InvalidCursor extends Refused {} // A cursor is garbled, or belongs to another cluster, map or filter
class ServerTooOld extends Refused {} // The servers do not support this client or request
class LeaseLost extends ZgridError {} // A transaction acknowledged a job whose lease had ended. Nothing was changed
class CodecError extends ZgridError {} // The codec cannot store a value, or cannot read what is stored
class TableTooLarge extends ZgridError {} // A followed table has stopped at its size limit
class Closed extends ZgridError {} // The handle was closed

//  A watch must start again from a snapshot. That also goes for the InvalidCursor of a cluster that has been replaced.
class CursorExpired extends Refused {
  static [Symbol.hasInstance](fault) {
    return super[Symbol.hasInstance](fault)
      || (this === CursorExpired && fault instanceof InvalidCursor && fault.status === S.CLUSTER_MISMATCH);
  }
}

const NAMES = ('OK NOTFOUND EXISTS MISMATCH WRONGTYPE OVERFLOW NOSUCHLOCK FENCED PARTIAL MAYBE MOVED TRYAGAIN '
  + 'BUSY UNAVAILABLE TIMEOUT SESSION_EXPIRED STALE_REQUEST NOMEM TOOBIG MALFORMED BADOP DENIED NOT_IN_AP_MODE '
  + 'CLUSTER_MISMATCH LOCKED CURSOR_EXPIRED REPLACED').split(' ');

//  The statuses by name
const S = Object.freeze(Object.fromEntries(NAMES.map((name, number) => [name, number])));

const KINDS = new Map([[S.EXISTS, Conflict], [S.MISMATCH, Conflict], [S.NOSUCHLOCK, LockLost], [S.FENCED, Fenced],
  [S.PARTIAL, Unavailable], [S.MAYBE, Maybe], [S.MOVED, Unavailable], [S.TRYAGAIN, Unavailable], [S.BUSY, Unavailable],
  [S.UNAVAILABLE, Unavailable], [S.TIMEOUT, Timeout], [S.SESSION_EXPIRED, Unavailable],
  [S.CLUSTER_MISMATCH, Unavailable], [S.NOMEM, Full], [S.LOCKED, Locked], [S.CURSOR_EXPIRED, CursorExpired],
  [S.REPLACED, Replaced], [S.BADOP, ServerTooOld]]);

const UPGRADE_ADVICE = 'upgrade all members, then run `zgrid upgrade finish`';

const TEXTS = new Map([[S.MAYBE, 'no reply; the request may have been executed'],
  [S.TIMEOUT, 'timed out; nothing was changed'], [S.UNAVAILABLE, 'no member can serve the request'],
  [S.PARTIAL, 'some partitions did not reply'], [S.BADOP, `the server does not support this request; ${UPGRADE_ADVICE}`],
  [S.BUSY, 'the cluster is busy'], [S.MISMATCH, 'the entry has changed'], [S.EXISTS, 'the key exists'],
  [S.NOTFOUND, 'no such key'], [S.LOCKED, 'the lock is already held'],
  [S.NOSUCHLOCK, 'the lock is no longer held'], [S.FENCED, 'the lock was lost, or a later holder has already used the key'],
  [S.WRONGTYPE, 'the value has the wrong type for this operation'], [S.OVERFLOW, 'the result is out of range'],
  [S.REPLACED, 'another owner or write has replaced the kept entry'],
  [S.CURSOR_EXPIRED, 'the changes after this cursor are no longer kept; open a new watch with a snapshot']]);

//  The error for a status, with the server's own sentence if there is one.
function errorOf(status, what, meta) {
  const Kind = KINDS.get(status) ?? Refused;
  const text = meta?.error ?? TEXTS.get(status) ?? 'refused by the server';
  return new Kind(`${what}: ${text} (${NAMES[status] ?? `status ${status}`})`, status);
}

module.exports = { Closed, ClusterMismatch, CodecError, Conflict, CursorExpired, Fenced, Full, InvalidCursor, LeaseLost,
  LockLost, Locked, Maybe, NAMES, NameTaken, Refused, Replaced, S, ServerTooOld, TableTooLarge, Timeout, Unavailable,
  UPGRADE_ADVICE, ZgridError, errorOf };

//  Bundlers and minifiers rename classes, but programs compare the names of errors.
for (const [name, Kind] of Object.entries(module.exports))
  if (Kind === ZgridError || Kind.prototype instanceof ZgridError) Object.defineProperty(Kind, 'name', { value: name });
