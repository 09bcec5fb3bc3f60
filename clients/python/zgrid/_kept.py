"""kept: entries that live as long as their owner renews them (doc/reference/protocol.md, section 10.12).

Only the scheduler's timer sends requests and handles their replies, so an entry needs no mutex. It has at most one KEEP and
one RENEW in flight.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import math
from functools import partial
from time import monotonic
from typing import Any, List, Optional

from . import _plans as P
from . import errors as E
from ._background import Background, ErrorCallback
from ._durations import Duration, seconds_of
from ._failures import LEASE_SHARE, OBSTACLE_PAUSE, Kind, classify
from ._renewal import INTERVAL, LEASE_MIN
from ._requests import NEVER, WRITE, Request
from ._runtime import Runtime, StateCallback
from ._scheduler import Flight, Work, in_step
from ._wire import slot_of
from .codecs import encode

DOWN, UP, REPLACED, CLOSED = "down", "up", "replaced", "closed"
TTL_MAX = 3600.0         # Seconds
RENEW_TIMEOUT_MIN = 2.5  # Seconds, so that a renewal outlasts two searches for another member
CLOSE_TIME = 2.0         # Seconds that closing may take, because the entry lapses anyway


class Value:
    """An encoded value, and what the server has done with it."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.error: Optional[E.Error] = None
        self.offer_at = 0.0  # After an error, when to offer it again


