// node_app.js LIBRARY: stores orders with node-redis or Valkey GLIDE, and reads them from replicas.
// ../../sentinel_applications.py describes how it is run.
// SPDX-License-Identifier: MPL-2.0
'use strict';
const assert = require('node:assert/strict');
const fs = require('node:fs');
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');

const hosts = process.env.SENTINEL_HOSTS.split(' ');
const credentials = { username: 'jobs', password: process.env.SENTINEL_PASSWORD };
const log = (error) => console.error(new Date().toISOString(), String(error));

async function eventually(condition, problem) {
  const deadline = performance.now() + 60000;
  while (!condition()) {
    assert(performance.now() < deadline, problem);
    await sleep(10);
  }
}

const libraries = {
  async 'node-redis'() {
    const options = { ...credentials, socket: { tls: true } };
    const client = require('redis').createSentinel({
      name: 'mymaster',
      sentinelRootNodes: hosts.map((host) => ({ host, port: Number(process.env.SENTINEL_PORT) })),
      nodeClientOptions: options,
      sentinelClientOptions: options,
      replicaPoolSize: 1,
    });
    await client.on('error', log).connect();
    const messages = new Set();
    await client.subscribe('news', (message) => messages.add(message));
    return {
      store: (number) => client.multi().set(`order:${number}`, number).sAdd('orders', number).exec(),
      load: (number) => client.get(`order:${number}`),
      async verify(completed) {
        const listed = new Set(await client.sMembers('orders'));
        assert(completed.every((number) => listed.has(number)), 'the set of orders is incomplete');
        await client.publish('news', 'finished');
        await eventually(() => messages.has('finished'), 'the subscription did not survive');
      },
    };
  },

  // GLIDE does not support Sentinel. It asks each of the given servers for its role.
  async glide() {
    const { Batch, GlideClient, Logger } = require('@valkey/valkey-glide');
    Logger.init('off'); // It would log to the standard output
    const connect = () => GlideClient.createClient({
      addresses: hosts.map((host) => ({ host, port: Number(process.env.DATA_PORT) })),
      credentials,
      useTLS: true,
      readFrom: 'preferReplica',
      requestTimeout: 5000,
      advancedConfiguration: {
        connectionTimeout: 5000,
        tlsAdvancedConfiguration: { rootCertificates: fs.readFileSync(process.env.SSL_CERT_FILE) },
      },
    });
    let client = await connect();
    // GLIDE looks for the master only when it is created, so a failover needs a new client, as it does with Valkey.
    async function withClient(action) {
      client ??= await connect();
      try {
        return await action();
      } catch (error) {
        client.close();
        client = null;
        throw error;
      }
    }
    return {
      store: (number) => withClient(() =>
        client.exec(new Batch(true).set(`order:${number}`, number).sadd('orders', [number]), true)),
      load: (number) => withClient(() => client.get(`order:${number}`)),
      async verify(completed) {
        const listed = await withClient(() => client.smembers('orders'));
        assert(completed.every((number) => listed.has(number)), 'the set of orders is incomplete');
      },
    };
  },
};

async function main(name) {
  const orders = await libraries[name]();
  const checkOrder = async (number) => assert.equal(await orders.load(number), number, `order ${number} is missing`);
  const completed = [];
  for await (const request of readline.createInterface({ input: process.stdin })) {
    try {
      if (request === 'verify') {
        for (const number of completed) {
          await checkOrder(number);
        }
        await orders.verify(completed);
      } else {
        await orders.store(request);
        await checkOrder(request);
        completed.push(request);
      }
      console.log('ok');
    } catch (error) {
      log(error);
      console.log(error instanceof assert.AssertionError ? 'wrong' : 'failed', String(error).replace(/\s+/g, ' '));
    }
  }
  process.exit(0);
}

main(process.argv[2]);
