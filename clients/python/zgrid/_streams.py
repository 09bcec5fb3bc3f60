"""streams: executes plans for tasks of an event loop. What one turn of the loop asks goes into one message.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import os
from typing import Any, Awaitable, Callable, List, Optional, Sequence, Set, TypeVar

from . import errors as E
from ._core import CONNECT_MIN, RELEASE_TIME, Machine
from ._network import Resolver, describe, dial, discard
from ._ordering import ReadGate, Runs
from ._plans import Plan
from ._requests import NEVER, Call, Link, Request
from ._safety import Safety
from ._turns import Turns, map_of
from ._url import address
from ._wire import Cause

T = TypeVar("T")
BLOCKED = 0.02  # Seconds of delay that show that the program has blocked the loop
DRAIN_CHECK = 0.002  # Seconds between two checks whether a closing client has finished its requests


class Wire(asyncio.Protocol):
    """The connection of a link."""

    def __init__(self, streams: "Streams", link: Link) -> None:
        self.streams, self.link = streams, link
        self.transport: Any = None
        self.task: Optional["asyncio.Task[None]"] = None

    async def dial(self) -> None:
        try:
            await self.streams.connect(self.link.endpoint, self._open)
        except (OSError, ValueError) as fault:
            self.ended(describe(fault, self.link.frames.open))

    async def _open(self, **options: Any) -> None:
        self.link.reached = True
        await self.streams.loop.create_connection(lambda: self, **options)

    def close(self) -> None:
        self.link.transport = None
        if self.transport:
            self.transport.abort()
        elif self.task:
            self.task.cancel()

    def ended(self, why: Cause) -> None:
        if self.link.transport is self:
            self.link.transport = None
            self.streams.machine.closed(self.link, why, self.streams.loop.time())
            self.streams.act()

    def connection_made(self, transport: Any) -> None:
        self.transport = transport
        if self.link.transport is self:
            self.send()
        else:
            transport.abort()

    def send(self) -> None:
        out, self.link.out = self.link.out, []
        self.transport.write(out[0] if len(out) == 1 else b"".join(out))

    def data_received(self, data: bytes) -> None:
        if self.link.transport is self:
            self.streams.machine.receive(self.link, data, self.streams.loop.time())
            self.streams.act()

    def connection_lost(self, exc: Optional[Exception]) -> None:
        self.ended(describe(exc, self.link.frames.open) if exc else Cause("connection closed by the server"))


class Streams:
    def __init__(self, endpoints: Sequence[str], timeout: float, greet: Callable[[Machine], None],
                 safety: Safety = Safety()) -> None:
        self.endpoints, self.timeout, self.greet, self.safety = endpoints, timeout, greet, safety
        self.closing = False  # New calls are rejected.
        self.closed = False   # The connections are gone.
        self.loop: Any = None
        self.process = 0

    def _begin(self, loop: asyncio.AbstractEventLoop) -> None:
        """The first use in a loop. What another loop has left, or the process before a fork, is left alone."""
        if self.loop and self.loop.is_running() and self.process == os.getpid():
            raise RuntimeError("the client is in use by another event loop")
        self.loop, self.process = loop, os.getpid()
        self.machine = Machine(self.endpoints, self.timeout, self.safety)
        self.machine.runs, self.machine.read_gate = Runs(self.machine.open), ReadGate()
        self.greet(self.machine)
        self.resolver = Resolver()
        self.turns = Turns()
        self.fresh: List[Call] = []  # Asked since the last flush
        self.timer: Optional[asyncio.TimerHandle] = None
        self.timer_at = NEVER
        self.dialing: Set[Any] = set()

    def use_running_loop(self) -> None:
        loop = asyncio.get_running_loop()
        if loop is not self.loop:
            self._begin(loop)

    async def run(self, plan: Plan[T]) -> T:
        """Executes a plan and returns its result."""
        requests, result = plan
        if self.closing and (self.closed or not (requests and requests[0].has_turn)):
            raise E.Closed("the client is closed")
        loop = asyncio.get_running_loop()
        if loop is not self.loop:
            self._begin(loop)
        if requests:
            if self.turns.line and self.turns.blocks(requests[0]):
                await self._wait_for_turn(requests[0])
            call = Call(requests, loop.create_future())
            now = loop.time()
            self.machine.ask(call, now)
            if not self.fresh:
                loop.call_soon(self._flush, now)
            self.fresh.append(call)
            try:
                await call.waiter
                if self.closing and requests[0].ends_on_close:
                    raise E.Closed("the client was closed during the request")
            except (asyncio.CancelledError, E.Closed):
                if requests[0].acquires and requests[0].status == E.OK and not self.closed:
                    self.machine.give_back(requests[0], loop.time())
                    self.act()
                raise
            finally:
                if call.left and not self.closed:
                    self.machine.abandon(call, loop.time())
                    self.act()
        return result(requests)

    async def _wait_for_turn(self, request: Request) -> None:
        timeout, began = request.timeout or self.timeout, self.loop.time()
        async with self.turns.take(map_of(request), min(timeout, request.limit - began)):
            if self.closed or request.cancelled:
                raise E.Closed("the client or queue was closed during the request")
        request.timeout = max(BLOCKED, began + timeout - self.loop.time())

    def submit(self, calls: List[Call]) -> None:
        """Sends calls that no task waits for."""
        for call in calls:
            self.machine.ask(call, self.loop.time())
        self.act()

    def cancel(self, request: Request) -> None:
        """Ends the wait of a LOCK, TAKE, CHANGES or WAIT. Other threads may call it."""
        def abandon() -> None:
            if request.call and not self.closed:
                self.machine.abandon(request.call, self.loop.time())
                self.act()
        request.cancelled = True
        if self.loop and not self.loop.is_closed():
            self.loop.call_soon_threadsafe(abandon)

    def end_reservation(self, reservation: Request) -> None:
        """Ignores a reservation that was never granted, or that an earlier event loop has left behind."""
        if reservation.status == E.OK and reservation.call and reservation.call.waiter.get_loop() is self.loop \
                and not self.closed and not self.loop.is_closed():
            self.machine.end_reservation(reservation, self.loop.time())
            self.act()

    def post(self, request: Request) -> None:
        """Sends a request that nobody waits for. It uses no task, which could outlive the event loop."""
        def ask() -> None:
            if not self.closing:
                self.submit([Call([request])])
        if self.loop and not self.loop.is_closed():
            self.loop.call_soon_threadsafe(ask)

    async def connect(self, endpoint: str, opener: Callable[..., Awaitable[T]]) -> T:
        """Connects, and passes the socket to a function like asyncio.open_connection."""
        host, port = address(endpoint)
        context = self.safety.context
        dialing = dial(self.resolver, host, port, max(self.timeout, CONNECT_MIN))
        try:
            sock = await asyncio.wrap_future(dialing)
        except BaseException:
            discard(dialing)
            raise
        return await opener(sock=sock, ssl=context, server_hostname=host if context else None)

    def _flush(self, asked_at: float) -> None:
        fresh, self.fresh = self.fresh, []
        now = self.loop.time()
        if now - asked_at > BLOCKED:  # The timeout starts when a request can be sent.
            for call in filter(lambda one: one.left, fresh):
                call.deadline = max(call.deadline, now + (call.requests[0].timeout or self.timeout))
        self.act()

    def _tick(self, due: float) -> None:
        now = self.loop.time()
        if now - due > BLOCKED:
            #  Replies may be waiting. The loop reads its sockets before it runs the next timer.
            self.timer, self.timer_at = self.loop.call_at(now, self._judge, now), now
        else:
            self._judge(now)

    def _judge(self, now: float) -> None:
        self.timer, self.timer_at = None, NEVER
        self.machine.tick(now)
        self.act()

    def act(self) -> None:
        """Does what the machine wants."""
        machine, loop = self.machine, self.loop
        while machine.busy or machine.sends or machine.closes or machine.connects:
            machine.flush(loop.time())
            closes, machine.closes = machine.closes, []
            for link in closes:
                if link.transport:
                    link.transport.close()
            connects, machine.connects = machine.connects, []
            for link in connects:
                wire = link.transport = Wire(self, link)
                task = wire.task = loop.create_task(wire.dial())
                self.dialing.add(task)
                task.add_done_callback(self.dialing.discard)
            sends, machine.sends = machine.sends, []
            for link in sends:
                if link.transport and link.transport.transport and link.out:
                    link.transport.send()
        if machine.finished:
            for call in machine.finished:
                if call.waiter and not call.waiter.done():
                    call.waiter.set_result(None)
            machine.finished.clear()
        due = machine.next_at()
        if due < self.timer_at and not self.closed:
            if self.timer:
                self.timer.cancel()
            self.timer, self.timer_at = loop.call_at(due, self._tick, due), due

    def is_current(self) -> bool:
        """Whether the connections belong to this process and event loop."""
        return self.process == os.getpid() and self.loop is asyncio.get_running_loop()

    async def close(self, releases: Callable[[], List[Request]], timeout: float = NEVER) -> None:
        """Gives pending requests the timeout to finish, and then sends `releases()`."""
        was_closing, self.closing = self.closing, True
        if not self.is_current():
            self.closed = True
        elif was_closing:
            while not self.closed:
                await asyncio.sleep(DRAIN_CHECK)
        else:
            end = self.loop.time() + min(timeout, self.timeout)
            try:
                self.machine.wind_down(self.loop.time())
                await self._drain(end)
                if requests := releases():
                    self.machine.ask(Call(requests), self.loop.time())
                    await self._drain(max(end, self.loop.time() + RELEASE_TIME))
                self.machine.end_sessions()
                self.act()
            finally:
                await self._disconnect()

    async def _drain(self, end: float) -> None:
        self.act()
        await asyncio.sleep(0)  # A task whose lock or job has just arrived gives it back.
        while (self.turns.line or not self.machine.is_idle()) and self.loop.time() < end:
            await asyncio.sleep(DRAIN_CHECK)

    async def _disconnect(self) -> None:
        self.closed = True
        if self.timer:
            self.timer.cancel()
        tasks: List[Any] = list(self.dialing)
        for link in set(self.machine.links.values()) | set(self.machine.closes):
            if link.transport:
                link.transport.close()
        for request in self.machine.unfinished():
            if request.call and request.call.waiter and not request.call.waiter.done():
                request.call.waiter.set_exception(E.Closed("the client was closed during the request"))
        await asyncio.gather(*tasks, return_exceptions=True)
        await asyncio.sleep(0)  # Transports close their sockets with the next turn
