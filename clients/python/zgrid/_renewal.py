"""renewal: keeps the lease of a lock or job alive, and reports its loss before the lease can have ended on the server.

Nothing here waits for a mutex, because signal handlers and finalizers use it too.

SPDX-License-Identifier: MPL-2.0
"""
from abc import abstractmethod
from time import monotonic
from typing import Optional

from . import errors as E
from ._failures import Failures
from ._forks import lost_in_child
from ._requests import NEVER, Request
from ._runtime import Runtime
from ._scheduler import Flight, Work, in_step

INTERVAL = 1 / 3   # The share of the lease after which it is renewed
TRUSTED = 0.9      # The share of the lease that the holder relies on, counted from when it sent the request
LEASE_MIN = 0.1    # Seconds
SHORT_LEASE = 3.0  # With fewer seconds than this, the first renewal may have no time to connect.


def check_renewable(lease: float) -> None:
    if not lease >= LEASE_MIN:
        raise ValueError("a lease that renews itself must be at least %g seconds, not %r" % (LEASE_MIN, lease))


class Renewal(Work):
    def __init__(self, runtime: Runtime, what: str, seconds: float, sent_at: float) -> None:
        self.runtime, self.scheduler, self.what, self.seconds = runtime, runtime.scheduler, what, seconds
        self.failures = Failures()
        self.flight: Optional[Flight] = None
        self.ended = False
        self.loss: Optional[E.Error] = None
        self.lost = runtime.checked_event(self.check)
        self.sent_at = self.due = sent_at
        self.confirm(sent_at)

    @abstractmethod
    def request(self) -> Request: ...

    @abstractmethod
    def loss_error(self, text: str) -> E.Error: ...

    def error(self) -> Optional[E.Error]:
        if self.lost.is_set():
            return self.loss or self.loss_error("%s was lost: the client is closed, or belongs to the parent process" % self.what)
        return self.failures.error

    def start(self) -> None:
        lost_in_child.add(self.lost)
        if self.seconds < SHORT_LEASE:
            self.scheduler.must_connect = True
        self.scheduler.add(self, self.due)

    def is_wanted(self) -> bool:
        return not self.ended

    def expiry(self) -> float:
        """When to give the lease up."""
        return self.sent_at + TRUSTED * self.seconds

    def check(self) -> None:
        """After the process was paused or its event loop blocked, the program may ask before the timer has fired."""
        if not self.ended and self.expiry() <= monotonic():
            self.lose(None)

    def confirm(self, sent_at: float) -> None:
        self.sent_at = max(self.sent_at, sent_at)
        self.due = in_step(self.sent_at + INTERVAL * self.seconds, self.seconds)
        self.failures.clear()

    def end(self) -> None:
        self.ended = True
        lost_in_child.discard(self.lost)

    def lose(self, cause: Optional[E.Error]) -> None:
        if self.ended:
            return
        cause = cause or self.failures.error or self.scheduler.silence()
        self.loss = self.loss_error("%s was lost: %s" % (self.what, cause))
        self.loss.__cause__ = cause
        if self.is_wanted() and not self.scheduler.is_over():
            self.scheduler.warn(str(self.loss))
            self.scheduler.wake()
        self.lost.set()
        self.end()

    def answered(self, flight: Flight) -> None:
        if flight.request.status == E.OK:
            self.confirm(flight.sent_at)
        else:
            self.due = monotonic() + self.failed(self.failures, flight.error())

    def failed(self, failures: Failures, error: E.Error) -> float:
        """Returns the seconds until the next attempt."""
        pause = failures.add(error, self.seconds, self.sent_at)
        if failures.final:
            self.lose(error)
        elif failures.take_report(monotonic() < self.sent_at + self.seconds):
            self.scheduler.warn("cannot renew %s: %s" % (self.what, error))
        return pause

    def reconnected(self) -> None:
        self.due = 0.0
        self.scheduler.touch(self)

    def advance(self, now: float) -> float:
        if self.flight and self.flight.is_done() and not self.ended:
            flight, self.flight = self.flight, None
            self.answered(flight)
        self.check()
        if self.is_wanted() and not self.flight and self.due <= now:
            self.flight = self.scheduler.send(self, self.request())
        return min(self.due if self.is_wanted() and not self.flight else NEVER, self.expiry())
