"""sentinel_apps: runs ten libraries with their Sentinel settings, and measures what a failure costs each of them.

The programs are in sentinel/ and queues/. They read SENTINEL_HOSTS, SENTINEL_PORT and SENTINEL_PASSWORD, and log in as
`jobs` over TLS. Timeouts and retries keep their defaults. Each program is a producer, as described in job_queues.py.
A job queue also has a worker; any other library adds the numbers to a set that is named after it.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import dataclasses
import itertools
import os
import threading
import time

import job_queues
from job_queues import Library, Program
from sentinel_sites import Deployment
from servers import HERE, Failed, check, say, wait
from toolchains import GO, JAVA, NODE

APPS = os.path.join(HERE, "sentinel")
PACKAGES = os.path.dirname(job_queues.PACKAGES)
FAILURES = ("cut", "kill")
PAUSE = 0.02  # Seconds between a reply and the next write
PROGRESS = 10  # A library is working if it completes this many writes


def _libraries() -> list[Library]:
    celery, sidekiq, bullmq = (job_queues.LIBRARIES[name] for name in ("celery", "sidekiq", "bullmq"))
    node, go, java = (os.path.join(PACKAGES, path) for path in ("node/node_modules", "sentinel/go", "sentinel/java"))
    jvm = ("java", "-Xmx100m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{java}:{java}/*", "SentinelApp")
    return [
        Library("redis-py", celery.packages, {"PYTHONPATH": f"{celery.packages}:{APPS}"}, (*job_queues.PYTHON, "redis_py_app")),
        *(Library(name, node, {"NODE_PATH": node}, ("node", f"{APPS}/node_app.js", name), toolchain=NODE)
          for name in ("ioredis", "node-redis")),
        Library("go-redis", go, {}, (f"{go}/app",), toolchain=GO),
        Library("redis-client", sidekiq.packages, sidekiq.environment, ("ruby", f"{APPS}/redis_client_app.rb")),
        *(Library(name, java, {}, (*jvm, name), toolchain=JAVA) for name in ("jedis", "lettuce")),
        celery, sidekiq, bullmq]


LIBRARIES = {library.name: library for library in _libraries()}


@dataclasses.dataclass
class Outcome:
    acknowledged: int
    lost: int
    downtime: float  # The longest time without an acknowledged write, or without a completed job
    worker_restarts: int


class Application(contextlib.ExitStack):
    """The producer of one library, and its worker, which is restarted if it exits, as a supervisor would do."""

    def __init__(self, library: Library, site: Deployment) -> None:
        super().__init__()
        self.library, self.site, self.restarts = library, site, 0
        #  These map each number to the time at which it was acknowledged, or first ran.
        self.acknowledged: dict[int, float] = {}
        self.completed: dict[int, float] = {} if library.worker else self.acknowledged
        self.runs = self.enter_context(open(site.path(f"{library.name}-runs"), "a+", encoding="ascii"))
        self.environment = dict(site.environment(), JOBS_RUNS=self.runs.name, JOBS_SECONDS="0")
        self.worker = self._start("worker", library.worker) if library.worker else None
        self.producer = self._start("producer", (*library.client, "produce"))
        threading.Thread(target=self._produce, daemon=True).start()

    def _start(self, role: str, command: tuple[str, ...]) -> Program:
        log = os.path.join(self.site.folder, f"{self.library.name}-{role}.log")
        return self.enter_context(Program(self.library, command, "", log, role == "producer", **self.environment))

    def _produce(self) -> None:
        with contextlib.suppress(BrokenPipeError):
            for number in itertools.count(1):
                os.write(self.producer.process.stdin.fileno(), b"%d\n" % number)
                if self.producer.process.stdout.readline() == "ok\n":
                    self.acknowledged[number] = time.monotonic()
                #  The producer slows down while its worker is behind.
                time.sleep(PAUSE * (10 if self.worker and number - max(self.completed.copy(), default=0) > PROGRESS else 1))

    def poll(self) -> None:
        check(self.producer.alive, f"the producer of {self.library.name} has exited")
        for line in self.runs.readlines():
            self.completed.setdefault(int(line), time.monotonic())
        if self.worker and not self.worker.alive:
            say(f"the worker of {self.library.name} has exited: {self.worker.last_error()}")
            self.worker.end()
            self.worker = self._start("worker", self.library.worker)
            self.restarts += 1

    def has_worked_since(self, start: float) -> bool:
        return sum(at > start and number in self.completed for number, at in self.acknowledged.copy().items()) >= PROGRESS

    def outcome(self, start: float, end: float) -> Outcome:
        numbers = {number for number, at in self.acknowledged.copy().items() if at < end}
        found = self.completed if self.worker else map(int, self.site.read_set(self.library.name))
        downtime = max(later - earlier for times in (self.acknowledged.copy(), self.completed.copy()) for earlier, later in
                       itertools.pairwise([start, *(at for at in times.values() if start < at < end), end]))
        return Outcome(len(numbers), len(numbers.difference(found)), round(downtime, 1), self.restarts)


class Workload(contextlib.ExitStack):
    """Several applications that run on one deployment simultaneously."""

    def __init__(self, site: Deployment) -> None:
        super().__init__()
        self.site = site
        self.applications: list[Application] = []

    def start(self, libraries: list[Library]) -> None:
        for library in libraries:
            self.applications.append(self.enter_context(Application(library, self.site)))
            #  Starting all at once could starve the servers of CPU time, and cause a failover.
            wait(f"the first write of {library.name}", lambda: self._poll() and self.applications[-1].acknowledged, 90)
        self._wait_for_work()

    def _poll(self) -> bool:
        for application in self.applications:
            application.poll()
        return True

    def _wait_for_work(self) -> None:
        start = time.monotonic()
        for one in self.applications:
            wait(f"{one.library.name} makes progress", lambda: self._poll() and one.has_worked_since(start), 90)

    def endure(self, failure: str, seconds: float = 0, job_seconds: float = 60) -> dict[str, Outcome]:
        """Kills the primary, or cuts it off from the other servers. The failure lasts until all libraries work again, and
        for at least `seconds`. A job is lost if it has not run `job_seconds` after the recovery."""
        site = self.site
        victim = wait("a primary", site.primary_name, 60)
        say(f"{failure} {victim}")
        start = time.monotonic()
        if failure == "kill":
            site.kill(victim)
        else:
            site.net.cut([victim], [name for name in site.names if name != victim])
        self._wait_for_work()
        wait("the end of the failure", lambda: self._poll() and time.monotonic() > start + seconds, seconds + 10)
        site.net.heal()
        if failure == "kill":
            site.begin(victim)
        wait("the servers recover", lambda: self._poll() and site.is_healthy(), 120)
        self._wait_for_work()
        end = time.monotonic()
        queues = [one for one in self.applications if one.worker]
        with contextlib.suppress(Failed):
            wait("all jobs run", lambda: self._poll() and not any(one.outcome(start, end).lost for one in queues), job_seconds)
        return {one.library.name: one.outcome(start, end) for one in self.applications}
