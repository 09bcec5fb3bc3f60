#!/usr/bin/python3 -B
"""check_storage_power_later: as check_storage_power_cluster, with storage.sync second. If all members lose power at once,
no more than the last second is missing, and the log says so. While one copy in sync goes on, nothing is missing, and
neither is after members were stopped in order, nor once they sync always.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil
import signal
import tempfile
import time

from cluster import Cluster, check, main, rounds, say, wait, zgp
from storage import Power, need_power

NAMES = ("n1", "n2", "n3")
BATCH = 50
LOSS = "partitions were recovered from disk"


class Site:
    """Three machines with a disk each."""

    def __init__(self, cluster, folder):
        self.cluster, self.folder = cluster, folder
        self.powers = {name: Power("%s/%s" % (folder, name)) for name in NAMES}
        self.map, self.told = "m0", []  # When so many keys of that map were acknowledged
        cluster.add(*NAMES)
        for name in NAMES:
            cluster.nodes[name].where = self.powers[name].words

    def start(self, *names, sync="second"):
        for name in names:
            self.cluster.start(name, "--set", "cluster.expect=3", "--set", "storage.sync=" + sync, "--data-dir",
                               "%s/%s" % (self.folder, name))
        for name in names:
            self.cluster.nodes[name].ready()
        self.cluster.wait_safe(3)

    def fill(self, seconds):
        """Writes further keys, in order."""
        count = self.told[-1][1] if self.told else 0
        with zgp.Peer(self.cluster.context, self.cluster.living[0].endpoint, 10) as peer:
            end = time.monotonic() + seconds
            while time.monotonic() < end:
                replies = peer.batch([("PUT", self.map, b"%d" % key, b"x") for key in range(count, count + BATCH)])
                check(all(reply.status == zgp.OK for reply in replies), "a write was refused")
                count += BATCH
                self.told.append((time.monotonic(), count))

    def missing(self):
        """Which keys are not there."""
        count, found = self.told[-1][1], []
        with zgp.Peer(self.cluster.context, self.cluster.living[0].endpoint, 10) as peer:
            for first in range(0, count, 1000):
                keys = range(first, min(first + 1000, count))
                replies = peer.batch([("GET", self.map, b"%d" % key) for key in keys])
                check(all(reply.status in (zgp.OK, zgp.NOTFOUND) for reply in replies), "a read was refused")
                found += [key for key, reply in zip(keys, replies) if reply.status == zgp.NOTFOUND]
        return found

    def warnings(self):
        """How often members have said that something may be missing."""
        count = 0
        for node in self.cluster.nodes.values():
            with open(node.log, encoding="utf-8") as log:
                count += sum(LOSS in line for line in log)
        return count

    def end(self, *names):
        """Power fails there."""
        for name in names:
            self.cluster.nodes[name].send(signal.SIGKILL)
        for name in names:
            self.cluster.nodes[name].kill()
        return sum(self.powers[name].cut() for name in names)


def all_at_once(site):
    site.fill(3)
    ended = time.monotonic()
    lost = site.end(*NAMES)
    before = site.warnings()
    site.start(*NAMES)
    missing = site.missing()
    #  A sync takes a while, too
    sure = max(count for when, count in site.told if when < ended - 1.5)
    say("%d of %d keys are missing, %d had to be there; %d bytes were not synced" % (
        len(missing), site.told[-1][1], sure, lost))
    check(not missing or missing[0] >= sure, "what was older than a second is missing")
    check(site.warnings() > before, "no log says that something may be missing")
    site.map, site.told = site.map + "x", []


def one_goes_on(site):
    site.fill(0.5)
    before = site.warnings()
    site.end("n1")
    site.start("n1")
    check(not site.missing(), "something is missing, although another copy has gone on")
    check(site.warnings() == before, "a log says that something is missing")


def in_order(site):
    site.fill(0.5)
    before = site.warnings()
    for name in NAMES:
        check(site.cluster.nodes[name].leave() == 0, "SIGTERM")
        site.powers[name].cut()
    site.start(*NAMES)
    check(not site.missing(), "members that were stopped in order have lost something")
    check(site.warnings() == before, "after a stop in order a log says that something is missing")


def from_now_on_always(site):
    """Once copies that were in doubt are settled, they are whole for good."""
    site.fill(0.5)
    site.end(*NAMES)
    site.start(*NAMES, sync="always")
    wait("no member expects to lack anything",
         lambda: not any(os.path.exists("%s/%s/unsynced" % (site.folder, name)) for name in NAMES), 20)
    site.map, site.told = site.map + "x", []
    site.fill(0.5)
    before = site.warnings()
    site.end(*NAMES)
    site.start(*NAMES, sync="always")
    check(not site.missing(), "members that sync always have lost something")
    check(site.warnings() == before, "a log says that something is missing, although members sync always")


def scenario():
    need_power()
    folder = tempfile.mkdtemp(prefix="zgrid-storage-")
    try:
        with Cluster(copies=2, sets={"storage.log_bytes": "1MiB"}, profile="lan") as cluster:
            site = Site(cluster, folder)
            site.start(*NAMES)
            for _ in range(rounds(2)):
                all_at_once(site)
                one_goes_on(site)
                in_order(site)
            from_now_on_always(site)
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    return "nothing older than a second is missing"


main("power failures of members that sync every second", scenario)
