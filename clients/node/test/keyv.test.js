//  keyv: the store for Keyv passes the tests that Keyv has for every store. clients/packages.sh installs them; they find
//  the client in ZGRID_CLIENT and the server in ZGRID_SERVER.
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { after, afterEach, beforeEach, describe, it } from 'node:test';
import * as suites from '@keyv/test-suite';
import Keyv6 from 'keyv';
import Keyv5 from 'keyv5';

const { connect } = await import(`${process.env.ZGRID_CLIENT}/index.js`);
const { KeyvZgrid } = await import(`${process.env.ZGRID_CLIENT}/keyv.js`);
const grid = await connect();

//  What they use of Vitest
const expect = (found) => ({
  toBe: (wanted) => assert.equal(found, wanted),
  toBeDefined: () => assert.notEqual(found, undefined),
  toBeFalsy: () => assert.ok(!found),
  toBeNull: () => assert.equal(found, null),
  toBeTruthy: () => assert.ok(found),
  toBeUndefined: () => assert.equal(found, undefined),
  toEqual: (wanted) => assert.deepEqual(found, wanted),
  not: { toBeNull: () => assert.notEqual(found, null), toBe: (other) => assert.notEqual(found, other) },
});
expect.assertions = () => {};

//  The suite is written for Keyv 5. In Keyv 6, deleteMany resolves to an array.
const ONLY_KEYV_5 = '.deleteMany([keys]) with nonexistent keys resolves to false';

for (const [version, Keyv] of [[5, Keyv5], [6, Keyv6]]) {
  const test = {
    beforeEach, afterEach, it: (name, run) => it(name, { skip: version > 5 && name === ONLY_KEYV_5 }, () => run({ expect })),
  };
  for (const name of ['keyvApiTests', 'keyvValueTests', 'keyvNamespaceTest', 'keyvIteratorTests'])
    describe(`${name} with Keyv ${version}`, () => suites[name](test, Keyv, () => new KeyvZgrid(grid)));
}

//  Each key looks like a stored name of one of the namespaces.
const NAMESPACES = [undefined, 'a', 'ab', 'a:', 'a:b', 'a*', 'b'];
const KEYS = ['k', 'b:k', ':k', '\x1fk', 'a:k', 'a:b:k', 'a:\x1fk', 'a:b:\x1fk', ':\x1fk', 'b:\x1fk'];

async function valuesOf(cache) {
  return (await Array.fromAsync(cache.iterator(), ([, value]) => value)).sort();
}

async function checkNamespaces(Keyv, options, map) {
  const caches = NAMESPACES.map((namespace) => new Keyv({ store: new KeyvZgrid(grid, { map }), namespace, ...options }));
  for (const [at, cache] of caches.entries()) {
    //  Keyv 5 itself treats "a:k" and "k" as one key of the namespace "a".
    const keys = KEYS.filter((key) => !options.useKeyPrefix || !key.startsWith(`${NAMESPACES[at]}:`));
    const values = keys.map((key) => `${at} ${key}`);
    const others = caches.filter((other) => other !== cache);
    const before = await Promise.all(others.map(valuesOf));
    const fill = () => Promise.all(keys.map((key, index) => cache.set(key, values[index])));
    for (const empty of [() => cache.clear(), () => cache.deleteMany(keys), () => Promise.all(keys.map((key) => cache.delete(key)))]) {
      await fill();
      await empty();
      assert.deepEqual(await valuesOf(cache), []);
      assert.deepEqual(await cache.getMany(keys), keys.map(() => undefined));
      assert.deepEqual(await cache.hasMany(keys), keys.map(() => false));
    }
    await fill();
    assert.deepEqual(await cache.getMany(keys), values);
    assert.deepEqual(await valuesOf(cache), values.toSorted());
    assert.deepEqual(await Promise.all(others.map(valuesOf)), before, `the namespace ${NAMESPACES[at]} has changed another`);
  }
  for (const cache of caches) {
    const before = await Promise.all(caches.map(valuesOf));
    await cache.clear();
    assert.deepEqual(await Promise.all(caches.map(valuesOf)), before.with(caches.indexOf(cache), []));
    for (const key of KEYS) assert.deepEqual([await cache.get(key), await cache.has(key), await cache.delete(key)], [undefined, false, false]);
  }
}

for (const [name, Keyv, options] of [['Keyv 5', Keyv5, { useKeyPrefix: true }],
  ['Keyv 5 and no key prefix', Keyv5, { useKeyPrefix: false }], ['Keyv 6', Keyv6, {}]])
  it(`keeps namespaces apart with ${name}`, () => checkNamespaces(Keyv, options, name));

it('keeps a Keyv 6 cache without a namespace away from the namespaces of Keyv 5', async () => {
  const store = () => new KeyvZgrid(grid, { map: 'versions' });
  const [plain, sessions] = [new Keyv6({ store: store() }), new Keyv5({ store: store(), namespace: 'sessions' })];
  await sessions.set('42', 'secret');
  assert.deepEqual([await plain.get('sessions:42'), await valuesOf(plain)], [undefined, []]);
  await plain.clear();
  assert.equal(await sessions.get('42'), 'secret');
});

it('keeps the names under which entries are stored', async () => {
  for (const [Keyv, options, name] of [[Keyv5, {}, 'keyv:user:1'], [Keyv5, { namespace: 'n' }, 'n:user:1'],
    [Keyv5, { namespace: 'n', useKeyPrefix: false }, 'n:\x1fuser:1'], [Keyv6, {}, ':\x1fuser:1'],
    [Keyv6, { namespace: 'n' }, 'n:\x1fuser:1'], [Keyv6, { namespace: 'n:m' }, 'n:m:\x1fuser:1']]) {
    const store = new KeyvZgrid(grid, { map: 'names' });
    const cache = new Keyv({ store, ...options });
    await store.map.set(name, '{"value":3}');
    assert.deepEqual([await cache.get('user:1'), await Array.fromAsync(cache.iterator())], [3, [['user:1', 3]]]);
    await cache.clear();
    assert.equal(await store.map.size(), 0);
  }
});

it('reports each deleted key to Keyv 6', async () => {
  const cache = new Keyv6({ store: new KeyvZgrid(grid, { map: 'deleted' }), namespace: 'named' });
  await cache.setMany([{ key: 'key', value: null }]);
  assert.deepEqual(await cache.deleteMany(['key', 'missing']), [true, false]);
});

it('rejects a namespace that could be confused with another', async () => {
  await assert.rejects(Object.assign(new KeyvZgrid(grid), { namespace: 'a:\x1fb' }).get('k'), TypeError);
});
after(() => grid.close());
