"""scheduler: one timer for all kept entries, renewing locks and renewing jobs of a client.

It has its own state machine and connections, so that no renewal waits for the program's requests. It never waits for a reply
or calls the program, so nothing delays the report of a loss. Each runtime has a subclass that provides the timer and the I/O.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import heapq
import os
import threading
from abc import ABC, abstractmethod
from collections import deque
from functools import partial
from time import monotonic
from typing import Awaitable, Callable, Deque, Dict, List, Optional, Set, Tuple

from . import _plans as P
from . import errors as E
from ._core import Machine
from ._failures import OBSTACLE_PAUSE, as_error, log
from ._near import Near
from ._requests import NEVER, Call, Request
from ._runtime import Runtime

EARLY = 0.1             # The share of its lease or TTL by which a renewal may be sent early, together with others
VALUE_BYTES = 64 << 10  # How many bytes of values may be ahead of a renewal
UPLOADS_MAX = 4         # Batches of further values that may be in flight on the program's connections
NOTICES_MAX = 100_000   # If the callbacks fall further behind, the oldest notices are dropped.
CONNECT_WAIT = 0.1      # Seconds that requests wait for the scheduler's connections before they may use the program's
LEARN_AGAIN = 60.0      # Seconds. Renewals need few probes, because their session reveals another cluster.


def in_step(due: float, lease: float) -> float:
    """Rounding down gives many renewals the same time, so that they share a message."""
    return due - due % (EARLY * lease)


class Work(ABC):
    look_at = NEVER  # Its place in the timer's heap

    @abstractmethod
    def advance(self, now: float) -> float:
        """Handles replies, sends what is due, and returns when to look again. Only the timer calls it."""

    @abstractmethod
    def client_closed(self) -> None: ...

    def reconnected(self) -> None:
        """The server may have restarted."""

    def last_requests(self) -> List[Request]:
        """What a closing client sends on the scheduler's connections."""
        return []


class Flight:
    """A request and its outcome."""

    def __init__(self, work: Work, request: Request, size: int = 0) -> None:
        request.background = request.unordered = True
        self.work, self.request, self.size, self.sent_at = work, request, size, monotonic()
        self.fault: Optional[E.Error] = None  # A local failure, after which the outcome is unknown
        self.is_pinned = False  # It must use the scheduler's session.
        self.is_diverted = False  # It has used the program's connections instead.

    def is_done(self) -> bool:
        return self.request.status >= 0 or self.fault is not None

    def error(self) -> E.Error:
        return self.fault or P.failure(self.request)


