#  follower_clients: the workloads of followers.py in the other clients, against the Go client, and what a snapshot costs each of
#  them. The programs in bench/followers have the options and the output of the Go program. To keep the row short, all
#  measurements of a round share one cluster, and each has its own map.
#  SPDX-License-Identifier: MPL-2.0
import glob
import itertools
import os
import subprocess
import sys
import time
from functools import cache, partial

from . import processes, registry, store_clusters
from .bench import VALUE_SIZE, Bench
from .cpu import SETTLE_SECONDS
from .followers import CHANGES, CROWD, MILLISECONDS, OWNED_ROWS, SAMPLES, SETUP, STORED_ROWS, TASKS, WHOLE_MILLISECONDS
from .lines import THOUSANDS, Line, Probe, Unit, field

SOURCE = os.path.dirname (os.path.dirname (registry.MODULE))
PROGRAMS = os.path.join (SOURCE, 'bench', 'followers')
GO, PYTHON, NODE, JAVA, ACTOR = 'Go', 'Python', 'Node.js', 'Java', 'CZMQ actor'
CPU_LIMITS = {PYTHON: 10, NODE: 3, JAVA: 3, ACTOR: 3}  # As multiples of Go's CPU time
ROW_BYTES = 16 + VALUE_SIZE
COPIES_MAX = 3  # A follower may hold this many times the rows' bytes, beyond a plain map of them
SNAPSHOTS = 3   # One takes well under a second, so each figure is the median of this many processes
JVM_WARMUPS = 2
CPU_TIME = Unit ('µs', 1e-6, 2, lower_is_better=True)
MEMORY = Unit ('bytes', digits=0, lower_is_better=True)

Figures = dict [str, float]


@cache
def _command (build: str, client: str) -> list [str]:
    """Builds the client's program if it needs that."""
    if client == GO:
        return [os.path.join (registry.programs (build, './followers'), 'followers')]
    if client == PYTHON:
        library = os.path.join (SOURCE, 'clients', 'python')
        return ['env', f'PYTHONPATH={library}', sys.executable, '-B', os.path.join (PROGRAMS, 'followers.py')]
    if client == NODE:
        return ['node', '--expose-gc', os.path.join (PROGRAMS, 'followers.mjs')]
    if client == JAVA:
        classes = os.path.join (build, 'bench-followers-classes')
        processes.output (['javac', '--release', '25', '-proc:none', '-d', classes, os.path.join (PROGRAMS, 'Followers.java'),
                           *glob.glob (os.path.join (SOURCE, 'clients', 'java', 'src', 'main', 'java', 'zgrid', '*.java'))])
        return ['java', '-cp', classes, 'Followers']
    return [os.path.join (build, 'bench-followers')]


