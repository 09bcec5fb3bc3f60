#!/usr/bin/python3 -B
"""check_exactly_once: each job adds to a counter and is acknowledged in the same transaction. The counter must be exact,
although workers and members of a persistent, authenticated cluster are killed.

EXACTLY_ONCE_JOBS sets the number of jobs. The default is 2,000; use EXACTLY_ONCE_JOBS=10000 for the full size.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import importlib.util
import os
import random
import subprocess
import sys

if not importlib.util.find_spec("msgpack"):
    print("python3-msgpack is not installed")
    sys.exit(77)

from cluster import PATIENCE, SANITIZED, SOURCE, check, main, say, wait
from secured import SecuredSite

CLIENT = os.path.join(os.path.abspath(SOURCE), "clients", "python")
sys.path.insert(0, CLIENT)
import zgrid  # noqa: E402

JOBS = int(os.environ.get("EXACTLY_ONCE_JOBS", 1000 if SANITIZED else 2000))
WORKERS, STAGES = 3, 20


class Worker:
    def __init__(self, url: str) -> None:
        self.command = [sys.executable, "-B", os.path.join(CLIENT, "tests", "counting_worker.py"), url]
        self.process = subprocess.Popen(self.command)

    def restart(self) -> None:
        self.close()
        self.process = subprocess.Popen(self.command)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def scenario() -> str:
    with SecuredSite(profile="lan") as site, contextlib.ExitStack() as stack:
        site.serve()
        grid = stack.enter_context(zgrid.connect(site.url(), codec="json", timeout=60 * PATIENCE))
        results, jobs = grid.map("results"), grid.queue("jobs")
        values = [random.getrandbits(32) for _ in range(JOBS)]
        results["counter"] = 0, 0, 0
        jobs.push(*values)
        workers = [stack.enter_context(contextlib.closing(Worker(site.url()))) for _ in range(WORKERS)]

        def reach(stage: int) -> None:
            goal = JOBS * stage // STAGES
            wait("%d counted jobs" % goal, lambda: results["counter"][0] >= goal, 90)
            check(all(worker.process.poll() is None for worker in workers), "a worker has crashed")

        victims = {2: lambda: [site.primary(b"jobs").name], 8: lambda: [site.primary(b"counter").name],
                   14: lambda: site.names}
        for stage in range(1, STAGES):
            reach(stage)
            workers[stage % WORKERS].restart()
            if stage in victims:
                site.wait_safe(len(site.names))
                names = victims[stage]()
                counted = results["counter"][0]
                check(counted < JOBS, "the work ended before the kill; raise EXACTLY_ONCE_JOBS")
                say("kill -9 %s after %d jobs" % (" ".join(names), counted))
                site.end(*names)
            if stage not in victims or not site.living:  # A single member stays down for a stage, to force a failover.
                site.begin_all()
        reach(STAGES)
        wait("an empty queue", lambda: not any(jobs.stats()), 60)
        count, total, repeated = results["counter"]
        check((count, total) == (JOBS, sum(values)),
              "counted %d jobs with the sum %d, but expected %d and %d" % (count, total, JOBS, sum(values)))
        check(repeated > 0, "no job was interrupted, so the test has proved nothing")
        return "%d jobs were each counted once, although %d were delivered again" % (count, repeated)


main("exactly-once processing", scenario, 480)
