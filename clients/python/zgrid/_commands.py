"""commands: turns the commands of typed collections into plans, and their replies into Python values.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Callable, Dict, List, Optional, Protocol, Tuple, TypeVar, Union

from . import _plans as P
from . import errors as E
from ._plans import Key, Plan, Plans
from ._requests import Request
from .codecs import decode, encode

T = TypeVar("T")
Word = Union[str, bytes, int, float]
Values = List[Any]
Scored = List[Tuple[Any, float]]
QUERIES = frozenset("""
    HGET HMGET HEXISTS HSTRLEN HLEN HGETALL HKEYS HVALS HRANDFIELD HSCAN LLEN LRANGE LINDEX LPOS ISQUEUE
    SISMEMBER SMISMEMBER SCARD SMEMBERS SRANDMEMBER SSCAN ZCARD ZSCORE ZMSCORE ZRANK ZREVRANK ZCOUNT ZLEXCOUNT ZRANGE
    ZREVRANGE ZRANGEBYSCORE ZREVRANGEBYSCORE ZRANGEBYLEX ZREVRANGEBYLEX ZRANDMEMBER ZSCAN
    XLEN XRANGE XREVRANGE XINFO XAFTER XREADY XPENDING GETBIT BITCOUNT BITPOS PFCOUNT""".split())


class Run(Protocol):
    def __call__(self, plan: Plan[T]) -> T: ...


class AsyncRun(Protocol):
    async def __call__(self, plan: Plan[T]) -> T: ...


def _word(word: Word) -> bytes:
    if isinstance(word, (str, bytes, bytearray)):
        return P.bytes_of(word)
    if isinstance(word, (int, float)) and not isinstance(word, bool):
        return str(word).encode()
    raise TypeError("expected str, bytes or a number, not %s" % type(word).__name__)


def unchanged(reply: Any) -> Any:
    return reply


def optional(convert: Callable[[Any], T]) -> Callable[[Any], Optional[T]]:
    return lambda reply: None if reply is None else convert(reply)


class Commands:
    """The part of a collection that is the same in both clients, because it sends no requests."""

    def __init__(self, plans: Plans, key: Key) -> None:
        self._plans, self._key = plans, P.bytes_of(key)

    def _plan(self, convert: Callable[[Any], T], command: str, *arguments: Word) -> Plan[T]:
        plans, words = self._plans, [command, *map(_word, arguments)]

        def result(requests: List[Request]) -> T:
            if requests[0].status == E.MISMATCH:  # There was no condition, so the command itself has failed.
                raise E.Refused(str(P.failure(requests[0])), E.MISMATCH)
            return convert(P.first(requests))
        if command in QUERIES:
            return plans.query(self._key, words)[0], result
        return plans.update(self._key, words, plans.times())[0], result

    def _encode(self, value: Any) -> bytes:
        return encode(self._plans.codec, value)

    def _value(self, data: Optional[bytes], default: Any = None) -> Any:
        return default if data is None else decode(self._plans.codec, data)

    def _values(self, reply: List[bytes]) -> Values:
        return [self._value(data) for data in reply]

    def _fields(self, reply: List[bytes]) -> Dict[str, Any]:
        return dict(zip(map(P.text_of, reply[::2]), self._values(reply[1::2])))

    def _scored(self, reply: List[Any]) -> Scored:
        return [(self._value(member), float(score)) for member, score in reply]
