#  rounds: measures the lines of a row in alternating rounds, against their baselines or against another build.
#  SPDX-License-Identifier: MPL-2.0
import statistics
from typing import Callable, NamedTuple

from . import processes
from .bench import Bench, Options
from .document import Result
from .lines import Line, Probe, Unit

Row = Callable [[Bench], list [Line]]
Filter = Callable [[str], bool]  # Whether the line with this label is wanted


class Outcome (NamedTuple):
    results: list [Result]
    failures: list [str]


def _measure (benches: list [Bench], groups: list [list [Probe]]) -> list [list [list [float]] | Exception]:
    """For each group, the figures of every probe by round, or the error that ended its measurement. The probes of a group
    run back to back, in an order that alternates."""
    figures: list [list [list [float]]] = [[[] for _ in group] for group in groups]
    errors: dict [int, Exception] = {}
    try:
        for turn in range (benches [0].options.rounds):
            for bench in benches:
                bench.begin_round ()
            for number, group in enumerate (groups):
                if number in errors:
                    continue
                try:
                    for index in sorted (range (len (group)), reverse=turn % 2 == 1):
                        figures [number] [index].append (group [index] ())
                except (processes.Failed, OSError) as error:
                    errors [number] = error
    finally:
        processes.kill_all ()
        for bench in benches:
            bench.remove_directories ()
    return [errors.get (number, series) for number, series in enumerate (figures)]


def _result (what: str, unit: Unit, ours: list [float], theirs: list [float], target: float | None, peer: str) -> Result:
    return Result (what, ours, theirs, target, most=unit.lower_is_better, unit=unit.name, scale=unit.scale,
                   digits=unit.digits, peer=peer)


def against_peers (row: Row, options: Options, is_wanted: Filter) -> Outcome:
    bench, outcome = Bench (options, options.build), Outcome ([], [])
    lines = [line for line in row (bench) if is_wanted (line.what)]
    for line, figures in zip (lines, _measure ([bench], [[line.probe, *line.baselines.values ()] for line in lines])):
        if isinstance (figures, Exception):
            outcome.failures.append (f'{line.what}: {figures}')
            continue
        peers = dict (zip (line.baselines, figures [1:]))
        ranking = sorted (peers, key=lambda name: statistics.median (peers [name]), reverse=not line.unit.lower_is_better)
        best = ranking [0] if ranking else ''
        outcome.results.append (_result (line.what, line.unit, figures [0], peers.get (best, []), line.target, best))
    return outcome


def against_build (row: Row, options: Options, is_wanted: Filter, other: str) -> Outcome:
    benches, outcome = [Bench (options, options.build), Bench (options, other)], Outcome ([], [])
    lines, twins = ([line for line in row (bench) if is_wanted (line.what) and line.of_zgrid] for bench in benches)
    for line, figures in zip (lines, _measure (benches, [[line.probe, twin.probe] for line, twin in zip (lines, twins)])):
        if isinstance (figures, Exception):
            outcome.failures.append (f'{line.what}: {figures}')
        else:
            outcome.results.append (_result (line.what, line.unit, figures [0], figures [1], None, ''))
    return outcome
