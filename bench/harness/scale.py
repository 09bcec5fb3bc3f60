#  scale: simulated clusters with 16,384 partitions (bench/scale.c), and how a voter's work grows with the number
#  of members. Only the CPU times vary between rounds.
#  SPDX-License-Identifier: MPL-2.0
from functools import partial
from typing import Any

from . import processes
from .bench import Bench
from .lines import Line, Unit

SIZES = (64, 256, 1000)
VIRTUAL_SECONDS = Unit ('virtual s', digits=2, lower_is_better=True)
MILLISECONDS = Unit ('ms', lower_is_better=True)
#  The fields that bench-scale prints for the busiest voter
WORK = {'messages': ('messages', Unit ('thousand', 1e3, lower_is_better=True)),
        'bytes': ('traffic', Unit ('MB', 1e6, 2, lower_is_better=True)), 'cpu_ms': ('CPU time', MILLISECONDS)}
#  The phases of bench-scale that make up each event
EVENTS = {'to bootstrap': ['bootstrap'], 'when one member joins': ['join'],
          'when a member fails': ['member failover', 'member repair'],
          'when the coordinator fails': ['coordinator failover', 'coordinator repair'],
          'when a zone fails': ['zone failover', 'zone repair', 'zone rebalance']}


def scale (bench: Bench) -> list [Line]:
    sizes = [min (1024, max (16, bench.size (members))) for members in SIZES]

    @bench.once_per_round
    def phases (members: int) -> dict [str, Any]:
        partitions = min (16384, max (members, bench.size (16384)))
        lines = processes.output_json_lines ([bench.program ('bench-scale'), str (members), str (partitions)])
        return {line ['phase']: line for line in lines}

    def total (names: list [str], field: str, members: int) -> float:
        return float (sum (phases (members) [name] [field] for name in names))

    def per_idle_second (field: str, members: int) -> float:
        return total (['idle'], field, members) / total (['idle'], 'seconds', members)

    def cpu_per_view (members: int) -> float:
        join = phases (members) ['join']
        return float (join ['cpu_ms'] - per_idle_second ('cpu_ms', members) * join ['seconds']) / float (join ['views'])

    work = [(f'{what} per idle second', unit, partial (per_idle_second, field)) for field, (what, unit) in WORK.items ()]
    work += [('CPU time per view change', MILLISECONDS, partial (cpu_per_view))]
    work += [(f'{what} {event}', unit, partial (total, names, field))
             for event, names in EVENTS.items () for field, (what, unit) in WORK.items ()]
    times = [Line (f'{members:,} simulated members: {name}', VIRTUAL_SECONDS, partial (total, [name], 'seconds', members))
             for members in sorted (set (sizes)) for names in EVENTS.values () for name in names]
    #  The target is linear growth, plus a tenth for noise
    return times + [Line (f'A voter among {more:,} simulated members: {what}', unit, partial (probe, more),
                          {f'among {fewer:,}': partial (probe, fewer)}, round (1.1 * more / fewer, 1))
                    for fewer, more in zip (sizes, sizes [1:]) if fewer < more for what, unit, probe in work]
