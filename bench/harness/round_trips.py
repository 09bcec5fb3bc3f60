#  round_trips: the round trips between members that a pipeline or a scan waits for, as bench/round-trips counts them.
#  SPDX-License-Identifier: MPL-2.0
from functools import partial
from pathlib import Path
from typing import Any

from . import processes
from .bench import Bench
from .lines import Line, Unit, field

ROUND_TRIPS = Unit ('round trips', digits=0, lower_is_better=True)
LABELS = {'multi': '20 pipelined MULTI on two keys', 'script': '20 pipelined scripts on two keys',
          'publish': '20 pipelined SET and PUBLISH', 'rename': '20 pipelined RENAME', 'hash': '20 pipelined HGET and HSET',
          'keys': 'KEYS of ten keys', 'scan': 'a whole SCAN of ten keys', 'backup': 'a backup of 30 MB'}
#  By number of partitions
TARGETS = {1: {'multi': 2, 'publish': 2, 'rename': 2, 'hash': 2},
           271: {'multi': 16, 'script': 16, 'keys': 6, 'scan': 6, 'backup': 60}}


def round_trips (bench: Bench) -> list [Line]:
    @bench.once_per_round
    def counts (partitions: int) -> Any:
        return processes.output_json ([str (Path (__file__).parents [1] / 'round-trips'), '--build', bench.build,
                                       '--partitions', str (partitions), *TARGETS [partitions]])

    return [Line (f'Round trips for {LABELS [workload]}: 3 members, {partitions} partition{"s" * (partitions > 1)}',
                  ROUND_TRIPS, field (partial (counts, partitions), workload), target=target)
            for partitions, targets in TARGETS.items () for workload, target in targets.items ()]
