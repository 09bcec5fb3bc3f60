//  service: the Node.js worker of tests/system/check_client_service.py. Usage: service.js URL
//  SPDX-License-Identifier: MPL-2.0
import { setTimeout as sleep } from 'node:timers/promises';
import { Closed, Fenced, Grid, LeaseLost, LockLost, Maybe, Timeout, Unavailable } from '../index.js';

const grid = new Grid(process.argv[2], { codec: 'json' });
process.once('SIGTERM', () => grid.close());

async function lead(leader) {
  console.log('leading');
  for await (const job of grid.queue('results', { lease: 1, maxAttempts: 50, renew: true })) {
    leader.lost.throwIfAborted();
    const { player, points, ms } = job.value;
    if (ms) await sleep(ms);
    try {
      await grid.transact((tx) => {
        tx.map('game').sortedSet('scores').increment(player, points);
        tx.map('game').add('played');
        tx.ack(job);
      }, { fence: leader.fence });
    } catch (fault) {
      if (!(fault instanceof LeaseLost)) throw fault;
    }
  }
}

for (;;) {
  try {
    await grid.election('shop', { lease: 2 }, lead);
  } catch (fault) {
    if (fault instanceof Closed) break;
    if (![Fenced, LockLost, Maybe, Timeout, Unavailable].some((kind) => fault instanceof kind)) throw fault;
  }
}
