"""async: the watches, observers, kept entries, tables and queues of the asyncio client.

SPDX-License-Identifier: MPL-2.0
"""
#  _blocking.py is generated from this file. After a change, run `tools/check-blocking-client.py --fix`.
import asyncio
from functools import cached_property
from typing import Any, AsyncIterator, Generator, Iterable, MutableMapping, Optional, Tuple, Type

from ._durations import Duration
from ._elections import Leader, ObserverState
from ._kept import KeptBase
from ._owned import OwnedBase, Pairs, pairs_of
from ._plans import Key
from ._queues import JobBase, LoopState, QueueState, QueueStats
from ._tables import TableBase, TableState
from ._watches import Change, WatchState
from .errors import Error


class Watch:
    """An asynchronous iterator over changes, for one task. It continues automatically after a failover or an outage. It
    opens with `async with` or `await`, or when it is first read."""

    def __init__(self, state: WatchState) -> None:
        self._state = state
        # blocking only: complete(state.open())

    @property
    def cursor(self) -> str:
        """The position after the last change that was returned. Pass it to Map.watch to resume from there. It also
        advances while nothing changes, so save it when `poll` returns None too."""
        if self._state.cursor is None:  # asyncio only
            raise RuntimeError("the watch is not open yet; use `async with` or `await`")
        return self._state.cursor or ""

    @property
    def in_snapshot(self) -> bool:
        """Whether existing entries may still follow."""
        return self._state.in_snapshot

    async def poll(self, timeout: Optional[Duration] = None) -> Optional[Change]:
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

    def __await__(self) -> Generator[Any, None, "Watch"]:  # asyncio only
        return self.__aenter__().__await__()

    async def __aenter__(self) -> "Watch":
        await self._state.open()  # asyncio only
        return self

    async def __aexit__(self, *_: Any) -> None:
        await self.close()


class Observer:
    """An asynchronous iterator over the leaders of an election, starting with the current one. None means that there is
    no leader."""

    def __init__(self, state: ObserverState) -> None:
        self._state = state
        # blocking only: complete(state.open())

    @property
    def error(self) -> Optional[Error]:
        """Why the last leader may be out of date, or None."""
        return self._state.error()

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
        await self._state.open()  # asyncio only
        return self

    async def __aexit__(self, *_: Any) -> None:
        await self.close()


class KeptEntry(KeptBase):
    """An entry that the client renews in the background, and restores if it lapses, until it is closed or replaced."""

    async def wait_up(self, timeout: Optional[Duration] = None) -> bool:
        """Waits until the entry is stored, or returns False after `timeout` seconds. Raises NameTaken, Replaced or Closed.
        Until the entry is first up, it also raises the server's rejection, although the client keeps trying."""
        return await self._state.wait_up(timeout)

    async def set(self, value: Any) -> bool:
        """Changes the value, and returns whether it has been stored. If the cluster is down or full, it returns False and
        the value is stored later. If the value is too large, it raises, and the old value is still kept."""
        return await self._state.set(value)

    async def close(self) -> None:
        """Removes the entry if it is still this owner's. If the cluster is down, the entry lapses after its TTL."""
        await self._state.close()

    async def __aenter__(self) -> "KeptEntry":
        return self

    async def __aexit__(self, *_: Any) -> None:
        await self.close()


class OwnedTable(OwnedBase, MutableMapping[str, Any]):
    """A hash that the client keeps like a KeptEntry, and that nobody else can change. Reads are local. Assignment and `del`
    cannot wait, so their commit follows in the background, and `wait_up` waits for it."""

    async def wait_up(self, timeout: Optional[Duration] = None) -> bool:
        """Like KeptEntry.wait_up, but it also waits until all earlier writes are stored."""
        return await self._state.wait_up(timeout)

    async def update(self, rows: Pairs = (), /, **named: Any) -> bool:  # type: ignore[override]
        """Sets rows in one commit, and returns whether they have been stored. If the cluster is down or full, it returns False
        and they are stored later. With more than 10,000 rows or 8 MiB, it raises UpdateTooLarge and changes nothing."""
        return await self._state.wait_stored(self._state.write(pairs_of(rows, named)))

    async def commit(self, *, put: Pairs = (), delete: Iterable[Key] = ()) -> bool:
        """Like update, but it then removes the rows in `delete`, in the same commit. They need not exist."""
        return await self._state.wait_stored(self._state.write(pairs_of(put), delete))

    async def load(self, rows: Pairs) -> bool:
        """Like update, but for any number of rows, which it sends in pieces. It waits as long as that makes progress.
        Followers see `loading`, and get the rows when all are stored. Other tasks run while the rows are encoded, so do not
        modify them during the call."""
        return await self._state.load(pairs_of(rows))

    async def clear(self) -> bool:  # type: ignore[override]
        """Removes all rows in one small commit, and returns like update. The table keeps its key."""
        return await self._state.wait_stored(self._state.clear())

    def __setitem__(self, field: Key, value: Any) -> None:  # asyncio only
        self._state.write([(field, value)])

    def __delitem__(self, field: Key) -> None:  # asyncio only
        self._state.remove(field)

    def popitem(self) -> Tuple[str, Any]:  # asyncio only
        return self._state.pop_row()[0]

    async def close(self) -> None:
        """Removes the table with all its rows if it is still this owner's. If the cluster is down, it lapses after its TTL."""
        await self._state.close()

    async def __aenter__(self) -> "OwnedTable":
        return self

    async def __aexit__(self, *_: Any) -> None:
        await self.close()


