#!/usr/bin/python3 -B
"""check_client_service: a service in each language keeps exact scores while members, workers and leaders are killed.

Usage: check_client_service.py [python|node|go|java|c|czmq]...    JOBS sets the number of jobs for each language.

Each worker gets a URL, campaigns in the election "shop" with a lease of 2 s, and prints "leading" whenever it is elected.
The leader takes jobs from the queue "results" with a renewing lease of 1 s. It sleeps for a job's `ms`, and then adds the
points, counts the job and acknowledges it in one fenced transaction. A worker never exits.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import importlib.util
import os
import random
import signal
import subprocess
import sys
import tempfile
import threading
import time
from typing import List, Optional

if not importlib.util.find_spec("msgpack"):
    print("python3-msgpack is not installed")
    sys.exit(77)

from client_builds import CLIENTS, build_go, build_java
from cluster import BUILD, PATIENCE, check, main, say, stand_still, wait
from secured import SecuredSite
from toolchains import NODE

sys.path.insert(0, os.path.join(CLIENTS, "python"))
import zgrid  # noqa: E402

LANGUAGES = ("python", "node", "go", "java", "c", "czmq")
WORKERS, PLAYERS = 3, 10
LONG_MS = 1300     # A job that takes this long can only be committed if its lease is renewed.
LONG_EVERY = 1000  # One in this many jobs is long.
STALL = 120        # Seconds without progress after which the test fails


def command_of(language: str, directory: str) -> Optional[List[str]]:
    """Returns None if the language is not installed."""
    if language == "python":
        return [sys.executable, "-B", os.path.join(CLIENTS, "python", "tests", "service.py")]
    if language == "node":
        return ["node", os.path.join(CLIENTS, "node", "test", "service.js")] if NODE.installed else None
    if language == "go":
        return (go := build_go(directory)) and [*go, "-test.run=^TestService$"]
    if language == "java":
        return (java := build_java()) and [*java, "zgrid.Service"]
    return [os.path.join(BUILD, "tests/system/service_worker" if language == "c" else "examples/czmq_scores")]


class Worker:
    def __init__(self, command: List[str]) -> None:
        self.process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.elected_at = 0.0
        self.reader = threading.Thread(target=self._read)
        self.reader.start()

    def _read(self) -> None:
        for line in self.process.stdout:
            if line.strip() == "leading":
                self.elected_at = time.monotonic()
            else:
                say("worker %d: %s" % (self.process.pid, line.rstrip()))

    def kill(self) -> None:
        self.process.kill()
        self.reader.join()
        self.process.communicate()


class Service:
    """The workers of one language, and the results that they must produce."""

    def __init__(self, site: SecuredSite, grid: zgrid.Grid, command: List[str]) -> None:
        self.site, self.command = site, [*command, site.url()]
        self.jobs, self.game = grid.queue("results", codec="json"), grid.map("game", codec="text")
        self.expected: "collections.Counter[str]" = collections.Counter()
        self.pushed = 0
        self.workers = [Worker(self.command) for _ in range(WORKERS)]

    def close(self) -> None:
        for worker in self.workers:
            worker.kill()

    def push(self, count: int, long_jobs: int) -> None:
        jobs = [{"player": "p%d" % random.randrange(PLAYERS), "points": random.randint(1, 1000), "ms": 0} for _ in range(count)]
        for job in random.sample(jobs, long_jobs):
            job["ms"] = LONG_MS
        for job in jobs:
            self.expected[job["player"]] += job["points"]
        self.jobs.push(*jobs)
        self.pushed += count

    def played(self) -> int:
        codes = [worker.process.poll() for worker in self.workers]
        check(codes == [None] * len(codes), "a worker has exited; the exit codes are %s" % codes)
        return int(self.game.get("played", 0))

    def reach(self, goal: int) -> None:
        while (played := self.played()) < goal:
            wait("more than %d of %d jobs" % (played, self.pushed), lambda before=played: self.played() > before, STALL)

    def leader(self, since: float = 0.0) -> Worker:
        wait("a worker that prints `leading`", lambda: any(worker.elected_at > since for worker in self.workers), STALL)
        return max(self.workers, key=lambda worker: worker.elected_at)

    def replace(self, *victims: Worker) -> None:
        for worker in victims:
            worker.kill()
            self.workers[self.workers.index(worker)] = Worker(self.command)

    def pause_leader(self) -> None:
        leader = self.leader()
        stand_still(leader.process.pid)
        self.leader(since=leader.elected_at)
        leader.process.send_signal(signal.SIGCONT)

    def kill_leader_and_candidate(self) -> None:
        leader = self.leader()
        self.replace(leader, random.choice([worker for worker in self.workers if worker is not leader]))

    def kill_member(self) -> None:
        self.site.end(self.site.primary(random.choice((b"results", b"scores", b"played", b"shop"))).name)

    def restart_cluster(self) -> None:
        self.site.end(*(node.name for node in self.site.living))
        self.site.begin_all()

    def verify(self) -> None:
        wait("an empty queue", lambda: not any(self.jobs.stats()), STALL)
        check(self.played() == self.pushed, "counted %d of %d jobs" % (self.played(), self.pushed))
        scores = {player.strip('"'): score for player, score in self.game.sorted_set("scores")}
        check(scores == dict(self.expected), "the scores are %s, but should be %s" % (scores, dict(self.expected)))


def run(language: str, command: List[str], jobs: int) -> None:
    with SecuredSite(profile="lan") as site, contextlib.ExitStack() as stack:
        site.serve()
        grid = stack.enter_context(zgrid.connect(site.url(), timeout=STALL * PATIENCE))
        service = stack.enter_context(contextlib.closing(Service(site, grid, command)))
        faults = [service.pause_leader, service.kill_leader_and_candidate, service.kill_member, service.restart_cluster]
        for stage, fault in enumerate(faults, 1):
            #  Each fault gets its own batch with a long job, so that even a fast worker is still busy when it strikes.
            before, count = service.pushed, jobs * stage // len(faults) - service.pushed
            service.push(count, 1 + count // LONG_EVERY)
            service.reach(before + count // 10)
            say("%s: %s after %d jobs" % (language, fault.__name__.replace("_", " "), service.played()))
            fault()
            service.reach(service.pushed)
        service.verify()


def service_main(default_jobs: int) -> None:
    jobs, languages = int(os.environ.get("JOBS", default_jobs)), sys.argv[1:] or LANGUAGES
    if not set(languages) <= set(LANGUAGES):
        sys.exit("usage: %s [%s]..." % (sys.argv[0], "|".join(LANGUAGES)))

    def scenario() -> str:
        tested = []
        for language in languages:
            with tempfile.TemporaryDirectory() as directory:
                if command := command_of(language, directory):
                    run(language, command, jobs)
                    tested.append(language)
                else:
                    print("%s is left out" % language)
        if not tested:
            sys.exit(77)
        return "the scores of %d jobs are exact in %s" % (jobs, ", ".join(tested))
    main("a service with a leader, a queue and transactions", scenario, len(languages) * (180 + jobs // 20))


if __name__ == "__main__":
    service_main(200)
