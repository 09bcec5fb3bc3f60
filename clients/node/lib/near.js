//  near: copies of values that were read, kept in the client until the owner of the key says that it has changed, and
//  no longer than the map allows.
//
//  Invalidations stop without notice if an owner hangs, is cut off, or its connection dies. A reply proves that none was
//  lost before its request, so copies are served only while their owner has answered a recent read. Otherwise one read
//  goes to the owner, and its reply confirms them all.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { S } = require('./errors.js');
const { POLLS, READ } = require('./request.js');
const { slotOf } = require('./wire.js');

const ROOM = 10000; // Copies; the oldest makes room
const BYTES = 64 * 1024 * 1024; // Of their values
const STAMPS = 1024;
const CONFIRM = 1900; // Milliseconds for which a reply confirms the copies of its owner
const MORE = ['COPY', 'EXEC', 'RENAME', 'RESTORE', 'TRANSACT']; // They change more keys than the record names
const nameOf = (map, key) => `${map}\0${key.toString('latin1')}`;
const own = (value) => (value instanceof Uint8Array ? Buffer.from(value) : value); // The program may change its own

class Near {
  constructor() {
    this.copies = new Map();
    this.bytes = 0;
    this.used = false; // Some map has such copies
    this.changes = 0;
    this.stamps = Array(STAMPS).fill(0); // By slot: changes of these keys
  }

  //  It is larger after each change of the key: a reply that was under way then may be old.
  stamp(key) {
    return this.changes + this.stamps[slotOf(key) % STAMPS];
  }

  //  A program sees its own writes: a read that was under way together with a write may have found the older value, and
  //  the push of the server comes later than the reply.
  done(request) {
    if (!this.used || request.kind === POLLS) return;
    const [op, map, key] = request.record;
    if (request.kind === READ) {
      if (request.stamp >= 0) this.keep(map, key, request);
      else if (map && key) this.compare(map, key, request);
    } else if (request.written) for (const name of request.written) this.forget(...name);
    else if (MORE.includes(op) || (map && !key)) this.clear();
    else if (map) this.forget(map, key);
  }

  //  Keeps the reply to a GET, unless the key has changed since it was asked, or its server tells nothing.
  keep(map, key, { stamp, status, value, version, sentAt, link }) {
    if (status > S.NOTFOUND || !link?.tells) return;
    link.confirmedAt = Math.max(link.confirmedAt, sentAt);
    if (stamp !== this.stamp(key)) return;
    const name = nameOf(map, key);
    this.drop(name);
    this.copies.set(name, { status, value: own(value), version, sentAt, link });
    this.bytes += value?.length ?? 0;
    while (this.copies.size > ROOM || this.bytes > BYTES) this.drop(this.copies.keys().next().value);
  }

  //  Reads do not go back in time: one that makes no copy may find what is newer than the copy.
  compare(map, key, { status, version }) {
    const kept = this.copies.get(nameOf(map, key));
    if (kept && (version > kept.version || (status === S.NOTFOUND && kept.status === S.OK))) this.forget(map, key);
  }

  drop(name) {
    this.bytes -= this.copies.get(name)?.value?.length ?? 0;
    this.copies.delete(name);
  }

  //  A copy that is at most maxAge old, and still confirmed.
  find(map, key, now, maxAge) {
    const kept = this.copies.get(nameOf(map, key));
    const valid = kept && now - kept.sentAt <= maxAge && now - kept.link.confirmedAt <= CONFIRM;
    return valid ? { status: kept.status, value: own(kept.value) } : undefined;
  }

  forget(map, key) {
    if (!this.used) return;
    this.stamps[slotOf(key) % STAMPS]++;
    this.drop(nameOf(map, key));
  }

  clear() {
    this.changes++;
    this.copies.clear();
    this.bytes = 0;
  }

  //  what: a map and keys of it. Partitions, or everything, cost all copies.
  invalidated(what) {
    if (what?.[0] && what.slice(1).every((key) => key instanceof Uint8Array))
      for (const key of what.slice(1)) this.forget(what[0].toString(), key);
    else this.clear();
  }
}

module.exports = { Near };
