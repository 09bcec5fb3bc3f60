//  retry: the rules that all background work follows after a failure: whether it continues, when it tries again, and what it
//  reports. See "Background work" in doc/dev/client-design.md.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { Closed, CursorExpired, Maybe, S, TableTooLarge, Timeout, Unavailable, ZgridError, errorOf } = require('./errors.js');
const { RETRY_PAUSE, isTransient } = require('./timing.js');
const { CauseKind } = require('./wire.js');

const [OUTAGE, OBSTACLE, REJECTION, FINAL] = [0, 1, 2, 3];
const SLOW_PAUSE = 1000; // Milliseconds after an obstacle, and after the first rejection
const FINAL_STATUSES = [S.REPLACED, S.EXISTS, S.MALFORMED, S.NOSUCHLOCK, S.FENCED];

/** @type {WeakSet<Error>} The errors of failed handshakes and local shortages, which programs see as Unavailable. */
const obstacles = new WeakSet();

/** @param {string} text */
const warn = (text) => process.emitWarning(text, 'ZgridWarning');

/** @param {Error} fault */
function classOf(fault) {
  if (fault instanceof Closed || fault instanceof TableTooLarge || FINAL_STATUSES.includes(fault.status)) return FINAL;
  if (fault instanceof CursorExpired) return OUTAGE;
  if (!(fault instanceof ZgridError) || obstacles.has(fault) || [S.NOMEM, S.CLUSTER_MISMATCH].includes(fault.status)) return OBSTACLE;
  return isTransient(fault) || fault instanceof Maybe ? OUTAGE : REJECTION;
}

class Retry {
  /** @type {Error | undefined} The latest failure, until the next success. */
  error;
  #grid;
  #reported = [];
  #rejections = 0;

  /**
   * @param {object} grid
   * @param {string} subject What messages call the work.
   */
  constructor(grid, subject) {
    this.#grid = grid;
    this.subject = subject;
  }

  succeeded() {
    this.error = undefined;
    this.#reported.length = this.#rejections = 0;
  }

  /**
   * Records a failure, and returns its class. If the client cannot connect, the cause of that replaces a mere timeout.
   * @param {Error} fault
   */
  failed(fault) {
    this.error = (classOf(fault) === OUTAGE && this.#connectionFailure()) || fault;
    return classOf(this.error);
  }

  #connectionFailure() {
    const machine = [this.#grid.sockets.machine, this.#grid.channel.machine].find((one) => one && !one.router && one.search.causes.size);
    if (!machine) return undefined;
    const { search } = machine;
    if (search.hasCause(CauseKind.LOGIN_REFUSED)) return errorOf(S.DENIED, 'login', { error: search.cause() });
    if (search.hasCause(CauseKind.TOO_OLD)) return errorOf(S.BADOP, 'HELLO', { error: search.cause() });
    const fault = new Unavailable(search.cause(), S.UNAVAILABLE);
    if ([...search.causes.keys()].some((endpoint) => machine.links.get(endpoint)?.obstructed)) obstacles.add(fault);
    return fault;
  }

  /**
   * Returns the reason why no confirmation has arrived, even if no request has failed yet.
   * @param {string} text
   */
  overdue(text = 'the cluster has not confirmed it in time') {
    this.failed(this.error ?? new Timeout(text, S.TIMEOUT));
    return this.error;
  }

  /** Returns whether the latest failure still has to be reported, which the caller must then do. */
  claimReport() {
    const kind = classOf(this.error);
    const reason = kind === OUTAGE ? 'outage' : `${kind} ${this.error.status}`;
    if (this.#reported.includes(reason)) return false;
    this.#reported.push(reason);
    return true;
  }

  /** @param {Error} fault */
  log(fault = this.error) {
    warn(`${this.subject}: ${fault.name}: ${fault.message}`);
  }

  /**
   * Returns the milliseconds until the next attempt.
   * @param {number} lease The length of the lease or TTL, if it is still running.
   */
  nextPause(lease = Infinity) {
    const kind = classOf(this.error);
    let pause = kind === OUTAGE ? RETRY_PAUSE : SLOW_PAUSE;
    if (kind === REJECTION && pause < lease / 10) pause *= 2 ** Math.min(this.#rejections++, 2) * (1 + Math.random() / 5);
    return Math.min(pause, lease / 10);
  }

  /**
   * Handles the failed renewal of a lock or job, which has no callbacks. Returns whether to try again.
   * @param {Error} fault
   */
  renewalFailed(fault) {
    const kind = this.failed(fault);
    if (kind !== OUTAGE && kind !== FINAL && this.claimReport()) this.log();
    return kind !== FINAL;
  }

  /**
   * Logs the loss of a lock or job, unless its cause has already been logged.
   * @param {Error} loss
   */
  reportLoss(loss) {
    if (!this.error || this.claimReport()) this.log(loss);
  }
}

module.exports = { FINAL, OUTAGE, REJECTION, Retry, classOf, warn };
