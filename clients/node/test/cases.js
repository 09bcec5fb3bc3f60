//  cases: the state machine does what clients/cases.json says, without a server.
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { failure } from '../lib/calls.js';
import { Machine } from '../lib/core.js';
import { leadersOf } from '../lib/elections.js';
import { S } from '../lib/errors.js';
import { Grid } from '../lib/grid.js';
import { Job } from '../lib/jobs.js';
import { Decoder, encode } from '../lib/msgpack.js';
import { Near } from '../lib/near.js';
import { POLLS, POLL_SLOT, READ, Request, UNGUARDED, WAITS, WRITE } from '../lib/request.js';
import { Retry } from '../lib/retry.js';
import { TIMER_MAX, fulfilledBy } from '../lib/timing.js';
import { Subscription } from '../lib/topics.js';
import { parse } from '../lib/url.js';
import { Watch } from '../lib/watch.js';
import { Frames, SIGNATURE, frame, slotOf } from '../lib/wire.js';

const READY = Buffer.concat([new Frames().begin().subarray(0, 64), Buffer.from('\x04\x06\x05READY')]);
//  Each scenario also runs with a clock and request IDs that start just below 2^31 and 2^32.
const STARTS = [0, 2 ** 31 - 7, 2 ** 32 - 7];
const KINDS = { LOCK: WAITS, CHANGES: POLLS, WAIT: POLLS, PUBLISH: UNGUARDED, DESTROY: UNGUARDED, GET: READ, QUERY: READ,
  JOBS: READ, PING: READ, SIZE: READ, RENEW: READ };

//  As JSON has it.
function plain(value) {
  if (value instanceof Uint8Array) return value.length > 1000 ? { bytes: value.length } : value.toString();
  if (Array.isArray(value)) return value.map(plain);
  if (value && typeof value === 'object')
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, plain(one)]));
  return value;
}

//  As a server or a program has it.
function real(value) {
  if (Array.isArray(value)) return value.map(real);
  if (Array.isArray(value?.owners)) return Buffer.from(value.owners.flatMap((index) => [index >> 8, index & 255]));
  if (value?.bytes) return Buffer.alloc(value.bytes);
  if (value && typeof value === 'object')
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, real(one)]));
  return typeof value === 'string' && value.startsWith('session-') ? Buffer.from(value) : value;
}

class Player {
  constructor() {
    this.now = 0;
    this.machine = null;
    this.servers = ['tcp://a:3320'];
    this.ids = new Map();
    this.askedForProgress = new Set();
    this.requests = new Map();
    this.near = new Near();
    this.near.used = true;
    this.connected = false;
    this.beginAnew();
  }

  beginAnew() {
    this.did = { connect: [], close: [], send: [], done: [] };
  }

  //  What the client does without time passing.
  pump() {
    const { machine, did } = this;
    for (;;) {
      machine.flush(this.now);
      const idle = !(machine.closes.length + machine.connects.length + machine.sends.length + machine.finished.length);
      did.close.push(...machine.closes.splice(0).map((link) => link.endpoint));
      for (const link of machine.connects.splice(0)) {
        did.connect.push(link.endpoint);
        assert.deepEqual(link.out.splice(0), [new Frames().begin()]);
      }
      for (const link of machine.sends.splice(0)) this.take(link.endpoint, Buffer.concat(link.out.splice(0)));
      for (const request of machine.finished.splice(0))
        did.done.push([this.requests.get(request), request.status, plain(request.value)]);
      if (!idle) continue;
      if (machine.nextAt > this.now) return;
      machine.tick(this.now);
    }
  }

  take(endpoint, data) {
    if (data.includes('\x04\x0f\x04PING\0\0progress')) this.askedForProgress.add(endpoint);
    const frames = new Frames();
    frames.greeted = frames.open = true;
    for (const [body] of frames.feed(data)) {
      assert.ok(body.subarray(0, 3).equals(SIGNATURE));
      const message = [endpoint];
      for (const decoder = new Decoder(body, 3); !decoder.done;) message.push(plain(decoder.next()));
      this.did.send.push(message);
    }
  }

