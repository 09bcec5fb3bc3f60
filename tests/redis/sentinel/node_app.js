// node_app.js LIBRARY: writes through Sentinel with ioredis or node-redis. ../sentinel_apps.py describes how it is run.
// SPDX-License-Identifier: MPL-2.0
'use strict';
const readline = require('node:readline');
const settings = require('./ioredis_settings');

const log = (error) => console.error(new Date().toISOString(), String(error));

const libraries = {
  async ioredis() {
    const Redis = require('ioredis');
    const client = new Redis(settings).on('error', log);
    return (key, number) => client.sadd(key, number);
  },

  async 'node-redis'() {
    const login = { username: settings.username, password: settings.password, socket: { tls: true } };
    const client = require('redis').createSentinel({
      name: settings.name, sentinelRootNodes: settings.sentinels, nodeClientOptions: login, sentinelClientOptions: login,
    });
    await client.on('error', log).connect();
    return (key, number) => client.sAdd(key, number);
  },
};

async function main(name) {
  const add = await libraries[name]();
  for await (const number of readline.createInterface({ input: process.stdin })) {
    try {
      await add(name, number);
      console.log('ok');
    } catch (error) {
      log(error);
      console.log('failed');
    }
  }
  process.exit(0);
}

main(process.argv[2]);
