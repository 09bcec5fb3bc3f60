//  server: the client against one server, with what goes wrong in programs. Usage: server.js ENDPOINT
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import { tmpdir } from 'node:os';
import { CodecError, Closed, Conflict, Fenced, Grid, LockLost, Locked, Refused, Unavailable,
  connect } from '../index.js';
import { Resolver } from '../lib/resolver.js';

const MANY = Object.fromEntries(Array.from({ length: 3000 }, (_, number) => [`key ${number}`, { n: number }]));

//  Method, arguments, and result or error, in this order
const STEPS = [
  ['set', ['ann', { age: 41 }], true],
  ['get', ['ann'], { age: 41 }],
  ['get', ['nobody'], undefined],
  ['set', ['ann', 1, { ifAbsent: true }], false],
  ['set', ['bob', 1, { ifPresent: true }], false],
  ['set', ['bob', 1], true],
  ['getMany', [['ann', 'bob', 'nobody']], new Map([['ann', { age: 41 }], ['bob', 1]])],
  ['exchange', ['bob', 2], 1],
  ['exchange', ['new', 2], undefined],
  ['pop', ['bob'], 2],
  ['pop', ['bob'], undefined],
  ['replace', ['ann', 3, { equals: 4 }], Conflict],
  ['replace', ['nobody', 3], Conflict],
  ['delete', ['new'], true],
  ['delete', ['new'], false],
  ['add', ['n'], 1],
  ['add', ['n', -5], -4],
  ['add', ['f', 0.5, { initial: 1 }], 1.5],
  ['add', ['ann'], Refused],
  ['ttl', ['n'], Infinity],
  ['ttl', ['nobody'], undefined],
  ['expire', ['n', 100], true],
  ['expire', ['n', Infinity], true],
  ['expire', ['nobody', 1], false],
  ['set', ['n', 1, { ttl: 0 }], RangeError],
  ['touch', ['n'], true],
  ['has', ['nobody'], false],
  ['set', ['x', undefined], CodecError],
  ['set', [5, 1], TypeError],
  ['set', ['k'.repeat(70000), 1], Refused],
  ['set', [Buffer.from([0xff, 0x7b]), 'odd'], true],
  ['get', [Buffer.from([0xff, 0x7b])], 'odd'],
  ['deleteMany', [['n', 'f', 'ann', Buffer.from([0xff, 0x7b]), 'nobody']], 4],
  ['set', ['null', null, { ttl: Infinity }], true],
  ['getMany', [['null']], new Map([['null', null]])],
  ['set', ['null', 1, { NX: true }], TypeError],
  ['set', ['null', 1, 'EX', 10], TypeError],
  ['set', ['null', 1, { fence: {} }], TypeError],
  ['delete', ['null', { equals: 1 }], TypeError],
  ['clear', [{ match: 'a*' }], TypeError],
  ['lock', ['null', { timeout: 1 }], TypeError],
  ['getMany', ['null'], TypeError],
  ['set', ['null', { n: NaN }], CodecError],
  ['set', ['null', [new Set([1])]], CodecError],
  ['set', ['\ud83d', 1], TypeError],
  ['pop', ['null'], null],
  ['size', [], 0],
  ['setMany', [MANY], undefined],
  ['getMany', [Object.keys(MANY)], new Map(Object.entries(MANY))],
  ['size', [], 3000],
  ['clear', [], undefined],
  ['size', [], 0],
];

