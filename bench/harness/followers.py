#  followers: how fast clients list, follow and own rows, against etcd. The Go program in bench/registry/followers plays
#  the clients and checks what they receive. Each measurement has a new cluster, and only one store runs at a time.
#  SPDX-License-Identifier: MPL-2.0
import math
import os
import time
from functools import partial
from typing import Callable

from . import processes, registry, store_clusters
from .bench import Bench
from .cpu import SETTLE_SECONDS
from .lines import THOUSANDS, Line, Unit, field

SETUP = '3 members, 3 replicas synced'
SAMPLES, CROWD, CHANGES, TASKS, STORED_ROWS, OWNED_ROWS = 200, 100, 30000, 500, 300000, 50000
MILLISECONDS = Unit ('ms', 1e-3, 2, lower_is_better=True)
WHOLE_MILLISECONDS = Unit ('ms', 1e-3, 0, lower_is_better=True)


def _measure (bench: Bench, options: dict [str, object], store: str) -> dict [str, float]:
    program = os.path.join (registry.programs (bench.options.build), 'followers')
    try:
        addresses = store_clusters.etcd (bench) if store == 'etcd' else store_clusters.zgrid (bench, 3, synced=True)
        time.sleep (SETTLE_SECONDS)
        return dict (processes.output_json ([program, f'-store={store}', f'-servers={",".join (addresses)}',
                                             *(f'-{name}={value}' for name, value in options.items ())]))
    finally:
        processes.kill_all ()
        bench.remove_directories ()


def _workload (bench: Bench, **options: object) -> Callable [[str, Unit, str, float], Line]:
    """Returns a function that makes a line for one figure of the workload. The keyword arguments are the program's options."""
    measure = bench.once_per_round (partial (_measure, bench, options))

    def line (what: str, unit: Unit, figure: str, times_better: float) -> Line:
        #  A ratio is always zgrid's figure divided by etcd's. Rounding down keeps the printed target short.
        target = math.floor (1000 / times_better) / 1000 if unit.lower_is_better else times_better
        return Line (f'{SETUP}: {what}', unit, field (partial (measure, 'zgrid'), figure),
                     {registry.ETCD: field (partial (measure, 'etcd'), figure)}, target)

    return line


def small (bench: Bench) -> list [Line]:
    line = _workload (bench, workload='small', rows=10, repeats=bench.size (SAMPLES))
    return [line ('list a map of ten rows', MILLISECONDS, 'list', 0.7),
            line ('connect, and follow ten rows', MILLISECONDS, 'follow', 1.5)]


def delay (bench: Bench) -> list [Line]:
    writes, crowd = bench.size (SAMPLES), bench.size (CROWD)
    to_one = _workload (bench, workload='delay', rows=writes)
    to_crowd = _workload (bench, workload='delay', rows=writes, followers=crowd, pause='10ms')
    return [to_one ('from the start of a write to one follower', MILLISECONDS, 'delay', 1.5),
            to_crowd (f'from the start of a write to the last of {crowd:,} followers', MILLISECONDS, 'delay', 1)]


def changes (bench: Bench) -> list [Line]:
    line = _workload (bench, workload='changes', rows=bench.size (CHANGES), tasks=TASKS, followers=10)
    return [line (f'changes from {TASKS} tasks that reach ten followers', THOUSANDS, 'rate', 6)]


def bulk (bench: Bench) -> list [Line]:
    rows = bench.size (STORED_ROWS)
    line = _workload (bench, workload='bulk', rows=rows)
    return [line (f'store {rows:,} rows', WHOLE_MILLISECONDS, 'store', 4),
            line (f'follow {rows:,} rows, until synced', WHOLE_MILLISECONDS, 'follow', 3)]


def owned (bench: Bench) -> list [Line]:
    rows = bench.size (OWNED_ROWS)
    line = _workload (bench, workload='owned', rows=rows)
    return [line (f'own {rows:,} rows, until a follower has them', WHOLE_MILLISECONDS, 'own', 4),
            line (f'release {rows:,} rows, until they have left that follower', MILLISECONDS, 'release', 20)]