class Table(TableBase):
    """A read-only local copy of a map's entries, which follows their changes in the background."""

    async def wait_synced(self, timeout: Optional[Duration] = None) -> bool:
        """Waits until the table is not stale, or returns False after `timeout` seconds. Raises TableTooLarge or Closed.
        Until the table is first synced, it also raises the server's rejection, although the client keeps trying.
        Do not call it from one of the table's callbacks."""
        return await self._wait(TableState.wait_synced, timeout)

    async def sync(self, timeout: Optional[Duration] = None) -> bool:
        """Waits until the table has every write that was acknowledged, to any client, before this call. Returns False after
        `timeout` seconds, and raises like wait_synced. Do not call it from one of the table's callbacks."""
        return await self._wait(TableState.sync, timeout)

    async def close(self) -> None:
        """Stops following. The contents remain readable."""
        self._state.close()

    async def __aenter__(self) -> "Table":
        return self

    async def __aexit__(self, *_: Any) -> None:
        await self.close()


class Job(JobBase):
    """A job that was taken from a queue. It returns to the queue unless it is acknowledged before its lease ends.

    `async with job:` acknowledges it at the end of the block, or releases it if the block raises."""

    @property
    def lost(self) -> asyncio.Event:
        """With renew=True, this event is set when the lease has ended, or could not be renewed in time."""
        event: asyncio.Event = self._state.lost()
        return event

    async def ack(self) -> bool:
        """Removes the job permanently. Returns False if its lease had already ended."""
        return await self._state.ack()

    async def extend(self, lease: Optional[Duration] = None) -> bool:
        """Restarts the lease, by default with its original length. Returns False if it had already ended."""
        return await self._state.extend(lease)

    async def release(self, *, delay: Optional[Duration] = None, reason: Optional[str] = None) -> bool:
        """Puts the job back at the front of the queue, or at its end after `delay` seconds. After its last attempt, it
        moves to the dead-letter queue instead, which keeps the reason. Returns False if its lease had already ended."""
        return await self._state.release(delay, reason)

    async def __aenter__(self) -> "Job":
        self._state.begin()
        return self

    async def __aexit__(self, kind: Optional[Type[BaseException]], fault: Optional[BaseException] = None,
                        *_: Any) -> Optional[bool]:
        return await self._state.finish(Exception(kind.__name__) if kind and fault is None else fault)


class _Loop(AsyncIterator[Job]):
    """Python drops this iterator as soon as its loop is left, whether by `break` or by an exception."""

    def __init__(self, queue: QueueState) -> None:
        self._state = LoopState(queue)

    async def __anext__(self) -> Job:
        job = await self._state.next()
        if job is None:
            raise StopAsyncIteration
        return Job(job)

    def __del__(self) -> None:
        self._state.leave()


class Queue:
    """A reliable queue, which tasks may share. Iterating over it takes one job after another, until it is closed."""

    def __init__(self, state: QueueState) -> None:
        self._state = state

    async def push(self, *values: Any, delay: Optional[Duration] = None) -> int:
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

    async def requeue_dead(self, count: Optional[int] = None) -> int:
        """Moves all dead letters, or the oldest `count`, to the back of the queue with their attempts reset. Returns how
        many it moved."""
        return await self._state.requeue_dead(count)

    async def take(self, *, lease: Optional[Duration] = None, timeout: Optional[Duration] = None,
                   deadline: Optional[Duration] = None) -> Optional[Job]:
        """Waits for a job, even through outages, and leases it. Returns None if the queue stays empty for `timeout`
        seconds. If the cluster is still unavailable after that time, it raises the last error. `deadline` limits the
        whole call to that many seconds, even if the server does not reply."""
        job = await self._state.take(lease, timeout, deadline)
        return Job(job) if job else None

    async def ack(self, receipt: str) -> bool:
        """Like Job.ack, for a program that has only the receipt."""
        return await self._state.ack(receipt)

    async def extend(self, receipt: str, lease: Optional[Duration] = None) -> bool:
        """Like Job.extend, for a program that has only the receipt."""
        return await self._state.extend(receipt, lease)

    async def release(self, receipt: str, *, delay: Optional[Duration] = None, reason: Optional[str] = None) -> bool:
        """Like Job.release, for a program that has only the receipt."""
        return await self._state.release(receipt, delay, reason)

    async def close(self) -> None:
        """Stops taking jobs through this object: iteration ends, and `take` raises Closed. Jobs can still be pushed and
        acknowledged. Another task may call it."""
        self._state.close()

    def __aiter__(self) -> AsyncIterator[Job]:
        return _Loop(self._state)

    async def __anext__(self) -> Job:
        job = await self._state.next()
        if job is None:
            raise StopAsyncIteration
        return Job(job)