  //  Binds variables.
  match(wanted, found) {
    if (typeof wanted === 'string' && wanted.startsWith('$')) {
      if (!this.ids.has(wanted)) this.ids.set(wanted, found);
      assert.equal(found, this.ids.get(wanted), wanted);
    } else if (Array.isArray(wanted)) {
      assert.equal(found?.length, wanted.length, `wanted ${JSON.stringify(wanted)}, found ${JSON.stringify(found)}`);
      //  The ids of records first: an ack may name one that follows
      const order = [...wanted.keys()].sort((one, other) => (wanted[one]?.[0] === 1) - (wanted[other]?.[0] === 1));
      for (const at of order) this.match(wanted[at], found[at]);
    } else if (wanted && typeof wanted === 'object') {
      assert.deepEqual(Object.keys(found).sort(), Object.keys(wanted).sort());
      for (const name of Object.keys(wanted)) this.match(wanted[name], found[name]);
    } else assert.deepEqual(found, wanted);
  }

  step(step) {
    if (step.servers) {
      this.servers = step.servers;
      return;
    }
    this.machine ??= Object.assign(new Machine(this.servers), {
      lastId: 1 + this.now, hasRuns: this.pipelines,
      onInvalidate: (what) => this.near.invalidated(what), onDone: (request) => this.near.done(request),
      onConnected: (connected) => Object.assign(this, { connected }) });
    const { machine } = this;
    if (step.ask) {
      const record = step.record.map(real);
      if (record[2]) record[2] = Buffer.from(record[2]);
      const slot = record[2] && record[0] !== 'PUBLISH' ? slotOf(record[2]) : -1;
      const reads = record[0] === 'TRANSACT' && record[3][1].every(([, op]) => op === 'GET');
      const request = new Request(record, record[0] === 'CHANGES' ? POLL_SLOT : slot, reads ? READ : KINDS[record[0]] ?? WRITE);
      if (step.timeout) request.setTimeout(step.timeout);
      if (record[4]?.track) request.stamp = this.near.stamp(record[2]);
      this.requests.set(request, step.ask);
      machine.ask(request, this.now);
    } else if (step.cancel) {
      const [request] = [...this.requests].find(([, name]) => name === step.cancel);
      machine.abandon(request, this.now);
    } else if (step.open) machine.receive(machine.links.get(step.open), READY, this.now);
    else if (step.close) machine.closed(machine.links.get(step.close), 'it has ended', this.now);
    else if (step.progress) {
      assert.ok(this.askedForProgress.has(step.progress));
      const context = step.relaying ? 'relaying' : 'progress';
      machine.receive(machine.links.get(step.progress), Buffer.from(`\x04\x0d\x04PONG${context}`), this.now);
    } else if (step.reply) {
      const records = step.records.map(([id, ...rest]) => encode([this.ids.get(id) ?? id, ...rest.map(real)]));
      const data = frame([SIGNATURE, ...records]);
      machine.receive(machine.links.get(step.reply), step.half ? data.subarray(0, data.length / 2) : data, this.now);
    } else if ('wait' in step) this.wait(step.wait);
    else this.expect(step.expect);
  }

  wait(milliseconds) {
    const end = this.now + milliseconds;
    this.pump();
    while (this.machine.nextAt <= end) {
      this.now = Math.max(this.now, this.machine.nextAt);
      this.machine.tick(this.now);
      this.pump();
    }
    this.now = end;
  }

  expect(wanted) {
    this.pump();
    const end = (one) => (Array.isArray(one) ? one[0] : one);
    const sorted = (some) => [...some].sort((one, other) => (end(one) > end(other)) - (end(one) < end(other)));
    for (const what of ['connect', 'close', 'send', 'done']) {
      if (what === 'send' && wanted.sent === 'any') continue;
      const [hoped, found] = [wanted[what] ?? [], this.did[what]];
      this.match(what === 'done' ? hoped : sorted(hoped), what === 'done' ? found : sorted(found));
    }
    const copies = [...this.near.copies].map(([name, { value }]) => [name.split('\0')[1], plain(value)]);
    if (wanted.state) assert.equal(this.connected ? 'connected' : 'disconnected', wanted.state);
    if (wanted.copies) assert.deepEqual(Object.fromEntries(copies), wanted.copies);
    this.beginAnew();
  }
}

