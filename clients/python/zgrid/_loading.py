"""loading: get_or_load, which runs one loader for a missing key in the whole cluster.

Callers in one process share one load and its error, so only one of them queues for the lock on the server.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import inspect
from time import monotonic
from typing import Any, Callable, Dict, Optional, Tuple

from . import _plans as P
from . import errors as E
from ._durations import Duration, seconds_of
from ._locks import LockState, Waiter
from ._plans import GONE, Key, Plan, Plans
from ._runtime import REQUEST_MIN, TRANSIENT, Deadline, Load, Runtime
from .codecs import decode, encode

LOCK_PREFIX = b"zgrid.load:"
LEASE = 3.0  # Seconds until the next caller takes over from a process that has died
TIMEOUT = 60.0


def _arguments(loader: Callable[..., Any], key: Key) -> Tuple[Key, ...]:
    """A loader gets the key only if it requires an argument."""
    try:
        inspect.signature(loader).bind()
    except TypeError:
        return (key,)
    except ValueError:  # Some built-in functions have no signature.
        pass
    return ()


class _LoadLock(LockState):
    """Its requests end with the caller's deadline, even during an outage."""

    def __init__(self, deadline: Deadline, name: str, key: bytes) -> None:
        super().__init__(deadline.runtime, name, LOCK_PREFIX + key, LEASE, deadline.left(), True)
        self.deadline = deadline

    def attempt(self, waiter: Waiter) -> Plan[Optional[int]]:
        plan = super().attempt(waiter)
        if self.deadline.left() <= P.WAIT_MAX / 1000:
            plan[0][0].timeout = REQUEST_MIN  # It counts from the end of the wait.
        return plan

    async def unlock(self, token: int) -> None:
        await self.deadline.run(P.unlock(self.name, self.key, token))


def load_deadline(runtime: Runtime, timeout: Optional[Duration], map_timeout: Optional[float]) -> Deadline:
    return Deadline(runtime, map_timeout or TIMEOUT if timeout is None else seconds_of(timeout), map_timeout)


def _late(deadline: Deadline, key: Key) -> E.Timeout:
    return E.Timeout("another caller was still loading %r after %g s" % (key, deadline.seconds), E.TIMEOUT)


async def load(deadline: Deadline, plans: Plans, key: Key, loader: Callable[..., Any], ttl: Optional[Duration]) -> Any:
    """Called after a miss."""
    if not callable(loader):
        raise TypeError("the loader must be a function, not %s" % type(loader).__name__)
    runtime, options, name = deadline.runtime, plans.times(ttl), (plans.name, P.bytes_of(key))
    own, loads = Load(runtime.event()), runtime.loads
    while (running := loads.setdefault(name, own)) is not own:
        if not await runtime.wait(running.done, deadline.left()):
            raise _late(deadline, key)
        if running.error:
            raise running.error
        #  The loaded value is not passed on directly, because this caller may have arrived after a delete.
        value = await deadline.run(plans.get(key, GONE))
        if value is not GONE:
            return value
    try:
        return await _load_with_lock(deadline, plans, key, loader, options)
    except Exception as fault:
        if deadline.left() > 0 or not isinstance(fault, (E.Maybe, *TRANSIENT)):  # Otherwise the others may have more time.
            own.error = fault
        raise
    finally:
        del loads[name]
        own.done.set()


async def _load_with_lock(deadline: Deadline, plans: Plans, key: Key, loader: Callable[..., Any],
                          options: Dict[str, Any]) -> Any:
    raw_key = P.bytes_of(key)
    lock = _LoadLock(deadline, plans.name, raw_key)
    try:
        await lock.acquire()
    except (E.Locked, E.LockLost, E.Maybe) as fault:
        raise _late(deadline, key) from fault
    try:
        value, ticket = await deadline.run(plans.begin_load(raw_key))
        if value is not GONE:
            return value
        started = monotonic()
        data = encode(plans.codec, await deadline.runtime.call(loader, *_arguments(loader, key)))
        deadline.end += monotonic() - started  # A slow loader's result is still worth storing.
        if not await deadline.run(plans.fill(raw_key, data, ticket, options)):
            value = await deadline.run(plans.get(key, GONE))
        return decode(plans.codec, data) if value is GONE else value
    finally:
        with contextlib.suppress(E.Error):  # The lease will expire anyway.
            await lock.release()
