//  renewal: keeps a lock's lease alive, and reports its loss before the lease can have ended on the server.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { LockLost, S } = require('./errors.js');
const { Retry } = require('./retry.js');

const INTERVAL = 1 / 3; // The share of the lease after which it is renewed
const TRUSTED = 0.9; // The share of the lease that the holder relies on, counted from when it sent the request
const LEASE_MIN = 0.1; // Seconds

function checkRenewable(lease) {
  if (!(lease >= LEASE_MIN)) throw new RangeError(`a lease that renews itself must be at least ${LEASE_MIN} seconds, not ${lease}`);
}

class Renewal {
  #controller = new AbortController();
  #timer;
  #guard; // A separate timer reports the loss, so that a request that hangs cannot delay it.
  #trustedUntil;
  #retry;
  #ended = false;

  //  sentAt: when the request that began the current lease was sent
  constructor(lock, token, sentAt) {
    Object.assign(this, { lock, token, lease: lock.lease * 1000 });
    this.#retry = new Retry(lock.grid, `the lock "${lock.key}"`);
    lock.grid.renewals.add(this);
    this.#extend(sentAt);
  }

  //  Timers cannot fire while the program blocks the event loop, so this also looks at the clock.
  get lost() {
    if (performance.now() >= this.#trustedUntil) this.#expire();
    return this.#controller.signal;
  }

  #expire() {
    if (!this.#ended) this.lose(`its lease could not be renewed in time: ${this.#retry.overdue().message}`);
  }

  #extend(sentAt) {
    this.#trustedUntil = sentAt + TRUSTED * this.lease;
    clearTimeout(this.#guard);
    const left = Math.max(0, this.#trustedUntil - performance.now());
    this.#guard = setTimeout(() => this.#expire(), left);
    this.#renewAt(sentAt + INTERVAL * this.lease);
  }

  #renewAt(due) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#renew(), Math.max(0, due - performance.now()));
  }

  async #renew() {
    if (this.lost.aborted) return;
    const sentAt = performance.now();
    try {
      await this.lock.extend(this.token);
      if (this.#ended) return;
      this.#extend(sentAt);
      await this.lock.renewed(this.token);
      this.#retry.succeeded();
    } catch (fault) {
      if (this.#ended) return;
      if (this.#retry.renewalFailed(fault)) this.#renewAt(performance.now() + this.#retry.nextPause(this.lease));
      else this.lose(`the server no longer accepts its token: ${fault.message}`);
    }
  }

  stop() {
    this.#ended = true;
    clearTimeout(this.#timer);
    clearTimeout(this.#guard);
    this.lock.grid.renewals.delete(this);
  }

  abort(why) {
    this.stop();
    this.#report(why);
  }

  //  Tells the program that it no longer holds the lock.
  #report(why) {
    this.#controller.abort(new LockLost(`the lock "${this.lock.key}" was lost, because ${why}`, S.NOSUCHLOCK));
  }

  //  The program has the rest of the lease to stop its work. A late renewal may have extended the lease on the server, so
  //  the lock is then released.
  lose(why) {
    if (this.#ended) return;
    this.stop();
    this.lock.grid.renewals.add(this); // Closing the client releases it earlier.
    const left = this.#trustedUntil + (1 - TRUSTED) * this.lease - performance.now();
    this.#timer = setTimeout(() => this.endGrace(), Math.max(0, left));
    this.#report(why);
    this.#retry.reportLoss(this.#controller.signal.reason);
  }

  //  Releases a lost lock, unless that has been done or the client is closing.
  endGrace() {
    if (!this.lock.grid.renewals.has(this)) return;
    this.stop();
    this.giveBack();
  }

  giveBack() {
    this.lock.unlock(this.token).catch(() => {}); // The lease will expire anyway.
  }
}

module.exports = { INTERVAL, Renewal, TRUSTED, checkRenewable };
