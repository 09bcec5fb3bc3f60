//  quiet-watch: a watch without changes ends its snapshot and advances its cursor. Usage: quiet-watch.js URL
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { connect } from '../index.js';

async function quietPrefix(map) {
  const changes = await map.watch({ prefix: 'quiet', snapshot: true });
  if (changes.inSnapshot) assert.equal(await changes.poll(30), undefined);
  assert.equal(changes.inSnapshot, false);
  const before = changes.cursor;
  for (let round = 0; round < 300 && changes.cursor === before; round++) {
    await map.add('busy');
    assert.equal(await changes.poll(0.1), undefined);
  }
  assert.notEqual(changes.cursor, before);
}

const grid = await connect(process.argv[2], { timeout: 30 });
await quietPrefix(grid.map('quiet'));
await grid.close();
