#  Do not edit. `tools/check-blocking-client.py --fix` generates this file from _async.py
#  and ../blocking/_blocking.py.in.
"""blocking: the watches, observers, kept entries, tables and queues of the blocking client.

SPDX-License-Identifier: MPL-2.0
"""
import threading
from functools import cached_property
from typing import Any, Iterable, Iterator, MutableMapping, NoReturn, Optional, Tuple, Type

from ._durations import Duration
from ._elections import Leader, ObserverState
from ._kept import KeptBase
from ._owned import OwnedBase, Pairs, pairs_of
from ._plans import Key
from ._queues import JobBase, LoopState, QueueState, QueueStats
from ._runtime import complete
from ._tables import TableBase, TableState
from ._watches import Change, WatchState
from .errors import Error


class Watch:
    """An iterator over changes, for one thread. It continues automatically after a failover or an outage."""

    def __init__(self, state: WatchState) -> None:
        self._state = state
        complete(state.open())

    @property
    def cursor(self) -> str:
        """The position after the last change that was returned. Pass it to Map.watch to resume from there. It also
        advances while nothing changes, so save it when `poll` returns None too."""
        return self._state.cursor or ""

    @property
    def in_snapshot(self) -> bool:
        """Whether existing entries may still follow."""
        return self._state.in_snapshot

    def poll(self, timeout: Optional[Duration] = None) -> Optional[Change]:
        """The next change. Returns None after `timeout` seconds, or when the snapshot ends without another entry."""
        return complete(self._state.poll(timeout))

    def close(self) -> None:
        """Another thread or a signal handler may call it to end the iteration."""
        self._state.close()

    def __iter__(self) -> "Watch":
        return self

    def __next__(self) -> Change:
        change = complete(self._state.next())
        if change is None:
            raise StopIteration
        return change

    def __enter__(self) -> "Watch":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()


class Observer:
    """An iterator over the leaders of an election, starting with the current one. None means that there is
    no leader."""

    def __init__(self, state: ObserverState) -> None:
        self._state = state
        complete(state.open())

    @property
    def error(self) -> Optional[Error]:
        """Why the last leader may be out of date, or None."""
        return self._state.error()

    def close(self) -> None:
        """Another thread or a signal handler may call it to end the iteration."""
        self._state.close()

    def __iter__(self) -> "Observer":
        return self

    def __next__(self) -> Optional[Leader]:
        if not complete(self._state.advance()):
            raise StopIteration
        return self._state.leader

    def __enter__(self) -> "Observer":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()


class KeptEntry(KeptBase):
    """An entry that the client renews in the background, and restores if it lapses, until it is closed or replaced."""

    def wait_up(self, timeout: Optional[Duration] = None) -> bool:
        """Waits until the entry is stored, or returns False after `timeout` seconds. Raises NameTaken, Replaced or Closed.
        Until the entry is first up, it also raises the server's rejection, although the client keeps trying."""
        return complete(self._state.wait_up(timeout))

    def set(self, value: Any) -> bool:
        """Changes the value, and returns whether it has been stored. If the cluster is down or full, it returns False and
        the value is stored later. If the value is too large, it raises, and the old value is still kept."""
        return complete(self._state.set(value))

    def close(self) -> None:
        """Removes the entry if it is still this owner's. If the cluster is down, the entry lapses after its TTL."""
        complete(self._state.close())

    def __enter__(self) -> "KeptEntry":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()


class OwnedTable(OwnedBase, MutableMapping[str, Any]):
    """A hash that the client keeps like a KeptEntry, and that nobody else can change. Reads are local. Assignment and `del`
    wait for their commit like `update`."""

    def wait_up(self, timeout: Optional[Duration] = None) -> bool:
        """Like KeptEntry.wait_up, but it also waits until all earlier writes are stored."""
        return complete(self._state.wait_up(timeout))

    def update(self, rows: Pairs = (), /, **named: Any) -> bool:  # type: ignore[override]
        """Sets rows in one commit, and returns whether they have been stored. If the cluster is down or full, it returns False
        and they are stored later. With more than 10,000 rows or 8 MiB, it raises UpdateTooLarge and changes nothing."""
        return complete(self._state.wait_stored(self._state.write(pairs_of(rows, named))))

    def commit(self, *, put: Pairs = (), delete: Iterable[Key] = ()) -> bool:
        """Like update, but it then removes the rows in `delete`, in the same commit. They need not exist."""
        return complete(self._state.wait_stored(self._state.write(pairs_of(put), delete)))

    def load(self, rows: Pairs) -> bool:
        """Like update, but for any number of rows, which it sends in pieces. It waits as long as that makes progress.
        Followers see `loading`, and get the rows when all are stored."""
        return complete(self._state.load(pairs_of(rows)))

    def clear(self) -> bool:  # type: ignore[override]
        """Removes all rows in one small commit, and returns like update. The table keeps its key."""
        return complete(self._state.wait_stored(self._state.clear()))

    def close(self) -> None:
        """Removes the table with all its rows if it is still this owner's. If the cluster is down, it lapses after its TTL."""
        complete(self._state.close())

    def __enter__(self) -> "OwnedTable":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()

    def __setitem__(self, field: Key, value: Any) -> None:
        self.commit(put=[(field, value)])

    def __delitem__(self, field: Key) -> None:
        complete(self._state.wait_stored(self._state.remove(field)))

    def popitem(self) -> Tuple[str, Any]:
        row, write = self._state.pop_row()
        complete(self._state.wait_stored(write))
        return row


