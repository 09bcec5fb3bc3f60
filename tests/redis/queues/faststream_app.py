"""faststream_app: FastStream on a consumer group. Without arguments it is a worker. Otherwise it publishes a range of numbers.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import os
import sys
from collections.abc import Iterator

from faststream import FastStream
from faststream.redis import RedisBroker, StreamSub
from redis import RedisError

broker = RedisBroker(os.environ["JOBS_URL"], logger=None)
CONSUMER = "worker-%d" % os.getpid()


#  The second subscriber claims what a failed worker or a lost reply has left pending.
@broker.subscriber(stream=StreamSub("jobs", group="workers", consumer=CONSUMER, batch=True, max_records=20))
@broker.subscriber(stream=StreamSub("jobs", group="workers", consumer=CONSUMER, batch=True, min_idle_time=2000))
async def record(messages: list) -> None:
    with open(os.environ["JOBS_RUNS"], "a", encoding="ascii") as file:
        file.write("".join("%d\n" % int(number) for number in messages))


async def publish(numbers: Iterator[int]) -> None:
    for number in numbers:
        while True:
            try:
                await broker.publish(number, stream="jobs")
                break
            except RedisError:
                await asyncio.sleep(0.1)


async def produce(count: int) -> None:
    await broker.connect()
    numbers = iter(range(count))
    await asyncio.gather(*(publish(numbers) for _ in range(20)))


if __name__ == "__main__":
    asyncio.run(produce(int(sys.argv[1])) if sys.argv[1:] else FastStream(broker).run())
