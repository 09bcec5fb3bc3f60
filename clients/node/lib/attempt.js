//  attempt: one run of a transaction's function. It records the versions that were read, and buffers the writes.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, check } = require('./calls.js');
const { copyOf } = require('./codecs.js');
const { commitRequest, conditionsHeld, numbered, readRequest, repliesOf } = require('./commits.js');
const { Closed, Conflict, LeaseLost, S, Timeout } = require('./errors.js');
const { Fence } = require('./fence.js');
const { Job } = require('./jobs.js');
const { acknowledging } = require('./leases.js');
const { Request } = require('./request.js');
const { fulfilledBy } = require('./timing.js');
const { nameOf, slotOf } = require('./wire.js');

/** @typedef {{ map: string, key: Buffer, version: number | bigint }} Read */

const GRACE = 250; // A request near the deadline still gets these milliseconds, because a commit that is cut short is in doubt.

const getRecord = (map, key) => ['GET', map, key, null, { watch: true }];
const replacesEntry = (record) => record?.[0] === 'PUT' || record?.[0] === 'DEL';
//  Only the server can evaluate an increment or a collection command.
const isComputed = ([op, , , , options]) => !['GET', 'PUT', 'DEL', 'ACK'].includes(op) && !options?.queue;
const isMissing = (version) => version === 0 || version >= 2 ** 63;
const dataOf = ({ status, value }) => (status === S.OK ? value : undefined);

class Attempt {
  /** @type {Map<string, Read>} The commit's conditions, by the name of their entry. */
  reads = new Map();
  duration = 0; // Milliseconds for the function and the commit
  #writes = new Map(); // Arrays of records in program order, by the name of their entry, or for an ACK by its job
  #values = new Map(); // The replies to GET, by name
  #prefetched = new Map();
  #startedAt = 0;
  #conflicted = false; // Two reads of one key have seen different versions.
  #readFailed = false; // An error has no version, so it may come from a later state than the other reads.
  #ended = false;

  constructor(grid, fence, deadline, claims, reserved) {
    Object.assign(this, { grid, fence, deadline, claims, reserved });
  }

  //  Resolves like Promise.allSettled. A function that outlives the deadline can no longer use the transaction.
  async execute(run) {
    this.#startedAt = performance.now();
    const outcome = Promise.allSettled([Promise.resolve(this).then(run)]);
    const inTime = this.deadline === Infinity || await fulfilledBy(outcome, this.deadline + GRACE);
    const [result] = inTime ? await outcome
      : [{ reason: new Timeout('the function of the transaction did not finish in time; nothing was changed', S.TIMEOUT) }];
    this.#ended = true;
    this.duration = performance.now() - this.#startedAt;
    return result;
  }

