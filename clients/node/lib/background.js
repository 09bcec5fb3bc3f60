//  background: what kept entries, followed tables and observers have in common: a state that rests on recent evidence, waits for
//  that state, reports of failures, and closing together with the client.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Callbacks } = require('./callbacks.js');
const { Closed, Replaced, S, Timeout } = require('./errors.js');
const { only } = require('./options.js');
const { OUTAGE, REJECTION, Retry, classOf } = require('./retry.js');
const { RETRY_PAUSE, fulfilledBy, sleep, unlessAborted } = require('./timing.js');

const START_TIME = 5000; // Milliseconds after which work that has not started reports why

class Background {
  /** @type {Error | undefined} The reason why the work has stopped permanently. */
  stoppedBy;
  /** The time until which the last confirmation keeps the state good. */
  validUntil = -Infinity;
  #grid;
  #good;
  #bad;
  #state;
  #retry;
  #close;
  #closing;
  #hasSucceeded = false;
  #isStarting = true; // An outage is not worth a report yet.
  #timer; // It reports the bad state, so that a request that hangs cannot delay that.
  #wake;
  #waiters = new Set();

  /**
   * @param {object} grid
   * @param {object} work
   * @param {string} work.subject What messages call the work.
   * @param {[string, string]} work.states The good state, and the bad one in which it starts.
   * @param {Record<string, Function | undefined>} [work.callbacks]
   * @param {() => Promise<void>} work.close Releases the owner's resources.
   * @param {number} [work.lease] The TTL in milliseconds, if the work has one.
   * @param {() => void} [work.onReconnect]
   */
  constructor(grid, { subject, states, callbacks = {}, close, lease = Infinity, onReconnect }) {
    this.callbacks = new Callbacks(callbacks, () => this.#wake?.());
    grid.sockets.throwIfCancelled();
    Object.assign(this, { lease, onReconnect });
    [this.#good, this.#bad] = states;
    this.#state = this.#bad;
    this.#grid = grid;
    this.#retry = new Retry(grid, subject);
    this.#close = close;
    this.#timer = setTimeout(() => this.#expire(), START_TIME);
    grid.background.add(this);
  }

  /** @param {string} subject What messages call the work from now on. */
  set subject(subject) {
    this.#retry.subject = subject;
  }

  get state() {
    this.#checkClock();
    return this.#state;
  }

  /** @returns {Error | undefined} The latest problem, until it is over. */
  get error() {
    this.#checkClock();
    return this.#retry.error;
  }

  /** @returns {Error | undefined} The rejection that has kept the work from ever succeeding. */
  get rejection() {
    const { error } = this.#retry;
    return !this.#hasSucceeded && error && classOf(error) === REJECTION ? error : undefined;
  }

  //  After a pause of the process, the program may run before the timer does.
  #checkClock() {
    if (this.#state === this.#good && performance.now() >= this.validUntil) this.#expire();
  }

  #expire() {
    this.#isStarting = false;
    this.#retry.overdue(this.callbacks.isFull ? 'the callbacks cannot keep up with the changes' : undefined);
    this.#announce(true);
  }

  //  Returns whether the state callback gets a change.
  #enter(state) {
    if (state === this.#state) return false;
    this.#state = state;
    if (state !== this.#good) {
      this.validUntil = -Infinity;
      clearTimeout(this.#timer);
    }
    return this.callbacks.call('onState', state);
  }

  /**
   * Records a success.
   * @param {number} until When its evidence expires, counted from the time of the request.
   * @param {boolean} keepsError Whether another part of the work is still failing.
   */
  confirm(until, keepsError = false) {
    const left = until - performance.now();
    if (this.stoppedBy || left <= 0) return;
    [this.#hasSucceeded, this.#isStarting] = [true, false];
    if (!keepsError) this.clearError();
    if (until <= this.validUntil) return;
    this.validUntil = until;
    clearTimeout(this.#timer);
    if (left < Infinity) this.#timer = setTimeout(() => this.#expire(), Math.ceil(left));
    if (this.#state === this.#good) return;
    this.#enter(this.#good);
    this.callbacks.afterChanges(() => this.notify(this.#good));
  }

  /**
   * Ends the waits for this goal that have reached it.
   * @param {string} goal
   */
  notify(goal) {
    for (const waiter of this.#waiters) if (waiter.goal === goal && waiter.isReached()) waiter.resolve();
  }

  clearError() {
    this.#retry.succeeded();
  }

  /**
   * Records a failure that is not final, and returns the milliseconds until the next attempt.
   * @param {Error} fault
   * @param {boolean} invalidates Whether the last confirmation no longer counts.
   */
  failed(fault, invalidates) {
    this.#retry.failed(fault);
    const isValid = !invalidates && performance.now() < this.validUntil;
    const pause = this.#retry.nextPause(isValid ? this.lease : Infinity);
    this.#announce(!isValid);
    return pause;
  }

  //  Programs may treat onError as fatal, so it never gets an outage.
  #announce(isBad) {
    const { rejection } = this;
    const { error } = this.#retry;
    const isOutage = classOf(error) === OUTAGE;
    const isNew = (!isOutage || (isBad && !this.#isStarting)) && this.#retry.claimReport();
    const hasNotified = isBad && this.#enter(this.#bad);
    const isAwaited = rejection && this.#rejectWaiters(rejection);
    if (isNew && !(isOutage ? hasNotified : this.callbacks.call('onError', error) || isAwaited)) this.#retry.log(error);
  }

  #rejectWaiters(fault) {
    for (const waiter of this.#waiters) waiter.reject(fault);
    return this.#waiters.size > 0;
  }

  /**
   * Reports a problem with one value, which does not affect the state.
   * @param {Error} fault
   */
  report(fault) {
    if (!this.callbacks.call('onError', fault, 0)) this.#retry.log(fault);
  }

  /**
   * Ends the work because of a final failure.
   * @param {Error} fault
   */
  stop(fault) {
    if (this.stoppedBy) return;
    this.stoppedBy = this.#retry.error = fault;
    this.#grid.background.delete(this);
    clearTimeout(this.#timer);
    const isReplaced = fault instanceof Replaced;
    const isAwaited = this.#rejectWaiters(fault);
    const hasNotified = this.#enter(isReplaced ? 'replaced' : this.#bad);
    if (!(isReplaced ? hasNotified : this.callbacks.call('onError', fault)) && !isAwaited) this.#retry.log(fault);
  }

  /**
   * Waits between two attempts, unless the work is closed.
   * @param {number} milliseconds
   */
  async pause(milliseconds) {
    const end = performance.now() + milliseconds;
    while (!this.stoppedBy && await fulfilledBy(this.#woken(), end));
  }

  /** Waits for slow callbacks, but not while a call waits for the work, because one of them may have made that call. */
  async waitForRoom() {
    while (this.callbacks.isFull && !this.stoppedBy && [...this.#waiters].every((waiter) => waiter.isReached()))
      await fulfilledBy(this.#woken(), this.#state === this.#good ? this.validUntil : Infinity);
  }

  #woken() {
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  /**
   * @param {object} [options]
   * @param {() => boolean} [isComplete] An additional condition. The owner calls `notify` when it may have become true.
   */
  waitUntilGood(options, isComplete = () => true) {
    return this.waitUntil(this.#good, () => this.state === this.#good && isComplete(), options);
  }

  /**
   * @param {string} goal What `notify` and messages call the condition.
   * @param {() => boolean} isReached
   * @param {object} [options]
   */
  async waitUntil(goal, isReached, options) {
    const { timeout = Infinity, signal } = only(options, 'timeout', 'signal');
    if (!(timeout >= 0)) throw new RangeError(`timeout must be a number of seconds, not ${timeout}`);
    //  A program that repeats its wait in a loop must not starve the attempts that it is waiting for.
    if (this.rejection) await sleep(Math.min(RETRY_PAUSE, timeout * 1000));
    signal?.throwIfAborted();
    if (isReached()) return;
    if (this.stoppedBy ?? this.rejection) throw this.stoppedBy ?? this.rejection;
    const { promise: reached, resolve, reject } = Promise.withResolvers();
    const waiter = { goal, isReached, resolve, reject };
    this.#waiters.add(waiter);
    this.#wake?.();
    try {
      if (await fulfilledBy(unlessAborted(reached, signal), performance.now() + timeout * 1000) || isReached()) return;
    } finally {
      this.#waiters.delete(waiter);
    }
    const reason = this.state === this.#good ? this.error : this.#retry.overdue();
    throw new Timeout(`not ${goal} after ${timeout} seconds: ${reason?.message ?? 'changes are still being transferred'}`, S.TIMEOUT);
  }

  close() {
    if (!this.#closing) {
      this.stoppedBy = new Closed('this kept entry or table was closed');
      this.#closing = this.#close().finally(() => this.#grid.background.delete(this));
      this.callbacks.close();
      this.#rejectWaiters(this.stoppedBy);
      this.#wake?.();
      this.#enter('closed');
    }
    return this.#closing;
  }
}

module.exports = { Background };
