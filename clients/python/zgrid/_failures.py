"""failures: how all background work classifies its failures, paces its retries and reports its reasons.

The contract is "Background work" in doc/dev/client-design.md.

SPDX-License-Identifier: MPL-2.0
"""
import logging
import random
from enum import Enum, auto
from time import monotonic
from typing import Optional, Set, Tuple

from . import errors as E
from ._runtime import RETRY_PAUSE, TRANSIENT

log = logging.getLogger("zgrid")
OBSTACLE_PAUSE = 1.0       # Seconds
REJECTION_PAUSE = 1.0      # Seconds, doubled with each further rejection
REJECTION_PAUSE_MAX = 4.0
JITTER = 0.2
LEASE_SHARE = 0.1          # While a lease is running, no pause is longer than this share of it.
START_TIME = 5.0           # Seconds that work may take to start before an outage is reported


class Kind(Enum):
    OUTAGE = auto()
    OBSTACLE = auto()
    REJECTION = auto()
    FINAL = auto()


def classify(error: E.Error) -> Kind:
    if error.status == E.MALFORMED or isinstance(error, (E.Replaced, E.NameTaken, E.LockLost, E.LeaseLost, E.Fenced,
                                                         E.TableTooLarge, E.Closed)):
        return Kind.FINAL
    if isinstance(error, (E.Full, E.ClusterMismatch, E.Obstructed)):
        return Kind.OBSTACLE
    return Kind.OUTAGE if isinstance(error, (E.Maybe, E.CursorExpired, *TRANSIENT)) else Kind.REJECTION


def as_error(fault: BaseException) -> E.Error:
    """An exception of another type is probably a shortage of threads, descriptors or memory, which can pass."""
    if isinstance(fault, E.Error):
        return fault
    error = E.Obstructed("a local failure has interrupted the work, which will be retried: %r" % fault, E.UNAVAILABLE)
    error.__cause__ = fault
    return error


class Failures:
    """The failures of one piece of work since its last success."""

    def __init__(self) -> None:
        self.error: Optional[E.Error] = None
        self.final: Optional[E.Error] = None
        self.has_succeeded = False
        self.start_by = monotonic() + START_TIME
        self.rejection_pause = REJECTION_PAUSE
        self.reported: Set[Tuple[Kind, Optional[int]]] = set()

    def clear(self, remaining: Optional[E.Error] = None) -> None:
        """Records a success. `remaining` is a problem that it has not solved."""
        self.has_succeeded, self.error = True, remaining
        if remaining is None:
            self.rejection_pause = REJECTION_PAUSE
            self.reported.clear()
        else:
            self.reported &= {(classify(remaining), remaining.status)}

    def add(self, error: E.Error, lease: float = 0.0, renewed_at: float = 0.0) -> float:
        """Records a failure, and returns the seconds until the next attempt."""
        kind, self.error = classify(error), error
        if kind is Kind.FINAL:
            self.final = error
        pause = OBSTACLE_PAUSE if kind is Kind.OBSTACLE else RETRY_PAUSE
        if kind is Kind.REJECTION:
            #  The global generator is avoided, because the program may have seeded it.
            pause = self.rejection_pause * random.SystemRandom().uniform(1, 1 + JITTER)
            self.rejection_pause = min(2 * self.rejection_pause, REJECTION_PAUSE_MAX)
        return min(pause, LEASE_SHARE * lease) if monotonic() < renewed_at + lease else pause

    def is_starting(self) -> bool:
        return not self.has_succeeded and monotonic() < self.start_by

    def take_report(self, is_working: bool) -> Optional[E.Error]:
        """Returns the current error if the program should learn of it now, which is once for each reason."""
        error = self.error
        if error is None:
            return None
        kind = classify(error)
        if (kind, error.status) in self.reported or (kind is Kind.OUTAGE and (is_working or self.is_starting())):
            return None
        self.reported.add((kind, error.status))
        return error

    def check_wait(self) -> None:
        """Raises the error that ends a wait for the work, if there is one."""
        error = self.final or self.error
        if error and (self.final or (not self.has_succeeded and classify(error) is Kind.REJECTION)):
            raise error.with_traceback(None)
