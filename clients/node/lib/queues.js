//  queues: a reliable queue, whose jobs are delivered again unless they are acknowledged within their lease.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Buffer } = require('./builtins.js').buffer;
const { StringDecoder } = require('./builtins.js').stringDecoder;
const { bytesOf, check, milliseconds } = require('./calls.js');
const { copyOf, encodeWith, wordOf } = require('./codecs.js');
const { Closed, Maybe, S, Timeout } = require('./errors.js');
const { Job } = require('./jobs.js');
const { Lease, acknowledging } = require('./leases.js');
const { only, unlessCallback } = require('./options.js');
const { INTERVAL, checkRenewable } = require('./renewal.js');
const { POLLS, READ, Request, WRITE } = require('./request.js');
const { Retry } = require('./retry.js');
const { RETRY_PAUSE, isTransient, sleep, unlessAborted } = require('./timing.js');
const { nameOf, slotOf } = require('./wire.js');

const QUEUE_WAIT = 2000; // The longest time in milliseconds for which a server holds a WAIT
const OVERRUN = 1000; // Milliseconds by which a WAIT may exceed the timeout of `take` while it waits for the reply
const ACK_TIMEOUT = 30000; // An ACK that fails makes its job run again, so it is retried through a slow failover.
const ATTEMPTS_MAX = 65535;
const REASON_MAX = 1024; // Bytes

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

//  The value of an ACK that releases a job. The decoder drops a character that the limit has cut in two.
function withReason(receipt, reason) {
  if (reason === undefined) return receipt;
  if (typeof reason !== 'string' && !(reason instanceof Error))
    throw new TypeError(`the reason must be a string or an Error, not ${typeof reason}`);
  return [receipt, new StringDecoder().write(Buffer.from(String(reason)).subarray(0, REASON_MAX))];
}

class Queue {
  #map;
  #key;
  #lease;
  #limit;
  #renews;
  #dead;
  #waits = new Set();
  #closed = false;

  constructor(map, key, { lease = 30, maxAttempts, renew = false }) {
    milliseconds(lease, 'lease');
    if (typeof renew !== 'boolean') throw new TypeError(`renew must be true or false, not ${typeof renew}`);
    if (renew) checkRenewable(lease);
    if (maxAttempts !== undefined && !(Number.isInteger(maxAttempts) && maxAttempts >= 1 && maxAttempts <= ATTEMPTS_MAX))
      throw new RangeError(`maxAttempts must be an integer from 1 to ${ATTEMPTS_MAX}, not ${maxAttempts}`);
    this.#map = map;
    this.#key = copyOf(bytesOf(key));
    this.#lease = lease;
    this.#renews = renew;
    this.#limit = maxAttempts && { attempts: maxAttempts };
  }

