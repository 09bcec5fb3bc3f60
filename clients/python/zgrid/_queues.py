"""queues: the logic of a reliable queue, shared by the blocking client and the asyncio client.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import logging
import math
import os
import weakref
from functools import cached_property
from time import monotonic
from typing import Any, Awaitable, Callable, Coroutine, List, NamedTuple, Optional, Sequence, Set, TypeVar

from . import _plans as P
from . import errors as E
from ._durations import Duration, WaitLimits, seconds_of
from ._leases import Lease, Receipt, release_on_close
from ._plans import Key, Plan, Plans
from ._renewal import INTERVAL, check_renewable
from ._requests import Request
from ._runtime import OVERRUN, RETRY_PAUSE, TRANSIENT, Runtime
from ._scheduler import Flight
from .codecs import decode, encode

T = TypeVar("T")
Pending = Coroutine[Any, Any, T]

ACK_TIMEOUT = 30.0  # An ACK that fails makes its job run again, so it is retried through a slow failover.
REASON_MAX = 1024   # Bytes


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


def _shortened(reason: str) -> str:
    if not isinstance(reason, str):
        raise TypeError("the reason must be a str, not %s" % type(reason).__name__)
    return reason[:REASON_MAX].encode("utf-8", "replace")[:REASON_MAX].decode("utf-8", "ignore")


def _describe(fault: BaseException) -> str:
    with contextlib.suppress(Exception):  # The job must be released even if the exception cannot be printed.
        if text := str(fault):
            return "%s: %s" % (type(fault).__name__, text)
    return type(fault).__name__


class QueueState:
    def __init__(self, runtime: Runtime, run: Callable[[Plan[Any]], Pending[Any]], plans: Plans, key: Key,
                 lease: Duration, max_attempts: Optional[int] = None, renews: bool = False) -> None:
        """`run` executes a plan with the timeout of the queue's map."""
        lease = seconds_of(lease)
        P.milliseconds(lease, "lease")
        if renews:
            check_renewable(lease)
        if max_attempts is not None and not (isinstance(max_attempts, int) and max_attempts > 0):
            raise ValueError("max_attempts must be a positive integer, not %r" % (max_attempts,))
        self.max_attempts, self.renews = max_attempts, renews
        self.runtime, self.run, self.plans, self.key, self.lease = runtime, run, plans, P.bytes_of(key), lease
        self.waits: Set[Request] = set()
        self.closed = False

    def dead(self) -> "QueueState":
        return QueueState(self.runtime, self.run, self.plans, _dead_letter_key(self.key), self.lease, None, self.renews)

    def push(self, values: Sequence[Any], delay: Optional[Duration]) -> Pending[int]:
        options = {"queue": True}
        if delay is not None:
            options.update(P.delay_options(delay))
        if not values:
            return self.size()
        return self.run(self.plans.update(self.key, push_words(self.plans, values), options))

    def size(self) -> Pending[int]:
        return self.run(self.plans.query(self.key, ["LLEN"]))

    async def stats(self) -> QueueStats:
        counts = await self.run(self.plans.jobs(self.key))
        return QueueStats(*(counts[state] for state in QueueStats._fields))

    async def requeue_dead(self, count: Optional[int]) -> int:
        """Jobs that die during the call are left, so that it ends even while workers keep failing."""
        if count is not None and not (type(count) is int and 0 <= count < 2**63):
            raise ValueError("count must be an integer of 0 or more, not %r" % (count,))
        _dead_letter_key(self.key)
        total, left = 0, count
        while left != 0:
            moved, still_dead = (await self.run(self.plans.requeue(self.key, left)))[:2]
            if not moved:
                break
            total, left = total + moved, still_dead if left is None else min(left - moved, still_dead)
        return total

    async def take(self, lease: Optional[Duration], timeout: Optional[Duration],
                   deadline: Optional[Duration] = None) -> Optional["JobState"]:
        if timeout is not None and not seconds_of(timeout) >= 0:
            raise ValueError("timeout must be 0 or more seconds, not %r" % (timeout,))
        limits, lease = WaitLimits(timeout, deadline), self.lease if lease is None else seconds_of(lease)
        if self.renews:
            check_renewable(lease)
        while (sent_at := monotonic()) < limits.limit:
            plan = P.with_limit(self.plans.take(self.key, lease, self.max_attempts), limits.limit)
            try:
                taken = await self._run_until_closed(self.run, plan)
            except (E.Maybe, *TRANSIENT) as fault:  # If the TAKE was executed after all, the client releases its job.
                self._check_open()
                if monotonic() >= limits.limit and isinstance(fault, E.Maybe):
                    break
                if monotonic() >= limits.end:
                    raise
                await self.runtime.sleep(min(RETRY_PAUSE, limits.end - monotonic()))
                continue
            if taken:
                job = JobState(self, lease, *taken)
                if await self._prepare(job, sent_at, limits.limit):
                    return job
                if job.renewed and monotonic() >= limits.end:
                    raise E.Timeout("the lease of a job from the queue %r ended before the job arrived; a slow link needs a "
                                    "longer lease" % P.text_of(self.key), E.TIMEOUT)
            elif not await self._wait(limits):
                return None
        raise E.Timeout("no job was taken from the queue %r within the deadline of %g s, because the server did not reply in "
                        "time" % (P.text_of(self.key), limits.deadline), E.TIMEOUT)

    async def _prepare(self, job: "JobState", sent_at: float, limit: float) -> bool:
        """Returns whether the program should get the job."""
        if self.max_attempts:
            try:
                job.value
            except E.CodecError as fault:
                with contextlib.suppress(E.Maybe, *TRANSIENT):  # The lease will end anyway.
                    await self.run(P.with_limit(self._release_plan(job.receipt, None, _describe(fault)), limit))
                return False
        if self.renews:
            lease = job.renewed = Lease(self.runtime, job, self.address(job.receipt), job.lease, sent_at)
            if monotonic() - sent_at > INTERVAL * job.lease:  # The lease began at some unknown time during the wait.
                flight = Flight(lease, lease.request())
                try:
                    await self.run(P.with_limit(([flight.request], len), limit))
                except BaseException:
                    lease.set_abandoned(True)
                    raise
                lease.answered(flight)
            return not lease.ended
        return True

    async def _wait(self, limits: WaitLimits) -> bool:
        """Returns True as soon as another TAKE is worth trying, and False if the queue stays empty until the wait ends."""
        while (left := limits.end - monotonic()) > 0:
            seconds = min(left, P.QUEUE_WAIT / 1000)
            plan = P.with_limit(self.plans.wait(self.key, math.ceil(seconds * 1000)), limits.limit)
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

    def address(self, receipt: str) -> Receipt:
        return self.plans.name, self.key, receipt

    def _ack_plan(self, receipt: str, **options: Any) -> Plan[bool]:
        seconds = max(self.runtime.timeout, ACK_TIMEOUT)  # A map's own timeout replaces it.
        options["deadline"] = round(seconds * 1000)
        plan = self.plans.ack(self.key, receipt, options)
        plan[0][0].timeout = seconds
        return plan

    def _release_plan(self, receipt: str, delay: Optional[Duration], reason: Optional[str]) -> Plan[bool]:
        options = {"release": True, **P.delay_options(delay)}
        return self.plans.ack(self.key, receipt, options, None if reason is None else _shortened(reason))

    async def _settle(self, receipt: str, plan: Plan[bool]) -> bool:
        """Sends an acknowledgment or a release. The renewal stops even if it fails."""
        lease = self.runtime.leases.get(self.address(receipt))
        if lease is None:
            return bool(await self.run(plan))
        with lease.settling():
            try:
                leased: bool = await self.run(plan)
            finally:
                lease.set_abandoned(True)
            if leased:
                lease.end()
            else:
                lease.gone()
        return leased

    def ack(self, receipt: str) -> Pending[bool]:
        return self._settle(receipt, self._ack_plan(receipt))

    def release(self, receipt: str, delay: Optional[Duration], reason: Optional[str]) -> Pending[bool]:
        return self._settle(receipt, self._release_plan(receipt, delay, reason))

    def extend(self, receipt: str, lease: Optional[Duration]) -> Pending[bool]:
        lease = self.lease if lease is None else seconds_of(lease)
        plan = self._ack_plan(receipt, px=P.milliseconds(lease, "lease"))
        renewed = self.runtime.leases.get(self.address(receipt))
        if renewed and lease != renewed.seconds:
            raise ValueError("the lease of a job that renews itself cannot be changed")
        return self.run(plan)

    def close(self) -> None:
        self.closed = True
        for request in list(self.waits):
            self.runtime.cancel(request)


