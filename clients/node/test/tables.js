//  tables: owned tables, claims, rows and whole commits against a server. Usage: tables.js ZGRIDD [CHECK...]
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import * as zgrid from '../index.js';
import { S } from '../lib/errors.js';
import { Owner } from '../lib/owner.js';
import { Server, rejects, runChecks, same, server, times, waitFor } from './harness.js';

function* numbered(count, value = 1) {
  for (let at = 0; at < count; at++) yield [`row${at}`, value];
}

const block = (milliseconds) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
const quiet = { onState() {} };

const checks = {
  async syncSeesEarlierWrites(grid, other) {
    const table = grid.map('sync').follow();
    let isBusy = true;
    const writers = times(4, async (at) => {
      while (isBusy) await other.map('sync').add(`noise${at}`);
    });
    for (let round = 0; round < 100; round++) {
      if (round === 50) isBusy = false;
      await other.map('sync').set(`key${round % 7}`, round);
      await table.sync();
      same(table.get(`key${round % 7}`), round);
    }
    await writers;
    await table.close();
    await rejects(table.sync(), 'Closed');
  },

  async callbackAwaitsSync(grid) {
    const map = grid.map('reentrant');
    let isDone = false;
    await map.setMany(numbered(20, 'x'.repeat(1e6))); // This is more than the backlog of callbacks holds.
    const table = map.follow({ async onCommit() {
      await table.sync();
      isDone = true;
    } });
    await waitFor(() => isDone);
  },

  async wholeTransactions(grid, other) {
    const [bank, totals] = [other.map('bank'), new Set()];
    await bank.setMany(numbered(8, 100));
    const addUp = () => totals.add([...table.values()].reduce((sum, value) => sum + value));
    const table = grid.map('bank').follow({ onChange: addUp, onCommit: addUp });
    await times(4, async (worker) => {
      for (let round = 0; round < 50; round++) await other.transact((tx) => {
        tx.map(bank).add(`row${(worker + round) % 8}`, -round);
        tx.map(bank).add(`row${(worker + round + 3) % 8}`, round);
      });
    });
    await table.sync();
    same([[...totals], new Map(table)], [[800], await bank.getMany(table.keys())]);
  },

  async claims(grid, other) {
    const [map, names] = [grid.map('ranks'), ['0', '1', '2', '3']];
    const ranks = await times(4, (at) => (at % 2 ? other : grid).map('ranks').claim(names, at));
    same(ranks.map(({ key }) => key).sort(), names);
    await rejects(map.claim(names, 5), 'NameTaken', /all 4 names/);
    await rejects(map.keep('0', 5, { ifFree: true }).waitUp(), 'NameTaken');
    await rejects(map.own('0', { ifFree: true }).set('a', 1), 'NameTaken');
    const [first] = ranks;
    await grid.transact((tx) => tx.map(map).set('work', 1), { fence: first.fence });
    await first.close();
    const next = await map.claim(names, 6);
    assert.ok(next.key === first.key && next.token > first.token);
    await rejects(map.set('work', 2, { fence: first.fence }), 'Fenced');
    same(await map.get('work', { fence: next.fence }), 1);
  },

  async claimAfterALapse(grid) {
    const rank = await grid.map('lapsed claim').claim(['0'], 1, { ttl: 0.2, ...quiet });
    const { fence, token } = rank;
    block(1000);
    await waitFor(() => rank.token > token);
    await rejects(grid.transact(() => {}, { fence }), 'Fenced');
  },

  async ownAndClose(grid, other) {
    const [mine, hash] = [grid.map('own').own('me'), other.map('own').hash('me')];
    await mine.waitUp();
    same([await other.map('own').has('me'), mine.key], [true, 'me']);
    const binary = Buffer.from([0xff]);
    same(await Promise.all([mine.update({ a: [1], é: 2, b: 3 }), mine.set(binary, 4), mine.delete('b')]), [true, true, true]);
    same([[...mine], mine.get(binary), mine.has('b'), [...mine.values()].length], [[['a', [1]], ['é', 2], [binary, 4]], 4, false, 3]);
    same([await hash.size(), await hash.get('é'), await hash.get(binary)], [3, 2, 4]);
    await assert.rejects(hash.set('a', 0), { status: S.WRONGTYPE });
    same([await mine.clear(), await hash.size(), mine.state], [true, 0, 'up']);
    await mine.close();
    same(await other.map('own').has('me'), false);
    await rejects(mine.set('a', 1), 'Closed');
  },

  async dismissal(grid, other) {
    const mine = grid.map('dismissal').own('me', quiet);
    await mine.set('a', 1);
    await other.map('dismissal').set('me', 'taken');
    await rejects(mine.set('a', 2), 'Replaced');
    await rejects(mine.load({}), 'Replaced');
    await mine.close();
    same(await other.map('dismissal').get('me'), 'taken');
  },

  async badInput(grid) {
    const map = grid.map('bad', { codec: 'text' });
    const mine = map.own('me');
    assert.throws(() => mine.fence, zgrid.Fenced);
    const tooBig = { name: 'Refused', status: S.TOOBIG, message: /load\(\)/ };
    await assert.rejects(mine.update(numbered(10001, 'x')), tooBig);
    await assert.rejects(mine.update(numbered(9, 'x'.repeat(1e6))), tooBig);
    await assert.rejects(mine.load({ small: 'x', large: 'x'.repeat(8 << 20) }), tooBig);
    await rejects(mine.update({ good: 'x', bad: 1 }), 'CodecError');
    for (const call of [mine.update('ab'), mine.update(['ab']), mine.update({}, { delete: 'ab' }), mine.set(1, 'x'), map.claim('ab', 'x')])
      await rejects(call, 'TypeError');
    await rejects(map.claim([], 'x'), 'RangeError');
    await mine.waitUp();
    same([mine.size, await mine.update(numbered(10000, 'x')), await map.hash('me').size()], [0, true, 10000]);
  },

  async laterWritesOverrideALoad(grid) {
    const map = grid.map('order');
    const mine = map.own('me');
    function* slowly(rows) {
      for (const row of rows) yield block(15) && row;
    }
    await Promise.all([mine.load(slowly(numbered(4))), mine.set('row3', 2), mine.delete('row2'), mine.load(numbered(1, 3))]);
    const wanted = new Map([['row0', 3], ['row1', 1], ['row3', 2]]);
    same([new Map(mine), await map.hash('me').getAll()], [wanted, wanted]);
    await Promise.all([mine.load(slowly(numbered(4))), mine.clear()]);
    same([mine.size, await map.hash('me').size()], [0, 0]);
  },

  async loweredLimit() {
    const small = await new Server().start('--set', 'limits.value_max=2000');
    const grid = await zgrid.connect(small.endpoint, { codec: 'text', timeout: 30 });
    const mine = grid.map('m').own('me', { onError() {} });
    same(await mine.update(numbered(20, 'x'.repeat(200))), true);
    await assert.rejects(mine.set('row0', 'x'.repeat(5000)), { status: S.TOOBIG, field: 'row0' });
    same([mine.size, await grid.map('m').hash('me').size()], [19, 19]);
    await grid.close();
  },

  async followRows(grid, other) {
    const [map, changes] = [other.map('rows'), []];
    await map.hash('config').setMany({ port: 1 });
    const table = grid.map('rows').follow({ rows: true, maxEntries: 2, onChange: (change) => changes.push(change) });
    const mine = map.own('me');
    await mine.waitUp();
    await table.sync();
    same([table.get('config').get('port'), table.get('config').owned, table.get('me').size, table.get('me').owned], [1, false, 0, true]);
    await mine.load(numbered(20000));
    await table.sync();
    same([table.get('me').size, table.get('me').loading], [20000, false]);
    changes.length = 0;
    await mine.set('row7', 2);
    await table.sync();
    await mine.close();
    await table.sync();
    same(changes[0], { kind: 'put', key: 'me', field: 'row7', value: 2, previous: 1 });
    same([changes.length, changes[1].kind, changes[1].previous.size], [2, 'delete', 20000]);
  },

  //  An empty reset frees memory, but followers must not take it for the whole table.
  async emptyResetOnFullServer(grid) {
    const owner = new Owner(grid.map('unsent'), 'me', quiet);
    await owner.keeper.background.close();
    const refuse = (status) => {
      const write = owner.nextWrite(true);
      owner.unsent(write);
      owner.postpone(write, { status });
    };
    const expectEmptyReset = (loading) => {
      const write = owner.nextWrite(true);
      same([write.rows, write.options.reset, write.options.loading], [[], true, loading]);
      owner.stored(write);
      owner.stored(owner.nextWrite(true));
    };
    for (const [status, loading] of [[S.NOMEM, undefined], [S.MAYBE, true]]) {
      owner.clear();
      owner.change(['a', '1'], {});
      refuse(status);
      if (status !== S.NOMEM) refuse(S.NOMEM);
      expectEmptyReset(loading);
    }
    owner.lapsed();
    refuse(S.NOMEM);
    expectEmptyReset(true);
  },

  async outageAndRestart(grid) {
    const map = grid.map('restart');
    const [mine, table] = [map.withTimeout(1).own('me', { ttl: 60, ...quiet }), map.follow({ rows: true, ...quiet })];
    await mine.load(numbered(3000));
    await mine.waitUp();
    await server.whileFrozen(async () => same(await mine.update({ late: 1 }, { delete: ['row0'] }), false));
    await mine.waitUp();
    await table.sync();
    same(new Map(table.get('me')), new Map(mine));
    await server.start();
    await mine.set('after', 1);
    await mine.waitUp();
    await table.sync();
    same([new Map(table.get('me')), mine.size], [new Map(mine), 3001]);
  },
};

await runChecks('tables', checks);
