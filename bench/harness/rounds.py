#  rounds: measures the lines of a row in alternating rounds, against their baselines or against another build.
#  SPDX-License-Identifier: MPL-2.0
import statistics
from typing import Callable

from . import processes
from .bench import Bench, Options
from .document import Result
from .lines import Line, Probe, Unit

Row = Callable [[Bench], list [Line]]


def select (lines: list [Line], texts: list [str]) -> list [Line]:
    """The lines whose label contains one of the texts, or all lines if there are no texts."""
    return [line for line in lines if not texts or any (text in line.what for text in texts)]


def _measure (benches: list [Bench], groups: list [list [Probe]]) -> list [list [list [float]]]:
    """The figures of every probe, by round. The probes of a group run back to back, in an order that alternates."""
    figures: list [list [list [float]]] = [[[] for _ in group] for group in groups]
    try:
        for turn in range (benches [0].options.rounds):
            for bench in benches:
                bench.begin_round ()
            for group, series in zip (groups, figures):
                for index in sorted (range (len (group)), reverse=turn % 2 == 1):
                    series [index].append (group [index] ())
    finally:
        processes.kill_all ()
        for bench in benches:
            bench.remove_directories ()
    return figures


def _result (what: str, unit: Unit, ours: list [float], theirs: list [float], target: float | None, peer: str) -> Result:
    return Result (what, ours, theirs, target, most=unit.lower_is_better, unit=unit.name, scale=unit.scale,
                   digits=unit.digits, peer=peer)


def against_peers (row: Row, options: Options, texts: list [str]) -> list [Result]:
    bench = Bench (options, options.build)
    lines = select (row (bench), texts)
    figures = _measure ([bench], [[line.probe, *line.baselines.values ()] for line in lines])
    results = []
    for line, (ours, *others) in zip (lines, figures):
        peers = dict (zip (line.baselines, others))
        ranking = sorted (peers, key=lambda name: statistics.median (peers [name]), reverse=not line.unit.lower_is_better)
        best = ranking [0] if ranking else ''
        results.append (_result (line.what, line.unit, ours, peers.get (best, []), line.target, best))
    return results


def against_build (row: Row, options: Options, texts: list [str], other: str) -> list [Result]:
    benches = [Bench (options, options.build), Bench (options, other)]
    lines, twins = ([line for line in select (row (bench), texts) if line.of_zgrid] for bench in benches)
    figures = _measure (benches, [[line.probe, twin.probe] for line, twin in zip (lines, twins)])
    return [_result (line.what, line.unit, ours, theirs, None, '') for line, (ours, theirs) in zip (lines, figures)]
