//  grid: the client as programs see it.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { inspect } = require('./builtins.js').util;
const { bytesOf, check, distinct, milliseconds, pxOf, textOf } = require('./calls.js');
const { RenewalChannel } = require('./channel.js');
const { codecOf, decodeWith, encodeWith } = require('./codecs.js');
const { GridHash, GridList, GridSet, GridSortedSet } = require('./collections.js');
const { commit } = require('./commits.js');
const { Election, Observer, leadersOf } = require('./elections.js');
const { Conflict, LockLost, S } = require('./errors.js');
const { Fence, rejectFence } = require('./fence.js');
const { fencedRead, fencedWrite } = require('./fenced.js');
const { KeptEntry, claim } = require('./kept.js');
const { Loops } = require('./leases.js');
const { getOrLoad } = require('./loading.js');
const { Lock } = require('./locks.js');
const { Near } = require('./near.js');
const { UNUSED_BY_READ, UNUSED_BY_REMOVE, UNUSED_BY_STORE, checkOptions, only, unlessCallback,
  unlessIndex } = require('./options.js');
const { OwnedTable } = require('./owned.js');
const { QUEUE_WAIT, Queue } = require('./queues.js');
const { POLLS, POLL_SLOT, READ, Request, UNGUARDED, WAITS, WRITE } = require('./request.js');
const { Safety } = require('./safety.js');
const { settingsOf } = require('./settings.js');
const { Sockets } = require('./sockets.js');
const { FollowedTable } = require('./table.js');
const { fulfilledBy } = require('./timing.js');
const { Subscription, subscriberEndpoints } = require('./topics.js');
const { transact } = require('./transactions.js');
const { Watch } = require('./watch.js');
const { slotOf } = require('./wire.js');

const FIRST_PAGE = 1000; // Entries that a SCAN looks at
const PAGE = 10000; // Later pages are larger, so that the router reads several partitions for each.
const RELEASE_TIME = 1000; // Milliseconds that close still has for releasing locks if other requests use up its timeout
const DEFAULT_MAP = 'default'; // Database 0 for Redis clients
const WHOLE = new Set(('SCAN SIZE DESTROY HELLO ROUTES PING STATS CLUSTER ADMIN PUBLISH CHANNELS NUMSUB '
  + 'NUMPAT').split(' '));
const READS = new Set(('GET QUERY JOBS EXISTS TTL TOUCH IDLE SCAN SIZE HELLO ROUTES PING STATS CLUSTER CHANNELS NUMSUB '
  + 'NUMPAT HELD PREVIEW').split(' '));
const WAITING = new Map([['LOCK', WAITS], ['CHANGES', POLLS], ['WAIT', POLLS]]);
const DEFAULTS = new Map([['LOCK', { wait: 0 }], ['WAIT', { wait: QUEUE_WAIT }]]);

//  Without a lease beside it, a TTL may be meant as the lease.
function lockOptionsOf(options) {
  return checkOptions(options, ['lease', 'wait', 'renew', 'map', 'signal'],
    (name) => name === 'codec' || name === 'near' || (name === 'ttl' && options.lease !== undefined));
}

//  A bulk call sends some entries after it has returned, when the program may have reused its buffers.
const detach = (data) => (data instanceof Uint8Array ? Buffer.from(data) : data);

class Grid {
  #state = 'disconnected';
  #onState;
  #closing;

  constructor(url, given = undefined) {
    const { codec, timeout, onState, cluster, ...files } = only(given,
      'codec', 'timeout', 'onState', 'cluster', 'key', 'ca', 'cert', 'certKey');
    if (cluster !== undefined && (typeof cluster !== 'string' || !cluster)) throw new TypeError('cluster must be the name of a cluster');
    if (onState !== undefined && typeof onState !== 'function') throw new TypeError('onState must be a function');
    this.#onState = onState;
    const { endpoints, options } = settingsOf(url, files);
    this.codec = codecOf(codec ?? options.codec ?? 'bytes');
    this.timeout = milliseconds(timeout ?? options.timeout ?? 5, 'timeout');
    this.near = new Near();
    this.subscriptions = new Set();
    this.renewals = new Set();
    this.background = new Set(); // Kept entries, owned and followed tables, and observers
    this.leases = new Map();
    this.loops = new Loops();
    this.loads = new Map(); // The keys that getOrLoad is loading in this process
    this.gaveEmptyToken = false; // The program has read the token of a lock or kept entry that it did not hold.
    this.safety = new Safety(options);
    this.configured = endpoints;
    this.sockets = new Sockets(endpoints, this.timeout, this.safety, cluster ?? options.cluster);
    this.sockets.machine.onInvalidate = (what) => this.near.invalidated(what);
    this.sockets.machine.onDone = (request) => this.near.done(request);
    this.sockets.machine.onConnected = (connected) => this.#setState(connected ? 'connected' : 'disconnected');
    this.channel = new RenewalChannel(this.sockets, () => {
      for (const work of this.background) work.onReconnect?.();
    });
  }

