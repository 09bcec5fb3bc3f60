"""kept: entries that live as long as their owner renews them (doc/reference/protocol.md, section 10.12).

One timer serves all kept entries of a client. Only the timer sends KEEP and RENEW and handles their replies, so an entry has
at most one request in flight and needs no mutex.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import heapq
import math
import os
import threading
from collections import deque
from time import monotonic
from typing import Any, Deque, Dict, List, Optional, Set, Tuple

from . import _plans as P
from . import errors as E
from ._background import Background, ErrorCallback
from ._durations import Duration, seconds_of
from ._renewal import INTERVAL, LEASE_MIN
from ._requests import NEVER, WRITE, Request
from ._runtime import RETRY_PAUSE, TRANSIENT, Event, Runtime, StateCallback
from ._scheduler import EARLY, Scheduler
from ._wire import slot_of
from .codecs import encode

DOWN, UP, REPLACED, CLOSED = "down", "up", "replaced", "closed"
TTL_MAX = 3600.0         # Seconds
RENEW_TIMEOUT_MIN = 2.5  # Seconds, so that a renewal outlasts two searches for another member
CLOSE_TIME = 2.0         # Seconds that each step of closing may take, because the entry lapses anyway
FULL_PAUSE = 1.0         # The longest pause in seconds before a value is offered to a full server again
BATCHES_MAX = 4          # With this many batches in flight, further requests are gathered instead of sent immediately.
GATHER_TIME = 0.02       # Seconds for which they are gathered
NOTICES_MAX = 100_000    # If the callbacks fall further behind, the oldest notices are dropped.


class Value:
    """An encoded value, and what the server has done with it."""

    def __init__(self, data: bytes) -> None:
        self.data = data
        self.error: Optional[E.Error] = None


class Batch:
    """Requests that are sent together."""

    def __init__(self, done: Event) -> None:
        self.requests: List[Request] = []
        self.entries: List["KeptState"] = []
        self.done, self.sent_at = done, monotonic()


class KeptState(Background):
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
        self.flight: Optional[Tuple[Request, Batch]] = None
        self.phase = DOWN
        self.must_restore = False    # The entry has lapsed, or the outcome of a KEEP is unknown.
        self.offer_at = 0.0          # When to offer a value again that the server had no memory for
        self.renewed_at = -NEVER     # When the last successful request was sent
        self.due = self.slack = 0.0
        self.look_at = NEVER         # Its place in the timer's heap
        self.told_closed = False
        self.keeper = runtime.keeper
        self.keeper.add(self)

    # ---------------------------------------------------------------------------------------------
    # What the program calls

    def state(self) -> str:
        """After the process was paused or its event loop blocked, the program may ask before the timer has fired."""
        if self.is_closed():
            return CLOSED
        return DOWN if self.phase == UP and monotonic() >= self.renewed_at + self.ttl else self.phase

    async def wait_up(self, timeout: Optional[Duration]) -> bool:
        return await self.wait_until(lambda: self.state() == UP, timeout)

    async def set(self, value: Any) -> bool:
        self.check_open()
        wanted = self.wanted = Value(encode(self.plans.codec, value))
        self.keeper.touch([self])
        await self.wait_until(lambda: self.stored is wanted or self.wanted is not wanted or wanted.error is not None
                              or self.state() != UP, self.runtime.timeout)
        if isinstance(wanted.error, E.Refused):
            raise wanted.error
        return self.stored is wanted

    async def close(self) -> None:
        if self.is_closed():
            return
        self.mark_closed()
        self.keeper.start_callbacks()
        flight, limit = self.flight, min(self.runtime.timeout, CLOSE_TIME)
        try:
            if flight and flight[0].record[0] == "KEEP":  # Its reply has the token, and UNKEEP must not overtake it.
                await self.runtime.wait(flight[1].done, limit)
            with contextlib.suppress(E.Error):
                await self.runtime.run(P.with_timeout((self.release_requests(), len), limit))
        except BaseException:  # The caller was cancelled, but the entry should still be removed.
            for request in self.release_requests():
                self.runtime.post(request)
            raise
        finally:
            if not self.runtime.closing:  # A closing client sends UNKEEP itself.
                self.keeper.entries.discard(self)
                self.keeper.wake()

    def mark_closed(self) -> None:
        if not self.closed:
            self.closed = True
            self.wake_waiters()
            self.keeper.tell(self, "on_state", CLOSED)

    def release_requests(self) -> List[Request]:
        flight, token = self.flight, self.token
        if flight and flight[0].record[0] == "KEEP" and flight[0].status == E.OK:
            token = flight[0].value
        return [] if token is None or self.phase == REPLACED else [self._request("UNKEEP", token)]

    # ---------------------------------------------------------------------------------------------
    # What the timer calls

    def advance(self, now: float, batches: Dict[float, Batch]) -> float:
        """Handles a reply, adds the next request to a batch if it is due, and returns when to look again."""
        #  A reply is handled even if its batch is incomplete, so that one unreachable partition delays no other entries.
        if self.flight and (self.flight[1].done.is_set() or self.flight[0].status >= 0):
            self._answered(self.flight[0], self.flight[1].sent_at, now)
            self.flight = None
        if self.phase == UP and now >= self.renewed_at + self.ttl:
            self._enter(DOWN)
        if self.failure:
            if self.phase == REPLACED:  # There is nothing left to remove, even if the program never closes it.
                self.keeper.entries.discard(self)
            return NEVER
        if not self.flight and (self.due - self.slack <= now or (self.slack and self._has_new_value(now))):
            self._send(now, batches)
        if self.flight:
            due = now + INTERVAL * self.ttl
        else:  # Rounding down gives many entries the same time, so that they share a batch.
            due = self.due - self.due % self.slack if self.slack else self.due
        return min(due, self.renewed_at + self.ttl) if self.phase == UP else due

    def _request(self, op: str, *arguments: Any) -> Request:
        if op != "RENEW":
            self.plans.near.forget(self.plans.name, self.key)
        request = Request((op, self.plans.name, self.key, *arguments), slot_of(self.key), WRITE)
        request.unordered = True  # A transaction on the key may take longer than the TTL.
        return request

    def _has_new_value(self, now: float) -> bool:
        wanted = self.wanted
        return wanted is not self.stored and (wanted.error is None or (isinstance(wanted.error, E.Full) and now >= self.offer_at))

    def _send(self, now: float, batches: Dict[float, Batch]) -> None:
        timeout, is_new = self.runtime.timeout, self._has_new_value(now)
        if self.stored and not (is_new or self.must_restore):
            request = self._request("RENEW", self.token, {"stored": self.version})
            timeout = max(RENEW_TIMEOUT_MIN, min(timeout, math.ceil(INTERVAL * self.ttl)))
        else:
            self.sent = self.wanted if is_new or not self.stored else self.stored
            owner = {} if self.token is None else {"owner": self.token, "stored": self.version}
            request = self._request("KEEP", self.sent.data, {"px": P.milliseconds(self.ttl), **owner})
        request.set_timeout(timeout)
        if timeout not in batches:
            batches[timeout] = Batch(self.runtime.event())
        self.flight = request, batches[timeout]
        if not self.closed:  # Another thread may have closed it without seeing this request.
            batches[timeout].requests.append(request)
            batches[timeout].entries.append(self)

    def _answered(self, request: Request, sent_at: float, now: float) -> None:
        is_keep = request.record[0] == "KEEP"
        self.due, self.slack = now + min(RETRY_PAUSE, self.ttl / 10), 0.0
        if request.status == E.OK:
            if is_keep:
                self.token, self.stored, self.must_restore, self.sent.error = request.value, self.sent, False, None
                self.version = request.version
            self.renewed_at, self.due, self.slack = sent_at, sent_at + INTERVAL * self.ttl, EARLY * self.ttl
            self.error = self.wanted.error
            if now < sent_at + self.ttl:
                self._enter(UP)
        elif request.status == E.NOTFOUND:
            self.must_restore, self.due = True, now
            self._enter(DOWN)
        else:
            self._failed(self._error_of(request), is_keep, now)
        self.wake_waiters()

    def _error_of(self, request: Request) -> E.Error:
        if request.status < 0:
            return E.Maybe("%s: no reply; the request may have been executed" % self.what, E.MAYBE)
        if request.status == E.BADOP:
            return E.ServerTooOld("kept entries need release 0.6; upgrade all members and run `zgrid upgrade finish`", E.BADOP)
        return P.failure(request)

    def _failed(self, error: E.Error, is_keep: bool, now: float) -> None:
        previous, self.error = self.error, error
        if isinstance(error, (E.Maybe, *TRANSIENT)):
            self.must_restore = self.must_restore or (is_keep and isinstance(error, E.Maybe))
            return
        if isinstance(error, E.Full):
            self.offer_at = now + min(FULL_PAUSE, self.ttl)
            if is_keep:
                self.sent.error = error
            if isinstance(previous, E.Full):
                return
        elif is_keep and error.status == E.TOOBIG and (self.sent is not self.wanted or self.stored) \
                and self.sent is not self.stored:
            self.sent.error = error  # Only this value is rejected, and the old or a newer one is still kept.
        else:
            self.failure = error
            self._enter(REPLACED if isinstance(error, E.Replaced) else DOWN)
        self.keeper.tell(self, "on_error", error)

    def _enter(self, phase: str) -> None:
        if self.phase != phase:
            self.phase = phase
            self.wake_waiters()
            self.keeper.tell(self, "on_state", phase)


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
        return self._state.error


class Keeper(Scheduler):
    """Renews the kept entries of one client. Their callbacks run apart from the timer, so a slow one delays no renewal."""

    def __init__(self, runtime: Runtime) -> None:
        super().__init__(runtime)
        self.entries: Set[KeptState] = set()
        self.touched: Set[KeptState] = set()  # The entries that need attention before their time
        self.heap: List[Tuple[float, int, KeptState]] = []
        self.sending: Set[Batch] = set()
        self.gathers_until = 0.0
        self.notices: Deque[Tuple[KeptState, str, object]] = deque(maxlen=NOTICES_MAX)
        self.telling = threading.Lock()  # Held while a thread or task delivers the notices
        runtime.on_close.add(self._close)
        runtime.holds[self] = lambda: [request for entry in list(self.entries) for request in entry.release_requests()]

    def add(self, entry: KeptState) -> None:
        self.entries.add(entry)
        self.touched.add(entry)
        if self.runtime.closing:  # Another thread has just closed the client.
            self._close()
        elif not self.start():
            self.wake()

    def touch(self, entries: List[KeptState]) -> None:
        self.touched.update(entries)
        self.wake()

    def has_work(self) -> bool:
        return bool(self.entries)

    def tell(self, entry: KeptState, name: str, argument: object) -> None:
        if entry.callbacks[name] is not None or name == "on_error":
            self.notices.append((entry, name, argument))

    def start_callbacks(self) -> None:
        """It is separate from `tell`, because starting a thread for each of many notices would hold up the timer."""
        if self.notices and self.telling.acquire(False):
            self.runtime.spawn_callbacks(self._deliver())

    async def _deliver(self) -> None:
        while self.process == os.getpid():
            if self.notices:
                entry, name, argument = self.notices.popleft()
                if not entry.told_closed:
                    entry.told_closed = argument == CLOSED
                    await entry.notify(name, argument)
                continue
            self.telling.release()
            if not (self.notices and self.telling.acquire(False)):  # Another thread may have just added a notice.
                return

    def _close(self) -> None:
        for entry in list(self.entries):
            entry.mark_closed()
        self.start_callbacks()
        self.wake()

    def _start_renewals(self, now: float) -> float:
        if len(self.sending) >= BATCHES_MAX and now < self.gathers_until:
            return self.gathers_until
        batches: Dict[float, Batch] = {}  # The requests of one call share its timeout.
        for entry in self._take_due(now):
            look_at = NEVER if entry.closed else entry.advance(now, batches)
            if look_at < entry.look_at:
                entry.look_at = look_at
                heapq.heappush(self.heap, (look_at, id(entry), entry))
        for batch in batches.values():
            self.sending.add(batch)
            self.gathers_until = monotonic() + GATHER_TIME
            self.runtime.spawn(self._send(batch))
        self.start_callbacks()
        if len(self.heap) > 2 * len(self.entries):  # Most items are outdated, or belong to closed entries.
            self.heap = sorted(item for item in self.heap if item[0] == item[2].look_at and item[2] in self.entries)
        return self.heap[0][0] if self.heap else NEVER if self.entries else now

    def _take_due(self, now: float) -> Set[KeptState]:
        due = {self.touched.pop() for _ in range(len(self.touched))}
        while self.heap and self.heap[0][0] <= now:
            look_at, _, entry = heapq.heappop(self.heap)
            if look_at == entry.look_at:
                entry.look_at = NEVER
                due.add(entry)
        return due

    async def _send(self, batch: Batch) -> None:
        try:
            with contextlib.suppress(E.Error):
                await self.runtime.run((batch.requests, len))
        finally:
            batch.done.set()
            self.sending.discard(batch)
            self.touch(batch.entries)
