//  background: async callbacks, bulk calls and changing credentials. Usage: background.js ZGRIDD [CHECK...]
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import * as zgrid from '../index.js';
import { Machine } from '../lib/core.js';
import { Request } from '../lib/request.js';
import { Server, rejects, runChecks, same, server, waitFor } from './harness.js';

const rows = (count, value) => Array.from({ length: count }, (_, at) => [`row/${at}`, value]);
const block = (milliseconds) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);

const checks = {
  async asyncCallbacksRunInOrder(grid) {
    const [map, steps] = [grid.map('ordered'), []];
    await map.setMany(rows(3, 0));
    await map.follow({ async onChange() {
      steps.push('begin');
      await nextTurn();
      steps.push('end');
    } }).waitSynced();
    same(steps, ['begin', 'end', 'begin', 'end', 'begin', 'end']);
  },

  async callbackAwaitsItsOwnTable(grid) {
    const map = grid.map('reentrant');
    await map.setMany(rows(20, 'x'.repeat(1e6))); // This is more than the backlog of callbacks holds.
    let calls = 0;
    const table = map.follow({ async onChange() {
      await ready;
      await table.waitSynced();
      if (calls === 1) await table.close();
      calls++;
    } });
    const ready = table.waitSynced();
    await waitFor(() => calls >= 2);
    same([table.state, calls], ['closed', 2]);
  },

  async slowCallbackLimitsTheBacklog(grid) {
    const map = grid.map('backlog');
    let [calls, resume] = [0];
    const paused = new Promise((done) => {
      resume = done;
    });
    const table = map.follow({ onChange: () => paused.then(() => calls++) });
    await table.waitSynced();
    await map.setMany(rows(24, 'x'.repeat(1e6)));
    await waitFor(() => table.stale);
    resume();
    await waitFor(() => calls === 24 && !table.stale);
  },

  async encodingDoesNotCostALease(grid) {
    const lock = await grid.lock('loader', { lease: 3, renew: true });
    const codec = { name: 'slow', encode: (value) => block(10) && value, decode: String };
    await grid.map('slow', { codec }).setMany(rows(300, 'x'));
    await lock.release();
  },

  async bulkCallsKeepTheirOrder(grid, other) {
    const [map, last, value] = [grid.map('bulk', { codec: 'bytes' }), 'row/19999', Buffer.from('a')];
    await rejects(map.setMany([...rows(20000, value), ['bad', 1]]), 'CodecError');
    same(await map.size(), 0);
    const load = map.setMany([...rows(20000, value), [last, 'b']]);
    value.write('x');
    assert.ok(grid.sockets.machine.open.size < 20000);
    const [read, deleted] = await Promise.all([map.get(last), map.deleteMany(['row/19998']), load, grid.close()]);
    const found = await other.map('bulk', { codec: 'text' }).getMany(rows(20000).map(([key]) => key));
    same([String(read), deleted, found.size, found.get('row/19997')], ['b', 1, 19999, 'a']);
  },

  async bulkCallsLimitTheirBytes(grid) {
    const [map, { open }] = [grid.map('large', { codec: 'bytes' }), grid.sockets.machine];
    let most = 0;
    open.set = (id, request) => {
      Map.prototype.set.call(open, id, request);
      most = Math.max(most, [...open.values()].filter(({ bulkCall }) => bulkCall).length);
      return open;
    };
    //  A running server may answer as fast as a slow client sends, and then the window never fills.
    let load;
    await server.whileFrozen(async () => {
      load = map.setMany(rows(60, Buffer.alloc(1 << 20)));
      await waitFor(() => most >= 16);
    });
    await load;
    delete open.set;
    same(most, 16);
    same(await map.deleteMany(rows(60).map(([key]) => key)), 60);
  },

  async eachReplyRestartsTheTimeoutOfABulkCall(grid) {
    const { machine } = grid.sockets;
    const reading = grid.map('patient').getMany(['a', 'b']);
    const requests = [...machine.open.values()].filter((request) => request.record[0] === 'GET');
    await reading;
    const { answeredAt } = requests[1].bulkCall;
    const [replay, request] = [new Machine(['tcp://a:1'], 5000), new Request(['GET', 'patient', 'c'], 1)];
    request.bulkCall = requests[0].bulkCall;
    replay.ask(request, answeredAt - 4000);
    replay.tick(answeredAt + 4999);
    same(replay.finished.length, 0);
    replay.tick(answeredAt + 5000);
    same(replay.finished.length, 1);
  },

  async credentialsChange() {
    const [home, directory] = [process.cwd(), mkdtempSync(join(tmpdir(), 'zgrid-'))];
    process.on('exit', () => rmSync(directory, { recursive: true }));
    const path = (name) => join(directory, name);
    const keys = (...words) => execFileSync(resolve(dirname(process.argv[2]), 'zgrid'), ['keys', ...words, '--members', '127.0.0.1']);
    for (const name of ['old', 'new']) {
      const admin = mkdtempSync(path('admin-'));
      keys('new', path(name), '--key', join(admin, 'admin.key'));
      keys('user', 'app', 'admin', 'read,write:*', '--dir', path(name), '--key', path(`${name}.key`));
    }
    if (!existsSync(path('old/tls.crt'))) return; // zgrid was built without TLS.
    const secured = await new Server().start('--set', `node.keys=${path('old')}`);
    copyFileSync(path('old.key'), path('app.key'));
    process.chdir(directory);
    const grid = new zgrid.Grid(secured.endpoint, { key: 'app.key', timeout: 30 });
    process.chdir(home);
    const errors = [];
    const me = grid.map('m').withTimeout(0.5).keep('me', 'here', { onError: (fault) => errors.push(fault) });
    await waitFor(() => errors.length);
    assert.match(errors[0].message, /certificate/);
    copyFileSync(path('old/tls.crt'), path('tls.crt'));
    await me.waitUp();

    const news = await grid.subscribe('news');
    writeFileSync(path('tls.crt'), readFileSync(path('new/tls.crt')), { flag: 'a' });
    copyFileSync(path('new.key'), path('app.key'));
    await secured.start('--set', `node.keys=${path('new')}`);
    await waitFor(() => grid.publish('news', 'back').catch(() => 0));
    same(String((await news.next()).value[1]), 'back');
    await waitFor(() => grid.map('m').has('me'));
    await grid.close();
  },
};

await runChecks('background', checks);
