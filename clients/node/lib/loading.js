//  loading: getOrLoad, which runs one loader for a missing key in the whole cluster.
//
//  Callers in one process wait for each other first, so that only one of them queues for the lock on the server.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const { bytesOf, check, milliseconds, only } = require('./calls.js');
const { encodeWith } = require('./codecs.js');
const { LockLost, Locked, S, Timeout } = require('./errors.js');
const { fulfilledBy } = require('./timing.js');

const LOCK_PREFIX = Buffer.from('zgrid.load:');
const LEASE = 3; // Seconds until the next caller takes over from a process that has died

//  Bypasses the near cache.
async function read(map, key) {
  return (await map.entry(key)).value;
}

//  Stores a value unless the key exists. Resolves with the key's value afterward, as a GET would return it.
async function fill(map, key, value, times) {
  const data = encodeWith(map.codec, value);
  const reply = check(await map.write('PUT', key, data, { ...times, nx: true, get: true }), S.EXISTS);
  return map.decode(reply.value ?? Buffer.from(typeof data === 'number' ? String(data) : data));
}

async function loadWithLock(map, key, loader, times, end, late) {
  const options = { lease: LEASE, wait: (end - performance.now()) / 1000, renew: true };
  const lock = await map.lock(Buffer.concat([LOCK_PREFIX, bytesOf(key)]), options).catch((fault) => {
    throw fault instanceof Locked || fault instanceof LockLost ? late() : fault;
  });
  try {
    const value = await read(map, key);
    return value === undefined ? await fill(map, key, await loader(key), times) : value;
  } finally {
    await lock.release().catch(() => {}); // The lease will expire anyway.
  }
}

async function getOrLoad(map, key, loader, options) {
  const { ttl, timeout = map.timeout ? map.timeout / 1000 : 60 } = only(options, 'ttl', 'timeout');
  if (typeof loader !== 'function') throw new TypeError(`the loader must be a function, not ${typeof loader}`);
  const times = map.times({ ttl });
  const end = performance.now() + milliseconds(timeout, 'timeout');
  let value = await map.get(key);
  if (value !== undefined) return value;

  const { loads } = map.grid;
  const name = `${map.name.length} ${map.name}${bytesOf(key).toString('latin1')}`;
  const late = () => new Timeout(`another caller was still loading "${key}" after ${timeout} s`, S.TIMEOUT);
  while (loads.has(name)) {
    if (!await fulfilledBy(loads.get(name), end)) throw late();
    value = await read(map, key);
    if (value !== undefined) return value;
  }
  const loading = loadWithLock(map, key, loader, times, end, late).finally(() => loads.delete(name));
  loads.set(name, loading.catch(() => {})); // The error belongs to this caller alone.
  return loading;
}

module.exports = { getOrLoad };
