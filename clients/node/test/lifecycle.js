//  lifecycle: what a service needs from start to shutdown: queues in transactions, collections, ordering and a clean close.
//  Usage: lifecycle.js ZGRIDD [CHECK...]
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import * as zgrid from '../index.js';
import { EMPTY, connect, rejects, runChecks, same, sent, server, times } from './harness.js';

async function collect(iterable) {
  const items = [];
  for await (const item of iterable) items.push(item);
  return items;
}

//  Each step is a method, its arguments and its result.
async function play(collection, steps) {
  for (const [method, values, wanted] of steps) same([method, await collection[method](...values)], [method, wanted]);
}

const checks = {
  async orderAndEmail(grid) {
    const leader = await grid.election('shop');
    const place = (tx) => {
      tx.map('orders').set('17', { total: 5 });
      tx.queue('emails').push('17');
    };
    await grid.transact(place, { fence: leader.token });
    await rejects(grid.transact(place, { fence: leader.token - 1 }), 'Fenced');
    await rejects(grid.commit({ delete: [{ map: 'orders', key: '17' }], fence: 1 }), 'Fenced');
    const jobs = grid.queue('emails', { maxAttempts: 5 });
    await jobs.pushAfter(3600, 'reminder');
    for await (const job of jobs) {
      same([await grid.map('orders').get(job.value), job.attempts, await job.release({ delay: 300 })], [{ total: 5 }, 1, true]);
      await jobs.close();
    }
    same(await jobs.stats(), { ...EMPTY, delayed: 2 });
    const scores = grid.map('game').sortedSet('scores');
    await scores.add('ann', 42);
    same(await scores.range(0, 9, { reverse: true }), [['ann', 42]]);
  },

  async deadLetters(grid) {
    for (const name of ['failing', '{tag}failing', 'fail{ing']) {
      const jobs = grid.queue(name, { maxAttempts: 2 });
      await jobs.pushAfter(0.01, 'bad');
      for (const attempts of [1, 2]) {
        const job = await jobs.take();
        same([job.attempts, await job.release({ delay: 0.01 })], [attempts, true]);
      }
      same([await jobs.stats(), (await jobs.dead.take()).value], [{ ...EMPTY, dead: 1 }, 'bad']);
    }
    assert.throws(() => grid.queue('a}').dead, TypeError);
    assert.throws(() => grid.queue('a', { maxAttempts: 0 }), RangeError);
    await rejects(grid.queue('a').pushAfter(-1, 'job'), 'RangeError');
    await rejects(grid.queue('a').release('00000000000000a1', 30), 'TypeError');
  },

  async exactlyOnce(grid) {
    const work = grid.map('work');
    const jobs = work.queue('jobs');
    await grid.transact((tx) => {
      tx.map(work).queue('jobs').push(...Array(20).fill(1));
      tx.queue(jobs).pushAfter(3600, 1);
    });
    const count = (job) => grid.transact(async (tx) => {
      tx.map(work).set('sum', (await tx.map(work).get('sum') ?? 0) + job.value);
      tx.ack(job);
    });
    const lost = await jobs.take();
    await lost.release();
    await rejects(count(lost), 'LeaseLost');
    await times(20, async () => {
      const job = await jobs.take();
      await count(job);
      same([await job.ack(), await job.release()], [true, false]);
      await rejects(count(job), 'LeaseLost');
    });
    same([await lost.ack(), await work.get('sum'), await jobs.stats()], [false, 20, { ...EMPTY, delayed: 1 }]);
  },

  async endlessConflicts(grid) {
    const map = grid.map('conflicts');
    const attempt = () => grid.transact(async (tx) => {
      tx.map(map).set('copy', await tx.map(map).get('n') ?? 0);
      await map.add('n');
    }, { timeout: 0.3 });
    //  If the machine stalls at the deadline, the function itself times out, which says nothing about conflicts.
    const repeatIfStalled = (left) => attempt().catch((error) => (
      left && /did not finish in time/.test(error.message) ? repeatIfStalled(left - 1) : Promise.reject(error)));
    await rejects(repeatIfStalled(10), 'Conflict');
  },

  async collections(grid) {
    const map = grid.map('typed');
    await play(map.hash('hash'), [['set', ['a', [1]], true], ['set', ['a', 2, { ifAbsent: true }], false], ['get', ['a'], [1]],
      ['get', ['z'], undefined], ['setMany', [{ b: null, c: 3 }], 2], ['getMany', [['b', 'z']], new Map([['b', null]])],
      ['increment', ['c'], 4], ['increment', ['c', 0.5], 4.5], ['delete', ['a', 'b'], 2], ['has', ['a'], false],
      ['keys', [], ['c']], ['values', [], [4.5]], ['getAll', [], new Map([['c', 4.5]])], ['size', [], 1],
      ['command', ['hstrlen', 'c'], 3], ['delete', [], 0], ['clear', [], true]]);
    await play(map.list('list'), [['push', [3, 4, 4, 5], 4], ['unshift', [1, 2], 6], ['remove', [4, 1], 1], ['at', [-1], 5],
      ['set', [2, 'x'], undefined], ['range', [], [1, 2, 'x', 4, 5]], ['indexOf', ['x'], 2], ['indexOf', [9], -1],
      ['trim', [0, 1], undefined], ['shift', [], 1], ['pop', [], 2], ['pop', [], undefined], ['size', [], 0]]);
    await play(map.setOf('set'), [['add', [1, '1', 1], 2], ['delete', ['1'], 1], ['has', [1], true], ['size', [], 1],
      ['hasMany', [[1, 2]], [true, false]], ['values', [], [1]], ['sample', [5], [1]], ['pop', [], 1], ['pop', [], undefined]]);
    await play(map.sortedSet('sorted'), [['addMany', [[['a', 1], ['b', 2], ['c', 3], ['d', Infinity]]], 4],
      ['add', ['a', 9, { ifAbsent: true }], false], ['increment', ['a', 0.5], 1.5], ['score', ['z'], undefined],
      ['rank', ['a', { reverse: true }], 3], ['count', [-Infinity, 2], 2], ['size', [], 4], ['score', ['b'], 2],
      ['rangeByScore', [0, 3, { reverse: true, offset: 1, limit: 1 }], [['b', 2]]], ['popMax', [], ['d', Infinity]],
      ['popMin', [], ['a', 1.5]], ['delete', ['b'], 1], ['deleteByScore', [3, 3], 1], ['popMin', [], undefined]]);

    const numbers = [...Array(600).keys()];
    const pairs = new Map(numbers.map((number) => [`n${number}`, number]));
    const [hash, list, set, sorted] = [map.hash('hash'), map.list('list'), map.setOf('set'), map.sortedSet('sorted')];
    await Promise.all([hash.setMany(pairs), list.push(...numbers), set.add(...numbers), sorted.addMany(pairs)]);
    same([new Map(await collect(hash)), await collect(list), new Set(await collect(set)), new Map(await collect(sorted))],
      [pairs, numbers, new Set(numbers), pairs]);
    await rejects(map.list('hash').push(1), 'Refused');
    await rejects(sorted.add('a', NaN), 'Refused');
    await rejects(list.set(600, 1), 'Conflict');
    await map.list('guarded', { ttl: 100, fence: 7 }).push(1);
    await rejects(map.list('guarded', { fence: 6 }).pop(), 'Fenced');
    assert.ok(await map.ttl('guarded') <= 100);
  },

  async ordering(grid) {
    const map = grid.map('ordered');
    await times(200, async (at) => {
      const key = `key ${at % 7}`;
      const put = [{ map, key, value: -at - 1 }, { map, key: `other ${at % 3}`, value: 0 }];
      same(await Promise.all([map.set(key, at), map.get(key), grid.commit({ put }), map.get(key)]), [true, at, true, -at - 1]);
    });
  },

  //  The first reply to each read is lost.
  async retriedReadKeepsItsPlace(grid) {
    const map = grid.map('retried');
    const { machine } = grid.sockets;
    const finish = machine.finish.bind(machine);
    machine.finish = (request, ...reply) => (
      request.record[0] === 'GET' && !request.losses ? machine.lost(request) : finish(request, ...reply));
    await map.set('{a}k', 0);
    const calls = [map.get('{a}k'), map.add('{a}k'), map.get('{a}k'), map.get('{a}k'), map.add('{a}k'), map.add('{a}other')];
    assert.ok(machine.unfinished.at(-1).link, 'a write to another key must not wait');
    same(await Promise.all(calls), [0, 1, 1, 1, 2, 1]);
  },

  async close(grid, other) {
    const jobs = grid.queue('closing', { lease: 600 });
    const [leader] = await Promise.all([grid.election('closing', { lease: 600 }), grid.lock('plain', { lease: 600 }),
      grid.lock('renewing', { lease: 600, renew: true }), jobs.push('seen', 'unseen')]);
    const { receipt } = await jobs.take();
    const waits = [jobs.take(), grid.lock('granted late'), grid.lock('plain')].map((call) => rejects(call, 'Closed'));
    await sent();
    const writes = times(2000, () => grid.map('closing').add('n'));
    await Promise.all([grid.close(), writes, ...waits, rejects(grid.map('closing').add('n'), 'Closed')]);
    same([leader.lost.aborted, await other.leader('closing'), await other.map('closing').get('n')], [true, undefined, 2000]);
    await other.election('closing', { wait: 0 });
    for (const name of ['renewing', 'granted late']) await other.lock(name, { wait: 0 });
    await rejects(other.lock('plain', { wait: 0 }), 'Locked');
    const job = await other.queue('closing').take({ timeout: 0 });
    same([job.value, job.attempts, await other.queue('closing').ack(receipt)], ['unseen', 1, true]);
  },

  //  The signal is aborted at each step of a call, both while its request is in flight and just after the reply.
  async cancel(grid, other) {
    const run = grid.sockets.run.bind(grid.sockets);
    for (const op of ['TAKE', 'LOCK', 'PUT']) {
      for (const answered of [false, true]) {
        const controller = new AbortController();
        const options = { lease: 600, signal: controller.signal };
        grid.sockets.run = (request) => {
          const reply = run(request);
          if (request.record[0] === op) (answered ? reply : sent()).then(() => controller.abort());
          return reply;
        };
        await grid.queue('cancel').push(1);
        await rejects(op === 'TAKE' ? grid.queue('cancel').take(options) : grid.election('cancel', options), 'AbortError');
        same((await other.queue('cancel').take()).attempts, 1);
        await other.election('cancel', () => {});
      }
    }
  },

  async sharedLoads(grid) {
    const cache = grid.map('cache');
    let calls = 0;
    const failing = () => Promise.reject(new EvalError(`call ${++calls}`));
    await times(500, () => rejects(cache.getOrLoad('key', failing), 'EvalError'));
    same(await times(500, () => cache.getOrLoad('key', () => ++calls)), Array(500).fill(2));
    await rejects(cache.getOrLoad('slow', () => new Promise(() => {}), { timeout: 0.2 }), 'Timeout');
    same(await cache.getOrLoad('fast', () => 1), 1);
  },

  async deleteDuringLoad(grid, other) {
    const cache = grid.map('cache');
    const stale = (key) => other.map('cache').delete(key).then(() => 'stale');
    same([await cache.getOrLoad('deleted', stale), await cache.has('deleted')], ['stale', false]);
    let later;
    await cache.getOrLoad('deleted', (key) => stale(key).finally(() => {
      later = cache.getOrLoad(key, () => 'fresh');
    }));
    same(await later, 'fresh');
  },

  async surplusArguments(grid) {
    const settings = { codec: 'json', timeout: 30, ttl: 100 };
    const users = grid.map('surplus', settings);
    const lock = await users.lock('ann', { map: 'ignored' });
    const options = { ...settings, fence: lock.token };
    await users.setMany({ ann: 1, bob: 2, eve: 3 }, { fence: undefined });
    same(await Promise.all(['ann', 'bob'].map(users.get, users)), [1, 2]);
    same(await Promise.all(['eve', 'bob'].map(users.delete, users)), [true, true]);
    same([await users.set('ann', 2, options), await users.get('ann', options), await users.delete('ann', options)], [true, 2, true]);
    for (const call of [users.delete('ann', 3), users.get('ann', lock.token), users.touch('ann', 60), users.clear(options),
      users.set('ann', 1, { version: 3 }), users.set('ann', 1, { codec: 'text' }), grid.lock('ann', { ttl: 5 })])
      await rejects(call, 'TypeError');
    await lock.release();
    const stale = { fence: lock.token };
    same(stale, { fence: undefined });
    for (const call of [users.set('ann', 1, stale), users.delete('ann', stale), grid.transact(() => {}, stale),
      grid.request('DEL', { map: 'surplus', key: 'ann', ...stale })]) await rejects(call, 'LockLost');
    assert.ok(await users.set('ann', 1, { ttl: 5 }));
  },

  async shortCursors(grid) {
    const map = grid.map('busy');
    const changes = await map.watch();
    await times(4000, (at) => map.set(`key ${at}`, at));
    for (let count = 0; count < 4000; count++) assert.ok(await changes.poll() && changes.cursor.length < 8192);
  },

  async outage(grid) {
    const brief = await connect(2);
    await brief.election('outage');
    await server.whileFrozen(async () => {
      const start = performance.now();
      const calls = [grid.transact((tx) => tx.map('m').get('k'), { timeout: 0.3 }), brief.map('m').set('k', 1),
        grid.transact(() => new Promise(() => {}), { timeout: 0.3 }), grid.map('m').getOrLoad('k', () => 1, { timeout: 0.3 })];
      await Promise.all([...calls.map((call) => assert.rejects(call, zgrid.ZgridError)), brief.close()]);
      assert.ok(performance.now() - start < 15000);
    });
  },

  async restart(grid, other) {
    const [changes, leaders] = [await grid.map('m').watch(), await grid.observe('restart')];
    await leaders.next();
    await server.start();
    await assert.rejects(changes.next(), (fault) => fault instanceof zgrid.CursorExpired && fault instanceof zgrid.InvalidCursor);
    await assert.rejects(grid.map('m').watch({ cursor: 'garbled' }), (fault) => !(fault instanceof zgrid.CursorExpired));
    await other.election('restart', { identity: 'new' });
    same((await leaders.next()).value.identity, 'new');
  },
};

await runChecks('lifecycle', checks);
