"""keeper: the state machine that kept entries and owned tables share (doc/reference/protocol.md, section 10.12).

Only the scheduler's timer sends requests and handles their replies. A keeper has at most one write (KEEP or OWN) and one RENEW
in flight. A subclass decides what the writes contain.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import math
import secrets
from abc import abstractmethod
from functools import partial
from time import monotonic
from typing import Any, Dict, List, Optional

from . import _plans as P
from . import errors as E
from ._background import Background, ErrorCallback
from ._durations import Duration, seconds_of
from ._failures import LEASE_SHARE, Kind, classify
from ._fences import Fence
from ._renewal import INTERVAL, LEASE_MIN
from ._requests import NEVER, WRITE, Request
from ._runtime import Runtime, StateCallback
from ._scheduler import Flight, Work, in_step
from ._wire import slot_of

DOWN, UP, REPLACED, CLOSED = "down", "up", "replaced", "closed"
TTL_MAX = 3600.0         # Seconds
RENEW_TIMEOUT_MIN = 2.5  # Seconds, so that a renewal outlasts two searches for another member
CLOSE_TIME = 2.0         # Seconds that closing may take, because the entry lapses anyway


class Keeper(Background, Work):
    noun: str  # What messages call it

    def __init__(self, runtime: Runtime, plans: P.Plans, key: P.Key, ttl: Duration, if_free: bool, on_state: StateCallback,
                 on_error: ErrorCallback) -> None:
        """It starts the work, so a subclass must call it last."""
        self.ttl = seconds_of(ttl)
        if not LEASE_MIN <= self.ttl <= TTL_MAX:
            raise ValueError("the ttl of the %s must be between %g and %g seconds, not %r" % (self.noun, LEASE_MIN, TTL_MAX, ttl))
        self.plans, self.key, self.if_free = plans, P.bytes_of(key), bool(if_free)
        super().__init__(runtime, self._describe(), on_state=on_state, on_error=on_error)
        self.instance = secrets.randbits(53) or 1  # It lets the server recognize this owner after a lost reply.
        self.token: Optional[int] = None
        self.version = 0  # From the last write
        self.keeping: Optional[Flight] = None
        self.renewing: Optional[Flight] = None
        self.removing: Optional[Flight] = None
        self.phase = DOWN
        self.is_missing = True    # The entry has lapsed, or was never stored.
        self.in_doubt = False     # A write may have been executed.
        self.overlaps = False     # A write may have changed the token since the last RENEW was sent.
        self.keep_error: Optional[E.Error] = None  # Why the latest data is not stored
        self.renewed_at = -NEVER  # When the last successful request was sent
        self.keep_at = self.renew_at = 0.0
        self.told_closed = False
        self.removed = runtime.event()
        self.scheduler = runtime.scheduler
        self.scheduler.add(self)

    def _describe(self) -> str:
        return "the %s %r" % (self.noun, P.text_of(self.key))

    # ---------------------------------------------------------------------------------------------
    # What a subclass provides

    @abstractmethod
    def _keep(self, now: float) -> float:
        """Sends a write if one is due. Otherwise it returns when to look again."""

    @abstractmethod
    def _keep_answered(self, flight: Flight, now: float) -> None:
        """Handles the outcome of a write. It begins with `_accept` or `_error_of`."""

    @abstractmethod
    def _refusal(self) -> Optional[E.Error]:
        """The error that only concerns new data, while the old data is still kept."""

    # ---------------------------------------------------------------------------------------------
    # What the program calls

    def state(self) -> str:
        """After the process was paused or its event loop blocked, the program may ask before the timer has fired."""
        if self.is_closed():
            return CLOSED
        return DOWN if self.phase == UP and monotonic() >= self.renewed_at + self.ttl else self.phase

    def error(self) -> Optional[E.Error]:
        if self.phase == UP and self.state() == DOWN:
            return self._why_down()
        return self.failures.error

    def _why_down(self) -> E.Error:
        """The rejection of new data does not explain why the old data was not renewed."""
        error = self.failures.error
        return error if error and error is not self._refusal() else self.scheduler.silence()

    async def wait_up(self, timeout: Optional[Duration]) -> bool:
        return await self.wait_until(lambda: self.state() == UP, timeout)

    async def close(self) -> None:
        if self.is_closed():
            return
        self.start_closing()
        if self.scheduler.is_current():
            await self.runtime.wait(self.removed, self._close_time())
        else:  # The event loop of the timer has ended.
            with contextlib.suppress(E.Error):
                await self.runtime.run(P.with_timeout((self.last_requests(), len), self._close_time()))

    def start_closing(self) -> None:
        self._mark_closed()
        self.scheduler.start_callbacks()
        self.scheduler.touch(self)

    def _close_time(self) -> float:
        return min(self.runtime.timeout, CLOSE_TIME)

    def _mark_closed(self) -> None:
        if not self.closed:
            self.closed = True
            self.wake_waiters()
            self._tell_state(CLOSED)

    # ---------------------------------------------------------------------------------------------
    # What the scheduler calls

    def client_closed(self) -> None:
        self._mark_closed()
        self.removed.set()

    def last_requests(self) -> List[Request]:
        keeping, token = self.keeping, self.token
        if keeping and keeping.request.status == E.OK:
            token = keeping.request.value
        return [] if token is None or self.phase == REPLACED else [self._request("UNKEEP", token)]

    def reconnected(self) -> None:
        self.keep_at = self.renew_at = 0.0
        self.scheduler.touch(self)

    def advance(self, now: float) -> float:
        if self.closed:
            self._remove()
            return NEVER
        if self.renewing and self.renewing.is_done() and not self.failures.final:
            self._renew_answered(self.renewing, now)
            self.renewing = None
        write_at = NEVER if self.failures.final else self._advance_writes(now)
        if self.failures.final:
            if self.phase == REPLACED:  # There is nothing left to remove, even if the program never closes it.
                self._remove()
            return NEVER
        return min(write_at, self._check_time(now), self._renew(now))

    def _advance_writes(self, now: float) -> float:
        """Like the next two, it returns when to look again."""
        if self.keeping and self.keeping.is_done():
            self._keep_answered(self.keeping, now)
            self.keeping = None
            self.wake_waiters()
        return NEVER if self.keeping or self.failures.final else self._keep(now)

    def _check_time(self, now: float) -> float:
        """Reports an entry that was not stored or renewed in time."""
        if self.phase != UP and self.failures.has_succeeded:
            return NEVER
        limit = self.renewed_at + self.ttl if self.phase == UP else self.failures.start_by
        if now < limit:
            return limit
        self.failures.error = self._why_down()
        self._enter(DOWN)
        self._report()
        return NEVER

    def _renew(self, now: float) -> float:
        if self.renewing or self.is_missing:
            return NEVER
        if now < self.renew_at:
            return self.renew_at
        request = self._request("RENEW", self.token, {"stored": self.version})
        request.set_timeout(max(RENEW_TIMEOUT_MIN, min(self.runtime.timeout, math.ceil(INTERVAL * self.ttl))))
        self.renewing, self.overlaps = self.scheduler.send(self, request), bool(self.keeping) or self.in_doubt
        return NEVER

    def _remove(self) -> None:
        if self.keeping and not self.keeping.is_done():  # Its reply has the token, and UNKEEP must not overtake it.
            return
        if not self.removing:
            for request in self.last_requests():
                request.set_timeout(self._close_time())
                self.removing = self.scheduler.send(self, request)
        if not self.removing or self.removing.is_done():
            self.scheduler.remove(self)
            self.removed.set()

    def _request(self, op: str, *arguments: Any) -> Request:
        return Request((op, self.plans.name, self.key, *arguments), slot_of(self.key), WRITE)

    def _send(self, op: str, value: Any, options: Dict[str, Any], size: int, is_upload: bool) -> Flight:
        """Sends a write. An upload uses the program's connections, so that it delays no renewal."""
        options = {"px": P.milliseconds(self.ttl), "instance": self.instance, **options}
        if self.token is not None:
            options.update(owner=self.token, stored=self.version)
        if self.if_free:
            options["nx"] = True
        request = self._request(op, value, options)
        request.set_timeout(self.runtime.timeout)
        self.overlaps = self.scheduler.must_connect = True
        self.keeping = self.scheduler.upload(self, request) if is_upload else self.scheduler.send(self, request, size)
        return self.keeping

    def _renew_answered(self, flight: Flight, now: float) -> None:
        status = flight.request.status
        if self.is_missing:  # A write has found a lapse since this renewal was sent.
            return
        if status == E.OK:
            self._confirm(flight.sent_at, now)
        elif status in (E.NOTFOUND, E.REPLACED) and self.overlaps:
            self.renew_at = now + LEASE_SHARE * self.ttl
        elif status == E.NOTFOUND:
            self._lapsed()
        else:
            self.renew_at = now + self._failed(flight.error())

    def _lapsed(self) -> None:
        self.is_missing = True
        self.failures.add(E.Unavailable("it has lapsed or the server has lost it, so it is being restored", E.NOTFOUND))
        self._enter(DOWN)
        self._report()

    def _accept(self, flight: Flight, now: float) -> None:
        """Records a successful write."""
        self.token, self.version = flight.request.value, flight.request.version
        self.is_missing, self.in_doubt, self.keep_error = False, False, self._refusal()
        self._confirm(flight.sent_at, now)

    def _error_of(self, flight: Flight) -> E.Error:
        """Records a failed write, and returns its error as the program should see it."""
        error = flight.error()
        self.in_doubt |= may_have_run(flight)
        if self.if_free and self.token is None and error.status in (E.EXISTS, E.REPLACED):
            error = E.NameTaken("the name %r in the map %r is taken" % (P.text_of(self.key), self.plans.name), E.EXISTS)
        self.keep_error = error
        return error

    def _confirm(self, sent_at: float, now: float) -> None:
        previous_end = self.renewed_at + self.ttl
        self.renewed_at = max(self.renewed_at, sent_at)
        self.renew_at = in_step(self.renewed_at + INTERVAL * self.ttl, self.ttl)
        if now < self.renewed_at + self.ttl:
            self.failures.clear(self.keep_error)
            self._enter(UP)
            if monotonic() >= previous_end:  # The program may have found it down before the timer did.
                self.wake_waiters()

    def _failed(self, error: E.Error) -> float:
        """Returns the seconds until the next attempt."""
        pause = self.failures.add(error, self.ttl, self.renewed_at)
        if self.failures.final:
            self._enter(REPLACED if isinstance(error, (E.Replaced, E.NameTaken)) else DOWN)
        self._report()
        self.wake_waiters()
        return pause

    def _enter(self, phase: str) -> None:
        if self.phase != phase:
            self.phase = phase
            self._tell_state(phase)
            self.wake_waiters()

    def _report(self) -> None:
        error = self.failures.take_report(self.phase == UP)
        has_told_down = self.failures.has_succeeded and self.callbacks["on_state"] is not None
        if error and not (has_told_down and classify(error) is Kind.OUTAGE):
            self.scheduler.notices.append(partial(self._deliver, error))

    def _tell_state(self, state: str) -> None:
        if self.callbacks["on_state"] is not None:
            self.scheduler.notices.append(partial(self._deliver, state))

    async def _deliver(self, notice: object) -> None:
        if not self.told_closed:
            self.told_closed = notice == CLOSED
            await (self.report(notice) if isinstance(notice, E.Error) else self.notify("on_state", notice))


def may_have_run(flight: Flight) -> bool:
    """Whether a write that has failed may have been executed."""
    return flight.request.status == E.MAYBE or bool(flight.fault and flight.request.id)


class KeeperBase:
    """The attributes that kept entries and owned tables share, in both front ends."""

    _state: Keeper

    @property
    def key(self) -> str:
        return P.text_of(self._state.key)

    @property
    def state(self) -> str:
        """One of "down", "up", "replaced" and "closed". It is "down" at first, and after a TTL without a renewal."""
        return self._state.state()

    @property
    def error(self) -> Optional[E.Error]:
        """Why it is not kept or does not have its latest data, or None."""
        return self._state.error()

    @property
    def token(self) -> int:
        """This owner's latest token. With if_free, it grows from owner to owner and after each lapse. Raises Fenced until the
        entry is first up, because None would mean "no fence"."""
        token = self._state.token
        if token is None:
            raise E.Fenced("%s has no token, because it has never been up; call wait_up first" % self._state.what, E.FENCED)
        return token

    @property
    def fence(self) -> Fence:
        """The condition that this owner still holds the key, for the `fence` argument."""
        return Fence(self._state.plans.name, self._state.key, self.token)