function play(scenario, scenarios, start, pipelines = false) {
  const player = Object.assign(new Player(), { now: start, pipelines });
  const before = scenario.after ? scenarios.find((one) => one.name === scenario.after).steps : [];
  for (const [number, step] of [...before, ...scenario.steps].entries()) {
    try {
      player.step(step);
    } catch (fault) {
      fault.message = `step ${number + 1} of "${scenario.name}": ${JSON.stringify(step)}\n  ${fault.message}`;
      throw fault;
    }
  }
}

async function departedMembers() {
  const machine = new Machine(['tcp://a:3320']);
  const subscription = new Subscription(['news'], String, () => new Promise(() => {}), Infinity, {});
  subscription.live = true;
  for (let member = 0; member < 1500; member++) {
    machine.closed(machine.link(`tcp://m${member}:3320`), 'refused', 0);
    machine.trim();
    subscription.take(Buffer.from('cnews\0'), Buffer.concat([SIGNATURE, encode([member, 'news', 1, ''])]));
  }
  assert.equal(machine.links.size + machine.search.causes.size, 0);
  assert.deepEqual([subscription.messages.length, subscription.lost, subscription.numbers.size < 1024], [1500, 1, true]);
  await subscription.close();
}

function largeTokens() {
  const { codec } = leadersOf({ map: (name, options) => options });
  for (const token of [2 ** 53 - 1, 2n ** 53n, 2n ** 53n + 1n, 2n ** 63n + 1n]) {
    assert.equal(new Decoder(encode(token), 0).next(), token);
    assert.equal(codec.decode(codec.encode({ token, identity: 'me' })).token, token);
  }
}

async function longTimers() {
  const [realTimer, timers, year] = [globalThis.setTimeout, [], 365 * 86400 * 1000];
  globalThis.setTimeout = (...timer) => { timers.push(timer); };
  const outcome = fulfilledBy(new Promise(() => {}), performance.now() + year);
  for (const [callback, , ...values] of timers) callback(...values);
  globalThis.setTimeout = realTimer;
  assert.ok(timers.every(([, delay]) => delay <= TIMER_MAX));
  assert.ok(Math.abs(timers.reduce((sum, [, delay]) => sum + delay, 0) - year) < 60000);
  assert.equal(await outcome, false);
}

function stream({ name, in: pieces, messages, out = '', user }) {
  const frames = new Frames('DEALER', user && { name: user[0], password: user[1] });
  let found = [];
  let answer = user ? frames.begin().toString('hex') : '';
  try {
    for (const piece of pieces) {
      found.push(...frames.feed(Buffer.from(piece, 'hex')).map((parts) => parts.map((part) => part.toString('hex'))));
      answer += frames.answer.toString('hex');
      frames.answer = Buffer.alloc(0);
    }
  } catch {
    found = null;
  }
  assert.deepEqual([found, answer], [messages, out], name);
}

function url(text, endpoints, options) {
  if (endpoints) assert.deepEqual(parse(text), { endpoints, options });
  else assert.throws(() => parse(text), (fault) => fault instanceof TypeError && !fault.message.includes('secret'), text);
}

function error(op, status, name) {
  const request = new Request([op, 'm'], -1, KINDS[op] ?? WRITE);
  request.status = status;
  assert.equal(failure(request).name, name, `${op} with status ${status}`);
}

async function cursors({ name, cursor, in_snapshot: inSnapshot, reply: [last, changes, state], after }) {
  const watch = Object.assign(new Watch({ decode: String }, cursor), { inSnapshot });
  watch.receive([last, changes.map(([kind, key, ...rest]) => [kind, Buffer.from(key), ...rest]), state]);
  const found = [[watch.cursor, watch.inSnapshot]];
  for (const [kind, key, value, version, ttl] of changes) {
    assert.deepEqual(await watch.poll(), { kind, key, value: value ?? undefined, version, ttl: ttl < 0 ? Infinity : ttl / 1000 });
    found.push([watch.cursor, watch.inSnapshot]);
  }
  assert.deepEqual(found, after, name);
}

