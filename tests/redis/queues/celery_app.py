"""celery_app: Celery, with Redis as its broker and result backend.

SPDX-License-Identifier: MPL-2.0
"""
import os
import ssl
import time

from celery import Celery, chord

import common
from common import DELAY, URL, expect

app = Celery("celery_app", broker=URL, backend=URL)
if common.RUNS:
    # A worker that loses its connection drops the jobs that it has prefetched. By default they return after an hour,
    # and the search for them pauses for five minutes if a worker was cut off in the middle of it.
    app.conf.broker_transport_options = {"visibility_timeout": 3, "unacked_restore_interval": 1,
                                         "unacked_restore_throttle": 1, "unacked_mutex_expire": 3}
if "SENTINEL_HOSTS" in os.environ:
    password, port = os.environ["SENTINEL_PASSWORD"], os.environ["SENTINEL_PORT"]
    app.conf.broker_url = ";".join(f"sentinel://jobs:{password}@{host}:{port}" for host in os.environ["SENTINEL_HOSTS"].split())
    app.conf.broker_use_ssl = {"ssl_cert_reqs": ssl.CERT_REQUIRED}
    app.conf.broker_transport_options.update(master_name="mymaster",
                                             sentinel_kwargs={"username": "jobs", "password": password, "ssl": True})


@app.task
def add(left, right):
    return left + right


@app.task
def total(numbers):
    return sum(numbers)


@app.task
def now():
    return time.time()


@app.task(bind=True)
def flaky(task):
    if task.request.retries == 0:
        raise task.retry(countdown=0.1)
    return task.request.retries


@app.task
def broken():
    raise ValueError("broken")


@app.task(ignore_result=True)
def record(number):
    common.record(number)


def features():
    expect([result.get() for result in [add.delay(number, 1) for number in range(20)]], list(range(1, 21)))
    expect(add.delay("x" * 100000, "y").get(), "x" * 100000 + "y")
    start = time.time()
    delayed = now.apply_async(countdown=DELAY)
    expect(flaky.delay().get(), 1)
    expect(repr(broken.delay().get(propagate=False)), "ValueError('broken')")
    expect(add.apply_async((1, 2), priority=9).get(), 3)
    expect(chord(add.s(number, number) for number in range(5))(total.s()).get(), 20)
    assert delayed.get() >= start + DELAY
    common.until(lambda: app.control.ping(limit=1))


if __name__ == "__main__":
    common.main(features=features,
                produce=lambda: common.produce(lambda number: record.apply_async((number,), task_id="job-%d" % number)))
