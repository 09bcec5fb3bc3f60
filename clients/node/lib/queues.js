//  queues: a reliable queue, whose jobs are delivered again unless they are acknowledged within their lease.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('node:buffer');
const { bytesOf, check, milliseconds, only } = require('./calls.js');
const { encodeWith } = require('./codecs.js');
const { POLLS, READ, Request, WRITE } = require('./core.js');
const { Closed, Maybe, S } = require('./errors.js');
const { RETRY_PAUSE, isTransient, sleep } = require('./timing.js');
const { slotOf } = require('./wire.js');

const QUEUE_WAIT = 2000; // The longest time in milliseconds for which a server holds a WAIT
const OVERRUN = 1000; // Milliseconds by which a WAIT may exceed the timeout of `take` while it waits for the reply
const ACK_TIMEOUT = 30000; // An ACK that fails makes its job run again, so it is retried through a slow failover.

class Job {
  #queue;
  #lease;
  #decode;
  #decoded;

  constructor(queue, lease, receipt, decode) {
    this.#queue = queue;
    this.#lease = lease;
    this.#decode = decode;
    this.receipt = receipt;
  }

  //  Decoding waits until here, so that the program can still acknowledge a job that cannot be decoded.
  get value() {
    this.#decoded ??= { value: this.#decode() };
    return this.#decoded.value;
  }

  ack() {
    return this.#queue.ack(this.receipt);
  }

  extend(lease = this.#lease) {
    return this.#queue.extend(this.receipt, lease);
  }

  release() {
    return this.#queue.release(this.receipt);
  }
}

class Queue {
  #map;
  #key;
  #lease;
  #waits = new Set();
  #closed = false;

  constructor(map, key, lease = 30) {
    milliseconds(lease, 'lease');
    this.#map = map;
    this.#key = Buffer.from(bytesOf(key)); // A copy, because the program may reuse its buffer.
    this.#lease = lease;
  }

  #request(op, kind, value, options) {
    return new Request([op, this.#map.name, this.#key, value, options], slotOf(this.#key), kind);
  }

  async push(...values) {
    if (!values.length) return this.size();
    const elements = values.map((value) => encodeWith(this.#map.codec, value))
      .map((data) => (typeof data === 'number' ? String(data) : data));
    return check(await this.#map.write('UPDATE', this.#key, ['RPUSH', ...elements], { queue: true })).value;
  }

  async size(options) {
    only(options);
    return check(await this.#map.run(this.#request('QUERY', READ, ['LLEN']))).value;
  }

  async take(options) {
    const { lease = this.#lease, timeout = Infinity, signal } = only(options, 'lease', 'timeout', 'signal');
    if (!(timeout >= 0)) throw new RangeError(`timeout must be 0 or more seconds, not ${timeout}`);
    const px = milliseconds(lease, 'lease');
    const end = performance.now() + timeout * 1000;
    for (;;) {
      try {
        const request = this.#request('TAKE', WRITE, null, { px });
        if (this.#map.timeout) request.setTimeout(this.#map.timeout);
        const { status, value } = await this.#ask(request, signal);
        if (status === S.OK) return new Job(this, lease, value[0], () => this.#map.decode(value[1]));
        if (!await this.#wait(end, signal)) return undefined;
      } catch (fault) {
        //  If a TAKE was executed after all, its job returns when the lease ends.
        if (!(isTransient(fault) || fault instanceof Maybe) || performance.now() >= end) throw fault;
        await sleep(RETRY_PAUSE);
      }
    }
  }

  //  Resolves with true as soon as another TAKE is worth trying, and with false if the queue stays empty until `end`.
  async #wait(end, signal) {
    for (let left = end - performance.now(); left > 0; left = end - performance.now()) {
      const wait = Math.min(left, QUEUE_WAIT);
      const request = this.#request('WAIT', POLLS, null, { wait: Math.ceil(wait) });
      request.timeout = Math.min(this.#map.grid.timeout, left - wait + OVERRUN);
      this.#waits.add(request);
      try {
        if ((await this.#ask(request, signal)).status === S.OK) return true;
      } catch (fault) {
        if (isTransient(fault)) return true; // The TAKE waits for the failover, or reports the outage.
        throw fault;
      } finally {
        this.#waits.delete(request);
      }
    }
    return false;
  }

  async #ask(request, signal) {
    if (this.#closed) throw new Closed('this queue was closed');
    return check(await this.#map.grid.sockets.abortable(request, signal), S.NOTFOUND);
  }

  async #ack(receipt, options) {
    if (typeof receipt !== 'string') throw new TypeError(`expected the string in job.receipt, not ${typeof receipt}`);
    const request = this.#request('ACK', WRITE, receipt, options);
    //  A map's own timeout replaces this one.
    if (!options?.release) request.setTimeout(Math.max(this.#map.grid.timeout, ACK_TIMEOUT));
    return check(await this.#map.run(request), S.NOTFOUND).status === S.OK;
  }

  ack(receipt) {
    return this.#ack(receipt);
  }

  async extend(receipt, lease = this.#lease) {
    return this.#ack(receipt, { px: milliseconds(lease, 'lease') });
  }

  release(receipt) {
    return this.#ack(receipt, { release: true });
  }

  async close() {
    this.#closed = true;
    for (const request of this.#waits) this.#map.grid.sockets.abandon(request);
  }

  async* [Symbol.asyncIterator]() {
    try {
      for (;;) yield await this.take();
    } catch (fault) {
      if (!(fault instanceof Closed)) throw fault;
    }
  }
}

module.exports = { Job, QUEUE_WAIT, Queue };
