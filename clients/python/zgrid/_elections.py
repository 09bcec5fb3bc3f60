"""elections: the leader holds a renewing lock, and publishes "<token> <identity>" in the entry with the lock's name.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import socket
from time import monotonic
from typing import List, NamedTuple, Optional

from . import errors as E
from ._durations import Duration
from ._failures import Failures, log
from ._locks import Hold, LockRenewal, LockState
from ._near import Near
from ._plans import MISSING, Key, Plan, Plans
from ._renewal import INTERVAL
from ._requests import NEVER, Request
from ._runtime import RETRY_PAUSE, TRANSIENT, Runtime
from ._scheduler import Flight
from ._watches import WAIT, WatchState
from .codecs import Codec

STALE_AFTER = 2 * WAIT + 2.0  # Seconds for two long polls, and some slack


class Leader(NamedTuple):
    token: int
    identity: str


def _decode(data: bytes) -> Leader:
    token, _, identity = data.partition(b" ")
    return Leader(int(token), identity.decode("utf-8", "replace"))


CODEC = Codec("leader", lambda leader: ("%d %s" % leader).encode(), _decode)


def leader(name: str, key: Key, near: Near) -> Plan[Optional[Leader]]:
    return Plans(name, CODEC, None, near).get(key, None)


class Leadership(LockRenewal):
    """Extends the leader's entry after each renewal of its lock."""

    def __init__(self, candidate: "Candidate", hold: Hold, token: int, sent_at: float) -> None:
        super().__init__(candidate, hold, token, sent_at)
        self.candidate, self.entry_failures = candidate, Failures()
        self.publishing: Optional[Flight] = None

    def answered(self, flight: Flight) -> None:
        super().answered(flight)
        if flight.request.status == E.OK and not self.publishing:
            self._publish(self.candidate.plans.expire(self.lock.key, self.seconds, self.token))

    def advance(self, now: float) -> float:
        if self.publishing and self.publishing.is_done() and not self.ended:
            flight, self.publishing = self.publishing, None
            if flight.request.status == E.OK:
                self.entry_failures.clear()
            elif flight.request.status == E.NOTFOUND:  # The entry may have expired during an outage that the lock has survived.
                self._publish(self.candidate.announcement(self.token))
            else:
                self.due = min(self.due, now + self.failed(self.entry_failures, flight.error()))
        return super().advance(now)

    def _publish(self, plan: Plan[bool]) -> None:
        request = plan[0][0]
        request.set_timeout(min(self.runtime.timeout, INTERVAL * self.seconds))
        self.publishing = self.scheduler.send(self, request)


class Candidate(LockState):
    """A candidate keeps campaigning while the cluster is unavailable."""

    retried = LockState.retried + TRANSIENT + (E.Maybe,)

    def __init__(self, runtime: Runtime, near: Near, name: str, key: Key, lease: Duration, wait: Optional[Duration],
                 identity: Optional[str], deadline: Optional[Duration]) -> None:
        super().__init__(runtime, name, key, lease, wait, True, deadline)
        self.identity = "%s:%d" % (socket.gethostname(), os.getpid()) if identity is None else identity
        self.plans = Plans(name, CODEC, lease, near)

    async def acquired(self, token: int, limit: float = NEVER) -> None:
        await self.run_briefly(self.announcement(token), limit)

    def announcement(self, token: int) -> Plan[bool]:
        return self.plans.set(self.key, Leader(token, self.identity), None, False, False, False, token)

    def new_renewal(self, hold: Hold, token: int, sent_at: float) -> LockRenewal:
        return Leadership(self, hold, token, sent_at)

    async def unlock(self, token: int) -> None:
        with contextlib.suppress(E.Fenced):
            await self.runtime.run(self.plans.delete(self.key, None, token))
        await super().unlock(token)

    def release_requests(self, token: int) -> List[Request]:
        return self.plans.delete(self.key, None, token)[0] + super().release_requests(token)

    async def resign(self) -> None:
        with contextlib.suppress(E.LockLost):
            await self.release()


class ObserverState:
    """Turns the changes of an election's entry into a sequence of leaders."""

    def __init__(self, runtime: Runtime, name: str, key: Key) -> None:
        self.runtime, self.name, self.key = runtime, name, key
        self.watch = self._new_watch()
        self.leader: Optional[Leader] = None
        self.reported: object = MISSING  # The leader that the program saw last
        self.closed = False
        self.failures = Failures()

    def error(self) -> Optional[E.Error]:
        """After a pause, the program may ask before any request has failed."""
        if self.failures.error or self.closed or monotonic() - self.watch.confirmed_at < STALE_AFTER:
            return self.failures.error
        return E.Timeout("the cluster has not confirmed the leader in time", E.TIMEOUT)

    def _new_watch(self) -> WatchState:
        return WatchState(self.runtime, self.name, CODEC, self.key, None, True, None)

    async def open(self) -> None:
        await self.watch.open()
        self.failures.clear()

    async def advance(self) -> bool:
        """Waits until `leader` differs from the one reported last. Returns False once the observer is closed."""
        while not self.closed:
            watch = self.watch
            if watch.opened and self.leader != self.reported and not watch.in_snapshot:
                self.reported = self.leader
                return True
            if watch.pending:
                change = watch.take()
                self.leader = change.value if change.kind == "put" else None
                continue
            watch.background = True
            can_wait = not self.failures.error and monotonic() - watch.confirmed_at < STALE_AFTER / 2
            try:
                await (watch.fetch(WAIT if can_wait else 0.0) if watch.opened else watch.open())
                self.failures.clear()
            except E.CursorExpired:
                self.watch, self.leader = self._new_watch(), None
                self.watch.confirmed_at = watch.confirmed_at
            except E.Error as error:
                if not self.closed:
                    await self._failed(error)
        return False

    async def _failed(self, error: E.Error) -> None:
        retry_at = monotonic() + self.failures.add(error)
        self.failures.check_wait()
        if self.failures.take_report(False):
            log.warning("the observer of the election %r: %s", self.key, error)
        #  An event would not do, because a signal handler in this thread may close the observer.
        while monotonic() < retry_at and not (self.closed or self.runtime.closing):
            await self.runtime.sleep(RETRY_PAUSE)

    def close(self) -> None:
        self.closed = True
        self.watch.close()
