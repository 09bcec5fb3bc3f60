//  ordering: keeps transactions in order with the other requests for their keys, which the server does not do.
//
//  Each key has a line of turns, and a request may be sent once its turn is first in all of its lines. Ordinary requests share
//  a turn, because the server orders them. Optimistic ones do too, because a conflict can reorder them anyway, and commits that
//  are bound to fail would delay all others. Any other transaction has its own turn. Nothing is tracked without transactions.
//
//  A call that takes several requests makes a reservation, which waits like a transaction but is never sent. It keeps its turn
//  until the call ends, and the call's requests bypass the lines.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('./builtins.js').buffer;
const { nameOf } = require('./wire.js');

/** @typedef {{ name: string, groups: number, requests: Set<object>, next: Turn | null }} Turn */

const [ORDINARY, OPTIMISTIC] = [1, 2]; // Bits for the groups whose requests may share a turn

const isTransaction = (request) => request.record[0] === 'TRANSACT';
const isBytes = (word) => typeof word === 'string' || word instanceof Uint8Array;
const arraysIn = (list) => (Array.isArray(list) ? list.filter(Array.isArray) : []);

//  A raw request may have any shape, and it is up to the server to reject it.
function keysOf([op, map, key, value, options]) {
  if (op === 'LEASE') return []; // A slow transaction must not cost a lock its lease.
  let pairs = [[map, key]];
  if (op === 'TRANSACT' || op === 'EXEC') {
    const records = arraysIn(value?.[1]).filter((record) => record[1] !== 'HELD'); // HELD names a lock, not an entry.
    pairs = [...arraysIn(value?.[0]), ...records.map((record) => record.slice(2))];
  } else if (op === 'RENAME' || op === 'COPY') pairs.push([options?.into ?? map, value]);
  return pairs.filter((pair) => isBytes(pair[0]) && isBytes(pair[1]));
}

const namesOf = (record) => new Set(keysOf(record).map(([map, key]) => nameOf(String(map), Buffer.from(key))));

class Ordering {
  /** @type {Map<string, { first: Turn, last: Turn }>} */
  #lines = new Map();
  /** @type {Map<object, { turns: Turn[], waits: number }>} */
  #places = new Map();
  #transactions = 0;
  #held = 0;
  #sinceTransaction = 0;
  #open;
  #send;

  /**
   * @param {Map<number, object>} open The unanswered requests.
   * @param {(request: object, previous: object) => void} send Called when the turn of a held request has come.
   */
  constructor(open, send) {
    this.#open = open;
    this.#send = send;
  }

  //  Returns whether a new request may be sent now.
  admit(request) {
    if (isTransaction(request)) {
      if (!this.#places.size)
        for (const earlier of this.#open.values()) if (earlier !== request && !earlier.unordered) this.#join(earlier);
      this.#transactions++;
      this.#sinceTransaction = 0;
    } else if (!this.#places.size) return true;
    else if (!this.#transactions && !this.#held && ++this.#sinceTransaction >= this.#open.size) {
      this.#lines.clear(); // Starting again is now the cheaper way.
      this.#places.clear();
      return true;
    }
    return this.#join(request);
  }

  #join(request) {
    const groups = (isTransaction(request) ? 0 : ORDINARY) | (request.optimistic ? OPTIMISTIC : 0);
    const place = { turns: [], waits: 0 };
    for (const name of namesOf(request.record)) {
      let line = this.#lines.get(name);
      if (!line || !(line.last.groups & groups)) {
        const turn = { name, groups, requests: new Set(), next: null };
        if (line) line.last.next = turn;
        else this.#lines.set(name, line = { first: turn, last: turn });
        line.last = turn;
      }
      line.last.groups &= groups;
      line.last.requests.add(request);
      place.turns.push(line.last);
      if (line.last !== line.first) place.waits++;
    }
    this.#places.set(request, place);
    if (place.waits) this.#held++;
    return !place.waits;
  }

  //  Offers `accept` each held request that waits only for `first` and for the requests that it has accepted so far.
  offerFollowers(first, accept) {
    const accepted = [first];
    const unaccepted = new Map(); // By turn
    const waits = new Map(); // By request
    for (const request of accepted) {
      for (const turn of this.#places.get(request).turns) {
        unaccepted.set(turn, (unaccepted.get(turn) ?? turn.requests.size) - 1);
        if (unaccepted.get(turn)) continue;
        for (const next of turn.next?.requests ?? []) {
          waits.set(next, (waits.get(next) ?? this.#places.get(next).waits) - 1);
          if (!waits.get(next) && accept(next)) accepted.push(next);
        }
      }
    }
  }

  finish(request) {
    const place = this.#places.size && this.#places.get(request);
    if (!place) return;
    this.#places.delete(request);
    if (isTransaction(request)) this.#transactions--;
    if (place.waits) this.#held--;
    const ready = [];
    for (const { name, requests } of place.turns) {
      const line = this.#lines.get(name);
      requests.delete(request);
      while (line.first?.requests.size === 0) {
        line.first = line.first.next;
        for (const next of line.first?.requests ?? []) if (!--this.#places.get(next).waits) ready.push(next);
      }
      if (!line.first) this.#lines.delete(name);
    }
    this.#held -= ready.length;
    for (const next of ready.sort((one, other) => one.rank - other.rank)) this.#send(next, request);
  }
}

module.exports = { Ordering, keysOf };
