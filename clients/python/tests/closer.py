"""closer: the Python client's part in tests/system/check_client_close.py. Usage: closer.py [asyncio] URL

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402
import zgrid.aio  # noqa: E402


def blocking(url):
    with zgrid.connect(url) as grid:
        with grid.lock("a"):
            for key in "a", "b", "{a}2":
                grid.map("close").add(key)
        grid.map("close").get("c")
        if not os.fork():
            grid.close()
            os._exit(0)
        assert os.wait()[1] == 0
        input("ready\n")


async def asynchronous(url):
    async with await zgrid.aio.connect(url) as grid:
        async with grid.lock("a"):
            for key in "a", "b", "{a}2":
                await grid.map("close").add(key)
        await grid.map("close").get("c")
        if not os.fork():
            await grid.close()
            os._exit(0)
        assert os.wait()[1] == 0
        input("ready\n")


if sys.argv[1] == "asyncio":
    asyncio.run(asynchronous(sys.argv[2]))
else:
    blocking(sys.argv[1])
