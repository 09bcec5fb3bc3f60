"""buffered_writes: the writes to collections in a transaction. They return no result and add no condition.

Both front ends share them, because they send nothing. `Done` is None in the blocking client, and awaitable in asyncio.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Generic, Mapping, TypeVar, Union

from ._attempts import Attempt
from ._commands import Commands, Word, unchanged
from ._plans import Key, bytes_of

Done = TypeVar("Done")


class Writes(Commands, Generic[Done]):
    _attempt: Attempt
    _done: Done

    def _write(self, command: str, *arguments: Word) -> Done:
        if arguments:
            self._attempt.buffer(self._plan(unchanged, command, *arguments))
        return self._done

    def clear(self) -> Done:
        self._attempt.delete(self._plans, self._key)
        return self._done


class HashWrites(Writes[Done]):
    def set(self, field: Key, value: Any, *, if_absent: bool = False) -> Done:
        return self._write("HSETNX" if if_absent else "HSET", bytes_of(field), self._encode(value))

    def set_many(self, values: Mapping[Any, Any]) -> Done:
        return self._write("HSET", *(word for field, value in values.items() for word in (bytes_of(field), self._encode(value))))

    def delete(self, *fields: Key) -> Done:
        return self._write("HDEL", *map(bytes_of, fields))

    def add(self, field: Key, amount: Union[int, float] = 1) -> Done:
        return self._write("HINCRBY" if isinstance(amount, int) else "HINCRBYFLOAT", bytes_of(field), amount)


class ListWrites(Writes[Done]):
    def append(self, *values: Any) -> Done:
        return self._write("RPUSH", *map(self._encode, values))

    def append_left(self, *values: Any) -> Done:
        return self._write("LPUSH", *map(self._encode, values))

    def set(self, index: int, value: Any) -> Done:
        return self._write("LSET", index, self._encode(value))

    def remove(self, value: Any, count: int = 1) -> Done:
        return self._write("LREM", count, self._encode(value))

    def trim(self, start: int, stop: int) -> Done:
        return self._write("LTRIM", start, stop)


class SetWrites(Writes[Done]):
    def add(self, *members: Any) -> Done:
        return self._write("SADD", *map(self._encode, members))

    def remove(self, *members: Any) -> Done:
        return self._write("SREM", *map(self._encode, members))


class SortedSetWrites(Writes[Done]):
    def add(self, member: Any, score: float) -> Done:
        return self._write("ZADD", score, self._encode(member))

    def increment(self, member: Any, amount: float = 1) -> Done:
        return self._write("ZINCRBY", amount, self._encode(member))

    def remove(self, *members: Any) -> Done:
        return self._write("ZREM", *map(self._encode, members))

    def remove_by_score(self, low: float, high: float) -> Done:
        return self._write("ZREMRANGEBYSCORE", low, high)
