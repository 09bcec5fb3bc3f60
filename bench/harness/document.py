#  document: the table, and its place in doc/benchmarks.md.
#  SPDX-License-Identifier: MPL-2.0
import json
import math
import os
import statistics
import sys
import time

BEGIN = '<!-- printed by bench/run: begin -->'
END = '<!-- printed by bench/run: end -->'
NOISE = 0.05  # Two builds whose results differ by less than this count as equal


def _ratio (ours, theirs):
    if theirs == 0:
        return math.inf if ours > 0 else 1 if ours == 0 else math.nan
    return ours / theirs


class Result:
    """One line of the table. Figures are lists, one for each round, and NaN where they could not be measured. The
    target is what the median of the rounds' ratios must reach (`most`: not exceed), or of the figures where there
    is no peer; None: the line is there for comparison."""

    def __init__ (self, what: str, ours: list [float], theirs: list [float], target: float | None, *, most: bool,
                  unit: str, scale: float, digits: int, peer: str) -> None:
        self.what, self.ours, self.theirs, self.target, self.most = what, ours, theirs, target, most
        self.unit, self.scale, self.digits, self.peer = unit, scale, digits, peer
        self.ratios = [_ratio (our, their) for our, their in zip (ours, theirs)] if theirs else list (ours)

    def fields (self):
        return {name: value for name, value in vars (self).items () if name != 'ratios'}

    @property
    def ratio (self):
        return statistics.median (self.ratios)

    @property
    def met (self):
        return self.ratio <= self.target if self.most else self.ratio >= self.target

    def _figure (self, figures):
        if any (map (math.isnan, figures)):
            return 'not available'
        low, middle, high = (f'{number / self.scale:.{self.digits}f}'
                             for number in (min (figures), statistics.median (figures), max (figures)))
        return f'{middle} ({low}…{high}) {self.unit}'

    def cells (self, brief=False):
        """The workload, its result, the baseline and their ratio. A brief baseline is named only if it is not Valkey."""
        if not self.theirs:
            return [self.what, self._figure (self.ours), self.peer or '–', '–']
        ratio = f'{self.ratio:.2f} ({min (self.ratios):.2f}…{max (self.ratios):.2f}) ×'
        is_named = self.peer and not (brief and 'Valkey' in self.peer)
        baseline = (f'{self.peer}: ' if is_named else '') + self._figure (self.theirs)
        return [self.what, self._figure (self.ours), baseline, '–' if math.isnan (self.ratio) else ratio]

    def verdict (self):
        """The target, and whether it was met."""
        if self.target is None or math.isnan (self.ratio):
            return ['–', '–']
        target = f'{self.target:g} ×' if self.theirs else f'{self.target / self.scale:g} {self.unit}'
        return [f'{"≤" if self.most else "≥"} {target}', 'met' if self.met else '**missed**']

    def change (self):
        """How the result differs from that of another build. All rounds must agree."""
        if math.isnan (self.ratio) or abs (self.ratio - 1) < NOISE or min (self.ratios) <= 1 <= max (self.ratios):
            return '–'
        return 'better' if (self.ratio < 1) == self.most else '**worse**'


class Store:
    """What the rows have found for one commit, in the build folder."""

    def __init__ (self, options, facts, again):
        self.path = os.path.join (options.build, 'bench-results.json')
        self.key = [facts ['commit'], facts ['valkey-server'], options.rounds, options.scale, options.seconds]
        self.rows = {}
        try:
            with open (self.path) as file:
                kept = json.load (file)
            if kept ['key'] == self.key and not again:
                self.rows = {name: [Result (**fields) for fields in results]
                             for name, results in kept ['rows'].items ()}
        except (OSError, ValueError, KeyError, TypeError):
            pass  # None yet, or of another release

    def keep (self, name, results):
        self.rows [name] = results
        rows = {row: [result.fields () for result in found] for row, found in self.rows.items ()}
        with open (self.path, 'w') as file:
            json.dump ({'key': self.key, 'rows': rows}, file)


def _markdown (facts, options, head, rows):
    lines = [f'Measured on {time.strftime ("%Y-%m-%d", time.gmtime ())} in {options.rounds} rounds, '
             f'with {options.seconds:g} s for each timed measurement'
             + (f' and sizes scaled by {options.scale:g}, so **the results are not comparable** with those of a full run.'
                if options.scale != 1 else '.'),
             '; '.join (f'{name}: {value}' for name, value in facts) + '.', '']
    lines += ['| ' + ' | '.join (head) + ' |', '|---' * len (head) + '|']
    return '\n'.join (lines + ['| ' + ' | '.join (row) + ' |' for row in rows])


def comparison (facts, results, options, other):
    """The results of two builds as Markdown."""
    rows = {result.what: result.cells () + [result.change ()] for result in results}
    return _markdown (facts, options, ['Workload', options.build, other, 'Ratio', ''], rows.values ())


def table (facts, results, options, *, targets):
    """The results as Markdown. Targets are for developers, so the published table leaves them out."""
    head = ['Workload', 'Result', 'Baseline', 'Ratio']
    if targets:
        head += ['Target', '']
        rows = [result.cells () + result.verdict () for result in results]
    else:  # A workload with two targets is listed twice, and its later row has the baseline
        rows = list ({result.what: result.cells (brief=True) for result in results}.values ())
    return _markdown (facts, options, head, rows)


def write (path, text):
    """Puts the table between the markers; what people wrote around them stays."""
    try:
        with open (path) as file:
            old = file.read ()
    except FileNotFoundError:
        old = f'# Benchmarks\n\n{BEGIN}\n{END}\n'
    begin, end = old.find (BEGIN), old.find (END)
    if begin < 0 or end < begin:
        sys.exit (f'bench/run: {path} has no markers for the table')
    new = old [:begin] + BEGIN + '\n' + text + '\n' + old [end:]
    with open (path + '.new', 'w') as file:
        file.write (new)
    os.replace (path + '.new', path)
    print (f'wrote {path}', file=sys.stderr)
