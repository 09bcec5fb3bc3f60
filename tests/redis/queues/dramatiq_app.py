"""dramatiq_app: Dramatiq, with Redis as its broker and result backend.

SPDX-License-Identifier: MPL-2.0
"""
import time

import dramatiq
from dramatiq.brokers.redis import RedisBroker
from dramatiq.middleware import CurrentMessage
from dramatiq.results import Results
from dramatiq.results.backends import RedisBackend

from common import DELAY, URL, expect, main

broker = RedisBroker(url=URL)
broker.add_middleware(Results(backend=RedisBackend(url=URL)))
broker.add_middleware(CurrentMessage())
dramatiq.set_broker(broker)


@dramatiq.actor(store_results=True)
def add(left, right):
    return left + right


@dramatiq.actor(store_results=True)
def now():
    return time.time()


@dramatiq.actor(store_results=True, min_backoff=100)
def flaky():
    if not CurrentMessage.get_current_message().options.get("retries"):
        raise ValueError("the first attempt fails")
    return "retried"


def result(message):
    return message.get_result(block=True, timeout=60000)


def features():
    expect([result(message) for message in [add.send(number, 1) for number in range(20)]], list(range(1, 21)))
    start = time.time()
    delayed = now.send_with_options(delay=DELAY * 1000)
    expect(result(flaky.send()), "retried")
    expect(result((add.message(1, 2) | add.message(3)).run()), 6)
    assert result(delayed) >= start + DELAY - 0.001  # Dramatiq rounds down to milliseconds
    broker.join("default")


if __name__ == "__main__":
    main(features=features)
