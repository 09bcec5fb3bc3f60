#  servers: starts zgrid and its peers in the setups that bench-load measures.
#  SPDX-License-Identifier: MPL-2.0
import binascii
import itertools
import os
import secrets
from functools import partial

from . import load, machine, processes
from .bench import Bench
from .load import Target

SLOTS = 16384


def _partition (key: bytes, partitions: int) -> int:
    return binascii.crc_hqx (key, 0) % SLOTS * partitions // SLOTS


class Zgrid:
    """A standalone node, or a cluster. Clients connect to the first member, or in sentinel mode to the master."""

    def __init__ (self, bench: Bench, *flags: str, members: int = 1, synced: bool = False,
                  authenticated: bool = False, filled: bool = True, copies: int = 2, sentinel: bool = False) -> None:
        self.bench, self._copies = bench, copies
        self._redis_endpoints: dict [str, str] = {}  # In sentinel mode, by the member's client endpoint
        flags += ('--set', f'cluster.copies={copies}')
        self._admin: tuple [str, ...] = ()
        self._login: dict [str, tuple [str, ...]] = {}
        if authenticated:
            flags += ('--set', f'node.keys={self._create_keys ()}')
        peers = [f'tcp://127.0.0.1:{processes.free_port ()}' for _ in range (members)]
        self._commands = []
        for index, peer in enumerate (peers):
            cluster = ['--peer', peer, '--seeds', ','.join (peers), '--expect', str (members)] if members > 1 else []
            disk = ['--data-dir', bench.directory (), '--set', 'storage.sync=always'] if synced else []
            port = str (processes.free_port ())  # With a fixed port, clients find a member again after a restart
            mode = []
            if sentinel:
                server = self._redis_endpoints [f'tcp://127.0.0.1:{port}'] = f'tcp://127.0.0.1:{processes.free_port ()}'
                mode = ['--sentinel', 'mymaster', '--set', f'gateway.endpoint={server}']
            self._commands.append (bench.zgridd_command ('--name', f'member{index}', *cluster, *disk, *mode, *flags, port=port))
        nodes = processes.start_servers (self._commands)
        self.processes = [process for process, _ in nodes]
        self.endpoints = {f'member{index}': endpoint for index, (_, endpoint) in enumerate (nodes)}
        self.endpoint = nodes [0] [1]
        if members > 1:
            processes.until ('a balanced cluster', partial (bench.is_balanced, self.endpoint, members, *self._admin,
                                                            copies=copies))
        if sentinel:
            self.endpoint = self.endpoints [self.primaries () [0]]
        if filled:
            load.fill (bench, self.target ('batch'))

    def addresses (self) -> list [str]:
        return [endpoint.removeprefix ('tcp://') for endpoint in self.endpoints.values ()]

    def kill (self) -> None:
        for process in self.processes:
            process.kill ()
            processes.stop (process)

    def restart (self, *indexes: int) -> None:
        """Starts members again that have been sent a signal, and waits until the cluster is safe."""
        for index in indexes:
            processes.until ('a member exits', lambda: self.processes [index].poll () is not None)
        for index, (process, _) in zip (indexes, processes.start_servers ([self._commands [index] for index in indexes])):
            self.processes [index] = process
        processes.until ('a safe cluster', lambda: all (map (self._is_safe, self.endpoints.values ())))

    def _is_safe (self, endpoint: str) -> bool:
        return self.bench.is_safe (endpoint, len (self.processes), *self._admin, copies=self._copies)

    def has_failed_over (self, index: int) -> bool:
        """True if other members have taken over all of this member's partitions."""
        other = self.endpoints [f'member{(index + 1) % len (self.processes)}']
        partitions = self.bench.ask (other, *self._admin, 'partitions')
        return bool (partitions) and all (one ['primary'] != f'member{index}' for one in partitions)

    def _create_keys (self) -> str:
        home = self.bench.directory ()
        keys, admin, app = (os.path.join (home, name) for name in ('keys', 'admin.key', 'app.key'))
        #  The tool must not save anything in the user's own configuration
        tool = ['env', f'XDG_CONFIG_HOME={home}', self.bench.program ('zgrid'), 'keys']
        processes.output ([*tool, 'new', keys, '--members', '127.0.0.1', '--key', admin])
        processes.output ([*tool, 'user', 'app', 'read,write:*', '--dir', keys, '--members', '127.0.0.1', '--key', app])
        with open (app) as file:
            fields = dict (line.split () for line in file)
        curve = ('-a', fields ['secret'], '-s', fields ['server'])
        self._login = {'zgrid': curve, 'batch': curve, 'redis': ('-u', 'app', '-a', fields ['secret'])}
        self._admin = ('--key', admin)
        return keys

    def target (self, protocol: str, endpoint: str | None = None) -> Target:
        endpoint = endpoint or self.endpoint
        if protocol == 'redis':
            endpoint = self._redis_endpoints.get (endpoint, endpoint)
        return Target (protocol, processes.port_of (endpoint), self._login.get (protocol, ()))

    def primaries (self) -> list [str]:
        return [one ['primary'] for one in self.bench.ask (self.endpoint, *self._admin, 'partitions')]

    def _local_partitions (self) -> list [bool]:
        """For each partition, whether the first member is its primary."""
        return [name == 'member0' for name in self.primaries ()]

    def _restrict (self, target: Target, wanted: list [bool]) -> Target:
        return load.with_keys (self.bench, target, (
            number for number in range (load.KEYS) if wanted [_partition (load.key (number), len (wanted))]))

    def hash_tag (self, local: bool) -> str:
        """A hash tag whose keys have their primary on the first member, or on another one."""
        partitions = self._local_partitions ()
        return next (f'{{{number}}}' for number in itertools.count ()
                     if partitions [_partition (b'%d' % number, len (partitions))] == local)

    def forwarded (self, protocol: str) -> Target:
        """Only keys of the other members."""
        return self._restrict (self.target (protocol), [not local for local in self._local_partitions ()])

    def at_primary (self, protocol: str) -> Target:
        """Only keys of the first member. Native requests go to a storage endpoint, as those of a routing client do."""
        local = self._local_partitions ()
        if protocol == 'redis':
            return self._restrict (self.target (protocol), local)
        routes = self.bench.ask (self.endpoint, *self._admin, 'routes')
        owner = routes ['owners'] [local.index (True)]
        return self._restrict (self.target (protocol, routes ['endpoints'] [owner]),
                               [one == owner for one in routes ['owners']])


