#  deployments: zgrid with a disk, with replicas and with authentication, against Valkey with the same guarantees.
#  SPDX-License-Identifier: MPL-2.0
import shutil
from functools import cache, partial
from typing import Callable, NamedTuple

from . import load, processes, servers, sustained
from .bench import Bench
from .lines import MICROSECONDS, THOUSANDS, WHOLE_MICROSECONDS, Line, Probe, Unit, field
from .load import PROTOCOLS, Shape, Target

RATE = Unit (THOUSANDS.name, THOUSANDS.scale, digits=2)  # One connection reaches only a few thousand synced writes
WRITERS = 10


class Case (NamedTuple):
    shape: Shape
    target: float | None = None
    at_primary: bool = False


def _lines (bench: Bench, setup: str, start: Callable [[], servers.Zgrid], peers: dict [str, Callable [[], Target]],
            cases: list [Case]) -> list [Line]:
    """A line for each case and protocol."""
    zgrid = cache (start)
    started = {name: cache (peer) for name, peer in peers.items ()}

    @cache
    def target (protocol: str, at_primary: bool) -> Target:
        return zgrid ().at_primary (protocol) if at_primary else zgrid ().target (protocol)

    def ours (protocol: str, case: Case) -> float:
        if protocol == 'zgrid' and case.shape.depth > 1:  # Native clients put waiting requests into one message
            protocol = 'batch'
        return load.run (bench, target (protocol, case.at_primary), case.shape) ['per_second']

    @bench.once_per_round
    def theirs (name: str, shape: Shape) -> float:
        return load.run (bench, started [name] (), shape) ['per_second']

    def baselines (shape: Shape) -> dict [str, Probe]:
        return {name: partial (theirs, name, shape) for name in peers}

    return [Line (f'{setup}: {case.shape}{" at the primary" if case.at_primary else ""}, {label} protocol', RATE,
                  partial (ours, protocol, case), baselines (case.shape), case.target if peers else None)
            for case in cases for label, protocol in PROTOCOLS.items ()]


def _valkey (bench: Bench, setup: str, replicas: int = 0, **options: bool) -> dict [str, Callable [[], Target]]:
    program = bench.options.valkey
    return {f'{servers.release_name (program)}, {setup}': partial (servers.redis, bench, program, replicas=replicas, **options)}


def _synced_cluster (bench: Bench, setup: str, authenticated: bool, cases: list [Case],
                     start: Callable [..., servers.Zgrid] = partial (servers.Zgrid, members=3)) -> list [Line]:
    peers = _valkey (bench, '`WAITAOF 1 1 0`' + (', password' if authenticated else ''), replicas=1, synced=True,
                     authenticated=authenticated)
    if not servers.has_waitaof (bench.options.valkey):
        peers = {}
    return _lines (bench, setup, partial (start, bench, synced=True, authenticated=authenticated), peers, cases)


def in_memory (bench: Bench) -> list [Line]:
    """A standalone node against the fastest of the peers that are installed."""
    peers: dict [str, Callable [[], Target]] = {
        f'best peer, {servers.release_name (program)}': partial (servers.redis, bench, program)
        for program in ('redis-server', bench.options.valkey) if shutil.which (program)}
    if shutil.which ('memcached'):
        peers ['best peer, memcached'] = partial (servers.memcached, bench)
    return _lines (bench, 'Standalone in memory', partial (servers.Zgrid, bench), peers,
                   [Case (Shape ('put', 50), 1.0), Case (Shape ('get', 50), 1.0),
                    Case (Shape ('put', 50, 64), 1.05), Case (Shape ('get', 50, 64))])


def synced (bench: Bench) -> list [Line]:
    """A standalone node that syncs every write."""
    return _lines (bench, 'Standalone synced', partial (servers.Zgrid, bench, synced=True),
                   _valkey (bench, '`appendfsync always`', synced=True),
                   [Case (Shape ('put'), 0.95), Case (Shape ('put', 50), 1.1), Case (Shape ('put', 50, 64), 1.5)])


def replicated (bench: Bench) -> list [Line]:
    """Three members without disks, with all clients at one of them."""
    return _lines (bench, '3 members in memory', partial (servers.Zgrid, bench, members=3),
                   _valkey (bench, 'a replica, `WAIT 1 0`', replicas=1),
                   [Case (Shape ('put'), 0.65), Case (Shape ('put'), 0.9, at_primary=True),
                    Case (Shape ('put', 50), 1.0), Case (Shape ('put', 50, 64), 1.25),
                    Case (Shape ('get'), 0.5), Case (Shape ('get'), 0.95, at_primary=True),
                    Case (Shape ('get', 50), 0.8), Case (Shape ('get', 50, 64), 1.0)])


def deep_pipelines (bench: Bench) -> list [Line]:
    """Like `replicated`, from plain DEALER sockets that send one request in each message."""
    zgrid = cache (partial (servers.Zgrid, bench, members=3))
    (name, start), = _valkey (bench, 'a replica, `WAIT 1 0`', replicas=1).items ()
    valkey = cache (start)

    def rate (is_zgrid: bool, shape: Shape) -> float:
        return load.run (bench, zgrid ().target ('zgrid') if is_zgrid else valkey (), shape) ['per_second']

    return [Line (f'3 members in memory: {shape}, one native request in each message', RATE, partial (rate, True, shape),
                  {name: partial (rate, False, shape)}, target)
            for shape, target in ((Shape ('put', 50, 64), 1.4), (Shape ('get', 50, 64), 1.1))]