  //  In milliseconds, or Infinity if the client renews nothing.
  get shortestLease() {
    return [...this.background, ...this.renewals, ...this.leases.values()].reduce((least, { lease }) => Math.min(least, lease), Infinity);
  }

  //  The callback runs later, because the state machine is running now.
  #setState(state) {
    if (this.#state === state || this.#state === 'closed') return;
    this.#state = state;
    Promise.resolve(state).then(this.#onState)
      .catch((fault) => process.emitWarning(`the onState callback failed: ${inspect(fault)}`, 'ZgridWarning'));
  }

  //  Returns the options, unless their fence may be the token of a released lock.
  checkFence(options) {
    if (this.gaveEmptyToken && 'fence' in options && (options.fence ?? null) === null)
      throw new LockLost('the fence is undefined, like the token of a released lock; omit the option if no fence is intended');
    return options;
  }

  map(name, options, source) {
    const { codec, ttl, near } = checkOptions(unlessCallback(options, source), ['codec', 'ttl', 'near'],
      (option, value) => option === 'timeout' && Math.round(value * 1000) === this.timeout);
    if (!name) throw new TypeError('the map name must not be empty');
    return new GridMap(this, name, codec ? codecOf(codec) : this.codec, ttl, near);
  }

  //  Accepts a map or its name.
  mapOf(map, options = {}) {
    if (typeof map === 'string') return this.map(map, options);
    if (!(map instanceof GridMap)) throw new TypeError(`expected a map or its name, not ${typeof map}`);
    if (Object.keys(options).length) throw new TypeError('a map has its own codec and TTL; pass its name to use others');
    return map;
  }

  queue(name, options) {
    const { codec, lease, maxAttempts, renew } = only(options, 'codec', 'lease', 'maxAttempts', 'renew');
    return this.map(DEFAULT_MAP, { codec }).queue(name, { lease, maxAttempts, renew });
  }

  transact(run, options) {
    return transact(this, run, options);
  }

  commit(changes) {
    return commit(this, changes);
  }

  //  Resolves when this candidate is the leader; with a function, runs that, resigns, and resolves with its result.
  async election(name, options = {}, run = undefined) {
    if (typeof options === 'function') return this.election(name, {}, options);
    const given = only(options, 'identity', 'lease', 'wait', 'map', 'signal');
    if (run && typeof run !== 'function') throw new TypeError('the third argument of election must be a function');
    const election = new Election(this, bytesOf(name), given);
    await election.acquire(given.signal);
    if (!run) return election;
    try {
      return await run(election);
    } finally {
      await election.resign().catch(() => {}); // The lease will expire anyway.
    }
  }

  async leader(name, options) {
    return leadersOf(this, only(options, 'map').map).get(name);
  }

  async observe(name, options) {
    return new Observer(leadersOf(this, only(options, 'map').map), bytesOf(name)).open();
  }

  //  Resolves with the lock; with a function, runs that while it is held, and resolves with its result.
  async lock(name, options = {}, run = undefined) {
    if (typeof options === 'function') return this.lock(name, {}, options);
    const given = lockOptionsOf(options);
    if (run && typeof run !== 'function') throw new TypeError('the third argument of lock must be a function');
    const lock = new Lock(this, given.map ?? 'locks', bytesOf(name), given);
    await lock.acquire(given.signal);
    if (!run) return lock;
    let result;
    try {
      result = await run(lock);
    } catch (fault) {
      await lock.release().catch(() => {}); // The program's own error says more
      throw fault;
    }
    await lock.release();
    return result;
  }

  async publish(channel, message, options, source) {
    only(unlessIndex(options, source));
    const record = ['PUBLISH', null, bytesOf(channel), encodeWith(this.codec, message)];
    return check(await this.run(new Request(record, -1, UNGUARDED))).value;
  }

  //  Resolves when all members know of it.
  async subscribe(...channels) {
    const where = async () => (
      subscriberEndpoints(check(await this.run(new Request(['ROUTES']))).value, this.configured, this.safety.sealed));
    const decode = (data) => decodeWith(this.codec, data);
    const made = new Subscription(channels, decode, where, this.timeout, this.safety, this.sockets.machine.identity);
    for (const one of this.subscriptions) if (one.closed) this.subscriptions.delete(one);
    this.subscriptions.add(made);
    return made.confirmed;
  }

  //  Any operation of the protocol, with its reply as it is.
  async request(op, { map = null, key = null, value = null, ...options } = {}) {
    rejectFence(options.fence);
    const data = key === null ? null : bytesOf(key);
    const kind = READS.has(op) ? READ : WHOLE.has(op) ? UNGUARDED : WAITING.get(op) ?? WRITE;
    this.near.clear();
    const given = { ...DEFAULTS.get(op), ...this.checkFence(options) };
    const slot = op === 'CHANGES' ? POLL_SLOT : data && !WHOLE.has(op) ? slotOf(data) : -1;
    const reply = await this.run(new Request([op, map, data, value, given], slot, kind));
    return { status: reply.status, value: reply.value, version: reply.version, meta: reply.meta ?? {} };
  }

  close() {
    if (!this.#closing) {
      const { promise, resolve } = Promise.withResolvers();
      this.#closing = promise;
      resolve(this.#close()); // The promise must exist first, because a listener of `lost` may call close again.
    }
    return this.#closing;
  }

  //  Locks and jobs are released last, so that the writes which they protect arrive before the next holder's.
  async #close() {
    this.loops.stopping = true;
    if (this.loops.working.size) await this.loops.finish(this.timeout);
    const end = performance.now() + this.timeout;
    const renewals = [...this.renewals];
    const leases = new Set([...this.leases.values(), ...this.loops.working]);
    const subscriptions = [...this.subscriptions].map((one) => one.close());
    this.sockets.beginClose();
    const background = [...this.background].map((one) => one.close());
    this.#setState('closed');
    for (const lease of leases) lease.surrender();
    for (const renewal of this.renewals) renewal.abort('the client was closed');
    await this.sockets.drain(end);
    for (const held of [...leases, ...renewals]) held.giveBack();
    const releaseEnd = Math.max(end, performance.now() + RELEASE_TIME);
    if (background.length) await fulfilledBy(Promise.all(background), releaseEnd);
    if (renewals.length || leases.size || background.length) await this.sockets.drain(releaseEnd);
    await Promise.all([this.sockets.close(), this.channel.close(), ...subscriptions, ...background]);
  }

  run(request) {
    return this.sockets.run(request);
  }

  //  The default would print the buffers of a handshake, with the password in them.
  [inspect.custom]() {
    return `Grid { servers: ${this.sockets.machine.search.configured.join(', ')}, closed: ${this.sockets.closed} }`;
  }
}

//  Resolves when a server has answered; rejects with the reason if none does.
async function connect(url, options, source) {
  const grid = new Grid(url, unlessCallback(options, source));
  try {
    check(await grid.run(new Request(['PING'])));
  } catch (fault) {
    await grid.close();
    throw fault;
  }
  return grid;
}

class GridMap {
  constructor(grid, name, codec, ttl, near) {
    Object.assign(this, { grid, name, codec, px: pxOf(ttl), timeout: 0 });
    this.oldest = near === undefined ? undefined : milliseconds(near, 'near');
    if (near !== undefined) grid.near.used = true;
  }

