//  ordering: which requests for one key may be in flight together while transactions are open.
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { Ordering } from '../lib/ordering.js';

const open = new Map();
const sent = [];
const ordering = new Ordering(open, (request) => sent.push(request));
let rank = 0;

//  p is a PUT, t is a transaction, and g and c are a GET and a commit that are optimistic.
function ask(letter) {
  const record = 'tc'.includes(letter) ? ['TRANSACT', null, null, [[['m', 'k', 1]], []]] : [letter === 'g' ? 'GET' : 'PUT', 'm', 'k'];
  const request = { record, rank: ++rank, optimistic: 'gc'.includes(letter) };
  open.set(rank, request);
  if (ordering.admit(request)) sent.push(request);
  return request;
}

function finish(request) {
  open.delete(request.rank);
  ordering.finish(request);
}

const expected = [];
for (const turn of 'cgc pg c t t cg p'.split(' ').map((word) => [...word].map(ask))) {
  expected.push(...turn);
  for (const request of turn.reverse()) {
    assert.deepEqual(sent, expected);
    finish(request);
  }
}

//  A held write keeps its place after the last transaction, however many requests come and go.
const [commit, read, write] = [...'cgp'].map(ask);
finish(commit);
for (let round = 0; round < 10; round++) finish(ask('p'));
const last = ask('p');
finish(read);
assert.deepEqual(sent, [...expected, commit, read, write, last]);
console.log('ordering: passed');
