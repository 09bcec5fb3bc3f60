"""pinned_clients: one client for each member, which stays with that member whatever happens to it.

A client library leaves a faulty member quickly, and so it rarely sees what that member gets wrong. These clients speak the wire
protocol directly, and a request without a reply does not hold up the next one.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import contextlib
import itertools
from collections.abc import Callable
from typing import Any

import zmq.asyncio

from client_group import CLIENT_TIMEOUT_SECONDS, ClientGroup
from cluster import check, zgp
from operation import Operation

FAULT_PAUSE_SECONDS, NORMAL_PAUSE_SECONDS = (0.02, 0.04), (0.1, 0.3)  # Between reads
REPLY_SECONDS = 0.5
RETRY_PAUSE_SECONDS = 0.1
FAILOVER_SECONDS = 2.5
COUNTERS = 32
NOT_EXECUTED = (zgp.BUSY, zgp.TIMEOUT, zgp.TRYAGAIN, zgp.UNAVAILABLE)


class Connection:
    """ZeroMQ reconnects it after the member has restarted."""

    def __init__(self, context: zmq.asyncio.Context, endpoint: str) -> None:
        self.socket = context.socket(zmq.DEALER)
        self.socket.connect(endpoint)
        self.waiting: dict[int, asyncio.Future[Any]] = {}

    async def receive(self) -> None:
        while True:
            for reply in map(zgp.reply_of, zgp.records_of(await self.socket.recv())):
                if reply.id in self.waiting and not self.waiting[reply.id].done():
                    self.waiting[reply.id].set_result(reply)

    async def ask(self, number: int, *request: object) -> Any:
        """Returns the reply, or None if it does not arrive in time."""
        self.waiting[number] = asyncio.get_running_loop().create_future()
        try:
            with contextlib.suppress(asyncio.TimeoutError):
                await asyncio.wait_for(self.socket.send(zgp.body([number, *request])), REPLY_SECONDS)
                return await asyncio.wait_for(self.waiting[number], REPLY_SECONDS)
            return None
        finally:
            del self.waiting[number]


def set_outcome(operation: Operation, reply: Any) -> None:
    if reply is None or reply.status == zgp.MAYBE:
        return
    if reply.status in NOT_EXECUTED:
        operation.status = "nothing"
        return
    check(reply.status in (zgp.OK, zgp.NOTFOUND), f"unexpected reply to {operation.op} {operation.key}: {reply}")
    operation.status = "ok" if reply.status == zgp.OK else "notfound"
    if operation.status == "ok" and operation.op != "put":
        operation.result = int(reply.value)


class PinnedClients(ClientGroup):
    kind = "pinned"

    def __init__(self, seed: int, round_number: int, endpoints: dict[str, str], shared_keys: Callable[[], list[str]]) -> None:
        super().__init__(seed)
        self.endpoints, self.shared_keys = endpoints, shared_keys
        self.counters = [f"counter-{round_number}-{number}" for number in range(COUNTERS)]
        self.connections: dict[str, Connection] = {}
        self.numbers = itertools.count(1)
        self.session = b""
        self.retried_writes = 0
        self.read_pause = NORMAL_PAUSE_SECONDS

    async def run(self) -> None:
        context = zmq.asyncio.Context()
        self.connections = {member: Connection(context, endpoint) for member, endpoint in self.endpoints.items()}
        receivers = asyncio.gather(*(connection.receive() for connection in self.connections.values()))
        try:
            while not self.session and await self.pause(0, RETRY_PAUSE_SECONDS):
                hello = await self.dice.choice(list(self.connections.values())).ask(next(self.numbers), "HELLO")
                self.session = hello.value.get("session") if hello and hello.status == zgp.OK else b""
            while not receivers.done() and await self.pause(*self.read_pause):
                key = self.dice.choice(self.shared_keys())
                for member in self.connections:
                    self.spawn(self._read(member, key))
            await asyncio.sleep(0)  # This lets the last reads start.
            await asyncio.gather(*(self.tasks - {asyncio.current_task()}))
        finally:
            receivers.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await receivers
            context.destroy(linger=0)

    async def _read(self, member: str, key: str) -> None:
        with self.record(member, "get", key) as operation:
            set_outcome(operation, await self.connections[member].ask(next(self.numbers), "GET", "default", key))

    def before_fault(self, member: str) -> None:
        """Sends increments to the member, so that the fault loses their replies. A retry must not count them twice."""
        self.read_pause = FAULT_PAUSE_SECONDS
        for key in self.counters:
            self.spawn(self._increment(member, key))

    async def _increment(self, first: str, key: str) -> None:
        number, others = next(self.numbers), [member for member in self.connections if member != first]
        deadline = self.loop.time() + CLIENT_TIMEOUT_SECONDS
        with self.record(key, "incr", key, 1) as operation:
            for attempt, member in enumerate(itertools.chain([first], itertools.cycle(others))):
                reply = await self.connections[member].ask(number, "INCR", "default", key, 1, {"session": self.session})
                if reply and reply.status not in (zgp.MAYBE, *NOT_EXECUTED):
                    set_outcome(operation, reply)
                    self.retried_writes += attempt > 0
                    return
                if self.loop.time() > deadline:
                    return
                await asyncio.sleep(RETRY_PAUSE_SECONDS)

    def during_fault(self, member: str) -> None:
        """Writes to the member, which cannot replicate now, and reads from it. Such a write must be neither acknowledged nor
        visible if a failover discards it. The other half of the keys are overwritten elsewhere, so that the member's
        values become stale."""
        keys, others = self.shared_keys(), [name for name in self.endpoints if name != member]
        for key in keys[::2]:
            self.spawn(self._write(member, key))
            self.spawn(self._read_after_write(member, key))
        for key in keys[1::2]:
            self.spawn(self._write_after_failover(self.dice.choice(others), member, key))

    async def _write_after_failover(self, member: str, faulty: str, key: str) -> None:
        await asyncio.sleep(FAILOVER_SECONDS)
        await self._write(member, key)
        await self._read(faulty, key)

    def after_fault(self) -> None:
        self.read_pause = NORMAL_PAUSE_SECONDS

    async def _write(self, member: str, key: str) -> None:
        with self.record(member, "put", key, self.dice.randrange(10 ** 6)) as operation:
            set_outcome(operation, await self.connections[member].ask(next(self.numbers), "PUT", "default", key,
                                                                      b"%d" % operation.value))

    async def _read_after_write(self, member: str, key: str) -> None:
        #  In one batch with the write, the read would wait for the write's reply.
        await asyncio.sleep(FAULT_PAUSE_SECONDS[1])
        await self._read(member, key)
