"""service: the Python worker of tests/system/check_client_service.py. Usage: service.py URL

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import sys
import time
from functools import partial

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402


def record(job: zgrid.Job, tx: zgrid.Transaction) -> None:
    tx.map("game").sorted_set("scores").increment(job.value["player"], job.value["points"])
    tx.map("game").add("played")
    tx.ack(job)


def lead(grid: zgrid.Grid) -> None:
    with grid.election("shop", lease=2) as leader:
        print("leading", flush=True)
        for job in grid.queue("results", lease=1, max_attempts=50, renew=True):
            time.sleep(job.value["ms"] / 1000)
            #  Whatever the outcome, the job has either been counted or will be delivered again.
            with contextlib.suppress(zgrid.LeaseLost, zgrid.Maybe, zgrid.Timeout, zgrid.Unavailable), job:
                grid.transact(partial(record, job), fence=leader.fence)


def main() -> None:
    with zgrid.Grid(sys.argv[1], codec="json") as grid:
        while True:
            with contextlib.suppress(zgrid.Fenced):
                lead(grid)


if __name__ == "__main__":
    main()
