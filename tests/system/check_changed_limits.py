#!/usr/bin/python3 -B
"""check_changed_limits: a rolling restart lowers every limit as far as it goes, and one member raises them again. All the
while, data that the cluster has accepted is replicated, migrated, loaded, read, watched, backed up and deleted.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import subprocess
import sys

from cluster import BUILD, SOURCE, check, main, say, wait, zgp
from storage import Site

sys.path.insert(0, os.path.join(os.path.abspath(SOURCE), "tests", "redis"))
from wire import Wire, plain  # noqa: E402

MIB = 1 << 20
LOW = {"key_max": 8, "value_max": 1024, "maps": 1, "frame_max": MIB + 1024, "client_bytes": MIB, "waiting_bytes": MIB,
       "guest_bytes": MIB, "window_records": 1, "window_bytes": 65536, "batch_records": 1, "local_clients": 1}
TIMEOUTS = {"mute_after", "mute_for", "drain", "leave"}
LARGE = b"v" * (2 * MIB)
AP_LARGE = b"a" * (9 * MIB)  # It travels in one message
KEYS = [b"a long key %d" % number for number in range(6)]


class LimitedSite(Site):
    def __init__(self):
        super().__init__(sets={"cluster.partitions": 4, "cluster.move_rate": 0, "cluster.moves": 8,
                               "cluster.slow_wait": 0, "storage.log_bytes": "64MiB", "storage.ap_round": 200})
        self.data = {}

    def tool(self, name, *words):
        run = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", self.nodes[name].endpoint, *words],
                             capture_output=True, text=True, timeout=60, check=False)
        return run.returncode, run.stdout + run.stderr

    def expect_success(self, name, *words):
        status, text = self.tool(name, *words)
        check(status == 0, "zgrid %s: %s" % (" ".join(words), text))

    def ask(self, name, *request):
        with zgp.Peer(self.context, self.nodes[name].endpoint, 20) as peer:
            return peer.ask(*request)

    def connect(self, name):
        host, _, port = self.nodes[name].endpoint[len("tcp://"):].rpartition(":")
        return Wire((host, int(port)), 20)

    def redis(self, name, *words):
        with self.connect(name) as wire:
            return wire.value(*words)

    def store(self, name, map_name, key, value):
        reply = self.ask(name, "PUT", map_name, key, value)
        check(reply.status == zgp.OK, "PUT %s %r: %r" % (map_name, key, reply))
        self.data[map_name, key] = value

    def restart(self, name, limits):
        self.nodes[name].leave()
        self.begin(name, *("--set=limits.%s=%d" % item for item in limits.items())).ready(60)
        self.wait_settled(3)

    def expect_data(self, name):
        for (map_name, key), value in self.data.items():
            wait("%s serves %s %r" % (name, map_name, key),
                 lambda request=("GET", map_name, key), value=value: self.ask(name, *request).value == value, 20)
            check(map_name != "default" or self.redis(name, "GET", key) == value, "Redis GET %r at %s" % (key, name))


def every_limit_is_covered(_):
    with open(os.path.join(SOURCE, "src", "core", "setting.def"), encoding="utf-8") as file:
        names = set(re.findall(r"^SETTING \(limits, (\w+),", file.read(), re.MULTILINE))
    check(names == LOW.keys() | TIMEOUTS, "add the new limit to this test: %s" % names)


def fill(site):
    site.begin_all()
    site.wait_settled(3)
    site.expect_success("n1", "map", "set", "ap", "mode", "ap")
    for key in KEYS:
        site.store("n1", "default", key, LARGE)
        site.store("n1", "map %s" % key[-1:].decode(), key, b"small")
    site.store("n1", "ap", KEYS[0], AP_LARGE)
    check(site.redis("n1", "RPUSH", "a long list", LARGE, "next") == 2, "cannot push")


def one_member_is_low(site):
    """This is also the state after the first restart of a series that raises the limits."""
    site.restart("n3", LOW)
    for key in KEYS:
        if site.primary(key).name != "n3":
            site.store("n1", "default", key, LARGE + b"again")
    site.expect_data("n3")


def watch_and_subscribe(site):
    key = next(key for key in KEYS if site.primary(key).name != "n3")
    opened = site.ask("n3", "CHANGES", "default", key)
    check(opened.status == zgp.OK, "cannot watch a long key: %r" % (opened,))
    site.store("n1", "default", key, LARGE + b"watched")
    changes = site.ask("n3", "CHANGES", "default", key, opened.value[0], {"wait": 5000}).value[1]
    check(len(changes) == 1 and LARGE + b"watched" in changes[0], "the watcher misses a large value")
    with site.connect("n3") as subscriber:
        subscriber.value("SUBSCRIBE", "news")
        wait("n1 knows of the subscriber", lambda: site.redis("n1", "PUBLISH", "news", LARGE), 20)
        check(plain(subscriber.reply())[2] == LARGE, "the subscriber misses a large message")


def all_members_are_low(site):
    for name in "n1", "n2":
        site.restart(name, LOW)
    site.expect_success("n1", "set", "replicas", "3")
    wait("every member has every partition", lambda: site.tool("n1", "rebalance")[0] == 0, 60)
    site.wait_settled(3)
    for name in site.names:
        site.expect_data(name)
    site.expect_success("n1", "verify")
    site.expect_success("n2", "backup", site.path("backup"), "--verify")
    check(site.tool("n3", "get", KEYS[0].decode())[0] == 0, "the C client cannot read a large value")
    check(site.ask("n1", "PUT", "default", b"a new long key", b"v").status == zgp.TOOBIG, "a long key is accepted")
    check(site.ask("n1", "PUT", "default", b"new", b"v" * 1025).status == zgp.TOOBIG, "a large value is accepted")


def remove(site):
    check(site.redis("n2", "LPOP", "a long list") == LARGE, "cannot pop a large element")
    check(site.redis("n2", "GETDEL", KEYS[0]) == site.data.pop(("default", KEYS[0])), "GETDEL fails")
    check(site.redis("n2", "DEL", *KEYS[1:4]) == 3, "DEL fails across partitions")
    for key in KEYS[1:4]:
        del site.data["default", key]
    check(site.ask("n2", "DEL", "ap", KEYS[0]).status == zgp.OK, "cannot delete from an AP map")
    del site.data["ap", KEYS[0]]


def one_member_is_high(site):
    site.restart("n1", {})
    key = next(key for key in (b"another long key %d" % number for number in range(99)) if site.primary(key).name == "n1")
    site.store("n1", "new map", key, LARGE)
    site.expect_data("n2")
    site.expect_success("n1", "verify")


def scenario():
    with LimitedSite() as site:
        for step in (every_limit_is_covered, fill, one_member_is_low, watch_and_subscribe, all_members_are_low, remove,
                     one_member_is_high):
            step(site)
            say(step.__name__)


if __name__ == "__main__":
    main("check_changed_limits", scenario)
