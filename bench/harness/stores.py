#  stores: zgrid against etcd, NATS, Olric and Valkey Cluster, each through its own Go client and with as many replicas.
#  The Go program in bench/stores sends the requests.
#  SPDX-License-Identifier: MPL-2.0
import os
from functools import partial
from typing import Callable, NamedTuple

from . import machine, processes, registry, servers, store_clusters, sustained
from .bench import Bench
from .lines import Line, Unit, field

KEYS = 10000
TASKS = (1, 50, 500)
OPERATIONS = {'write': 'writes', 'read': 'reads', 'swap': 'compare-and-swap'}
RATE = Unit ('k/s', 1e3, 2)
MILLISECONDS = Unit ('ms', 1e3, 2, lower_is_better=True)

Start = Callable [[], list [str]]  # Starts a cluster, and returns its addresses
Figures = dict [str, float]


class Store (NamedTuple):
    """A cluster and a client. Stores with the same `start` share their cluster."""

    name: str
    start: Start
    client: str
    flags: tuple [str, ...] = ()
    operations: tuple [str, ...] = tuple (OPERATIONS)


def _measurer (bench: Bench, replicas: int, synced: bool) -> Callable [[Store, str, int], Figures]:
    """Every round starts new clusters, because two starts of the same servers can differ by more than two rounds."""
    stop_previous_round = bench.once_per_round (processes.kill_all)

    def command (store: Store, addresses: list [str], operation: str) -> list [str]:
        return [os.path.join (store_clusters.programs (bench.options.build), 'stores'), f'-client={store.client}',
                f'-servers={",".join (addresses)}', f'-keys={bench.size (KEYS)}', f'-operation={operation}', *store.flags]

    @bench.once_per_round
    def cluster (start: Start) -> list [str]:
        store_clusters.programs (bench.options.build)
        stop_previous_round ()
        return start ()

    @bench.once_per_round
    def filled (store: Store) -> list [str]:
        addresses = cluster (store.start)
        processes.output (command (store, addresses, 'fill'))
        return addresses

    def run (store: Store, addresses: list [str], operation: str, tasks: int, seconds: float) -> Figures:
        return dict (processes.output_json ([*command (store, addresses, operation), f'-tasks={tasks}', f'-seconds={seconds}']))

    def filled_zgrid (store: Store, *flags: str) -> servers.Zgrid:
        stop_previous_round ()
        zgrid = servers.Zgrid (bench, *flags, members=store_clusters.MEMBERS, copies=replicas, synced=True, filled=False)
        processes.output (command (store, zgrid.addresses (), 'fill'))
        return zgrid

    @bench.once_per_round
    def measure (store: Store, operation: str, tasks: int) -> Figures:
        if not synced or operation == 'read' or tasks == 1:  # One task would take minutes to fill the log
            return run (store, filled (store), operation, tasks, bench.options.seconds)
        if store.name != 'zgrid':
            return run (store, filled (store), operation, tasks, sustained.seconds (bench))
        return sustained.through_snapshots (bench, partial (filled_zgrid, store), lambda zgrid, seconds: run (
            store, zgrid.addresses (), operation, tasks, seconds))

    return measure


def _setup (replicas: int, synced: bool) -> str:
    return f'3 members, {replicas} replicas {"synced" if synced else "in memory"}'


def _lines (bench: Bench, replicas: int, synced: bool, peers: list [Store]) -> list [Line]:
    """The throughput and the p99 for each operation, number of tasks and peer."""
    measure = _measurer (bench, replicas, synced)
    zgrid = Store ('zgrid', partial (store_clusters.zgrid, bench, replicas, synced), 'zgrid')
    return [Line (f'{_setup (replicas, synced)}: {label}, {tasks} task{"s" if tasks > 1 else ""}, {metric}, against {peer.name}',
                  unit, field (partial (measure, zgrid, operation, tasks), figure),
                  {peer.name: field (partial (measure, peer, operation, tasks), figure)})
            for operation, label in OPERATIONS.items () for tasks in TASKS for peer in peers if operation in peer.operations
            for metric, figure, unit in (('throughput', 'per_second', RATE), ('p99', 'p99_us', MILLISECONDS))]


def _valkey_cluster (bench: Bench, synced: bool) -> Start:
    def start () -> list [str]:
        #  Compare-and-swap uses SET IFEQ, which earlier releases lack
        product, version = machine.redis_release (bench.options.valkey) or ('', '0.0')
        if product != 'Valkey' or [int (part) for part in version.split ('.') [:2]] < [8, 1]:
            raise processes.Failed ('this row needs Valkey 8.1 or later; see --valkey')
        return store_clusters.valkey (bench, synced)

    return start


def _valkey (bench: Bench, synced: bool) -> list [Store]:
    """Both clients, with and without waiting for the replica. Waiting does not affect reads."""
    start, wait = _valkey_cluster (bench, synced), 'WAITAOF' if synced else 'WAIT'
    name = f'{servers.release_name (bench.options.valkey)} Cluster'
    return [store for client in ('go-redis', 'rueidis')
            for store in (Store (f'{name}, {client}, `{wait}`', start, client, (f'-wait={wait}',), ('write', 'swap')),
                          Store (f'{name}, {client}, no waiting', start, client))]


def three_synced (bench: Bench) -> list [Line]:
    return _lines (bench, 3, True, [Store (registry.ETCD, partial (store_clusters.etcd, bench), 'etcd'),
                                    Store (store_clusters.NATS, partial (store_clusters.nats, bench), 'nats', ('-replicas=3',))])


def two_synced (bench: Bench) -> list [Line]:
    return _lines (bench, 2, True, _valkey (bench, synced=True))


def two_in_memory (bench: Bench) -> list [Line]:
    olric = Store (store_clusters.OLRIC, partial (store_clusters.olric, bench, 2), 'olric', ('-replicas=2',), ('write', 'read'))
    return _lines (bench, 2, False, [olric, *_valkey (bench, synced=False)])


def cluster_client (bench: Bench) -> list [Line]:
    """The same Redis Cluster client on both sides. zgrid waits for its replica, and Valkey does not."""
    measure = _measurer (bench, 2, False)
    zgrid = Store ('zgrid', partial (store_clusters.zgrid, bench, 2, False), 'rueidis')
    valkey = Store (f'{servers.release_name (bench.options.valkey)} Cluster, no waiting', _valkey_cluster (bench, False),
                    'rueidis')
    return [Line (f'{_setup (2, False)}: SET from 50 tasks with rueidis as a cluster client', RATE,
                  field (partial (measure, zgrid, 'write', 50), 'per_second'),
                  {valkey.name: field (partial (measure, valkey, 'write', 50), 'per_second')}, 0.7)]
