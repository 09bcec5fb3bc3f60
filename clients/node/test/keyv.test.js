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
  it(`keeps namespaces apart when Keyv ${version} does not prefix the keys`, () => checkBareKeys(Keyv, `bare ${version}`));
}

async function checkBareKeys(Keyv, map) {
  const [one, other] = ['one', 'other'].map((namespace) => (
    new Keyv({ store: new KeyvZgrid(grid, { map }), namespace, useKeyPrefix: false })));
  assert.deepEqual(await one.setMany([{ key: 'a:b', value: null }]), [true]);
  await other.set('a:b', 2);
  const found = [];
  for await (const entry of one.iterator()) found.push(entry);
  assert.deepEqual(found, [['a:b', null]]);
  await one.clear();
  assert.deepEqual([await one.has('a:b'), await other.get('a:b')], [false, 2]);
  if (Keyv !== Keyv5) return;
  await grid.map(map, { codec: 'text' }).set('from 0.2', '{"value":3}');
  assert.deepEqual([await one.get('from 0.2'), await one.delete('from 0.2'), await one.has('from 0.2')], [3, true, false]);
}

it('leaves a cache without a namespace alone with Keyv 6', async () => {
  const [plain, named] = [undefined, 'named'].map((namespace) => (
    new Keyv6({ store: new KeyvZgrid(grid, { map: 'shared' }), namespace })));
  await plain.set('key', 1);
  assert.deepEqual([await named.get('key'), await named.has('key')], [undefined, false]);
  await named.set('key', 2);
  assert.deepEqual(await named.deleteMany(['key', 'missing']), [true, false]);
  assert.equal(await plain.get('key'), 1);
});
after(() => grid.close());
