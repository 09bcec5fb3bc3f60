"""multi_key_clients: Redis clients that use keys of several partitions with MSET, MGET and pipelines.

MSET stores one value in all keys of a register, and MGET must find the same value in all of them. A pipeline creates the keys of
a sequence one after another, and a reader that looks at them from last to first must not find a gap.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import contextlib
import itertools
import time
from collections.abc import Awaitable, Callable
from typing import Any

from client_group import ClientGroup
from operation import Operation
from redis_client import User

PARTS = 4
WRITE_PAUSE_SECONDS, READ_PAUSE_SECONDS = (0.1, 0.3), (0.01, 0.05)
SEQUENCE_SECONDS = 900  # Nobody reads a sequence for this long, and its TTL keeps a long run from growing.


def parts(name: str) -> list[str]:
    return [f"{name}/{number}" for number in range(PARTS)]


class MultiKeyClients(ClientGroup):
    kind = "multi-key"

    def __init__(self, seed: int, arguments: list[str], generation: Callable[[], int]) -> None:
        """`generation` changes before each fault, which keeps the writes in doubt on any register few."""
        super().__init__(seed)
        self.arguments, self.generation = arguments, generation
        self.numbers = itertools.count(1)
        self.sequence = f"pipeline-{generation()}-0"
        self.register_keys: set[str] = set()

    async def run(self) -> None:
        clients = [(self._mset, WRITE_PAUSE_SECONDS), (self._mget, READ_PAUSE_SECONDS), (self._mset, WRITE_PAUSE_SECONDS),
                   (self._write_sequence, WRITE_PAUSE_SECONDS), (self._read_sequence, READ_PAUSE_SECONDS)]
        await asyncio.gather(*(self._repeat(number, *client) for number, client in enumerate(clients)))

    async def _repeat(self, number: int, work: Callable[[User], Awaitable[None]], pause: tuple[float, float]) -> None:
        with contextlib.ExitStack() as stack:
            user = User(number, self.arguments)
            stack.callback(user.disconnect)
            while await self.pause(*pause):
                await work(user)

    def has_progressed_since(self, moment: int) -> bool:
        """Each kind of operation must succeed, or a server that refuses MSET would pass."""
        self.check_running()
        succeeded = {operation.op for operation in self.operations if operation.completed and operation.end > moment}
        return succeeded == {"txn_put", "txn_get", "step", "get_steps"}

    def _register(self) -> str:
        name = f"mset-{self.generation()}"
        self.register_keys.update(parts(name))
        return name

    async def _mset(self, user: User) -> None:
        name, value = self._register(), next(self.numbers)
        command = ["MSET", *(word for key in parts(name) for word in (key, str(value)))]
        with self.record(user.number, "txn_put", name, value) as operation:
            operation.status = (await asyncio.to_thread(user.send, [command]))[0][0]

    async def _mget(self, user: User) -> None:
        name = self._register()
        with self.record(user.number, "txn_get", name) as operation:
            operation.status, values = (await asyncio.to_thread(user.send, [["MGET", *parts(name)]]))[0]
            if operation.completed:
                operation.values = [int(value or 0) for value in values]

    async def _write_sequence(self, user: User) -> None:
        name = self.sequence = f"pipeline-{self.generation()}-{next(self.numbers)}"
        start = time.monotonic_ns()
        results = await asyncio.to_thread(user.send, [["SET", key, "1", "EX", str(SEQUENCE_SECONDS)] for key in parts(name)])
        end = time.monotonic_ns()
        self.operations += [Operation(f"{user.number} ({self.kind})", "step", name, step, status=status, start=start, end=end)
                            for step, (status, _) in enumerate(results, 1)]

    async def _read_sequence(self, user: User) -> None:
        name = self.sequence
        with self.record(user.number, "get_steps", name) as operation:
            results: list[tuple[str, Any]] = await asyncio.to_thread(user.send, [["GET", key] for key in reversed(parts(name))])
            operation.status = "ok" if all(status == "ok" for status, _ in results) else "nothing"
            if operation.completed:
                operation.values = [int(value or 0) for _, value in reversed(results)]
