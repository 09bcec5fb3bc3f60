//  identity: a client stays with its cluster when an address is reused. Usage: identity.js ZGRIDD [CHECK...]
//  SPDX-License-Identifier: MPL-2.0
import assert from 'node:assert/strict';
import { ClusterMismatch, Grid, connect } from '../index.js';
import { Identity } from '../lib/identity.js';
import { Subscription } from '../lib/topics.js';
import { Server, rejects, runChecks, same, server, waitFor } from './harness.js';

const named = (name) => ['--peer', 'tcp://127.0.0.1:0', '--set', `cluster.name=${name}`, '--set', 'cluster.partitions=7'];
const open = ({ endpoint }, options) => connect(endpoint, { codec: 'json', timeout: 30, ...options });
const BOTH_NAMES = /"staging".*"orders"/;
const staging = await new Server().start(...named('staging'));

const checks = {
  async expectedName() {
    await rejects(connect(`${staging.endpoint}?cluster=orders&timeout=600`), 'ClusterMismatch', BOTH_NAMES);
    await rejects(open(server, { cluster: 'orders' }), 'ClusterMismatch');
    await (await open(staging, { cluster: 'staging' })).close();
    for (const cluster of ['', 5]) assert.throws(() => new Grid(server.endpoint, { cluster }), TypeError);
  },

  async renamedCluster() {
    for (const identity of [new Identity(), new Identity('orders')]) {
      identity.learn({ cluster: 'c1', cluster_name: 'orders' });
      same(identity.mismatch({ cluster: 'c1', cluster_name: 'staging' }), undefined);
      assert.match(identity.mismatch({ cluster: 'c2', cluster_name: 'staging' }), BOTH_NAMES);
    }
  },

  async reusedAddress() {
    const reused = await new Server().start(...named('orders'));
    const grid = await open(reused);
    const [map, news] = [grid.map('m').withTimeout(0.3), await grid.subscribe('news')];
    await reused.start(...named('staging'));
    const other = await open(reused);
    await other.map('m').set('k', 'staging');
    await waitFor(() => map.get('k').then(assert.fail, (fault) => fault instanceof ClusterMismatch));
    await Promise.all([map.get('k'), map.set('k', 1), map.clear()].map((call) => rejects(call, 'ClusterMismatch', BOTH_NAMES)));
    same([await other.map('m').get('k'), await other.publish('news', 'staging')], ['staging', 0]);
    await reused.start(...named('orders'));
    await waitFor(() => grid.publish('news', 'orders'));
    same([await grid.map('m').add('n'), (await news.next()).value], [1, ['news', 'orders']]);
    await Promise.all([grid.close(), other.close()]);
  },

  //  The router is the right one, but its routes lead to the other cluster.
  async staleRoutes(grid) {
    const other = await open(staging);
    await Promise.all([grid.map('m').set('k', 'ours'), other.map('m').set('k', 'staging')]);
    const { value: routes } = await other.request('ROUTES');
    const { machine } = grid.sockets;
    machine.owners = [machine.link(routes.endpoints[0])];
    same(await grid.map('m').get('k'), 'ours');
    const where = () => [{ endpoint: routes.pubsub[0], router: staging.endpoint }];
    const news = new Subscription(['news'], String, where, Infinity, grid.safety, machine.identity);
    await waitFor(() => news.why instanceof ClusterMismatch);
    same(await other.publish('news', 1), 0);
    await Promise.all([news.close(), other.close()]);
  },
};

await runChecks('identity', checks);