  withTimeout(seconds) {
    return Object.assign(new GridMap(this.grid, this.name, this.codec), this, { timeout: milliseconds(seconds, 'timeout') });
  }

  run(request) {
    if (this.timeout) request.setTimeout(this.timeout);
    return this.grid.run(request);
  }

  read(op, key, fence) {
    const data = bytesOf(key);
    if (fence instanceof Fence && op !== 'TTL') return fencedRead(this, op, data, fence);
    rejectFence(fence);
    const record = fence === undefined ? [op, this.name, data] : [op, this.name, data, null, { fence }];
    return this.run(new Request(record, slotOf(data)));
  }

  //  For the writes that also accept a Fence.
  change(op, key, value, options) {
    return options?.fence instanceof Fence ? fencedWrite(this, op, bytesOf(key), value, options) : this.write(op, key, value, options);
  }

  write(op, key, value, options) {
    rejectFence(options?.fence);
    const data = bytesOf(key);
    this.grid.near.forget(this.name, data);
    const record = options ? [op, this.name, data, value, options] : [op, this.name, data, value];
    return this.run(new Request(record, slotOf(data), WRITE));
  }

  //  Checks a call's options. Besides the `unused` ones, it skips those that only repeat a setting of this map.
  check(options, unused, ...names) {
    if (!options) return only();
    return this.grid.checkFence(checkOptions(options, names, (name, value) => unused.includes(name)
      || (name === 'lease' && options.ttl !== undefined)
      || (name === 'codec' && (value === this.codec || value === this.codec.name))
      || (name === 'timeout' && Math.round(value * 1000) === (this.timeout || this.grid.timeout))));
  }

