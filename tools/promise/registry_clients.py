"""registry_clients: workers join a registry of kept entries, update their entries and leave, while another client follows it.

Each entry has a new key and a single writer. The follower's reads after `sync` must then be linearizable, so a worker is listed
with its latest value from when it has joined until it leaves. The follower must also see the shared counter of
transaction_clients only in whole transactions.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import collections
import contextlib
import itertools
import time

import zgrid.aio
from client_group import CLIENT_TIMEOUT_SECONDS, ClientGroup
from cluster import check
from transaction_clients import MAP, counter_name, counter_parts

WORKERS = 8
TTL_SECONDS = 10
STEP_SECONDS = 1, 6  # How long a worker keeps each of its two values
SYNC_PAUSE_SECONDS = 0.2, 0.6
POLL_SECONDS = 0.1


class RegistryClients(ClientGroup):
    kind = "registry"

    def __init__(self, seed: int, round_number: int, url: str) -> None:
        super().__init__(seed)
        self.url, self.round_number = url, round_number
        self.prefix = f"worker-{round_number}-"
        self.new_keys = (f"{self.prefix}{number}" for number in itertools.count())
        #  The follower reads these keys, which include those of some workers that have left.
        self.recent_keys: collections.deque[str] = collections.deque(maxlen=2 * WORKERS)
        self.last_sync = 0

    async def run(self) -> None:
        await asyncio.gather(self._run_workers(), self._follow(), self._watch_for_stalls())

    async def _watch_for_stalls(self) -> None:
        """If this process stands still, its entries lapse for a good reason, which must not be reported as a violation."""
        running = True
        while running:
            start = self.loop.time()
            running = await self.pause(POLL_SECONDS, POLL_SECONDS)
            stall = self.loop.time() - start
            check(stall < TTL_SECONDS / 2, f"this process was suspended or overloaded for {stall:.0f} s")

    async def _run_workers(self) -> None:
        async with zgrid.aio.connect(self.url, codec="json", timeout=CLIENT_TIMEOUT_SECONDS) as grid:
            await asyncio.gather(*(self._work(user, grid.map(MAP)) for user in range(WORKERS)))

    async def _work(self, user: int, registry: zgrid.aio.Map) -> None:
        while await self.pause(0, 0.1):
            self.recent_keys.append(key := next(self.new_keys))
            with self.record(user, "put", key, 1) as join:
                entry = registry.keep(key, 1, ttl=TTL_SECONDS)
                join.status = "ok" if await entry.wait_up(CLIENT_TIMEOUT_SECONDS) else "maybe"
            if join.completed and await self.pause(*STEP_SECONDS):
                with self.record(user, "put", key, 2) as update:
                    update.status = "ok" if await entry.set(2) else "maybe"
                await self.pause(*STEP_SECONDS)
            with self.record(user, "del", key) as leave:
                await entry.close()
                leave.status = "ok" if await self._is_gone(registry, key) and join.completed else "maybe"

    async def _is_gone(self, registry: zgrid.aio.Map, key: str) -> bool:
        """During an outage, `close` leaves the entry to lapse, so this waits for a while."""
        deadline = self.loop.time() + TTL_SECONDS + CLIENT_TIMEOUT_SECONDS
        while self.loop.time() < deadline:
            with contextlib.suppress(zgrid.Timeout, zgrid.Unavailable):
                if not await registry.exists(key):
                    return True
            await asyncio.sleep(POLL_SECONDS)
        return False

    async def _follow(self) -> None:
        parts = counter_parts(self.round_number)

        def on_commit(changes: list[zgrid.Change]) -> None:
            if any(change.key in parts for change in changes):
                with self.record("follower", "txn_follow", counter_name(self.round_number)) as read:
                    read.values, read.status = [table.get(key, 0) for key in parts], "ok"
            #  Keys are not reused, so a removal is final. This shows a worker that drops out between two reads.
            for change in changes:
                if change.kind == "delete" and str(change.key).startswith(self.prefix):
                    with self.record("follower", "get", str(change.key)) as read:
                        read.status = "notfound"

        async with zgrid.aio.connect(self.url, codec="json", timeout=CLIENT_TIMEOUT_SECONDS) as grid:
            async with grid.map(MAP).follow(on_commit=on_commit) as table:
                while await self.pause(*SYNC_PAUSE_SECONDS):
                    await self._read(table)

    async def _read(self, table: zgrid.aio.Table) -> None:
        start = time.monotonic_ns()
        if await table.sync(CLIENT_TIMEOUT_SECONDS):
            for key in self.recent_keys:
                with self.record("follower", "get", key) as read:
                    read.start, read.status, read.result = start, "ok" if key in table else "notfound", table.get(key, 0)
            self.last_sync = start

    def has_progressed_since(self, moment: int) -> bool:
        return super().has_progressed_since(moment) and self.last_sync > moment
