//  leases: the jobs that a client is responsible for, because it renews them or because a loop is working on them.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { check } = require('./calls.js');
const { LeaseLost, S } = require('./errors.js');
const { INTERVAL } = require('./renewal.js');
const { fulfilledBy, startTimer } = require('./timing.js');

const WRAP_UP = 1000; // Milliseconds that a closing client waits for a loop body whose job is already settled
const GONE = 'the server no longer accepts its receipt';
const LATE = 'it was not renewed in time';
const CLOSED = 'the client was closed';

class Lease {
  settled = false; // The job was acknowledged or released.
  surrendered = false; // Closing the client has released the job.
  #leases;
  #name;
  #requests;
  #controller; // Only a renewing lease has one.
  #job; // A weak reference, so that a job that the program has dropped is not renewed forever
  #length = Infinity;
  #expiresAt = Infinity;
  #acks = 0; // While an acknowledgment is in flight, it may be the reason why the lease is gone.
  #loss;
  #retry;
  #cancelRenewal;
  #cancelExpiry;

  /**
   * @param {Map<string, Lease>} leases The client's leases, which include this one until it ends.
   * @param {string} name
   * @param {{ extend: (px: number) => Promise<{ status: number }>, release: (reason: string) => Promise<unknown> }} requests
   */
  constructor(leases, name, requests) {
    this.#leases = leases.set(name, this);
    this.#name = name;
    this.#requests = requests;
  }

  //  The milliseconds that each renewal asks for, or Infinity without renewals.
  get lease() {
    return this.#length;
  }

  get renews() {
    return Boolean(this.#controller);
  }

  //  Timers cannot fire while the program blocks the event loop, so this also looks at the clock.
  get lost() {
    if (performance.now() >= this.#expiresAt) this.lose(LATE, true);
    return this.#controller.signal;
  }

  startRenewing(job, length, sentAt, retry) {
    this.#retry = retry;
    this.#controller = new AbortController();
    this.#job = new WeakRef(job);
    this.extended(length, sentAt);
  }

  stopRenewing() {
    this.#job = undefined;
    this.#cancelRenewal?.();
  }

  //  The server has confirmed a lease of `length` milliseconds, which was requested at `sentAt`.
  extended(length, sentAt) {
    if (!this.renews || !this.#leases.has(this.#name)) return;
    if (this.#loss?.isLate) this.#loss = undefined;
    this.#retry.succeeded();
    this.#length = length;
    this.#expiresAt = sentAt + length;
    this.#cancelExpiry?.();
    this.#cancelExpiry = startTimer(() => this.lose(LATE, true), Math.max(0, this.#expiresAt - performance.now()));
    this.#renewAt(sentAt + INTERVAL * length);
  }

  #renewAt(due) {
    this.#cancelRenewal?.();
    if (this.#job) this.#cancelRenewal = startTimer(() => this.#renew(), Math.max(0, due - performance.now()));
  }

  async #renew() {
    if (!this.#job.deref()) {
      this.stopRenewing();
      return;
    }
    const [length, sentAt] = [this.#length, performance.now()];
    try {
      if (check(await this.#requests.extend(length), S.NOTFOUND).status === S.OK) this.extended(length, sentAt);
      else this.lose();
    } catch (fault) {
      if (!this.#job) return;
      if (this.#retry.renewalFailed(fault)) this.#renewAt(performance.now() + this.#retry.nextPause(length));
      else this.lose(`it could not be renewed: ${fault.message}`);
    }
  }

  beginAck() {
    this.#acks++;
  }

  endAck(status) {
    this.#acks--;
    if (status === S.OK) {
      this.settled = true;
      this.forget();
    } else if (this.#loss) this.lose(this.#loss.why, this.#loss.isLate);
    else if (status === S.MAYBE) this.stopRenewing(); // If the job still exists, it must return to the queue.
  }

  lose(why = GONE, isLate = false) {
    this.#loss = { why, isLate };
    if (this.settled || this.#acks) return;
    const detail = isLate && this.#job ? `: ${this.#retry.overdue().message}` : '';
    const loss = new LeaseLost(`the job's lease was lost, because ${why}${detail}`, S.NOTFOUND);
    if (this.#job) this.#retry.reportLoss(loss);
    this.forget();
    this.#controller?.abort(loss);
  }

  forget() {
    this.stopRenewing();
    this.#cancelExpiry?.();
    this.#leases.delete(this.#name);
  }

  surrender() {
    this.surrendered = true;
    this.forget();
    this.lose(CLOSED);
  }

  giveBack() {
    if (!this.settled) this.#requests.release(CLOSED).catch(() => {}); // The lease will expire anyway.
  }
}

/**
 * Awaits the reply to a request that acknowledges or releases jobs, and tells their leases the outcome.
 * @param {(Lease | undefined)[]} leases One for each job.
 * @param {Promise<{ status: number }>} pending
 */
async function acknowledging(leases, pending) {
  let reply;
  for (const lease of leases) lease?.beginAck();
  try {
    reply = await pending;
    if (reply.status === S.NOTFOUND && leases.length === 1) leases[0]?.lose(); // The reply does not name the job.
    return reply;
  } finally {
    for (const lease of leases) lease?.endAck(reply?.status);
  }
}

//  The `for await` loops of a client whose bodies are running.
class Loops {
  stopping = false; // The client is about to close, so it takes no more jobs.
  /** @type {Set<Lease>} */
  working = new Set();
  #onIdle;

  //  An iterator cannot tell an exception from `break`, so leaving the loop in either way ends the renewal.
  endIteration(lease, continues) {
    this.working.delete(lease);
    if (!lease.renews && !this.stopping) lease.forget(); // The program may have passed the receipt on.
    else if (!continues) lease.stopRenewing();
    if (!this.working.size) this.#onIdle?.();
  }

  //  Resolves when all bodies have finished. The wait needs a limit, because a body may itself be awaiting `close`.
  finish(timeout) {
    const limit = [...this.working].every((lease) => lease.settled) ? Math.min(timeout, WRAP_UP) : timeout;
    return fulfilledBy(new Promise((resolve) => {
      this.#onIdle = resolve;
    }), performance.now() + limit);
  }
}

module.exports = { Lease, Loops, acknowledging };