  //  For the writes that keep an entry's TTL unless they are given another.
  timesOfUpdate(options) {
    const times = this.times(options);
    return times?.keepttl ? { fence: times.fence } : times;
  }

  times({ ttl, keepTtl, fence }) {
    if (keepTtl && ttl !== undefined) throw new TypeError('ttl and keepTtl cannot be combined');
    if (keepTtl) return { fence, keepttl: true };
    const px = ttl === undefined ? this.px : pxOf(ttl);
    return px === undefined && fence === undefined ? undefined : { px, fence };
  }

  decode(data) {
    return decodeWith(this.codec, data);
  }

  async get(key, options, source) {
    const { fence } = this.check(unlessIndex(options, source), UNUSED_BY_READ, 'fence');
    const near = this.oldest !== undefined && fence === undefined;
    const reply = await (near ? this.readNear(bytesOf(key)) : this.read('GET', key, fence));
    return check(reply, S.NOTFOUND).status === S.OK ? this.decode(reply.value) : undefined;
  }

  getOrLoad(key, loader, options) {
    return getOrLoad(this, key, loader, options);
  }

  watch(options) {
    return Watch.open(this, options);
  }

  keep(key, value, options) {
    return new KeptEntry(this, [key], value, options);
  }

  claim(names, value, options) {
    return claim(this, names, value, options);
  }

  own(key, options) {
    return new OwnedTable(this, key, options);
  }

  follow(options) {
    return new FollowedTable(this, options);
  }

  queue(key, options) {
    return new Queue(this, key, only(options, 'lease', 'maxAttempts', 'renew'));
  }

  hash(key, options) {
    return new GridHash(this, key, options);
  }

  list(key, options) {
    return new GridList(this, key, options);
  }

  setOf(key, options) {
    return new GridSet(this, key, options);
  }

  sortedSet(key, options) {
    return new GridSortedSet(this, key, options);
  }

  readNear(data) {
    const { near } = this.grid;
    this.grid.sockets.bulkCalls.startEarlier(['GET', this.name, data]);
    const kept = near.find(this.name, data, performance.now(), this.oldest);
    if (kept) return kept;
    const request = new Request(['GET', this.name, data, null, { track: true }], slotOf(data));
    request.stamp = near.stamp(data);
    return this.run(request);
  }

  async set(key, value, options) {
    const known = this.check(options, UNUSED_BY_STORE, 'ttl', 'keepTtl', 'ifAbsent', 'ifPresent', 'fence');
    const { ifAbsent, ifPresent } = known;
    if (ifAbsent && ifPresent) throw new TypeError('ifAbsent and ifPresent cannot be combined');
    let given = this.times(known);
    if (ifAbsent || ifPresent) given = { ...given, [ifAbsent ? 'nx' : 'xx']: true };
    const reply = await this.change('PUT', key, encodeWith(this.codec, value), given);
    return check(reply, S.NOTFOUND, S.EXISTS).status === S.OK;
  }

