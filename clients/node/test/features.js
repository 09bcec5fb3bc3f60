//  features: watches, transactions, renewing locks, elections, loaders and queues.
//
//  Usage: features.js URL OTHER_URL, as started by tests/system/check_client_features.py. The checks use separate maps and
//  run in concurrent groups, because most of them wait for leases.
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import * as zgrid from '../index.js';

const [SERVER, OTHER_SERVER] = process.argv.slice(2);
const connect = (options) => zgrid.connect(SERVER, { codec: 'json', ...options });
const same = assert.deepEqual;
const rejects = (promise, name, message = /./) => assert.rejects(promise, { name, message });
const next = async (iterator) => (await iterator.next()).value;
const lostOf = (lock) => lock.lost.aborted || once(lock.lost, 'abort');
const times = (count, start) => Promise.all(Array.from({ length: count }, start));
const waits = (grid) => [...grid.sockets.machine.polls.values()].filter(({ record, sentAt }) => record[0] === 'WAIT' && sentAt).length;

function fail() {
  throw new EvalError('from the program');
}

async function waitFor(condition) {
  while (!condition()) await sleep(10);
}

//  From now on, the client's requests and their replies vanish, but its connections stay open.
function cutOff(grid) {
  for (const { machine } of [grid.sockets, grid.channel]) {
    Object.defineProperty(machine, 'sends', { get: () => [], set() {} });
    machine.receive = () => {};
  }
}

//  Holds back the client's replies until the returned function is called. Its requests still reach the server.
async function holdReplies(grid) {
  await waitFor(() => grid.channel.machine.router);
  const [held, both] = [[], [grid.sockets, grid.channel.sockets]];
  for (const sockets of both) sockets.machine.receive = (link, data) => held.push([sockets, link, link.transport, data]);
  return () => {
    for (const sockets of both) delete sockets.machine.receive;
    for (const [sockets, link, transport, data] of held)
      if (link.transport === transport) sockets.machine.receive(link, data, performance.now());
    for (const sockets of both) sockets.act();
  };
}

