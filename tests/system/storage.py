"""storage: what tests of storage.path share: a power failure of a node's disk, and one zgridd or the members of a cluster
that are killed, deprived of what was not synced, and started again.

SPDX-License-Identifier: MPL-2.0
"""
import ctypes
import ctypes.util
import os
import random
import shutil
import signal
import struct
import sys
import tempfile
import time

from cluster import BUILD, SANITIZED, Cluster, check, say, wait

POWER = os.path.join(BUILD, "tests", "system", ".libs", "power.so")
STORAGE_VERSION = 9  # Of a data directory at the newest format level


def need_power():
    """Skips the test if the library that records syncs cannot be loaded."""
    if SANITIZED:  # Sanitizers have to be loaded first
        print("the library that records syncs cannot be loaded with sanitizers")
        sys.exit(77)
    if not os.path.exists(POWER):
        print("a build without shared libraries has no library that records syncs")
        sys.exit(77)


def from_the_future(path, version):
    """Gives a file a version that is not known yet, with a sum that is right."""
    sums = ctypes.CDLL(ctypes.util.find_library("xxhash"))
    sums.XXH3_64bits_withSeed.restype = ctypes.c_uint64
    with open(path, "r+b") as file:
        head = bytearray(file.read(64))
        struct.pack_into("<H", head, 10, version)
        struct.pack_into("<Q", head, 56, sums.XXH3_64bits_withSeed(
            bytes(head[:56]), ctypes.c_size_t(56), ctypes.c_uint64(struct.unpack_from("<Q", head, 16)[0])))
        file.seek(0)
        file.write(head)


class Power:
    """The disk of a node that is started behind `words` (power.c). name: files of that name are used for it."""

    def __init__(self, name):
        self.record, self.faults, self.dice = name + ".syncs", name + ".fault", random.Random()
        self.words = ["env", "LD_PRELOAD=" + POWER, "POWER_LOG=" + self.record, "POWER_FAULT=" + self.faults]

    def fault(self, what):
        """The disk is slow, crawling, throttled, hung, full, broken, of a size ("room BYTES"), or sound ("")."""
        with open(self.faults + ".new", "w", encoding="ascii") as file:
            file.write(what)
        os.rename(self.faults + ".new", self.faults)

    def unsynced(self):
        """What was written and is covered by no sync: (line, file, offset, size)."""
        writes, begun = [], {}
        with open(self.record, encoding="utf-8") as record:
            for number, line in enumerate(record):
                what, rest = line[0], line[2:].rstrip("\n")
                if what == "w":
                    offset, size, name = rest.split(" ", 2)
                    writes.append((number, name, int(offset), int(size)))
                    continue
                sync, name = rest.split(" ", 1)
                if what == "b":
                    begun[sync] = number
                else:
                    before = begun.pop(sync)
                    writes = [write for write in writes if write[1] != name or write[0] > before]
        return writes

    def cut(self):
        """Takes away any part of what was not synced. Returns its size."""
        lost = 0
        if not os.path.exists(self.record):  # It has ended before it wrote anything
            return lost
        for _, name, offset, size in self.unsynced():
            #  A disk writes the few bytes of `folder` as a whole, or not at all
            if os.path.basename(name) == "folder" or not os.path.exists(name):
                continue
            lost += size
            kept = self.dice.choice((0, size, self.dice.randrange(size + 1)))
            with open(name, "r+b") as file:
                file.seek(offset + kept)
                file.write(self.dice.choice((bytes, self.dice.randbytes))(size - kept))
        os.remove(self.record)
        return lost


class Disk(Cluster):
    """A node alone with its folder. power: record what syncs cover, and let the disk fail."""

    def __init__(self, *, sync="always", power=False, sets=()):
        #  A single node cannot lose its lease, and it restarts faster with a short one
        super().__init__(copies=1, partitions=32, profile="lan", sets=dict(sets, **{"storage.sync": sync}))
        #  Beside the logs, whose folder is looked through
        self.disk = tempfile.mkdtemp(prefix="zgrid-storage-")
        self.data = os.path.join(self.disk, "data")
        self.add("n1")
        self.node = self.nodes["n1"]
        self.dice = random.Random()
        if power and not SANITIZED:
            need_power()
            self.power = Power(self.data)
            self.node.where = self.power.words

    def __exit__(self, kind, fault, trace):
        try:
            super().__exit__(kind, fault, trace)
        finally:
            shutil.rmtree(self.disk, ignore_errors=True)

    def begin(self, *flags):
        """Starts it, and waits until it serves."""
        self.node.start("--set", "node.peer=", "--data-dir", self.data, *flags)
        return self.node.ready()


