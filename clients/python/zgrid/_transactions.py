"""transactions: runs a function again after each conflict, and claims its keys if it keeps losing.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import random
import secrets
from itertools import islice
from time import monotonic
from typing import Any, Awaitable, Callable, Dict, List, Optional, TypeVar

from . import _plans as P
from . import errors as E
from ._attempts import Attempt
from ._commits import Name, transact_request
from ._durations import Duration, positive
from ._fences import AnyFence
from ._requests import POLLS, Request
from ._runtime import REQUEST_MIN, TRANSIENT, Deadline, Runtime

T = TypeVar("T")
CONFLICT: Any = object()
PAUSE_MIN, PAUSE_MAX = 0.004, 0.5  # Seconds between two attempts
# Without claims, attempts come in bursts with only the shortest pause after that many conflicts.
PATIENT_CONFLICTS, BURST = 10, 5
CLAIM_CONFLICTS, CLAIM_AGE = 2, 0.25  # A transaction claims its keys after that many conflicts and seconds.
CLAIM_KEYS = 1000


class Claim:
    """Makes other writers wait while one attempt runs. Correctness never depends on it, so its errors are ignored."""

    def __init__(self, deadline: Deadline) -> None:
        self.deadline, self.runtime, self.began = deadline, deadline.runtime, monotonic()
        self.ticket = 0
        self.names: List[Name] = []  # The keys that may be claimed now
        self.denied = False

    def is_due(self, conflicts: int) -> bool:
        return conflicts >= CLAIM_CONFLICTS and monotonic() - self.began >= CLAIM_AGE and not self.denied

    def _request(self, value: Optional[int], options: Dict[str, Any], timeout: float) -> Request:
        request = transact_request([], [("CLAIM", *name, value, options) for name in self.names], POLLS, ticket=self.ticket)
        request.unordered = True
        request.set_timeout(timeout)
        return request

    async def acquire(self, last: Attempt, duration: float) -> bool:
        """Claims the keys that the last attempt read, for twice as long as it took."""
        self.ticket = self.ticket or secrets.randbits(53) or 1
        self.names = list(islice(last.versions, CLAIM_KEYS))
        timeout = max(PAUSE_MIN, min(self.deadline.per_request, self.deadline.left()))
        request = self._request(round((monotonic() - self.began) * 1000), {"px": round(2000 * duration) + 100}, timeout)
        try:
            await self.runtime.run(([request], P.first))
        except E.Error as fault:
            self.denied = fault.status == E.DENIED
            await self.release()
            return False
        return True

    def _release_request(self) -> Request:
        request, self.names = self._request(None, {"release": True}, REQUEST_MIN), []
        return request

    async def release(self, attempt: Optional[Attempt] = None) -> None:
        """Ends the claims, unless the attempt's commit has ended all of them."""
        if attempt and attempt.accepted and all(name in attempt.versions for name in self.names):
            self.names = []
        if self.names:
            with contextlib.suppress(E.Error):
                await self.runtime.run(([self._release_request()], len))

    def abandon(self) -> None:
        """Ends the claims in the background, because the caller may have been cancelled."""
        if self.names:
            self.runtime.post(self._release_request())


async def _try(function: Callable[[Attempt], Awaitable[Any]], attempt: Attempt, fence: AnyFence) -> Any:
    """Returns the function's result, or CONFLICT."""
    try:
        try:
            result = await function(attempt)
        finally:
            attempt.ended = True
    except Exception as fault:
        if isinstance(fault, TRANSIENT) or not await attempt.saw_inconsistent_state():
            raise
        return CONFLICT
    return result if await attempt.commit(fence) else CONFLICT


async def transact(runtime: Runtime, function: Callable[[Attempt], Awaitable[T]], timeout: Duration, fence: AnyFence,
                   per_request: Optional[float] = None, reserved: bool = False) -> T:
    deadline, backoff, conflicts = Deadline(runtime, positive(timeout, "timeout"), per_request), PAUSE_MIN, 0
    attempt, claim, started = Attempt(deadline, 0, reserved), Claim(deadline), monotonic()
    try:
        while True:
            result: T = await _try(function, attempt, fence)
            duration = monotonic() - started
            await claim.release(attempt)
            if result is not CONFLICT:
                return result
            conflicts += 1
            claimed = claim.is_due(conflicts) and deadline.left() > 0 and await claim.acquire(attempt, duration)
            if not claimed:
                pause = PAUSE_MIN if conflicts > PATIENT_CONFLICTS and conflicts % BURST else backoff
                if deadline.left() <= pause:
                    raise E.Conflict("the transaction still conflicted with other writes after %g s; nothing was changed"
                                     % deadline.seconds, E.MISMATCH)
                await runtime.sleep(random.uniform(pause / 2, pause))
                backoff = min(4 * backoff, PAUSE_MAX, deadline.seconds / 20)
            names, started = list(attempt.values), monotonic()
            attempt = Attempt(deadline, claim.ticket if claimed else 0, reserved)
            if names:
                await attempt.prefetch(names)
    finally:
        claim.abandon()
