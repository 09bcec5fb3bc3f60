#!/usr/bin/python3 -B
"""check_redis_celery_results: a client that subscribes as Celery does, without awaiting the reply, never misses a result.

SPDX-License-Identifier: MPL-2.0
"""
from servers import PATIENCE, Grid, check, cluster
from wire import Wire, plain, request


def connect(grid, name):
    wire = Wire(grid.addresses[name], 10 * PATIENCE)
    wire.value("SELECT", 2)
    return wire


def check_results_arrive(grid):
    with connect(grid, "n1") as subscriber, connect(grid, "n2") as client, connect(grid, "n3") as worker:
        for task in range(40):
            key = b"app:celery-task-meta-%d" % task
            #  Celery unsubscribes from each result that the program drops, which delays its next subscription.
            subscriber.send(request("UNSUBSCRIBE", "dropped") * (task % 20) + request("SUBSCRIBE", key))
            check(client.value("GET", key) is None, "the result exists too early")
            worker.value("SET", key, "done")
            worker.value("PUBLISH", key, "done")
            while plain(subscriber.reply())[:2] != [b"subscribe", key]:
                pass
            while (message := plain(subscriber.reply()))[1] != key:
                pass
            check(message == [b"message", key, b"done"], "got %r instead of the result" % message)


def scenario():
    with Grid(shared=True) as grid:
        grid.up(3)
        check_results_arrive(grid)
    return "no result was missed"


if __name__ == "__main__":
    cluster.main("celery results", scenario)
