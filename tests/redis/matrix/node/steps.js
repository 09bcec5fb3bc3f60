// steps.js LIBRARY VERSION: the program for ioredis and node-redis. ../../library_matrix.py describes how it is run.
// SPDX-License-Identifier: MPL-2.0
'use strict';
const readline = require('node:readline');

const { ADDRESSES, MASTER } = process.env;
const addresses = ADDRESSES.split(' ').map((address) => {
  const [host, port] = address.split(':');
  return { host, port: Number(port) };
});
const log = (error) => console.error(new Date().toISOString(), String(error));

const libraries = {
  async ioredis(Redis) {
    const client = new Redis(MASTER ? { name: MASTER, sentinels: addresses } : addresses[0]).on('error', log);
    return { write: (pairs) => client.mset(pairs), read: (keys) => client.mget(keys) };
  },

  async 'node-redis'(redis) {
    const client = MASTER
      ? redis.createSentinel({ name: MASTER, sentinelRootNodes: addresses })
      : redis.createClient({ socket: addresses[0] });
    await client.on('error', log).connect();
    return { write: (pairs) => client.mSet(pairs), read: (keys) => client.mGet(keys) };
  },
};

async function main(name, version) {
  const { write, read } = await libraries[name](require(`${name}-${version}`));
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [command, ...words] = line.split(' ');
    try {
      if (command === 'MSET') {
        await write(words);
        console.log('ok');
      } else {
        console.log(['ok', ...await read(words)].join(' '));
      }
    } catch (error) {
      console.log(`failed ${String(error).replaceAll('\n', ' ')}`);
    }
  }
  process.exit(0);
}

main(...process.argv.slice(2));
