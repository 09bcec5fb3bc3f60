//  followers: the workloads of ../registry/followers for the Node.js client, with the same options and output. It needs --expose-gc.
//  SPDX-License-Identifier: MPL-2.0
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectGrid } from '../../clients/node/index.js';

const [PREFIX, VALUE_SIZE, TTL, PATIENCE] = ['row/', 100, 10, 300];
const given = Object.fromEntries(process.argv.slice(2).map((word) => word.slice(1).split('=')));
const numberOf = (name, fallback) => Number.parseInt(given[name] ?? fallback, 10);
const [count, repeats, followers] = [numberOf('rows', 10), numberOf('repeats', 1), numberOf('followers', 1)];
const [tasks, warmups, pause] = [numberOf('tasks', 1), numberOf('warmups', 0), numberOf('pause', 0)];
const grids = [];
let wake = () => {};

const now = () => performance.now() / 1000;
const median = (samples) => samples.sort((one, other) => one - other)[samples.length >> 1];

async function connect(number) {
  const addresses = given.servers.split(',');
  grids.push(await connectGrid(`zgrid://${addresses[number % addresses.length]}`, { codec: 'text', timeout: PATIENCE }));
  return grids.at(-1).map(given.map ?? 'rows');
}

async function connectUsed(number) {
  const map = await connect(number);
  await map.has(PREFIX);
  return map;
}

async function follow(map, onCommit = undefined) {
  const table = map.follow({ prefix: PREFIX, rows: given.workload === 'owned', maxEntries: count, onCommit });
  await table.waitSynced();
  return table;
}

async function followAll(onCommit) {
  const tables = [];
  while (tables.length < followers) tables.push(await follow(await connect(tables.length + 1), onCommit));
  return tables;
}

async function until(condition) {
  while (!condition()) await new Promise((resolve) => { wake = resolve; });
}

//  Without the detour through bytes, V8 would store each string as a tree of shared pieces, which hides its size.
function makeRows() {
  const flat = (text) => Buffer.from(text).toString();
  return new Map(Array.from({ length: count },
    (_, number) => [flat(PREFIX + String(number).padStart(12, '0')), flat(String(number).padStart(VALUE_SIZE, '0'))]));
}

function verify(found, wanted) {
  if (found.size !== wanted.size || [...wanted].some(([key, value]) => found.get(key) !== value))
    throw new Error(`a reader's ${found.size} rows differ from the ${wanted.size} that it should have`);
}

//  Buffers are freed after the collection that finds them dead, so that takes a second one.
function memory() {
  globalThis.gc();
  globalThis.gc();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

async function timed(work) {
  const began = now();
  const result = await work();
  return [now() - began, result];
}

const workloads = {
  async small() {
    const [rows, reader, listing, following] = [makeRows(), await connect(0), [], []];
    await reader.setMany(rows);
    while (listing.length < repeats) {
      const [found, began] = [new Map(), now()];
      for await (const [key, value] of reader.entries()) found.set(key, value);
      listing.push(now() - began);
      verify(found, rows);
    }
    while (following.length < repeats) {
      const [seconds, table] = await timed(async () => follow(await connect(following.length)));
      following.push(seconds);
      verify(table, rows);
      await grids.pop().close();
    }
    return { list: median(listing), follow: median(following) };
  },

  async delay() {
    const [rows, told, samples] = [makeRows(), new Map(), []];
    let arrivedAt;
    const tables = await followAll(([{ key }]) => {
      told.set(key, (told.get(key) ?? 0) + 1);
      arrivedAt = now();
      wake();
    });
    const writer = await connectUsed(0);
    for (const [key, value] of rows) {
      if (pause) await sleep(pause);
      const began = now();
      await writer.set(key, value);
      await until(() => told.get(key) === followers);
      samples.push(arrivedAt - began);
    }
    for (const table of tables) verify(table, rows);
    return { delay: median(samples) };
  },

  async changes() {
    const [rows, tables, writer] = [makeRows(), await followAll(() => wake()), await connectUsed(0)];
    const unwritten = rows.entries();
    const [seconds] = await timed(async () => {
      await Promise.all(Array.from({ length: tasks }, async () => {
        for (const [key, value] of unwritten) await writer.set(key, value);
      }));
      await until(() => tables.every((table) => table.size === count));
    });
    for (const table of tables) verify(table, rows);
    return { rate: count / seconds };
  },

  async bulk() {
    const [rows, writer, reader] = [makeRows(), await connectUsed(0), await connectUsed(1)];
    const [storing] = await timed(() => writer.setMany(rows));
    const [following, table] = await timed(() => follow(reader));
    verify(table, rows);
    return { store: storing, follow: following };
  },

  async snapshot() {
    const reader = await connectUsed(1);
    for (let round = 0; round < warmups; round++) await (await follow(reader)).close();
    const [before, began] = [memory(), process.cpuUsage()];
    const table = await follow(reader);
    const [{ user, system }, withTable, rows, withMap] = [process.cpuUsage(began), memory(), makeRows(), memory()];
    verify(table, rows);
    return { cpu: (user + system) / 1e6 / count, memory: (withTable - before) / count, map: (withMap - withTable) / count };
  },

  async owned() {
    const [rows, key, map, [table]] = [makeRows(), `${PREFIX}owner`, await connectUsed(0), await followAll(() => wake())];
    const began = now();
    const owner = map.own(key, { ttl: TTL });
    await owner.waitUp();
    await owner.load(rows);
    await until(() => table.get(key)?.size === count);
    const owning = now() - began;
    verify(table.get(key), rows);
    const [releasing] = await timed(() => Promise.all([owner.close(), until(() => !table.size)]));
    return { own: owning, release: releasing };
  },
};

setTimeout(() => { throw new Error(`the workload has not finished after ${PATIENCE} s`); }, PATIENCE * 1000).unref();
console.log(JSON.stringify(await workloads[given.workload]()));
await Promise.all(grids.map((grid) => grid.close()));
