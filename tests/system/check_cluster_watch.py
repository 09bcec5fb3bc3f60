#!/usr/bin/python3 -B
"""check_cluster_watch: a watcher rebuilds a map under load while members are killed, restart, join and drain, and while
it is itself restarted in the middle of replies. The cluster has persistence and authentication.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import random
import threading

from check_cluster_keys import context_of, tool
from cluster import check, main, say, wait, zgp
from secured import HOSTS, SecuredSite

MAP, KEYS = "counters", 300
RETRYABLE = (zgp.TRYAGAIN, zgp.BUSY, zgp.UNAVAILABLE, zgp.TIMEOUT)


class Worker(threading.Thread):
    """Calls step() in a loop, with a connection to a random member that is replaced when it fails."""

    def __init__(self, site, context):
        super().__init__(daemon=True)
        self.site, self.context, self.dice = site, context, random.Random()
        self.stopping, self.failure, self.steps = threading.Event(), None, 0

    def run(self):
        try:
            while not self.stopping.is_set():
                node = self.dice.choice(list(self.site.nodes.values()))
                endpoint = node.endpoint
                if not endpoint:
                    self.stopping.wait(0.01)
                    continue
                with zgp.Peer(self.context, endpoint, 1) as peer, contextlib.suppress(zgp.Failure):
                    while not self.stopping.is_set() and self.step(peer):
                        self.steps += 1
        except Exception as failure:  # The main thread reports it
            self.failure = failure

    def finish(self):
        self.stopping.set()
        self.join()
        check(not self.failure, repr(self.failure))


class Writer(Worker):
    """Only increments counters, so a missed or repeated change shows as a step other than 1."""

    def step(self, peer):
        peer.batch([("INCR", MAP, "k%d" % self.dice.randrange(KEYS)) for _ in range(20)])
        return not self.stopping.wait(0.01)


class Watcher(Worker):
    def __init__(self, site, context, cursor):
        super().__init__(site, context)
        self.cursor, self.copy, self.changes, self.restarts = cursor, {}, 0, 0

    def step(self, peer):
        reply = peer.ask("CHANGES", MAP, None, self.cursor, {"wait": 200, "count": 50})
        if reply.status in RETRYABLE:
            return False
        check(reply.status == zgp.OK, "CHANGES: %r" % (reply,))
        cursor, changes, _ = reply.value
        for kind, key, value, _, _, mark in changes:
            check(kind == "put" and int(value) == self.copy.get(key, int(value) - 1) + 1,
                  "%s of %r from %r to %r" % (kind, key, self.copy.get(key), value))
            self.copy[key] = int(value)
            self.changes += 1
            self.cursor += mark
            if self.dice.random() < 0.005:
                self.restarts += 1
                return False
        self.cursor = cursor
        return True

    def progresses(self, what):
        target = self.changes + 100
        wait("changes after " + what, lambda: self.failure or self.changes >= target, 60)
        check(not self.failure, "after %s: %r" % (what, self.failure))
        say("%s: %d changes" % (what, self.changes))


def ask(site, context, *request):
    with zgp.Peer(context, site.living[0].endpoint, 30) as peer:
        return peer.ask(*request)


def play_faults(site, watcher):
    watcher.progresses("the snapshot")
    site.end("n1")
    watcher.progresses("a failover")
    site.begin("n1").ready()
    site.wait_safe(3)
    watcher.progresses("a restart")
    site.add("n4")
    site.start("n4", "--data-dir", site.path("n4")).ready()
    site.wait_safe(4)
    watcher.progresses("a join")
    #  The coordinator is the hardest member to drain, because it is stopped before a successor can remove it
    coordinator = wait("a coordinator", site.coordinator, 20)
    site.tool("drain", coordinator.name)
    with zgp.Peer(site.context, coordinator.endpoint, 30) as drained:
        reply = drained.ask("CHANGES", MAP)
        check(reply.status != zgp.BADOP, "a drained member refuses watches: %r" % (reply,))
    coordinator.leave()
    site.wait_safe(3, 30)
    watcher.progresses("a drain")
    remaining = [node.name for node in site.living]
    site.end(*remaining)
    for name in remaining:
        site.begin(name)
    for name in remaining:
        site.nodes[name].ready()
    watcher.progresses("a restart of all members")
    site.wait_healed(3)


def catch_up(site, context, cursor):
    """Returns the last value of each key after a cursor, and the number of changes."""
    values, count = {}, 0
    while True:
        reply = ask(site, context, "CHANGES", MAP, None, cursor, {"count": 10000})
        check(reply.status == zgp.OK, "CHANGES: %r" % (reply,))
        cursor, changes, _ = reply.value
        if not changes:
            return values, count
        values.update((change[1], int(change[2])) for change in changes)
        count += len(changes)


def scenario():
    with SecuredSite(profile="lan") as site:
        key = site.path("reader.key")
        tool("keys", "user", "reader", "read:" + MAP, "--dir", site.keys, "--members", HOSTS, "--key", key)
        site.begin_all()
        site.wait_safe(3)
        with context_of(key) as reader:
            keys = [b"k%d" % number for number in range(KEYS)]
            with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
                check(all(reply.status == zgp.OK for reply in peer.batch([("PUT", MAP, key, "0") for key in keys])), "PUT")
            check(ask(site, reader, "CHANGES", "other").status == zgp.DENIED, "a watch without the read permission")
            first = ask(site, reader, "CHANGES", MAP).value[0]
            writer = Writer(site, site.context)
            writer.start()
            watcher = Watcher(site, reader, ask(site, reader, "CHANGES", MAP, None, None, {"snapshot": True}).value[0])
            watcher.start()
            try:
                play_faults(site, watcher)
                writer.finish()

                def stored():
                    with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
                        replies = peer.batch([("GET", MAP, key) for key in keys])
                    return {key: int(reply.value) for key, reply in zip(keys, replies)}

                wait("the watcher's copy to equal the map", lambda: watcher.failure or watcher.copy == stored(), 60)
            finally:
                writer.finish()
                watcher.finish()
            #  Nobody has used this cursor, so its history has only survived on replicas, learners and disks
            values, count = catch_up(site, reader, first)
            check(values == {key: value for key, value in watcher.copy.items() if value}, "the first cursor ends elsewhere")
            check(count == sum(values.values()), "%d changes for %d increments" % (count, sum(values.values())))
    return "%d changes, %d restarts of the watcher" % (watcher.changes, watcher.restarts)


if __name__ == "__main__":
    main("watch", scenario)
