//  closer: the Node.js client's part in tests/system/check_client_close.py. Usage: closer.js URL
//  SPDX-License-Identifier: MPL-2.0
import { once } from 'node:events';
import { connect } from '../index.js';

const grid = await connect(process.argv[2]);
await grid.lock('a', { lease: 30 }, async () => {
  for (const key of ['a', 'b', '{a}2']) await grid.map('close').add(key);
});
await grid.map('close').get('c');
console.log('ready');
await once(process.stdin, 'data');
await grid.close();
