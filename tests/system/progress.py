"""progress: judges whether work continues. A scenario runs the workload (progress_workload.py) on three members with
persistence and authentication, and applies one condition (progress_conditions.py), with or without one kill -9. Within 30 s,
every part of the workload must progress again. Where no remedy is automatic, `zgrid check` may name the cause and the remedy
instead. Once the condition has ended and the killed member is back, everything must progress and the cluster must be safe.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import os
import re
import subprocess
import sys
import time

import net
from check_cluster_keys import tool
from cluster import BUILD, PATIENCE, Failed, check, main, rounds, say, zgp
from progress_clients import Access
from progress_conditions import CONDITIONS, MEMORY_LIMIT
from progress_workload import Cache, Workload
from secured import SecuredSite
from storage import need_power

DEADLINE = 30
KILL = "+kill"
SHORT = ["full+kill", "restarting+kill", "loading"]
ALL = [name + suffix for name in CONDITIONS for suffix in ("", KILL) if name + suffix != "healthy"]


class ProgressSite(SecuredSite):
    """The condition affects `victim`, the kill hits `bystander`, and nothing happens to `witness`."""

    def __init__(self, network):
        super().__init__(net=network, power=True, profile="lan",
                         sets={"cluster.partitions": 16, "storage.actors": 1, "storage.sync": "always",
                               "storage.log_bytes": "16MiB", "cluster.return_wait": "5s", "memory.limit": MEMORY_LIMIT})
        self.victim, self.bystander, self.witness = self.nodes.values()
        self.access = Access(["%s:%d" % (node.host, node.client_port) for node in self.nodes.values()], self.app_key,
                             os.path.join(self.keys, "tls.crt"))
        self.table = []

    def serve(self):
        super().serve()
        self.admin("map", Cache.MAP, "policy", "lru", "max_bytes", str(256 << 10))
        self.table = self.newest()["table"]

    def add_user(self, name):
        tool("keys", "user", name, "read:*", "--dir", self.keys, "--members", self.victim.host, "--key", self.path(name))

    def _keys(self, prefix):
        for number in itertools.count():
            key = "%s%d" % (prefix, number)
            yield key, self.table[zgp.partition_of(key.encode(), len(self.table))]

    def key_per_partition(self, prefix):
        keys = {}
        for key, row in self._keys(prefix):
            keys.setdefault(row[0], key)
            if len(keys) == len(self.table):
                return list(keys.values())

    def keys_on_victim(self, prefix, count):
        """Keys in different partitions that started with both of their replicas on the victim and the bystander."""
        rows = sorted((row for row in self.table if set(row[3]) == {self.victim.name, self.bystander.name}),
                      key=lambda row: row[2] != self.victim.name)
        check(len(rows) >= count, "too few partitions are on these two members: %s" % self.table)
        return [next(key for key, row in self._keys(prefix) if row is wanted) for wanted in rows[:count]]

    def key_on_victim(self, prefix):
        return self.keys_on_victim(prefix, 1)[0]

    def diagnosis(self):
        """What `zgrid check` says through the healthy member."""
        return subprocess.run([os.path.join(BUILD, "zgrid"), "-s", self.witness.endpoint, "--key", self.admin_key, "check"],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False).stdout


def await_progress(site, when, obstacles, diagnosis=None):
    """`obstacles` gets the moment from which rounds count."""
    start = time.monotonic()
    while found := obstacles(start):
        if diagnosis and (named := re.search("^.*(%s).*$" % diagnosis, site.diagnosis(), re.M)):
            say("  %s: after %.1f s, zgrid check says: %s" % (when, time.monotonic() - start, named[0]))
            return
        if time.monotonic() - start > DEADLINE * PATIENCE:
            raise Failed("%s, no progress within %d s:\n  %s\nzgrid check says:\n%s"
                         % (when, DEADLINE * PATIENCE, "\n  ".join(found), site.diagnosis()))
        time.sleep(0.5 if diagnosis else 0.1)
    check(time.monotonic() - start <= DEADLINE * PATIENCE, "%s, progress came too late" % when)
    say("  %s: progress after %.1f s" % (when, time.monotonic() - start))


def play(scenario):
    kill = scenario.endswith(KILL)
    with net.Net() as network, ProgressSite(network) as site:
        site.serve()
        with Workload(site) as workload, contextlib.closing(CONDITIONS[scenario.removesuffix(KILL)](site, workload)) as condition:
            await_progress(site, "at the start", workload.obstacles)
            condition.begin()
            if kill:
                site.bystander.kill()
            await_progress(site, "under the condition", lambda since: workload.obstacles(since) + condition.obstacles(),
                           condition.diagnosis_after_kill if kill else None)
            condition.end()
            site.begin_all()
            await_progress(site, "afterward", workload.obstacles)
            site.wait_safe(3)


def progress_main(scenarios):
    """Plays the scenarios, or those that the command line names, such as "slow" or "full+kill"."""
    net.enter()
    if os.environ.get("CUTS") != "namespaces":
        print("the progress test needs network namespaces")
        sys.exit(77)
    need_power()
    scenarios = sys.argv[1:] or scenarios
    if not set(scenarios) <= set(ALL):
        sys.exit("the scenarios are: " + " ".join(ALL))

    def play_all():
        failures = []
        for scenario in scenarios * rounds(1):
            say(scenario)
            try:
                play(scenario)
            except Failed as failure:
                say("FAILED: %s: %s" % (scenario, failure))
                failures.append(scenario)
        check(not failures, "these scenarios failed: " + " ".join(failures))
    main("progress", play_all, 120 * len(scenarios) * rounds(1))
