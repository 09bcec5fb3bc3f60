"""background: what kept entries and followed tables share, because both work without a caller that waits for them.

SPDX-License-Identifier: MPL-2.0
"""
import inspect
import os
from time import monotonic
from typing import Any, Callable, Optional

from . import errors as E
from ._durations import Duration, time_after
from ._failures import Failures, Kind, classify, log
from ._runtime import Runtime

ErrorCallback = Optional[Callable[[E.Error], object]]


class Background:
    def __init__(self, runtime: Runtime, what: str, **callbacks: Optional[Callable[..., object]]) -> None:
        for name, callback in callbacks.items():
            if callback is not None and not callable(callback):
                raise TypeError("%s must be callable, not %s" % (name, type(callback).__name__))
            if inspect.iscoroutinefunction(callback) and not runtime.is_async:
                raise TypeError("the blocking client cannot run the async function in %s; use zgrid.aio" % name)
        runtime.prepare()
        self.runtime, self.what, self.callbacks, self.process = runtime, what, callbacks, os.getpid()
        self.failures = Failures()
        self.closed = False
        self.changed = runtime.event()

    def is_closed(self) -> bool:
        """The work stays with the parent after a fork, so the child's copy counts as closed."""
        return self.closed or self.process != os.getpid()

    def check_open(self) -> None:
        if self.is_closed():
            raise E.Closed("%s %s" % (self.what, "is closed" if self.closed else "belongs to the parent process"))
        if self.failures.final:
            raise self.failures.final.with_traceback(None)

    def wake_waiters(self) -> None:
        changed, self.changed = self.changed, self.runtime.event()
        changed.set()

    async def wait_until(self, condition: Callable[[], bool], timeout: Optional[Duration]) -> bool:
        end = time_after(timeout)
        while True:
            changed = self.changed  # It is read before the condition, so that no change in between is missed.
            self.check_open()
            self.failures.check_wait()
            if condition():
                return True
            if not monotonic() < end:
                return False
            await self.runtime.wait(changed, end - monotonic())

    async def report(self, error: E.Error) -> None:
        """Outages bypass on_error, because programs may treat that callback as fatal."""
        if classify(error) is Kind.OUTAGE:
            log.warning("%s: %s", self.what, error)
        else:
            await self.notify("on_error", error)

    async def notify(self, name: str, argument: Any) -> None:
        """Calls one of the program's callbacks. An error without a callback is logged, so that it is never silent."""
        callback = self.callbacks[name]
        if callback is not None:
            await self.runtime.call_back(callback, argument, name, self.what)
        elif name == "on_error":
            log.warning("%s: %s", self.what, argument)
