"""async_transactions: the maps, queues and collections that a transaction's function sees in the asyncio client.

SPDX-License-Identifier: MPL-2.0
"""
#  _blocking_transactions.py is generated from this file. After a change, run `tools/check-blocking-client.py --fix`.
from typing import TYPE_CHECKING, Any, Coroutine, Dict, Generator, Iterable, Optional, Union, overload

from ._async import Job, Queue
from ._async_collections import CollectionBase, HashBase, ListBase, SetBase, SortedSetBase
from ._attempts import Attempt
from ._buffered_writes import HashWrites, ListWrites, SetWrites, SortedSetWrites, Writes
from ._durations import Duration
from ._plans import DEFAULT_MAP, MISSING, Key, Plans
from .codecs import Codec

if TYPE_CHECKING:
    from .aio import Grid, Map

Done = Coroutine[None, None, None]  # asyncio only


class _Done(Coroutine[None, None, None]):  # asyncio only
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
            ttl: Optional[Duration] = None) -> "TransactionMap":
        """A map as this transaction sees it. Pass a Map instead of a name to use its codec and TTL."""
        return TransactionMap(self._attempt, self._grid._plans_of(name, codec, ttl))

    def queue(self, name: Union[Key, Queue], *, codec: Union[str, Codec, None] = None) -> "TransactionQueue":
        """A queue in the map "default". Pass a Queue instead of a name to use its map and codec."""
        if not isinstance(name, Queue):
            return self.map(DEFAULT_MAP, codec=codec).queue(name)
        if codec:
            raise ValueError("a Queue has its own codec; pass its name to use another")
        return TransactionQueue(self._attempt, name._state.plans, name._state.key)

    def ack(self, job: Job) -> Done:
        """Acknowledges the job with the commit. If its lease has ended, Grid.transact raises LeaseLost."""
        self._attempt.ack(job)
        return _Done()


class TransactionQueue:
    """Its jobs are queued when the transaction commits."""

    def __init__(self, attempt: Attempt, plans: Plans, key: Key) -> None:
        self._attempt, self._plans, self._key = attempt, plans, key

    def push(self, *values: Any, delay: Optional[Duration] = None) -> Done:
        self._attempt.push(self._plans, self._key, values, delay)
        return _Done()


class _Collection(CollectionBase, Writes[Done]):
    def __init__(self, attempt: Attempt, plans: Plans, key: Key) -> None:
        super().__init__(attempt.run_command, plans, key)  # asyncio only
        # blocking only: super().__init__(lambda plan: complete(attempt.run_command(plan)), plans, key)
        self._attempt, self._done = attempt, _Done()


class TransactionHash(_Collection, HashBase, HashWrites[Done]):
    """A Hash in a transaction. Its writes return nothing."""


class TransactionList(_Collection, ListBase, ListWrites[Done]):
    """A List in a transaction. Its writes return nothing, except for pops, which also count as reads."""


class TransactionSet(_Collection, SetBase, SetWrites[Done]):
    """A Set in a transaction. Its writes return nothing. Use `sample` and `remove` instead of `pop`."""


class TransactionSortedSet(_Collection, SortedSetBase, SortedSetWrites[Done]):
    """A SortedSet in a transaction. Its writes return nothing, except for pops, which also count as reads."""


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

    @overload
    async def set(self, key: Key) -> TransactionSet: ...

    @overload
    async def set(self, key: Key, value: Any, *, ttl: Optional[Duration] = ..., keep_ttl: bool = ...) -> None: ...

    async def set(self, key: Key, value: Any = MISSING, *, ttl: Optional[Duration] = None, keep_ttl: bool = False) -> Any:
        """Stores a value. With only a key, returns the set under it."""
        if value is MISSING:
            if ttl is not None or keep_ttl:
                raise TypeError("set() needs a value if it is given options")
            return TransactionSet(self._attempt, self._plans, key)
        self._attempt.set(self._plans, key, value, ttl, keep_ttl)
        return None

    def add(self, key: Key, amount: Union[int, float] = 1, *, initial: Union[int, float] = 0,
            ttl: Optional[Duration] = None, initial_ttl: Optional[Duration] = None) -> Done:
        """Like Map.add, but returns nothing. It does not read the key, so it causes no conflict."""
        self._attempt.add(self._plans, key, amount, initial, ttl, initial_ttl)
        return _Done()

    def hash(self, key: Key) -> TransactionHash:
        return TransactionHash(self._attempt, self._plans, key)

    def list(self, key: Key) -> TransactionList:
        return TransactionList(self._attempt, self._plans, key)

    def sorted_set(self, key: Key) -> TransactionSortedSet:
        return TransactionSortedSet(self._attempt, self._plans, key)

    async def delete(self, key: Key) -> None:
        # blocking only: """Unlike `del`, it does not read the key, and accepts one that does not exist."""
        self._attempt.delete(self._plans, key)
