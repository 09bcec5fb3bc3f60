"""runtime: lets the blocking client and the asyncio client share logic that takes several requests.

That logic is written once, as coroutines that await nothing but a Runtime. The methods of the blocking runtime block
instead of suspending, so `complete` can run such a coroutine without an event loop.

SPDX-License-Identifier: MPL-2.0
"""
from abc import ABC, abstractmethod
from typing import Any, Callable, Coroutine, Dict, Optional, Protocol, Set, Tuple, TypeVar

from . import errors as E
from ._core import Machine, Request
from ._plans import Plan

T = TypeVar("T")
TRANSIENT = (E.Timeout, E.Unavailable)  # The request was not executed, and a later attempt may succeed.
RETRY_PAUSE = 0.1                       # Seconds between two such attempts
OVERRUN = 1.0                           # Seconds by which a wait may exceed its timeout while the server's reply is due
StateCallback = Optional[Callable[[str], object]]


class Event(Protocol):
    """A threading.Event or an asyncio.Event."""

    def set(self) -> None: ...

    def is_set(self) -> bool: ...


class Runtime(ABC):
    def __init__(self, timeout: float) -> None:
        self.timeout = timeout
        self.state = "disconnected"
        self.on_close: Set[Callable[[], None]] = set()
        self.loads: Dict[Tuple[str, bytes], Event] = {}  # The keys that get_or_load is loading in this process

    def attach(self, machine: Machine) -> None:
        """Called for each new state machine: at first use, after a fork, and in a new event loop."""
        self.on_close, self.loads = set(), {}
        self._set_state("disconnected")
        machine.on_connected = lambda connected: self._set_state("connected" if connected else "disconnected")

    def close(self) -> None:
        for callback in list(self.on_close):
            callback()
        self._set_state("closed")

    def _set_state(self, state: str) -> None:
        if self.state not in (state, "closed"):
            self.state = state
            self.report(state)

    @abstractmethod
    def report(self, state: str) -> None:
        """Passes a new connection state to the program later, because the state machine is running now."""

    @abstractmethod
    async def run(self, plan: Plan[T]) -> T: ...

    @abstractmethod
    def cancel(self, request: Request) -> None:
        """Ends the wait of a LOCK, CHANGES or WAIT request. Any thread may call it."""

    @abstractmethod
    async def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        """Calls a function of the program."""

    @abstractmethod
    async def sleep(self, seconds: float) -> None: ...

    @abstractmethod
    def event(self) -> Event: ...

    @abstractmethod
    async def wait(self, event: Any, seconds: float) -> bool:
        """Returns whether the event was set in time."""

    @abstractmethod
    def spawn(self, coroutine: Coroutine[Any, Any, None]) -> None:
        """Runs a coroutine in the background. It must end soon after the client is closed."""

    @abstractmethod
    def caller(self) -> Any:
        """The running thread or task."""

    @abstractmethod
    def has_ended(self, caller: Any) -> bool: ...


def complete(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends, and returns its result."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("a coroutine of the blocking client was suspended")
