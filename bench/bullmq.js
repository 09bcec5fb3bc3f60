// bullmq.js PORT PREFIX SECONDS [PASSWORD [USER]]: runs empty BullMQ jobs, and prints how many complete per second.
// SPDX-License-Identifier: MPL-2.0
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { Queue, Worker } = require('bullmq');

const IN_FLIGHT = 50; // Jobs that have been added or are being added, and have not completed
const WARM_UP_MS = 1000; // For the JIT compiler, and to load the scripts
const TIMEOUT_MS = 60000;

function fail(error) {
  console.error(error);
  process.exit(1);
}

async function main(port, prefix, seconds, password, username) {
  const options = { connection: { host: '127.0.0.1', port: Number(port), password, username }, prefix };
  const name = `bench-${process.pid}`;
  const queue = new Queue(name, options).on('error', fail);
  const add = () => queue.add('job', { text: 'v'.repeat(100) }).catch(fail);
  let completed = 0;
  new Worker(name, async () => {}, { ...options, concurrency: IN_FLIGHT })
    .on('error', fail)
    .on('failed', (job, error) => fail(error))
    .on('completed', () => {
      completed++;
      add();
    });
  await Promise.all(Array.from({ length: IN_FLIGHT }, add));
  // On a slow server, a period is extended until enough jobs have completed to give a rate
  const run = async (milliseconds) => {
    const enough = completed + IN_FLIGHT;
    await sleep(milliseconds);
    for (let waited = 0; completed < enough; waited += 10) {
      if (waited > TIMEOUT_MS) fail(`fewer than ${IN_FLIGHT} jobs completed in ${TIMEOUT_MS} ms`);
      await sleep(10);
    }
  };
  await run(WARM_UP_MS);
  const before = completed;
  const start = performance.now();
  await run(seconds * 1000);
  console.log(JSON.stringify({ per_second: (completed - before) * 1000 / (performance.now() - start) }));
  process.exit(0);
}

main(...process.argv.slice(2)).catch(fail);
