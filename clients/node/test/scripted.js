//  scripted: followed and owned tables against scripted replies, for the sequences that a real server rarely produces.
//  Usage: scripted.js ZGRIDD [CHECK...]
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FollowedRows } from '../index.js';
import { S } from '../lib/errors.js';
import { rejects, runChecks, same } from './harness.js';

const bytes = (text) => (text === null ? null : Buffer.from(String(text)));
const put = (key, value) => ['put', bytes(key), bytes(value)];
const remove = (key) => ['delete', bytes(key), null];
const rows = (key, words, flags) => ['rows', bytes(key), { reset: false, owned: true, loading: false, ...flags, rows: words.map(bytes) }];
const numbered = (count, value = 1) => Array.from({ length: count }, (_, at) => [`row${at}`, value]);
const plain = (value) => (value instanceof FollowedRows ? Object.fromEntries(value) : value);
const stateOf = (table) => Object.fromEntries([...table].map(([key, value]) => [key, plain(value)]));
const lineOf = ({ kind, key, field, value }) => [kind, key, field, typeof value === 'number' ? value : undefined]
  .filter((word) => word !== undefined).join(' ');

//  Takes the place of a client's connections, so that a check can answer each request.
class Script {
  #waiting = [];

  constructor(grid) {
    grid.channel.open = () => {};
    grid.sockets.abandon = (request) => request.answer?.(S.TIMEOUT);
    grid.sockets.run = (request) => new Promise((resolve) => {
      request.answer = (status, value, more) => {
        this.#waiting = this.#waiting.filter((other) => other !== request);
        request.answer = undefined;
        resolve(Object.assign(request, { status, value }, more));
      };
      [request.op, , request.key, request.words, request.options] = request.record;
      if (request.op === 'UNKEEP' || request.options.release) request.answer(S.OK);
      else this.#waiting.push(request);
    });
  }

  async next(op) {
    for (;;) {
      await nextTurn();
      const request = this.#waiting.find((one) => one.op === op);
      if (request) return request;
    }
  }

  //  Answers a table, and returns its next request.
  async changes(changes, info) {
    (await this.next('CHANGES')).answer(S.OK, ['cursor', changes, { snapshot: false, more: false, reachable: true, ...info }]);
    return this.next('CHANGES');
  }

  commit(...changes) {
    return this.changes(changes, { ends: [changes.length] });
  }

  //  Answers an OWN, and returns its flags and rows.
  async own(status = S.OK, token = 7) {
    const request = await this.next('OWN');
    const { step, reset, loading } = request.options;
    request.answer(status, token, { version: step });
    return [reset && 'reset', loading && 'loading', ...request.words.map(String)].filter(Boolean).join(' ');
  }
}

function follow(grid, options) {
  const [script, commits, errors] = [new Script(grid), [], []];
  const table = grid.map('m').follow({ rows: true, onState() {}, onError: (fault) => errors.push(fault),
    onCommit: (changes) => commits.push(changes.map(lineOf)), ...options });
  return { script, commits, errors, table };
}

async function own(grid, options) {
  const [script, errors] = [new Script(grid), []];
  const mine = grid.map('m').own('me', { ttl: 3600, onState() {}, onError: (fault) => errors.push(fault), ...options });
  same(await script.own(), 'reset');
  await mine.waitUp();
  return { script, errors, mine };
}