  async has(key, options, source) {
    const { fence } = this.check(unlessIndex(options, source), UNUSED_BY_READ, 'fence');
    return check(await this.read('EXISTS', key, fence), S.NOTFOUND).status === S.OK;
  }

  async delete(key, options, source) {
    const { version, fence } = this.check(unlessCallback(options, source), UNUSED_BY_REMOVE, 'version', 'fence');
    const reply = await this.change('DEL', key, null, { ifversion: version, fence });
    return check(reply, S.NOTFOUND).status === S.OK;
  }

  bulk(givenKeys, send, encode = () => undefined) {
    const { grid } = this;
    const keys = givenKeys.map(detach);
    if (keys.length) grid.sockets.throwIfCancelled();
    const prepare = (at) => ({ key: bytesOf(keys[at]), value: encode(at) });
    return grid.sockets.bulkCalls.run({ map: String(this.name), keys, prepare, send, shortestLease: () => grid.shortestLease });
  }

  async getMany(keys, options, source) {
    const { fence } = this.check(unlessIndex(options, source), UNUSED_BY_READ, 'fence');
    const names = distinct(keys);
    const found = await this.bulk(names, async ({ key }) => {
      const { status, value } = check(await this.read('GET', key, fence), S.NOTFOUND);
      return status === S.OK && { value: this.decode(value) };
    });
    const values = new Map();
    names.forEach((key, at) => found[at] && values.set(key, found[at].value));
    return values;
  }

  async setMany(entries, options, source) {
    const given = this.times(this.check(unlessCallback(options, source), UNUSED_BY_STORE, 'ttl', 'keepTtl', 'fence'));
    const [keys, values] = [[], []];
    for (const [key, value] of Symbol.iterator in entries ? entries : Object.entries(entries)) {
      keys.push(key);
      values.push(value);
    }
    await this.bulk(keys, async ({ key, value }) => {
      check(await this.change('PUT', key, value, given));
    }, (at) => {
      const data = encodeWith(this.codec, values[at]);
      return typeof values[at] === 'string' ? data : detach(data);
    });
  }

  async deleteMany(keys, options, source) {
    const given = this.check(unlessCallback(options, source), UNUSED_BY_REMOVE, 'version', 'fence');
    const were = await this.bulk(distinct(keys), ({ key }) => this.delete(key, given));
    return were.filter(Boolean).length;
  }

  async entry(key, options, source) {
    const { fence } = this.check(unlessIndex(options, source), UNUSED_BY_READ, 'fence');
    const reply = check(await this.read('GET', key, fence), S.NOTFOUND);
    return reply.status === S.OK ? { value: this.decode(reply.value), version: reply.version }
      : { value: undefined, version: 0 };
  }

  async replace(key, value, conditions) {
    const options = this.check(conditions, UNUSED_BY_STORE, 'version', 'equals', 'ttl', 'keepTtl', 'fence');
    const given = { ...this.times(options), ifversion: options.version };
    if ('equals' in options) given.ifeq = options.equals === undefined ? null : encodeWith(this.codec, options.equals);
    else if (options.version === undefined) given.xx = true;
    const reply = await this.write('PUT', key, encodeWith(this.codec, value), given);
    if (reply.status === S.NOTFOUND) throw new Conflict(`no such key ${JSON.stringify(key)}`, reply.status);
    return check(reply).version;
  }

  async pop(key, options, source) {
    const { fence } = this.check(unlessCallback(options, source), UNUSED_BY_REMOVE, 'fence');
    const reply = check(await this.write('GETDEL', key, null, { fence }), S.NOTFOUND);
    return reply.status === S.OK ? this.decode(reply.value) : undefined;
  }

  async exchange(key, value, options) {
    const given = this.timesOfUpdate(this.check(options, UNUSED_BY_STORE, 'ttl', 'keepTtl', 'fence'));
    const { value: old } = check(await this.write('GETPUT', key, encodeWith(this.codec, value), given));
    return old === null ? undefined : this.decode(old);
  }

