"""upgrades: the upgrade of a standalone node and the rolling upgrade of a cluster, from release 0.3 or later. `old` is
the directory of that release.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import os
import subprocess
import tempfile

from releases import current_level, try_programs
from deployment import NAMES, Counter, Deployment, Transfers, Worker, compare, fill
import sample_collections
from cluster import BUILD, check, say, wait, zgp
from storage import STORAGE_VERSION

HOUR = 3600


class Collections(Worker):
    """Adds one element to a collection of each type. The replies and sizes reveal a lost or repeated write."""

    def __init__(self, deployment):
        super().__init__(deployment)
        self.grid = deployment.old_client()

    def step(self):
        count = self.done + 1
        item = "%d" % count
        for key, write, size in (("list", ["RPUSH", item.ljust(100)], "LLEN"), ("hash", ["HSET", item, "x" * 100], "HLEN"),
                                 ("set", ["SADD", item], "SCARD"), ("zset", ["ZADD", item, item], "ZCARD"),
                                 ("stream", ["XADD", "*", "n", item], "XLEN")):
            reply = self.grid.request("UPDATE", "growing", key, write).value
            check(key == "stream" or reply == (count if key == "list" else 1), "%s %d returned %r" % (write[0], count, reply))
            found = self.grid.request("QUERY", "growing", key, [size]).value
            check(found == count, "the %s has %r elements instead of %d" % (key, found, count))
        self.done += 1


class Jobs(Worker):
    """Always holds some leased jobs in each of several queues, so that every restart interrupts leases. Each job must
    arrive once and in order, and its receipt must stay valid."""

    QUEUES, HELD = 6, 18

    def __init__(self, deployment):
        super().__init__(deployment)
        self.grid, self.held = deployment.old_client(), collections.deque()
        self.queues = [self.grid.map("work").queue("queue:%d" % number, lease=HOUR) for number in range(self.QUEUES)]

    def acknowledge(self):
        job = self.held.popleft()
        check(job.extend() and job.ack(), "the lease of job %r was lost" % job.value)

    def step(self):
        queue = self.queues[self.done % self.QUEUES]
        value = b"%d" % self.done
        queue.push(value)
        job = queue.take(timeout=30)
        check(job and job.value == value, "expected job %d, but got %r" % (self.done, job and job.value))
        self.held.append(job)
        if len(self.held) > self.HELD:
            self.acknowledge()
        self.done += 1

    def finish(self):
        super().finish()
        while self.held:
            self.acknowledge()
        check(not any(map(len, self.queues)), "a job has returned to its queue")


class Watcher(Worker):
    """Follows the Counter through one watch that stays open. It must see every value exactly once."""

    def __init__(self, deployment):
        super().__init__(deployment)
        self.grid, self.pause = deployment.old_client(), 0
        self.watch = self.grid.map("counters").watch()

    def step(self):
        change = self.watch.poll(0.2)
        if change:
            check(int(change.value) == self.done + 1, "the watch went from %d to %r" % (self.done, change.value))
            self.done += 1


class Samples:
    """Stores collections and a leased job, which must survive upgrades and restores."""

    def __init__(self, deployment):
        with deployment.peer() as peer:
            self.receipt = sample_collections.fill(peer, HOUR * 1000)

    def verify(self, deployment):
        """The job must still be leased, and return when its lease ends."""
        with deployment.peer() as peer:
            check(sample_collections.ask(peer, "QUERY", b"queue", "LLEN") == 0, "the leased job has returned early")
            reply = peer.ask("ACK", sample_collections.MAP, b"queue", self.receipt, {"px": 1})
            check(reply.status == zgp.OK, "the receipt from the old release is rejected: %r" % (reply,))
            sample_collections.verify(peer)


def try_standalone(old, scratch, samples=Samples):
    """The data directory of a crashed node, and backups by both tools."""
    backups = {program: os.path.join(scratch, "backup-" + name) for program, name in ((old, "old"), (BUILD, "new"))}
    with Deployment(old, scratch, NAMES[:1], {"storage.sync": "always"}) as node:
        node.launch(old, "n1")
        expected, stored = fill(node), samples(node)
        node.tool(old, "backup", backups[old], "--fast")
        for program, when in (BUILD, "after the upgrade"), (old, "after a downgrade"), (BUILD, "after the second upgrade"):
            node.crash_all()
            node.launch(program, "n1")
            compare(node, expected, when)
        node.tool(BUILD, "backup", backups[BUILD], "--fast")
        node.tool(BUILD, "upgrade", "finish")
        stored.verify(node)
        node.check_old_release_refuses("n1")
    #  A backup that was taken before `zgrid upgrade finish` is also a way back to the old release
    for tool, server, writer in (BUILD, BUILD, old), (old, BUILD, old), (old, old, BUILD):
        with Deployment(old, scratch, NAMES[:1]) as node:
            node.launch(server, "n1")
            node.tool(tool, "restore", backups[writer])
            compare(node, expected, "after a restore")
            stored.verify(node)


def wait_for_progress(workers: list[Worker]) -> None:
    """All steps count from now, so this takes only as long as the slowest worker."""
    for worker, done in [(worker, worker.done) for worker in workers]:
        worker.progress(done)


def replace_members(cluster, workers):
    """Upgrades all members, one of them after a crash, and then takes one back to the old release for a while."""
    old, level, formats = cluster.old, cluster.newest()["level"], cluster.formats()
    for name, program in ("n1", BUILD), ("n2", BUILD), ("n3", BUILD), ("n1", old), ("n1", BUILD):
        cluster.relaunch(program, name, crash=name == "n2")
        wait_for_progress(workers)
        if program == old:
            finish = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.nodes["n2"].endpoint, "--key", cluster.key,
                                     "upgrade", "finish"], stderr=subprocess.PIPE, check=False)
            check(finish.returncode and b"n1" in finish.stderr, "an old member must block the upgrade: %s" % finish.stderr)
    check(cluster.newest()["level"] == level, "the format level was raised without `zgrid upgrade finish`")
    check(cluster.formats() == formats, "the storage version was raised without `zgrid upgrade finish`")


def try_rolling_upgrade(old, scratch, samples=Samples, more_workers=()):
    """`more_workers` has the Worker classes for features that release 0.3 lacks."""
    with Deployment(old, scratch, NAMES) as cluster:
        cluster.launch(old, *NAMES)
        expected, stored = fill(cluster), samples(cluster)
        load = cluster.load("--think", "20", key=cluster.key)
        watcher, counter = Watcher(cluster), Counter(cluster)
        others = [kind(cluster) for kind in (Collections, Jobs, Transfers, *more_workers)]
        workers = [watcher, counter, *others]
        for worker in workers:
            worker.start()
        wait_for_progress(workers)
        replace_members(cluster, workers)

        cluster.tool(BUILD, "upgrade", "finish")
        wait("the new format level", lambda: cluster.newest()["level"] == current_level(), 20)
        cluster.wait_safe(3)
        wait("every data directory has the new version", lambda: cluster.formats() == {STORAGE_VERSION}, 20)
        for worker in counter, *others:
            worker.finish()
        wait("the watch has caught up", lambda: watcher.failure or watcher.done == counter.done, 30)
        watcher.stop()
        for worker in watcher, counter, *others[:2]:
            worker.grid.close()
        load.finish(failures=0)

        #  The data directories now mix records of both format levels
        cluster.crash_all()
        cluster.launch(BUILD, *NAMES)
        compare(cluster, expected, "after the rolling upgrade")
        stored.verify(cluster)
        cluster.check_old_release_cannot_join()
        cluster.check_old_release_refuses("n3")
    return ", ".join("%s %d" % (type(worker).__name__, worker.done) for worker in workers)


def try_release(old, version, samples, more_workers):
    check(version.encode() in try_programs(old), "the new tool does not show the version of an old server")
    say("the tools, the library and the dump are compatible")
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch:
        try_standalone(old, scratch, samples)
        return "steps during the upgrade: " + try_rolling_upgrade(old, scratch, samples, more_workers)
