"""lock_clients: two clients compete for the same locks, and hold each for longer than a failover takes.

There are enough locks that every member is the primary of some of them.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio

import zgrid.aio
from client_group import CLIENT_TIMEOUT_SECONDS, ClientGroup

LOCKS, CLIENTS = 16, 2
LEASE_SECONDS, WAIT_SECONDS = 30, 5
HOLD_SECONDS = 2, 5
#  The lease starts after the request is sent, and the members' clocks may run 2 % fast.
SAFE_NANOSECONDS = int(0.98 * LEASE_SECONDS * 10 ** 9)


class LockClients(ClientGroup):
    kind = "lock"

    def __init__(self, seed: int, round_number: int, url: str) -> None:
        super().__init__(seed)
        self.url = url
        self.names = [f"lock-{round_number}-{number}" for number in range(LOCKS)]

    async def run(self) -> None:
        await asyncio.gather(*map(self._run_client, range(CLIENTS)))

    async def _run_client(self, user: int) -> None:
        async with zgrid.aio.connect(self.url, timeout=CLIENT_TIMEOUT_SECONDS) as grid:
            await asyncio.gather(*(self._compete(user, grid, name) for name in self.names))

    async def _compete(self, user: int, grid: zgrid.aio.Grid, name: str) -> None:
        while await self.pause(0, 0.1):
            lock = grid.lock(name, lease=LEASE_SECONDS, wait=WAIT_SECONDS)
            with self.record(user, "lock", name) as grant:
                grant.result, grant.status = await lock.acquire(), "ok"
            if grant.completed:
                await self.pause(*HOLD_SECONDS)
                await self._release(user, lock, name, grant.result, grant.start + SAFE_NANOSECONDS)

    async def _release(self, user: int, lock: zgrid.aio.Lock, name: str, token: int, safe_until: int) -> None:
        with self.record(user, "unlock", name, token) as release:
            try:
                await lock.release()
                release.status = "ok"
            except zgrid.LockLost:
                release.status = "notfound"
        #  The end of the lease frees a lock too, which the history shows as a release in doubt.
        if release.status == "nothing" or (release.status != "ok" and release.end > safe_until):
            release.status, release.start = "maybe", min(release.start, safe_until)
