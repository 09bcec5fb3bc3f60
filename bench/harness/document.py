#  document: the result of a line, and the tables that bench/run prints.
#  SPDX-License-Identifier: MPL-2.0
import dataclasses
import math
import statistics
import time
from typing import Iterable

from .bench import Options

NOISE = 0.05  # Two builds whose results differ by less than this count as equal

Facts = list [tuple [str, str]]


def _ratio (ours: float, theirs: float) -> float:
    if theirs == 0:
        return math.inf if ours > 0 else 1 if ours == 0 else math.nan
    return ours / theirs


@dataclasses.dataclass
class Result:
    """One line of the table. Figures are lists, one for each round, and NaN where they could not be measured. The
    target is what the median of the rounds' ratios must reach (`most`: not exceed), or of the figures where there
    is no peer; None: the line is there for comparison."""

    what: str
    ours: list [float]
    theirs: list [float]
    target: float | None
    most: bool
    unit: str
    scale: float
    digits: int
    peer: str

    @property
    def ratios (self) -> list [float]:
        return list (map (_ratio, self.ours, self.theirs)) if self.theirs else self.ours

    @property
    def ratio (self) -> float:
        return statistics.median (self.ratios)

    def _figure (self, figures: list [float]) -> str:
        if any (map (math.isnan, figures)):
            return 'not available'
        low, middle, high = (f'{number / self.scale:.{self.digits}f}'
                             for number in (min (figures), statistics.median (figures), max (figures)))
        return f'{middle} ({low}…{high}) {self.unit}'

    def cells (self) -> list [str]:
        """The workload, its result, the baseline and their ratio."""
        if not self.theirs:
            return [self.what, self._figure (self.ours), self.peer or '–', '–']
        ratio = f'{self.ratio:.2f} ({min (self.ratios):.2f}…{max (self.ratios):.2f}) ×'
        baseline = (f'{self.peer}: ' if self.peer else '') + self._figure (self.theirs)
        return [self.what, self._figure (self.ours), baseline, '–' if math.isnan (self.ratio) else ratio]

    def verdict (self) -> list [str]:
        """The target, and whether it was met."""
        if self.target is None or math.isnan (self.ratio):
            return ['–', '–']
        target = f'{self.target:g} ×' if self.theirs else f'{self.target / self.scale:g} {self.unit}'
        is_met = self.ratio <= self.target if self.most else self.ratio >= self.target
        return [f'{"≤" if self.most else "≥"} {target}', 'met' if is_met else '**missed**']

    def change (self) -> str:
        """How the result differs from that of another build. All rounds must agree."""
        if math.isnan (self.ratio) or abs (self.ratio - 1) < NOISE or min (self.ratios) <= 1 <= max (self.ratios):
            return '–'
        return 'better' if (self.ratio < 1) == self.most else '**worse**'


def markdown (head: list [str], rows: Iterable [list [str]]) -> str:
    def line (cells: list [str]) -> str:
        return '|' + ''.join (f' {cell} |' if cell else ' |' for cell in cells)

    return '\n'.join ([line (head), '|---' * len (head) + '|', *map (line, rows)])


def _preface (facts: Facts, options: Options) -> str:
    return (f'Measured on {time.strftime ("%Y-%m-%d", time.gmtime ())} in {options.rounds} rounds, '
            f'with {options.seconds:g} s for each timed measurement'
            + (f' and sizes scaled by {options.scale:g}, so **the results are not comparable** with those of a full run.\n'
               if options.scale != 1 else '.\n')
            + '; '.join (f'{name}: {value}' for name, value in facts) + '.\n\n')


def comparison (facts: Facts, results: list [Result], options: Options, other: str) -> str:
    """The results of two builds as Markdown."""
    return _preface (facts, options) + markdown (['Workload', options.build, other, 'Ratio', ''],
                                                 (result.cells () + [result.change ()] for result in results))


def table (facts: Facts, results: list [Result], options: Options) -> str:
    """The results and their targets as Markdown."""
    return _preface (facts, options) + markdown (['Workload', 'Result', 'Baseline', 'Ratio', 'Target', ''],
                                                 (result.cells () + result.verdict () for result in results))
