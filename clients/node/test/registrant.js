//  registrant: the Node.js client's part in tests/system/check_client_registry.py, which describes its commands.
//  SPDX-License-Identifier: MPL-2.0
import { createInterface } from 'node:readline';
import { connect } from '../index.js';

const grid = await connect(process.argv[2], { codec: 'text' });
const onError = () => {};
let kept;
let table;
let changes;
for await (const line of createInterface({ input: process.stdin })) {
  const [command, name, key] = line.split(' ');
  if (command === 'open') {
    await Promise.all([kept?.close(), table?.close()]);
    changes = 0;
    kept = grid.map(name).keep(key, 'here', { ttl: 3, onError });
    table = grid.map(name).follow({ prefix: 'config/', maxEntries: 100, onChange: () => changes++, onError });
  }
  console.log([kept.state === 'up' ? 'up' : 'down', kept.error?.status ?? 0, table.state, table.error?.status ?? 0, changes,
    ...[...table].map((entry) => entry.join('='))].join(' '));
}
await grid.close();
