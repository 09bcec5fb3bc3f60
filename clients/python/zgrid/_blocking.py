"""blocking: the watches, observers, queues and transactions of the blocking client.

SPDX-License-Identifier: MPL-2.0
"""
from functools import cached_property
from typing import TYPE_CHECKING, Any, Dict, Iterable, NoReturn, Optional, Type, Union

from ._elections import Leader, ObserverState
from ._plans import DEFAULT_MAP, MISSING, Key, Plans
from ._queues import JobBase, QueueState, QueueStats
from ._runtime import complete
from ._transactions import Attempt
from ._watches import Change, WatchState
from .codecs import Codec

if TYPE_CHECKING:
    from ._grid import Grid, Map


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

    def poll(self, timeout: Optional[float] = None) -> Optional[Change]:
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
    """An iterator over the leaders of an election, starting with the current one. None means that there is no leader."""

    def __init__(self, state: ObserverState) -> None:
        self._state = state
        complete(state.watch.open())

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


class Job(JobBase):
    """A job that was taken from a queue. It returns to the queue unless it is acknowledged before its lease ends.

    `with job:` acknowledges it at the end of the block, or releases it if the block raises."""

    def ack(self) -> bool:
        """Removes the job permanently. Returns False if its lease had already ended."""
        return complete(self._state.ack())

    def extend(self, lease: Optional[float] = None) -> bool:
        """Restarts the lease, by default with its original length. Returns False if it had already ended."""
        return complete(self._state.extend(lease))

    def release(self, *, delay: Optional[float] = None) -> bool:
        """Puts the job back at the front of the queue, or at its end after `delay` seconds. After its last attempt, it
        moves to the dead-letter queue instead. Returns False if its lease had already ended."""
        return complete(self._state.release(delay))

    def __enter__(self) -> "Job":
        self._state.begin()
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], *_: Any) -> None:
        complete(self._state.finish(kind is not None))


class Queue:
    """A reliable queue, which threads may share. Iterating over it takes one job after another, until it is closed."""

    def __init__(self, state: QueueState) -> None:
        self._state = state

    def push(self, *values: Any, delay: Optional[float] = None) -> int:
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

    def take(self, *, lease: Optional[float] = None, timeout: Optional[float] = None) -> Optional[Job]:
        """Waits for a job, even through outages, and leases it. Returns None if the queue stays empty for `timeout`
        seconds. If the cluster is still unavailable after that time, it raises the last error."""
        job = complete(self._state.take(lease, timeout))
        return Job(job) if job else None

    def ack(self, receipt: str) -> bool:
        """Like Job.ack, for a program that has only the receipt."""
        return complete(self._state.ack(receipt))

    def extend(self, receipt: str, lease: Optional[float] = None) -> bool:
        """Like Job.extend, for a program that has only the receipt."""
        return complete(self._state.extend(receipt, lease))

    def release(self, receipt: str, *, delay: Optional[float] = None) -> bool:
        """Like Job.release, for a program that has only the receipt."""
        return complete(self._state.release(receipt, delay))

    def close(self) -> None:
        """Stops taking jobs through this object: iteration ends, and `take` raises Closed. Jobs can still be pushed and
        acknowledged. Another thread or a signal handler may call it."""
        self._state.close()

    def __iter__(self) -> "Queue":
        return self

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

    def ack(self, job: Job) -> None:
        """Acknowledges the job with the commit. If its lease has ended, Grid.transact raises LeaseLost."""
        self._attempt.ack(job)


class TransactionQueue:
    """Its jobs are queued when the transaction commits."""

    def __init__(self, attempt: Attempt, plans: Plans, key: Key) -> None:
        self._attempt, self._plans, self._key = attempt, plans, key

    def push(self, *values: Any, delay: Optional[float] = None) -> None:
        self._attempt.push(self._plans, self._key, values, delay)


class TransactionMap:
    """Reads are repeatable and see the transaction's own writes. Writes take effect when the transaction commits."""

    def __init__(self, attempt: Attempt, plans: Plans) -> None:
        self._attempt, self._plans = attempt, plans

    def queue(self, key: Key) -> TransactionQueue:
        return TransactionQueue(self._attempt, self._plans, key)

    def get(self, key: Key, default: Any = None) -> Any:
        return complete(self._attempt.get(self._plans, key, default))

    def get_many(self, keys: Iterable[Key]) -> Dict[Key, Any]:
        """Reads the keys in one round trip, and omits those that do not exist."""
        return complete(self._attempt.get_many(self._plans, keys))

    def exists(self, key: Key) -> bool:
        return complete(self._attempt.exists(self._plans, key))

    def set(self, key: Key, value: Any, *, ttl: Optional[float] = None, keep_ttl: bool = False) -> None:
        self._attempt.set(self._plans, key, value, ttl, keep_ttl)

    def delete(self, key: Key) -> None:
        """Unlike `del`, it does not read the key, and accepts one that does not exist."""
        self._attempt.delete(self._plans, key)

    def __getitem__(self, key: Key) -> Any:
        return self.get(key, MISSING)

    def __setitem__(self, key: Key, value: Any) -> None:
        self.set(key, value)

    def __delitem__(self, key: Key) -> None:
        if not self.exists(key):
            raise KeyError(key)
        self.delete(key)

    def __contains__(self, key: object) -> bool:
        return isinstance(key, (str, bytes)) and self.exists(key)

    def __iter__(self) -> NoReturn:
        raise TypeError("a transaction cannot list a map's keys; name them, as in get_many")
