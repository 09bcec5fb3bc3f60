//  registrant: the Node.js client's part in tests/system/registrants.py, which describes its commands.
//  SPDX-License-Identifier: MPL-2.0
import { createInterface } from 'node:readline';
import { Grid } from '../index.js';

const grid = new Grid(process.argv[2], { codec: 'text' });
const statusOf = (promise) => promise.then(() => 0, (fault) => fault.status ?? fault.name);
const work = {};
let [changes, tableKey, leader] = [];

function fail() {
  throw new Error('this test expects it');
}

async function observe() {
  for await (leader of work.observer);
}

async function start(kind, name, key, milliseconds, mode) {
  const [map, lease] = [grid.map(name), milliseconds / 1000];
  const callbacks = { print: { onError: (fault) => console.error(key, fault.message) }, throw: { onError: fail, onState: fail } }[mode];
  work[kind] = await {
    entry: () => map.keep(key, 'here', { ttl: lease, ...callbacks }),
    table: () => map.follow({ prefix: key, onChange: callbacks?.onState, ...callbacks }),
    observer: () => grid.observe(key, { map: name }),
    lock: () => map.lock(key, { lease, renew: true }),
    job: () => map.queue(key, { lease, renew: true }).take(),
  }[kind]();
  if (kind === 'table') tableKey = key;
  if (kind === 'observer') observe();
}

const commands = {
  async open(name, key) {
    await Promise.all([work.entry?.close(), work.table?.close()]);
    changes = 0;
    work.entry = grid.map(name).keep(key, 'here', { ttl: 3, onError() {} });
    work.table = grid.map(name).follow({ prefix: 'config/', maxEntries: 100, onChange: () => changes++, onError() {} });
    return commands.report();
  },

  report() {
    const { entry, table } = work;
    return [entry.state === 'up' ? 'up' : 'down', entry.error?.status ?? 0, table.state, table.error?.status ?? 0, changes,
      ...[...table].map((pair) => pair.join('='))].join(' ');
  },

  start: (...words) => statusOf(start(...words)),
  wait: (kind, milliseconds) => statusOf(work[kind][kind === 'entry' ? 'waitUp' : 'waitSynced']({ timeout: milliseconds / 1000 })),

  show(kind) {
    const { state, lost, error = lost?.reason } = work[kind];
    const isUp = state ? ['up', 'synced'].includes(state) : !error && Boolean(lost ?? leader);
    const value = { table: work.table?.get(tableKey), observer: leader?.identity }[kind];
    return [isUp ? 'up' : 'down', error?.status ?? 0, value ?? '-', error?.message].join(' ');
  },

  upload(name, key, count, size) {
    const value = 'x'.repeat(size);
    grid.map(name).setMany(Array.from({ length: count }, (_, at) => [key + at, value])).catch(() => {});
    return 0;
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(' ');
  console.log(String(await (commands[command] ?? commands.report)(...words)));
}
await grid.close();
