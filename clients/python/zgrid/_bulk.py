"""bulk: splits a call with many keys or bytes into slices, which bounds its memory and how long it blocks an event loop.

SPDX-License-Identifier: MPL-2.0
"""
from operator import length_hint
from time import monotonic
from typing import Any, Awaitable, Callable, Dict, Iterable, Iterator, List, Mapping, Optional, Tuple, TypeVar

from . import _plans as P
from . import errors as E
from ._durations import Duration
from ._plans import Key, Plan, Plans
from ._runtime import Runtime
from .codecs import CODECS, encode

T = TypeVar("T")
DIRECT_MAX = 1000       # A call with up to this many keys needs none of this, unless its values are large.
SLICE = 10_000          # Keys that are in flight together
SLICE_BYTES = 16 << 20  # The limit for their keys and values
TURN = 0.01             # Seconds of computing after which other tasks may run
#  -1 is the status of a request that was never finished.
OUTAGE = frozenset((-1, E.MAYBE, E.TRYAGAIN, E.BUSY, E.UNAVAILABLE, E.TIMEOUT, E.CLUSTER_MISMATCH))


class Pacer:
    """Lets other tasks run now and then during a long computation."""

    def __init__(self, runtime: Runtime) -> None:
        self.runtime, self.turn_ends = runtime, monotonic() + TURN

    def is_due(self) -> bool:
        return monotonic() > self.turn_ends

    async def pause(self) -> None:
        await self.runtime.sleep(TURN / 100)  # With 0, gevent would not always poll its sockets.
        self.turn_ends = monotonic() + TURN


def fits_one_slice(plan: Plan[None]) -> bool:
    """Whether the keys and values of a plan of set_many may be sent together."""
    return sum([len(request.record[2]) + length_hint(request.record[3]) for request in plan[0]]) <= SLICE_BYTES


def _slices(items: List[T], size_of: Callable[[T], int]) -> Iterator[Tuple[List[T], bool]]:
    """Yields each slice, and whether it is the last. An item that is larger than a slice goes alone."""
    start = size = 0
    for at, cost in enumerate(map(size_of, items)):
        if at > start and (at - start == SLICE or size + cost > SLICE_BYTES):
            yield items[start:at], False
            start, size = at, 0
        size += cost
    yield items[start:], True


class Bulk:
    def __init__(self, runtime: Runtime, run: Callable[[Plan[Any]], Awaitable[Any]], plans: Plans) -> None:
        self.runtime, self.run, self.plans = runtime, run, plans
        self.failure: Optional[E.Error] = None

    async def get_many(self, keys: List[Key], fence: Optional[int]) -> Dict[Key, Any]:
        found: Dict[Key, Any] = {}
        await self._execute(keys, lambda key: len(P.bytes_of(key)), lambda part: self.plans.get_many(part, fence), found.update)
        return found

    async def set_many(self, values: Mapping[Any, Any], ttl: Optional[Duration], fence: Optional[int]) -> None:
        encoded = ((P.bytes_of(key), encode(self.plans.codec, value)) for key, value in zip(list(values), list(values.values())))
        await self._store(encoded, ttl, fence)

    async def set_planned(self, plan: Plan[None], ttl: Optional[Duration], fence: Optional[int]) -> None:
        """Executes a plan of set_many that has turned out too large, without encoding its values again."""
        await self._store((request.record[2:4] for request in plan[0]), ttl, fence)

    async def delete_many(self, keys: List[Key], fence: Optional[int]) -> int:
        counts: List[int] = []
        await self._execute(map(P.bytes_of, keys), len, lambda part: self.plans.delete_many(part, fence), counts.append)
        return sum(counts)

    async def _store(self, pairs: Iterable[Tuple[Any, ...]], ttl: Optional[Duration], fence: Optional[int]) -> None:
        raw = Plans(self.plans.name, CODECS["bytes"], None, self.plans.near)
        raw.px = self.plans.px
        await self._execute(pairs, lambda pair: len(pair[0]) + len(pair[1]),
                            lambda part: raw.set_many(dict(part), ttl, fence), lambda _: None)

    async def _execute(self, source: Iterable[Any], size_of: Callable[[Any], int], plan_of: Callable[[List[Any]], Plan[T]],
                       take: Callable[[T], None]) -> None:
        async with self.runtime.hold_back(self.plans.name):
            items = await self._collect(source)  # Nothing is sent if a key or value is invalid.
            for part, is_last in _slices(items, size_of):
                if not is_last:
                    await self._send(plan_of(part), take)
        #  The last slice is queued before any other task runs, so later calls need not wait for its replies.
        await self._send(plan_of(part), take)
        if self.failure:
            raise self.failure

    async def _send(self, plan: Plan[T], take: Callable[[T], None]) -> None:
        """A rejected write does not stop the other keys. An outage does, because each slice would take another timeout."""
        requests = plan[0]
        requests[0].has_turn = True
        try:
            take(await self.run(plan))
        except E.Error as error:
            self.failure = self.failure or error
            if not requests[0].writes or isinstance(error, E.Closed) or any(one.status in OUTAGE for one in requests):
                raise self.failure

    async def _collect(self, source: Iterable[T]) -> List[T]:
        items, pacer = [], Pacer(self.runtime)
        for item in source:
            items.append(item)
            if pacer.is_due():
                await pacer.pause()
        return items