const checks = {
  async exports() {
    same(createRequire(import.meta.url)('../index.cjs'), { ...zgrid });
  },

  async watch(grid) {
    const users = grid.map('js users');
    await users.setMany({ 'eu:ann': 1, 'eu:bob': 2, 'us:eve': 3 });
    const seen = [];
    let saved;
    let changes = await users.watch({ prefix: 'eu:', snapshot: true });
    for await (const { kind, key, value } of changes) {
      seen.push([kind, key, value]);
      saved = changes.cursor;
      if (seen.length === 2) await users.deleteMany(['us:eve', 'eu:ann']);
      if (seen.length === 3) break;
    }
    same(seen.sort(), [['delete', 'eu:ann', undefined], ['put', 'eu:ann', 1], ['put', 'eu:bob', 2]]);
    await rejects(changes.poll(0), 'Closed');

    await users.set('eu:cy', 5, { ttl: 0.2 });
    changes = await users.watch({ cursor: saved });
    const [put, expired] = [await changes.poll(), await changes.poll()];
    same([put.value, put.ttl <= 0.2, expired.kind, expired.key, changes.inSnapshot], [5, true, 'expire', 'eu:cy', false]);
    same([await changes.poll(0), await changes.poll(0.05)], [undefined, undefined]);
    await grid.map(users.name, { codec: 'text' }).set('eu:bad', 'not JSON');
    await users.set('eu:bad', 6);
    await rejects(changes.next(), 'CodecError');
    same((await next(changes)).value, 6);
    const waiting = changes.next();
    await changes.close();
    same(await waiting, { value: undefined, done: true });
  },

  async closedWatch() {
    const grid = await zgrid.connect(OTHER_SERVER, { timeout: 60 }); // The cluster's user may not monitor
    const table = () => grid.request('STATS', { value: 'watchers' });
    const isListed = async () => (await table()).value.rows.some(({ map }) => map === 'js closed');
    const changes = await grid.map('js closed').watch();
    same(await isListed(), true);
    await changes.close();
    while (await isListed()) await sleep(10);
    await grid.close();
  },

  async badWatches(grid) {
    const users = grid.map('js bad watches');
    const other = await zgrid.connect(OTHER_SERVER, { timeout: 60 });
    const { cursor } = await other.map(users.name).watch();
    await other.close();
    await rejects(users.watch({ cursor }), 'InvalidCursor', /CLUSTER_MISMATCH/);
    await rejects(users.watch({ cursor: 'garbled' }), 'InvalidCursor', /MALFORMED/);
    await rejects(grid.map('loose').watch(), 'Refused', /NOT_IN_AP_MODE/);
    for (const options of ['ann', { key: 'a', prefix: 'b' }, { cursor: 5 }]) await rejects(users.watch(options), 'TypeError');
  },

  //  It uses the other server, because filling the history would disturb the other checks.
  async expiredCursor() {
    const other = await zgrid.connect(OTHER_SERVER, { timeout: 60 });
    const flood = other.map('js flood');
    const [changes, leaders] = [await flood.watch(), await other.observe('{a}', { map: flood.name })];
    same(await next(leaders), undefined);
    for (const leader of ['5 missed', '7 current']) await flood.set('{a}', leader);
    for (let count = 0; count < 70; count++) await flood.set('{a} filler', Buffer.alloc(1 << 20));
    await rejects(changes.next(), 'CursorExpired', /snapshot/);
    same(await next(leaders), { token: 7, identity: 'current' });
    await other.close();
  },

  async transactions(grid) {
    const bank = grid.map('js accounts', { near: 60 });
    await bank.setMany({ ann: 100, bob: 0 });
    same(await bank.get('ann'), 100);
    async function transfer(tx) {
      const accounts = tx.map('js accounts');
      accounts.set('ann', await accounts.get('ann') - 3);
      accounts.set('bob', await accounts.get('bob') + 3);
    }
    await grid.transact(transfer);
    same(await bank.get('ann'), 97);
    const [found] = await Promise.all([grid.transact((tx) => tx.map(bank).getMany(['ann', 'bob', 'eve'])),
      times(9, () => grid.transact(transfer))]);
    same([found.size, found.get('ann') + found.get('bob'), await bank.get('bob')], [2, 100, 30]);

    const ended = await grid.transact(async (tx) => {
      const accounts = tx.map(bank);
      accounts.delete('bob');
      accounts.set('eve', 1, { ttl: 1000 });
      accounts.set('eve', 2, { keepTtl: true });
      same([await accounts.has('bob'), await accounts.get('eve')], [false, 2]);
      return accounts;
    });
    assert.throws(() => ended.set('late', 1), zgrid.Closed);
    assert.ok(!await bank.has('bob') && await bank.ttl('eve') < Infinity);

    const unchanged = { map: bank, key: 'ann', version: (await bank.entry('ann')).version };
    const ifAbsent = (key) => grid.commit({ expect: [unchanged, { map: bank, key, version: 0 }],
      put: [{ map: 'js audit', key: 'last', value: key }], delete: [{ map: bank, key: 'eve' }] });
    same([await ifAbsent('eve'), await bank.has('eve'), await ifAbsent('bob'), await bank.has('eve')], [false, true, true, false]);
    same(await grid.map('js audit').get('last'), 'bob');
  },

  async badTransactions(grid) {
    const map = grid.map('js bad transactions');
    await rejects(grid.transact((tx) => fail(tx.map(map).set('a', 1))), 'EvalError');
    const put = Array.from({ length: 10001 }, (_, number) => ({ map, key: String(number), value: 1 }));
    await rejects(grid.commit({ put }), 'Refused', /TOOBIG/);
    await rejects(grid.commit({ put: [put[0], { ...put[0], map: 'loose' }] }), 'Refused', /NOT_IN_AP_MODE/);
    await rejects(grid.commit({ expect: [{ map, key: 'a' }], put: [put[0]] }), 'TypeError', /version/);
    await map.add('n');
    await rejects(grid.transact(async (tx) => {
      tx.map(map).set('a', await tx.map(map).get('n') ?? 0);
      await map.add('n');
    }, { timeout: 2 }), /Conflict|Timeout|Maybe/); // On a slow machine, the deadline interrupts an attempt.
    same(await map.size(), 1);
  },

  async election(grid) {
    const jobs = grid.map('js jobs');
    const leaders = await grid.observe('js');
    same([await leaders.next(), await grid.leader('js')], [{ value: undefined, done: false }, undefined]);
    const first = await grid.election('js', async (leader) => {
      await jobs.set('next', 'backup', { fence: leader.token });
      same(await next(leaders), { token: leader.token, identity: leader.identity });
      same(await grid.map('elections', { codec: 'text' }).get('js'), `${leader.token} ${leader.identity}`);
      await rejects(grid.election('js', { wait: 0 }), 'Locked');
      await rejects(grid.election('js', { signal: AbortSignal.timeout(20) }), 'TimeoutError');
      return leader.token;
    });
    same(await next(leaders), undefined);
    const leader = await grid.election('js', { identity: 'second one', lease: 3 });
    const second = { token: leader.token, identity: 'second one' };
    let seen;
    while (seen?.token !== second.token) seen = await next(leaders);
    await grid.map('elections').delete('js');
    same([await next(leaders), await next(leaders)], [undefined, second]); // A renewal restores the entry.
    await jobs.get('next', { fence: leader.token });
    await rejects(jobs.set('next', 'late', { fence: first }), 'Fenced');
    await leader.resign();
    assert.ok(!leader.lost.aborted);
  },

  async renewal(grid) {
    const options = { lease: 3, renew: true };
    await grid.lock('js renewed', options, () => rejects(grid.lock('js renewed', { wait: 3.5 }), 'Locked'));
    let lock = await grid.lock('js renewed', options);
    await grid.request('UNLOCK', { map: 'locks', key: 'js renewed', value: lock.token });
    await lostOf(lock);
    await rejects(lock.release(), 'LockLost');
    lock = await grid.lock('js renewed', options);
    await grid.close();
    assert.ok(lock.lost.reason instanceof zgrid.LockLost);
  },

  async slowRenewal(grid) {
    const lock = await grid.lock('js slow', { lease: 9, renew: true });
    const deliver = await holdReplies(grid);
    await Promise.all([lock.extend(lock.token), sleep(3300).then(deliver)]); // More than a third of the lease
    await lock.release();
  },

  //  A holder that is told of the loss has the rest of its lease to stop, unless it releases the lock earlier.
  async lostLock(grid) {
    const lock = await grid.lock('js lost', { lease: 3, renew: true });
    const unlocks = () => grid.sockets.machine.unfinished.filter(({ record }) => record[0] === 'UNLOCK').length;
    const deliver = await holdReplies(grid);
    await lostOf(lock);
    same(unlocks(), 0);
    await rejects(lock.release(), 'LockLost');
    same(unlocks(), 1);
    deliver();
  },

  async holderCutOff(grid) {
    const states = [];
    const holder = await connect({ onState: (state) => fail(states.push(state)) });
    const { lost, token } = await holder.election('js cut', { lease: 4 });
    cutOff(holder);
    await grid.election('js cut', { lease: 3 }, (leader) => { // This one has waited for longer than its own lease.
      assert.ok(lost.aborted && !leader.lost.aborted && leader.token > token);
    });
    await rejects(holder.map('js cut').withTimeout(0.05).get('key'), /Timeout|Unavailable/);
    await holder.close();
    same([states[0], ...states.slice(-2)], ['connected', 'disconnected', 'closed']);
  },

  async loader(grid) {
    const other = await connect();
    const cache = grid.map('js pages');
    let calls = 0;
    async function render(key) {
      calls++;
      await waitFor(() => grid.loads.size && other.loads.size);
      return `<${key}>`;
    }
    const pages = await times(20, (_, at) => (at % 2 ? cache : other.map(cache.name)).getOrLoad('home', render, { ttl: 60 }));
    await other.close();
    same([new Set(pages), calls, await cache.ttl('home') <= 60], [new Set(['<home>']), 1, true]);
    await rejects(cache.getOrLoad('about', fail), 'EvalError');
    const loaded = await cache.getOrLoad('about', () => null);
    same([loaded, await cache.getOrLoad('about', fail)], [null, null]);
    same(await cache.getOrLoad('raced', () => cache.set('raced', 'newer')), 'newer');
    await cache.lock('zgrid.load:slow', () => rejects(cache.getOrLoad('slow', fail, { timeout: 2 }), 'Timeout', /still loading/));
  },

  async loaderDies(grid) {
    const program = `require('../index.cjs').connect(process.argv[1])
      .then((grid) => grid.map('js dying').getOrLoad('key', () => process.exit(7)))`;
    const child = spawn(process.execPath, ['-e', program, SERVER], { cwd: new URL('.', import.meta.url), stdio: 'ignore' });
    same(await once(child, 'exit'), [7, null]);
    same(await grid.map('js dying').getOrLoad('key', () => 'mine'), 'mine');
  },

  async queue(grid) {
    const jobs = grid.queue('js emails', { lease: 600 });
    same([await jobs.take({ timeout: 0 }), await jobs.take({ timeout: 0.05 }), await jobs.push()], [undefined, undefined, 0]);
    same([await jobs.push({ to: 'ann' }, null), await jobs.size()], [2, 2]);
    same((await grid.request('QUERY', { map: 'default', key: 'js emails', value: ['LLEN'] })).value, 2);
    const first = await jobs.take();
    same([first.value, await jobs.size()], [{ to: 'ann' }, 1]);
    same([await first.extend(), await first.release(), await first.ack()], [true, true, false]);
    const seen = [];
    for await (const job of jobs) {
      if (seen.push(job.value) === 2) await jobs.close();
      same([await job.ack(), await job.release()], [true, false]);
    }
    same([seen, await jobs.size()], [[{ to: 'ann' }, null], 0]);
    await rejects(jobs.take(), 'Closed', /queue/);
    const key = Buffer.from('js emails');
    const named = grid.queue(key);
    key.fill(0); // The program reuses its buffer.
    same([await named.push(1), await jobs.size()], [1, 1]);
  },

  //  The other client's transactions lock the queue now and then, so the primary rejects some of the pushes.
  async pipelinedPushes(grid) {
    const other = await connect();
    const jobs = grid.queue('js pipelined');
    const lockQueue = (tx) => {
      tx.queue('js pipelined').push(0);
      for (const key of ['x', 'y']) tx.map('js pipelined').set(key, 1);
    };
    for (let round = 0; round < 10; round++) {
      const locking = other.transact(lockQueue);
      const pushes = [];
      for (let count = 0; count < 30; count++) {
        pushes.push(jobs.push(count));
        await sleep(1);
      }
      const [lengths] = await Promise.all([Promise.all(pushes), locking]);
      same(lengths, [...lengths].sort((one, another) => one - another));
    }
    await other.close();
    const loose = grid.map('loose'); // An AP map has no sessions, but must accept a pipeline too.
    same(await Promise.all([loose.set('js', 1), loose.set('js', 2), loose.get('js')]), [true, true, 2]);
  },

  async leases(grid) {
    const jobs = grid.map('js leases').queue('jobs', { lease: 600 });
    await jobs.push('slow');
    const [first, second] = [await jobs.take({ lease: 0.05 }), await jobs.take()];
    same([second.value, await first.ack(), await first.extend(), await first.release()], ['slow', false, false, false]);
    assert.ok(await second.extend(0.05));
    const { receipt } = await jobs.take();
    const other = await connect();
    const remote = other.map('js leases').withTimeout(60).queue('jobs');
    same([await remote.extend(receipt, 600), await remote.take({ timeout: 0 }), await remote.ack(receipt)], [true, undefined, true]);
    await other.close();
    assert.ok(!await jobs.ack(receipt));
  },

  async waitingTake(grid) {
    const map = grid.map('js waiting');
    const jobs = map.queue('jobs');
    const takers = times(2, () => jobs.take());
    await waitFor(() => waits(grid) === 2);
    await jobs.push(1, 2);
    same((await takers).map((job) => job.value).sort(), [1, 2]);
    const controller = new AbortController();
    const endings = [[() => controller.abort(), 'AbortError', controller.signal], [(queue) => queue.close(), 'Closed'],
      [() => grid.close(), 'Closed']];
    for (const [end, error, signal] of endings) {
      const empty = map.queue('empty');
      const ended = rejects(empty.take({ signal }), error);
      await waitFor(() => waits(grid));
      await Promise.all([end(empty), ended]);
    }
  },

  async badQueues(grid) {
    const map = grid.map('js bad queues');
    const jobs = map.queue('jobs');
    await map.set('text', 1);
    await grid.map(map.name, { codec: 'text' }).queue('jobs').push('not JSON');
    const job = await jobs.take({ lease: 600 });
    assert.throws(() => job.value, zgrid.CodecError);
    assert.ok(await job.ack());
    await rejects(map.queue('text').take(), 'Refused', /WRONGTYPE/);
    await rejects(map.queue('text').push(1), 'Refused', /WRONGTYPE/);
    await rejects(grid.map('loose').queue('jobs').take(), 'Refused', /NOT_IN_AP_MODE/);
    await rejects(jobs.ack('garbled'), 'Refused', /MALFORMED/);
    await rejects(jobs.push(1, undefined), 'CodecError');
    await rejects(jobs.ack(job), 'TypeError', /receipt/);
    await rejects(jobs.take({ wait: 1 }), 'TypeError', /unknown option/);
    await rejects(job.extend(0), 'RangeError');
    for (const options of [{ lease: 0 }, { timeout: -1 }]) await rejects(jobs.take(options), 'RangeError');
    same(await jobs.size(), 0);
  },

  async collections(grid) {
    const map = grid.map('js collections', { near: 60 });
    await map.set('text', 1);
    const changes = await map.watch({ key: 'jobs' });
    same(await map.get('jobs'), undefined);
    await map.queue('jobs').push(1);
    const entries = {};
    for await (const [key, value] of map) entries[key] = value;
    same(entries, { text: 1, jobs: undefined });
    await rejects(map.get('jobs'), 'Refused', /WRONGTYPE/);
    await map.delete('jobs');
    same([await next(changes), await next(changes)].map(({ kind, value }) => [kind, value]),
      [['collection', 'list'], ['delete', undefined]]);
  },

  async counters(grid) {
    const hits = grid.map('js hits', { ttl: 5000 }).withTimeout(60);
    same([await hits.add('a', 1, { initialTtl: 100 }), await hits.add('a', 1, { initialTtl: 1000 })], [1, 2]);
    assert.ok(await hits.ttl('a') <= 100);
    await rejects(hits.add('a', 1, { ttl: 1, initialTtl: 1 }), 'TypeError');
    assert.throws(() => hits.withTimeout(0), RangeError);
  },
};