class Scheduler(ABC):
    def __init__(self, runtime: Runtime, near: Near, main: Machine) -> None:
        self.runtime, self.near, self.main, self.process = runtime, near, main, os.getpid()
        self.machine: Optional[Machine] = None
        self.connected: Optional[bool] = None
        self.must_connect = False  # Whether to connect before the first renewal is due
        self.works: Set[Work] = set()
        self.touched: Set[Work] = set()  # Those that need attention before their time
        self.heap: List[Tuple[float, int, Work]] = []
        self.wakes_at = NEVER
        self.flights: Dict[Request, Flight] = {}
        self.value_bytes = 0
        self.unsent: Dict[float, List[Request]] = {}  # By timeout, which the requests of a call share
        self.divert_at = NEVER  # When they may take the program's connections
        self.main_id = 0        # The program's last request when that time was set
        self.uploads: List[Flight] = []
        self.uploading: Set[Flight] = set()  # The first of each batch
        self.notices: Deque[Callable[[], Awaitable[None]]] = deque(maxlen=NOTICES_MAX)
        self.telling = threading.Lock()  # Held while a thread or task delivers the notices
        self.lacks_thread = False
        runtime.on_close.add(self._close)

    @abstractmethod
    def start(self) -> None:
        """Starts the timer unless it is running."""

    @abstractmethod
    def wake(self) -> None:
        """Makes the timer call `step` soon. Any thread, signal handler or finalizer may call it."""

    def is_current(self) -> bool:
        """Whether the caller can wait for the timer."""
        return True

    # ---------------------------------------------------------------------------------------------
    # What the work calls

    def add(self, work: Work, due: float = 0.0) -> None:
        """Raises if the timer cannot start, because nothing would be left to try again."""
        self.works.add(work)
        if self.runtime.closing:  # Another thread has just closed the client.
            self._close()
            return
        self.touched.add(work)
        try:
            self.start()
        except BaseException:
            self.remove(work)
            raise
        self.touch(work, due)

    def remove(self, work: Work) -> None:
        self.works.discard(work)
        self.touched.discard(work)

    def touch(self, work: Work, due: float = 0.0) -> None:
        """Makes the timer look at the work by this time."""
        if work in self.works:
            self.touched.add(work)
            if due < self.wakes_at and self.process == os.getpid():
                self.wake()

    def send(self, work: Work, request: Request, size: int = 0) -> Flight:
        flight = self.flights[request] = Flight(work, request, size)
        self.value_bytes += size
        self.unsent.setdefault(request.timeout, []).append(request)
        return flight

    def has_room(self, size: int) -> bool:
        return self.value_bytes + size <= VALUE_BYTES

    def upload(self, work: Work, request: Request) -> Flight:
        """Sends a value that would delay renewals on the program's connections instead."""
        self.uploads.append(Flight(work, request))
        return self.uploads[-1]

    def silence(self) -> E.Error:
        """The reason for a renewal that is overdue, but has not failed yet."""
        return (self.machine or self.main).search.timeout_error("no renewal was confirmed in time")

    def warn(self, text: str) -> None:
        """Logs apart from the timer, because a log handler may block."""
        async def write() -> None:
            log.warning("%s", text)
        self.notices.append(write)

    def start_callbacks(self) -> None:
        if self.notices and self.process == os.getpid() and self.telling.acquire(False):
            try:
                self.runtime.spawn_callbacks(self._deliver(), self.telling.release)
                self.lacks_thread = False
            except (RuntimeError, MemoryError) as fault:
                self.telling.release()
                if not self.lacks_thread:
                    log.warning("callbacks and reports of background work are delayed: %r", fault)
                self.lacks_thread = True

    # ---------------------------------------------------------------------------------------------
    # What a subclass calls

    def attach(self, machine: Machine) -> None:
        self.machine = machine
        machine.identity, machine.learn_again = self.runtime.identity, LEARN_AGAIN
        machine.on_done, machine.on_connected = self._answered, self._set_connected
        machine.search.is_eager = lambda: bool(self.works)

    def has_work(self) -> bool:
        return bool(self.works or self.flights or self.notices)

    def is_over(self) -> bool:
        return self.runtime.closing or self.process != os.getpid()

    def step(self) -> List[Call]:
        """Does what is due, sets `wakes_at`, and returns the calls to send."""
        self.wakes_at = NEVER
        if self.machine:
            self.machine.search.share_routers(self.main.search)
        for work in self._take_due(monotonic()):
            look_at = work.advance(monotonic()) if work in self.works else NEVER
            if look_at < work.look_at:
                work.look_at = look_at
                heapq.heappush(self.heap, (look_at, id(work), work))
        if len(self.heap) > 2 * len(self.works):  # Most items are outdated.
            self.heap = sorted(item for item in self.heap if item[0] == item[2].look_at and item[2] in self.works)
        calls = self._take_calls(monotonic())
        self._start_upload()
        self.start_callbacks()
        self.wakes_at = min(self.heap[0][0] if self.heap else NEVER, self.divert_at,
                            monotonic() + OBSTACLE_PAUSE if self.notices else NEVER)
        if self.must_connect and not calls and not (self.machine and self.machine.links):
            calls.append(Call(P.ping()[0]))
        return calls

    def recover(self, fault: BaseException) -> None:
        """Fails the requests in flight after an exception in the timer, so that their work reports it and tries again."""
        flights, self.flights, self.unsent, self.value_bytes = self.flights, {}, {}, 0
        for flight in list(flights.values()):
            flight.fault = as_error(fault)
        self.touched.update(self.works)

    def last_requests(self) -> List[Request]:
        return [request for work in list(self.works) for request in work.last_requests()]

    def _take_due(self, now: float) -> Set[Work]:
        due = set()
        with contextlib.suppress(KeyError):  # Another thread may remove work meanwhile.
            for _ in range(len(self.touched)):
                due.add(self.touched.pop())
        while self.heap and self.heap[0][0] <= now:
            look_at, _, work = heapq.heappop(self.heap)
            if look_at == work.look_at:
                work.look_at = NEVER
                due.add(work)
        return due

    def _take_calls(self, now: float) -> List[Call]:
        """A busy server may delay new connections for longer than a lease. The program's then stand in while they are prompt."""
        if self.connected or not self.main.router or not self.unsent:
            unsent, self.unsent, self.divert_at = self.unsent, {}, NEVER
            return [Call(requests) for requests in unsent.values()]
        if now < self.divert_at < NEVER:
            return []
        if now >= self.divert_at and self._is_main_prompt():
            self.divert_at = NEVER
            return self._divert()
        self.divert_at, self.main_id = now + CONNECT_WAIT, self.main.last_id
        return [] if self.machine and self.machine.open else [Call(P.ping()[0])]

    def _is_main_prompt(self) -> bool:
        ahead = self.main.open.copy()  # Other threads change the original.
        return all(number > self.main_id for number in ahead) and sum(len(one.data) for one in ahead.values()) <= VALUE_BYTES

    def _divert(self) -> List[Call]:
        """Moves the unsent requests to the program's connections, and returns the calls for those that are pinned."""
        unsent, self.unsent, calls = self.unsent, {}, []
        for flight in (self.flights[request] for requests in unsent.values() for request in requests):
            if flight.is_pinned:
                calls.append(Call([flight.request]))
            else:
                flight.is_diverted = True
                self.value_bytes -= flight.size
                self.uploads.append(self.flights.pop(flight.request))
        return calls

    def _answered(self, request: Request) -> None:
        if request.record[0] in ("KEEP", "OWN", "UNKEEP", "PUT", "DEL"):
            self.near.done(request)
        if flight := self.flights.pop(request, None):
            self.value_bytes -= flight.size
            self.touch(flight.work)

    def _set_connected(self, connected: bool) -> None:
        if connected == self.connected:
            return
        was_down, self.connected = self.connected is False, connected
        self.runtime.check_connection()
        if self.unsent:
            self.wake()
        if was_down:
            for work in list(self.works):
                work.reconnected()

    def _start_upload(self) -> None:
        if self.uploads and len(self.uploading) < UPLOADS_MAX:
            batch, self.uploads = self.uploads, []
            self.uploading.add(batch[0])
            aborted = partial(self._end_upload, batch, E.Maybe("the task that was sending the request was cancelled", E.MAYBE))
            try:
                self.runtime.spawn(self._upload(batch), aborted)
            except (RuntimeError, MemoryError) as fault:
                self._end_upload(batch, as_error(fault))

    async def _upload(self, batch: List[Flight]) -> None:
        error = None
        try:
            await self.runtime.run(([flight.request for flight in batch], len))
        except Exception as fault:
            error = as_error(fault)
        self._end_upload(batch, error)

    def _end_upload(self, batch: List[Flight], error: Optional[E.Error]) -> None:
        self.uploading.discard(batch[0])
        for flight in batch:
            flight.fault = error
            self.touched.add(flight.work)
        if not self.is_over():
            self.wake()

    async def _deliver(self) -> None:
        while self.process == os.getpid():
            if self.notices:
                await self.notices.popleft()()
                continue
            self.telling.release()
            if not (self.notices and self.telling.acquire(False)):  # Another thread may have just added a notice.
                return

    def _close(self) -> None:
        for work in list(self.works):
            work.client_closed()
        self.start_callbacks()
