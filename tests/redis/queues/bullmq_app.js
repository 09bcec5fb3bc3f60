// bullmq_app.js MODE: BullMQ, with the key prefix in JOBS_PREFIX if that is set. ../job_queues.py describes the modes.
// SPDX-License-Identifier: MPL-2.0
'use strict';
const assert = require('node:assert/strict');
const fs = require('node:fs');
const readline = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');

const { JOBS_URL, JOBS_PREFIX, JOBS_RUNS, JOBS_SECONDS } = process.env;
const options = { connection: { url: JOBS_URL }, ...(JOBS_PREFIX && { prefix: JOBS_PREFIX }) };
if (process.env.SENTINEL_HOSTS) {
  // By default, a job whose worker lost its connection can take more than a minute to return.
  Object.assign(options, { connection: require('../sentinel/ioredis_settings'), lockDuration: 5000, stalledInterval: 2000 });
}
const DELAY_MS = 1000;
const log = (error) => console.error(new Date().toISOString(), error.message);

const handlers = {
  add: (job) => job.data.left + job.data.right,
  now: () => Date.now(),
  total: async (job) => Object.values(await job.getChildrenValues()).reduce((sum, value) => sum + value),
  flaky(job) {
    if (job.attemptsMade === 0) throw new Error('the first attempt fails');
    return 'retried';
  },
  async record(job) {
    await sleep(JOBS_SECONDS * 1000 * (fs.existsSync(`${JOBS_RUNS}.slow`) ? 10 : 1));
    fs.appendFileSync(JOBS_RUNS, `${job.data}\n`);
  },
};

const modes = {
  async work() {
    new Worker('jobs', async (job) => handlers[job.name](job), options).on('error', log);
  },

  async produce() {
    const queue = new Queue('jobs', options).on('error', log);
    for await (const line of readline.createInterface({ input: process.stdin })) {
      try {
        await queue.add('record', Number(line));
        console.log('ok');
      } catch (error) {
        log(error);
        console.log('failed');
      }
    }
  },

  // Adds jobs until memory is full, and then works them off while producers keep trying.
  async overfill() {
    const queue = new Queue('full', { ...options, defaultJobOptions: { removeOnComplete: true } });
    let added = 0;
    const add = (size) => queue.add('job', 'x'.repeat(size)).then(() => (added += 1), (error) => {
      assert.match(error.message, /OOM/);
      return 0;
    });
    for (const size of [20000, 1000, 1]) while (await add(size));
    const backlog = added;
    const done = new Set();
    let isProducing = true;
    const producers = Array.from({ length: 8 }, async () => {
      while (isProducing) await add(20000);
    });
    const worker = new Worker('full', async () => 'r'.repeat(200), { ...options, concurrency: 4 }).on('error', log);
    worker.on('completed', (job) => {
      assert.ok(!done.has(job.id));
      done.add(job.id);
    });
    while (done.size < backlog) await sleep(50);
    isProducing = false;
    await Promise.all(producers);
    while (done.size < added) await sleep(50);
    console.log(`a backlog of ${backlog} jobs, and ${added} in all`);
    process.exit(0);
  },

  async features() {
    const queue = new Queue('jobs', options);
    // From the start of the stream, because a job may finish before the first read of the events has arrived
    const events = new QueueEvents('jobs', { ...options, lastEventId: '0' });
    const result = async (job) => (await job).waitUntilFinished(events);
    const sum = (left, right) => ({ name: 'add', data: { left, right } });

    const jobs = await queue.addBulk([1, 2, 3, 4, 5].map((number) => sum(number, 1)));
    assert.deepEqual(await Promise.all(jobs.map(result)), [2, 3, 4, 5, 6]);
    const start = Date.now();
    const delayed = await queue.add('now', {}, { delay: DELAY_MS });
    assert.equal(await result(queue.add('flaky', {}, { attempts: 2, backoff: 100 })), 'retried');
    await assert.rejects(result(queue.add('flaky', {})), /the first attempt fails/);
    assert.equal(await result(queue.add('add', { left: 1, right: 2 }, { priority: 5 })), 3);
    const children = [sum(1, 2), sum(3, 4)].map((child) => ({ ...child, queueName: 'jobs' }));
    const flow = await new FlowProducer(options).add({ name: 'total', queueName: 'jobs', children });
    assert.equal(await result(flow.job), 10);
    assert.ok(await result(delayed) >= start + DELAY_MS);

    assert.deepEqual(await queue.getJobCounts('completed', 'failed', 'active'), { completed: 11, failed: 1, active: 0 });
    await queue.obliterate();
    assert.equal(await queue.getCompletedCount(), 0);
    process.exit(0);
  },
};

modes[process.argv[2]]().catch((error) => {
  console.error(error);
  process.exit(1);
});
