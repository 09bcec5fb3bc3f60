"""async: the watches, observers, queues and transactions of the asyncio client.

SPDX-License-Identifier: MPL-2.0
"""
from functools import cached_property
from typing import TYPE_CHECKING, Any, Coroutine, Dict, Generator, Iterable, Optional, Type, Union

from ._elections import Leader, ObserverState
from ._plans import DEFAULT_MAP, Key, Plans
from ._queues import JobBase, QueueState, QueueStats
from ._transactions import Attempt
from ._watches import Change, WatchState
from .codecs import Codec

if TYPE_CHECKING:
    from .aio import Grid, Map


class Watch:
    """An asynchronous iterator over changes, for one task. It continues automatically after a failover or an outage. It
    opens with `async with` or `await`, or when it is first read."""

    def __init__(self, state: WatchState) -> None:
        self._state = state

    @property
    def cursor(self) -> str:
        """The position after the last change that was returned. Pass it to Map.watch to resume from there. It also
        advances while nothing changes, so save it when `poll` returns None too."""
        if self._state.cursor is None:
            raise RuntimeError("the watch is not open yet; use `async with` or `await`")
        return self._state.cursor

    @property
    def in_snapshot(self) -> bool:
        """Whether existing entries may still follow."""
        return self._state.in_snapshot

    async def poll(self, timeout: Optional[float] = None) -> Optional[Change]:
        """The next change. Returns None after `timeout` seconds, or when the snapshot ends without another entry."""
        return await self._state.poll(timeout)

    async def close(self) -> None:
        """Another task may call it to end the iteration."""
        self._state.close()

    def __aiter__(self) -> "Watch":
        return self

    async def __anext__(self) -> Change:
        change = await self._state.next()
        if change is None:
            raise StopAsyncIteration
        return change

    def __await__(self) -> Generator[Any, None, "Watch"]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> "Watch":
        await self._state.open()
        return self

    async def __aexit__(self, *_: Any) -> None:
        await self.close()


class Observer:
    """An asynchronous iterator over the leaders of an election, starting with the current one. None means that there is
    no leader."""

    def __init__(self, state: ObserverState) -> None:
        self._state = state

    async def close(self) -> None:
        """Another task may call it to end the iteration."""
        self._state.close()

    def __aiter__(self) -> "Observer":
        return self

    async def __anext__(self) -> Optional[Leader]:
        if not await self._state.advance():
            raise StopAsyncIteration
        return self._state.leader

    async def __aenter__(self) -> "Observer":
        await self._state.watch.open()
        return self

    async def __aexit__(self, *_: Any) -> None:
        await self.close()


class Job(JobBase):
    """A job that was taken from a queue. It returns to the queue unless it is acknowledged before its lease ends.

    `async with job:` acknowledges it at the end of the block, or releases it if the block raises."""

    async def ack(self) -> bool:
        """Removes the job permanently. Returns False if its lease had already ended."""
        return await self._state.ack()

    async def extend(self, lease: Optional[float] = None) -> bool:
        """Restarts the lease, by default with its original length. Returns False if it had already ended."""
        return await self._state.extend(lease)

    async def release(self, *, delay: Optional[float] = None) -> bool:
        """Puts the job back at the front of the queue, or at its end after `delay` seconds. After its last attempt, it
        moves to the dead-letter queue instead. Returns False if its lease had already ended."""
        return await self._state.release(delay)

    async def __aenter__(self) -> "Job":
        self._state.begin()
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]], *_: Any) -> None:
        await self._state.finish(kind is not None)


