"""locks: the state of a lock object, which threads or tasks may share. Both front ends use it.

Each acquisition belongs to the thread or task that made it (its owner). An owner therefore never sees or releases the
token of a later holder. Others, such as a thread that renews the lease, use the latest acquisition. The state needs no
mutex, so a signal handler may use it too.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import weakref
from functools import partial
from time import monotonic
from typing import Any, Iterator, List, Optional, Set, Tuple, Type, TypeVar

from . import _plans as P
from . import errors as E
from ._durations import Duration, WaitLimits, positive, seconds_of
from ._fences import Fence
from ._plans import Key, Plan
from ._renewal import INTERVAL, TRUSTED, Renewal, check_renewable
from ._requests import NEVER, Request
from ._runtime import RETRY_PAUSE, TRANSIENT, Runtime

T = TypeVar("T")


class Hold:
    """One acquisition. The token is kept in a list, because `pop` lets exactly one of several threads release it."""

    def __init__(self, tokens: List[int], owner: Any) -> None:
        self.tokens = tokens
        self.process = os.getpid()  # A forked child may use the token as a fence, but never releases or renews the lock.
        self.owner = weakref.ref(owner) if owner else None
        self.renewal: Optional[LockRenewal] = None


class LockRenewal(Renewal):
    def __init__(self, lock: "LockState", hold: Hold, token: int, sent_at: float) -> None:
        super().__init__(lock.runtime, "the lock %r" % (lock.key,), lock.lease, sent_at)
        self.lock, self.hold, self.token = lock, hold, token

    def request(self) -> Request:
        #  A slow reply still extends the lease, so the request is given up only when its lease could no longer be trusted.
        timeout = min(self.runtime.timeout, TRUSTED * self.seconds)
        return P.with_timeout(P.renew(self.lock.name, self.lock.key, self.token, self.seconds), timeout)[0][0]

    def loss_error(self, text: str) -> E.Error:
        return E.LockLost(text, E.NOSUCHLOCK)

    def stop(self) -> bool:
        """Returns False if the lock was lost before."""
        self.end()
        if self.loss:
            self.scheduler.touch(self)
            return False
        self.scheduler.remove(self)
        return True

    def client_closed(self) -> None:
        self.lose(E.Closed("the client was closed"))

    def advance(self, now: float) -> float:
        look_at = super().advance(now)
        if not self.loss:
            return NEVER if self.ended else look_at
        #  The program has the rest of the lease to stop its work. A late renewal may have extended the lease on the server.
        if self.hold.tokens and now < self.sent_at + self.seconds:
            return self.sent_at + self.seconds
        for request in self.lock.release_requests(self.token):
            self.scheduler.send(self, request)
        self.scheduler.remove(self)
        self.lock.forget(self.hold)
        return NEVER


class Waiter(WaitLimits):
    """One call of `acquire`."""

    def __init__(self, wait: Optional[Duration], deadline: Optional[float]) -> None:
        super().__init__(wait, deadline)
        self.request: Optional[Request] = None
        self.cancelled = False


class LockState:
    #  `acquire` tries again after these errors, which mean that a renewing lock was lost right after its grant.
    retried: Tuple[Type[E.Error], ...] = (E.LockLost, E.Fenced)

    def __init__(self, runtime: Runtime, name: str, key: Key, lease: Duration, wait: Optional[Duration], renews: bool,
                 deadline: Optional[Duration] = None) -> None:
        lease = seconds_of(lease)
        if renews:
            check_renewable(lease)
        self.time_limit = None if deadline is None else positive(deadline, "deadline")
        self.runtime, self.name, self.key, self.lease, self.wait, self.renews = runtime, name, key, lease, wait, renews
        self.caller, self.has_ended = runtime.caller, runtime.has_ended
        self.holds: "weakref.WeakKeyDictionary[Any, Hold]" = weakref.WeakKeyDictionary()
        self.latest = Hold([], None)
        self.waiters: Set[Waiter] = set()

    def _hold(self) -> Hold:
        caller, latest = self.caller(), self.latest
        own = self.holds.get(caller) if caller else None
        if own is None:
            return latest
        if own.tokens:
            return own
        owner = latest.owner() if latest.owner else None  # asyncio.wait_for may have acquired it in a separate task.
        return latest if owner is None or self.has_ended(owner) else own

    def _not_held(self) -> E.LockLost:
        return E.LockLost("the lock %r is not held; it was released, or never acquired here" % (self.key,))

    def held(self) -> bool:
        return bool(self._hold().tokens)

    def token(self) -> int:
        try:
            return self._hold().tokens[0]
        except IndexError:
            raise self._not_held() from None

    def fence(self) -> Fence:
        return Fence(self.name, self.key, self.token())

    def optional_token(self) -> Optional[int]:
        """A plain lock's token is None while it is not held."""
        try:
            return self.token()
        except E.LockLost:
            if self.renews:
                raise
            self.runtime.gave_empty_token = True
            return None

    def lost(self) -> Any:
        if not self.renews:
            raise ValueError("only a lock that renews itself reports its loss; pass renew=True")
        renewal = self._hold().renewal
        if renewal is None:
            raise self._not_held()
        renewal.check()
        return renewal.lost

    def error(self) -> Optional[E.Error]:
        renewal = self._hold().renewal
        return renewal.error() if renewal else None

    async def acquire(self) -> int:
        with self.waiter() as waiter:
            while True:
                try:
                    sent_at = monotonic()
                    token = await self.runtime.run(P.with_limit(self.attempt(waiter), waiter.limit))
                    if token is None:
                        continue
                    if self.renews:
                        await self._start_renewal(self._hold(), token, sent_at, waiter.limit)
                    return token
                except E.Error as fault:
                    if monotonic() >= waiter.limit and isinstance(fault, (E.Maybe, E.Timeout, E.LockLost)):
                        raise E.Timeout("the lock %r was not acquired within the deadline of %g s, because the server did "
                                        "not reply" % (self.key, waiter.deadline), E.TIMEOUT) from fault
                    if monotonic() >= waiter.end or not isinstance(fault, self.retried):
                        raise
                    await self.runtime.sleep(min(RETRY_PAUSE, waiter.end - monotonic()))

    async def _start_renewal(self, hold: Hold, token: int, sent_at: float, limit: float) -> None:
        self.runtime.holds[hold] = partial(self.release_requests, token)
        try:
            if monotonic() - sent_at > INTERVAL * self.lease:  # The lease began at some unknown time during the wait.
                sent_at = monotonic()
                try:
                    await self.run_briefly(P.renew(self.name, self.key, token, self.lease), limit)
                except (E.Maybe, *TRANSIENT) as fault:
                    raise E.LockLost("the lock %r was granted, but could not be renewed" % (self.key,)) from fault
            await self.acquired(token, limit)
            hold.renewal = self.new_renewal(hold, token, sent_at)
            hold.renewal.start()
        except BaseException:
            hold.tokens.clear()
            await self._start_clean_up(hold, token)
            raise

    def new_renewal(self, hold: Hold, token: int, sent_at: float) -> LockRenewal:
        return LockRenewal(self, hold, token, sent_at)

    async def _start_clean_up(self, hold: Hold, token: int) -> None:
        try:
            self.runtime.spawn(self._clean_up(hold, token))
        except RuntimeError:  # The process cannot start a thread.
            await self._clean_up(hold, token)

    async def _clean_up(self, hold: Hold, token: int) -> None:
        """A closing client releases the lock itself, after its pending writes."""
        if not self.runtime.closing and hold.process == os.getpid():
            with contextlib.suppress(E.Error):
                await self.unlock(token)
            self.forget(hold)

    def forget(self, hold: Hold) -> None:
        if not self.runtime.closing:
            self.runtime.holds.pop(hold, None)

    def release_requests(self, token: int) -> List[Request]:
        return P.unlock(self.name, self.key, token)[0]

    async def run_briefly(self, plan: Plan[T], limit: float = NEVER) -> T:
        """Gives a request up in time for the next renewal."""
        return await self.runtime.run(P.with_timeout(P.with_limit(plan, limit), min(self.runtime.timeout, INTERVAL * self.lease)))

    async def acquired(self, token: int, limit: float = NEVER) -> None:
        """A subclass may do more after a renewing lock is granted."""

    async def unlock(self, token: int) -> None:
        await self.runtime.run(P.unlock(self.name, self.key, token))

    @contextlib.contextmanager
    def waiter(self) -> Iterator[Waiter]:
        waiter, caller = Waiter(self.wait, self.time_limit), self.caller()
        if caller:
            self.holds.setdefault(caller, Hold([], caller))  # If it fails, its `release` must not free another's lock.
        self.waiters.add(waiter)
        try:
            yield waiter
        finally:
            self.waiters.discard(waiter)

    def attempt(self, waiter: Waiter) -> Plan[Optional[int]]:
        """Waits for a minute at most. The result is the token, or None if another attempt should follow."""
        wait = int(max(0, min(P.WAIT_MAX, (waiter.end - monotonic()) * 1000)))
        requests, token_of = P.lock(self.name, self.key, self.lease, wait)
        waiter.request = requests[0]
        if waiter.cancelled:
            raise self._cancelled()

        def result(requests: List[Request]) -> Optional[int]:
            if waiter.cancelled and requests[0].status != E.OK:
                raise self._cancelled()
            token, caller = token_of(requests), self.caller()
            if token is not None:
                self.latest = hold = Hold([token], caller)
                if caller:
                    self.holds[caller] = hold
            elif monotonic() >= waiter.end:
                raise E.Locked("the lock %r is already held" % (self.key,), E.LOCKED)
            return token
        return requests, result

    def _cancelled(self) -> E.Cancelled:
        return E.Cancelled("the wait for the lock %r was cancelled" % (self.key,))

    def cancel(self) -> None:
        for waiter in list(self.waiters):
            waiter.cancelled = True
            if waiter.request:
                self.runtime.cancel(waiter.request)

    async def release(self) -> None:
        hold = self._hold()
        try:
            token = hold.tokens.pop()
        except IndexError:
            raise self._not_held() from None
        if hold.process != os.getpid():
            return
        if hold.renewal and not hold.renewal.stop():
            raise hold.renewal.loss or self._not_held()
        try:
            await self.unlock(token)
        except E.Error as fault:
            if isinstance(fault, TRANSIENT) and not hold.renewal:
                hold.tokens.append(token)  # Nothing has changed, so the program can try again.
            self.forget(hold)
            raise
        except BaseException as fault:
            if not isinstance(fault, GeneratorExit):  # The caller was cancelled, but the lock must still be released.
                await self._start_clean_up(hold, token)
            raise
        self.forget(hold)

    def renew(self, lease: Optional[Duration]) -> Plan[None]:
        lease = seconds_of(lease)
        if self._hold().process != os.getpid():
            raise self._not_held()
        if self.renews and lease not in (None, self.lease):
            raise ValueError("the lease of a lock that renews itself cannot be changed")
        return P.renew(self.name, self.key, self.token(), lease or self.lease)
