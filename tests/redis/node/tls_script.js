//  tls_script: ioredis as a user inside TLS, while the certificate is replaced (check_redis_tls.py). Arguments: one tls
//  HOST:PORT.
//  SPDX-License-Identifier: MPL-2.0
'use strict';
const assert = require('assert');
const { once } = require('events');
const { readFileSync } = require('fs');
const Redis = require('ioredis');

const [host, port] = process.argv[4].split(':');

//  A client that trusts what the file has now
function trusting(password = process.env.REDIS_PASSWORD) {
  const tls = { ca: readFileSync(process.env.REDIS_CERTIFICATES) };
  const made = new Redis({ host, port, username: 'app', password, tls, lazyConnect: true, retryStrategy: null });
  made.on('error', (fault) => { made.fault = made.fault || fault; });
  return made;
}

async function refused(client, why) {
  await assert.rejects(client.get('node'));
  assert.match(client.fault.message, why);
}

async function main() {
  const [before, stale] = [trusting(), trusting()];
  assert.strictEqual(await before.set('node', 1), 'OK');
  await assert.rejects(before.flushall(), /NOPERM/);
  await refused(trusting('wrong'), /WRONGPASS/);
  console.log('connected');
  await once(process.stdin, 'data');
  assert.strictEqual(await before.incr('node'), 2);
  await refused(stale, /certificate/);
  assert.strictEqual(await trusting().get('node'), '2');
  console.log('done');
}

main().then(() => process.exit(0), (fault) => { console.log(fault); process.exit(1); });
