"""huey_app: huey, with its plain queue (a list) or its priority queue (a sorted set).

SPDX-License-Identifier: MPL-2.0
"""
import os
import time

from huey import PriorityRedisHuey, RedisHuey

from common import DELAY, URL, expect, main, until

huey = PriorityRedisHuey("priority", url=URL) if os.environ.get("JOBS_PRIORITY") else RedisHuey(url=URL)


@huey.task()
def add(left, right):
    return left + right


@huey.task()
def now():
    return time.time()


@huey.task(retries=1, context=True)
def flaky(task):
    if task.retries:
        raise ValueError("the first attempt fails")
    huey.put("flaky", "retried")


def features():
    expect([result(blocking=True) for result in [add(number, 1) for number in range(20)]], list(range(1, 21)))
    start = time.time()
    delayed = now.schedule(delay=DELAY)
    flaky()
    expect(until(lambda: huey.get("flaky")), "retried")
    assert delayed(blocking=True) >= start + DELAY
    expect((huey.pending_count(), huey.scheduled_count()), (0, 0))


if __name__ == "__main__":
    import huey_app  # A task's name includes its module, which must not be __main__
    main(features=huey_app.features)