class KeptState(Background, Work):
    def __init__(self, runtime: Runtime, plans: P.Plans, key: P.Key, value: Any, ttl: Duration, on_state: StateCallback,
                 on_error: ErrorCallback) -> None:
        self.ttl = seconds_of(ttl)
        if not LEASE_MIN <= self.ttl <= TTL_MAX:
            raise ValueError("the ttl of a kept entry must be between %g and %g seconds, not %r" % (LEASE_MIN, TTL_MAX, ttl))
        self.plans, self.key = plans, P.bytes_of(key)
        self.wanted = self.sent = Value(encode(plans.codec, value))  # The program's latest value, and that of the last KEEP
        super().__init__(runtime, "the kept entry %r" % P.text_of(self.key), on_state=on_state, on_error=on_error)
        self.stored: Optional[Value] = None  # The last value that the server has accepted
        self.token: Optional[int] = None
        self.version = 0  # From the last KEEP
        self.keeping: Optional[Flight] = None
        self.renewing: Optional[Flight] = None
        self.removing: Optional[Flight] = None
        self.phase = DOWN
        self.is_missing = True    # The entry has lapsed, or was never stored.
        self.in_doubt = False     # A KEEP may have been executed.
        self.is_delayed = False   # It may even be on its way still.
        self.is_upload = False    # The last KEEP has used the program's connections.
        self.overlaps = False     # A KEEP may have changed the token since the last RENEW was sent.
        self.keep_error: Optional[E.Error] = None  # Why the latest value is not stored
        self.renewed_at = -NEVER  # When the last successful request was sent
        self.keep_at = self.renew_at = 0.0
        self.told_closed = False
        self.removed = runtime.event()
        self.scheduler = runtime.scheduler
        self.scheduler.add(self)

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
        """The rejection of a new value does not explain why the old one was not renewed."""
        error = self.failures.error
        return error if error and not (self.stored and error is self.wanted.error) else self.scheduler.silence()

    async def wait_up(self, timeout: Optional[Duration]) -> bool:
        return await self.wait_until(lambda: self.state() == UP, timeout)

    async def set(self, value: Any) -> bool:
        self.check_open()
        wanted = self.wanted = Value(encode(self.plans.codec, value))
        error = self.failures.error
        if error and error.status == E.TOOBIG and not self.stored:  # That was about the previous value.
            self.failures.error, self.keep_at = None, 0.0
        self.scheduler.touch(self)
        await self.wait_until(lambda: self.stored is wanted or self.wanted is not wanted or wanted.error is not None
                              or self.state() != UP, self.runtime.timeout)
        if isinstance(wanted.error, E.Refused):
            raise wanted.error
        return self.stored is wanted

    async def close(self) -> None:
        if self.is_closed():
            return
        self._mark_closed()
        self.scheduler.start_callbacks()
        if self.scheduler.is_current():
            self.scheduler.touch(self)
            await self.runtime.wait(self.removed, self._close_time())
        else:  # The event loop of the timer has ended.
            with contextlib.suppress(E.Error):
                await self.runtime.run(P.with_timeout((self.last_requests(), len), self._close_time()))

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
        if self.keeping and self.keeping.is_done() and not self.failures.final:
            self._keep_answered(self.keeping, now)
            self.keeping = None
            self.wake_waiters()
        if self.failures.final:
            if self.phase == REPLACED:  # There is nothing left to remove, even if the program never closes it.
                self._remove()
            return NEVER
        return min(self._check_time(now), self._keep(now), self._renew(now))

    def _check_time(self, now: float) -> float:
        """Reports an entry that was not stored or renewed in time. Like the next two, it returns when to look again."""
        if self.phase != UP and self.failures.has_succeeded:
            return NEVER
        limit = self.renewed_at + self.ttl if self.phase == UP else self.failures.start_by
        if now < limit:
            return limit
        self.failures.error = self._why_down()
        self._enter(DOWN)
        self._report()
        return NEVER

    def _keep(self, now: float) -> float:
        if self.keeping:
            return NEVER
        value = self.wanted
        if self.stored and (value is self.stored or now < value.offer_at):
            if not (self.is_missing or self.in_doubt):
                return NEVER if value is self.stored else value.offer_at
            value = self.stored
        if now < self.keep_at:
            return self.keep_at
        #  Only a request of the same session keeps a delayed KEEP from overwriting a newer value.
        fits = self.scheduler.has_room(len(value.data))
        if not self.is_delayed:
            self.is_upload = not fits
        if fits or self.is_upload:
            self.sent = value
        owner = {} if self.token is None else {"owner": self.token, "stored": self.version}
        request = self._request("KEEP", self.sent.data, {"px": P.milliseconds(self.ttl), **owner})
        request.set_timeout(self.runtime.timeout)
        self.overlaps = self.scheduler.must_connect = True
        if self.is_upload:
            self.keeping = self.scheduler.upload(self, request)
        else:
            self.keeping = self.scheduler.send(self, request, len(self.sent.data))
            self.keeping.is_pinned = self.is_delayed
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

    def _renew_answered(self, flight: Flight, now: float) -> None:
        status = flight.request.status
        if status == E.OK:
            self._confirm(flight.sent_at, now)
        elif status in (E.NOTFOUND, E.REPLACED) and self.overlaps:
            self.renew_at = now + LEASE_SHARE * self.ttl
        elif status == E.NOTFOUND:
            self.is_missing = True
            self.failures.add(E.Unavailable("the entry has lapsed or the server has lost it, so it is being restored", status))
            self._enter(DOWN)
            self._report()
        else:
            self.renew_at = now + self._failed(flight.error())

    def _keep_answered(self, flight: Flight, now: float) -> None:
        request, value = flight.request, self.sent
        self.is_upload |= flight.is_diverted
        if request.status in (E.OK, E.NOMEM, E.TOOBIG):
            self.is_delayed = False
        if request.status == E.OK:
            self.token, self.version, value.error = request.value, request.version, None
            self.is_missing, self.in_doubt, self.keep_error = False, False, self.wanted.error
            self._confirm(flight.sent_at, now)
            self.stored = value
            return
        error = self.keep_error = flight.error()
        if request.status == E.MAYBE or (flight.fault and request.id):
            self.in_doubt = self.is_delayed = True
        if error.status == E.BADOP:
            error = E.ServerTooOld("kept entries need release 0.6; upgrade all members and run `zgrid upgrade finish`", E.BADOP)
        if error.status == E.TOOBIG and not self.stored and value is not self.wanted:
            return  # The program has already replaced this value.
        pause = self._failed(error)
        if error.status in (E.NOMEM, E.TOOBIG) and self.stored and value is not self.stored:
            #  Only the new value is affected, so the old one is still renewed or restored.
            value.error, value.offer_at = error, now + OBSTACLE_PAUSE if error.status == E.NOMEM else NEVER
        else:
            self.keep_at = now + pause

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
            self._enter(REPLACED if isinstance(error, E.Replaced) else DOWN)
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


class KeptBase:
    def __init__(self, state: KeptState) -> None:
        self._state = state

    @property
    def state(self) -> str:
        """One of "down", "up", "replaced" and "closed". It is "down" at first, and after a TTL without a renewal."""
        return self._state.state()

    @property
    def error(self) -> Optional[E.Error]:
        """Why the entry is not kept or does not have its latest value, or None."""
        return self._state.error()
