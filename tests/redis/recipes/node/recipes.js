//  recipes: what programs in Node.js do with Redis, again and again: sessions of Express, a cache, locks, limits and
//  pipelines, and the commands in the file that COMMANDS names. Arguments: redis|ioredis|connect-redis one|cluster
//  HOST:PORT. Prints "good" for each round, or why it was not.
//  With "sums", a client of the cluster prints how many keys SCAN, KEYS and DBSIZE find.
//  SPDX-License-Identifier: MPL-2.0
'use strict';
const assert = require('assert');

const [library, kind, address] = process.argv.slice(2);
const at = address.lastIndexOf(':');
const socket = { host: address.slice(0, at), port: Number(address.slice(at + 1)) };
const equal = assert.deepStrictEqual;
const RELEASE = 'if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end';
const ALLOW = `local count = redis.call('INCR', KEYS[1])
  if count == 1 then redis.call('EXPIRE', KEYS[1], 60) end
  return count <= tonumber(ARGV[1]) and 1 or 0`;
const NUMBERS = Array.from({ length: 20 }, (_, number) => number);
const LINES = require('fs').readFileSync(process.env.COMMANDS, 'ascii').split('\n')
  .filter((line) => line.includes(' => ')).map((line) => line.split(' => '));

//  A reply as commands.txt writes it
function flat(reply) {
  if (reply === null)
    return 'nil';
  if (typeof reply !== 'object')
    return String(reply);
  return (Array.isArray(reply) ? reply : Object.entries(reply)).map(flat).join(' ');
}

//  The result of a promise, which may never come: a scan of connect-redis that began before a member was replaced
//  tries to connect to it for ever
function soon(promise) {
  return Promise.race([promise, new Promise((_, reject) => {
    setTimeout(reject, 20000, new Error('no result')).unref();
  })]);
}

//  What ioredis and node-redis say differently
async function ioredis() {
  const Redis = require('ioredis');
  const one = kind === 'one' ? new Redis(socket) : new Redis.Cluster([socket]);
  one.on('error', () => {});
  return {
    masters: async () => { // It knows them when a command was answered
      await one.get('any');
      return one.nodes('master').map((node) => ({
        scan: () => node.scanStream({ count: 100 }), keys: () => node.keys('*'), size: () => node.dbsize() }));
    },
    send: (_, words) => one.call(...words),
    subscribe: async (channel, receive) => {
      const other = one.duplicate();
      other.on('error', () => {}).on('message', (_, message) => receive(message));
      await other.subscribe(channel);
      return () => other.disconnect();
    },
    publish: (channel, message) => one.publish(channel, message),
    set: (key, value, ...more) => one.set(key, value, ...more),
    get: (key) => one.get(key),
    expire: async (key, time) => Boolean(await one.expire(key, time)),
    del: (key) => one.del(key),
    run: (script, key, word) => one.eval(script, 1, key, word),
    many: async (keys) => {
      const pipe = one.multi();
      keys.forEach((key) => pipe.incr(key));
      return (await pipe.exec()).map(([, reply]) => reply);
    },
  };
}

async function connected() {
  const { createClient, createCluster } = require('redis');
  const one = kind === 'one' ? createClient({ socket }) : createCluster({ rootNodes: [{ socket }] });
  one.on('error', () => {});
  await one.connect();
  return one;
}

async function nodeRedis() {
  const one = await connected();
  const options = (words) => (words.length === 0 ? {}
    : { expiration: { type: words[0], value: words[1] }, ...(words[2] ? { condition: words[2] } : {}) });
  return {
    masters: () => Promise.all([...new Set(one.masters)].map(async (master) => { // One for each range of slots
      const node = await one.nodeClient(master);
      return { scan: () => node.scanIterator({ COUNT: 100 }), keys: () => node.keys('*'), size: () => node.dbSize() };
    })),
    send: (key, words) => (kind === 'one' ? one.sendCommand(words) : one.sendCommand(key, false, words)),
    subscribe: async (channel, receive) => {
      const other = await connected();
      await other.subscribe(channel, receive);
      return () => other.destroy();
    },
    publish: (channel, message) => one.publish(channel, message),
    set: (key, value, ...more) => one.set(key, value, options(more)),
    get: (key) => one.get(key),
    expire: async (key, time) => Boolean(await one.expire(key, time)),
    del: (key) => one.del(key),
    run: (script, key, word) => one.eval(script, { keys: [key], arguments: [word] }),
    many: (keys) => keys.reduce((multi, key) => multi.incr(key), one.multi()).exec(),
  };
}

