"""transactions: conditions and writes in one TRANSACT request, and optimistic transactions that retry on conflict.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import random
from time import monotonic
from typing import Any, Awaitable, Callable, Dict, Iterable, List, Optional, Sequence, Tuple, TypeVar

from . import _plans as P
from . import errors as E
from ._core import READ, WRITE, Request
from ._plans import MISSING, Key, Plan, Plans
from ._runtime import TRANSIENT, Runtime
from ._wire import slot_of
from .codecs import decode, encode

T = TypeVar("T")
Name = Tuple[str, bytes]               # A map and a key
Read = Tuple[Optional[bytes], int]     # The stored value, or None, and the version
Record = Tuple[Any, ...]               # A request without its id
PAUSE_MIN, PAUSE_MAX = 0.004, 0.5      # Seconds between two attempts


def _request(conditions: Sequence[Record], records: Iterable[Record], kind: int) -> List[Request]:
    numbered = [(number,) + record for number, record in enumerate(records, 1)]
    return [Request(("TRANSACT", None, None, (conditions, numbered)), -1, kind)]


def _commit(conditions: Sequence[Record], writes: Sequence[Record]) -> Plan[bool]:
    def result(requests: List[Request]) -> bool:
        if requests[0].status == E.MISMATCH:
            return False
        P.first(requests)
        return True
    requests = _request(conditions, writes, WRITE if writes else READ)
    requests[0].written = [(write[1], write[2]) for write in writes]
    return requests, result


def _put(plans: Plans, key: bytes, value: Any, options: Dict[str, Any]) -> Record:
    return ("PUT", plans.name, key, encode(plans.codec, value)) + ((options,) if options else ())


def _get(name: Name) -> Record:
    return ("GET", *name, None, {"watch": True})


def _read_of(name: Name, reply: Sequence[Any]) -> Read:
    _, status, value, version, meta = (*reply, None, 0, None)[:5]
    if status > E.NOTFOUND:
        raise E.error_of(status, "GET %r %r" % (name[0], P.text_of(name[1])), meta)
    return value if status == E.OK else None, version or 0


def commit(plans_of: Callable[[Any], Plans], expect: Iterable[Record], put: Iterable[Record],
           delete: Iterable[Record]) -> Plan[bool]:
    """The plan of Grid.commit. plans_of resolves a map or its name."""
    conditions = []
    for target, key, version in expect:
        if not isinstance(version, int) or version < 0:
            raise TypeError("a condition needs a version from Map.entry, or 0 for a missing key, not %r" % (version,))
        conditions.append((plans_of(target).name, P.bytes_of(key), version))
    writes = []
    for target, key, value, *ttl in put:
        plans = plans_of(target)
        writes.append(_put(plans, P.bytes_of(key), value, plans.times(*ttl)))
    writes += [("DEL", plans_of(target).name, P.bytes_of(key)) for target, key in delete]
    return _commit(conditions, writes)


class Attempt:
    """One run of a transaction's function."""

    def __init__(self, runtime: Runtime, prefetched: Dict[Name, Read]) -> None:
        self.runtime, self.prefetched = runtime, prefetched
        self.reads: Dict[Name, Read] = {}
        self.writes: Dict[Name, Record] = {}
        self.ended = False

    def _name(self, plans: Plans, key: Key) -> Name:
        if self.ended:
            raise E.Closed("the transaction has ended; use it only inside its function")
        return plans.name, P.bytes_of(key)

    async def _stored(self, names: List[Name]) -> List[Optional[bytes]]:
        """The values as this transaction sees them."""
        unknown = [name for name in names if name not in self.reads and name not in self.writes]
        self.reads.update((name, self.prefetched[name]) for name in unknown if name in self.prefetched)
        unknown = [name for name in unknown if name not in self.prefetched]
        if unknown:
            requests = [Request(_get(name), slot_of(name[1])) for name in unknown]
            await self.runtime.run((requests, len))
            for name, request in zip(unknown, requests):
                self.reads.setdefault(name, _read_of(name, request.reply))  # Another task may have read it meanwhile.
        return [self._value(name) for name in names]

    def _value(self, name: Name) -> Optional[bytes]:
        write = self.writes.get(name)
        if write is None:
            return self.reads[name][0]
        return write[3] if write[0] == "PUT" else None

    async def get(self, plans: Plans, key: Key, default: Any) -> Any:
        data, = await self._stored([self._name(plans, key)])
        if data is None and default is MISSING:
            raise KeyError(key)
        return default if data is None else decode(plans.codec, data)

    async def get_many(self, plans: Plans, keys: Iterable[Key]) -> Dict[Key, Any]:
        keys = P.distinct(keys)
        values = await self._stored([self._name(plans, key) for key in keys])
        return {key: decode(plans.codec, data) for key, data in zip(keys, values) if data is not None}

    async def exists(self, plans: Plans, key: Key) -> bool:
        return await self._stored([self._name(plans, key)]) != [None]

    def set(self, plans: Plans, key: Key, value: Any, ttl: Optional[float], keep_ttl: bool) -> None:
        name, options = self._name(plans, key), plans.times(ttl, keep_ttl)
        if keep_ttl and name in self.writes:  # The TTL to keep is the one that the earlier write has left.
            options = self.writes[name][4] if len(self.writes[name]) > 4 else {}
        self.writes[name] = _put(plans, name[1], value, options)

    def delete(self, plans: Plans, key: Key) -> None:
        name = self._name(plans, key)
        self.writes[name] = ("DEL", *name)

    async def commit(self) -> bool:
        """Returns False after a conflict. Reads that all come from one moment need no check."""
        if not self.writes and (len(self.reads) < 2 or self.reads.keys() <= self.prefetched.keys()):
            return True
        conditions = [(*name, version) for name, (_, version) in self.reads.items()]
        return await self.runtime.run(_commit(conditions, list(self.writes.values())))

    async def saw_inconsistent_state(self) -> bool:
        """Discards the writes. If the check fails, the function's own error is the more useful one to report."""
        self.writes.clear()
        with contextlib.suppress(E.Error):
            return not await self.commit()
        return False

    async def read_again(self) -> Dict[Name, Read]:
        """Reads the same keys at one moment. If one reply cannot hold them, the next attempt reads them one by one."""
        names = list(self.reads)
        try:
            replies = await self.runtime.run((_request([], map(_get, names), READ), P.first))
        except E.Refused as fault:
            if fault.status != E.TOOBIG:
                raise
            return {}
        return {name: _read_of(name, reply) for name, reply in zip(names, replies)}


async def transact(runtime: Runtime, function: Callable[[Attempt], Awaitable[T]], timeout: float) -> T:
    if not timeout > 0:
        raise ValueError("timeout must be more than 0 seconds, not %r" % timeout)
    end, pause = monotonic() + timeout, PAUSE_MIN
    attempt = Attempt(runtime, {})
    while True:
        try:
            try:
                result = await function(attempt)
            finally:
                attempt.ended = True
        except Exception as fault:
            if isinstance(fault, TRANSIENT) or not await attempt.saw_inconsistent_state():
                raise
        else:
            if await attempt.commit():
                return result
        if monotonic() >= end:
            raise E.Conflict("the transaction still conflicted with other writes after %g s; nothing was changed" % timeout,
                             E.MISMATCH)
        await runtime.sleep(random.uniform(pause / 2, pause))
        pause = min(4 * pause, PAUSE_MAX, timeout / 20)
        attempt = Attempt(runtime, await attempt.read_again())
