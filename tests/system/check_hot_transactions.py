#!/usr/bin/python3 -B
"""check_hot_transactions: clients on all routers share commits, and their counts stay exact when the member that
coordinates them is killed.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import contextlib
import importlib.util
import os
import sys

if not importlib.util.find_spec("msgpack"):
    print("python3-msgpack is not installed")
    sys.exit(77)

from client_builds import CLIENTS
from cluster import PATIENCE, check, main, say
from secured import SecuredSite

sys.path.insert(0, os.path.join(CLIENTS, "python"))
import zgrid.aio  # noqa: E402

ROUTERS, ORDERS, ROUNDS = 9, 20, 20
SYNCS_MAX = 3  # A commit takes three rounds with at least two syncs each.


async def place_orders(grids):
    async def order(tx):
        await tx.map("shop").add("count")
        tx.queue("emails").push("order")

    async def repeat(grid):
        for _ in range(ORDERS):
            await grid.transact(order, timeout=60 * PATIENCE)

    await asyncio.gather(*map(repeat, grids))
    return ORDERS * len(grids)


def syncs(site):
    return sum(node.ask(30, "STATS").value["journal_syncs"] for node in site.living)


async def run(site):
    async with contextlib.AsyncExitStack() as stack:
        grids = [await stack.enter_async_context(zgrid.aio.connect(site.url(site.names[at % 3]), timeout=60 * PATIENCE))
                 for at in range(ROUTERS)]
        placed = 0
        #  Each client has one transaction in flight, so they can share commits only if they meet at one router.
        for _ in range(ROUNDS):
            before, count = syncs(site), await place_orders(grids)
            placed += count
            cost = (syncs(site) - before) / count
            say("%.1f syncs for each transaction" % cost)
            if cost < SYNCS_MAX:
                break
        check(cost < SYNCS_MAX, "the routers do not share commits")
        for key in b"count", b"emails":
            victim, orders = site.primary(key).name, asyncio.ensure_future(place_orders(grids))
            await asyncio.sleep(0.02)
            site.end(victim)
            placed += await orders
            site.serve()  # Until it has caught up, the next victim would have the only replica of some partitions.
        found = int(await grids[0].map("shop").get("count")), (await grids[0].queue("emails").stats()).ready
        check(found == (placed, placed), "%d orders left the counts %s" % (placed, found))
        return "%d orders were counted once" % placed


def scenario():
    with SecuredSite(profile="lan") as site:
        site.serve()
        return asyncio.run(run(site))


main("transactions with hot keys", scenario, 300)
