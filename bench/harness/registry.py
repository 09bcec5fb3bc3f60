#  registry: what kept entries and followed tables cost the servers, against etcd, and whether live entries survive failures.
#  The Go program in bench/registry plays the clients. Each measurement starts its own servers and then kills them, because
#  the entries of an earlier one would expire during the next.
#  SPDX-License-Identifier: MPL-2.0
import json
import math
import os
import select
import subprocess
import time
import urllib.request
from functools import cache, partial
from typing import Callable

from . import processes, servers
from .bench import Bench
from .cpu import PERCENT_OF_CORE, SETTLE_SECONDS, thread_times
from .lines import Line, Unit, field

MODULE = os.path.join (os.path.dirname (os.path.dirname (os.path.realpath (__file__))), 'registry')
ETCD = 'etcd 3.7.4'  # As pinned in go.mod
SETUP = '3 members synced'
WORKERS, FOLLOWERS, WATCHERS, CHANGES_PER_SECOND, KILLS = 1000, 100, 300, 300, 10
TTL_SECONDS = 10
POLL_SECONDS = 4  # Idle watchers renew their polls at this interval, so a measurement lasts a multiple of it
PATIENCE_SECONDS = 120
EVENTS = Unit ('events/s', digits=0, lower_is_better=True)
ENTRIES = Unit ('entries', digits=0, lower_is_better=True)
RESIDENT = Unit ('MB', 1 << 20, 0, lower_is_better=True)


@cache
def programs (build: str, packages: str = './...') -> str:
    """Builds the clients and the etcd server, or only these packages, and returns their directory."""
    directory = os.path.join (build, 'bench-registry', '')
    processes.output (['go', 'build', '-C', MODULE, '-mod=readonly', '-buildvcs=false', '-o', directory, packages])
    return directory


class Etcd:
    """Three members with default settings, which sync every write."""

    def __init__ (self, bench: Bench) -> None:
        program = os.path.join (programs (bench.options.build), 'etcd')
        peers = {f'member{index}': f'http://127.0.0.1:{processes.free_port ()}' for index in range (3)}
        self.endpoints = {name: f'http://127.0.0.1:{processes.free_port ()}' for name in peers}
        self.processes = [processes.start ([
            program, '--name', name, '--data-dir', bench.directory (), '--log-level', 'fatal',
            '--listen-client-urls', self.endpoints [name], '--advertise-client-urls', self.endpoints [name],
            '--listen-peer-urls', peer, '--initial-advertise-peer-urls', peer,
            '--initial-cluster', ','.join (map ('='.join, peers.items ()))]) for name, peer in peers.items ()]
        processes.until ('a healthy etcd cluster', self._is_healthy)

    def _is_healthy (self) -> bool:
        direct = urllib.request.build_opener (urllib.request.ProxyHandler ({}))
        try:
            for endpoint in self.endpoints.values ():
                direct.open (endpoint + '/health', timeout=5).close ()
        except OSError:
            return False
        return True


