//  transactions: fences, increments, collections and fairness. Usage: transactions.js ZGRIDD [CHECK...]
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Closed, Fence, connect } from '../index.js';
import { S } from '../lib/errors.js';
import { rejects, runChecks, same, times } from './harness.js';

const checks = {
  async twoLeadersShareAQueue(grid, other) {
    const [first, second] = await times(2, (at) => grid.election(`leader ${at}`, { lease: 600 }));
    const { map, key, token } = JSON.parse(JSON.stringify(first.fence));
    const rebuilt = new Fence(map, key, token);
    const push = (fence) => other.transact((tx) => tx.queue('shared').push(1), { fence });
    for (const fence of [first.fence, second.fence, rebuilt]) await push(fence);
    await first.resign();
    assert.throws(() => first.fence, { name: 'LockLost' });
    await rejects(push(rebuilt), 'Fenced');
    await rejects(grid.transact(() => {}, { fence: rebuilt }), 'Fenced');
    await rejects(grid.commit({ delete: [{ map: 'default', key: 'shared' }], fence: rebuilt }), 'Fenced');
    same([await grid.commit({ fence: second.fence }), await grid.queue('shared').size()], [true, 3]);
  },

  async singleKeyCallsWithAFence(grid) {
    const lock = await grid.lock('single', { lease: 600 });
    const { fence } = lock;
    const [plain, fenced] = [grid.map('plain'), grid.map('fenced', { near: 60 })];
    const outcome = (call) => call.catch((fault) => fault.name);
    const calls = [['get', ['k']], ['has', ['k']], ['set', ['k', 1], { ifPresent: true }], ['set', ['k', 2], { ifAbsent: true }],
      ['set', ['k', 3], { ifAbsent: true }], ['set', ['k', 4], { ifPresent: true, ttl: 600 }], ['add', ['k', 2]], ['add', ['k', 0.5]],
      ['get', ['k']], ['has', ['k']], ['delete', ['k'], { version: 0 }], ['delete', ['k']], ['delete', ['k']],
      ['delete', ['k'], { version: 7 }], ['delete', ['k'], { version: 0 }], ['add', ['k', 1], { initial: 9, initialTtl: 600 }],
      ['set', ['k', 'text'], { keepTtl: true }], ['add', ['k', 1]], ['setMany', [{ k: 1, l: 2 }]], ['getMany', [['k', 'z']]]];
    for (const [method, values, options] of calls) {
      const run = async (map, more) => [method, options, await outcome(map[method](...values, { ...options, ...more })),
        await map.get('k'), await map.ttl('k') < Infinity];
      same(await run(fenced, { fence }), await run(plain));
    }
    same(new Set(await times(10, () => fenced.add('hot', 1, { fence }))).size, 10);
    for (const call of [() => fenced.pop('k', { fence }), () => fenced.replace('k', 5, { fence }), () => fenced.ttl('k', { fence }),
      async () => fenced.list('k', { fence }), () => grid.request('DEL', { map: 'fenced', key: 'k', fence })])
      await rejects(call, 'TypeError', /use a transaction/);
    await lock.release();
    for (const [method, values, options] of calls) await rejects(fenced[method](...values, { ...options, fence }), 'Fenced');
    same(await fenced.get('k'), 1);
    for (const parts of [['', 'k', 1], ['m', 5, 1], ['m', 'k', '1'], ['m', 'k']]) assert.throws(() => new Fence(...parts), TypeError);
    assert.throws(() => new Fence('m', 'k', 0), RangeError);
  },

  async laterCallsWaitForAFencedWrite(grid) {
    const { fence } = await grid.lock('order', { lease: 600 });
    const map = grid.map('order', { near: 600 });
    for (const [call, result, stored] of [[() => map.add('k', 2, { fence }), 3, 3], [() => map.delete('k', { fence }), true, undefined],
      [() => map.set('k', 5, { fence, ifPresent: true }), true, 5]]) {
      await map.set('k', 1);
      await map.get('k'); // This fills the near cache.
      same(await Promise.all([call(), map.get('k'), map.set('k', 9), grid.commit({ put: [{ map, key: 'k', value: 10 }] }), map.get('k')]),
        [result, stored, true, true, 10]);
    }
    same(await times(60, (at) => map.add('n', 1, at % 3 ? { fence } : {})), await times(60, (at) => at + 1));
  },

  async callsBehindAFencedWriteEndOnTimeoutAndClose({ configured }) {
    const grid = await connect(configured[0], { codec: 'json', timeout: 60 });
    const [map, fence, run] = [grid.map('stalled'), new Fence('locks', 'stalled', 1), grid.run.bind(grid)];
    let resume;
    const stall = new Promise((resolve) => {
      resume = resolve;
    });
    grid.run = (request) => (request.record[0] === 'PREVIEW' ? stall.then(() => run(request)) : run(request));
    const calls = times(2, () => rejects(map.add('k', 1, { fence }), 'Closed'));
    for (const options of [{}, { fence }]) await rejects(map.withTimeout(0.02).add('k', 1, options), 'Timeout');
    same(await map.add('another key'), 1);
    const [later, closing] = [map.add('k', 7), grid.close()];
    resume();
    await Promise.all([calls, closing]);
    same(await later, 7);
  },

  async blindWritesNeverConflict(grid, other) {
    let runs = 0;
    await times(40, (at) => (at % 2 ? grid : other).transact((tx) => {
      runs++;
      tx.map('game').sortedSet('scores').increment('ann', 2);
      tx.map('game').add('played');
    }));
    same([runs, await grid.map('game').get('played'), await grid.map('game').sortedSet('scores').score('ann')], [40, 40, 80]);
  },

  async heldCommitsAreCombined(grid) {
    const { machine } = grid.sockets;
    const { fence } = await grid.lock('combined', { lease: 600 });
    const { onDone } = machine;
    let requests = 0;
    machine.onDone = (request) => {
      if (request.record[0] === 'TRANSACT' && request.sentAt) requests++;
      onDone(request);
    };
    for (const [count, failing, expectedRequests] of [[300, -1, 3], [9, 4, 9]]) {
      const map = grid.map(`combined ${count}`, { near: 600 });
      same(await map.get('order 7'), undefined);
      requests = 0;
      const results = await times(count, (at) => grid.transact((tx) => {
        tx.map(map).set(`order ${at}`, at);
        tx.map(map).queue('jobs').push(at);
        return at;
      }, { fence: at === failing ? new Fence('locks', 'free', 1) : fence }).catch((fault) => fault.name));
      same(results, await times(count, (at) => (at === failing ? 'Fenced' : at)));
      same([await map.get('order 7'), await map.list('jobs').range(), requests], [7, results.filter(Number.isInteger), expectedRequests]);
    }
    const [map, key] = ['combined', 'seat'];
    same(await times(3, (at) => grid.commit(at ? { expect: [{ map, key, version: 0 }], put: [{ map, key, value: at }] }
      : { delete: [{ map, key }] })), [true, true, false]);
  },

  async fencedCallsKeepTheirOrder(grid) {
    const map = grid.map('fenced order');
    const options = { fence: (await grid.lock('fenced order', { lease: 600 })).fence };
    const [, deleted, , sum, , last] = await Promise.all([map.set('k', 1, options), map.delete('k', options), map.set('k', 2, options),
      map.add('k', 1, options), map.set('k', 10, options), map.get('k', options)]);
    same([deleted, sum, last], [true, 3, 10]);
  },

  async losersShareAReply(grid) {
    const [map, key] = ['losers', 'seat'];
    let requests = 0;
    grid.sockets.machine.onDone = (request) => { if (request.sentAt) requests++; };
    const book = (value) => grid.commit({ expect: [{ map, key, version: 0 }], put: [{ map, key, value }] });
    const [first, , second] = await Promise.all([times(3000, book), grid.commit({ delete: [{ map, key }] }), times(3, book)]);
    same([first, second, requests], [await times(3000, (at) => at === 0), [true, false, false], 5]);
  },

  //  One member is given up, as at its deadline, either before or after its batch is sent.
  async batchMemberIsGivenUp(grid) {
    const { machine } = grid.sockets;
    const ask = machine.ask.bind(machine);
    const flush = machine.flush.bind(machine);
    for (const [error, stored] of [['Timeout', [0, 1, 3]], ['Maybe', [0, 1, 2, 3]]]) {
      const commits = [];
      machine.ask = (request, now) => ask(commits[commits.length] = request, now);
      machine.flush = (now) => {
        if (error === 'Maybe') flush(now);
        if (commits[2]?.batch) machine.abandon(commits[2], now);
        flush(now);
      };
      const push = (at) => grid.transact((tx) => tx.map('given up').list(error).push(at)).catch((fault) => fault.name);
      same([await times(4, push), await grid.map('given up').list(error).range()], [[undefined, undefined, error, undefined], stored]);
    }
  },

  async readsSeeOwnWrites(grid) {
    const stored = grid.map('own');
    const contents = (map) => Promise.all([map.hash('h').getAll(), map.list('l').range(), map.setOf('s').values(),
      map.sortedSet('z').range(), map.get('n'), map.has('h'), map.has('gone')]);
    const expected = [new Map([['a', 2.5]]), ['x', 4], [2], [['b', 5]], 7.5, true, false];
    await Promise.all([stored.list('l').push(3), stored.list('gone').push(1)]);
    const ended = await grid.transact(async (tx) => {
      const map = tx.map(stored);
      const [hash, list, set, sorted] = [map.hash('h', { ttl: 600 }), map.list('l'), map.setOf('s'), map.sortedSet('z')];
      const results = [hash.setMany({ a: 1, b: 2 }), hash.set('a', 9, { ifAbsent: true }), hash.increment('a'), hash.increment('a', 0.5),
        hash.delete('b'), list.unshift(1, 2), list.push(9, 4, 5), list.remove(9), list.trim(0, 3), list.set(2, 'x'), list.push(),
        set.add(1, 2), set.delete(1), sorted.addMany([['a', 1], ['b', 2], ['c', 9]]), sorted.add('d', 0), sorted.increment('b', 3),
        sorted.delete('a'), sorted.deleteByScore(9, 9), map.add('n'), map.set('n', 5), map.add('n', 2.5), map.list('gone').clear()];
      same(new Set(results), new Set([undefined]));
      same(await Promise.all([list.shift(), list.shift(), sorted.popMin(), map.list('none').pop()]), [1, 2, ['d', 0], undefined]);
      await rejects(map.list('h').pop(), 'Refused', /WRONGTYPE/);
      same([await contents(map), await stored.has('h')], [expected, false]);
      return list;
    });
    same([await contents(stored), await grid.transact((tx) => contents(tx.map(stored)))], [expected, expected]);
    assert.ok(await stored.ttl('h') <= 600);
    assert.throws(() => ended.push(1), Closed);
  },

  async collectionReadsAreConditions(grid, other) {
    const map = grid.map('seats');
    await times(10, (at) => (at % 2 ? grid : other).transact(async (tx) => {
      const taken = tx.map('seats').setOf('taken');
      if (await taken.size() < 3) taken.add(at);
    }));
    let runs = 0;
    const sizes = await grid.transact(async (tx) => {
      const before = await tx.map(map).setOf('taken').size();
      if (!runs++) await map.setOf('taken').add('late');
      return [before, await tx.map(map).setOf('taken').size().catch(() => 'ignored')];
    });
    same([sizes, runs], [[4, 4], 2]);
  },

  async badWritesChangeNothing(grid) {
    const stored = grid.map('bad');
    await stored.setMany({ text: 'x', one: 1 });
    const cases = [['Refused', (map) => map.add('text')], ['Refused', (map) => map.add('one', 2n ** 63n - 1n)],
      ['Refused', (map) => map.list('text').push(1)], ['Refused', (map) => map.list('none').set(3, 1)],
      ['Refused', (map) => map.sortedSet('z').add('a', NaN)], ['TypeError', (map) => map.add('one', '1')],
      ['TypeError', (map) => map.hash('h', { fence: 1 })], ['TypeError', (map) => map.setOf('s').command('spop')],
      ['CodecError', (map) => map.setOf('s').add(undefined)]];
    for (const [error, write] of cases) {
      await rejects(grid.transact((tx) => {
        tx.map(stored).add('other');
        write(tx.map(stored));
      }), error);
    }
    same([await stored.size(), await stored.get('one')], [2, 1]);
  },

  //  The fast writers stop only after the slow transaction has committed, so without a claim it never would.
  async slowTransactionGetsItsTurn(grid, other) {
    for (const [name, rival] of [['one client', grid], ['two clients', other]]) {
      let [done, total] = [false, 1];
      const increment = (pause) => async (tx) => {
        const count = await tx.map(name).get('n') ?? 0;
        if (pause) await sleep(pause);
        tx.map(name).list('log').push(0);
        await tx.map(name).list('log').size();
        tx.map(name).set('n', count + 1);
      };
      const writers = [() => rival.transact(increment(0)), () => rival.transact(increment(0)),
        () => rival.transact((tx) => tx.map(name).add('n')), () => rival.map(name).add('n'),
        () => Promise.all([rival.map(name).add('n'), rival.map(name).list('log').push(0)])];
      await Promise.all([...writers.map(async (write) => {
        for (; !done; total++) await write();
      }), grid.transact(increment(200)).finally(() => {
        done = true;
      })]);
      same(await grid.map(name).get('n'), total);
    }
  },

  async claimsAreReleased(grid, other) {
    const run = grid.run.bind(grid);
    for (const [denied, conflicts] of [[false, 2], [true, 4]]) {
      const claims = [];
      let runs = 0;
      grid.run = async (request) => {
        const record = request.record[3]?.[1][0];
        if (record?.[1] !== 'CLAIM') return run(request);
        claims.push(record[5].release ? 'release' : 'claim');
        return denied ? Object.assign(request, { status: S.DENIED }) : run(request);
      };
      await rejects(grid.transact(async (tx) => {
        tx.map('claims').set('copy', await tx.map('claims').get('n') ?? 0);
        if (++runs > conflicts) throw new EvalError('from the program');
        await Promise.all([other.map('claims').add('n'), sleep(130)]);
      }), 'EvalError');
      same(claims, ['claim', 'release']);
    }
  },
};

await runChecks('transactions', checks);
