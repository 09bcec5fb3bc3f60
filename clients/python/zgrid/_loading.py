"""loading: get_or_load, which runs one loader for a missing key in the whole cluster.

Callers in one process wait for each other first, so that only one of them queues for the lock on the server.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import inspect
from time import monotonic
from typing import Any, Awaitable, Callable, Optional, Tuple

from . import _plans as P
from . import errors as E
from ._locks import LockState
from ._plans import GONE, Key, Plan, Plans
from ._runtime import Runtime

LOCK_PREFIX = b"zgrid.load:"
LEASE = 3.0  # Seconds until the next caller takes over from a process that has died


def _arguments(loader: Callable[..., Any], key: Key) -> Tuple[Key, ...]:
    """A loader gets the key only if it requires an argument."""
    try:
        inspect.signature(loader).bind()
    except TypeError:
        return (key,)
    except ValueError:  # Some built-in functions have no signature.
        pass
    return ()


async def load(runtime: Runtime, run: Callable[[Plan[Any]], Awaitable[Any]], plans: Plans, key: Key,
               loader: Callable[..., Any], ttl: Optional[float], timeout: float) -> Any:
    """Called after a miss. `run` executes a plan with the map's timeout."""
    if not callable(loader):
        raise TypeError("the loader must be a function, not %s" % type(loader).__name__)
    options, data, end = plans.times(ttl), P.bytes_of(key), monotonic() + timeout
    late = E.Timeout("another caller was still loading %r after %g s" % (key, timeout), E.TIMEOUT)
    done, loads = runtime.event(), runtime.loads
    while (running := loads.setdefault((plans.name, data), done)) is not done:
        if not await runtime.wait(running, end - monotonic()):
            raise late
        value = await run(plans.get(key, GONE))
        if value is not GONE:
            return value
    try:
        lock = LockState(runtime, plans.name, LOCK_PREFIX + data, LEASE, end - monotonic(), True)
        try:
            await lock.acquire()
        except (E.Locked, E.LockLost):
            raise late from None
        try:
            value = await run(plans.get(key, GONE))
            if value is GONE:
                value = await run(plans.fill(key, await runtime.call(loader, *_arguments(loader, key)), options))
            return value
        finally:
            with contextlib.suppress(E.Error):  # The lease will expire anyway.
                await lock.release()
    finally:
        del loads[plans.name, data]
        done.set()
