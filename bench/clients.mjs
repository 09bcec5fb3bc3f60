//  clients.mjs: times a request in the package zgrid and in the Redis clients for Node.js, which take turns.
//  bench/clients starts it with the servers. Prints lines of the table; exits with 1 if one misses its target.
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

const median = (figures) => [...figures].sort((one, other) => one - other)[Math.floor(figures.length / 2)];
let missed = 0;
for (const tasks of [1, 50]) {
  for (const operation of ['PUT', 'GET']) {
    const took = [];
    for (let round = 0; round <= ROUNDS; round++) {
      took.push({});
      for (const name in clients) took[round][name] = await cost(clients[name][operation], tasks);
    }
    took.shift(); // Until the programs are compiled
    const medianOf = (name) => median(took.map((times) => times[name]));
    const [best] = Object.keys(clients).slice(1).sort((one, other) => medianOf(one) - medianOf(other));
    const ratio = median(took.map((times) => times[best] / times.zgrid));
    const [our, their] = ['zgrid', best].map((name) => medianOf(name).toFixed(1).padStart(9));
    const what = tasks === 1 ? `one ${operation} at a time` : `${tasks} tasks, ${operation}`;
    console.log(`${what.padEnd(20)} ${our} µs ${their} µs ${ratio.toFixed(2).padStart(10)} ${'1.0'.padStart(8)}  ${best}`);
    missed += ratio < 1;
  }
}
ioredis.disconnect();
pipelining.disconnect();
nodeRedis.destroy();
glide.close();
await grid.close();
process.exitCode = missed ? 1 : 0;
