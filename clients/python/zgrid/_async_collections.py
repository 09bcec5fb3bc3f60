"""async_collections: the hashes, lists, sets and sorted sets of the asyncio client.

Each base class has the methods that return the same result inside a transaction.

SPDX-License-Identifier: MPL-2.0
"""
#  _blocking_collections.py is generated from this file. After a change, run `tools/check-blocking-client.py --fix`.
from typing import Any, AsyncIterator, Callable, Dict, Iterable, Mapping, Optional, Tuple, TypeVar, Union

from ._commands import AsyncRun, Commands, Scored, Values, Word, optional, unchanged
from ._plans import PAGE, Key, Plans, bytes_of, distinct, text_of

T = TypeVar("T")


class CollectionBase(Commands):
    _SIZE: str

    def __init__(self, run: AsyncRun, plans: Plans, key: Key) -> None:
        super().__init__(plans, key)
        self._run = run

    async def _call(self, convert: Callable[[Any], T], command: str, *arguments: Word) -> T:
        return await self._run(self._plan(convert, command, *arguments))

    async def _pages(self, command: str) -> AsyncIterator[Values]:
        cursor, more = 0, True
        while more:
            cursor, page = await self.command(command, cursor, "COUNT", PAGE)
            yield page
            more = int(cursor) != 0

    async def command(self, name: str, *arguments: Word) -> Any:
        """Runs a Redis command on this key, as in command("HSTRLEN", "name"). The codec is not applied."""
        return await self._call(unchanged, name.upper(), *arguments)

    async def size(self) -> int:
        return await self._call(int, self._SIZE)


class Collection(CollectionBase):
    """A missing key is an empty collection. If the map has a `ttl`, every write restarts it."""

    async def clear(self) -> None:
        await self._run(self._plans.delete(self._key, None, None))


class HashBase(CollectionBase):
    _SIZE = "HLEN"

    async def get(self, field: Key, default: Any = None) -> Any:
        return self._value(await self.command("HGET", bytes_of(field)), default)

    async def get_many(self, fields: Iterable[Key]) -> Dict[Key, Any]:
        """Omits the fields that do not exist."""
        fields = distinct(fields)
        reply = await self.command("HMGET", *map(bytes_of, fields)) if fields else []
        return {field: self._value(data) for field, data in zip(fields, reply) if data is not None}

    async def get_all(self) -> Dict[str, Any]:
        """Reads the whole hash at one moment. Use `items` if it is too large for one reply."""
        return await self._call(self._fields, "HGETALL")

    async def exists(self, field: Key) -> bool:
        return await self._call(bool, "HEXISTS", bytes_of(field))

    async def items(self) -> AsyncIterator[Tuple[str, Any]]:
        async for page in self._pages("HSCAN"):
            for item in self._fields(page).items():
                yield item

    async def keys(self) -> AsyncIterator[str]:
        async for page in self._pages("HSCAN"):
            for field in page[::2]:
                yield text_of(field)

    async def values(self) -> AsyncIterator[Any]:
        async for _, value in self.items():
            yield value

    def __aiter__(self) -> AsyncIterator[str]:
        return self.keys()


class Hash(HashBase, Collection):
    """Fields are str or bytes, and are returned as str. Iteration yields the fields."""

    async def set(self, field: Key, value: Any, *, if_absent: bool = False) -> bool:
        """Returns whether the field is new."""
        return await self._call(bool, "HSETNX" if if_absent else "HSET", bytes_of(field), self._encode(value))

    async def set_many(self, values: Mapping[Any, Any]) -> int:
        """Stores the fields atomically, and returns how many are new."""
        words = [word for field, value in values.items() for word in (bytes_of(field), self._encode(value))]
        return await self._call(int, "HSET", *words) if words else 0

    async def delete(self, *fields: Key) -> int:
        """Returns how many existed."""
        return await self._call(int, "HDEL", *map(bytes_of, fields)) if fields else 0

    async def add(self, field: Key, amount: Union[int, float] = 1) -> Union[int, float]:
        """Adds to a number that is stored as decimal text, and returns the sum."""
        if isinstance(amount, int):
            return await self._call(int, "HINCRBY", bytes_of(field), amount)
        return await self._call(float, "HINCRBYFLOAT", bytes_of(field), amount)


class ListBase(CollectionBase):
    _SIZE = "LLEN"

    async def pop(self, *, default: Any = None) -> Any:
        return self._value(await self.command("RPOP"), default)

    async def pop_left(self, *, default: Any = None) -> Any:
        return self._value(await self.command("LPOP"), default)

    async def get(self, index: int, default: Any = None) -> Any:
        return self._value(await self.command("LINDEX", index), default)

    async def range(self, start: int = 0, stop: int = -1) -> Values:
        return await self._call(self._values, "LRANGE", start, stop)

    async def find(self, value: Any) -> Optional[int]:
        """The index of the first equal element, or None."""
        return await self._call(optional(int), "LPOS", self._encode(value))

    async def __aiter__(self) -> AsyncIterator[Any]:
        start = 0
        while page := await self.range(start, start + PAGE - 1):
            start += len(page)
            for value in page:
                yield value


