"""queues: the logic of a reliable queue, shared by the blocking client and the asyncio client.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import logging
import math
import os
from functools import cached_property
from time import monotonic
from typing import Any, Awaitable, Callable, Coroutine, List, NamedTuple, Optional, Sequence, Set, TypeVar

from . import _plans as P
from . import errors as E
from ._plans import Key, Plan, Plans
from ._requests import NEVER, Request
from ._runtime import OVERRUN, RETRY_PAUSE, TRANSIENT, Runtime
from .codecs import decode, encode

T = TypeVar("T")
Pending = Coroutine[Any, Any, T]

ACK_TIMEOUT = 30.0  # An ACK that fails makes its job run again, so it is retried through a slow failover.


class QueueStats(NamedTuple):
    """The number of jobs in each state. A delayed job that is due counts as ready."""

    ready: int
    leased: int
    delayed: int
    dead: int


def push_words(plans: Plans, values: Sequence[Any]) -> List[Any]:
    words: List[Any] = ["RPUSH"]
    for value in values:
        words.append(encode(plans.codec, value))
    return words


def _dead_letter_key(key: bytes) -> bytes:
    """It has the same slot as its queue."""
    if key.partition(b"{")[2].find(b"}") > 0:
        return key + b":dead"
    if not key or b"}" in key:
        raise ValueError("the queue %r cannot have dead letters, because its name is empty or has a '}' without a hash tag"
                         % P.text_of(key))
    return b"{%s}.dead" % key


class QueueState:
    def __init__(self, runtime: Runtime, run: Callable[[Plan[Any]], Pending[Any]], plans: Plans, key: Key,
                 lease: float, max_attempts: Optional[int] = None) -> None:
        """`run` executes a plan with the timeout of the queue's map."""
        P.milliseconds(lease, "lease")
        if max_attempts is not None and not (isinstance(max_attempts, int) and max_attempts > 0):
            raise ValueError("max_attempts must be a positive integer, not %r" % (max_attempts,))
        self.max_attempts = max_attempts
        self.runtime, self.run, self.plans, self.key, self.lease = runtime, run, plans, P.bytes_of(key), lease
        self.waits: Set[Request] = set()
        self.closed = False

    def dead(self) -> "QueueState":
        return QueueState(self.runtime, self.run, self.plans, _dead_letter_key(self.key), self.lease)

    def push(self, values: Sequence[Any], delay: Optional[float]) -> Pending[int]:
        options = {"queue": True}
        if delay is not None:
            options.update(P.required(P.delay_options(delay)))
        if not values:
            return self.size()
        return self.run(self.plans.update(self.key, push_words(self.plans, values), options))

    def size(self) -> Pending[int]:
        return self.run(self.plans.query(self.key, ["LLEN"]))

    async def stats(self) -> QueueStats:
        counts = await self.run(self.plans.jobs(self.key))
        return QueueStats(*(counts[state] for state in QueueStats._fields))

    async def take(self, lease: Optional[float], timeout: Optional[float]) -> Optional["JobState"]:
        if timeout is not None and not timeout >= 0:
            raise ValueError("timeout must be 0 or more seconds, not %r" % (timeout,))
        end = NEVER if timeout is None else monotonic() + timeout
        lease = self.lease if lease is None else lease
        while True:
            try:
                taken = await self._run_until_closed(self.run, self.plans.take(self.key, lease, self.max_attempts))
            except (E.Maybe, *TRANSIENT):  # If the TAKE was executed after all, the client releases its job.
                self._check_open()
                if monotonic() >= end:
                    raise
                await self.runtime.sleep(RETRY_PAUSE)
                continue
            if taken:
                return JobState(self, lease, *taken)
            if not await self._wait(end):
                return None

    async def _wait(self, end: float) -> bool:
        """Returns True as soon as another TAKE is worth trying, and False if the queue stays empty until `end`."""
        while (left := end - monotonic()) > 0:
            seconds = min(left, P.QUEUE_WAIT / 1000)
            plan = self.plans.wait(self.key, math.ceil(seconds * 1000))
            plan[0][0].timeout = min(self.runtime.timeout, left - seconds + OVERRUN)
            try:
                if await self._run_until_closed(self.runtime.run, plan):
                    return True
            except TRANSIENT:
                return True  # The TAKE waits for the failover, or reports the outage.
        return False

    async def _run_until_closed(self, run: Callable[[Plan[Any]], Awaitable[Any]], plan: Plan[Any]) -> Any:
        request = plan[0][0]
        self.waits.add(request)
        try:
            self._check_open()  # Only now can `close` find the request.
            return await run(plan)
        finally:
            self.waits.discard(request)

    def _check_open(self) -> None:
        if self.closed:
            raise E.Closed("this queue was closed")

    async def next(self) -> Optional["JobState"]:
        """Waits for the next job. Returns None once the queue is closed."""
        try:
            return await self.take(None, None)
        except E.Closed:
            if not self.closed:
                raise
            return None

    def ack(self, receipt: str, **options: Any) -> Pending[bool]:
        seconds = max(self.runtime.timeout, ACK_TIMEOUT)  # A map's own timeout replaces it.
        options["deadline"] = round(seconds * 1000)
        plan = self.plans.ack(self.key, receipt, options)
        plan[0][0].timeout = seconds
        return self.run(plan)

    def release(self, receipt: str, delay: Optional[float]) -> Pending[bool]:
        return self.run(self.plans.ack(self.key, receipt, {"release": True, **P.required(P.delay_options(delay))}))

    def extend(self, receipt: str, lease: Optional[float]) -> Pending[bool]:
        return self.ack(receipt, px=P.milliseconds(self.lease if lease is None else lease, "lease"))

    def close(self) -> None:
        self.closed = True
        for request in list(self.waits):
            self.runtime.cancel(request)