def one_partition (bench: Bench) -> list [Line]:
    """Three members without disks and with a single partition, with all clients at its primary."""
    return _lines (bench, '3 members in memory, 1 partition, at the primary', partial (servers.one_partition, bench),
                   _valkey (bench, 'a replica, `WAIT 1 0`', replicas=1),
                   [Case (Shape ('put', 50), 1.7), Case (Shape ('get', 50), 1.1)])


def tail (bench: Bench) -> list [Line]:
    """The tail latency of a standalone node."""
    @cache
    def target (is_zgrid: bool) -> Target:
        return servers.Zgrid (bench).target ('redis') if is_zgrid else servers.redis (bench, bench.options.valkey)

    def p99 (is_zgrid: bool, shape: Shape) -> float:
        return load.run (bench, target (is_zgrid), shape) ['p99_us']

    return [Line (f'Standalone in memory: {shape}, p99', WHOLE_MICROSECONDS, partial (p99, True, shape),
                  {servers.release_name (bench.options.valkey): partial (p99, False, shape)}, 1.3)
            for shape in (Shape ('put', 50), Shape ('get', 50))]


def replicated_synced (bench: Bench) -> list [Line]:
    """Three members that sync every write."""
    return _synced_cluster (bench, '3 members synced', False,
                            [Case (Shape ('put', 50), 1.2), Case (Shape ('put', 50, 64), 1.3)])


def authenticated (bench: Bench) -> list [Line]:
    """Three members that sync every write and have keys. Members and native clients encrypt; Redis clients do not."""
    return _synced_cluster (bench, '3 members synced and authenticated', True,
                            [Case (Shape (mix, 50, depth)) for mix in ('put', 'get') for depth in (1, 64)])


def authenticated_primary (bench: Bench) -> list [Line]:
    """The same with a single partition, and all clients at its primary."""
    return _synced_cluster (bench, '3 members synced and authenticated, 1 partition, at the primary', True,
                            [Case (Shape (mix, 50, depth)) for mix in ('put', 'get') for depth in (1, 64)], servers.one_partition)


def three_replicas (bench: Bench) -> list [Line]:
    """Redis clients at three members that each sync every write, in sentinel mode and in a partitioned cluster. Valkey
    has a master and two replicas."""
    def start (sentinel: bool, *flags: str) -> servers.Zgrid:
        return servers.Zgrid (bench, *flags, members=3, copies=3, synced=True, sentinel=sentinel)

    def ours (sentinel: bool, shape: Shape) -> load.Figures:
        if shape.mix == 'put':
            return sustained.through_snapshots (bench, partial (start, sentinel), lambda cluster, seconds: load.run (
                bench, cluster.target ('redis'), shape, seconds))
        return load.run (bench, for_reads (sentinel).target ('redis'), shape)

    def theirs (waits: bool, shape: Shape) -> load.Figures:
        if not servers.has_waitaof (bench.options.valkey):
            raise processes.Failed ('this row needs WAITAOF, which came with version 7.2; see --valkey')
        return load.run (bench, valkey () if waits else valkey ()._replace (flags=()), shape,
                         sustained.seconds (bench) if shape.mix == 'put' else None)

    for_reads = cache (start)
    valkey = cache (partial (servers.redis, bench, bench.options.valkey, replicas=2, synced=True))
    zgrid_figures, valkey_figures = bench.once_per_round (ours), bench.once_per_round (theirs)

    def line (setup: str, sentinel: bool, shape: Shape, waits: bool) -> Line:
        peer = servers.release_name (bench.options.valkey) + (', `WAITAOF 1 2 0`' if waits else ', no waiting')
        return Line (f'3 replicas synced, {setup}: {shape}, against {peer}', RATE,
                     field (partial (zgrid_figures, sentinel, shape), 'per_second'),
                     {peer: field (partial (valkey_figures, waits, shape), 'per_second')})

    return [line (setup, sentinel, Shape (mix, 50, depth), waits)
            for mix, waits in (('put', True), ('put', False), ('get', False)) for depth in (1, 64)
            for setup, sentinel in (('sentinel mode', True), ('partitioned', False))]


def transactions (bench: Bench) -> list [Line]:
    """A native transaction of two keys against the same through MULTI, on three members that sync every write."""
    zgrid = cache (partial (servers.Zgrid, bench, members=3, synced=True))

    @cache
    def target (protocol: str) -> Target:
        return zgrid ().target (protocol)

    def rate (protocol: str, shape: Shape) -> float:
        return load.run (bench, target (protocol), shape) ['per_second']

    return [Line (f'3 members synced: TRANSACT of two keys, {str (shape).split (", ") [1]}', RATE,
                  partial (rate, 'zgrid', shape), {'zgrid, `MULTI`': partial (rate, 'redis', shape)}, 1.0)
            for shape in (Shape ('pair'), Shape ('pair', 50), Shape ('pair', 50, 8))]


def beside_writers (bench: Bench) -> list [Line]:
    """Whether a read waits for the syncs of other clients."""
    @cache
    def node (on_disk: bool) -> servers.Zgrid:
        return servers.Zgrid (bench, synced=on_disk)

    @cache
    def target (on_disk: bool, protocol: str, first_key: int) -> Target:
        return load.with_keys (bench, node (on_disk).target (protocol), range (first_key, load.KEYS, 2))

    def p50 (on_disk: bool, protocol: str) -> float:
        reader, writers = target (on_disk, protocol, 0), target (on_disk, protocol, 1)
        with load.in_background (bench, writers, Shape ('put', WRITERS)):
            return load.run (bench, reader, Shape ('get')) ['p50_us']

    return [Line (f'Standalone synced: GET beside {WRITERS} writers of other keys, p50, {label} protocol', MICROSECONDS,
                  partial (p50, True, protocol), {'the same without a disk': partial (p50, False, protocol)}, 2)
            for label, protocol in PROTOCOLS.items ()]
