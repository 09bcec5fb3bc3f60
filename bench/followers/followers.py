"""followers: the workloads of ../registry/followers for the asyncio client, with the same options and output.

SPDX-License-Identifier: MPL-2.0
"""
import argparse
import asyncio
import gc
import json
import os
import statistics
from collections import Counter
from time import perf_counter, process_time
from typing import Any, Callable, Mapping, Optional

from zgrid import Change, aio

PREFIX, VALUE_SIZE, TTL, PATIENCE = "row/", 100, 10, 300
Rows = dict[Any, str]
Figures = dict[str, float]

parser = argparse.ArgumentParser()
for name in "servers", "workload", "map":
    parser.add_argument("-" + name, default="rows")
for name, default in ("rows", 10), ("repeats", 1), ("followers", 1), ("tasks", 1), ("warmups", 0):
    parser.add_argument("-" + name, type=int, default=default)
parser.add_argument("-pause", type=lambda text: float(text.removesuffix("ms")) / 1000, default=0.0)
options = parser.parse_args()
grids: list[aio.Grid] = []


async def connect(number: int) -> aio.Map:
    addresses = options.servers.split(",")
    grids.append(await aio.connect("zgrid://" + addresses[number % len(addresses)], codec="text", timeout=PATIENCE))
    return grids[-1].map(options.map)


async def connect_used(number: int) -> aio.Map:
    entries = await connect(number)
    await entries.exists(PREFIX)
    return entries


async def follow(entries: aio.Map, on_commit: Optional[Callable[[list[Change]], object]] = None) -> aio.Table:
    table = entries.follow(PREFIX, on_commit=on_commit, rows=options.workload == "owned", max_entries=options.rows)
    await table.wait_synced()
    return table


async def until(changed: asyncio.Event, condition: Callable[[], bool]) -> None:
    while not condition():
        changed.clear()
        await changed.wait()


def make_rows() -> Rows:
    return {"%s%012d" % (PREFIX, number): str(number).zfill(VALUE_SIZE) for number in range(options.rows)}


def verify(found: Mapping[str, Any], wanted: Rows) -> None:
    if dict(found.items()) != wanted:
        raise RuntimeError("a reader's %d rows differ from the %d that it should have" % (len(found), len(wanted)))


def memory() -> int:
    """Python has no count of its heap that is free of cost, so this is the resident size."""
    gc.collect()
    with open("/proc/self/statm") as pages:
        return int(pages.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


async def small() -> Figures:
    rows, reader, listing, following = make_rows(), await connect(0), [], []
    await reader.set_many(rows)
    for _ in range(options.repeats):
        began = perf_counter()
        found = {key: value async for key, value in reader.items()}
        listing.append(perf_counter() - began)
        verify(found, rows)
    for number in range(options.repeats):
        began = perf_counter()
        table = await follow(await connect(number))
        following.append(perf_counter() - began)
        verify(table, rows)
        await grids.pop().close()
    return {"list": statistics.median(listing), "follow": statistics.median(following)}


async def delay() -> Figures:
    rows, told, samples = make_rows(), Counter[str](), []
    arrived = asyncio.Queue[float]()

    def on_commit(commit: list[Change]) -> None:
        told[commit[0].key] += 1
        if told[commit[0].key] == options.followers:
            arrived.put_nowait(perf_counter())

    tables = [await follow(await connect(number + 1), on_commit) for number in range(options.followers)]
    writer = await connect_used(0)
    for key, value in rows.items():
        await asyncio.sleep(options.pause)
        began = perf_counter()
        await writer.set(key, value)
        samples.append(await arrived.get() - began)
    for table in tables:
        verify(table, rows)
    return {"delay": statistics.median(samples)}


async def changes() -> Figures:
    rows, changed = make_rows(), asyncio.Event()
    tables = [await follow(await connect(number + 1), lambda _: changed.set()) for number in range(options.followers)]
    writer, unwritten = await connect_used(0), iter(rows.items())

    async def write() -> None:
        for key, value in unwritten:
            await writer.set(key, value)

    began = perf_counter()
    await asyncio.gather(*(write() for _ in range(options.tasks)))
    await until(changed, lambda: all(len(table) == len(rows) for table in tables))
    seconds = perf_counter() - began
    for table in tables:
        verify(table, rows)
    return {"rate": len(rows) / seconds}


async def bulk() -> Figures:
    rows, writer, reader = make_rows(), await connect_used(0), await connect_used(1)
    began = perf_counter()
    await writer.set_many(rows)
    stored = perf_counter()
    table = await follow(reader)
    synced = perf_counter()
    verify(table, rows)
    return {"store": stored - began, "follow": synced - stored}


async def snapshot() -> Figures:
    empty, rows = memory(), make_rows()
    map_bytes, reader = memory() - empty, await connect_used(1)
    for _ in range(options.warmups):
        await (await follow(reader)).close()
    before, began = memory(), process_time()
    table = await follow(reader)
    cpu, table_bytes = process_time() - began, memory() - before
    verify(table, rows)
    return {"cpu": cpu / len(rows), "memory": table_bytes / len(rows), "map": map_bytes / len(rows)}


async def owned() -> Figures:
    rows, key, changed = make_rows(), PREFIX + "owner", asyncio.Event()
    entries, table = await connect_used(0), await follow(await connect(1), lambda _: changed.set())
    began = perf_counter()
    owner = entries.own(key, TTL)
    await owner.wait_up()
    await owner.load(rows)
    await until(changed, lambda: len(table.get(key, ())) == len(rows))
    owning = perf_counter() - began
    verify(table[key], rows)
    began = perf_counter()
    await owner.close()
    await until(changed, lambda: not table)
    return {"own": owning, "release": perf_counter() - began}


async def main() -> None:
    workloads = {workload.__name__: workload for workload in (small, delay, changes, bulk, snapshot, owned)}
    print(json.dumps(await asyncio.wait_for(workloads[options.workload](), PATIENCE)))
    await asyncio.gather(*(grid.close() for grid in grids))


asyncio.run(main())
