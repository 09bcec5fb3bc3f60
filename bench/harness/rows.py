#  rows: the names of all rows. A row is a group of lines that share their servers (see lines.py).
#  SPDX-License-Identifier: MPL-2.0
from . import (bad_input, bullmq, c_client, client_libraries, copies, cpu, datatypes, deployments, embedded, expiry, failover,
               fanout, follower_clients, followers, gateway, imports, instructions, limit, members, memory, monitoring, pipelines,
               registry, round_trips, scale, several_keys, single, storage, stores, syncs, watch)
from .rounds import Row

DEPLOYMENTS: dict [str, Row] = {
    'authenticated': deployments.authenticated, 'replicated-synced': deployments.replicated_synced,
    'replicated': deployments.replicated, 'synced': deployments.synced, 'beside-writers': deployments.beside_writers,
    'in-memory': deployments.in_memory, 'syscalls': cpu.syscalls, 'threads': cpu.threads, 'idle': cpu.idle,
    'authenticated-primary': deployments.authenticated_primary, 'three-replicas': deployments.three_replicas,
    'deep-pipelines': deployments.deep_pipelines, 'one-partition': deployments.one_partition,
    'tail': deployments.tail, 'failover': failover.failover}
BASICS: dict [str, Row] = {
    'pipelined': c_client.pipelined, 'batches': c_client.batches, 'single': single.single, 'client': c_client.client,
    'latency': c_client.latency, 'unpipelined': c_client.unpipelined, 'embedded': embedded.embedded,
    'copies': copies.copies, 'fanout': fanout.fanout, 'storage': storage.storage, 'memory': memory.memory,
    'grow': embedded.grow, 'bad-input': bad_input.bad_input}
EXTRAS: dict [str, Row] = {
    'near': c_client.near, 'moves-stream': copies.moves_stream, 'expiry': expiry.expiry, 'locks': c_client.locks,
    'mix': c_client.mix, 'scan': c_client.scan, 'statistics': monitoring.statistics, 'scrape': monitoring.scrape,
    'gateway': gateway.gateway, 'import': imports.imports, 'scale': scale.scale, 'watch': watch.watch,
    'transactions': deployments.transactions, 'members': members.members, 'client-libraries': client_libraries.clients}
COLLECTIONS: dict [str, Row] = {
    'collection-commands': datatypes.commands, 'collection-growth': datatypes.growth,
    'collection-memory': datatypes.memory, 'collection-removal': datatypes.removal, 'bullmq': bullmq.bullmq,
    'several-keys': several_keys.several_keys, 'pipelines': pipelines.pipelines,
    'small-collections': datatypes.small_memory, 'bullmq-synced': bullmq.synced}
COUNTS: dict [str, Row] = {'instructions': instructions.instructions, 'round-trips': round_trips.round_trips,
                           'scattered-instructions': instructions.scattered, 'syncs': syncs.syncs}
REGISTRY: dict [str, Row] = {
    'registry-idle': registry.idle, 'registry-changes': registry.changes, 'idle-watchers': registry.watchers,
    'registry-failures': registry.failures}
FOLLOWERS: dict [str, Row] = {
    'followers-small': followers.small, 'followers-delay': followers.delay, 'followers-changes': followers.changes,
    'followers-bulk': followers.bulk, 'followers-owned': followers.owned, 'followers-clients': follower_clients.clients,
    'registry-changes': registry.changes}
STORES: dict [str, Row] = {
    'stores-3-synced': stores.three_synced, 'stores-2-synced': stores.two_synced, 'stores-2-in-memory': stores.two_in_memory,
    'cluster-client': stores.cluster_client, 'limit': limit.limit}

GROUPS = {'deployments': DEPLOYMENTS, 'basics': BASICS, 'extras': EXTRAS, 'collections': COLLECTIONS, 'counts': COUNTS,
          'registry': REGISTRY, 'followers': FOLLOWERS, 'stores': STORES}
ROWS = DEPLOYMENTS | BASICS | EXTRAS | COLLECTIONS | COUNTS | REGISTRY | FOLLOWERS | STORES
