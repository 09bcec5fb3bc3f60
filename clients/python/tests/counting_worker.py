"""counting_worker: a worker of tests/system/check_exactly_once.py. Usage: counting_worker.py URL

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import sys
from functools import partial

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402


def count(job: zgrid.Job, tx: zgrid.Transaction) -> None:
    """The sum reveals a lost job even if another one was counted twice."""
    jobs, total, repeated = tx.map("results")["counter"]
    tx.map("results")["counter"] = jobs + 1, total + job.value, repeated + (job.attempts > 1)
    tx.ack(job)


def main() -> None:
    with zgrid.Grid(sys.argv[1], codec="json") as grid:
        for job in grid.queue("jobs", lease=2):
            #  Whatever the outcome, the job has either been counted or will be delivered again.
            with contextlib.suppress(zgrid.LeaseLost, zgrid.Maybe, zgrid.Timeout, zgrid.Unavailable, zgrid.Conflict), job:
                grid.transact(partial(count, job))


if __name__ == "__main__":
    main()
