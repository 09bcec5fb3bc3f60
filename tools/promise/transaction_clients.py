"""transaction_clients: transactions read and increment a shared counter that is stored in several keys.

The keys are in different partitions, if there are several. A transaction must find the same value in all of them, and that value
must be linearizable. This shows a transaction that is applied in part, twice, out of order or not at all.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio

import zgrid.aio
from client_group import CLIENT_TIMEOUT_SECONDS, ClientGroup

MAP = "registry"  # The registry's follower sees these transactions too.
PARTS = 4
PAUSE_SECONDS = 0.05, 0.3


def counter_name(round_number: int) -> str:
    return f"transactions-{round_number}"


def counter_parts(round_number: int) -> list[str]:
    return [f"{counter_name(round_number)}/{number}" for number in range(PARTS)]


class TransactionClients(ClientGroup):
    kind = "transaction"

    def __init__(self, seed: int, round_number: int, url: str) -> None:
        super().__init__(seed)
        self.url, self.round_number = url, round_number

    async def run(self) -> None:
        await asyncio.gather(self._run_client(0), self._run_client(1))

    async def _run_client(self, user: int) -> None:
        async with zgrid.aio.connect(self.url, codec="json", timeout=CLIENT_TIMEOUT_SECONDS) as grid:
            if self.round_number:
                await grid.map(MAP).delete_many(counter_parts(self.round_number - 1))
            while await self.pause(*PAUSE_SECONDS):
                await self._transact(user, grid, self.dice.choice(("txn_incr", "txn_incr", "txn_get")))
            await self._transact(user, grid, "txn_get")

    async def _transact(self, user: int, grid: zgrid.aio.Grid, op: str) -> None:
        parts = counter_parts(self.round_number)

        async def attempt(transaction: zgrid.aio.Transaction) -> list[int]:
            entries = transaction.map(MAP)
            found = await entries.get_many(parts)
            values = [found.get(key, 0) for key in parts]
            if op == "txn_incr":
                for key, value in zip(parts, values):
                    await entries.set(key, value + 1)
            return values

        with self.record(user, op, counter_name(self.round_number)) as operation:
            operation.values, operation.status = await grid.transact(attempt, timeout=CLIENT_TIMEOUT_SECONDS), "ok"
