//  sums_script: how many keys a client of a cluster finds at all masters. Arguments: ioredis|redis HOST:PORT. Prints what
//  SCAN, KEYS and DBSIZE say, as JSON.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

const [library, address] = process.argv.slice(2);
const at = address.lastIndexOf(':');
const socket = { host: address.slice(0, at), port: Number(address.slice(at + 1)) };

async function ioredis() {
  const Redis = require('ioredis');
  const cluster = new Redis.Cluster([socket]);
  await cluster.get('any'); // Then it knows the masters
  const sums = { scan: 0, keys: 0, size: 0 };
  for (const node of cluster.nodes('master')) {
    for await (const some of node.scanStream({ count: 100 }))
      sums.scan += some.length;
    sums.keys += (await node.keys('*')).length;
    sums.size += await node.dbsize();
  }
  return sums;
}

async function nodeRedis() {
  const cluster = require('redis').createCluster({ rootNodes: [{ socket }] });
  await cluster.connect();
  const sums = { scan: 0, keys: 0, size: 0 };
  //  It lists a master for each range of slots
  for (const master of new Set(cluster.masters)) {
    const node = await cluster.nodeClient(master);
    for await (const some of node.scanIterator({ COUNT: 100 }))
      sums.scan += some.length;
    sums.keys += (await node.keys('*')).length;
    sums.size += await node.dbSize();
  }
  return sums;
}

(library === 'ioredis' ? ioredis() : nodeRedis()).then((sums) => {
  console.log(JSON.stringify(sums));
  process.exit(0);
}, (fault) => {
  console.error(fault);
  process.exit(1);
});
