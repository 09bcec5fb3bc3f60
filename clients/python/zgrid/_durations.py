"""durations: every duration may be a number of seconds or a timedelta.

SPDX-License-Identifier: MPL-2.0
"""
from datetime import timedelta
from time import monotonic
from typing import Optional, Union, overload

from ._requests import NEVER

Duration = Union[float, timedelta]
REPLY_MARGIN = 0.25  # Seconds before its deadline at which a call stops waiting, at most


@overload
def seconds_of(duration: Duration) -> float: ...


@overload
def seconds_of(duration: None) -> None: ...


def seconds_of(duration: Optional[Duration]) -> Optional[float]:
    return duration.total_seconds() if isinstance(duration, timedelta) else duration


def positive(duration: Duration, what: str) -> float:
    seconds = seconds_of(duration)
    if not seconds > 0:
        raise ValueError("%s must be more than 0 seconds, not %r" % (what, duration))
    return seconds


def time_after(duration: Optional[Duration]) -> float:
    return NEVER if duration is None else monotonic() + seconds_of(duration)


class WaitLimits:
    """When a call stops waiting for a lock or job (`end`), and when it stops waiting for the server too (`limit`).
    The wait ends a little earlier, so that a healthy server can still report that there was nothing to get."""

    def __init__(self, wait: Optional[Duration], deadline: Optional[Duration]) -> None:
        self.deadline = NEVER if deadline is None else positive(deadline, "deadline")
        self.limit = monotonic() + self.deadline
        self.end = min(time_after(wait), self.limit - min(REPLY_MARGIN, self.deadline / 4))