class JobState:
    def __init__(self, queue: QueueState, lease: float, receipt: str, data: bytes, attempts: int) -> None:
        self.queue, self.lease, self.receipt, self.data, self.attempts = queue, lease, receipt, data, attempts
        self.process = os.getpid()
        self.settled = False  # The program has acknowledged or released the job.

    @cached_property
    def value(self) -> Any:
        """Decoding waits until here, so that the program can still acknowledge a job that cannot be decoded."""
        return decode(self.queue.plans.codec, self.data)

    async def ack(self) -> bool:
        leased = await self.queue.ack(self.receipt)
        self.settled = True
        return leased

    async def release(self, delay: Optional[float]) -> bool:
        leased = await self.queue.release(self.receipt, delay)
        self.settled = True
        return leased

    async def extend(self, lease: Optional[float]) -> bool:
        return await self.queue.extend(self.receipt, self.lease if lease is None else lease)

    def begin(self) -> None:
        """Begins a `with` block. A child that is forked inside the block leaves the job to its parent."""
        self.process = os.getpid()

    async def finish(self, failed: bool) -> None:
        """Ends a `with` block."""
        if self.settled or self.process != os.getpid():
            return
        if failed:
            with contextlib.suppress(E.Error):  # The program's own error matters more, and the lease will end anyway.
                await self.release(None)
        elif not await self.ack():
            logging.getLogger("zgrid").warning("a job of the queue %r outlasted its lease and will run again; use a longer "
                                               "lease or call extend", P.text_of(self.queue.key))


class JobBase:
    """The part of a Job that is the same in both clients, because it sends no requests."""

    def __init__(self, state: JobState) -> None:
        self._state = state

    @property
    def value(self) -> Any:
        """Raises CodecError if the job cannot be decoded. It can still be acknowledged."""
        return self._state.value

    @property
    def attempts(self) -> int:
        """How many times the job has been delivered, including this time."""
        return self._state.attempts

    @property
    def receipt(self) -> str:
        """Identifies this delivery. Any client can pass it to Queue.ack, Queue.extend or Queue.release."""
        return self._state.receipt