class Measurements:
    def __init__ (self, bench: Bench) -> None:
        self._bench, self._numbers = bench, itertools.count ()
        self._cluster = bench.once_per_round (self._start_cluster)
        self._filled_map = bench.once_per_round (self._fill_map)
        self.workload = bench.once_per_round (self._workload)
        self.snapshot = bench.once_per_round (self._snapshot)

    def _start_cluster (self) -> list [str]:
        processes.kill_all ()
        self._bench.remove_directories ()
        addresses = store_clusters.zgrid (self._bench, 3, synced=True)
        time.sleep (SETTLE_SECONDS)
        return addresses

    def _run (self, client: str, **options: object) -> Figures:
        command = _command (self._bench.build, client)
        return dict (processes.output_json ([*command, f'-servers={",".join (self._cluster ())}',
                                             *(f'-{name}={value}' for name, value in options.items ())]))

    def _workload (self, client: str, **options: object) -> Figures:
        name = f'rows{next (self._numbers)}'
        figures = self._run (client, map=name, **options)
        self._destroy (name)
        return figures

    def _destroy (self, name: str) -> None:
        command = [self._bench.program ('zgrid'), '-s', f'tcp://{self._cluster () [0]}', '--map', name, 'destroy', '--yes']
        result = subprocess.run (command, capture_output=True, text=True, check=False)  # It always prints a warning
        if result.returncode:
            raise processes.Failed (f'cannot destroy the map {name}: {result.stderr}')

    def _fill_map (self, rows: int) -> str:
        self._run (GO, map='snapshot', workload='bulk', rows=rows)
        return 'snapshot'

    def _snapshot (self, client: str, rows: int, warmups: int) -> Figures:
        runs = [self._run (client, map=self._filled_map (rows), workload='snapshot', rows=rows, warmups=warmups)
                for _ in range (SNAPSHOTS)]
        return {name: sorted (run [name] for run in runs) [SNAPSHOTS // 2] for name in runs [0]}


def _workload_lines (bench: Bench, measurements: Measurements) -> list [Line]:
    def lines (what: str, unit: Unit, figure: str, **options: object) -> list [Line]:
        def probe (client: str) -> Probe:
            return field (partial (measurements.workload, client, **options), figure)

        return [Line (f'{SETUP}, {client}: {what}', unit, probe (client), {GO: probe (GO)}) for client in CPU_LIMITS]

    samples, crowd, stored, owned = map (bench.size, (SAMPLES, CROWD, STORED_ROWS, OWNED_ROWS))
    small = partial (lines, workload='small', rows=10, repeats=samples)
    delay = partial (lines, workload='delay', rows=samples)
    bulk, own = partial (lines, workload='bulk', rows=stored), partial (lines, workload='owned', rows=owned)
    return [*small ('list a map of ten rows', MILLISECONDS, 'list'),
            *small ('connect, and follow ten rows', MILLISECONDS, 'follow'),
            *delay ('from the start of a write to one follower', MILLISECONDS, 'delay'),
            *delay (f'from the start of a write to the last of {crowd:,} followers', MILLISECONDS, 'delay', followers=crowd,
                    pause='10ms'),
            *lines (f'changes from {TASKS} tasks that reach ten followers', THOUSANDS, 'rate', workload='changes',
                    rows=bench.size (CHANGES), tasks=TASKS, followers=10),
            *own (f'own {owned:,} rows, until a follower has them', WHOLE_MILLISECONDS, 'own'),
            *own (f'release {owned:,} rows, until they have left that follower', MILLISECONDS, 'release'),
            *bulk (f'store {stored:,} rows', WHOLE_MILLISECONDS, 'store'),
            *bulk (f'follow {stored:,} rows, until synced', WHOLE_MILLISECONDS, 'follow')]


def _snapshot_lines (bench: Bench, measurements: Measurements) -> list [Line]:
    def probe (client: str, figure: str, warmups: int = 0) -> Probe:
        return field (partial (measurements.snapshot, client, bench.size (STORED_ROWS), warmups), figure)

    def cpu (label: str, client: str, target: float | None, warmups: int = 0) -> Line:
        return Line (f'{SETUP}, {label}: CPU time for a row of a snapshot', CPU_TIME, probe (client, 'cpu', warmups),
                     {GO: probe (GO, 'cpu')}, target)

    def memory (client: str) -> Line:
        return Line (f'{SETUP}, {client}: memory for a row of a snapshot', MEMORY, probe (client, 'memory'),
                     {f'{COPIES_MAX} x its bytes + a plain map': lambda: COPIES_MAX * ROW_BYTES + probe (client, 'map') ()}, 1)

    return [*(cpu (client, client, limit) for client, limit in CPU_LIMITS.items () if client != JAVA),
            cpu ('Java, warm JVM', JAVA, CPU_LIMITS [JAVA], JVM_WARMUPS), cpu ('Java, cold JVM', JAVA, None),
            *map (memory, (GO, *CPU_LIMITS))]


def clients (bench: Bench) -> list [Line]:
    measurements = Measurements (bench)
    return _workload_lines (bench, measurements) + _snapshot_lines (bench, measurements)