//  Counts in two keys and watches one of them, and workers wait for jobs, while the client's member is killed.
async function failover(grid) {
  const counters = grid.map('js failover');
  await counters.setMany({ a: 0, b: 0 });
  const changes = await counters.watch({ key: 'a' });
  const values = [];
  let [total, killed] = [0, false];
  async function watch() {
    for await (const { kind, value } of changes) {
      if (kind === 'delete') break;
      values.push(value);
    }
  }
  async function increment(tx) {
    for (const [key, value] of await tx.map(counters).getMany(['a', 'b'])) tx.map(counters).set(key, value + 1);
  }
  async function count() {
    for (let last = false; !last; total++) {
      last = killed;
      await grid.transact(increment, { timeout: 60 });
    }
  }
  async function interrupted(tx) {
    const value = await tx.map(counters).get('other') ?? 0;
    if (!killed) {
      await waitFor(() => values.length);
      console.log('kill');
      await once(process.stdin, 'data');
      killed = true;
    }
    tx.map(counters).set('other', value + 1);
  }
  async function write() {
    await Promise.all([count(), count(), grid.transact(interrupted, { timeout: 120 })]);
    same([await counters.pop('a'), await counters.get('b'), await counters.get('other')], [total, total, 1]);
  }
  //  The queues are spread over the partitions, so some of them lose their primary.
  const queues = Array.from({ length: 16 }, (_, at) => counters.queue(`jobs ${at}`));
  async function work(queue, at) {
    const job = await queue.take();
    same([job.value, await job.ack()], [at, true]);
  }
  async function produce() {
    await waitFor(() => waits(grid) === queues.length);
    await write();
    await Promise.all(queues.map((queue, at) => queue.push(at)));
  }
  await Promise.all([watch(), produce(), ...queues.map(work)]);
  same(values, Array.from({ length: total }, (_, at) => at + 1));
}

//  Resolves with whether the check has passed.
async function run(check) {
  const grid = await connect();
  try {
    await Promise.race([check(grid), sleep(90000).then(() => assert.fail('the check hangs'))]);
    return true;
  } catch (fault) {
    console.log(`FAILED: ${check.name}\n${fault.stack}`);
    return false;
  } finally {
    await grid.close();
  }
}

process.removeAllListeners('warning'); // A state callback fails on purpose.
//  On a busy machine, the handshakes and large requests of the other checks block the event loop for longer than a lease. The
//  checks that need their renewals to be on time therefore run afterward.
const renewing = [checks.election, checks.renewal, checks.slowRenewal, checks.lostLock, checks.holderCutOff, checks.loader];
const results = [];
for (const group of [Object.values(checks).filter((check) => !renewing.includes(check)), renewing])
  results.push(...await Promise.all(group.map(run)));
console.log('ready');
await once(process.stdin, 'data');
results.push(await run(failover));
const failed = results.filter((passed) => !passed).length;
console.log(`Node.js: ${results.length - failed} passed, ${failed} failed`);
process.exit(failed ? 1 : 0);
