//  registrant: the Node.js client's part in tests/system/registrants.py, which describes its commands.
//  SPDX-License-Identifier: MPL-2.0
import { createInterface } from 'node:readline';
import { FollowedRows, Grid } from '../index.js';

const grid = new Grid(process.argv[2], { codec: 'text' });
const statusOf = (promise) => promise.then(() => 0, (fault) => fault.status ?? fault.name);
const TIMEOUT = 14;
const storedStatusOf = (promise) => promise.then((stored) => (stored ? 0 : TIMEOUT), (fault) => fault.status ?? fault.name);
const work = {};
let [changes, tableKey, leader, counts] = [];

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

function rowsOf(key) {
  const value = work.followed.get(key);
  return value instanceof FollowedRows ? value : undefined;
}

function countCommit(commit) {
  const accounts = [...work.followed].filter(([key, value]) => key.includes('account') && typeof value === 'string');
  counts.commits++;
  counts.changes += commit.length;
  if (accounts.length) counts.totals.add(accounts.reduce((total, [, value]) => total + Number(value), 0));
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
  wait: (kind, milliseconds) => statusOf(work[kind][kind === 'table' ? 'waitSynced' : 'waitUp']({ timeout: milliseconds / 1000 })),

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

  async own(name, key, milliseconds, free) {
    await work.owned?.close();
    work.owned = grid.map(name).own(key, { ttl: milliseconds / 1000, ifFree: free === '1' });
    return 0;
  },

  update(...words) {
    const rows = words.filter((word) => !word.startsWith('-')).map((word) => word.split(/=(.*)/, 2));
    return storedStatusOf(work.owned.update(rows, { delete: words.filter((word) => word.startsWith('-')).map((word) => word.slice(1)) }));
  },

  load(count, size) {
    function* rows() {
      for (let at = 0; at < count; at++) yield [`row${at}`, 'x'.repeat(size)];
    }
    return storedStatusOf(work.owned.load(rows()));
  },

  disown: () => statusOf(work.owned.close()),

  async follow(name, prefix) {
    await work.followed?.close();
    counts = { commits: 0, changes: 0, totals: new Set() };
    work.followed = grid.map(name).follow({ prefix, rows: true, onCommit: countCommit });
    return 0;
  },

  sync: (milliseconds) => statusOf(work.followed.sync({ timeout: milliseconds / 1000 })),
  value: (key) => (rowsOf(key) ? '-' : work.followed.get(key) ?? '-'),
  rows: (key) => (rowsOf(key) ? `${rowsOf(key).size} ${Number(rowsOf(key).loading)}` : '-'),
  row: (key, field) => rowsOf(key)?.get(field) ?? '-',
  counts: () => [counts.commits, counts.changes, ...counts.totals].join(' '),

  async claim(name, milliseconds, ...names) {
    await work.claim?.close();
    try {
      work.claim = await grid.map(name).claim(names, 'here', { ttl: milliseconds / 1000 });
      return `0 ${work.claim.key} ${work.claim.token}`;
    } catch (fault) {
      return `${fault.status ?? fault.name} - 0`;
    }
  },

  fenced: (name, key, value) => statusOf(grid.transact((tx) => tx.map(name).set(key, value), { fence: work.claim.fence })),
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(' ');
  console.log(String(await (commands[command] ?? commands.report)(...words)));
}
await grid.close();
