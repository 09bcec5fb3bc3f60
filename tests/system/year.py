"""year: runs a year in minutes by moving the clocks of real processes. Each month has the load of churn.py and then a quiet
period, in which the servers should drop all that is no longer used. No request may fail, and the twelfth month's footprint must
be within 10% of the second month's. Arguments select configurations by name.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import os
import signal
import subprocess
import sys

import footprint
import old_directory
from churn import ARCHIVE_MAPS, SETTINGS, TIMEOUT, Churn, add_and_remove_member, expect, restart_member
from cluster import BUILD, STORAGE_ACTORS, check, main, say, wait, zgp
from secured import SecuredSite
from wrong_clock import DAY, HOUR, WrongClock

APPLICATION = os.path.join(BUILD, "tests", "system", "year_application")
TOLERANCE_PERCENT = 10
QUIET_STEPS = 6  # Housekeeping takes several passes, so a month cannot be a single jump
STEP = 5 * DAY + 2 * HOUR
CLOCK_WRAP = 2 ** 31 / 1000
VERSION_WRAP = 2 ** 48  # The order of jobs wraps here, and so would any narrower part of a log position
FILLER = {"filler-%d" % number: "x" * 5000 for number in range(20)}  # Advances the write-ahead log

#  Without a sync policy, there is no disk.
Configuration = collections.namedtuple("Configuration", "members partitions sync embedded", defaults=(False,))
CONFIGURATIONS = {
    "embedded": Configuration(1, 32, None, embedded=True),
    "no-disk": Configuration(1, 32, None),
    "sync-always": Configuration(1, 32, "always"),
    "sync-second": Configuration(1, 32, "second"),
    "sync-no": Configuration(1, 32, "no"),
    "one-partition": Configuration(3, 1, "always"),
    "many-partitions": Configuration(3, 271, "always"),
}


class AgingSite(SecuredSite):
    def __init__(self, configuration):
        #  The allowances in footprint.py assume this number of storage actors.
        super().__init__({**SETTINGS, "cluster.partitions": configuration.partitions, "storage.actors": STORAGE_ACTORS,
                          "storage.sync": configuration.sync or "always"}, members=configuration.members, copies=1, profile="lan")
        self.configuration, self.first = configuration, self.nodes["n1"]
        self.clock = WrongClock(self.path("clock"), *self.nodes.values())
        if configuration.embedded:  # The application takes the place of zgridd in the command
            self.first.where += ["sh", "-c", 'shift; exec "$0" embed "$@"', APPLICATION]

    def begin(self, name, *flags, path=None):
        if self.configuration.members > 1:
            return super().begin(name, *flags, path=path)
        return self.first.start("--set", "node.peer=", *(("--data-dir", self.path(name)) if self.configuration.sync else ()))

    def serve_with_old_counters(self):
        """Starts with high epochs, versions just below their wrap, and epochs that keep running out of log numbers."""
        self.serve()
        if not self.configuration.sync:  # Only a restore can raise the versions, and only to a multiple of 2^40
            for words in (("begin", "2"), ("empty", str((VERSION_WRAP >> 40) - 1)), ("end",)):
                self.admin("restore", *words)
            return
        self.end(*self.names)
        for name in self.names:
            old_directory.age(self.path(name), epochs=2 ** 16 - 8, first=VERSION_WRAP - 1024, range_bits=8)
        self.serve()
        version = self.query_version()
        check(VERSION_WRAP - 1024 <= version < VERSION_WRAP, "the versions start at %d" % version)
        if len(self.names) > 1:  # A replicated log would not have jumped at the restart
            self.tool("set", "copies", "2")
            self.wait_settled(len(self.names))

    def query_version(self):
        """Returns the latest version in the busiest partition."""
        with zgp.Peer(self.context, self.first.endpoint, TIMEOUT) as peer:
            return peer.ask("PUT", "probe", "visits", b"").version

    @contextlib.contextmanager
    def application(self):
        """Yields the process of year_application.c, which shares the servers' clocks."""
        if self.configuration.embedded:
            yield self.first.process
            return
        with subprocess.Popen(self.clock.words + [APPLICATION, "connect", self.endpoints, self.admin_key],
                              stdout=subprocess.PIPE) as process:
            try:
                expect("the C application", process.stdout.readline().partition(b" client=")[0], b"ready")
                yield process
            finally:
                process.kill()

    def skip(self, seconds):
        """Moves the clocks, and waits until the cluster has noticed and begun a new era of sessions."""
        with zgp.Peer(self.context, self.first.endpoint, TIMEOUT) as peer:
            def era():
                peer.ask("CLUSTER")  # Wakes the thread that counts the eras
                return peer.ask("HELLO").value["era"]
            before = era()
            self.clock.advance(seconds)
            wait("a new era", lambda: era() != before, TIMEOUT)
        self.wait_settled(len(self.names))