class Queue:
    """A reliable queue, which tasks may share. Iterating over it takes one job after another, until it is closed."""

    def __init__(self, state: QueueState) -> None:
        self._state = state

    async def push(self, *values: Any, delay: Optional[float] = None) -> int:
        """Appends jobs atomically, and returns the new length. With `delay`, workers get them only after that many
        seconds, and the result is the number of delayed jobs."""
        return await self._state.push(values, delay)

    async def size(self) -> int:
        """The number of jobs that are waiting, without those that are leased or delayed."""
        return await self._state.size()

    async def stats(self) -> QueueStats:
        """The numbers of ready, leased, delayed and dead jobs."""
        return await self._state.stats()

    @cached_property
    def dead(self) -> "Queue":
        """The jobs that have used up their attempts, as an ordinary queue without an attempt limit."""
        return Queue(self._state.dead())

    async def take(self, *, lease: Optional[float] = None, timeout: Optional[float] = None) -> Optional[Job]:
        """Waits for a job, even through outages, and leases it. Returns None if the queue stays empty for `timeout`
        seconds. If the cluster is still unavailable after that time, it raises the last error."""
        job = await self._state.take(lease, timeout)
        return Job(job) if job else None

    async def ack(self, receipt: str) -> bool:
        """Like Job.ack, for a program that has only the receipt."""
        return await self._state.ack(receipt)

    async def extend(self, receipt: str, lease: Optional[float] = None) -> bool:
        """Like Job.extend, for a program that has only the receipt."""
        return await self._state.extend(receipt, lease)

    async def release(self, receipt: str, *, delay: Optional[float] = None) -> bool:
        """Like Job.release, for a program that has only the receipt."""
        return await self._state.release(receipt, delay)

    async def close(self) -> None:
        """Stops taking jobs through this object: iteration ends, and `take` raises Closed. Jobs can still be pushed and
        acknowledged. Another task may call it."""
        self._state.close()

    def __aiter__(self) -> "Queue":
        return self

    async def __anext__(self) -> Job:
        job = await self._state.next()
        if job is None:
            raise StopAsyncIteration
        return Job(job)


class _Done(Coroutine[None, None, None]):
    """The result of a call that may be awaited like its neighbors, but takes effect even if it is not. Unlike the result of
    an `async def`, it causes no warning then."""

    def __await__(self) -> Generator[None, None, None]:
        yield from ()

    def send(self, value: None) -> None:
        raise StopIteration

    def throw(self, error: Any, *details: Any) -> None:
        raise error

    def close(self) -> None:
        pass


class Transaction:
    """The argument of the function that Grid.transact runs."""

    def __init__(self, grid: "Grid", attempt: Attempt) -> None:
        self._grid, self._attempt = grid, attempt

    def map(self, name: Union[str, "Map"], *, codec: Union[str, Codec, None] = None,
            ttl: Optional[float] = None) -> "TransactionMap":
        """A map as this transaction sees it. Pass a Map instead of a name to use its codec and TTL."""
        return TransactionMap(self._attempt, self._grid._plans_of(name, codec, ttl))

    def queue(self, name: Union[Key, Queue], *, codec: Union[str, Codec, None] = None) -> "TransactionQueue":
        """A queue in the map "default". Pass a Queue instead of a name to use its map and codec."""
        if not isinstance(name, Queue):
            return self.map(DEFAULT_MAP, codec=codec).queue(name)
        if codec:
            raise ValueError("a Queue has its own codec; pass its name to use another")
        return TransactionQueue(self._attempt, name._state.plans, name._state.key)

    def ack(self, job: Job) -> Coroutine[None, None, None]:
        """Acknowledges the job with the commit. If its lease has ended, Grid.transact raises LeaseLost."""
        self._attempt.ack(job)
        return _Done()


class TransactionQueue:
    """Its jobs are queued when the transaction commits."""

    def __init__(self, attempt: Attempt, plans: Plans, key: Key) -> None:
        self._attempt, self._plans, self._key = attempt, plans, key

    def push(self, *values: Any, delay: Optional[float] = None) -> Coroutine[None, None, None]:
        self._attempt.push(self._plans, self._key, values, delay)
        return _Done()


class TransactionMap:
    """Reads are repeatable and see the transaction's own writes. Writes take effect when the transaction commits."""

    def __init__(self, attempt: Attempt, plans: Plans) -> None:
        self._attempt, self._plans = attempt, plans

    def queue(self, key: Key) -> TransactionQueue:
        return TransactionQueue(self._attempt, self._plans, key)

    async def get(self, key: Key, default: Any = None) -> Any:
        return await self._attempt.get(self._plans, key, default)

    async def get_many(self, keys: Iterable[Key]) -> Dict[Key, Any]:
        """Reads the keys in one round trip, and omits those that do not exist."""
        return await self._attempt.get_many(self._plans, keys)

    async def exists(self, key: Key) -> bool:
        return await self._attempt.exists(self._plans, key)

    async def set(self, key: Key, value: Any, *, ttl: Optional[float] = None, keep_ttl: bool = False) -> None:
        self._attempt.set(self._plans, key, value, ttl, keep_ttl)

    async def delete(self, key: Key) -> None:
        self._attempt.delete(self._plans, key)
