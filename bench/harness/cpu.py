#  cpu: where the servers spend their CPU time: in system calls, in one busy thread, waiting for locks, and when idle.
#  SPDX-License-Identifier: MPL-2.0
import collections
import contextlib
import glob
import math
import os
import subprocess
import sys
import time
from functools import cache, partial

from . import load, processes, servers
from .bench import Bench
from .lines import PERCENT, Line, Unit, field
from .load import PROTOCOLS, Shape, Target

CALLS = Unit ('calls', lower_is_better=True)
SPEEDUP = Unit ('×')
PERCENT_OF_CORE = Unit ('% of a core', 0.01, digits=2, lower_is_better=True)
PERF = ['perf', 'stat', '-x', ',', '-e', 'raw_syscalls:sys_enter']
CONNECTIONS = 48
IDLE_SECONDS = 1  # At least this long, to include the timers that fire once a second
SETTLE_SECONDS = 3  # A new cluster has a burst of background work about two seconds after it was loaded


def thread_times (running: list [processes.Process]) -> collections.Counter [str]:
    """The CPU time of every thread so far, in nanoseconds. `schedstat` is finer than the clock ticks in `stat`."""
    times: collections.Counter [str] = collections.Counter ()
    for process in running:
        for path in glob.glob (f'/proc/{process.pid}/task/*/schedstat'):
            with contextlib.suppress (FileNotFoundError, ProcessLookupError), open (path) as file:
                times [path] = int (file.read ().split () [0])
    if not times:
        raise processes.Failed ('cannot read /proc/PID/task/*/schedstat; use a kernel with CONFIG_SCHED_INFO')
    return times


def _quiet_cluster (bench: Bench, secure: bool = False) -> servers.Zgrid:
    cluster = servers.Zgrid (bench, members=3, synced=secure, authenticated=secure)
    time.sleep (SETTLE_SECONDS)
    return cluster


@cache
def _perf_works () -> bool:
    try:
        if subprocess.run ([*PERF, 'true'], capture_output=True).returncode == 0:
            return True
    except OSError:
        pass
    print ('bench/run: cannot count system calls; install perf and run as root', file=sys.stderr)
    return False


def syscalls (bench: Bench) -> list [Line]:
    """System calls of all members for one write at a time. Only keys of other members are written."""
    cluster = cache (partial (_quiet_cluster, bench))

    @cache
    def target (protocol: str) -> Target:
        return cluster ().forwarded (protocol)

    def count (protocol: str) -> float:
        if not _perf_works ():
            return math.nan
        report, shape = os.path.join (bench.directory (), 'perf.csv'), Shape ('put')
        #  Given process IDs and a command, perf counts only those processes, for as long as the command runs
        members = ','.join (str (process.pid) for process in cluster ().processes)
        figures = processes.output_json ([*PERF, '-o', report, '-p', members, '--',
                                          *load.command (bench, target (protocol), shape)])
        with open (report) as file:
            calls = sum (int (line.split (',') [0]) for line in file if 'raw_syscalls' in line)
        return calls / load.check (figures, target (protocol), shape) ['requests']

    return [Line (f'3 members in memory: system calls per forwarded PUT, {label} protocol', CALLS,
                  partial (count, protocol), target=22) for label, protocol in PROTOCOLS.items ()]


def threads (bench: Bench) -> list [Line]:
    """The serial fraction of a standalone node's work, which limits how far it can scale with more cores."""
    @cache
    def node (actors: int) -> servers.Zgrid:
        return servers.Zgrid (bench, '--set', f'storage.actors={actors}')

    def lock_wait (zgrid: servers.Zgrid) -> float:
        return float (bench.stats (zgrid.endpoint).get ('borrow_wait', math.nan))

    @bench.once_per_round
    def shares (actors: int, protocol: str, shape: Shape) -> dict [str, float]:
        zgrid = node (actors)
        waited, before = lock_wait (zgrid), thread_times (zgrid.processes)
        load.run (bench, zgrid.target (protocol), shape)
        used = thread_times (zgrid.processes) - before
        busiest, waiting = max (used.values ()) / used.total (), (lock_wait (zgrid) - waited) / used.total ()
        #  Amdahl's law. All waiting counts as serial work, although several threads may wait at once.
        serial = min (1, busiest + (0 if math.isnan (waiting) else waiting))
        return {'busiest': busiest, 'waiting': waiting, 'speedup': 1 / serial}

    lines = []
    for actors, mix in ((2, 'put'), (4, 'put'), (4, 'get'), (8, 'put')):
        for label, protocol in PROTOCOLS.items ():
            shape = Shape (mix, CONNECTIONS)
            figures, what = partial (shares, actors, protocol, shape), f'{actors} actors: {shape}, {label} protocol'
            lines.append (Line (f"{what}: busiest thread's share of CPU time", PERCENT, field (figures, 'busiest'),
                                target=0.35 if actors == 4 else None))
            if mix == 'put':
                lines += [Line (f'{what}: lock waits relative to CPU time', PERCENT, field (figures, 'waiting')),
                          Line (f'{what}: speedup with a core per thread (a projection, not measured)', SPEEDUP,
                                field (figures, 'speedup'))]
    return lines


def idle (bench: Bench) -> list [Line]:
    """The CPU time of three members together while no client is connected."""
    cluster = cache (partial (_quiet_cluster, bench))

    def usage (secure: bool) -> float:
        before, began = thread_times (cluster (secure).processes), time.monotonic_ns ()
        time.sleep (max (IDLE_SECONDS, bench.options.seconds))
        return (thread_times (cluster (secure).processes) - before).total () / (time.monotonic_ns () - began)

    return [Line (f'3 members {setup}: idle CPU time', PERCENT_OF_CORE, partial (usage, secure))
            for setup, secure in (('in memory', False), ('synced and authenticated', True))]
