//  clients.mjs: times a request in the package zgrid and in the Redis clients for Node.js, which take turns.
//  harness/client_libraries.py starts it, and describes its environment and output.
//  Usage: clients.mjs ZGRID REDIS_PORT FOLDER_OF_PACKAGES
//  SPDX-License-Identifier: MPL-2.0
import { createRequire } from 'node:module';
import { connect } from '../clients/node/index.js';

const [Redis, { createClient, RESP_TYPES }, { Decoder, GlideClient }] =
  ['ioredis', 'redis', '@valkey/valkey-glide'].map(createRequire(`${process.argv[4]}/`));
const [ROUNDS, COUNT] = [Number(process.env.ROUNDS ?? 5), Number(process.env.COUNT ?? 5000)];
const VALUE = Buffer.alloc(100, 'v');
const grid = await connect(process.argv[2]);
const entries = grid.map('bench');
const address = { host: '127.0.0.1', port: Number(process.argv[3]) };
const [ioredis, pipelining] = [new Redis(address), new Redis({ ...address, enableAutoPipelining: true })];
const nodeRedis = await createClient({ socket: address }).connect();
const glide = await GlideClient.createClient({ addresses: [address], defaultDecoder: Decoder.Bytes, requestTimeout: 5000 });
const operationsOf = (client, get = 'get') => ({ PUT: (key) => client.set(key, VALUE), GET: (key) => client[get](key) });
const clients = {
  zgrid: operationsOf(entries),
  ioredis: operationsOf(ioredis, 'getBuffer'),
  'ioredis with automatic pipelining': operationsOf(pipelining, 'getBuffer'),
  'node-redis': operationsOf(nodeRedis.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer })),
  GLIDE: operationsOf(glide),
};

//  Microseconds for each request of so many tasks.
async function cost(run, tasks) {
  const each = Math.ceil(COUNT / tasks);
  const begin = performance.now();
  await Promise.all(Array.from({ length: tasks }, async (_, task) => {
    for (let turn = 0; turn < each; turn++) await run(`key ${task}`);
  }));
  return (performance.now() - begin) * 1000 / (each * tasks);
}

for (const tasks of [1, 50]) {
  for (const operation of ['PUT', 'GET']) {
    const microseconds = Object.fromEntries(Object.keys(clients).map((name) => [name, []]));
    for (let round = 0; round <= ROUNDS; round++) {
      for (const name in clients) {
        const spent = await cost(clients[name][operation], tasks);
        if (round > 0) microseconds[name].push(spent); // The first round is for the JIT compiler
      }
    }
    const what = tasks === 1 ? `one ${operation} at a time` : `${tasks} tasks, ${operation}`;
    console.log(JSON.stringify({ what, microseconds }));
  }
}
ioredis.disconnect();
pipelining.disconnect();
nodeRedis.destroy();
glide.close();
await grid.close();