class List(ListBase, Collection):
    """Negative indexes count from the end. As in Redis, a range includes `stop`."""

    async def append(self, *values: Any) -> int:
        """Returns the new length."""
        return await self._call(int, "RPUSH" if values else "LLEN", *map(self._encode, values))

    async def append_left(self, *values: Any) -> int:
        """Puts each value at the front in turn, and returns the new length."""
        return await self._call(int, "LPUSH" if values else "LLEN", *map(self._encode, values))

    async def set(self, index: int, value: Any) -> None:
        """Raises Refused if the index is out of range."""
        await self.command("LSET", index, self._encode(value))

    async def remove(self, value: Any, count: int = 1) -> int:
        """Removes up to `count` equal elements (0 for all, negative from the end), and returns how many it removed."""
        return await self._call(int, "LREM", count, self._encode(value))

    async def trim(self, start: int, stop: int) -> None:
        """Keeps only this range."""
        await self.command("LTRIM", start, stop)


class SetBase(CollectionBase):
    _SIZE = "SCARD"

    async def contains(self, member: Any) -> bool:
        return await self._call(bool, "SISMEMBER", self._encode(member))

    async def members(self) -> Values:
        """Returns a list, because decoded members may not be hashable. Iterate if the set is too large for one reply."""
        return await self._call(self._values, "SMEMBERS")

    async def sample(self, count: int = 1) -> Values:
        """Up to `count` distinct random members."""
        return await self._call(self._values, "SRANDMEMBER", count)

    async def __aiter__(self) -> AsyncIterator[Any]:
        async for page in self._pages("SSCAN"):
            for data in page:
                yield self._value(data)


class Set(SetBase, Collection):
    """Two members are equal if the codec encodes them to the same bytes. JSON objects whose keys are in
    another order are therefore different members."""

    async def add(self, *members: Any) -> int:
        """Returns how many are new."""
        return await self._call(int, "SADD", *map(self._encode, members)) if members else 0

    async def remove(self, *members: Any) -> int:
        """Returns how many existed."""
        return await self._call(int, "SREM", *map(self._encode, members)) if members else 0

    async def pop(self, *, default: Any = None) -> Any:
        """Removes and returns a random member."""
        return self._value(await self.command("SPOP"), default)


class SortedSetBase(CollectionBase):
    _SIZE = "ZCARD"

    async def score(self, member: Any) -> Optional[float]:
        return await self._call(optional(float), "ZSCORE", self._encode(member))

    async def rank(self, member: Any, *, reverse: bool = False) -> Optional[int]:
        return await self._call(optional(int), "ZREVRANK" if reverse else "ZRANK", self._encode(member))

    async def count(self, low: float, high: float) -> int:
        return await self._call(int, "ZCOUNT", low, high)

    async def range(self, start: int = 0, stop: int = -1, *, reverse: bool = False) -> Scored:
        """Selects by rank. Negative ranks count from the end."""
        return await self._call(self._scored, "ZREVRANGE" if reverse else "ZRANGE", start, stop, "WITHSCORES")

    async def range_by_score(self, low: float, high: float, *, reverse: bool = False, limit: Optional[int] = None) -> Scored:
        words = ("ZREVRANGEBYSCORE", high, low) if reverse else ("ZRANGEBYSCORE", low, high)
        return await self._call(self._scored, *words, "WITHSCORES", "LIMIT", 0, -1 if limit is None else limit)

    async def pop_min(self, count: int = 1) -> Scored:
        return await self._call(self._scored, "ZPOPMIN", count)

    async def pop_max(self, count: int = 1) -> Scored:
        return await self._call(self._scored, "ZPOPMAX", count)

    async def __aiter__(self) -> AsyncIterator[Tuple[Any, float]]:
        start = 0
        while page := await self.range(start, start + PAGE - 1):
            start += len(page)
            for pair in page:
                yield pair


class SortedSet(SortedSetBase, Collection):
    """Ranges include both ends. They return (member, score) pairs, as does iteration."""

    async def add(self, member: Any, score: float) -> bool:
        """Sets the score, and returns whether the member is new."""
        return await self._call(bool, "ZADD", score, self._encode(member))

    async def increment(self, member: Any, amount: float = 1) -> float:
        """Returns the new score."""
        return await self._call(float, "ZINCRBY", amount, self._encode(member))

    async def remove(self, *members: Any) -> int:
        """Returns how many existed."""
        return await self._call(int, "ZREM", *map(self._encode, members)) if members else 0

    async def remove_by_score(self, low: float, high: float) -> int:
        return await self._call(int, "ZREMRANGEBYSCORE", low, high)
