//  timing: waits with a time limit, and the errors after which a request is worth repeating.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { performance } = require('./builtins.js').perfHooks;
const { setImmediate: nextTurn, setTimeout: sleep } = require('./builtins.js').timersPromises;
const { Timeout, Unavailable } = require('./errors.js');

const RETRY_PAUSE = 100; // Milliseconds between two attempts during an outage
const SLICE = 10; // Milliseconds for which a long loop may block the event loop
const TIMER_MAX = 2 ** 31 - 1; // Milliseconds; a longer timer would fire at once

//  The request was not executed, and a later attempt may succeed.
const isTransient = (fault) => fault instanceof Timeout || fault instanceof Unavailable;

//  Like setTimeout, but for a delay of any length. Returns a function that cancels the timer.
function startTimer(callback, delay) {
  let timer;
  const wait = (left) => {
    timer = left > TIMER_MAX ? setTimeout(wait, TIMER_MAX, left - TIMER_MAX) : setTimeout(callback, left);
  };
  if (delay < Infinity) wait(delay);
  return () => clearTimeout(timer);
}

//  Resolves with whether the promise was fulfilled before the time `end`, and rejects if the promise does.
async function fulfilledBy(promise, end) {
  const left = Math.max(0, Math.ceil(end - performance.now()));
  let cancel;
  const late = new Promise((resolve) => {
    cancel = startTimer(() => resolve(false), left);
  });
  try {
    return await Promise.race([promise.then(() => true), late]);
  } finally {
    cancel();
  }
}

//  Settles like the promise, unless the signal is aborted first.
function unlessAborted(promise, signal) {
  if (!signal) return promise;
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    promise.finally(() => signal.removeEventListener('abort', abort)).then(resolve, reject);
  });
}

//  Lets a long loop give timers and sockets their turn, so that renewals continue.
class TimeSlice {
  startedAt = performance.now();

  get isOver() {
    return performance.now() - this.startedAt >= SLICE;
  }

  async next() {
    await nextTurn();
    this.startedAt = performance.now();
  }

  /** @param {Iterator<unknown>} steps Work that may be interrupted after each step. */
  async run(steps) {
    while (!steps.next().done) if (this.isOver) await this.next();
  }
}

module.exports = { RETRY_PAUSE, TIMER_MAX, TimeSlice, fulfilledBy, isTransient, sleep, startTimer, unlessAborted };
