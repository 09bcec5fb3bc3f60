"""rq_app: RQ.

SPDX-License-Identifier: MPL-2.0
"""
import datetime
import time

import redis
import rq

from common import DELAY, URL, expect, main, until


def flaky():
    if rq.get_current_job().retries_left:
        raise ValueError("the first attempt fails")
    return "retried"


def result(job):
    return until(lambda: job.return_value(refresh=True))


def features():
    queue = rq.Queue(connection=redis.Redis.from_url(URL))
    expect([result(job) for job in [queue.enqueue("operator.add", number, 1) for number in range(5)]], [1, 2, 3, 4, 5])
    start = time.time()
    delayed = queue.enqueue_in(datetime.timedelta(seconds=DELAY + 1), "time.time")  # RQ rounds down to whole seconds
    expect(result(queue.enqueue("rq_app.flaky", retry=rq.Retry(max=1))), "retried")
    first = queue.enqueue("time.time")
    assert result(queue.enqueue("time.time", depends_on=first)) >= result(first)
    expect(queue.enqueue("operator.add", 1, 2).latest_result(timeout=60).return_value, 3)
    broken = queue.enqueue("operator.truediv", 1, 0)
    until(lambda: broken.id in queue.failed_job_registry)
    assert result(delayed) >= start + DELAY
    expect((len(queue), rq.Worker.count(queue=queue)), (0, 1))


if __name__ == "__main__":
    main(features=features)
