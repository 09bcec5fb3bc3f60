//  jobs: one delivery of a job from a queue.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

class Job {
  #queue;
  #seconds;
  #lease; // Only if the job is renewed, or comes from a loop
  #decode;
  #decoded;
  #committed = false; // A transaction has acknowledged it.

  constructor(queue, seconds, receipt, { attempts = 1, reason, decode, lease } = {}) {
    this.#queue = queue;
    this.#seconds = seconds;
    this.#lease = lease;
    this.#decode = decode;
    this.receipt = receipt;
    this.attempts = attempts;
    this.reason = reason?.toString();
  }

  static queueOf(job) {
    return job.#queue;
  }

  static leaseOf(job) {
    return job.#lease;
  }

  static markCommitted(job) {
    job.#committed = true;
  }

  //  Decoding waits until here, so that the program can still acknowledge a job that cannot be decoded.
  get value() {
    this.#decoded ??= { value: this.#decode() };
    return this.#decoded.value;
  }

  get lost() {
    if (!this.#lease?.renews) throw new TypeError('only a job that is renewed reports a lost lease; pass { renew: true } to its queue');
    return this.#lease.lost;
  }

  get #mayBeLeased() {
    return !this.#committed && !this.#lease?.surrendered;
  }

  async ack() {
    return this.#mayBeLeased ? this.#queue.ack(this.receipt) : this.#committed;
  }

  async extend(lease = this.#seconds) {
    return this.#mayBeLeased && this.#queue.extend(this.receipt, lease);
  }

  async release(options) {
    return this.#mayBeLeased && this.#queue.release(this.receipt, options);
  }
}

module.exports = { Job };