async function transaction({ name, function: actions, exchanges, result, fence }) {
  const left = [...exchanges];
  const thrown = new Error('thrown');
  const grid = new Grid('zgrid://unused/?codec=text');
  grid.run = async (request) => {
    const [record, [status, value, version]] = left.shift();
    assert.deepEqual(plain(request.record), record, `${name}: sent ${JSON.stringify(plain(request.record))}`);
    return Object.assign(request, { status, value, version });
  };
  const found = await grid.transact(async (tx) => {
    const values = [];
    for (const [action, map, ...rest] of actions) {
      if (action === 'throw') throw thrown;
      if (action === 'push') tx.map(map).queue(rest[0]).pushAfter(rest[2] / 1000, rest[1]);
      else if (action === 'ack') tx.ack(new Job(grid.map(map).queue(rest[0]), 30, rest[1]));
      else if (action === 'get') values.push(await tx.map(map).get(...rest) ?? null);
      else tx.map(map)[action](...rest);
    }
    return values;
  }, { fence }).catch((fault) => ({ LeaseLost: 'lease lost', Fenced: 'fenced' })[fault.name] ?? fault.message);
  assert.deepEqual([found, left], [result, []], `${name}: ${found}`);
}

//  A server that ends an open connection can send any text, including the client's own message for a refused login.
function refusedLogin() {
  const text = 'unknown user or wrong password; use the secret from a key file';
  const command = Buffer.from([4, 7 + text.length, ...Buffer.from('\x05ERROR'), text.length, ...Buffer.from(text)]);
  for (const isLogin of [true, false]) {
    const machine = new Machine(['tcp://a:3320']);
    const link = machine.link('tcp://a:3320');
    if (isLogin) link.frames = new Frames('DEALER', { name: 'app', password: 'secret' });
    machine.receive(link, Buffer.concat([isLogin ? link.frames.begin().subarray(0, 64) : READY, command]), 0);
    const reason = new Retry({ sockets: { machine }, channel: {} }, 'the test').overdue();
    assert.deepEqual([machine.search.denied(), reason.status], [isLogin, isLogin ? S.DENIED : S.UNAVAILABLE]);
    assert.ok(reason.message.includes(text));
  }
}

//  Copies have a limit of bytes, too.
function near() {
  const copies = new Near();
  copies.used = true;
  for (let number = 0; number < 200; number++) {
    const key = Buffer.from(String(number));
    copies.keep('m', key, { stamp: copies.stamp(key), status: 0, value: Buffer.alloc(1 << 20), link: { tells: true } });
  }
  assert.equal(copies.copies.size, 64);
  copies.forget('m', Buffer.from('199'));
  assert.equal(copies.bytes, 63 << 20);
}

const cases = JSON.parse(readFileSync(new URL('../../cases.json', import.meta.url)));
const tests = [...cases.slots.map(([key, slot]) => () => assert.equal(slotOf(Buffer.from(key, 'hex')), slot, key)),
  ...cases.urls.map((one) => () => url(...one)), ...cases.streams.map((one) => () => stream(one)),
  ...[...cases.errors, ...cases.feature_errors].map((one) => () => error(...one)),
  ...[...cases.scenarios, ...cases.feature_scenarios, ...cases.queue_scenarios]
    .flatMap((one) => STARTS.map((start) => () => play(one, cases.scenarios, start))),
  ...cases.pipeline_scenarios.map((one) => () => play(one, cases.pipeline_scenarios, 0, true)),
  ...[...cases.cursors, ...cases.collection_cursors].map((one) => () => cursors(one)),
  ...[...cases.transactions, ...cases.queue_transactions].map((one) => () => transaction(one)), near,
  departedMembers, refusedLogin, largeTokens, longTimers];
let failed = 0;
for (const test of tests) {
  try {
    await test();
  } catch (fault) {
    failed++;
    console.log(`FAILED: ${process.env.VERBOSE ? fault.stack : fault.message}`);
  }
}
console.log(`cases: ${tests.length - failed} passed, ${failed} failed`);
process.exitCode = failed ? 1 : 0;
