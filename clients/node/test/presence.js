//  presence: kept entries and followed tables. Usage: presence.js ZGRIDD [CHECK...]
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import * as zgrid from '../index.js';
import { S } from '../lib/errors.js';
import { Server, connect, rejects, runChecks, same, server, times, waitFor } from './harness.js';

//  Follows a map, and records what the table reports.
function record(map, options) {
  const [changes, errors] = [[], []];
  const onChange = ({ kind, key, value }) => changes.push([kind, key, value]);
  return { changes, errors, table: map.follow({ onChange, onError: (fault) => errors.push(fault), ...options }) };
}

const checks = {
  async keepSetAndClose(grid, other) {
    const states = [];
    const me = grid.map('kept').keep('me', 1, { onState: (state) => states.push(state) });
    same(me.state, 'down');
    await me.waitUp();
    same(await other.map('kept').get('me'), 1);
    same(await Promise.all([me.set(2), me.set(3)]), [false, true]);
    same(await other.map('kept').get('me'), 3);
    await me.close();
    same([await other.map('kept').has('me'), states], [false, ['up', 'closed']]);
    await rejects(me.set(4), 'Closed');
    await rejects(me.waitUp(), 'Closed');
  },

  async closingTheClient(grid, other) {
    const map = grid.map('closing');
    const table = map.follow();
    await times(500, (at) => map.keep(`up ${at}`, at, { ttl: 600 }).waitUp());
    const starting = map.keep('starting', 1, { ttl: 600 });
    await grid.close();
    same([await other.map('closing').size(), starting.state, table.state], [0, 'closed', 'closed']);
    assert.throws(() => map.keep('late', 1), zgrid.Closed);
    assert.throws(() => map.follow(), zgrid.Closed);
  },

  async replacement(grid, other) {
    const older = grid.map('replaced').keep('me', 'older', { ttl: 0.3 });
    await older.waitUp();
    await other.map('replaced').keep('me', 'newer').waitUp();
    await waitFor(() => older.state === 'replaced');
    await rejects(older.set('again'), 'Replaced');
    await older.close();
    same(await grid.map('replaced').get('me'), 'newer');
  },

  async lapseAndRestore(grid) {
    const map = grid.map('lapse');
    const me = map.keep('me', 1, { ttl: 0.1 });
    await me.waitUp();
    const changes = await map.watch();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000); // A blocked event loop cannot renew.
    while ((await changes.poll()).kind !== 'expire');
    same((await changes.poll()).value, 1);
    await me.waitUp();
  },

  async badInput(grid) {
    const map = grid.map('bad');
    for (const ttl of [0.099, 3601, NaN, '3', null]) assert.throws(() => map.keep('k', 1, { ttl }), RangeError);
    assert.throws(() => map.keep('k', undefined), zgrid.CodecError);
    assert.throws(() => map.keep('k', 1, { onState: 1 }), TypeError);
    assert.throws(() => map.follow('prefix'), TypeError);
    assert.throws(() => map.follow({ maxBytes: 0 }), RangeError);
    same(await map.size(), 0);
  },

  async rejectedValues() {
    const small = await new Server().start('--set', 'limits.value_max=100', '--set', 'memory.entries=1', '--set', 'storage.actors=1');
    const grid = await zgrid.connect(small.endpoint, { timeout: 30 });
    const map = grid.map('m');
    await assert.rejects(map.keep('large', 'x'.repeat(200)).waitUp(), { name: 'Refused', status: S.TOOBIG });
    const me = map.keep('me', 'old');
    await me.waitUp();
    await assert.rejects(me.set('x'.repeat(200)), { status: S.TOOBIG });
    same([me.state, String(await map.get('me'))], ['up', 'old']);
    const errors = [];
    const second = map.keep('second', 'waits', { ttl: 0.6, onError: (fault) => errors.push(fault.name) });
    await waitFor(() => second.error instanceof zgrid.Full);
    await me.close();
    await second.waitUp();
    same([errors, second.error], [['Full'], undefined]);
    await grid.close();
  },

  async onlyRealDifferences(grid) {
    const map = grid.map('differences');
    await map.setMany({ 'w/a': 1, other: 1 });
    const { table, changes } = record(map, { prefix: 'w/' });
    await table.waitSynced();
    same([[...table], table.stale], [[['w/a', 1]], false]);
    await map.set('w/a', 1, { ttl: 600 });
    await map.set('w/a', 2);
    await map.delete('w/a');
    await waitFor(() => !table.size);
    same(changes, [['put', 'w/a', 1], ['put', 'w/a', 2], ['delete', 'w/a', undefined]]);
  },

  async undecodableValues(grid) {
    const map = grid.map('undecodable');
    await map.set('host', 'alpha');
    const watch = await map.watch();
    const { table, errors } = record(map, { onChange: ({ kind }) => assert.notEqual(kind, 'delete', 'this fails on purpose') });
    await table.waitSynced();
    await grid.map('undecodable', { codec: 'text' }).set('host', 'beta');
    await assert.rejects(watch.poll(), { name: 'CodecError', key: 'host', message: /"host"/ });
    await map.list('list').push(1);
    await map.set('port', 1);
    await waitFor(() => errors.length === 2 && table.has('port'));
    same([errors.map(({ key }) => key).sort(), [...table.keys()]], [['host', 'list'], ['port']]);
  },

  async limits(grid) {
    const map = grid.map('limits');
    await map.setMany({ a: 1, b: 2 });
    await rejects(map.follow({ maxBytes: 3 }).waitSynced(), 'TableTooLarge', /maxBytes/);
    const { table, errors } = record(map, { maxEntries: 2 });
    await table.waitSynced();
    await map.set('c', 3);
    await waitFor(() => errors.length);
    same([table.error.name, table.stale, table.size], ['TableTooLarge', true, 2]);
  },

  async busyMap(grid) {
    const map = grid.map('busy');
    const table = map.follow();
    await times(8, async () => {
      while (table.stale) await map.add('count');
    });
  },

  async outage(grid) {
    const map = grid.map('outage');
    await map.set('setting', 1);
    const [me, table] = [map.keep('me', 'before', { ttl: 0.5 }), map.follow()];
    await Promise.all([me.waitUp(), table.waitSynced()]);
    const late = new zgrid.Grid(server.endpoint, { codec: 'json', timeout: 1 });
    let lateEntry;
    let lateTable;
    await server.whileFrozen(async () => {
      [lateEntry, lateTable] = [late.map('outage').keep('late', 1), late.map('outage').follow()];
      await rejects(lateTable.waitSynced({ timeout: 0.05 }), 'Timeout');
      await rejects(lateEntry.waitUp({ signal: AbortSignal.timeout(10) }), 'TimeoutError');
      same(await lateEntry.set(2), false);
      await waitFor(() => me.state === 'down' && table.stale);
      same(table.get('setting'), 1);
    });
    await Promise.all([me.waitUp(), table.waitSynced(), lateEntry.waitUp(), lateTable.waitSynced()]);
    await waitFor(() => table.get('late') === 2 && lateTable.get('me') === 'before');
    await late.close();
  },

  async newSnapshotAfterRestart(grid) {
    const map = grid.map('restart');
    await map.set('gone', 1);
    await map.keep('me', 1, { ttl: 1 }).waitUp();
    const { table, changes } = record(map);
    await table.waitSynced();
    await server.start();
    const fresh = await connect();
    await fresh.map('restart').set('new', 1);
    await waitFor(() => !table.has('gone') && table.has('new') && table.has('me') && !table.stale);
    same(changes.filter(([, key]) => key === 'gone'), [['put', 'gone', 1], ['delete', 'gone', undefined]]);
    await fresh.close();
  },

  async expiredCursor() {
    const small = await new Server().start('--set', 'memory.history=65536');
    const grid = await zgrid.connect(small.endpoint, { codec: 'text', timeout: 30 });
    const map = grid.map('m');
    await map.setMany({ same: 'a', large: 'a' });
    const states = [];
    const { table, changes } = record(map, { onState: (state) => states.push(state) });
    await table.waitSynced();
    while (!states.includes('stale')) await times(40, (at) => map.set('large', String(at).repeat(30000)));
    await map.set('large', 'last');
    await waitFor(() => table.get('large') === 'last' && !table.stale);
    same(changes.filter(([, key]) => key === 'same').length, 1);
    await grid.close();
  },
};

await runChecks('presence', checks);