const checks = {
  async commitSpansReplies(grid) {
    const seen = [];
    const { script, commits, table } = follow(grid, { onChange: () => seen.push(table.get('a') + table.get('b')) });
    await script.changes([put('a', 10)], { snapshot: true, more: true, ends: [] });
    same([table.size, stateOf(table)], [0, {}]);
    await script.commit(put('b', 0));
    await script.changes([put('a', 9), put('b', 1), put('a', 5), put('c', 0)], { more: true, ends: [2] });
    same([table.size, table.has('c'), stateOf(table)], [2, false, { a: 9, b: 1 }]);
    (await script.next('CHANGES')).answer(S.UNAVAILABLE);
    await script.changes([put('b', 5)], { more: true, ends: [] });
    await script.commit();
    same(commits, [['put a 10', 'put b 0'], ['put a 9', 'put b 1'], ['put a 5', 'put c 0', 'put b 5']]);
    same(new Set(seen), new Set([10]));
  },

  async largeCommitAppearsAtOnce(grid) {
    const { script, table } = follow(grid, { onCommit: undefined });
    const wordsOf = (value) => numbered(50000, value).flat();
    await script.commit(rows('h', wordsOf(1)), put('version', 1));
    const [hash, states] = [table.get('h'), new Set()];
    let [turns, isDone] = [0, false];
    script.commit(put('version', 2), rows('h', [...wordsOf(2), 'extra', 2], { reset: true })).then(() => {
      isDone = true;
    });
    for (; !isDone; turns++) {
      states.add([table.get('version'), hash.size, hash.get('row0'), hash.get('row49999'), hash.has('extra')].join());
      await nextTurn();
    }
    same([...states], ['1,50000,1,1,false', '2,50001,2,2,true']);
    assert.ok(turns > 3, 'the commit has blocked the event loop');
  },

  async firstSnapshotIsAbandoned(grid) {
    const { script, table } = follow(grid, { onCommit: undefined });
    await script.changes([put('gone', 1), rows('h', ['gone', 1])], { snapshot: true, more: true, ends: [] });
    (await script.next('CHANGES')).answer(S.CURSOR_EXPIRED);
    await script.changes([put('a', 1), put('b', 1), rows('h', ['x', 1]), remove('b')], { snapshot: true, more: true, ends: [] });
    same([table.size, table.has('a'), stateOf(table)], [0, false, {}]);
    await script.commit(rows('h', ['y', 2], { reset: true }));
    same([table.size, table.has('gone'), stateOf(table)], [2, false, { a: 1, h: { y: 2 } }]);
  },

  async valuesAreComparedByTheirBytes(grid) {
    const { script, commits, table } = follow(grid);
    for (const size of [1, 254, 255, 5000]) {
      for (const last of 'aab') await script.commit(put('é', JSON.stringify(last.padStart(size))));
      same([commits.splice(0), table.get('é')], [[['put é'], ['put é']], 'b'.padStart(size)]);
    }
  },

  async changesOfRows(grid) {
    let last;
    const { script, commits, errors, table } = follow(grid, { maxEntries: 1, onChange: (change) => (last = change) });
    await script.commit(rows('h', ['a', 1, 'b', 2], { reset: true }));
    const hash = table.get('h');
    await script.commit(rows('h', ['a', 1, 'missing', null]));
    await script.commit(rows('h', [], { loading: true }));
    same([hash.loading, hash.owned, hash.size], [true, true, 2]);
    await script.commit(remove('h'), rows('h', ['a', 1], { reset: true }), rows('h', ['c', 3]));
    await script.commit(rows('h', ['a', 'not JSON']));
    assert.equal(table.get('h'), hash);
    await script.commit(rows('h', ['never', 1]), remove('h'));
    same(commits, [['put h', 'put h a 1', 'put h b 2'], ['put h'], ['delete h b', 'put h c 3', 'put h'], ['delete h a'], ['delete h']]);
    same([plain(last.previous), errors.map(({ name, key, field }) => [name, key, field])], [{ c: 3 }, [['CodecError', 'h', 'a']]]);
  },

  //  The table, and a copy that is built only from its callbacks, must both equal a model after each commit.
  async randomCommits(grid) {
    let seed = 1;
    const random = (limit) => (seed = seed * 48271 % 2147483647) % limit;
    const copy = {};
    const { script, table } = follow(grid, { onChange({ kind, key, field, value, previous }) {
      const [holder, name] = field === undefined ? [copy, key] : [copy[key], field];
      if (value instanceof FollowedRows && value === previous) return;
      same(plain(previous), holder[name]);
      if (kind === 'delete') delete holder[name];
      else holder[name] = value instanceof FollowedRows ? {} : value;
    } });
    let [model, visible] = [{}, {}];
    const randomChange = () => {
      const [key, field, value, kind] = [`k${random(3)}`, `f${random(4)}`, random(3), random(8)];
      if (kind === 0) return delete model[key] && remove(key);
      if (kind === 1) return put(key, model[key] = value);
      if (kind === 2 || typeof model[key] !== 'object') model[key] = {};
      if (kind === 3) delete model[key][field];
      else model[key][field] = value;
      return rows(key, [field, kind === 3 ? null : value], { reset: kind === 2 });
    };
    for (let round = 0; round < 3000; round++) {
      if (round % 500 === 499) {
        (await script.next('CHANGES')).answer(S.CURSOR_EXPIRED);
        model = {};
      }
      const [changes, ends] = [Array.from({ length: random(5) }, randomChange), random(2)];
      await script.changes(changes, { more: !ends, ends: ends ? [changes.length] : [] });
      if (ends) visible = JSON.parse(JSON.stringify(model));
      same([stateOf(table), copy, table.size], [visible, visible, Object.keys(visible).length]);
    }
  },

  async limitsOfCommits(grid) {
    const { script, table } = follow(grid, { maxBytes: 20 });
    await script.commit(put('a', 1));
    const { options } = await script.changes(numbered(11).map((_, at) => put('a', at)), { more: true, ends: [] });
    same([options.snapshot, stateOf(table)], [true, { a: 1 }]);
    (await script.next('CHANGES')).answer(S.OK, ['cursor', [rows('h', numbered(5).flat())], { ends: [1] }]);
    await rejects(table.sync(), 'TableTooLarge', /maxBytes/);
    same(stateOf(table), { a: 1 });
  },

  async syncNeedsALaterRequest(grid) {
    const { script, table } = follow(grid);
    await script.commit();
    assert.ok((await script.commit()).options.wait > 0);
    const done = [];
    table.sync().then(() => done.push('first'));
    const { wait, sync } = (await script.next('CHANGES')).options;
    table.sync().then(() => done.push('second'));
    same([wait, (await script.changes([put('a', 1)], { more: true, ends: [1] })).options.sync], [0, sync]);
    const { options } = await script.commit(put('a', 2));
    same([options.wait, done], [0, ['first']]);
    assert.ok(options.sync && options.sync !== sync);
    await script.changes([put('a', 3)], { reachable: false, ends: [1] });
    await rejects(table.sync({ timeout: 0 }), 'Timeout');
    same([done, table.error], [['first'], undefined]);
    assert.ok((await script.commit()).options.wait > 0);
    same(done, ['first', 'second']);
  },

  async unsupportedRequests(grid) {
    const script = new Script(grid);
    const map = grid.map('m');
    for (const [start, op] of [[() => map.follow({ rows: true }), 'CHANGES'], [() => map.own('k'), 'OWN'],
      [() => map.keep('k', 1, { ifFree: true }), 'KEEP']]) {
      const work = start();
      const failed = rejects(work.waitUp?.() ?? work.waitSynced(), 'ServerTooOld', /zgrid upgrade finish/);
      (await script.next(op)).answer(S.BADOP);
      await failed;
      await work.close();
    }
  },

  async unansweredRowsAreSentAgain(grid) {
    const { script, mine } = await own(grid);
    const first = mine.update({ a: 1, b: 1 });
    const { options } = await script.next('OWN');
    const second = mine.update({ c: 2 }, { delete: ['a'] });
    same([await script.own(S.MAYBE), await first, await second], ['a 1 b 1', false, false]);
    await rejects(mine.waitUp({ timeout: 0 }), 'Timeout');
    same((await script.next('OWN')).options, { ...options, step: options.step + 1 });
    same(await script.own(), 'a null c 2 b 1');
    await mine.waitUp();
    same([mine.state, mine.error], ['up', undefined]);
  },

  async lapseReloadsInPieces(grid) {
    const { script, mine } = await own(grid);
    mine.update(numbered(1500));
    same((await script.own()).split(' ').length, 3000);
    const stored = mine.set('new', 1);
    await script.own(S.NOTFOUND);
    await script.next('OWN');
    same(mine.state, 'down');
    assert.match(await script.own(), /^reset loading row0 1 .* row999 1$/);
    await rejects(mine.waitUp({ timeout: 0.01 }), 'Timeout');
    same(mine.state, 'up');
    assert.match(await script.own(), /^row1000 1 .* new 1$/);
    same(await stored, true);
  },

  async renewalOverlapsAReset(grid) {
    const { script, mine } = await own(grid, { ttl: 3, ifFree: true });
    const renewal = await script.next('RENEW');
    const cleared = mine.clear();
    await script.next('OWN');
    renewal.answer(S.REPLACED);
    same([await script.own(S.OK, 8), await cleared, mine.token], ['reset', true, 8]);
  },

  async removalsPassAFullServer(grid) {
    const { script, errors, mine } = await own(grid);
    const added = mine.set('new', 1);
    await script.next('OWN');
    const removed = mine.delete('old');
    same([await script.own(S.NOMEM), await added], ['new 1', false]);
    same([await script.own(), await removed, mine.error.name], ['old null', true, 'Full']);
    same(await script.own(), 'new 1');
    await mine.waitUp();
    same([mine.error, errors.length], [undefined, 1]);
  },

  async loweredLimit(grid) {
    const { script, errors, mine } = await own(grid);
    const results = Promise.allSettled([mine.update(numbered(50)), mine.set('large', 1)]);
    const sent = new Set();
    for (let isLoading = true; isLoading;) {
      const { words, options } = await script.next('OWN');
      const isRejected = words.length > 16 || words.some((word, at) => String(word) === 'large' && words[at + 1]);
      if (!isRejected) for (const word of words) sent.add(String(word));
      await script.own(isRejected ? S.TOOBIG : S.OK);
      isLoading = isRejected || options.loading;
    }
    const [{ value }, { reason }] = await results;
    same([value, reason.status, reason.field, errors, mine.size], [true, S.TOOBIG, 'large', [reason], 50]);
    assert.ok(numbered(50).every(([field]) => sent.has(field)));
  },

  async claimStaysWithANameInDoubt(grid) {
    const script = new Script(grid);
    const claimed = grid.map('m').claim(['a', 'b', 'c'], 1);
    const [names, instances] = [[], new Set()];
    for (const status of [S.EXISTS, S.MAYBE, S.REPLACED, S.OK]) {
      const request = await script.next('KEEP');
      names.push(String(request.key));
      instances.add(request.options.instance);
      request.answer(status, 5);
    }
    const { key, token } = await claimed;
    same([names, instances.size, key, token], [['a', 'b', 'b', 'c'], 1, 'c', 5]);
  },
};

await runChecks('scripted', checks);
