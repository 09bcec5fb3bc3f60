"""Times a request in the Python client and in the Redis clients for Python, which take turns.

harness/client_libraries.py starts it, and describes its environment and output.
Usage: clients.py ZGRID REDIS_PORT
"""
#  SPDX-License-Identifier: MPL-2.0
import asyncio
import contextlib
import json
import os
import sys
import time
from functools import partial
from typing import Any, Awaitable, Callable

import glide
import glide_sync
import redis.asyncio
import zgrid.aio

ROUNDS = int(os.environ.get("ROUNDS", "5"))
COUNT = int(os.environ.get("COUNT", "5000"))
TASKS = 50
KEYS = ["key %d" % number for number in range(100)]
VALUE = b"v" * 100

Request = Callable[[], object]


def compare(what: str, clients: dict[str, Callable[[], float]]) -> None:
    """Each function runs one round, and returns the seconds per request."""
    rounds = [{name: run() for name, run in clients.items()} for _ in range(1 + ROUNDS)][1:]  # The first round warms up.
    print(json.dumps({"what": what, "microseconds": {name: [one[name] * 1e6 for one in rounds] for name in clients}}))


def compare_blocking(what: str, count: int, ours: Request, peers: dict[str, Request]) -> None:
    def seconds(request: Request) -> float:
        begin = time.perf_counter()
        for _ in range(count):
            request()
        return (time.perf_counter() - begin) / count

    compare(what, {name: partial(seconds, request) for name, request in {"zgrid": ours, **peers}.items()})


def pipeline(store: Any, write: bool) -> None:
    with store.pipeline(transaction=False) as pipe:
        for key in KEYS:
            if write:
                pipe.set(key, VALUE)
            else:
                pipe.get(key)
        pipe.execute()


def blocking(endpoint: str, port: int) -> None:
    store = redis.Redis("127.0.0.1", port)
    valkey = glide_sync.GlideClient.create(glide_sync.GlideClientConfiguration(
        [glide_sync.NodeAddress("127.0.0.1", port)], request_timeout=5000))
    values = dict.fromkeys(KEYS, VALUE)

    def both(command: str, *arguments: object) -> dict[str, Request]:
        return {"redis-py": partial(getattr(store, command), *arguments), "GLIDE": partial(getattr(valkey, command), *arguments)}

    with zgrid.connect(endpoint) as grid, contextlib.closing(valkey):
        entries, batches = grid.map("bench"), max(1, COUNT // 20)
        put_all, get_all = partial(entries.set_many, values), partial(entries.get_many, KEYS)
        compare_blocking("one PUT at a time", COUNT, partial(entries.set, "key 1", VALUE), both("set", "key 1", VALUE))
        compare_blocking("one GET at a time", COUNT, partial(entries.get, "key 1"), both("get", "key 1"))
        compare_blocking("100 PUT, pipeline", batches, put_all, {"redis-py": partial(pipeline, store, True)})
        compare_blocking("100 GET, pipeline", batches, get_all, {"redis-py": partial(pipeline, store, False)})
        compare_blocking("100 PUT, MSET", batches, put_all, both("mset", values))
        compare_blocking("100 GET, MGET", batches, get_all, both("mget", KEYS))


async def in_tasks(request: Callable[..., Awaitable[object]], *arguments: bytes) -> float:
    async def work(key: str) -> None:
        for _ in range(each):
            await request(key, *arguments)

    each, begin = max(1, COUNT // TASKS), time.perf_counter()
    await asyncio.gather(*map(work, KEYS[:TASKS]))
    return (time.perf_counter() - begin) / (each * TASKS)


def with_asyncio(endpoint: str, port: int) -> None:
    def seconds(client: object, command: str, *arguments: bytes) -> float:
        return runner.run(in_tasks(getattr(client, command), *arguments))

    with asyncio.Runner() as runner:
        grid = zgrid.aio.Grid(endpoint)
        store: Any = redis.asyncio.Redis(host="127.0.0.1", port=port)
        valkey = runner.run(glide.GlideClient.create(glide.GlideClientConfiguration(
            [glide.NodeAddress("127.0.0.1", port)], request_timeout=5000)))
        clients = {"zgrid": grid.map("bench"), "redis-py": store, "GLIDE": valkey}
        compare(f"{TASKS} tasks, PUT", {name: partial(seconds, client, "set", VALUE) for name, client in clients.items()})
        compare(f"{TASKS} tasks, GET", {name: partial(seconds, client, "get") for name, client in clients.items()})
        for close in (grid.close, store.aclose, valkey.close):
            runner.run(close())


if not redis.utils.HIREDIS_AVAILABLE:
    sys.exit("clients.py: redis-py needs the package hiredis to run at its best")
blocking(sys.argv[1], int(sys.argv[2]))
with_asyncio(sys.argv[1], int(sys.argv[2]))
