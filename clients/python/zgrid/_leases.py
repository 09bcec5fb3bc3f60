"""leases: renews the leases of a client's jobs.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import weakref
from time import monotonic
from typing import Iterator, Tuple

from . import _plans as P
from . import errors as E
from ._failures import LEASE_SHARE
from ._renewal import Renewal
from ._requests import NEVER, WRITE, Request
from ._runtime import RETRY_PAUSE, Event, Runtime
from ._scheduler import Flight
from ._wire import slot_of

Receipt = Tuple[str, bytes, str]  # A map, a queue's key, and a job's receipt


def release_on_close(receipt: Receipt) -> Request:
    name, key, text = receipt
    return Request(("ACK", name, key, (text, "the worker's client was closed"), {"release": True}), slot_of(key), WRITE)


class Lease(Renewal):
    """The lease of one job. It refers to the job weakly, so that the renewal ends when the program drops the job."""

    def __init__(self, runtime: Runtime, job: object, receipt: Receipt, seconds: float, sent_at: float) -> None:
        super().__init__(runtime, "the lease of a job of the queue %r" % P.text_of(receipt[1]), seconds, sent_at)
        self.job, self.receipt = weakref.ref(job), receipt
        self.watched = False    # The program has asked for `lost`.
        self.abandoned = False  # The program has probably stopped working on the job.
        self.settlements = 0    # The acknowledgments and releases in flight
        self.in_doubt = False   # One of them may have been executed.
        runtime.leases[receipt] = self
        runtime.holds[self] = lambda: [release_on_close(receipt)]
        try:
            self.start()
        except BaseException:
            self.end()
            raise

    def is_wanted(self) -> bool:
        return not (self.abandoned or self.ended) and self.job() is not None

    def expiry(self) -> float:
        """When to give the lease up. Servers extend leases after a failover, so the renewal keeps trying unless the program
        relies on `lost`."""
        if self.settlements or (self.is_wanted() and not self.watched):
            return NEVER
        return super().expiry()

    def watch(self) -> Event:
        self.watched = True
        self.check()
        self._schedule()
        return self.lost

    def set_abandoned(self, abandoned: bool) -> None:
        self.abandoned = abandoned
        if not abandoned:
            self._schedule()

    @contextlib.contextmanager
    def settling(self) -> Iterator["Lease"]:
        """Surrounds a request that ends the lease, so that a concurrent renewal does not mistake that for a loss."""
        self.settlements += 1
        try:
            yield self
        except BaseException as fault:
            self.in_doubt = self.in_doubt or isinstance(fault, E.Maybe) or not isinstance(fault, Exception)
            raise
        finally:
            self.settlements -= 1
            self._schedule()

    def end(self) -> None:
        super().end()
        self.scheduler.remove(self)
        self.runtime.leases.pop(self.receipt, None)
        self.runtime.holds.pop(self, None)

    def client_closed(self) -> None:
        if not self.settlements:
            self.lost.set()

    def loss_error(self, text: str) -> E.Error:
        return E.LeaseLost(text, E.NOTFOUND)

    def gone(self) -> None:
        """The server no longer has the lease."""
        if self.in_doubt:
            self.end()
        else:
            self.lose(self.failures.error or E.LeaseLost("it has ended on the server", E.NOTFOUND))

    def request(self) -> Request:
        request = Request(("ACK", *self.receipt, {"px": P.milliseconds(self.seconds)}), slot_of(self.receipt[1]), WRITE)
        request.unordered = True  # A transaction on the queue may take longer than the lease.
        return request

    def answered(self, flight: Flight) -> None:
        if flight.request.status != E.NOTFOUND:
            super().answered(flight)
        elif self.settlements:
            self.due = monotonic() + min(RETRY_PAUSE, LEASE_SHARE * self.seconds)
        else:
            self.gone()

    def _schedule(self) -> None:
        self.scheduler.touch(self, min(self.due, self.expiry()))