def one_partition (bench: Bench, synced: bool = False, authenticated: bool = False) -> Zgrid:
    """Starts three members with a single partition. Clients connect to its primary."""
    cluster = Zgrid (bench, '--set', 'cluster.partitions=1', members=3, synced=synced, authenticated=authenticated)
    cluster.endpoint = cluster.endpoints [cluster.primaries () [0]]
    return cluster


def release_name (program: str) -> str:
    return ' '.join (machine.redis_release (program) or [program])


def has_waitaof (program: str) -> bool:
    release = machine.redis_release (program)
    return release is not None and [int (part) for part in release [1].split ('.') [:2]] >= [7, 2]


def redis (bench: Bench, program: str, *, replicas: int = 0, synced: bool = False, authenticated: bool = False) -> Target:
    """Redis or Valkey. Writes wait until a replica has them, or if synced, until all servers have them on disk."""
    def start (*settings: str) -> processes.Redis:
        disk = ('--appendonly', 'yes', '--appendfsync', 'always') if synced else ()
        return processes.Redis ('--dir', bench.directory (), *disk, *settings, program=program)

    def is_in_sync (server: processes.Redis) -> bool:
        link, disk = server.info ('replication'), server.info ('persistence')
        return link ['master_link_status'] == 'up' and disk ['aof_rewrite_in_progress'] == disk ['aof_rewrite_scheduled'] == '0'

    primary = start ('--repl-diskless-sync-delay', '0')
    flags: list [str] = []
    login: list [str] = []
    if authenticated:
        password = secrets.token_hex (16)
        primary.configure ('requirepass', password)
        flags, login = ['-a', password], ['--masterauth', password]
    followers = [start ('--replicaof', '127.0.0.1', str (primary.port), *login) for _ in range (replicas)]
    processes.until ('replicas in sync', lambda: all (map (is_in_sync, followers)))
    if replicas:
        flags += ['-W', str (replicas)] if synced else ['-w']
    return load.fill (bench, Target ('redis', primary.port, tuple (flags)))


def memcached (bench: Bench) -> Target:
    port = processes.free_port ()
    processes.start (['memcached', '-l', '127.0.0.1', '-p', str (port), '-U', '0', '-t', '1', '-u', 'nobody'])
    processes.until ('memcached', lambda: processes.is_listening (port), pause=0.02)
    return load.fill (bench, Target ('memcached', port))


def echo (bench: Bench) -> Target:
    port = processes.free_port ()
    processes.start_server ([bench.program ('bench-load'), 'serve', str (port)])
    return Target ('echo', port)