class Clients:
    """The program bench/registry. The keyword arguments are its options."""

    def __init__ (self, bench: Bench, cluster: servers.Zgrid | Etcd, **options: int) -> None:
        command = [os.path.join (programs (bench.options.build), 'registry'),
                   '-store', 'etcd' if isinstance (cluster, Etcd) else 'zgrid',
                   '-servers', ','.join (endpoint.partition ('://') [2] for endpoint in cluster.endpoints.values ()),
                   *(f'-{name}={value}' for name, value in options.items ())]
        self._process = processes.start (command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self._line ()

    def _line (self) -> bytes:
        output = self._process.stdout
        if not output or not select.select ([output], [], [], PATIENCE_SECONDS) [0]:
            raise processes.Failed (f'the clients have not answered for {PATIENCE_SECONDS} s')
        line = output.readline ()
        if not line:
            raise processes.Failed ('the clients have exited')
        return line

    def counters (self, command: str = 'report') -> dict [str, int]:
        if not self._process.stdin or self._process.poll () is not None:
            raise processes.Failed ('the clients have exited')
        self._process.stdin.write (command.encode () + b'\n')
        return dict (json.loads (self._line ()))


def _zgrid (bench: Bench) -> servers.Zgrid:
    return servers.Zgrid (bench, members=3, synced=True, filled=False)


def _measure (bench: Bench, start: Callable [[Bench], servers.Zgrid | Etcd], **options: int) -> dict [str, float]:
    """The servers' share of a core, their resident memory, and the clients' events and changes per second."""
    programs (bench.options.build)
    cluster, started_at = start (bench), time.monotonic ()
    clients = Clients (bench, cluster, **options)
    #  A worker's first renewal opens a connection, which is a cost of starting and not of being idle.
    warm_up = TTL_SECONDS / 2 if options.get ('workers') else 1
    time.sleep (max (warm_up, started_at + SETTLE_SECONDS - time.monotonic ()))

    before, times, began = clients.counters (), thread_times (cluster.processes), time.monotonic ()
    time.sleep (POLL_SECONDS * math.ceil (bench.options.seconds / POLL_SECONDS))
    used, seconds = thread_times (cluster.processes) - times, time.monotonic () - began
    after = clients.counters ()
    resident = sum (map (processes.resident_bytes, cluster.processes))
    processes.kill_all ()
    if after ['departed']:
        raise processes.Failed (f'{after ["departed"]} live entries have lapsed; use a quieter machine or a smaller --scale')
    return {'cpu': used.total () / 1e9 / seconds, 'resident': resident,
            **{name: (after [name] - before [name]) / seconds for name in ('events', 'changes')}}


def idle (bench: Bench) -> list [Line]:
    """Workers renew their entries, and nothing changes."""
    workers, followers = bench.size (WORKERS), bench.size (FOLLOWERS)
    measure = bench.once_per_round (partial (_measure, bench, workers=workers, followers=followers))
    ours, etcd, tenfold = partial (measure, _zgrid), partial (measure, Etcd), partial (measure, _zgrid, entries=10)
    what = f'{SETUP}: {workers:,} workers and {followers:,} followers'
    return [Line (f'{what}, CPU time', PERCENT_OF_CORE, field (ours, 'cpu'), {ETCD: field (etcd, 'cpu')}, 0.33),
            Line (f'{what}, events while nothing changes', EVENTS, field (ours, 'events'), {ETCD: field (etcd, 'events')}),
            Line (f'{what}, CPU time with {10 * workers:,} entries', PERCENT_OF_CORE, field (tenfold, 'cpu'),
                  {f'{workers:,} entries': field (ours, 'cpu')}, 10)]


def changes (bench: Bench) -> list [Line]:
    """One client changes ordinary entries at a fixed rate."""
    rate, crowd = bench.size (CHANGES_PER_SECOND), bench.size (FOLLOWERS)

    def cpu (followers: int) -> float:
        figures = _measure (bench, _zgrid, rate=rate, followers=followers)
        #  A writer or followers that fall behind would make the servers look cheaper
        if figures ['changes'] < 0.9 * rate or figures ['events'] < 0.9 * figures ['changes'] * followers:
            raise processes.Failed (f'the clients fell behind, with {figures ["changes"]:.0f} changes and '
                                    f'{figures ["events"]:.0f} events per second; use a quieter machine or a smaller --scale')
        return figures ['cpu']

    return [Line (f'{SETUP}: {rate:,} changes per second and {crowd:,} followers, CPU time', PERCENT_OF_CORE,
                  partial (cpu, crowd), {'no followers': partial (cpu, 0)}, 3)]


def watchers (bench: Bench) -> list [Line]:
    """Each watcher waits for its own prefix, and nothing is written."""
    def node (bench: Bench) -> servers.Zgrid:
        return servers.Zgrid (bench, '--set', 'cluster.partitions=4096', filled=False)

    figures = bench.once_per_round (partial (_measure, bench, node, watchers=bench.size (WATCHERS)))
    what = f'Standalone, 4,096 partitions: {bench.size (WATCHERS):,} idle watchers'
    return [Line (f'{what}, CPU time', PERCENT_OF_CORE, field (figures, 'cpu'), target=0.03),
            Line (f'{what}, resident memory', RESIDENT, field (figures, 'resident'), target=50 * RESIDENT.scale)]


def failures (bench: Bench) -> list [Line]:
    """This is a count and takes long, so it runs once, however many rounds there are."""
    workers, kills = bench.size (WORKERS), bench.size (KILLS)

    @cache
    def departed () -> int:
        programs (bench.options.build)
        cluster = _zgrid (bench)
        clients = Clients (bench, cluster, workers=workers, followers=bench.size (FOLLOWERS), verify=True)

        def outlast_ttl () -> None:
            """A new primary grants a whole TTL, so an entry that is no longer renewed leaves only after that."""
            time.sleep (TTL_SECONDS + 1)

        for number in range (kills):
            cluster.processes [number % 3].kill ()
            processes.until ('a failover', partial (cluster.has_failed_over, number % 3))
            cluster.restart (number % 3)
        outlast_ttl ()
        for index in range (3):
            cluster.processes [index].terminate ()
            cluster.restart (index)
        outlast_ttl ()
        for process in cluster.processes:
            process.kill ()
        outlast_ttl ()
        cluster.restart (0, 1, 2)
        outlast_ttl ()
        count = clients.counters ('verify') ['departed']
        processes.kill_all ()
        return count

    return [Line (f'{SETUP}: live entries of {workers:,} that leave in kills ({kills}), a rolling restart and an outage',
                  ENTRIES, departed, target=0)]
