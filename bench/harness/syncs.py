#  syncs: the disk syncs that a pipeline or a lone write causes.
#  SPDX-License-Identifier: MPL-2.0
import os
from functools import partial
from pathlib import Path

from . import processes, servers
from .bench import VALUE_SIZE, Bench
from .instructions import Connection
from .lines import Line, Unit

SYNCS = Unit ('syncs', digits=2, lower_is_better=True)
TOP = Path (__file__).parents [2]
PIPELINES, COMMANDS, LONE_WRITES = 5, 1000, 3000


def _syncs_for_each (bench: Bench, endpoints: list [str], pipelines: int, commands: int) -> float:
    """Sends pipelines of SET to the first server, one at a time, and counts the syncs of all servers."""
    def total () -> int:
        return sum (int (bench.ask (endpoint, 'stats') ['journal_syncs']) for endpoint in endpoints)

    connection, before = Connection (processes.port_of (endpoints [0])), total ()
    for first in range (0, pipelines * commands, commands):
        connection.send ([('SET', f'key:{number}', 'x' * VALUE_SIZE) for number in range (first, first + commands)])
        connection.receive ()
    syncs = total () - before
    processes.kill_all ()
    return syncs / pipelines


def _pipeline (bench: Bench, cores: int) -> float:
    library = os.path.join (bench.directory (), 'preload.so')
    processes.output (['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library, str (TOP / 'bench/slow_sync.c'),
                       str (TOP / 'tests/system/many_cores.c'), '-ldl'])
    _, endpoint = processes.start_server (['env', f'TEST_CORES={cores}', f'LD_PRELOAD={library}',
                                           *bench.zgridd_command ('--data-dir', bench.directory ())])
    return _syncs_for_each (bench, [endpoint], PIPELINES, COMMANDS)


def _lone_write (bench: Bench) -> float:
    cluster = servers.Zgrid (bench, members=3, synced=True, filled=False)
    return _syncs_for_each (bench, list (cluster.endpoints.values ()), bench.size (LONE_WRITES), 1)


def syncs (bench: Bench) -> list [Line]:
    pipeline = bench.once_per_round (partial (_pipeline, bench))
    return [*(Line (f'Syncs for a pipeline of {COMMANDS:,} SET: standalone, with the threads of {cores} cores', SYNCS,
                    partial (pipeline, cores), {'2 cores': partial (pipeline, 2)}, 3) for cores in (4, 16, 64)),
            Line ('Syncs for a lone SET: all of 3 members', SYNCS, partial (_lone_write, bench), target=2.1)]
