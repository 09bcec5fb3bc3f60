"""bulk: splits a call with very many keys into slices, so that it takes linear time and never blocks an event loop for long.

SPDX-License-Identifier: MPL-2.0
"""
from time import monotonic
from typing import Any, Awaitable, Callable, Dict, Iterable, List, Mapping, Optional, TypeVar

from . import _plans as P
from ._durations import Duration
from ._plans import Key, Plan, Plans
from ._runtime import Runtime
from .codecs import CODECS, encode

T = TypeVar("T")
DIRECT_MAX = 1000  # A call with up to this many keys needs none of this.
SLICE = 10_000     # Keys that are in flight together
TURN = 0.01        # Seconds of computing after which other tasks may run


class Pacer:
    """Lets other tasks run now and then during a long computation."""

    def __init__(self, runtime: Runtime) -> None:
        self.runtime, self.turn_ends = runtime, monotonic() + TURN

    def is_due(self) -> bool:
        return monotonic() > self.turn_ends

    async def pause(self) -> None:
        await self.runtime.sleep(TURN / 100)  # With 0, gevent would not always poll its sockets.
        self.turn_ends = monotonic() + TURN


class Bulk:
    def __init__(self, runtime: Runtime, run: Callable[[Plan[Any]], Awaitable[Any]], plans: Plans) -> None:
        self.runtime, self.run, self.plans = runtime, run, plans

    async def get_many(self, keys: List[Key], fence: Optional[int]) -> Dict[Key, Any]:
        found: Dict[Key, Any] = {}
        await self._execute(keys, lambda part: self.plans.get_many(part, fence), found.update)
        return found

    async def set_many(self, values: Mapping[Key, Any], ttl: Optional[Duration], fence: Optional[int]) -> None:
        raw = Plans(self.plans.name, CODECS["bytes"], None, self.plans.near)
        raw.px = self.plans.px
        encoded = ((P.bytes_of(key), encode(self.plans.codec, value)) for key, value in zip(list(values), list(values.values())))
        await self._execute(encoded, lambda part: raw.set_many(dict(part), ttl, fence), lambda _: None)

    async def delete_many(self, keys: List[Key], fence: Optional[int]) -> int:
        counts: List[int] = []
        await self._execute(map(P.bytes_of, keys), lambda part: self.plans.delete_many(part, fence), counts.append)
        return sum(counts)

    async def _execute(self, source: Iterable[Any], plan_of: Callable[[List[Any]], Plan[T]], take: Callable[[T], None]) -> None:
        async with self.runtime.hold_back(self.plans.name):
            items = await self._collect(source)  # Nothing is sent if a key or value is invalid.
            starts = range(0, len(items), SLICE)
            for at in starts[:-1]:
                take(await self._send(plan_of(items[at:at + SLICE])))
        #  The last slice is queued before any other task runs, so later calls need not wait for its replies.
        take(await self._send(plan_of(items[starts[-1]:])))

    def _send(self, plan: Plan[T]) -> Awaitable[T]:
        plan[0][0].has_turn = True
        return self.run(plan)

    async def _collect(self, source: Iterable[T]) -> List[T]:
        items, pacer = [], Pacer(self.runtime)
        for item in source:
            items.append(item)
            if pacer.is_due():
                await pacer.pause()
        return items