  async add(key, amount = 1, options = undefined) {
    if (typeof amount === 'object') throw new TypeError('the amount must be a number; options come third');
    const [op, given] = this.incrementOf(amount, this.check(options, UNUSED_BY_STORE, 'initial', 'initialTtl', 'ttl', 'keepTtl', 'fence'));
    const { value } = check(await this.change(op, key, amount, given));
    return op === 'INCR' ? value : Number(value);
  }

  //  The operation and the options of an increment.
  incrementOf(amount, { initial = 0, initialTtl, ...times }) {
    if (initialTtl !== undefined && times.ttl !== undefined) throw new TypeError('ttl and initialTtl cannot be combined');
    const whole = [amount, initial].every((one) => typeof one === 'bigint' || Number.isInteger(one));
    const given = { ...this.timesOfUpdate(times), initial: initial || undefined };
    if (initialTtl !== undefined) Object.assign(given, { px: milliseconds(initialTtl, 'initialTtl'), newttl: true });
    return [whole ? 'INCR' : 'INCRBYFLOAT', given];
  }

  async append(key, data, options) {
    const given = this.check(options, UNUSED_BY_STORE, 'ttl', 'keepTtl', 'fence');
    const times = given.ttl === undefined ? { fence: given.fence } : this.times(given); // The map's TTL does not apply.
    return check(await this.write('APPEND', key, bytesOf(data), times)).value;
  }

  async ttl(key, options, source) {
    const { fence } = this.check(unlessIndex(options, source), UNUSED_BY_READ, 'fence');
    const reply = check(await this.read('TTL', key, fence), S.NOTFOUND);
    if (reply.status === S.NOTFOUND) return undefined;
    return reply.value < 0 ? Infinity : reply.value / 1000;
  }

  async expire(key, ttl, options) {
    const { fence } = this.check(options, [...UNUSED_BY_STORE, 'ttl', 'ifPresent'], 'fence');
    const reply = ttl === Infinity ? await this.write('PERSIST', key, null, { fence })
      : await this.write('PEXPIRE', key, milliseconds(ttl, 'ttl'), { fence });
    return check(reply, S.NOTFOUND).status === S.OK;
  }

  async touch(key, options, source) {
    this.check(unlessCallback(options, source), UNUSED_BY_STORE);
    return check(await this.read('TOUCH', key), S.NOTFOUND).status === S.OK;
  }

  async size(options) {
    this.check(options, UNUSED_BY_READ);
    return check(await this.run(new Request(['SIZE', this.name]))).value;
  }

  async clear(options) {
    this.check(options, UNUSED_BY_REMOVE);
    this.grid.near.clear();
    check(await this.run(new Request(['DESTROY', this.name], -1, UNGUARDED)));
  }

  async* scan(filter) {
    const { match, regex, values = true } = this.check(filter, UNUSED_BY_READ, 'match', 'regex', 'values');
    if (match instanceof RegExp || regex instanceof RegExp) throw new TypeError('match and regex must be strings');
    let cursor = 0;
    do {
      const options = { cursor, count: cursor ? PAGE : FIRST_PAGE, withvalues: values, match, regex };
      const { value: items, meta } = check(await this.run(new Request(['SCAN', this.name, null, null, options])));
      cursor = meta?.cursor ?? 0;
      for (let at = 0; at < items.length; at += values ? 2 : 1) // The value of a collection is null.
        yield [textOf(items[at]), values && items[at + 1] !== null ? this.decode(items[at + 1]) : undefined];
    } while (cursor);
  }

  entries(options) {
    this.check(options, UNUSED_BY_READ);
    return this.scan();
  }

  async* keys(options) {
    this.check(options, UNUSED_BY_READ);
    for await (const [key] of this.scan({ values: false })) yield key;
  }

  async* values(options) {
    this.check(options, UNUSED_BY_READ);
    for await (const [, value] of this.scan()) yield value;
  }

  [Symbol.asyncIterator]() {
    return this.scan();
  }

  async lock(key, options, run) {
    if (typeof options === 'function') return this.lock(key, undefined, options);
    return this.grid.lock(key, { ...lockOptionsOf(options), map: this.name }, run);
  }
}

module.exports = { Grid, GridMap, connect };
