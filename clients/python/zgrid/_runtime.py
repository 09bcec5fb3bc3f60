"""runtime: lets the blocking client and the asyncio client share logic that takes several requests.

That logic is written once, as coroutines that await nothing but a Runtime. The methods of the blocking runtime block
instead of suspending, so `complete` can run such a coroutine without an event loop.

SPDX-License-Identifier: MPL-2.0
"""
from abc import ABC, abstractmethod
from contextlib import asynccontextmanager
from time import monotonic
from typing import TYPE_CHECKING, Any, AsyncIterator, Callable, Coroutine, Dict, List, Optional, Protocol, Set, Tuple, TypeVar

from . import errors as E
from ._core import Machine
from ._fences import AnyFence, Fence
from ._identity import Identity
from ._plans import Plan, with_timeout
from ._requests import Request

if TYPE_CHECKING:
    from ._leases import Lease, Receipt
    from ._scheduler import Scheduler

T = TypeVar("T")
TRANSIENT = (E.Timeout, E.Unavailable)  # The request was not executed, and a later attempt may succeed.
RETRY_PAUSE = 0.1                       # Seconds between two such attempts
OVERRUN = 1.0                           # Seconds by which a wait may exceed its timeout while the server's reply is due
REQUEST_MIN = 0.5                       # Seconds that a request gets even if its call's time is almost up
NO_FENCE: Any = object()                # The default of `fence`, which differs from the None of a lock that is not held
StateCallback = Optional[Callable[[str], object]]
Aborted = Optional[Callable[[], None]]


class Event(Protocol):
    """A threading.Event or an asyncio.Event."""

    def set(self) -> None: ...

    def is_set(self) -> bool: ...


class Load:
    """A running get_or_load, which other callers in this process wait for."""

    def __init__(self, done: Event) -> None:
        self.done = done
        self.error: Optional[Exception] = None


class Runtime(ABC):
    scheduler: "Scheduler"  # A subclass creates it in `attach`.
    is_async = False

    def __init__(self, timeout: float, cluster: Optional[str]) -> None:
        self.timeout, self.identity = timeout, Identity(cluster)
        self.state = "disconnected"
        self.on_close: Set[Callable[[], None]] = set()
        self.loads: Dict[Tuple[str, bytes], Load] = {}  # The keys that get_or_load is loading in this process
        self.holds: Dict[object, Callable[[], List[Request]]] = {}  # How to release each renewing lock or job
        self.leases: Dict["Receipt", "Lease"] = {}  # The jobs that are being renewed
        self.closing = False
        self.gave_empty_token = False

    def attach(self, machine: Machine) -> None:
        """Called for each new state machine: at first use, after a fork, and in a new event loop."""
        self.on_close, self.loads, self.holds, self.leases = set(), {}, {}, {}
        self._set_state("disconnected")
        machine.identity = self.identity
        machine.on_connected = lambda connected: self._set_state("connected" if connected else "disconnected")

    def prepare(self) -> None:
        """Call it before starting background work that registers itself here, because `attach` would forget that."""
        if self.closing:
            raise E.Closed("the client is closed")

    def token(self, fence: Optional[int]) -> Optional[int]:
        """Checks the `fence` argument of a call that accepts only a token."""
        if fence is NO_FENCE:
            return None
        checked = self.fence(fence)
        if isinstance(checked, Fence):
            raise TypeError("this call does not accept a Fence; use a transaction, as in grid.transact(function, fence=fence)")
        return checked

    def fence(self, token: AnyFence) -> AnyFence:
        """Checks a `fence` argument. None means no fence, unless it may have come from a lock that is not held."""
        if token is NO_FENCE:
            return None
        if not isinstance(token, (Fence, int, type(None))):
            raise TypeError("fence must be a Fence or a token, not %s" % type(token).__name__)
        if token is None and self.gave_empty_token:
            raise E.LockLost("the fence is None, which is the token of a lock that is not held; acquire the lock, or omit "
                             "the argument if no fence is meant")
        return token

    @asynccontextmanager
    async def reserve(self, name: str, key: bytes, timeout: float) -> AsyncIterator[bool]:
        """Waits for the client's earlier requests for a key, and holds later ones back until the block ends. Yields whether
        the key was reserved. The blocking client reserves nothing, because the calls of different threads have no order."""
        yield False

    @asynccontextmanager
    async def hold_back(self, name: str) -> AsyncIterator[None]:
        """Holds the client's later calls on a map back until the block ends. Only the asyncio client needs that."""
        yield

    def releases(self) -> List[Request]:
        """The requests that release all renewing locks, leaderships and the jobs being worked on."""
        return [request for release in list(self.holds.values()) for request in release()]

    def close(self) -> None:
        self.closing = True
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
    def check_connection(self) -> None:
        """Brings the state for on_state up to date, which the program's connections do not notice while they are unused."""

    @abstractmethod
    async def run(self, plan: Plan[T]) -> T: ...

    @abstractmethod
    def cancel(self, request: Request) -> None:
        """Ends the wait of a LOCK, CHANGES or WAIT request. Any thread may call it."""

    @abstractmethod
    def post(self, request: Request) -> None:
        """Sends a request if it can, and ignores the outcome. Any thread, signal handler or finalizer may call it."""

    @abstractmethod
    async def call(self, function: Callable[..., Any], *arguments: Any) -> Any:
        """Calls a function of the program."""

    @abstractmethod
    async def call_back(self, callback: Callable[..., Any], argument: Any, name: str, owner: str) -> None:
        """Calls a callback of the program, and logs whatever it raises."""

    def unless_exiting(self, function: Callable[[], None]) -> None:
        """Calls a function, unless the event loop is about to end."""
        function()

    @abstractmethod
    def checked_event(self, check: Callable[[], None]) -> Event:
        """An event that calls `check` before it is read."""

    @abstractmethod
    async def sleep(self, seconds: float) -> None: ...

    @abstractmethod
    def event(self) -> Event: ...

    @abstractmethod
    async def wait(self, event: Any, seconds: float) -> bool:
        """Returns whether the event was set in time."""

    @abstractmethod
    def spawn(self, coroutine: Coroutine[Any, Any, None], aborted: Aborted = None) -> None:
        """Runs a coroutine in the background. It must end soon after the client is closed. `aborted` is called if it
        raises or is cancelled."""

    def spawn_callbacks(self, coroutine: Coroutine[Any, Any, None], aborted: Aborted = None) -> None:
        """Like spawn, but closing does not wait for it, because it calls the program, which may close the client."""
        self.spawn(coroutine, aborted)

    @abstractmethod
    def caller(self) -> Any:
        """The running thread or task."""

    @abstractmethod
    def has_ended(self, caller: Any) -> bool: ...


class Deadline:
    """The time limit of a call that takes several requests."""

    def __init__(self, runtime: Runtime, seconds: float, per_request: Optional[float] = None) -> None:
        self.runtime, self.seconds, self.per_request = runtime, seconds, per_request or runtime.timeout
        self.end = monotonic() + seconds

    def left(self) -> float:
        return self.end - monotonic()

    def request_timeout(self) -> Optional[float]:
        """The timeout for the next request, or None if it is the client's."""
        seconds = min(self.per_request, max(self.left(), REQUEST_MIN))
        return None if seconds == self.runtime.timeout else seconds

    async def run(self, plan: Plan[T]) -> T:
        return await self.runtime.run(with_timeout(plan, self.request_timeout()))


def complete(coroutine: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends, and returns its result."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: T = end.value
        return result
    raise AssertionError("a coroutine of the blocking client was suspended")
