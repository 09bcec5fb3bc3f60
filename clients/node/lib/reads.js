//  reads: holds a write back until the earlier reads of its key are answered. Any read may have to be sent again, and it
//  would then see that write.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { HELD, READ } = require('./request.js');

const FNV_PRIME = 16777619;

//  Every request passes here, and a small integer is much cheaper than a name. A collision only delays a write.
function hashOf([, map, key]) {
  let hash = FNV_PRIME;
  if (typeof map === 'string') for (let at = 0; at < map.length; at++) hash = Math.imul(hash ^ map.charCodeAt(at), FNV_PRIME);
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key[at], FNV_PRIME);
  return hash >>> 2;
}

class PendingReads {
  /** @type {Map<number, { hash: number, reads: number, first: object | null, last: object | null }>} */
  #keys = new Map(); // For each key, the number of unanswered reads and a linked list of the requests that wait for them
  #send;

  /** @param {(request: object) => void} send Called for each request as soon as it may be sent. */
  constructor(send) {
    this.#send = send;
  }

  admit(request) {
    if (request.slot < 0 || request.record[0] === 'LEASE' || (request.kind !== READ && !this.#keys.size)) {
      this.#send(request);
      return;
    }
    const hash = hashOf(request.record);
    let key = this.#keys.get(hash);
    if (key && (key.first || request.kind !== READ)) {
      const waiter = { request, next: null };
      if (key.first) key.last.next = waiter;
      else key.first = waiter;
      key.last = waiter;
      request.state = HELD;
      return;
    }
    if (!key && request.kind === READ) this.#keys.set(hash, key = { hash, reads: 0, first: null, last: null });
    this.#start(request, key);
  }

  #start(request, key) {
    if (request.kind === READ) {
      key.reads++;
      request.pendingKey = key;
    }
    this.#send(request);
  }

  finish({ pendingKey: key }) {
    if (!key || --key.reads) return;
    for (; key.first; key.first = key.first.next) {
      const { request } = key.first;
      if (request.state !== HELD) continue; // It was cancelled, or has timed out.
      if (key.reads && request.kind !== READ) return;
      this.#start(request, key);
    }
    if (!key.reads) this.#keys.delete(key.hash);
  }
}

module.exports = { PendingReads };