  static locate(queue) {
    return [queue.#map, queue.#key];
  }

  get dead() {
    return this.#dead ??= new Queue(this.#map, deadKeyOf(this.#key), { lease: this.#lease, renew: this.#renews });
  }

  #request(op, kind, value, options) {
    return new Request([op, this.#map.name, this.#key, value, options], slotOf(this.#key), kind);
  }

  async #push(values, delay) {
    const elements = values.map((value) => wordOf(encodeWith(this.#map.codec, value)));
    const options = { queue: true, ...delay };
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

  //  Jobs that fail again meanwhile must not keep this going, so it moves at most as many as were dead at the start.
  async requeueDead(count = Infinity) {
    if (count !== Infinity && !(Number.isSafeInteger(count) && count >= 0))
      throw new RangeError(`count must be an integer of 0 or more, not ${count}`);
    let total = 0;
    for (let limit = count; total < limit;) {
      const options = limit === Infinity ? undefined : { count: limit - total };
      const [moved, stillDead] = check(await this.#map.write('REQUEUE', this.#key, null, options)).value;
      if (!moved) break;
      total += moved;
      limit = Math.min(limit, total + stillDead);
    }
    return total;
  }

  take(options) {
    return this.#take(options, false);
  }

  async #take(options, inLoop) {
    const { lease = this.#lease, timeout = Infinity, signal } = only(options, 'lease', 'timeout', 'signal');
    if (!(timeout >= 0)) throw new RangeError(`timeout must be 0 or more seconds, not ${timeout}`);
    const px = milliseconds(lease, 'lease');
    if (this.#renews) checkRenewable(lease);
    const end = performance.now() + timeout * 1000;
    for (;;) {
      try {
        const request = this.#request('TAKE', WRITE, null, { px, ...this.#limit });
        if (this.#map.timeout) request.setTimeout(this.#map.timeout);
        const sentAt = performance.now();
        if ((await this.#ask(request, signal)).status === S.OK) {
          const job = await this.#deliver(request, { seconds: lease, sentAt, end, signal, inLoop });
          if (job) return job;
        } else if (!await this.#wait(end, signal)) return undefined;
      } catch (fault) {
        //  If a TAKE was executed after all, its job returns to the queue.
        if (!(isTransient(fault) || fault instanceof Maybe) || performance.now() >= end) throw fault;
        await unlessAborted(sleep(RETRY_PAUSE), signal);
      }
    }
  }

  //  Resolves with the job that a TAKE has leased, or with undefined if the program should get another one instead.
  async #deliver(request, { seconds, sentAt, end, signal, inLoop }) {
    const { grid } = this.#map;
    const [receipt, data] = request.value;
    const { px } = request.record[4];
    let decode = () => this.#map.decode(data);
    if (this.#limit) {
      try {
        const value = decode();
        decode = () => value;
      } catch (fault) {
        check(await unlessAborted(this.#giveBack(receipt, fault), signal), S.NOTFOUND);
        return undefined;
      }
    }
    let leasedAt = sentAt;
    if (this.#renews) grid.channel.open();
    try {
      if (this.#renews && performance.now() - sentAt > INTERVAL * px) { // The lease began at some unknown time since then.
        leasedAt = performance.now();
        if (check(await unlessAborted(this.#renew(receipt, px), signal), S.NOTFOUND).status !== S.OK) {
          if (performance.now() < end) return undefined;
          throw new Timeout(`the lease of a job from the queue "${this.#key}" ended before the job arrived; `
            + 'a slow link needs a longer lease', S.TIMEOUT);
        }
      }
      this.#throwIfCancelled(signal); // That may have happened just after the reply arrived.
    } catch (fault) {
      grid.run(request.undo()).catch(() => {}); // The lease will expire anyway.
      throw fault;
    }
    const lease = this.#renews || inLoop ? this.#track(receipt) : undefined;
    const job = new Job(this, seconds, receipt, { attempts: request.meta?.attempts, reason: request.meta?.reason, decode, lease });
    if (this.#renews) lease.startRenewing(job, px, leasedAt, new Retry(grid, `a job of the queue "${this.#key}"`));
    if (inLoop) grid.loops.working.add(lease);
    return job;
  }

  #throwIfCancelled(signal) {
    signal?.throwIfAborted();
    if (this.#map.grid.loops.stopping) throw new Closed('the client is closed');
  }

  #leaseName(receipt) {
    if (typeof receipt !== 'string') throw new TypeError(`expected the string in job.receipt, not ${typeof receipt}`);
    return receipt + nameOf(this.#map.name, this.#key);
  }

  #track(receipt) {
    return new Lease(this.#map.grid.leases, this.#leaseName(receipt),
      { extend: (px) => this.#renew(receipt, px), release: (reason) => this.#giveBack(receipt, reason) });
  }

  #renew(receipt, px, defaultTimeout = 0) {
    const request = this.#request('ACK', WRITE, receipt, { px });
    const timeout = this.#map.timeout || defaultTimeout;
    if (timeout) request.setTimeout(timeout);
    return this.#map.grid.channel.run(request);
  }

  #giveBack(receipt, reason) {
    const request = this.#request('ACK', WRITE, withReason(receipt, reason), { release: true });
    return this.#map.run(Object.assign(request, { givesBack: true }));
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
    this.#throwIfCancelled(signal);
    return check(await this.#map.grid.sockets.abortable(request, signal), S.NOTFOUND);
  }

  #sendAck(value, options) {
    const request = this.#request('ACK', WRITE, value, options);
    //  A map's own timeout replaces this one.
    if (!options?.release) request.setTimeout(Math.max(this.#map.grid.timeout, ACK_TIMEOUT));
    return this.#map.run(request);
  }

  async #settle(receipt, options, reason) {
    const lease = this.#map.grid.leases.get(this.#leaseName(receipt));
    const reply = await acknowledging([lease], this.#sendAck(withReason(receipt, reason), options));
    lease?.stopRenewing(); // The program is done with the job, even if the request has failed.
    return check(reply, S.NOTFOUND).status === S.OK;
  }

  ack(receipt) {
    return this.#settle(receipt);
  }

  async extend(receipt, seconds = this.#lease) {
    const [px, sentAt] = [milliseconds(seconds, 'lease'), performance.now()];
    const lease = this.#map.grid.leases.get(this.#leaseName(receipt));
    if (lease?.renews) checkRenewable(seconds);
    //  On another connection, it could cross an automatic renewal that still has the old length.
    const reply = lease?.renews ? this.#renew(receipt, px, Math.max(this.#map.grid.timeout, ACK_TIMEOUT)) : this.#sendAck(receipt, { px });
    const found = check(await reply, S.NOTFOUND).status === S.OK;
    if (found) lease?.extended(px, sentAt);
    else lease?.lose();
    return found;
  }

  //  As the handler of a rejected promise, `job.release` gets the error in place of options.
  async release(receipt, options, source) {
    const given = options instanceof Error ? { reason: options }
      : only(unlessCallback(options, source), 'delay', 'reason');
    const delay = delayOf(given.delay ?? 0);
    return this.#settle(receipt, { release: true, ...delay }, given.reason);
  }

  async close() {
    this.#closed = true;
    for (const request of this.#waits) this.#map.grid.sockets.abandon(request);
  }

  //  Yields one job. As a separate generator, it keeps no reference to that job while the loop waits for the next one.
  async* #iteration() {
    const job = await this.#take(undefined, true);
    let continues = false;
    try {
      yield job;
      continues = true;
    } finally {
      this.#map.grid.loops.endIteration(Job.leaseOf(job), continues);
    }
  }

  async* [Symbol.asyncIterator]() {
    try {
      for (;;) yield* this.#iteration();
    } catch (fault) {
      if (!(fault instanceof Closed)) throw fault;
    }
  }
}

module.exports = { QUEUE_WAIT, Queue, delayOf };
