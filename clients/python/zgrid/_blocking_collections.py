#  Do not edit. `tools/check-blocking-client.py --fix` generates this file from _async_collections.py
#  and ../blocking/_blocking_collections.py.in.
"""blocking_collections: the hashes, lists, sets and sorted sets of the blocking client.

Each base class has the methods that return the same result inside a transaction.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Callable, Dict, Iterable, Iterator, Mapping, Optional, Tuple, TypeVar, Union

from ._commands import Commands, Run, Scored, Values, Word, optional, unchanged
from ._plans import Key, MISSING, PAGE, Plans, bytes_of, distinct, text_of

T = TypeVar("T")


class CollectionBase(Commands):
    _SIZE: str

    def __init__(self, run: Run, plans: Plans, key: Key) -> None:
        super().__init__(plans, key)
        self._run = run

    def _call(self, convert: Callable[[Any], T], command: str, *arguments: Word) -> T:
        return self._run(self._plan(convert, command, *arguments))

    def _pages(self, command: str) -> Iterator[Values]:
        cursor, more = 0, True
        while more:
            cursor, page = self.command(command, cursor, "COUNT", PAGE)
            yield page
            more = int(cursor) != 0

    def command(self, name: str, *arguments: Word) -> Any:
        """Runs a Redis command on this key, as in command("HSTRLEN", "name"). The codec is not applied."""
        return self._call(unchanged, name.upper(), *arguments)

    def size(self) -> int:
        return self._call(int, self._SIZE)

    def __len__(self) -> int:
        return self.size()


class Collection(CollectionBase):
    """A missing key is an empty collection. If the map has a `ttl`, every write restarts it."""

    def clear(self) -> None:
        self._run(self._plans.delete(self._key, None, None))


class HashBase(CollectionBase):
    _SIZE = "HLEN"

    def get(self, field: Key, default: Any = None) -> Any:
        return self._value(self.command("HGET", bytes_of(field)), default)

    def get_many(self, fields: Iterable[Key]) -> Dict[Key, Any]:
        """Omits the fields that do not exist."""
        fields = distinct(fields)
        reply = self.command("HMGET", *map(bytes_of, fields)) if fields else []
        return {field: self._value(data) for field, data in zip(fields, reply) if data is not None}

    def get_all(self) -> Dict[str, Any]:
        """Reads the whole hash at one moment. Use `items` if it is too large for one reply."""
        return self._call(self._fields, "HGETALL")

    def exists(self, field: Key) -> bool:
        return self._call(bool, "HEXISTS", bytes_of(field))

    def items(self) -> Iterator[Tuple[str, Any]]:
        for page in self._pages("HSCAN"):
            yield from self._fields(page).items()

    def keys(self) -> Iterator[str]:
        for page in self._pages("HSCAN"):
            for field in page[::2]:
                yield text_of(field)

    def values(self) -> Iterator[Any]:
        for _, value in self.items():
            yield value

    def __iter__(self) -> Iterator[str]:
        return self.keys()

    def __getitem__(self, field: Key) -> Any:
        value = self.get(field, MISSING)
        if value is MISSING:
            raise KeyError(field)
        return value

    def __contains__(self, field: object) -> bool:
        return isinstance(field, (str, bytes)) and self.exists(field)


class Hash(HashBase, Collection):
    """Fields are str or bytes, and are returned as str. Iteration yields the fields."""

    def set(self, field: Key, value: Any, *, if_absent: bool = False) -> bool:
        """Returns whether the field is new."""
        return self._call(bool, "HSETNX" if if_absent else "HSET", bytes_of(field), self._encode(value))

    def set_many(self, values: Mapping[Any, Any]) -> int:
        """Stores the fields atomically, and returns how many are new."""
        words = [word for field, value in values.items() for word in (bytes_of(field), self._encode(value))]
        return self._call(int, "HSET", *words) if words else 0

    def delete(self, *fields: Key) -> int:
        """Returns how many existed."""
        return self._call(int, "HDEL", *map(bytes_of, fields)) if fields else 0

    def add(self, field: Key, amount: Union[int, float] = 1) -> Union[int, float]:
        """Adds to a number that is stored as decimal text, and returns the sum."""
        if isinstance(amount, int):
            return self._call(int, "HINCRBY", bytes_of(field), amount)
        return self._call(float, "HINCRBYFLOAT", bytes_of(field), amount)

    def __setitem__(self, field: Key, value: Any) -> None:
        self.set(field, value)

    def __delitem__(self, field: Key) -> None:
        if not self.delete(field):
            raise KeyError(field)


class ListBase(CollectionBase):
    _SIZE = "LLEN"

    def pop(self, *, default: Any = None) -> Any:
        return self._value(self.command("RPOP"), default)

    def pop_left(self, *, default: Any = None) -> Any:
        return self._value(self.command("LPOP"), default)

    def get(self, index: int, default: Any = None) -> Any:
        return self._value(self.command("LINDEX", index), default)

    def range(self, start: int = 0, stop: int = -1) -> Values:
        return self._call(self._values, "LRANGE", start, stop)

    def find(self, value: Any) -> Optional[int]:
        """The index of the first equal element, or None."""
        return self._call(optional(int), "LPOS", self._encode(value))

    def __iter__(self) -> Iterator[Any]:
        start = 0
        while page := self.range(start, start + PAGE - 1):
            start += len(page)
            yield from page

    def __getitem__(self, index: int) -> Any:
        value = self.get(index, MISSING)
        if value is MISSING:
            raise IndexError("list index out of range")
        return value

    def __contains__(self, value: object) -> bool:
        return self.find(value) is not None


class List(ListBase, Collection):
    """Negative indexes count from the end. As in Redis, a range includes `stop`."""

    def append(self, *values: Any) -> int:
        """Returns the new length."""
        return self._call(int, "RPUSH" if values else "LLEN", *map(self._encode, values))

    def append_left(self, *values: Any) -> int:
        """Puts each value at the front in turn, and returns the new length."""
        return self._call(int, "LPUSH" if values else "LLEN", *map(self._encode, values))

    def set(self, index: int, value: Any) -> None:
        """Raises Refused if the index is out of range."""
        self.command("LSET", index, self._encode(value))

    def remove(self, value: Any, count: int = 1) -> int:
        """Removes up to `count` equal elements (0 for all, negative from the end), and returns how many it removed."""
        return self._call(int, "LREM", count, self._encode(value))

    def trim(self, start: int, stop: int) -> None:
        """Keeps only this range."""
        self.command("LTRIM", start, stop)

    def __setitem__(self, index: int, value: Any) -> None:
        self.set(index, value)


class SetBase(CollectionBase):
    _SIZE = "SCARD"

    def contains(self, member: Any) -> bool:
        return self._call(bool, "SISMEMBER", self._encode(member))

    def members(self) -> Values:
        """Returns a list, because decoded members may not be hashable. Iterate if the set is too large for one reply."""
        return self._call(self._values, "SMEMBERS")

    def sample(self, count: int = 1) -> Values:
        """Up to `count` distinct random members."""
        return self._call(self._values, "SRANDMEMBER", count)

    def __iter__(self) -> Iterator[Any]:
        for page in self._pages("SSCAN"):
            for data in page:
                yield self._value(data)

    def __contains__(self, member: object) -> bool:
        return self.contains(member)


class Set(SetBase, Collection):
    """Two members are equal if the codec encodes them to the same bytes. JSON objects whose keys are in
    another order are therefore different members."""

    def add(self, *members: Any) -> int:
        """Returns how many are new."""
        return self._call(int, "SADD", *map(self._encode, members)) if members else 0

    def remove(self, *members: Any) -> int:
        """Returns how many existed."""
        return self._call(int, "SREM", *map(self._encode, members)) if members else 0

    def pop(self, *, default: Any = None) -> Any:
        """Removes and returns a random member."""
        return self._value(self.command("SPOP"), default)


class SortedSetBase(CollectionBase):
    _SIZE = "ZCARD"

    def score(self, member: Any) -> Optional[float]:
        return self._call(optional(float), "ZSCORE", self._encode(member))

    def rank(self, member: Any, *, reverse: bool = False) -> Optional[int]:
        return self._call(optional(int), "ZREVRANK" if reverse else "ZRANK", self._encode(member))

    def count(self, low: float, high: float) -> int:
        return self._call(int, "ZCOUNT", low, high)

    def range(self, start: int = 0, stop: int = -1, *, reverse: bool = False) -> Scored:
        """Selects by rank. Negative ranks count from the end."""
        return self._call(self._scored, "ZREVRANGE" if reverse else "ZRANGE", start, stop, "WITHSCORES")

    def range_by_score(self, low: float, high: float, *, reverse: bool = False, limit: Optional[int] = None) -> Scored:
        words = ("ZREVRANGEBYSCORE", high, low) if reverse else ("ZRANGEBYSCORE", low, high)
        return self._call(self._scored, *words, "WITHSCORES", "LIMIT", 0, -1 if limit is None else limit)

    def pop_min(self, count: int = 1) -> Scored:
        return self._call(self._scored, "ZPOPMIN", count)

    def pop_max(self, count: int = 1) -> Scored:
        return self._call(self._scored, "ZPOPMAX", count)

    def __iter__(self) -> Iterator[Tuple[Any, float]]:
        start = 0
        while page := self.range(start, start + PAGE - 1):
            start += len(page)
            yield from page

    def __contains__(self, member: object) -> bool:
        return self.score(member) is not None


class SortedSet(SortedSetBase, Collection):
    """Ranges include both ends. They return (member, score) pairs, as does iteration."""

    def add(self, member: Any, score: float) -> bool:
        """Sets the score, and returns whether the member is new."""
        return self._call(bool, "ZADD", score, self._encode(member))

    def increment(self, member: Any, amount: float = 1) -> float:
        """Returns the new score."""
        return self._call(float, "ZINCRBY", amount, self._encode(member))

    def remove(self, *members: Any) -> int:
        """Returns how many existed."""
        return self._call(int, "ZREM", *map(self._encode, members)) if members else 0

    def remove_by_score(self, low: float, high: float) -> int:
        return self._call(int, "ZREMRANGEBYSCORE", low, high)