class JobState:
    def __init__(self, queue: QueueState, lease: float, receipt: str, data: bytes, attempts: int,
                 reason: Optional[Key] = None) -> None:
        self.queue, self.lease, self.receipt, self.data, self.attempts = queue, lease, receipt, data, attempts
        self.process = os.getpid()
        self.settled = False  # The program has acknowledged or released the job.
        self.reason = reason.decode("utf-8", "replace") if isinstance(reason, bytes) else reason
        self.renewed: Optional[Lease] = None
        self.in_loop = self.in_block = False

    @cached_property
    def value(self) -> Any:
        """Decoding waits until here, so that the program can still acknowledge a job that cannot be decoded."""
        return decode(self.queue.plans.codec, self.data)

    def lost(self) -> Any:
        if self.renewed is None:
            raise ValueError("only a job whose lease is renewed reports its loss; open the queue with renew=True")
        return self.renewed.watch()

    def was_released_by_close(self) -> bool:
        return self.queue.runtime.closing and (self.in_loop or self.renewed is not None)

    async def ack(self) -> bool:
        leased = not self.was_released_by_close() and await self.queue.ack(self.receipt)
        self.settled = True
        return leased

    async def release(self, delay: Optional[Duration], reason: Optional[str]) -> bool:
        leased = not self.was_released_by_close() and await self.queue.release(self.receipt, delay, reason)
        self.settled = True
        return leased

    async def extend(self, lease: Optional[Duration]) -> bool:
        return not self.was_released_by_close() and await self.queue.extend(self.receipt, self.lease if lease is None else lease)

    def begin(self) -> None:
        """Begins a `with` block. A child that is forked inside the block leaves the job to its parent."""
        self.process, self.in_block = os.getpid(), True
        if self.renewed:
            self.renewed.set_abandoned(False)

    async def finish(self, fault: Optional[BaseException]) -> bool:
        """Ends a `with` block, and returns whether to suppress its exception."""
        if self.process != os.getpid():
            return False
        if self.was_released_by_close():
            return self.in_loop and isinstance(fault, (E.Closed, E.LeaseLost))  # The loop ends next.
        if self.settled:
            return False
        if fault is None and self.renewed and self.renewed.watched and self.renewed.lost.is_set():
            fault = self.renewed.error()  # The program may have stopped its work halfway.
        if fault is not None:
            with contextlib.suppress(E.Error):  # The program's own error matters more, and the lease will end anyway.
                await self.release(None, _describe(fault))
        elif not await self.ack():
            logging.getLogger("zgrid").warning("a job of the queue %r outlasted its lease and will run again; use a longer "
                                               "lease or renew=True", P.text_of(self.queue.key))
        return False


