"""kept: entries with one value that live as long as their owner renews them, and claims of the first free name in a list.

The program only replaces `wanted`, and the timer does the rest, so an entry needs no mutex.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Iterable, Optional

from . import _plans as P
from . import errors as E
from ._background import ErrorCallback
from ._durations import Duration, seconds_of
from ._failures import OBSTACLE_PAUSE, Kind, classify
from ._keeper import UP, Keeper, KeeperBase, may_have_run
from ._requests import NEVER
from ._runtime import Runtime, StateCallback
from ._scheduler import Flight
from .codecs import encode


class Value:
    """An encoded value, and what the server has done with it."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.error: Optional[E.Error] = None
        self.offer_at = 0.0  # After an error, when to offer it again


class KeptState(Keeper):
    noun = "kept entry"

    def __init__(self, runtime: Runtime, plans: P.Plans, key: P.Key, value: Any, ttl: Duration, if_free: bool,
                 on_state: StateCallback, on_error: ErrorCallback) -> None:
        self.wanted = self.sent = Value(encode(plans.codec, value))  # The program's latest value, and that of the last KEEP
        self.stored: Optional[Value] = None  # The last value that the server has accepted
        self.is_delayed = False  # A KEEP may still be on its way.
        self.is_upload = False   # The last KEEP has used the program's connections.
        super().__init__(runtime, plans, key, ttl, if_free, on_state, on_error)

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

    def _refusal(self) -> Optional[E.Error]:
        return self.wanted.error

    def _keep(self, now: float) -> float:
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
        self._send("KEEP", self.sent.data, {}, len(self.sent.data), self.is_upload).is_pinned = self.is_delayed
        return NEVER

    def _keep_answered(self, flight: Flight, now: float) -> None:
        status, value = flight.request.status, self.sent
        self.is_upload |= flight.is_diverted
        self.is_delayed = status not in (E.OK, E.NOMEM, E.TOOBIG) and (self.is_delayed or may_have_run(flight))
        if status == E.OK:
            value.error = None
            self._accept(flight, now)
            self.stored = value
        else:
            self._keep_failed(self._error_of(flight), value, now)

    def _keep_failed(self, error: E.Error, value: Value, now: float) -> None:
        if error.status == E.TOOBIG and not self.stored and value is not self.wanted:
            return  # The program has already replaced this value.
        pause = self._failed(error)
        if error.status in (E.NOMEM, E.TOOBIG) and self.stored and value is not self.stored:
            #  Only the new value is affected, so the old one is still renewed or restored.
            value.error, value.offer_at = error, now + OBSTACLE_PAUSE if error.status == E.NOMEM else NEVER
        else:
            self.keep_at = now + pause


class ClaimState(KeptState):
    """A kept entry that tries one name after another. The program gets it only once it holds one, so until then it reports no
    states, and none of the errors that `hold` raises."""

    def __init__(self, runtime: Runtime, plans: P.Plans, names: Iterable[P.Key], value: Any, ttl: Duration,
                 on_state: StateCallback, on_error: ErrorCallback) -> None:
        if isinstance(names, (str, bytes)):
            raise TypeError("claim needs a list of names, not a single %s" % type(names).__name__)
        keys = [P.bytes_of(name) for name in names]
        if not keys:
            raise ValueError("claim needs at least one name")
        self.count, self.untried = len(keys), keys[:0:-1]  # The next name is last.
        super().__init__(runtime, plans, keys[0], value, ttl, True, on_state, on_error)

    async def hold(self, timeout: Optional[Duration]) -> None:
        try:
            if not await self.wait_up(timeout):
                raise E.Timeout("no name was claimed within %g s: %s" % (seconds_of(timeout or 0), self._why_down()), E.TIMEOUT)
        except BaseException:
            self.start_closing()
            raise

    def _keep_failed(self, error: E.Error, value: Value, now: float) -> None:
        if not isinstance(error, E.NameTaken):
            super()._keep_failed(error, value, now)
        elif self.untried:
            self.key, self.keep_error, self.in_doubt, self.is_delayed = self.untried.pop(), None, False, False
            self.what = self._describe()
        else:
            text = "all %d names in the map %r are taken" % (self.count, self.plans.name)
            self._failed(E.NameTaken(text, E.EXISTS) if self.count > 1 else error)

    def _report(self) -> None:
        error = self.failures.error
        if self.failures.has_succeeded or (error and classify(error) in (Kind.OUTAGE, Kind.OBSTACLE)):
            super()._report()

    def _tell_state(self, state: str) -> None:
        if self.failures.has_succeeded:
            super()._tell_state(state)


class KeptBase(KeeperBase):
    _state: KeptState

    def __init__(self, state: KeptState) -> None:
        self._state = state
