//  jobs: renewal, dead letters, and closing a worker. Usage: node --expose-gc jobs.js ZGRIDD [CHECK...]
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { EMPTY, connect, rejects, runChecks, same, server, times, waitFor } from './harness.js';

const lostOf = (job) => job.lost.aborted || once(job.lost, 'abort');

const checks = {
  async renewal(grid, other) {
    const jobs = grid.queue('renewed', { lease: 3, renew: true });
    await jobs.push(1, 2, 3, 4);
    const [slow, committed, acknowledged, stolen] = await times(4, () => jobs.take());
    await Promise.all([grid.transact((tx) => tx.ack(committed)), jobs.ack(acknowledged.receipt),
      other.queue('renewed').ack(stolen.receipt)]);
    same(await other.queue('renewed').take({ timeout: 3.5 }), undefined);
    await lostOf(stolen);
    same([await slow.ack(), stolen.lost.reason.name, grid.leases.size], [true, 'LeaseLost', 0]);
    assert.ok([slow, committed, acknowledged].every((job) => !job.lost.aborted));
    assert.throws(() => grid.queue('q', { renew: 5 }), TypeError);
    await rejects(jobs.take({ lease: 0.001 }), 'RangeError');
  },

  //  The commit's reply arrives after an extension has found the job gone.
  async ownAcknowledgmentIsNoLoss(grid) {
    const jobs = grid.queue('raced', { lease: 600, renew: true });
    await jobs.push(1);
    const job = await jobs.take();
    const run = grid.run.bind(grid);
    grid.run = (request) => run(request).finally(async () => request.record[0] === 'TRANSACT' && same(await job.extend(), false));
    await grid.transact((tx) => tx.ack(job));
    same(job.lost.aborted, false);
  },

  async takeTimesOutIfJobsArriveAfterTheirLease(grid, other) {
    const jobs = grid.queue('slow', { lease: 0.5, renew: true });
    await jobs.push(1);
    const send = grid.sockets.abortable.bind(grid.sockets);
    const jobReturns = () => waitFor(async () => await other.queue('slow').size() === 1);
    grid.sockets.abortable = (request, signal) =>
      send(request, signal).finally(() => request.record[0] === 'TAKE' && jobReturns());
    await assert.rejects(jobs.take({ timeout: 0.2, signal: AbortSignal.timeout(20000) }), /longer lease/);
  },

  async abandonedJobsReturn(grid, other) {
    const jobs = grid.queue('abandoned', { lease: 0.5, renew: true });
    await jobs.push(1);
    let kept;
    await rejects(async () => {
      for await (kept of jobs) if (kept.value) throw new EvalError('from the program');
    }, 'EvalError');
    await lostOf(kept);
    await jobs.take().then(() => {});
    await waitFor(() => {
      globalThis.gc();
      return other.queue('abandoned').take({ timeout: 0.2 });
    });
  },

  async frozenServer(grid, other) {
    const jobs = grid.queue('frozen', { lease: 0.5, renew: true });
    await jobs.push(1);
    await grid.queue('late').push(1);
    await grid.lock('late', () => {});
    const job = await jobs.take();
    await server.whileFrozen(async () => {
      const options = { lease: 600, signal: AbortSignal.timeout(100) };
      const calls = [grid.lock('late', options), grid.election('late', options), grid.queue('late').take(options)];
      await Promise.all([lostOf(job), ...calls.map((call) => rejects(call, 'TimeoutError'))]);
    });
    await Promise.all([other.lock('late'), other.election('late'), other.queue('late').take()]);
  },

  async signalBoundsAnElectionAfterItsGrant(grid, other) {
    const controller = new AbortController();
    const run = grid.run.bind(grid);
    grid.run = (request) => (request.record[0] === 'PUT' ? new Promise(() => controller.abort()) : run(request));
    await rejects(grid.election('granted', { lease: 600, signal: controller.signal }), 'AbortError');
    await other.election('granted');
  },

  async deadLettersHaveReasons(grid) {
    const jobs = grid.queue('failing', { maxAttempts: 1 });
    const raw = grid.queue('failing', { codec: 'text' });
    await raw.push('not JSON', '1', '2', '3');
    const releases = [new RangeError('too far'), { reason: '€'.repeat(400) }, undefined];
    for await (const job of jobs) {
      await rejects(job.release({ reason: 5 }), 'TypeError');
      same([job.reason, await job.release(releases[job.value - 1])], [undefined, true]);
      if (job.value === 3) break;
    }
    for (const reason of [/^CodecError: /, /^RangeError: too far$/, /^€{341}$/, /./]) assert.match((await raw.dead.take()).reason, reason);
  },

  async requeueDead(grid) {
    const jobs = grid.queue('revived', { maxAttempts: 1 });
    await jobs.push('first');
    await (await jobs.take()).release();
    await jobs.dead.push(...Array(3000).keys());
    for (const count of [-1, 1.5, '1']) await rejects(jobs.requeueDead(count), 'RangeError');
    same([await jobs.requeueDead(0), await jobs.requeueDead(2), await jobs.requeueDead(), await jobs.requeueDead()], [0, 2, 2999, 0]);
    const { value, attempts } = await jobs.take();
    same([value, attempts, await jobs.stats()], ['first', 1, { ...EMPTY, ready: 3000, leased: 1 }]);
  },

  async closeLetsTheLoopBodyFinish(grid, other) {
    const jobs = grid.queue('finishing', { lease: 600 });
    await jobs.push(1, 2);
    for await (const job of jobs) {
      grid.close();
      await sleep(10);
      same([await job.ack(), await grid.map('finishing').add('n')], [true, 1]);
    }
    await grid.close();
    same(await other.queue('finishing').stats(), { ...EMPTY, ready: 1 });
  },

  async closeReleasesUnfinishedJobs(other) {
    const grid = await connect(2);
    await other.queue('unfinished').push(1, 2);
    const renewed = await grid.queue('unfinished', { lease: 600, renew: true }).take();
    for await (const job of grid.queue('unfinished', { lease: 600 })) {
      await grid.close();
      same([await job.ack(), await job.extend(), await job.release(), renewed.lost.aborted], [false, false, false, true]);
      await rejects(grid.transact((tx) => tx.ack(job)), 'LeaseLost');
    }
    await waitFor(async () => await other.queue('unfinished').size() === 2);
  },

  async sigterm(grid) {
    const jobs = grid.queue('results');
    await jobs.push(...Array(100).fill({ player: 'ann', points: 1, ms: 300 }));
    const worker = spawn(process.execPath, [fileURLToPath(new URL('service.js', import.meta.url)), server.endpoint],
      { stdio: ['ignore', 'ignore', 'inherit'] });
    process.on('exit', () => worker.kill('SIGKILL'));
    await waitFor(() => grid.map('game').has('played'));
    worker.kill('SIGTERM');
    same(await once(worker, 'exit'), [0, null]);
    same([await jobs.stats(), await grid.leader('shop')], [{ ...EMPTY, ready: 100 - await grid.map('game').get('played') }, undefined]);
  },
};

await runChecks('jobs', checks);
