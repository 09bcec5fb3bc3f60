#  Do not edit. `tools/check-blocking-client.py --fix` generates this file from _async_transactions.py
#  and ../blocking/_blocking_transactions.py.in.
"""blocking_transactions: the maps, queues and collections that a transaction's function sees in the blocking client.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Dict, Iterable, NoReturn, Optional, TYPE_CHECKING, Union, overload

from ._attempts import Attempt
from ._blocking import Job, Queue
from ._blocking_collections import CollectionBase, HashBase, ListBase, SetBase, SortedSetBase
from ._buffered_writes import HashWrites, ListWrites, SetWrites, SortedSetWrites, Writes
from ._durations import Duration
from ._plans import DEFAULT_MAP, Key, MISSING, Plans
from ._runtime import complete
from .codecs import Codec

if TYPE_CHECKING:
    from ._grid import Grid, Map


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

    def ack(self, job: Job) -> None:
        """Acknowledges the job with the commit. If its lease has ended, Grid.transact raises LeaseLost."""
        self._attempt.ack(job)


class TransactionQueue:
    """Its jobs are queued when the transaction commits."""

    def __init__(self, attempt: Attempt, plans: Plans, key: Key) -> None:
        self._attempt, self._plans, self._key = attempt, plans, key

    def push(self, *values: Any, delay: Optional[Duration] = None) -> None:
        self._attempt.push(self._plans, self._key, values, delay)


class _Collection(CollectionBase, Writes[None]):
    def __init__(self, attempt: Attempt, plans: Plans, key: Key) -> None:
        super().__init__(lambda plan: complete(attempt.run_command(plan)), plans, key)
        self._attempt, self._done = attempt, None


class TransactionHash(_Collection, HashBase, HashWrites[None]):
    """A Hash in a transaction. Its writes return nothing."""

    def __setitem__(self, field: Key, value: Any) -> None:
        self.set(field, value)

    def __delitem__(self, field: Key) -> None:
        if not self.exists(field):
            raise KeyError(field)
        self.delete(field)


class TransactionList(_Collection, ListBase, ListWrites[None]):
    """A List in a transaction. Its writes return nothing, except for pops, which also count as reads."""

    def __setitem__(self, index: int, value: Any) -> None:
        self.set(index, value)


class TransactionSet(_Collection, SetBase, SetWrites[None]):
    """A Set in a transaction. Its writes return nothing. Use `sample` and `remove` instead of `pop`."""


class TransactionSortedSet(_Collection, SortedSetBase, SortedSetWrites[None]):
    """A SortedSet in a transaction. Its writes return nothing, except for pops, which also count as reads."""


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

    @overload
    def set(self, key: Key) -> TransactionSet: ...

    @overload
    def set(self, key: Key, value: Any, *, ttl: Optional[Duration] = ..., keep_ttl: bool = ...) -> None: ...

    def set(self, key: Key, value: Any = MISSING, *, ttl: Optional[Duration] = None, keep_ttl: bool = False) -> Any:
        """Stores a value. With only a key, returns the set under it."""
        if value is MISSING:
            if ttl is not None or keep_ttl:
                raise TypeError("set() needs a value if it is given options")
            return TransactionSet(self._attempt, self._plans, key)
        self._attempt.set(self._plans, key, value, ttl, keep_ttl)
        return None

    def add(self, key: Key, amount: Union[int, float] = 1, *, initial: Union[int, float] = 0,
            ttl: Optional[Duration] = None, initial_ttl: Optional[Duration] = None) -> None:
        """Like Map.add, but returns nothing. It does not read the key, so it causes no conflict."""
        self._attempt.add(self._plans, key, amount, initial, ttl, initial_ttl)

    def hash(self, key: Key) -> TransactionHash:
        return TransactionHash(self._attempt, self._plans, key)

    def list(self, key: Key) -> TransactionList:
        return TransactionList(self._attempt, self._plans, key)

    def sorted_set(self, key: Key) -> TransactionSortedSet:
        return TransactionSortedSet(self._attempt, self._plans, key)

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
