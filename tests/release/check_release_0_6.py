#!/usr/bin/python3 -B
"""check_release_0_6: what was written for or by release 0.6 keeps working: its tools, programs, Python client, dumps, data
directories and backups. A cluster is upgraded member by member under the load of the earlier releases' tests, which includes
consumer groups, while the C and Python clients of 0.6 keep entries, follow tables and hold locks.

SPDX-License-Identifier: MPL-2.0
"""
import functools
import os
import queue
import subprocess
import time

from releases import build
from deployment import Deployment
from level_5_workers import LEVEL_5_WORKERS, OldClientWorker
from upgrades import Samples, try_release
import level_6_samples
from cluster import check, main, wait

OLD = build("0.6")
#  This outlasts a failover on a busy machine, but not the whole upgrade, so renewals must work.
LEASE = 12
KEYS = 6


class Level6Samples(Samples):
    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.origin = deployment
        with deployment.peer() as peer, deployment.redis(deployment.living[0]) as wire:
            level_6_samples.fill(peer, wire, functools.partial(deployment.tool, deployment.old))

    def verify(self, deployment: Deployment) -> None:
        super().verify(deployment)
        with deployment.peer() as peer, deployment.redis(deployment.living[0]) as wire:
            level_6_samples.verify(peer, wire, is_restored=deployment is not self.origin)


class Registry(OldClientWorker):
    """Some entries are only renewed, some change, and some are abandoned. A table must report exactly those changes."""

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        services, self.changes = self.grid.map("services"), queue.Queue()
        self.table = services.follow(on_change=self.changes.put)
        self.entries = []
        for number in range(2 * KEYS):
            self.entries.append(services.keep("worker/%d" % number, b"new", ttl=LEASE))
            self.expect("put", "worker/%d" % number, b"new")

    def expect(self, *wanted: str | bytes | None) -> None:
        change = self.changes.get(timeout=60)
        check((change.kind, change.key, change.value) == wanted, "the table reported %r instead of %r" % (change, wanted))

    def step(self) -> None:
        value = b"%d" % self.done
        self.entries[self.done % KEYS].set(value)
        self.expect("put", "worker/%d" % (self.done % KEYS), value)
        if self.done % 10 == 0:
            key = "abandoned/%d" % self.done
            self.grid.request("KEEP", "services", key, value, px=100)
            self.expect("put", key, value)
            self.expect("delete", key, None)
        self.done += 1

    def stop(self) -> None:
        super().stop()
        for number, entry in enumerate(self.entries):
            check(entry.wait_up(30), "worker/%d is down" % number)
            entry.close()
            self.expect("delete", "worker/%d" % number, None)


class HeldLocks(OldClientWorker):
    """Holds the same locks through the whole upgrade, and writes with their fences."""

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.locks = [self.grid.lock("held/%d" % number, lease=LEASE, renew=True) for number in range(KEYS)]
        for lock in self.locks:
            lock.acquire()

    def step(self) -> None:
        lock = self.locks[self.done % KEYS]
        lock.renew()
        self.done += 1
        check(self.grid.map("guarded").add("held", fence=lock.fence) == self.done, "a fenced write did not count once")

    def stop(self) -> None:
        super().stop()
        for lock in self.locks:
            lock.release()


class ContendedLock(OldClientWorker):
    """Two of these wait for one lock in turn. Each holder must get a greater token than the previous one."""

    def step(self) -> None:
        guarded = self.grid.map("guarded")
        with self.grid.lock("contended", lease=60) as lock:
            check(int(guarded.get("token") or 0) < lock.token, "the token %d is not the greatest" % lock.token)
            guarded.set("token", b"%d" % lock.token, fence=lock.fence)
        self.done += 1


class SupervisedService(OldClientWorker):
    """The old tool, and so the old C client, keeps an entry and holds a lock for a program that runs until its input ends."""

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        tool = [os.path.join(OLD, "zgrid"), "-s", deployment.endpoints, "--key", deployment.key, "--map", "supervised"]
        self.process = subprocess.Popen([*tool, "lock", "service", "--lease", "%ds" % LEASE, "--",
                                         *tool, "keep", "service", "up", "--ttl", "%ds" % LEASE, "--", "cat"],
                                        stdin=subprocess.PIPE)
        wait("the service is registered", lambda: "service" in self.grid.map("supervised"), 30)
        self.version, self.started = self.grid.request("GET", "supervised", "service").version, time.monotonic()

    def step(self) -> None:
        check(self.process.poll() is None, "the tool has exited with status %s" % self.process.returncode)
        check(self.grid.request("GET", "supervised", "service").version == self.version, "the service's entry has lapsed")
        self.done += 1

    def stop(self) -> None:
        wait("the service outlives its first lease", lambda: time.monotonic() > self.started + LEASE + 1, 2 * LEASE)
        super().stop()
        self.process.communicate(timeout=30)
        check(self.process.returncode == 0 and "service" not in self.grid.map("supervised"), "the service did not end cleanly")


WORKERS = SupervisedService, Registry, HeldLocks, ContendedLock, ContendedLock, *LEVEL_5_WORKERS

main("compatibility with release 0.6", lambda: try_release(OLD, "0.6.0", Level6Samples, WORKERS), 400)