class Table(TableBase):
    """A read-only local copy of a map's entries, which follows their changes in the background."""

    def wait_synced(self, timeout: Optional[Duration] = None) -> bool:
        """Waits until the table is not stale, or returns False after `timeout` seconds. Raises TableTooLarge or Closed.
        Until the table is first synced, it also raises the server's rejection, although the client keeps trying.
        Do not call it from one of the table's callbacks."""
        return complete(self._wait(TableState.wait_synced, timeout))

    def sync(self, timeout: Optional[Duration] = None) -> bool:
        """Waits until the table has every write that was acknowledged, to any client, before this call. Returns False after
        `timeout` seconds, and raises like wait_synced. Do not call it from one of the table's callbacks."""
        return complete(self._wait(TableState.sync, timeout))

    def close(self) -> None:
        """Stops following. The contents remain readable."""
        self._state.close()

    def __enter__(self) -> "Table":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()


class Job(JobBase):
    """A job that was taken from a queue. It returns to the queue unless it is acknowledged before its lease ends.

    `with job:` acknowledges it at the end of the block, or releases it if the block raises."""

    @property
    def lost(self) -> threading.Event:
        """With renew=True, this event is set when the lease has ended, or could not be renewed in time."""
        event: threading.Event = self._state.lost()
        return event

    def ack(self) -> bool:
        """Removes the job permanently. Returns False if its lease had already ended."""
        return complete(self._state.ack())

    def extend(self, lease: Optional[Duration] = None) -> bool:
        """Restarts the lease, by default with its original length. Returns False if it had already ended."""
        return complete(self._state.extend(lease))

    def release(self, *, delay: Optional[Duration] = None, reason: Optional[str] = None) -> bool:
        """Puts the job back at the front of the queue, or at its end after `delay` seconds. After its last attempt, it
        moves to the dead-letter queue instead, which keeps the reason. Returns False if its lease had already ended."""
        return complete(self._state.release(delay, reason))

    def __enter__(self) -> "Job":
        self._state.begin()
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], fault: Optional[BaseException] = None,
                 *_: Any) -> Optional[bool]:
        return complete(self._state.finish(Exception(kind.__name__) if kind and fault is None else fault))


class _Loop(Iterator[Job]):
    """Python drops this iterator as soon as its loop is left, whether by `break` or by an exception."""

    def __init__(self, queue: QueueState) -> None:
        self._state = LoopState(queue)

    def __next__(self) -> Job:
        job = complete(self._state.next())
        if job is None:
            raise StopIteration
        return Job(job)

    def __del__(self) -> None:
        self._state.leave()


class Queue:
    """A reliable queue, which threads may share. Iterating over it takes one job after another, until it is closed."""

    def __init__(self, state: QueueState) -> None:
        self._state = state

    def push(self, *values: Any, delay: Optional[Duration] = None) -> int:
        """Appends jobs atomically, and returns the new length. With `delay`, workers get them only after that many
        seconds, and the result is the number of delayed jobs."""
        return complete(self._state.push(values, delay))

    def size(self) -> int:
        """The number of jobs that are waiting, without those that are leased or delayed."""
        return complete(self._state.size())

    def stats(self) -> QueueStats:
        """The numbers of ready, leased, delayed and dead jobs."""
        return complete(self._state.stats())

    @cached_property
    def dead(self) -> "Queue":
        """The jobs that have used up their attempts, as an ordinary queue without an attempt limit."""
        return Queue(self._state.dead())

    def requeue_dead(self, count: Optional[int] = None) -> int:
        """Moves all dead letters, or the oldest `count`, to the back of the queue with their attempts reset. Returns how
        many it moved."""
        return complete(self._state.requeue_dead(count))

    def take(self, *, lease: Optional[Duration] = None, timeout: Optional[Duration] = None,
             deadline: Optional[Duration] = None) -> Optional[Job]:
        """Waits for a job, even through outages, and leases it. Returns None if the queue stays empty for `timeout`
        seconds. If the cluster is still unavailable after that time, it raises the last error. `deadline` limits the
        whole call to that many seconds, even if the server does not reply."""
        job = complete(self._state.take(lease, timeout, deadline))
        return Job(job) if job else None

    def ack(self, receipt: str) -> bool:
        """Like Job.ack, for a program that has only the receipt."""
        return complete(self._state.ack(receipt))

    def extend(self, receipt: str, lease: Optional[Duration] = None) -> bool:
        """Like Job.extend, for a program that has only the receipt."""
        return complete(self._state.extend(receipt, lease))

    def release(self, receipt: str, *, delay: Optional[Duration] = None, reason: Optional[str] = None) -> bool:
        """Like Job.release, for a program that has only the receipt."""
        return complete(self._state.release(receipt, delay, reason))

    def close(self) -> None:
        """Stops taking jobs through this object: iteration ends, and `take` raises Closed. Jobs can still be pushed and
        acknowledged. Another thread or a signal handler may call it."""
        self._state.close()

    def __iter__(self) -> Iterator[Job]:
        return _Loop(self._state)

    def __next__(self) -> Job:
        job = complete(self._state.next())
        if job is None:
            raise StopIteration
        return Job(job)

    def __len__(self) -> int:
        return self.size()

    def __bool__(self) -> bool:
        return True

    def __contains__(self, value: object) -> NoReturn:
        """Without this method, `in` would iterate, which leases every job and then waits forever."""
        raise TypeError("a queue does not support `in`; to search it, send QUERY with LPOS through Grid.request")
