//  elections: the leader holds a renewing lock, and publishes "<token> <identity>" in the entry with the lock's name.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { hostname } = require('./builtins.js').os;
const { Background } = require('./background.js');
const { check, milliseconds } = require('./calls.js');
const { Closed, CodecError, CursorExpired, LockLost, Maybe, S, Timeout } = require('./errors.js');
const { Lock } = require('./locks.js');
const { WRITE } = require('./request.js');
const { FINAL, classOf } = require('./retry.js');
const { isTransient } = require('./timing.js');
const { Stream, Watch } = require('./watch.js');

const CODEC = {
  name: 'leader',
  encode: ({ token, identity }) => `${token} ${identity}`,
  decode(data) {
    const [, token, identity = ''] = /^(\d+)(?: (.*))?$/s.exec(data.toString()) ?? [];
    if (!token) throw new TypeError('expected a token and an identity');
    return { token: Number.isSafeInteger(Number(token)) ? Number(token) : BigInt(token), identity };
  },
};

const leadersOf = (grid, map = 'elections') => grid.map(map, { codec: CODEC });

class Election extends Lock {
  #leaders;

  constructor(grid, key, { map, identity = `${hostname()}:${process.pid}`, lease = 10, wait }) {
    const leaders = leadersOf(grid, map);
    super(grid, leaders.name, key, { lease, wait, renew: true });
    if (typeof identity !== 'string') throw new TypeError(`identity must be a string, not ${typeof identity}`);
    this.identity = identity;
    this.#leaders = leaders.withTimeout(this.briefTimeout / 1000);
  }

  //  A candidate keeps campaigning while the cluster is unavailable.
  retries(fault) {
    return super.retries(fault) || isTransient(fault) || fault instanceof Maybe;
  }

  async acquired(token) {
    await this.#leaders.set(this.key, { token, identity: this.identity }, { ttl: this.lease, fence: token });
  }

  //  The entry may have expired during an outage that the lock has survived.
  async renewed(token) {
    const reply = await this.sendRenewal('PEXPIRE', milliseconds(this.lease, 'lease'), { fence: token }, this.briefTimeout);
    if (check(reply, S.NOTFOUND).status !== S.OK && this.held && !this.lost.aborted) await this.acquired(token);
  }

  async unlock(token) {
    const reply = await this.ask('DEL', WRITE, null, { fence: token }, { timeout: this.briefTimeout, givesBack: true });
    const unlocked = super.unlock(token);
    unlocked.catch(() => {}); // If the DEL has failed, the lock is still released, but in the background.
    check(reply, S.NOTFOUND, S.FENCED);
    await unlocked;
  }

  async resign() {
    await this.release().catch((fault) => {
      if (!(fault instanceof LockLost)) throw fault;
    });
  }
}

//  Turns the changes of an election's entry into a sequence of leaders.
class Observer extends Stream {
  #leaders;
  #key;
  #watch = null;
  #leader;
  #reported = -1; // The token that the program saw last, or 0 for no leader
  #background;
  #staleAt = Infinity;

  constructor(leaders, key) {
    super();
    this.#leaders = leaders;
    this.#key = key;
    this.#background = new Background(leaders.grid, { subject: `the observer of the election "${key}"`,
      states: ['synced', 'stale'], close: async () => this.#watch?.close() });
  }

  get error() {
    const { error, stoppedBy } = this.#background;
    if (error || stoppedBy || performance.now() < this.#staleAt) return error;
    return new Timeout('the cluster has not confirmed the leader in time', S.TIMEOUT);
  }

  async open() {
    try {
      await this.#openWatch();
    } catch (fault) {
      await this.close();
      throw fault;
    }
    return this;
  }

  //  An observer polls only while the program waits, so silence shows in `error`, but is not logged.
  async #openWatch() {
    this.#watch = await Watch.open(this.#leaders, { key: this.#key, snapshot: true }, (staleAt) => {
      this.#staleAt = staleAt;
      this.#background.confirm(Infinity);
    });
    this.#leader = undefined;
  }

  async advance() {
    const background = this.#background;
    while (!background.stoppedBy) {
      try {
        const token = this.#leader?.token ?? 0;
        if (!this.#watch) await this.#openWatch();
        else if (token !== this.#reported && !this.#watch.inSnapshot) {
          this.#reported = token;
          return this.#leader;
        } else {
          const change = await this.#watch.poll();
          if (change) this.#leader = change.kind === 'put' ? change.value : undefined;
        }
      } catch (fault) {
        if (fault instanceof CursorExpired) this.#watch = null;
        else if (fault instanceof CodecError || classOf(fault) === FINAL) throw fault;
        else if (!background.stoppedBy) await background.pause(background.failed(fault, true));
      }
    }
    throw new Closed('this observer was closed');
  }

  close() {
    return this.#background.close();
  }
}

module.exports = { Election, Observer, leadersOf };
