"""fenced_calls: single-key calls with a Fence. They run as transactions, because the lock may be in another partition.

SPDX-License-Identifier: MPL-2.0
"""
from time import monotonic
from typing import Any, Awaitable, Callable, List, Optional, TypeVar, Union

from . import _plans as P
from ._attempts import Attempt
from ._commits import transact_request
from ._durations import Duration
from ._fences import Fence, held_record
from ._plans import Key, Plans
from ._requests import READ, Request
from ._runtime import REQUEST_MIN, Runtime
from ._transactions import transact

T = TypeVar("T")
Number = Union[int, float]


class FencedCalls:
    def __init__(self, runtime: Runtime, plans: Plans, timeout: Optional[float], fence: Fence) -> None:
        self.runtime, self.plans, self.timeout, self.fence = runtime, plans, timeout, fence

    async def _transact(self, key: Key, function: Callable[[Attempt], Awaitable[T]], reads_first: bool = True) -> T:
        """A write that reads first reserves its key, so that later calls cannot come between its read and its commit."""
        name, data, timeout = self.plans.name, P.bytes_of(key), self.timeout or self.runtime.timeout
        self.plans.near.forget(name, data)  # Otherwise the near cache would answer a later read at once.
        if not reads_first:
            return await transact(self.runtime, function, timeout, self.fence, self.timeout)
        began = monotonic()
        async with self.runtime.reserve(name, data, timeout) as reserved:
            left = max(timeout - round(monotonic() - began, 2), min(timeout, REQUEST_MIN))
            return await transact(self.runtime, function, left, self.fence, self.timeout, reserved)

    async def get(self, key: Key, default: Any) -> Any:
        (read,), value_of = self.plans.get(key, default)
        request = transact_request([], [read.record, held_record(self.fence)], READ)

        def result(requests: List[Request]) -> Any:
            read.reply = (*P.first(requests)[0], None, 0, None)[:5]
            return value_of([read])
        return await self.runtime.run(P.with_timeout(([request], result), self.timeout))

    async def set(self, key: Key, value: Any, ttl: Optional[Duration], keep_ttl: bool, if_absent: bool,
                  if_present: bool) -> bool:
        if if_absent and if_present:
            raise ValueError("if_absent and if_present cannot be combined")

        async def store(attempt: Attempt) -> bool:
            if (if_absent or if_present) and await attempt.exists(self.plans, key) != bool(if_present):
                return False
            attempt.set(self.plans, key, value, ttl, keep_ttl)
            return True
        return await self._transact(key, store, if_absent or if_present)

    async def delete(self, key: Key, version: Optional[int]) -> bool:
        if version is not None:
            raise TypeError("delete cannot combine a version with a Fence; use the transaction "
                            "grid.commit(expect=..., delete=..., fence=...)")

        async def remove(attempt: Attempt) -> bool:
            existed = await attempt.exists(self.plans, key)
            attempt.delete(self.plans, key)
            return existed
        return await self._transact(key, remove)

    async def add(self, key: Key, amount: Number, initial: Number, ttl: Optional[Duration],
                  initial_ttl: Optional[Duration]) -> Number:
        async def increment(attempt: Attempt) -> Number:
            attempt.add(self.plans, key, amount, initial, ttl, initial_ttl)
            total, = await attempt.stored([(self.plans.name, P.bytes_of(key))])
            return int(total or 0) if isinstance(amount, int) and isinstance(initial, int) else float(total or 0)
        return await self._transact(key, increment)
