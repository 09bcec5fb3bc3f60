#!/usr/bin/python3 -B
"""check_storage_numbers: versions, tokens and the order of jobs after many restarts and writes (ADR 90).

ROUNDS sets the length of the crash loop.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil
import subprocess
import time

import old_directory
from cluster import BUILD, SOURCE, check, main, rounds, say, wait, zgp
from storage import Disk, Site

EPOCHS = 150000  # About 50,000 restarts


class Application:
    """Uses one partition, and checks that its versions and tokens only grow."""

    def __init__(self, cluster):
        self.cluster, self.version, self.token, self.jobs = cluster, 0, 0, []

    def ask(self, op, key, value=None, **options):
        def attempt():
            with zgp.Peer(self.cluster.context, self.cluster.living[0].endpoint, 30) as peer:
                reply = peer.ask(op, "numbers", b"{a}" + key, value, options)
            return None if reply.status in (zgp.TRYAGAIN, zgp.UNAVAILABLE) else reply
        reply = wait("an answer to " + op, attempt, 60)
        check(reply.status == zgp.OK, "%s failed: %s" % (op, reply))
        return reply

    def write(self):
        version = self.ask("PUT", b"key", b"value").version
        check(self.version < version < 2 ** 53, "version %d follows %d" % (version, self.version))
        self.version = version

    def lock(self):
        token = self.ask("LOCK", b"lock").value
        self.ask("UNLOCK", b"lock", token)
        check(token > self.token, "token %d follows %d" % (token, self.token))
        check(abs((token - 2 ** 52) / 1e6 - time.time()) < 600, "token %d does not follow the clock" % token)
        self.token = token

    def take(self):
        self.ask("UPDATE", b"queue", ["RPUSH", b"%d" % len(self.jobs)], queue=True)
        self.jobs.append(self.ask("TAKE", b"queue", ex=3600).value)

    def work(self):
        self.write()
        self.lock()
        self.take()

    def watch_leases(self):
        cursor, changes, state = self.ask("CHANGES", b"queue", snapshot=True, elements=True).value
        while state["snapshot"]:
            cursor, more, state = self.ask("CHANGES", b"queue", cursor, elements=True).value
            changes += more
        check(sum(change[0] == "lease" for change in changes) == len(self.jobs), "the snapshot is %s" % changes)

    def return_jobs(self):
        for job in self.jobs[1::2] + self.jobs[::2]:
            self.ask("ACK", b"queue", job[0], release=True)
        order = [int(job) for job in self.ask("QUERY", b"queue", ["LRANGE", "0", "-1"]).value]
        check(order == list(range(len(self.jobs))), "the returned jobs are in the order %s" % order)


def zgrid(cluster, *words):
    subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.endpoints, "--timeout", "30s", *words], check=True)


def restart(disk, **changes):
    disk.node.kill()
    if changes:
        old_directory.age(disk.data, **changes)
    disk.begin()


def crash_loop():
    """The backup of an old node also restores into a new one."""
    with Disk() as disk, Disk() as successor:
        application = Application(disk)
        disk.begin()
        application.work()
        restart(disk, epochs=EPOCHS)
        for _ in range(rounds(3)):
            application.work()
            restart(disk)
        backup = os.path.join(disk.disk, "backup")
        zgrid(disk, "backup", backup)
        successor.begin()
        zgrid(successor, "restore", backup)
        application.cluster = successor
        application.work()
        application.watch_leases()
        application.return_jobs()


def standalone_wraps():
    """The job order wraps at 2^48, and a TAKE gets exactly that version."""
    for wrap, sync in (2 ** 40, "no"), (2 ** 48, "always"):
        with Disk(sync=sync) as disk:
            application = Application(disk)
            disk.begin()
            restart(disk, first=wrap - 256, range_bits=5)
            application.ask("UPDATE", b"queue", ["RPUSH"] + [b"%d" % job for job in range(12)], queue=True)
            while application.version < wrap - 6:
                application.write()
            application.jobs = [application.ask("TAKE", b"queue", ex=3600).value for _ in range(12)]
            application.return_jobs()
            application.write()
            check(wrap < application.version < wrap + 64, "the log did not count past %d" % wrap)
            restart(disk)
            application.write()


def old_cluster():
    """With one replica, every restart makes the log jump."""
    with Site(copies=1) as site:
        application = Application(site)
        site.begin_all()
        application.write()
        for changes in {"epochs": EPOCHS}, {"first": 2 ** 48 - 256, "range_bits": 5}:
            site.wait_settled(3)
            site.end(*site.names)
            for name in site.names:
                old_directory.age(site.path(name), **changes)
            site.begin_all()
            application.work()
        while application.version < 2 ** 48:
            application.work()
        application.return_jobs()


def load_across_ranges():
    """Replicated logs run out of numbers again and again, while their histories are checked."""
    with Site(sets={"cluster.partitions": 2}) as site:
        site.begin_all()
        site.wait_settled(3)
        site.end(*site.names)
        for name in site.names:
            old_directory.age(site.path(name), range_bits=5)
        site.begin_all()
        site.wait_settled(3)
        for words in ("begin", "2"), ("empty", "1"), ("end",):  # A restore moves replicated logs to a new range.
            site.admin("restore", *words)
        load = site.load("--timeout", "60000")
        wait("two extensions", lambda: any(row[1] > 128 for row in (site.newest() or {}).get("table", ())), 120)
        site.end(*site.names)
        site.begin_all()
        load.finish(None)


def wide_numbers():
    """A stored directory whose log numbers have grown with every epoch keeps working, however many epochs it has seen."""
    with Disk() as disk:
        shutil.unpack_archive(os.path.join(SOURCE, "tests", "release", "files-0.4.tar.xz"), disk.disk)
        path, application = os.path.join(disk.disk, "storage"), Application(disk)
        for epochs in 220, 40, EPOCHS:
            old_directory.age(path, epochs)
            disk.node.start("--data-dir", path, "--adopt").ready()
            application.work()
            disk.node.kill()
        disk.node.start("--data-dir", path).ready()
        application.return_jobs()


def scenario():
    for step in crash_loop, standalone_wraps, old_cluster, load_across_ranges, wide_numbers:
        step()
        say(step.__name__ + " passed")


if __name__ == "__main__":
    main("old numbers", scenario, 240 + 5 * rounds(0))
