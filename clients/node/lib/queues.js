//  queues: a reliable queue, whose jobs are delivered again unless they are acknowledged within their lease.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('node:buffer');
const { NEEDS_0_4, bytesOf, check, milliseconds } = require('./calls.js');
const { copyOf, encodeWith, wordOf } = require('./codecs.js');
const { POLLS, READ, Request, WRITE } = require('./core.js');
const { Closed, Maybe, S } = require('./errors.js');
const { only, unlessCallback } = require('./options.js');
const { RETRY_PAUSE, isTransient, sleep } = require('./timing.js');
const { slotOf } = require('./wire.js');

const QUEUE_WAIT = 2000; // The longest time in milliseconds for which a server holds a WAIT
const OVERRUN = 1000; // Milliseconds by which a WAIT may exceed the timeout of `take` while it waits for the reply
const ACK_TIMEOUT = 30000; // An ACK that fails makes its job run again, so it is retried through a slow failover.
const ATTEMPTS_MAX = 65535;

//  The options that keep a job from workers for this many seconds.
function delayOf(seconds) {
  if (!Number.isFinite(seconds) || seconds < 0) throw new RangeError(`delay must be 0 or more seconds, not ${seconds}`);
  return seconds ? { delay: milliseconds(seconds, 'delay') } : undefined;
}

//  The dead-letter queue has a name that puts it into the same partition as its queue.
function deadKeyOf(key) {
  const name = key.toString('latin1');
  const hasTag = /^[^{]*\{[^}]+\}/.test(name);
  if (!hasTag && (!name || name.includes('}')))
    throw new TypeError(`the queue "${key}" has no dead-letter queue, because its name is empty or has "}" but no hash tag`);
  return Buffer.from(hasTag ? `${name}:dead` : `{${name}}.dead`, 'latin1');
}

class Job {
  #queue;
  #lease;
  #decode;
  #decoded;
  #committed = false; // A transaction has acknowledged it.

  constructor(queue, lease, receipt, attempts, decode) {
    this.#queue = queue;
    this.#lease = lease;
    this.#decode = decode;
    this.receipt = receipt;
    this.attempts = attempts;
  }

  static queueOf(job) {
    return job.#queue;
  }

  static markCommitted(job) {
    job.#committed = true;
  }

  //  Decoding waits until here, so that the program can still acknowledge a job that cannot be decoded.
  get value() {
    this.#decoded ??= { value: this.#decode() };
    return this.#decoded.value;
  }

  async ack() {
    return this.#committed || this.#queue.ack(this.receipt);
  }

  async extend(lease = this.#lease) {
    return !this.#committed && this.#queue.extend(this.receipt, lease);
  }

  //  As the handler of a rejected promise, this method gets the error in place of options.
  async release(options) {
    return !this.#committed && this.#queue.release(this.receipt, options instanceof Error ? undefined : options);
  }
}

class Queue {
  #map;
  #key;
  #lease;
  #limit;
  #dead;
  #waits = new Set();
  #closed = false;

  constructor(map, key, { lease = 30, maxAttempts }) {
    milliseconds(lease, 'lease');
    if (maxAttempts !== undefined && !(Number.isInteger(maxAttempts) && maxAttempts >= 1 && maxAttempts <= ATTEMPTS_MAX))
      throw new RangeError(`maxAttempts must be an integer from 1 to ${ATTEMPTS_MAX}, not ${maxAttempts}`);
    this.#map = map;
    this.#key = copyOf(bytesOf(key));
    this.#lease = lease;
    this.#limit = maxAttempts && { attempts: maxAttempts, ...NEEDS_0_4 };
  }

  static locate(queue) {
    return [queue.#map, queue.#key];
  }

  get dead() {
    return this.#dead ??= new Queue(this.#map, deadKeyOf(this.#key), { lease: this.#lease });
  }

  #request(op, kind, value, options) {
    return new Request([op, this.#map.name, this.#key, value, options], slotOf(this.#key), kind);
  }

  async #push(values, delay) {
    const elements = values.map((value) => wordOf(encodeWith(this.#map.codec, value)));
    const options = delay ? { queue: true, ...delay, ...NEEDS_0_4 } : { queue: true };
    return check(await this.#map.write('UPDATE', this.#key, ['RPUSH', ...elements], options)).value;
  }

  push(...values) {
    return values.length ? this.#push(values) : this.size();
  }

  async pushAfter(seconds, ...values) {
    const delay = delayOf(seconds);
    if (values.length) await this.#push(values, delay);
  }

  async stats(options) {
    only(options);
    const { ready, leased, delayed, dead } = check(await this.#map.run(this.#request('JOBS', READ))).value;
    return { ready, leased, delayed, dead };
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
        const request = this.#request('TAKE', WRITE, null, { px, ...this.#limit });
        if (this.#map.timeout) request.setTimeout(this.#map.timeout);
        if ((await this.#ask(request, signal)).status === S.OK) return this.#deliver(request, lease, signal);
        if (!await this.#wait(end, signal)) return undefined;
      } catch (fault) {
        //  If a TAKE was executed after all, its job returns to the queue.
        if (!(isTransient(fault) || fault instanceof Maybe) || performance.now() >= end) throw fault;
        await sleep(RETRY_PAUSE);
      }
    }
  }

  //  The program may have cancelled the call just after the reply arrived.
  #deliver(request, lease, signal) {
    const { sockets } = this.#map.grid;
    if (sockets.closing || signal?.aborted) {
      sockets.run(request.undo()).catch(() => {}); // The lease will expire anyway.
      sockets.throwIfCancelled(signal);
    }
    const [receipt, data] = request.value;
    return new Job(this, lease, receipt, request.meta?.attempts ?? 1, () => this.#map.decode(data));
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

  async release(receipt, options, source) {
    const delay = delayOf(only(unlessCallback(options, source), 'delay').delay ?? 0);
    return this.#ack(receipt, delay ? { release: true, ...delay, ...NEEDS_0_4 } : { release: true });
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

module.exports = { Job, QUEUE_WAIT, Queue, delayOf };