async function sums(one) {
  const sum = [0, 0, 0];
  for (const node of await one.masters()) {
    for await (const some of node.scan())
      sum[0] += some.length;
    sum[1] += (await node.keys()).length;
    sum[2] += await node.size();
  }
  console.log(sum.join(' '));
  process.exit(0);
}

async function commands(one, tag) {
  for (const [command, wanted] of LINES) {
    const found = await one.send(tag, command.replaceAll('@', tag).split(' ')).then(flat, (fault) => fault.message);
    assert.ok(wanted[0] === '~' ? found.includes(wanted.slice(1)) : wanted.split('|').includes(found), `${command}: ${found}`);
  }
}

async function messages(one, channel) {
  let receive;
  const received = new Promise((resolve) => { receive = resolve; });
  const end = await one.subscribe(channel, receive);
  try {
    await one.publish(channel, 'hello');
    equal(await received, 'hello');
  } finally {
    end();
  }
}

async function recipes(one, name) {
  await commands(one, `{${name}}`);
  await messages(one, `${name}news`);
  equal(await one.set(`${name}session`, '{"user":7}', 'EX', 60), 'OK');
  equal(await one.expire(`${name}session`, 1200), true);
  equal(await one.del(`${name}session`), 1);
  equal(await one.set(`${name}page`, '<html>', 'EX', 60), 'OK');
  equal(await one.get(`${name}page`), '<html>');
  equal(await one.set(`${name}lock`, 'me', 'PX', 20000, 'NX'), 'OK');
  equal(await one.set(`${name}lock`, 'you', 'PX', 20000, 'NX'), null);
  equal(await one.run(RELEASE, `${name}lock`, 'you'), 0);
  equal(await one.run(RELEASE, `${name}lock`, 'me'), 1);
  for (const allowed of [1, 1, 0])
    equal(await one.run(ALLOW, `${name}limit`, '2'), allowed);
  //  A transaction of a client of the cluster has one slot
  const keys = NUMBERS.map((number) => (kind === 'cluster' ? `{${name}}${number}` : `${name}${number}`));
  equal(await one.many(keys), NUMBERS.map(() => 1));
  equal(await one.del(keys[0]), 1);
}

//  Sessions of Express: what its middleware asks of its store
async function sessions() {
  //  It is a module of ECMAScript, and those are not looked for in NODE_PATH
  const folder = `${process.env.NODE_PATH}/connect-redis`;
  const { RedisStore } = await import(`${folder}/${require(`${folder}/package.json`).exports['.'].import}`);
  const store = new RedisStore({ client: await connected(), prefix: `sessions:${kind}:`, ttl: 100 });
  const call = (method, ...words) => new Promise((resolve, reject) => {
    store[method](...words, (fault, found) => (fault ? reject(fault) : resolve(found)));
  });
  const session = { user: 7, cookie: {} };
  return async (_, name) => {
    await call('set', name, session);
    equal(await call('get', name), session);
    await call('touch', name, session);
    const every = await call('all');
    assert.ok(every.some(({ id }) => id === name), 'a session is missing');
    equal(await call('length'), every.length);
    await call('destroy', name);
    assert.ok(!await call('get', name), 'a session that was destroyed');
  };
}

async function main() {
  const play = library === 'connect-redis' ? await sessions() : recipes;
  const one = library === 'connect-redis' ? null : await (library === 'redis' ? nodeRedis() : ioredis());
  if (kind === 'sums')
    await sums(one);
  for (let number = 1; ; number++) {
    try {
      await soon(play(one, `node:${library}:${kind}:${number}:`));
      console.log('good');
    } catch (fault) {
      console.log(String(fault).replace(/\n/g, ' ').slice(0, 300));
    }
    await new Promise((resolve) => { setTimeout(resolve, 100); });
  }
}

main().catch((fault) => {
  console.log(`cannot begin: ${fault}`);
  process.exit(1);
});