class Year:
    def __init__(self, site, churn, application):
        self.site, self.churn, self.application = site, churn, application

    def work(self):
        self.churn.run_round()
        self.application.send_signal(signal.SIGUSR1)
        expect("the C application", self.application.stdout.readline(), b"done\n")

    def rest(self, seconds):
        self.site.skip(seconds)
        self.churn.keep_alive()

    def cross_clock_wrap(self):
        """Works while the uptime passes the next multiple of 2^31 ms, with a lock, a job and a TTL that span the moment."""
        clock, grid = self.site.clock, self.churn.grid
        wrap = (clock.uptime() // CLOCK_WRAP + 1) * CLOCK_WRAP
        while wrap - clock.uptime() > STEP + 2 * HOUR:
            self.rest(STEP)
        self.rest(int(wrap - clock.uptime()) - 60)
        queue, entries = grid.queue("spanning", lease=600), grid.map("spanning")
        queue.push("job")
        job = queue.take(timeout=TIMEOUT)
        entries.set("key", "value", ttl=600)
        with grid.lock("spanning", lease=600):
            clock.advance(max(0, int(wrap - clock.uptime()) - 1))
            self.site.wait_settled(len(self.site.names))
            while clock.uptime() < wrap:
                self.work()
        check(0 < entries.ttl("key") < 600 and job.ack(), "a TTL or a job's lease has changed at the wrap of the clock")

    def live_month(self, month, rounds):
        if len(self.site.names) > 1:
            add_and_remove_member(self.site, "guest%02d" % month)
            restart_member(self.site, "n3")
        for _ in range(rounds):
            self.work()
        for number in range(120):  # Together, these histories would exceed their allowance in footprint.py
            self.churn.grid.map("watched-%02d-%d" % (month, number)).watch("key").close()
        for _ in range(QUIET_STEPS):
            self.rest(STEP)
        self.churn.check_lasting_data()

    def finish_expiry(self):
        """To a cluster, each jump of the clock is an outage, after which queues get ten seconds of grace (job_grace.h)."""
        lasting = len(ARCHIVE_MAPS) * min(2, len(self.site.names))
        wait("only the archives have entries with a TTL",
             lambda: sum(node.ask(TIMEOUT, "STATS").value["expiring"] for node in self.site.living) == lasting, TIMEOUT)
        for _ in range(2):
            self.rest(HOUR)

    def await_reclamation(self):
        """Deleted entries are freed at the next tick. Without this wait, the figures would depend on the sampling rate."""
        for node in self.site.living:
            wait("%s frees its deleted entries" % node.name,
                 lambda node=node: node.ask(TIMEOUT, "STATS").value["retired_bytes"] == 0, TIMEOUT)

    def measure(self):
        """Disk use and the history rise and fall, so this samples them over several compactions. The first ones replace the
        snapshots that were taken under load, and are left out."""
        self.finish_expiry()
        #  The long-lived client has one session or two, which would be more than 10% on an otherwise idle server.
        self.churn.clients("", "n1")
        samples = []
        with self.churn.connect("n1") as grid:
            for _ in range(60):
                grid.map("archive-0").set_many(FILLER)
                grid.map("archive-0").delete_many(FILLER)
                self.churn.keep_alive()
                self.await_reclamation()
                samples.append(footprint.measure(self.site))
        return samples[20:]


def live_year(name, rounds):
    with AgingSite(CONFIGURATIONS[name]) as site:
        site.clock.approach_wrap(31, 2 * HOUR)
        site.serve_with_old_counters()
        footprints = {}
        with Churn(site) as churn, site.application() as application:
            year = Year(site, churn, application)
            for _ in ("signed", "unsigned"):
                year.cross_clock_wrap()
            for month in range(1, 13):
                year.live_month(month, rounds)
                footprints[month] = year.measure() if month in (2, 12) else [footprint.measure(site)]
                say("%s, month %d: %s" % (name, month, footprint.summary(footprint.median(footprints[month]))))
        check(site.query_version() > VERSION_WRAP, "the versions have not crossed their wrap")
        grown = footprint.growth(footprints[2], footprints[12], TOLERANCE_PERCENT)
        check(not grown, "%s, from month 2 to month 12:\n  %s" % (name, "\n  ".join(grown)))


def year_main(names, rounds):
    names = sys.argv[1:] or names

    def scenario():
        check(set(names) <= set(CONFIGURATIONS), "choose from these configurations: " + ", ".join(CONFIGURATIONS))
        for name in names:
            live_year(name, rounds)
        return "no errors and no growth: " + ", ".join(names)
    main("a year", scenario, 900 * len(names))
