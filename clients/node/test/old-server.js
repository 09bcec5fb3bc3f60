//  old-server: new options fail on a server of release 0.3, and change nothing. Usage: old-server.js ENDPOINT
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { connect } from '../index.js';

async function newOptions(grid) {
  const map = grid.map('m');
  const jobs = map.queue('jobs');
  await jobs.push(1);
  const job = await jobs.take();
  for (const call of [() => jobs.stats(), () => jobs.pushAfter(1, 2), () => job.release({ delay: 1 }),
    () => map.queue('jobs', { maxAttempts: 1 }).take(), () => grid.transact((tx) => tx.ack(job)),
    () => grid.commit({ put: [{ map, key: 'k', value: 1 }], fence: 1 }), () => map.list('list', { ttl: 600 }).push(1)])
    await assert.rejects(call, { name: 'ServerTooOld', message: /release 0\.4/ });
  assert.equal(await job.ack(), true);
}

async function featuresOf05(grid) {
  const map = grid.map('m');
  const jobs = map.queue('jobs', { renew: true });
  const { fence } = await grid.lock('node');
  await jobs.push(1);
  const job = await jobs.take();
  for (const call of [() => jobs.requeueDead(), () => job.release({ reason: 'why' }), () => map.set('k', 1, { fence }),
    () => map.get('k', { fence }), () => map.add('k', 1, { fence }), () => grid.transact(() => {}, { fence }),
    () => grid.transact((tx) => tx.map(map).add('k')), () => grid.transact((tx) => tx.map(map).list('k').push(1))])
    await assert.rejects(call, { name: 'ServerTooOld', message: /release 0\.5.*zgrid upgrade finish/ });
  assert.equal(await job.release(new Error('an automatic reason is omitted')), true);
  assert.equal(await (await jobs.take()).ack(), true);
}

const client = await connect(process.argv[2], { codec: 'json', timeout: 30 });
await newOptions(client);
await featuresOf05(client);
await client.close();