def play(disk, count, after_kill=lambda: None):
    """Kills it again and again under a recorded load, which goes on by itself. Returns the load's report."""
    disk.begin()
    load = disk.load()
    for number in range(count):
        #  At any moment, also when it has just begun
        time.sleep(disk.dice.choice((0, 0.1, 0.5, 1.5)) * disk.dice.random())
        disk.node.kill()
        lost = after_kill()
        say("round %d: killed%s" % (number + 1, "" if lost is None else "; %d bytes were not synced" % lost))
        disk.begin()

    def has_resumed():
        reply = disk.node.ask(op="STATS")
        return reply and reply.value.get("puts", 0) > 200
    #  A client whose retries have all met a kill waits for up to four seconds before the next one.
    wait("the load has resumed", has_resumed, 30)
    time.sleep(1)
    report = load.finish(None)
    check(report["operations"] > 100, "the load has done next to nothing")
    check(not report["in_doubt"] and not report["locks"].get("MAYBE"), "a client does not know what was done")
    return report


def shapes(*few):
    """(members, copies) of the clusters to play: SHAPES, such as "3x2 5x3", or a few."""
    return [tuple(map(int, word.split("x"))) for word in os.environ.get("SHAPES", "").split()] or few


class Site(Cluster):
    """Members with a folder each. power: record what syncs cover, and let the disks fail."""

    def __init__(self, members=3, copies=2, *, power=False, sets=(), profile="wan", net=None):
        #  A small log: partitions are written anew all the time
        defaults = {"storage.log_bytes": "1MiB"}
        defaults["cluster.restart_wait"] = "1s"  # Many tests leave a member down after a restart of all
        super().__init__(copies=copies, profile=profile, net=net, sets=dict(defaults, **dict(sets)))
        self.names = ["n%d" % number for number in range(1, members + 1)]
        self.disks, self.dice = tempfile.mkdtemp(prefix="zgrid-storage-"), random.Random()
        self.powers = {name: Power(self.path(name)) for name in self.names if power}
        self.add(*self.names)
        for name, disk in self.powers.items():
            self.nodes[name].where += disk.words

    def __exit__(self, kind, fault, trace):
        try:
            super().__exit__(kind, fault, trace)
        finally:
            shutil.rmtree(self.disks, ignore_errors=True)

    def path(self, name):
        return os.path.join(self.disks, name)

    def begin(self, name, *flags, path=None):
        """With the same command each time."""
        return self.start(name, "--set", "cluster.expect=%d" % len(self.names), "--data-dir", path or self.path(name), *flags)

    def begin_all(self, pause=0):
        """Starts those that have ended, in any order, up to so many seconds apart; waits until all serve."""
        for name in self.dice.sample(self.names, len(self.names)):
            if not self.nodes[name].alive:
                self.begin(name)
                time.sleep(self.dice.choice((0, 0.2, 1)) * self.dice.random() * pause)
        for node in self.nodes.values():
            node.ready()

    def end(self, *names, power=True):
        """Kills them at once; with power their disks lose any part of what was not synced. Returns its size."""
        for name in names:
            self.nodes[name].send(signal.SIGKILL)
        for name in names:
            self.nodes[name].kill()
        return sum(self.powers[name].cut() for name in names if power and self.powers)

    def said(self, name):
        """The log of its last start."""
        with open(self.nodes[name].log, encoding="utf-8") as log:
            return log.read().rpartition("---- start")[2]

    def _some(self, alive):
        names = [name for name in self.names if self.nodes[name].alive == alive]
        return self.dice.sample(names, self.dice.randint(1, len(names)))

    def _end_any(self):
        """Some end, some of them return, and meanwhile others end, also those that have just begun."""
        told = []
        for step in range(3):
            if step == 1:
                names = self._some(False)
                for name in names:
                    self.begin(name)
            else:
                names = self._some(True)
                self.end(*names, power=self.dice.random() < 0.7)  # Else the system still has what was not synced
            told.append(("back: " if step == 1 else "ended: ") + " ".join(names))
            time.sleep(self.dice.choice((0.05, 0.5, 2)) * self.dice.random())
        return "; ".join(told)

    def play(self, count):
        """Under a recorded load, which goes on by itself: in each round all members end at once, then any in any order.
        With power, every third round also takes a whole disk. Returns the load's report."""
        self.begin_all()
        self.wait_safe(len(self.names))
        ids = self.ids()
        load = self.load("--timeout", "60000")
        for number in range(count):
            emptied = self.dice.choice(self.names) if self.powers and number % 3 == 1 else None
            if emptied:  # Each partition has another copy in sync
                self.wait_safe(len(self.names))
            time.sleep(self.dice.choice((0.1, 0.5, 2)) * self.dice.random())
            lost = self.end(*self.names)
            if emptied:
                shutil.rmtree(self.path(emptied))
                ids.pop(emptied, None)
            self.begin_all(1)
            if emptied:  # Before that its folder has nothing to return to
                self.wait_safe(len(self.names))
            time.sleep(self.dice.random())
            say("round %d: all ended%s%s; %s" % (number + 1, ", %d bytes were not synced" % lost if self.powers else "",
                                                 ", %s is empty" % emptied if emptied else "", self._end_any()))
            self.begin_all(1)
        self.wait_safe(len(self.names))
        check(ids.items() <= self.ids().items(), "a member has another id")
        report = load.finish(None)
        check(report["operations"] > 100, "the load has done next to nothing")
        return report
