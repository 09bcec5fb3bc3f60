#  store_clusters: starts three members of each store that bench/stores drives. Each function returns their addresses.
#  SPDX-License-Identifier: MPL-2.0
import json
import os
import subprocess
from functools import cache

from . import processes, registry, servers
from .bench import Bench

MODULE = os.path.join (os.path.dirname (registry.MODULE), 'stores')
NATS, OLRIC = 'NATS 2.15.3', 'Olric 0.7.3'  # As pinned in go.mod
MEMBERS = 3


@cache
def programs (build: str) -> str:
    """Builds the program `stores` and the servers of NATS and Olric, and returns their directory."""
    directory = os.path.join (build, 'bench-stores', '')
    processes.output (['go', 'build', '-C', MODULE, '-mod=readonly', '-buildvcs=false', '-o', directory, '.', 'tool'])
    return directory


def _addresses () -> list [str]:
    return [f'127.0.0.1:{processes.free_port ()}' for _ in range (MEMBERS)]


def _start (bench: Bench, program: str, address: str, settings: object) -> None:
    """NATS and Olric both accept JSON as their configuration."""
    path = os.path.join (bench.directory (), 'settings')
    with open (path, 'w') as file:
        json.dump (settings, file, indent=1)
    processes.start ([os.path.join (programs (bench.options.build), program), '-c', path], stdin=subprocess.DEVNULL)
    processes.until (program, lambda: processes.is_listening (processes.port_of (address)))


def zgrid (bench: Bench, replicas: int, synced: bool) -> list [str]:
    return servers.Zgrid (bench, members=MEMBERS, copies=replicas, synced=synced, filled=False).addresses ()


def etcd (bench: Bench) -> list [str]:
    return [endpoint.removeprefix ('http://') for endpoint in registry.Etcd (bench).endpoints.values ()]


def nats (bench: Bench) -> list [str]:
    """The client creates the bucket, and chooses its number of replicas."""
    addresses, peers = _addresses (), _addresses ()
    for index, (address, peer) in enumerate (zip (addresses, peers)):
        directory = bench.directory ()
        _start (bench, 'nats-server', address, {
            'server_name': f'member{index}', 'listen': address, 'log_file': os.path.join (directory, 'log'),
            'jetstream': {'store_dir': directory, 'sync_interval': 'always'},
            'cluster': {'name': 'bench', 'listen': peer, 'routes': [f'nats://{other}' for other in peers if other != peer]}})
    return addresses


def olric (bench: Bench, replicas: int) -> list [str]:
    """A write waits for all replicas. Partitions forget their previous owners when the routing table is pushed, so a short
    interval lets a new cluster settle."""
    addresses, peers = _addresses (), _addresses ()
    for index, (address, peer) in enumerate (zip (addresses, peers)):
        _start (bench, 'olric-server', address, {
            'server': {'bindAddr': '127.0.0.1', 'bindPort': processes.port_of (address), 'replicaCount': replicas,
                       'writeQuorum': replicas, 'readQuorum': 1, 'replicationMode': 0, 'memberCountQuorum': 1,
                       'routingTablePushInterval': '10s'},
            'logging': {'verbosity': 1, 'level': 'ERROR', 'output': 'stderr'},
            'memberlist': {'environment': 'lan', 'bindAddr': '127.0.0.1', 'bindPort': processes.port_of (peer),
                           'joinRetryInterval': '100ms', 'maxJoinAttempts': 100 if index else 1, 'peers': peers [:index]}})
    return addresses


def valkey (bench: Bench, synced: bool) -> list [str]:
    """Three primaries with a replica each. Only the primaries' addresses are returned."""
    def start () -> tuple [processes.Redis, int]:
        bus = processes.free_port ()
        disk = ('--appendonly', 'yes', '--appendfsync', 'always') if synced else ()
        return processes.Redis ('--dir', bench.directory (), '--cluster-enabled', 'yes', '--cluster-port', str (bus),
                                '--repl-diskless-sync-delay', '0', *disk, program=bench.options.valkey), bus

    def ask (node: processes.Redis, command: str) -> str:
        node.link.sendall (command.encode () + b'\r\n')
        reply = node.line ()
        return (node.line () if reply.startswith (b'$') else reply).decode ()

    def is_ready (replica: processes.Redis) -> bool:
        disk = replica.info ('persistence')
        return (replica.info ('replication').get ('master_link_status') == 'up'
                and disk ['aof_rewrite_in_progress'] == disk ['aof_rewrite_scheduled'] == '0')

    def has_all_slots (node: processes.Redis) -> bool:
        node.link.sendall (b'CLUSTER INFO\r\n')
        node.line ()
        return b'cluster_state:ok' in list (iter (node.line, b''))

    nodes, buses = zip (*(start () for _ in range (2 * MEMBERS)))
    for index, node in enumerate (nodes):
        ask (node, f'CLUSTER SET-CONFIG-EPOCH {index + 1}')
        if index < MEMBERS:
            ask (node, f'CLUSTER ADDSLOTSRANGE {servers.SLOTS * index // MEMBERS} {servers.SLOTS * (index + 1) // MEMBERS - 1}')
        for other, bus in zip (nodes [:index], buses):
            ask (node, f'CLUSTER MEET 127.0.0.1 {other.port} {bus}')
    processes.until ('a Valkey cluster', lambda: all (map (has_all_slots, nodes)))
    for primary, replica in zip (nodes, nodes [MEMBERS:]):
        ask (replica, f'CLUSTER REPLICATE {ask (primary, "CLUSTER MYID")}')
    processes.until ('replicas in sync', lambda: all (map (is_ready, nodes [MEMBERS:])))
    return [f'127.0.0.1:{node.port}' for node in nodes [:MEMBERS]]
