//  loading: getOrLoad, which runs one loader for a missing key in the whole cluster.
//
//  The callers of one client share a load and its error, so only one of them queues for the lock on the server.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, check, milliseconds } = require('./calls.js');
const { copyOf, encodeWith } = require('./codecs.js');
const { LockLost, Locked, S, Timeout } = require('./errors.js');
const { only } = require('./options.js');
const { Request } = require('./request.js');
const { fulfilledBy } = require('./timing.js');
const { nameOf, slotOf } = require('./wire.js');

const LOCK_PREFIX = Buffer.from('zgrid.load:');
const LEASE = 3; // Seconds until the next caller takes over from a process that has died

class Load {
  started = false; // The loader has been called.
  overtaken = false; // The key was deleted meanwhile, so the loaded value was not stored.
  #map;
  #key;

  constructor(map, key, loader, times, end) {
    this.#map = map;
    this.#key = key;
    /** @type {Promise<Buffer | undefined>} The value, or undefined if another client held the lock until `end`. */
    this.result = this.#run(loader, times, end);
  }

  async #run(loader, times, end) {
    const { loads } = this.#map.grid;
    const name = nameOf(this.#map.name, this.#key);
    let lock;
    loads.set(name, this);
    try {
      const options = { lease: LEASE, wait: (end - performance.now()) / 1000, renew: true };
      lock = await this.#map.lock(Buffer.concat([LOCK_PREFIX, this.#key]), options).catch((fault) => {
        if (!(fault instanceof Locked || fault instanceof LockLost)) throw fault;
      });
      if (!lock) return undefined;
      const { status, value, version: ticket } = await this.#read({ load: true });
      if (status === S.OK) return value;
      this.started = true;
      return await this.#store(copyOf(encodeWith(this.#map.codec, await loader())), ticket, times);
    } finally {
      loads.delete(name);
      await lock?.release().catch(() => {}); // The lease will expire anyway.
    }
  }

  async #read(options) {
    return check(await this.#map.run(new Request(['GET', this.#map.name, this.#key, null, options], slotOf(this.#key))), S.NOTFOUND);
  }

  async #store(data, ticket, times) {
    const reply = await this.#map.write('PUT', this.#key, data, { ...times, load: true, ifversion: ticket });
    if (check(reply, S.MISMATCH).status === S.OK) return data;
    const { status, value } = await this.#read();
    this.overtaken = status !== S.OK;
    return this.overtaken ? data : value;
  }
}

async function getOrLoad(map, key, loader, options) {
  const { ttl, timeout = map.timeout ? map.timeout / 1000 : 60 } = only(options, 'ttl', 'timeout');
  if (typeof loader !== 'function') throw new TypeError(`the loader must be a function, not ${typeof loader}`);
  const times = map.times({ ttl });
  const limit = milliseconds(timeout, 'timeout');
  const end = performance.now() + limit;
  const bytes = copyOf(bytesOf(key));
  const value = await (limit < (map.timeout || map.grid.timeout) ? map.withTimeout(timeout) : map).get(bytes);
  if (value !== undefined) return value;

  do {
    const shared = map.grid.loads.get(nameOf(map.name, bytes));
    const joinedLate = shared?.started;
    const load = shared ?? new Load(map, bytes, () => loader(key), times, end);
    //  A caller's own loader is limited only by a timeout that the caller has passed.
    if (!await fulfilledBy(load.result, shared || options?.timeout ? end : Infinity)) break;
    const data = await load.result;
    //  A call that may have begun after the delete must not get the value from before it.
    if (data && !(joinedLate && load.overtaken)) return map.decode(copyOf(data));
  } while (performance.now() < end);
  throw new Timeout(`"${key}" was still loading after ${timeout} s`, S.TIMEOUT);
}

module.exports = { getOrLoad };