class LoopState:
    """One `for` loop over a queue. Closing the client ends the loop and releases its current job."""

    def __init__(self, queue: QueueState) -> None:
        self.queue, self.runtime = queue, queue.runtime
        self.current: Callable[[], Optional[JobState]] = lambda: None
        self.began_open = not queue.runtime.closing  # A later loop raises Closed, so that an outer loop cannot spin.

    async def next(self) -> Optional[JobState]:
        self._forget_job()
        try:
            job = await self.queue.next()
        except E.Closed:
            if not self.began_open:
                raise
            return None
        if job:
            self.current, job.in_loop = weakref.ref(job), True
            if not job.renewed:
                self.runtime.holds[self] = lambda: self._releases(job)
        return job

    def _releases(self, job: Optional[JobState]) -> List[Request]:
        return [release_on_close(self.queue.address(job.receipt))] if job and not job.settled else []

    def _forget_job(self) -> None:
        job, self.current = self.current(), lambda: None
        if job and not self.runtime.closing:
            job.in_loop = False
            self.runtime.holds.pop(self, None)

    def leave(self) -> None:
        """The loop's variable or a traceback may keep the job alive for a long time, so its renewal has to stop here."""
        job = self.current()
        if job and job.renewed and not job.in_block:
            job.renewed.set_abandoned(True)
        self._forget_job()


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
    def reason(self) -> Optional[str]:
        """Why the last attempt failed, for a job from a dead-letter queue. Otherwise None."""
        return self._state.reason

    @property
    def error(self) -> Optional[E.Error]:
        """With renew=True, why the lease was lost or its last renewal has failed. Otherwise None."""
        return self._state.renewed.error() if self._state.renewed else None

    @property
    def receipt(self) -> str:
        """Identifies this delivery. Any client can pass it to Queue.ack, Queue.extend or Queue.release."""
        return self._state.receipt
