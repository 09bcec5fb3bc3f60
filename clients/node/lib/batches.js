//  batches: commits that share a key are sent in order, so each would cost a round trip and a disk sync. Those that have
//  queued up are therefore combined into one transaction. If that fails, they form smaller ones, until the culprit is alone.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { numbered } = require('./commits.js');
const { S } = require('./errors.js');
const { DONE, FLYING, Request, WRITE } = require('./request.js');
const { nameOf } = require('./wire.js');

const [MEMBERS_MAX, ITEMS_MAX, BYTES_MAX] = [256, 4096, 256 * 1024];
const SHRINKAGE = 4; // After a failure, the members form batches that are this many times smaller.
//  These statuses come from the transaction itself, so they also settle an earlier attempt whose reply was lost.
const DECISIONS = [S.OK, S.MISMATCH, S.FENCED, S.NOTFOUND, S.WRONGTYPE, S.OVERFLOW, S.MALFORMED];

const replacesEntry = (op) => op === 'PUT' || op === 'DEL';

class Batch {
  /** @type {Request[]} */
  #members = [];
  #due = new Set(); // The members whose own turn has come
  #written = new Map(); // By name: whether a member replaces or deletes that entry
  #receipts = new Set();
  #items = 0;
  #bytes = 0;
  #fence;
  #machine;
  #request;

  constructor(machine) {
    this.#machine = machine;
  }

  //  Called when a held request's turn has come. Returns whether a batch takes care of it.
  static absorb(machine, request) {
    if (request.combinable && !request.batch) {
      const batch = new Batch(machine);
      if (batch.#add(request)) machine.ordering.offerFollowers(request, (next) => batch.#add(next));
      if (batch.#members.length > 1) batch.#send();
    }
    request.batch?.#due.add(request);
    return Boolean(request.batch);
  }

  //  Adds a commit, unless that could change its result.
  #add(request) {
    const isFull = this.#members.length >= (this.#members[0]?.batchMax || MEMBERS_MAX);
    if (!request.combinable || request.deadline <= this.#machine.now || isFull) return false;
    const [, , , [conditions, records], options] = request.record;
    const [items, bytes] = [this.#items + conditions.length + records.length, this.#bytes + request.data.length];
    if (items > ITEMS_MAX || bytes > BYTES_MAX) return false;
    const writes = records.filter(([, op]) => op !== 'HELD').map(([, op, map, key, value]) => ({ op, name: nameOf(map, key), value }));
    const receipts = writes.filter(({ op }) => op === 'ACK').map(({ value }) => value);
    if (this.#members.length && (options?.fence !== this.#fence || !receipts.length !== !this.#receipts.size)) return false;
    if (receipts.some((receipt) => this.#receipts.has(receipt))
      || conditions.some(([map, key]) => this.#written.has(nameOf(map, key)))
      || writes.some(({ op, name }) => this.#written.has(name) && (replacesEntry(op) || this.#written.get(name)))) return false;

    for (const { op, name } of writes) this.#written.set(name, replacesEntry(op) || this.#written.get(name));
    for (const receipt of receipts) this.#receipts.add(receipt);
    [this.#items, this.#bytes, this.#fence] = [items, bytes, options?.fence];
    this.#members.push(request);
    return true;
  }

  //  The members stay open and keep their places in the order, so the combined request needs none.
  #send() {
    const { now } = this.#machine;
    const [conditions, records] = [0, 1].map((part) => this.#members.flatMap(({ record }) => record[3][part]));
    const value = [conditions, numbered(records.map((record) => record.slice(1)))];
    this.#request = new Request(['TRANSACT', null, null, value, { fence: this.#fence }], -1, WRITE).skipOrdering();
    this.#request.written = []; // Each member invalidates its own keys in the near cache.
    const deadline = Math.max(...this.#members.map((member) => member.deadline));
    if (deadline < Infinity) this.#request.setTimeout(Math.ceil(deadline - now));
    const batchMax = Math.max(1, Math.floor(this.#members.length / SHRINKAGE));
    for (const request of [this.#request, ...this.#members]) Object.assign(request, { batch: this, batchMax });
    this.#machine.ask(this.#request, now);
  }

  //  A member is about to be given up. Unless it may have been executed already, it must never be.
  withdraw(member) {
    if (member === this.#request) return;
    const { state, doubt, refused, cause } = this.#request;
    Object.assign(member, { doubt: doubt || state === FLYING, refused, cause });
    if (!member.doubt) this.#machine.giveUp(this.#request);
  }

  finished(request) {
    if (request !== this.#request) return;
    const status = request.doubt && !DECISIONS.includes(request.status) ? S.MAYBE : request.status;
    for (const member of this.#members) {
      member.batch = null;
      if (member.state === DONE) continue;
      if (status === S.OK || status === S.MAYBE) this.#machine.finish(member, status, null, request.version, request.meta);
      else if (this.#due.has(member)) this.#machine.place(member);
    }
  }
}

module.exports = { Batch };
