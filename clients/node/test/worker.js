//  worker: the Node.js client's part in tests/system/check_client_outage.py. Usage: worker.js URL QUEUE
//  SPDX-License-Identifier: MPL-2.0
import { once } from 'node:events';
import { connect } from '../index.js';

const [url, queue] = process.argv.slice(2);
const [watching, working] = await Promise.all([connect(url, { codec: 'text' }), connect(url, { codec: 'text' })]);
const watch = await watching.map('news').watch();
console.log('ready');
const change = watch.poll(120);
const job = await working.queue(queue).take({ lease: 120 });
console.log(job.value);
await once(process.stdin, 'data');
console.log(await job.ack() ? 'acknowledged' : 'too late');
console.log((await change).value);
process.exit(0);
