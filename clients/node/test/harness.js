//  harness: runs checks against a server that they may pause and restart. The command line is ZGRIDD [CHECK...].
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import * as zgrid from '../index.js';

const [ZGRIDD, ...SELECTED] = process.argv.slice(2);

export const same = assert.deepEqual;
export const rejects = (promise, name, message = /./) => assert.rejects(promise, { name, message });
export const times = (count, start) => Promise.all(Array.from({ length: count }, (_, at) => start(at)));
export const sent = () => new Promise(process.nextTick);
export const EMPTY = { ready: 0, leased: 0, delayed: 0, dead: 0 };

export async function waitFor(condition) {
  while (!await condition()) await sleep(10);
}

export class Server {
  endpoint = 'tcp://127.0.0.1:0';

  constructor() {
    process.on('exit', () => this.process?.kill('SIGKILL'));
  }

  //  Replaces the running server, if there is one, with an empty one at the same address.
  async start(...flags) {
    if (this.process?.kill('SIGKILL')) await once(this.process, 'exit');
    this.process = spawn(ZGRIDD, ['--client', this.endpoint, '--set', 'storage.path=', ...flags],
      { stdio: ['ignore', 'pipe', 'ignore'] });
    [, this.endpoint] = /client=(\S+)/.exec(await once(this.process.stdout, 'data'));
    return this;
  }

  async whileFrozen(run) {
    this.process.kill('SIGSTOP');
    try {
      await sleep(200); // The signal does not stop all threads at once.
      await run();
    } finally {
      this.process.kill('SIGCONT');
    }
  }
}

export const server = new Server();
export const connect = (timeout = 30) => zgrid.connect(server.endpoint, { codec: 'json', timeout });

//  Gives each check two new clients, and then exits.
export async function runChecks(title, checks) {
  const names = SELECTED.length ? SELECTED : Object.keys(checks);
  let failed = 0;
  await server.start();
  for (const name of names) {
    const clients = await times(2, () => connect());
    try {
      await Promise.race([checks[name](...clients), sleep(60000).then(() => assert.fail('the check hangs'))]);
    } catch (fault) {
      failed++;
      console.log(`FAILED: ${name}\n${fault.stack}`);
    }
    await Promise.all(clients.map((client) => client.close()));
  }
  console.log(`${title}: ${names.length - failed} passed, ${failed} failed`);
  process.exit(failed ? 1 : 0);
}