  #send(request) {
    request.optimistic = !request.writes || this.reads.size > 0;
    //  The requests ahead of it may be waiting for this transaction's claims or reservation.
    if (this.claims.active || this.reserved) request.skipOrdering();
    const left = Math.max(GRACE, Math.ceil(this.deadline - performance.now()));
    if (left < this.grid.timeout) request.setTimeout(left);
    return this.grid.run(request);
  }

  keyOf(key) {
    if (this.#ended) throw new Closed('the transaction has ended; use it only inside its function');
    return copyOf(bytesOf(key));
  }

  #buffered(map, key) {
    return this.#writes.get(nameOf(map, key)) ?? [];
  }

  //  Of consecutive PUT and DEL records for one key, only the last is sent.
  write(record) {
    const [, map, key, , options] = record;
    const records = this.#buffered(map, key);
    const replaced = replacesEntry(record) && replacesEntry(records.at(-1)) && records.pop();
    //  With keepttl, the entry keeps the TTL that the replaced write would have left.
    records.push(replaced && options?.keepttl ? [...record.slice(0, 4), ...replaced.slice(4)] : record);
    this.#writes.set(nameOf(map, key), records);
  }

  //  The record is buffered before the reply arrives, so that it keeps its place among the function's other writes.
  async writeWithResult(record) {
    const reply = this.#preview(record);
    this.write(record);
    try {
      return await reply;
    } catch (fault) {
      const [, map, key] = record;
      this.#writes.set(nameOf(map, key), this.#buffered(map, key).filter((other) => other !== record));
      throw fault;
    }
  }

  ack(job, map, key) {
    this.#writes.set(job, [['ACK', map, key, job.receipt]]);
  }

  //  Makes the version in a reply a condition, and returns the reply.
  #observe(reply) {
    this.#readFailed ||= reply.status > S.NOTFOUND;
    const { record: [, map, key], version } = check(reply, S.NOTFOUND);
    const earlier = this.reads.get(nameOf(map, key));
    if (!earlier) this.reads.set(nameOf(map, key), { map, key, version });
    else if (earlier.version !== version && !(isMissing(earlier.version) && isMissing(version))) {
      this.#conflicted = true;
      throw new Conflict(`"${key}" changed while the transaction was reading it; the function will run again`, S.MISMATCH);
    }
    return reply;
  }

  async #preview(record) {
    const [, map, key] = record;
    const records = numbered([...this.#buffered(map, key), record]);
    return this.#observe(await this.#send(new Request(['PREVIEW', map, key, [[], records]], slotOf(key))));
  }

  //  Resolves with the reply that a record gets after this attempt's own writes.
  async read(record) {
    const [, map, key] = record;
    return this.#buffered(map, key).length ? this.#preview(record) : this.#observe(await this.#send(new Request(record, slotOf(key))));
  }

  //  Resolves with the bytes of an entry as this attempt sees them, or with undefined.
  async get(map, key) {
    const records = this.#buffered(map, key);
    if (!replacesEntry(records.at(-1)) && records.some(isComputed)) return dataOf(await this.#preview(['GET', map, key]));
    const write = records.findLast(replacesEntry);
    if (write) return write[3];
    const name = nameOf(map, key);
    if (!this.#values.has(name)) {
      const reply = this.#prefetched.get(name) ?? await this.#send(new Request(getRecord(map, key), slotOf(key)));
      if (!this.#values.has(name)) this.#values.set(name, this.#observe(reply)); // A concurrent read may have finished first.
    }
    return dataOf(this.#values.get(name));
  }

  //  GET is preferred, because its reply also serves a later `get`. Only EXISTS works on a collection.
  async has(map, key) {
    const last = this.#buffered(map, key).at(-1);
    const record = ['EXISTS', map, key];
    if (last && !replacesEntry(last)) return (await this.#preview(record)).status === S.OK;
    try {
      return await this.get(map, key) !== undefined;
    } catch (fault) {
      if (fault.status !== S.WRONGTYPE) throw fault;
      return this.#observe(await this.#send(new Request(record, slotOf(key)))).status === S.OK;
    }
  }

  get #sawOneMoment() {
    if (this.#readFailed) return !this.reads.size;
    return this.reads.size < 2 || [...this.reads].every(([name, { version }]) => this.#prefetched.get(name)?.version === version);
  }

  //  Resolves with false after a conflict.
  async commit() {
    if (this.#conflicted) return false;
    if (!this.#writes.size && !(this.fence instanceof Fence) && this.#sawOneMoment) return true;
    const jobs = [...this.#writes.keys()].filter((owner) => owner instanceof Job);
    const leases = jobs.map(Job.leaseOf);
    if (leases.some((lease) => lease?.surrendered))
      throw new LeaseLost('the transaction changed nothing, because closing the client has released its job', S.NOTFOUND);
    const conditions = [...this.reads.values()].map(({ map, key, version }) => [map, key, version]);
    const request = commitRequest(conditions, [...this.#writes.values()].flat(), this.fence);
    if (this.claims.active) request.addOptions({ ticket: this.claims.ticket });
    const reply = await acknowledging(leases, this.#send(request));
    this.duration = performance.now() - this.#startedAt;
    if (!conditionsHeld(reply)) return false;
    this.claims.committed((name) => this.reads.has(name) || this.#writes.has(name));
    jobs.forEach(Job.markCommitted);
    return true;
  }

  //  Discards the writes. If the check fails, the function's own error is the more useful one to report.
  async sawInconsistentState() {
    this.#writes.clear();
    this.fence = undefined;
    return !await this.commit().catch(() => true);
  }

  //  Reads the values that an earlier attempt needed, all at one moment. If one reply cannot hold them, the function reads
  //  them one by one.
  async prefetch(earlier) {
    const records = [...earlier.#values.values()].map(({ record: [, map, key] }) => getRecord(map, key));
    if (!records.length) return;
    const reply = check(await this.#send(readRequest(records)), S.TOOBIG);
    if (reply.status !== S.OK) return;
    for (const read of repliesOf(reply, records)) this.#prefetched.set(nameOf(read.record[1], read.record[2]), read);
  }
}

module.exports = { Attempt };