const checks = {
  async steps(endpoint) {
    const grid = await connect(endpoint, { codec: 'json' });
    const users = grid.map('node steps');
    for (const [name, values, wanted] of STEPS) {
      const what = `${name} ${JSON.stringify(values).slice(0, 60)}`;
      if (typeof wanted === 'function') await assert.rejects(users[name](...values), wanted, what);
      else assert.deepEqual(await users[name](...values), wanted, what);
    }
    await grid.close();
  },

  async entries(endpoint) {
    const grid = await connect(endpoint, { codec: 'text' });
    const words = grid.map('node words', { ttl: 100 });
    await words.setMany([['a', '1'], ['b', '2'], ['c', '3']]);
    const all = [];
    for await (const entry of words) all.push(entry);
    assert.deepEqual(all.sort(), [['a', '1'], ['b', '2'], ['c', '3']]);
    const keys = [];
    for await (const [key] of words.scan({ match: '[ab]', values: false })) keys.push(key);
    assert.deepEqual(keys.sort(), ['a', 'b']);
    const { value, version } = await words.entry('a');
    const newer = await words.replace('a', `${value}!`, { version });
    assert.ok(newer > version);
    await assert.rejects(words.replace('a', '5', { version }), Conflict);
    assert.ok(await words.ttl('a') > 90);
    await words.expire('a', 1000);
    await words.replace('a', '6', { keepTtl: true });
    assert.ok(await words.ttl('a') > 900);
    await assert.rejects(words.set('a', 'half of \ud83d'), CodecError);
    await words.clear();
    await grid.close();
  },

  async locks(endpoint) {
    const [grid, other] = await Promise.all([connect(endpoint), connect(endpoint)]);
    const entries = grid.map('node locked');
    let later;
    await grid.lock('node job', async (lock) => {
      await assert.rejects(other.lock('node job', { wait: 0 }), Locked);
      await assert.rejects(other.lock('node job', { wait: 0.05 }), Locked);
      await lock.renew();
      assert.ok(await entries.set('x', '1', { fence: lock.token }));
      later = other.lock('node job');
    });
    const lock = await later;
    assert.ok(await entries.set('x', '2', { fence: lock.token }));
    await assert.rejects(entries.set('x', '3', { fence: 1 }), Fenced);
    await lock.release();
    await assert.rejects(lock.release(), LockLost);
    await entries.clear();
    await Promise.all([grid.close(), other.close()]);
  },

  async fencedReads(endpoint) {
    const grid = await connect(endpoint);
    const entries = grid.map('node fenced reads', { near: 60 });
    const [released, earlier] = await grid.lock('node reader', (lock) => [lock, lock.token]);
    assert.equal(released.token, undefined);
    await grid.lock('node reader', async ({ token }) => {
      for (const read of ['get', 'entry', 'has', 'ttl', 'getMany']) {
        await entries.set(read, '1');
        await entries.get(read); // The near cache has it now.
        await entries[read](read === 'getMany' ? [read] : read, { fence: token });
        await assert.rejects(entries.set(read, '2', { fence: earlier }), Fenced);
      }
    });
    await entries.clear();
    await grid.close();
  },

  async cancelledWait(endpoint) {
    const grid = await connect(endpoint);
    const controller = new AbortController();
    const options = { signal: controller.signal, lease: 600 };
    await grid.lock('node cancelled', async () => {
      const waiting = grid.lock('node cancelled', options);
      await grid.map('x').get('x');
      controller.abort();
      await assert.rejects(waiting, { name: 'AbortError' });
    });
    await assert.rejects(grid.lock('node cancelled', options), { name: 'AbortError' });
    await grid.lock('node cancelled', { wait: 30 }, () => {});
    await grid.close();
  },

  //  The event loop is blocked until the reply has arrived and the deadline has passed.
  async busyProgram(endpoint) {
    const grid = await connect(endpoint);
    const numbers = grid.map('node busy');
    await numbers.add('n');
    const adding = numbers.add('n');
    await new Promise(process.nextTick);
    execFileSync(process.execPath, ['--input-type=module', '-e', `
      const grid = await (await import('${new URL('../index.js', import.meta.url)}')).connect('${endpoint}');
      while (await grid.map('node busy').add('n', 0) < 2);
      await grid.close();`]);
    for (const request of grid.sockets.machine.open.values()) request.deadline = 0;
    grid.sockets.machine.lookAt = 0;
    grid.sockets.act();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2); // Timers are due after a millisecond at the earliest.
    assert.equal(await adding, 2);
    await numbers.clear();
    await grid.close();
  },

  async gaps(endpoint) {
    const grid = await connect(endpoint);
    const messages = await grid.subscribe('node gaps');
    const { socket } = messages;
    messages.look(performance.now() + 60000); // As after a busy minute
    assert.deepEqual([socket.destroyed, messages.lost], [false, 0]);
    socket.destroy();
    const timer = setInterval(() => grid.publish('node gaps', 'back').catch(() => {}), 20);
    await messages.next();
    clearInterval(timer);
    assert.equal(messages.lost, 1);
    await grid.close();
  },

  //  Opening a FIFO without a writer blocks a thread of the pool.
  async fullThreadPool() {
    const directory = fs.mkdtempSync(`${tmpdir()}/zgrid-`);
    execFileSync('mkfifo', [`${directory}/fifo`]);
    const readers = Array.from({ length: 8 }, () => fs.promises.open(`${directory}/fifo`));
    let timer;
    const addresses = await Promise.race([new Resolver().lookup('localhost'), new Promise((resolve) => {
      timer = setTimeout(resolve, 30000, []);
    })]);
    clearTimeout(timer);
    const writer = fs.openSync(`${directory}/fifo`, 'r+');
    for (const reader of await Promise.all(readers)) await reader.close();
    fs.closeSync(writer);
    fs.rmSync(directory, { recursive: true });
    assert.ok(addresses.includes('127.0.0.1'));
  },

  async messages(endpoint) {
    const grid = await connect(endpoint, { codec: 'json' });
    const messages = await grid.subscribe('node.*', 'node weather');
    assert.equal(await grid.publish('node.today', { a: 1 }), 1);
    await grid.publish('others', '?');
    await grid.publish('node weather', 'rain');
    const found = [];
    for await (const message of messages) if (found.push(message) === 2) break;
    assert.deepEqual(found, [['node.today', { a: 1 }], ['node weather', 'rain']]);
    const others = await grid.subscribe('node.*');
    const end = others.next();
    await grid.close();
    assert.ok(others.closed && (await end).done);
  },

  //  A connection that has delivered messages leaves a gap when it breaks, even if it was never confirmed.
  async unconfirmedGap(endpoint) {
    const grid = await connect(endpoint);
    try {
      const messages = await grid.subscribe('node unconfirmed');
      const take = messages.take.bind(messages);
      messages.take = (topic, body) => messages.tokens.some((token) => token.equals(topic)) || take(topic, body);
      await once(messages.socket.destroy(), 'close');
      while (!messages.messages.length) await grid.publish('node unconfirmed', '1');
      assert.equal(messages.lost, 1);
      await once(messages.socket.destroy(), 'close');
      assert.equal(messages.lost, 2);
    } finally {
      await grid.close();
    }
  },

  async slowReader(endpoint) {
    const grid = await connect(endpoint);
    const messages = await grid.subscribe('node many');
    for (let turn = 0; turn < 25; turn++)
      await Promise.all(Array.from({ length: 500 }, () => grid.publish('node many', 'one of many')));
    for (const end = performance.now() + 10000; messages.messages.length < 10000; await once(messages.socket, 'data'))
      assert.ok(performance.now() < end, 'messages do not come');
    const kept = messages.messages.length;
    assert.ok(kept < 12500 && messages.socket.isPaused(), `${kept} messages wait here`);
    for (let count = 0; count <= kept; count++) await messages.next();
    await grid.close();
    await messages.close();
  },

  async order(endpoint) {
    const grid = await connect(endpoint);
    const numbers = grid.map('node order');
    const sums = await Promise.all(Array.from({ length: 500 }, () => numbers.add('n')));
    assert.deepEqual(sums, Array.from({ length: 500 }, (_, at) => at + 1));
    assert.equal(await numbers.add('n', 5n), 505);
    await numbers.clear();
    await grid.close();
  },

  async near(endpoint) {
    const [grid, other] = await Promise.all([connect(endpoint), connect(endpoint)]);
    const [near, far] = [grid.map('node near', { near: 60 }), other.map('node near')];
    await far.set('x', '1');
    assert.equal(String(await near.get('x')), '1');
    assert.ok(grid.near.copies.size, 'no copy is kept');
    (await near.get('x')).fill('?');
    assert.equal(String(await near.get('x')), '1', 'the program has changed the copy');
    await far.set('x', '2');
    for (const end = performance.now() + 10000; String(await near.get('x')) !== '2';)
      assert.ok(performance.now() < end, 'an old copy stays');
    await near.set('x', '3');
    assert.equal(String(await near.get('x')), '3');
    await near.clear();
    assert.equal(await near.get('x'), undefined);
    await Promise.all([grid.close(), other.close()]);
  },

  async large(endpoint) {
    const grid = await connect(endpoint);
    const large = grid.map('node large');
    const values = new Map(Array.from({ length: 6 }, (_, at) => [String(at), Buffer.alloc(1 << 20, at)]));
    values.set('largest', Buffer.alloc(20 << 20, 7));
    await large.setMany(values);
    assert.deepEqual(await large.getMany(values.keys()), values);
    await assert.rejects(large.set('x', Buffer.alloc(100 << 20)), Refused);
    await large.clear();
    await grid.close();
  },

  async closing(endpoint) {
    const grid = await connect(endpoint);
    const lock = await grid.lock('node closing');
    const other = await connect(endpoint);
    const waits = assert.rejects(other.lock('node closing'), Closed);
    await other.map('x').get('x');
    await other.close();
    await waits;
    await lock.release();
    await grid.close();
    await grid.close();
    await assert.rejects(grid.map('x').get('x'), Closed);
  },

  async badServers() {
    const server = net.createServer((socket) => socket.resume().on('error', () => {}).end('-ERR unknown command\r\n'));
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address();
    await assert.rejects(connect(`127.0.0.1:${port}`, { timeout: 0.3 }), /zgrid server/);
    const silent = net.connect({ port, host: '127.0.0.1', allowHalfOpen: true }).resume();
    await once(silent, 'connect'); // It has a port of its own, and does not listen
    await assert.rejects(connect(`127.0.0.1:${silent.localPort}`, { timeout: 0.3 }),
      (fault) => fault instanceof Unavailable && /ECONNREFUSED/.test(fault.message));
    silent.destroy();
    server.close();
    assert.throws(() => new Grid('redis://127.0.0.1/'), /must begin with zgrid:/);
    assert.throws(() => new Grid('127.0.0.1', { timeout: 0 }), RangeError);
    assert.throws(() => new Grid('127.0.0.1', { codec: 'yaml' }), /yaml/);
  },
};

let failed = 0;
for (const [name, run] of Object.entries(checks)) {
  try {
    await run(process.argv[2]);
  } catch (fault) {
    failed++;
    console.log(`FAILED: ${name}: ${process.env.VERBOSE ? fault.stack : fault}`);
  }
}
console.log(`server: ${Object.keys(checks).length - failed} passed, ${failed} failed`);
//  A failed check may leave a client open. Otherwise nothing may keep the process alive.
if (failed) process.exit(1);
