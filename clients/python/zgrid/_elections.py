"""elections: the leader holds a renewing lock, and publishes "<token> <identity>" in the entry with the lock's name.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import socket
from typing import List, NamedTuple, Optional

from . import errors as E
from ._durations import Duration
from ._locks import Hold, LockState
from ._near import Near
from ._plans import MISSING, Key, Plan, Plans
from ._requests import NEVER, Request
from ._runtime import RETRY_PAUSE, TRANSIENT, Runtime
from ._watches import WatchState
from .codecs import Codec


class Leader(NamedTuple):
    token: int
    identity: str


def _decode(data: bytes) -> Leader:
    token, _, identity = data.partition(b" ")
    return Leader(int(token), identity.decode("utf-8", "replace"))


CODEC = Codec("leader", lambda leader: ("%d %s" % leader).encode(), _decode)


def leader(name: str, key: Key, near: Near) -> Plan[Optional[Leader]]:
    return Plans(name, CODEC, None, near).get(key, None)


class Candidate(LockState):
    """A candidate keeps campaigning while the cluster is unavailable."""

    retried = LockState.retried + TRANSIENT + (E.Maybe,)

    def __init__(self, runtime: Runtime, near: Near, name: str, key: Key, lease: Duration, wait: Optional[Duration],
                 identity: Optional[str], deadline: Optional[Duration]) -> None:
        super().__init__(runtime, name, key, lease, wait, True, deadline)
        self.identity = "%s:%d" % (socket.gethostname(), os.getpid()) if identity is None else identity
        self.plans = Plans(name, CODEC, lease, near)

    async def acquired(self, token: int, limit: float = NEVER) -> None:
        await self.run_briefly(self.plans.set(self.key, Leader(token, self.identity), None, False, False, False, token), limit)

    async def renewed(self, hold: Hold, token: int) -> None:
        """The entry may have expired during an outage that the lock has survived."""
        if not await self.run_briefly(self.plans.expire(self.key, self.lease, token)) and hold.tokens:
            await self.acquired(token)

    async def unlock(self, token: int) -> None:
        with contextlib.suppress(E.Fenced):
            await self.runtime.run(self.plans.delete(self.key, None, token))
        await super().unlock(token)

    def release_requests(self, token: int) -> List[Request]:
        return self.plans.delete(self.key, None, token)[0] + super().release_requests(token)

    async def resign(self) -> None:
        with contextlib.suppress(E.LockLost):
            await self.release()


class ObserverState:
    """Turns the changes of an election's entry into a sequence of leaders."""

    def __init__(self, runtime: Runtime, name: str, key: Key) -> None:
        self.runtime, self.name, self.key = runtime, name, key
        self.watch = self._new_watch()
        self.leader: Optional[Leader] = None
        self.reported: object = MISSING  # The leader that the program saw last
        self.closed = False

    def _new_watch(self) -> WatchState:
        return WatchState(self.runtime, self.name, CODEC, self.key, None, True, None)

    async def advance(self) -> bool:
        """Waits until `leader` differs from the one reported last. Returns False once the observer is closed."""
        while not self.closed:
            try:
                await self.watch.open()
                if self.leader != self.reported and not self.watch.in_snapshot:
                    self.reported = self.leader
                    return True
                change = await self.watch.poll(None)
                if change:
                    self.leader = change.value if change.kind == "put" else None
            except E.CursorExpired:
                self.watch, self.leader = self._new_watch(), None
            except TRANSIENT:
                await self.runtime.sleep(RETRY_PAUSE)
            except E.Closed:
                if not self.closed:
                    raise
        return False

    def close(self) -> None:
        self.closed = True
        self.watch.close()
