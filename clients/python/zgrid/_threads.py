"""threads: the runtime of the blocking client.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import queue
import threading
import time
from typing import Any, Callable, Coroutine, Optional, TypeVar

from . import _plans as P
from . import errors as E
from ._core import Machine
from ._failures import log
from ._near import Near
from ._plans import Plan
from ._requests import Request
from ._runtime import RETRY_PAUSE, Aborted, Runtime, StateCallback, complete
from ._scheduler import Scheduler
from ._settings import Settings
from ._sockets import Sockets

T = TypeVar("T")
IDLE_CHECK = 0.1  # Seconds between two looks at the connections of a client that has a state callback


class CheckedEvent(threading.Event):
    check: Callable[[], None]

    def is_set(self) -> bool:
        self.check()
        return super().is_set()

    def wait(self, timeout: Optional[float] = None) -> bool:
        return self.is_set() or super().wait(timeout) or self.is_set()


class ThreadScheduler(Scheduler):
    """One thread is the timer and serves the connections, so a renewal never needs a new thread."""

    def __init__(self, runtime: "ThreadRuntime", main: Machine) -> None:
        super().__init__(runtime, runtime.near, main)
        self.settings = runtime.settings
        self.sockets: Optional[Sockets] = None
        self.starting = threading.RLock()  # A second caller must not rely on a start that then fails.
        self.running = threading.Lock()    # Held while the thread exists
        self.thread = 0
        self.is_woken = False

    def start(self) -> None:
        with self.starting:
            if not self.sockets:
                self.sockets = Sockets(self.settings.endpoints, self.settings.timeout, self.attach, self.settings.safety)
                self.sockets.may_block = False
            if self.running.acquire(False):
                try:
                    threading.Thread(target=self._run, args=(self.sockets,), name="zgrid renewals", daemon=True).start()
                except (RuntimeError, MemoryError):
                    self.running.release()
                    raise

    def wake(self) -> None:
        self.is_woken = True
        if self.sockets and threading.get_ident() != self.thread:
            self.sockets.ring()

    def _run(self, sockets: Sockets) -> None:
        self.thread = threading.get_ident()
        while not self.is_over():
            if not self.has_work():
                self.running.release()
                if not (self.has_work() and self.running.acquire(False)):  # Another thread may have just added work.
                    return
                self.thread = threading.get_ident()
            try:
                self.is_woken = False
                sockets.serve(self.step(), lambda: self.wakes_at if self.has_work() and not self.is_woken else 0.0)
            except Exception as fault:
                with contextlib.suppress(MemoryError):
                    self.recover(fault)
                time.sleep(min(RETRY_PAUSE, max(0.0, self.wakes_at - time.monotonic())))


class ThreadRuntime(Runtime):
    scheduler: ThreadScheduler

    def __init__(self, settings: Settings, near: Near, on_state: StateCallback) -> None:
        super().__init__(settings.timeout, settings.cluster)
        self.settings, self.near, self.on_state = settings, near, on_state
        self.must_probe = False
        self.states: "queue.SimpleQueue[str]" = queue.SimpleQueue()
        self.sockets = Sockets(settings.endpoints, settings.timeout, self.attach, settings.safety)

    def attach(self, machine: Machine) -> None:
        self.near.watch(machine)
        self.states = queue.SimpleQueue()
        super().attach(machine)
        self.scheduler = ThreadScheduler(self, machine)
        if self.on_state:
            threading.Thread(target=self._monitor, args=(self.on_state,), name="zgrid state", daemon=True).start()

    def shut_down(self) -> None:
        end, was_closed = time.monotonic() + self.sockets.timeout, self.sockets.closed
        self.close()
        try:
            self.sockets.close(self.releases)
        finally:
            if self.scheduler.sockets and not was_closed:
                self.scheduler.sockets.close(self.scheduler.last_requests, end - time.monotonic())

    def check_connection(self) -> None:
        self.must_probe = True

    def report(self, state: str) -> None:
        if self.on_state:
            self.states.put(state)

    def _monitor(self, callback: Callable[[str], object]) -> None:
        """Calls the state callback. In between it serves the connections, which otherwise move only during calls."""
        state = ""
        while state != "closed":
            try:
                state = self.states.get(timeout=IDLE_CHECK)
            except queue.Empty:
                if state == "connected" and not self.must_probe:
                    self.sockets.glance()
                elif state or self.must_probe:
                    self.must_probe = False
                    with contextlib.suppress(E.Error):
                        self.sockets.run(P.ping())
                continue
            complete(self.call_back(callback, state, "on_state", "the client"))

    async def run(self, plan: Plan[T]) -> T:
        return self.sockets.run(plan)

    def cancel(self, request: Request) -> None:
        self.sockets.cancel(request)

    def post(self, request: Request) -> None:
        self.sockets.post(request)

    async def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        result = function(*arguments)
        if isinstance(result, Coroutine):
            result.close()
            raise TypeError("the blocking client cannot run an async function; use zgrid.aio")
        return result

    async def call_back(self, callback: Callable[..., Any], argument: Any, name: str, owner: str) -> None:
        try:
            await self.call(callback, argument)
        except BaseException:  # Even SystemExit would only end this thread.
            log.exception("the %s callback of %s failed", name, owner)

    def checked_event(self, check: Callable[[], None]) -> threading.Event:
        event = CheckedEvent()
        event.check = check
        return event

    async def sleep(self, seconds: float) -> None:
        time.sleep(max(seconds, 0.0))

    def event(self) -> threading.Event:
        return threading.Event()

    async def wait(self, event: threading.Event, seconds: float) -> bool:
        return event.wait(min(max(seconds, 0.0), threading.TIMEOUT_MAX))

    def spawn(self, coroutine: Coroutine[Any, Any, None], aborted: Aborted = None) -> None:
        def run() -> None:
            try:
                complete(coroutine)
            except BaseException:
                if aborted:
                    aborted()
                raise
        try:
            threading.Thread(target=run, name="zgrid background", daemon=True).start()
        except (RuntimeError, MemoryError):
            coroutine.close()
            raise

    def caller(self) -> threading.Thread:
        return threading.current_thread()

    def has_ended(self, caller: threading.Thread) -> bool:
        return not caller.is_alive()
