"""tasks: the runtime of the asyncio client.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import inspect
import os
from contextlib import asynccontextmanager, suppress
from time import monotonic
from typing import Any, AsyncIterator, Callable, Coroutine, Optional, Set, TypeVar

from ._commits import transact_request
from ._core import Machine
from ._failures import log
from ._near import Near
from ._plans import Plan, first, ping
from ._requests import NEVER, READ, Request
from ._runtime import RETRY_PAUSE, Aborted, Runtime, StateCallback
from ._scheduler import Scheduler
from ._settings import Settings
from ._streams import Streams

T = TypeVar("T")
Tasks = Set["asyncio.Task[None]"]
EXIT_TIME = 1.0  # Seconds within which a program that cancels all tasks is expected to end its event loop


def _start(tasks: Tasks, coroutine: Coroutine[Any, Any, None], aborted: Aborted = None) -> None:
    """The event loop keeps only weak references to its tasks, so the set keeps this one alive."""
    def ended(task: "asyncio.Task[None]") -> None:
        tasks.discard(task)
        if aborted and (task.cancelled() or task.exception()):
            aborted()
    task = asyncio.create_task(coroutine)
    tasks.add(task)
    task.add_done_callback(ended)


class CheckedEvent(asyncio.Event):
    check: Callable[[], None]

    def is_set(self) -> bool:
        self.check()
        return super().is_set()


class LoopScheduler(Scheduler):
    """It runs in callbacks of the event loop, so it has no task that the program could cancel."""

    def __init__(self, runtime: "TaskRuntime", main: Machine) -> None:
        super().__init__(runtime, runtime.near, main)
        self.loop, settings = asyncio.get_running_loop(), runtime.settings
        self.streams = Streams(settings.endpoints, settings.timeout, self.attach, settings.safety)
        self.timer: Optional[asyncio.TimerHandle] = None
        self.is_woken = False

    def start(self) -> None:
        self.streams.use_running_loop()

    def is_current(self) -> bool:
        return self.streams.is_current()

    def wake(self) -> None:
        if not self.is_woken:
            self.is_woken = True
            with suppress(RuntimeError):  # The loop may be closed.
                self.loop.call_soon_threadsafe(self._run)

    def _run(self) -> None:
        self.is_woken = False
        if self.timer:
            self.timer.cancel()
        if self.is_over():
            return
        try:
            self.streams.submit(self.step())
        except BaseException as fault:
            self.wakes_at = monotonic() + RETRY_PAUSE
            self.recover(fault)
            if not isinstance(fault, Exception):
                raise
        finally:
            if self.wakes_at != NEVER:
                self.timer = self.loop.call_later(self.wakes_at - monotonic(), self._run)


class TaskRuntime(Runtime):
    scheduler: LoopScheduler
    is_async = True

    def __init__(self, settings: Settings, near: Near, on_state: StateCallback) -> None:
        super().__init__(settings.timeout, settings.cluster)
        self.settings, self.near, self.on_state = settings, near, on_state
        self.tasks: Tasks = set()
        self.callbacks: Tasks = set()  # Closing does not wait for these, because one of them may be the caller.
        self.streams = Streams(settings.endpoints, settings.timeout, self.attach, settings.safety)

    def attach(self, machine: Machine) -> None:
        self.near.watch(machine)
        self.tasks = set()
        super().attach(machine)
        self.scheduler = LoopScheduler(self, machine)

    def prepare(self) -> None:
        super().prepare()
        self.streams.use_running_loop()

    @asynccontextmanager
    async def reserve(self, name: str, key: bytes, timeout: float) -> AsyncIterator[bool]:
        reservation = transact_request([(name, key, 0)], [], READ)
        reservation.reserves, reservation.timeout = True, timeout
        try:
            await self.run(([reservation], first))
            yield True
        finally:
            self.streams.end_reservation(reservation)

    @asynccontextmanager
    async def hold_back(self, name: str) -> AsyncIterator[None]:
        self.prepare()
        async with self.streams.turns.take(name, None):
            yield

    async def shut_down(self) -> None:
        if self.streams.process in (0, os.getpid()):  # A forked child must not wake its parent's tasks.
            self.close()
        end = monotonic() + self.streams.timeout
        try:
            await self.streams.close(self.releases)
        except asyncio.CancelledError:
            end = 0.0
            raise
        finally:
            if self.streams.loop:
                await self.scheduler.streams.close(self.scheduler.last_requests, end - monotonic())
        if self.tasks and self.streams.is_current():
            await asyncio.wait(self.tasks)

    def report(self, state: str) -> None:
        if self.on_state:
            _start(self.callbacks, self.call_back(self.on_state, state, "on_state", "the client"))

    def check_connection(self) -> None:
        if self.on_state:
            self.post(ping()[0][0])

    async def run(self, plan: Plan[T]) -> T:
        return await self.streams.run(plan)

    def cancel(self, request: Request) -> None:
        self.streams.cancel(request)

    def post(self, request: Request) -> None:
        self.streams.post(request)

    async def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        result = function(*arguments)
        return await result if inspect.isawaitable(result) else result

    async def call_back(self, callback: Callable[..., Any], argument: Any, name: str, owner: str) -> None:
        try:
            result = callback(argument)
            if inspect.isawaitable(result):
                await result
        except (KeyboardInterrupt, SystemExit, GeneratorExit):  # These end the whole program.
            raise
        except BaseException as fault:
            if isinstance(fault, asyncio.CancelledError) and (task := asyncio.current_task()) and task.cancelling():
                raise
            log.exception("the %s callback of %s failed", name, owner)

    def unless_exiting(self, function: Callable[[], None]) -> None:
        asyncio.get_running_loop().call_later(EXIT_TIME, function)

    def checked_event(self, check: Callable[[], None]) -> asyncio.Event:
        event = CheckedEvent()
        event.check = check
        return event

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def event(self) -> asyncio.Event:
        return asyncio.Event()

    async def wait(self, event: asyncio.Event, seconds: float) -> bool:
        with suppress(TimeoutError):
            async with asyncio.timeout(None if seconds == NEVER else seconds):
                await event.wait()
        return event.is_set()

    def spawn(self, coroutine: Coroutine[Any, Any, None], aborted: Aborted = None) -> None:
        _start(self.tasks, coroutine, aborted)

    def spawn_callbacks(self, coroutine: Coroutine[Any, Any, None], aborted: Aborted = None) -> None:
        _start(self.callbacks, coroutine, aborted)

    def caller(self) -> Optional["asyncio.Task[Any]"]:
        try:
            return asyncio.current_task()
        except RuntimeError:  # This thread has no event loop.
            return None

    def has_ended(self, caller: "asyncio.Task[Any]") -> bool:
        return caller.done()
