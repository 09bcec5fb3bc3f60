#  lines: describes a line of the table. A row is a function that returns such lines without measuring anything, so
#  that the caller can choose among them. Servers start when a probe first needs them.
#  SPDX-License-Identifier: MPL-2.0
import dataclasses
from typing import Any, Callable

Probe = Callable [[], float]  # Takes one measurement


@dataclasses.dataclass (frozen=True)
class Unit:
    name: str
    scale: float = 1
    digits: int = 1
    lower_is_better: bool = False


THOUSANDS = Unit ('k/s', 1e3)
MILLIONS = Unit ('M/s', 1e6, 2)
MEGABYTES = Unit ('MB/s', 1e6, 0)
SECONDS = Unit ('s', lower_is_better=True)
MICROSECONDS = Unit ('µs', lower_is_better=True)
WHOLE_MICROSECONDS = Unit ('µs', digits=0, lower_is_better=True)
NANOSECONDS = Unit ('ns', digits=0, lower_is_better=True)
BYTES = Unit ('bytes', lower_is_better=True)
PERCENT = Unit ('%', 0.01, lower_is_better=True)


@dataclasses.dataclass (frozen=True)
class Line:
    """The best of the baselines is the one that counts. The target applies to the ratio, or to the result itself if
    there is no baseline."""

    what: str
    unit: Unit
    probe: Probe
    baselines: dict [str, Probe] = dataclasses.field (default_factory=dict)
    target: float | None = None
    of_zgrid: bool = True  # False: the probe measures a peer


def field (figures: Callable [[], Any], name: str | int) -> Probe:
    """A probe for one of the figures that a measurement returns."""
    return lambda: float (figures () [name])
