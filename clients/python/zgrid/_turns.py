"""turns: keeps the asyncio client's later calls on a map behind a bulk call that has not queued all of its requests yet.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
from collections import OrderedDict
from contextlib import asynccontextmanager
from typing import AsyncIterator, Counter, Optional

from . import errors as E
from ._requests import WAITS, Request


def map_of(request: Request) -> Optional[str]:
    """None stands for any map."""
    return None if request.record[0] in ("TRANSACT", "EXEC") else (request.record + ("",))[1] or ""


class Turns:
    def __init__(self) -> None:
        self.line: "OrderedDict[asyncio.Future[None], None]" = OrderedDict()  # The first one has its turn.
        self.maps: Counter[Optional[str]] = Counter()

    def blocks(self, request: Request) -> bool:
        if request.has_turn or request.unordered or request.kind >= WAITS:
            return False
        name = map_of(request)
        return name is None or name in self.maps or None in self.maps

    @asynccontextmanager
    async def take(self, name: Optional[str], timeout: Optional[float]) -> AsyncIterator[None]:
        turn: "asyncio.Future[None]" = asyncio.get_running_loop().create_future()
        self.line[turn] = None
        self.maps[name] += 1
        try:
            if len(self.line) > 1:
                await asyncio.wait([turn], timeout=timeout)
                if not turn.done():
                    raise E.Timeout("timed out behind an earlier call with many keys; nothing was changed", E.TIMEOUT)
            yield
        finally:
            del self.line[turn]
            self.maps[name] -= 1
            if not self.maps[name]:
                del self.maps[name]
            if self.line and not (first := next(iter(self.line))).done():
                first.set_result(None)
