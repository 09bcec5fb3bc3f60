//  locks: one acquisition of a lock, which may renew itself.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { check, milliseconds } = require('./calls.js');
const { Fenced, LockLost, Locked, Maybe, S } = require('./errors.js');
const { Fence } = require('./fence.js');
const { INTERVAL, Renewal, TRUSTED, checkRenewable } = require('./renewal.js');
const { Request, WAITS, WRITE } = require('./request.js');
const { RETRY_PAUSE, isTransient, sleep, unlessAborted } = require('./timing.js');
const { slotOf } = require('./wire.js');

const WAIT_MAX = 60000; // Milliseconds of one LOCK

class Lock {
  #token;
  #renewal;

  constructor(grid, map, key, { lease = 30, wait = Infinity, renew = false }) {
    if (Number.isNaN(Number(wait))) throw new RangeError(`wait must be a number of seconds, not ${wait}`);
    if (renew) checkRenewable(lease);
    Object.assign(this, { grid, map, key, lease, wait, renews: renew });
  }

  get held() {
    return this.#token !== undefined;
  }

  //  Programs test a plain lock's token for undefined. From then on, the client cannot take that value for "no fence".
  get token() {
    if (this.held || this.renews) return this.#heldToken();
    this.grid.gaveEmptyToken = true;
    return undefined;
  }

  get fence() {
    return new Fence(this.map, this.key, this.#heldToken());
  }

  #heldToken() {
    if (!this.held) throw new LockLost(`the lock "${this.key}" is not held; it was released`);
    return this.#token;
  }

  get lost() {
    if (!this.#renewal) throw new TypeError('only a lock that renews itself reports its loss; pass { renew: true }');
    return this.#renewal.lost;
  }

  //  The timeout in milliseconds that gives a request up in time for the next renewal.
  get briefTimeout() {
    return Math.min(this.grid.timeout, Math.ceil(INTERVAL * this.lease * 1000));
  }

  async ask(op, kind, value, options, { signal, timeout, givesBack = false } = {}) {
    const request = new Request([op, this.map, this.key, value, options], slotOf(this.key), kind);
    request.givesBack = givesBack;
    if (timeout) request.setTimeout(timeout);
    return this.grid.sockets.abortable(request, signal);
  }

  sendRenewal(op, value, options, timeout) {
    const request = new Request([op, this.map, this.key, value, options], slotOf(this.key), WRITE);
    request.setTimeout(timeout);
    return this.grid.channel.run(request);
  }

  async acquire(signal) {
    const end = performance.now() + this.wait * 1000;
    while (!this.held) {
      try {
        await this.#attempt(end, signal);
      } catch (fault) {
        if (signal?.aborted || !this.retries(fault) || performance.now() >= end) throw fault;
        await unlessAborted(sleep(RETRY_PAUSE), signal);
      }
    }
  }

  //  These errors mean that a renewing lock was lost right after its grant.
  retries(fault) {
    return fault instanceof LockLost || fault instanceof Fenced;
  }

  async #attempt(end, signal) {
    const sentAt = performance.now();
    const options = { px: milliseconds(this.lease, 'lease'), wait: Math.max(0, Math.min(WAIT_MAX, Math.floor(end - sentAt))) };
    const { status, value: token } = check(await this.ask('LOCK', WAITS, null, options, { signal }), S.LOCKED);
    if (status !== S.OK) {
      if (performance.now() >= end) throw new Locked(`the lock "${this.key}" is already held`, S.LOCKED);
      return;
    }
    try {
      const leasedAt = this.renews && await this.#confirm(token, sentAt, signal);
      this.grid.sockets.throwIfCancelled(signal);
      if (this.renews) this.#renewal = new Renewal(this, token, leasedAt);
      this.#token = token;
    } catch (fault) {
      this.unlock(token).catch(() => {}); // The lease will expire anyway.
      throw fault;
    }
  }

  //  Prepares a renewing lock for use, and resolves with the time from which its lease counts.
  async #confirm(token, lockSentAt, signal) {
    let sentAt = lockSentAt;
    this.grid.channel.open();
    if (performance.now() - sentAt > INTERVAL * this.lease * 1000) { // The lease began at some unknown time during the wait.
      sentAt = performance.now();
      await unlessAborted(this.extend(token, this.briefTimeout), signal).catch((fault) => {
        if (!isTransient(fault) && !(fault instanceof Maybe)) throw fault;
        throw new LockLost(`the lock "${this.key}" was granted, but could not be renewed: ${fault.message}`);
      });
    }
    await unlessAborted(this.acquired(token), signal);
    return sentAt;
  }

  //  A subclass may do more after a renewing lock is granted.
  async acquired() {}

  //  A subclass may do more after each automatic renewal.
  async renewed() {}

  //  A slow reply still extends the lease, so the request is given up only when its lease could no longer be trusted.
  async extend(token, timeout = Math.min(this.grid.timeout, Math.ceil(TRUSTED * this.lease * 1000))) {
    check(await this.sendRenewal('LEASE', token, { px: milliseconds(this.lease, 'lease') }, timeout));
  }

  async unlock(token) {
    check(await this.ask('UNLOCK', WRITE, token, {}, { givesBack: true }));
  }

  async release() {
    const token = this.#heldToken();
    this.#token = undefined;
    if (this.#renewal?.lost.aborted) {
      this.#renewal.endGrace();
      throw this.lost.reason;
    }
    this.#renewal?.stop();
    try {
      await this.unlock(token);
    } catch (fault) {
      if (isTransient(fault) && !this.renews) this.#token ??= token; // The program can try again.
      throw fault;
    }
  }

  async renew(lease = this.lease) {
    if (this.renews && lease !== this.lease) throw new RangeError('the lease of a lock that renews itself cannot be changed');
    check(await this.ask('LEASE', WRITE, this.#heldToken(), { px: milliseconds(lease, 'lease') }));
  }
}

module.exports = { Lock };
