//  types: a program that index.d.ts must allow, and mistakes that it must find. It is compiled, not run.
//  SPDX-License-Identifier: MPL-2.0
import { Codec, Conflict, Fence, FollowedRows, Grid, connect } from '../index.js';
import { KeyvZgrid } from '../keyv.js';

interface User { age: number }

export async function program(): Promise<number> {
  const grid: Grid = await connect('zgrid://127.0.0.1/?codec=json', { timeout: 2 });
  const users = grid.map<User>('users', { ttl: 1800, near: 1 });
  await users.set('ann', { age: 41 }, { ifAbsent: true, ttl: 5 });
  //  @ts-expect-error: a user has an age
  await users.set('bob', { name: 'Bob' });
  const ann = await users.get('ann');
  //  @ts-expect-error: there may be none
  const age: number = ann.age;
  const { value, version } = await users.entry('ann');
  await users.replace('ann', value ?? { age }, { version }).catch((fault: unknown) => {
    if (!(fault instanceof Conflict)) throw fault;
  });
  for await (const [key, { age: years }] of users) console.log(key, years);
  const found: Map<string, User> = await users.getMany(['ann', 'bob']);
  const held: number = await grid.lock('job', { lease: 30, signal: new AbortController().signal }, async (lock) => {
    await users.get('ann', { fence: lock.token });
    await users.set('ann', { age: 1 }, { fence: lock.token });
    return found.size;
  });
  const text: Codec<string> = { name: 'text', encode: (one) => Buffer.from(one), decode: String };
  for await (const [channel, message] of await grid.subscribe<User>('news.*')) console.log(channel, message.age, text.name);
  for await (const change of await users.withTimeout(0.2).watch({ prefix: 'eu:', snapshot: true })) {
    //  @ts-expect-error: only a put has a value
    console.log(change.value.age);
    if (change.kind === 'put') console.log(change.value.age);
  }
  const loaded: User = await users.getOrLoad('eve', async (key) => ({ age: key.length }), { ttl: 60 });
  const older: User | undefined = await grid.transact(async (tx) => {
    //  @ts-expect-error: a user has an age
    tx.map(users).set('bob', {});
    return tx.map<User>('users').get('ann');
  });
  await grid.commit({ expect: [{ map: users, key: 'ann', version }], put: [{ map: 'users', key: 'ann', value: older ?? loaded }] });
  await grid.election('scheduler', { identity: 'me' }, (leader) => leader.lost.throwIfAborted());
  for await (const leader of await grid.observe('scheduler')) console.log(leader?.identity);
  const jobs = grid.queue<User>('signups', { lease: 10 });
  await jobs.push({ age: 1 }, (await jobs.take()).value);
  //  @ts-expect-error: with a timeout, there may be no job
  console.log((await jobs.take({ timeout: 1 })).value);
  for await (const job of users.queue('birthdays')) console.log(job.value.age, await job.ack());
  const job = await grid.queue<User>('signups', { maxAttempts: 5 }).dead.take();
  await grid.transact((tx) => {
    tx.queue(jobs).pushAfter(job.attempts, job.value);
    //  @ts-expect-error: a user has an age
    tx.map(users).queue('birthdays').push({});
    tx.ack(job);
  }, { fence: 1 });
  await job.release({ delay: (await jobs.stats()).ready });
  const best: [string, number][] = await users.sortedSet<string>('scores').range(0, 9, { reverse: true });
  for await (const [field, user] of users.hash('team')) console.log(field, user.age, best);
  await users.list('recent').push(...await users.setOf('admins').values());
  await Promise.all(['ann', 'bob'].map(users.get, users));
  await Promise.all([job.receipt].map(jobs.release, jobs));
  const fence: Fence = (await grid.election('shop')).fence;
  await users.set('ann', { age: await users.add('n', 1, { fence }) }, { fence: new Fence(fence.map, fence.key, fence.token) });
  //  @ts-expect-error: this call needs a transaction
  await users.exchange('ann', { age: 1 }, { fence });
  await grid.transact(async (tx) => {
    const scores = tx.map('game').sortedSet<string>('scores');
    scores.increment('ann', (await tx.map(users).list('recent').pop())?.age);
    //  @ts-expect-error: a write in a transaction has no result
    tx.map('game').add('played', await scores.increment('ann'));
    for await (const [name, score] of scores) tx.map(users).hash('team').set(name, { age: score });
  }, { fence });
  await job.release(job.lost.aborted ? new Error(job.reason) : { reason: `${await grid.queue('q', { renew: true }).requeueDead()}` });
  const me = users.keep('me', { age: 1 }, { ttl: 3, onState: (state) => state === 'replaced' });
  //  @ts-expect-error: a user has an age
  await me.set({});
  const table = users.follow({ prefix: 'a', onChange: (change) => (change.kind === 'put' ? change.value : change.previous).age });
  await Promise.all([me.waitUp({ timeout: 1 }), table.waitSynced()]);
  console.log(table.get('ann')?.age, new Map(table), table.error?.key);
  const rank = await users.claim(['rank/0', 'rank/1'], { age: 1 }, { ttl: 3, timeout: 5 });
  await grid.transact((tx) => tx.map(users).delete(rank.key), { fence: rank.fence });
  const mine = users.own('team/7', { ifFree: true });
  await Promise.all([mine.update({ ann: { age: 1 } }, { delete: ['bob'] }), mine.load(found), table.sync({ timeout: 1 })]);
  //  @ts-expect-error: a user has an age
  await mine.set('bob', {});
  const teams = users.follow({ rows: true, onChange: (change) => change.field !== undefined && change.value?.age,
    onCommit: (all) => all.length });
  const team = teams.get('team/7');
  if (team instanceof FollowedRows) console.log(team.loading, team.get('ann')?.age, new Map(mine));
  //  @ts-expect-error: the value may be a hash
  console.log(teams.get('team/7')?.age);
  await new KeyvZgrid(grid, { map: 'cache' }).disconnect();
  await grid.close();
  return held;
}
