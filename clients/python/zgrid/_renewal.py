"""renewal: keeps a lock's lease alive, and reports its loss before the lease can have ended on the server.

SPDX-License-Identifier: MPL-2.0
"""
from time import monotonic
from typing import Awaitable, Callable

from . import errors as E
from ._forks import lost_in_child
from ._runtime import RETRY_PAUSE, Runtime

INTERVAL = 1 / 3  # The share of the lease after which it is renewed
TRUSTED = 0.9     # The share of the lease that the holder relies on, counted from when it sent the request
LEASE_MIN = 0.1   # Seconds
Step = Callable[[], Awaitable[None]]


def check_renewable(lease: float) -> None:
    if not lease >= LEASE_MIN:
        raise ValueError("a lease that renews itself must be at least %g seconds, not %r" % (LEASE_MIN, lease))


class Renewal:
    def __init__(self, runtime: Runtime, lease: float, sent_at: float) -> None:
        self.runtime, self.lease, self.sent_at = runtime, lease, sent_at
        self.lost, self.ended = runtime.event(), runtime.event()
        self.unwanted = runtime.event()  # The program has released the lock or closed the client.

    def start(self, renew: Step, renewed: Step, clean_up: Step) -> None:
        """A separate timer reports the loss, so that a request that hangs cannot delay it."""
        lost_in_child.add(self.lost)
        self.runtime.on_close.add(self._close)
        self.runtime.spawn(self._guard())
        self.runtime.spawn(self._keep_renewing(renew, renewed, clean_up))

    def check(self) -> None:
        """After the process was paused or its event loop blocked, the program may ask before the timer has fired."""
        if self._time_left() <= 0:
            self._lose()

    def stop(self) -> bool:
        """Returns False if the lock was lost before."""
        lost_in_child.discard(self.lost)
        self.runtime.on_close.discard(self._close)
        self.unwanted.set()
        self.ended.set()
        return not self.lost.is_set()

    def _lose(self) -> None:
        if not self.ended.is_set():
            self.lost.set()
            self.ended.set()

    def _close(self) -> None:
        self._lose()
        self.stop()

    def _time_left(self) -> float:
        return self.sent_at + TRUSTED * self.lease - monotonic()

    async def _guard(self) -> None:
        try:
            while self._time_left() > 0 and not await self.runtime.wait(self.ended, self._time_left()):
                pass
        finally:
            self._lose()

    async def _keep_renewing(self, renew: Step, renewed: Step, clean_up: Step) -> None:
        due = self.sent_at + INTERVAL * self.lease
        while not await self.runtime.wait(self.ended, due - monotonic()):
            now = monotonic()
            try:
                await renew()
                if self.ended.is_set():
                    break
                self.sent_at, due = now, now + INTERVAL * self.lease
                await renewed()
            except (E.LockLost, E.Fenced, E.Closed):
                self._lose()
            except E.Error:
                due = monotonic() + min(RETRY_PAUSE, self.lease / 10)
        if self.lost.is_set():
            #  The program has the rest of the lease to stop its work. A late renewal may have extended the lease on the server.
            await self.runtime.wait(self.unwanted, self.sent_at + self.lease - monotonic())
            self.stop()
            await clean_up()
