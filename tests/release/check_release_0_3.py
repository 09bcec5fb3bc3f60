#!/usr/bin/python3 -B
"""check_release_0_3: what was written for or by release 0.3 keeps working: its tools, programs, Python client, dumps, data
directories and backups. A cluster is upgraded member by member while clients change collections, hold leased jobs and
follow a watch. A member can return to release 0.3 until `zgrid upgrade finish`, and is rejected afterwards.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import os
import subprocess
import tempfile

from releases import build, current_level, run, try_programs
from deployment import NAMES, Counter, Deployment, Transfers, Worker, compare, fill
import sample_collections as samples
from cluster import BUILD, Cluster, check, main, say, wait, zgp
from storage import STORAGE_VERSION

OLD = build("0.3")
OLD_LEVEL, OLD_STORAGE_VERSION = 3, 4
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


def fill_collections(deployment):
    """Returns the receipt of a leased job."""
    with deployment.peer() as peer:
        return samples.fill(peer, HOUR * 1000)


def verify_collections(deployment, receipt):
    """The job must still be leased, and return when its lease ends."""
    with deployment.peer() as peer:
        check(samples.ask(peer, "QUERY", b"queue", "LLEN") == 0, "the leased job has returned early")
        reply = peer.ask("ACK", samples.MAP, b"queue", receipt, {"px": 1})
        check(reply.status == zgp.OK, "the receipt from the old release is rejected: %r" % (reply,))
        samples.verify(peer)


def try_standalone(scratch):
    """The data directory of a crashed node, and backups by both tools."""
    backups = {program: os.path.join(scratch, "backup-" + name) for program, name in ((OLD, "old"), (BUILD, "new"))}
    with Deployment(OLD, scratch, NAMES[:1], {"storage.sync": "always"}) as node:
        node.launch(OLD, "n1")
        expected, receipt = fill(node), fill_collections(node)
        node.tool(OLD, "backup", backups[OLD], "--fast")
        for program, when in (BUILD, "after the upgrade"), (OLD, "after a downgrade"), (BUILD, "after the second upgrade"):
            node.crash_all()
            node.launch(program, "n1")
            compare(node, expected, when)
        node.tool(BUILD, "backup", backups[BUILD], "--fast")
        node.tool(BUILD, "upgrade", "finish")
        verify_collections(node, receipt)
        node.check_old_release_refuses("n1")
    #  A backup that was taken before `zgrid upgrade finish` is also a way back to the old release
    for tool, server, writer in (BUILD, BUILD, OLD), (OLD, BUILD, OLD), (OLD, OLD, BUILD):
        with Deployment(OLD, scratch, NAMES[:1]) as node:
            node.launch(server, "n1")
            node.tool(tool, "restore", backups[writer])
            compare(node, expected, "after a restore")
            verify_collections(node, receipt)


def try_switch_over(scratch, copier, upgrades):
    """Jobs that were leased under the old release reach the target. `copier` is the build whose mirror begins the copy
    before any upgrade, or None if the copy begins only afterward."""
    with Deployment(OLD, scratch, NAMES[:1], {"storage.sync": "always"}) as source, Cluster(copies=1) as target:
        reader = os.path.join(source.scratch, "reader.key")
        run(OLD, "zgrid", "keys", "user", "reader", "read:*", "monitor", "--dir", source.keys, "--members", "127.0.3.1",
            "--key", reader)
        source.launch(OLD, "n1")
        target.add("new")
        new = target.nodes["new"]
        new.start().ready()

        def mirror(program, key):
            return [os.path.join(program, "zgrid"), "-s", source.endpoints, "--key", key, "mirror",
                    new.endpoint.replace("tcp", "zgrid")]

        def finish(key, *phrases):
            done = subprocess.run([*mirror(BUILD, key), "--finish"], capture_output=True, text=True, timeout=60, check=False)
            check(bool(done.returncode) == bool(phrases) and all(phrase in done.stderr for phrase in phrases), done)

        jobs = {b"jobs": [b"first", b"2" * 900000, b"ready"], b"all-leased": [b"only"]}
        with source.peer() as old, zgp.Peer(target.context, new.endpoint, 20) as peer:
            for key, values in jobs.items():
                old.ask("UPDATE", "work", key, ["RPUSH", *values])
            old.ask("UPDATE", "work", b"ranked", ["ZADD", "1", "job"])
            for key in b"jobs", b"jobs", b"all-leased":
                check(old.ask("TAKE", "work", key, None, {"ex": HOUR}).status == zgp.OK, "TAKE")
            check(old.ask("TAKE", "work", b"ranked", "ZPOPMIN", {"ex": HOUR}).status == zgp.OK, "TAKE")
            if copier == BUILD:
                finish(reader, "has not taken over", "admin permission")
            elif copier:
                with subprocess.Popen([*mirror(OLD, reader), "work"]) as process:
                    try:
                        wait("the old mirror saves its cursor", lambda: peer.ask("GET", "zgrid.mirror", b"work").value, 60)
                    finally:
                        process.terminate()
            if upgrades:
                source.crash_all()
                source.launch(BUILD, "n1")
                source.tool(BUILD, "upgrade", "finish")
            else:
                promote = [os.path.join(BUILD, "zgrid"), "-s", new.endpoint, "promote"]
                done = subprocess.run(promote, capture_output=True, text=True, timeout=60, check=False)
                check(done.returncode == 6 and "below format level 4" in done.stderr, done)
                check(peer.ask("DEL", "zgrid.mirror", b"work").status == zgp.OK, "the map can be mirrored again")
            for _ in range(2):
                finish(source.key if copier else reader)
                found = {key: peer.ask("QUERY", "work", key, ["LRANGE", "0", "-1"]).value for key in jobs}
                check(found == jobs, "the target's jobs: %.300r" % found)
                check(peer.ask("QUERY", "work", b"ranked", ["ZSCORE", "job"]).value == 1, "the job from a sorted set")


def replace_members(cluster, workers):
    """Upgrades all members, one of them after a crash, and then takes one back to the old release for a while."""
    for name, program in ("n1", BUILD), ("n2", BUILD), ("n3", BUILD), ("n1", OLD), ("n1", BUILD):
        cluster.relaunch(program, name, crash=name == "n2")
        for worker in workers:
            worker.progress()
        if program == OLD:
            finish = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.nodes["n2"].endpoint, "--key", cluster.key,
                                     "upgrade", "finish"], stderr=subprocess.PIPE, check=False)
            check(finish.returncode and b"n1" in finish.stderr, "an old member must block the upgrade: %s" % finish.stderr)
    check(cluster.newest()["level"] == OLD_LEVEL, "the format level was raised without `zgrid upgrade finish`")
    check(cluster.formats() == {OLD_STORAGE_VERSION}, "the storage version was raised without `zgrid upgrade finish`")


def try_rolling_upgrade(scratch):
    with Deployment(OLD, scratch, NAMES) as cluster:
        cluster.launch(OLD, *NAMES)
        expected, receipt = fill(cluster), fill_collections(cluster)
        load = cluster.load("--think", "20", key=cluster.key)
        watcher, counter = Watcher(cluster), Counter(cluster)
        others = [Collections(cluster), Jobs(cluster), Transfers(cluster)]
        workers = [watcher, counter, *others]
        for worker in workers:
            worker.start()
        for worker in workers:
            worker.progress()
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
        verify_collections(cluster, receipt)
        cluster.check_old_release_cannot_join()
        cluster.check_old_release_refuses("n3")
    return ", ".join("%s %d" % (type(worker).__name__, worker.done) for worker in workers)


def scenario():
    check(b"0.3.0" in try_programs(OLD), "the new tool does not show the version of an old server")
    say("the tools, the library and the dump are compatible")
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch:
        try_standalone(scratch)
        for copier, upgrades in (BUILD, False), (BUILD, True), (OLD, True), (None, True):
            try_switch_over(scratch, copier, upgrades)
        return "steps during the upgrade: " + try_rolling_upgrade(scratch)


main("compatibility with release 0.3", scenario, 400)
