"""write_faults: tries to break the promises of doc/consistency.md with every kind of write (every_write.py).

To add an attempt, write a function that takes a site and its workload, and decorate it with `attempt`. The workload is
verified when the function returns.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import itertools
import os
import shutil
import sys

import msgpack

import net
from cluster import Failed, check, main, rounds, say, wait, zgp
from every_write import ACKNOWLEDGED, UNKNOWN, Collection, EveryWrite, Lock, Worker
from secured import SecuredSite
from storage import need_power

ATTEMPTS = {}
SETTINGS = {"cluster.partitions": 12, "storage.log_bytes": "16MiB"}


def attempt(sets=(), through=(), **options):
    def register(function):
        ATTEMPTS[function.__name__] = function, through, {"profile": "lan", "sets": {**SETTINGS, **dict(sets)}, **options}
    return register


@attempt()
def crash(site, writes):
    """No acknowledged write is lost, and retries are executed once."""
    with writes.running():
        writes.await_progress()
        site.end(site.coordinator().name)
        writes.await_progress()


@attempt()
def pause(site, writes):
    """A deposed primary wakes up with requests and transactions in progress."""
    with writes.running():
        writes.await_progress()
        site.nodes["n1"].pause()
        wait("a failover", lambda: "n1" not in site.ids(), 30)
        site.nodes["n1"].resume()
        site.wait_safe(3)
        writes.await_progress()


@attempt()
def lost_disks(site, writes):
    """After two members have been replaced, every partition has a replica that was copied under load."""
    with writes.running():
        for name in ("n1", "n2"):
            writes.await_progress()
            site.end(name)
            shutil.rmtree(site.path(name))
            site.begin_all()
            site.wait_safe(3, 120)


@attempt()
def rolling_restart(site, writes):
    with writes.running():
        for node in site.nodes.values():
            writes.await_progress()
            node.leave()
            site.begin_all()
            site.wait_safe(3)


@attempt(members=5, copies=3)
def two_crashes(site, writes):
    with writes.running():
        writes.await_progress()
        site.end("n1", "n2")
        writes.await_progress()


@attempt(net=net.Net)
def isolation(site, writes):
    """A member is cut off and then dies. When the network heals, TCP still delivers what it had sent."""
    with writes.running(pause=0.01):
        writes.await_progress()
        site.net.cut(["n1"], ["n2", "n3"])
        wait("a failover", lambda: "n1" not in site.ids(), 30)
        site.end("n1")
        site.net.heal()
        writes.await_progress()


@attempt(net=net.Net)
def broken_link(site, writes):
    """Requests and the log take a detour, and their duplicates arrive when the link works again."""
    with writes.running():
        writes.await_progress()
        site.net.cut_one_way("n1", "n2")
        writes.await_progress()
        site.net.heal()
        site.wait_safe(3)
        writes.await_progress()


def disk_fault(site, writes, fault):
    """The faulty member then dies, and takes its disk with it."""
    with writes.running():
        writes.await_progress()
        site.powers["n1"].fault(fault)
        wait("n1 gives up its replicas", lambda: site.nodes["n1"] not in site.serving(), 60)
        writes.await_progress()
        if site.nodes["n1"].alive:
            site.end("n1", power=False)


@attempt(power=True)
def hung_disk(site, writes):
    disk_fault(site, writes, "hung")


@attempt(power=True)
def broken_disk(site, writes):
    disk_fault(site, writes, "broken")


def power_cuts(site, writes, may_lose):
    """Transactions stay whole and fencing tokens keep growing, even if writes are lost."""
    for _ in range(3):
        with writes.running(pause=0.01):
            writes.await_progress()
            site.end(*site.names)
            site.begin_all()
        say("  %d acknowledged writes were lost" % writes.verify(may_lose=may_lose))
        site.wait_safe(len(site.names))


@attempt({"storage.sync": "always"}, power=True)
def power_cut_with_sync(site, writes):
    power_cuts(site, writes, False)


@attempt({"storage.sync": "no"}, power=True)
def power_cut_without_sync(site, writes):
    power_cuts(site, writes, True)


@attempt({"storage.sync": "second"}, power=True, members=1, copies=1)
def power_cut_of_one_node(site, writes):
    power_cuts(site, writes, True)


@attempt()
def backup(site, writes):
    """A new cluster has everything that was acknowledged before the backup began, and only whole transactions."""
    with writes.running(pause=0.01):
        writes.await_progress()
        included = {writer: len(writer.outcomes) - 1 for writer in writes.writers}
        site.tool("backup", site.path("backup"))
    for writer, count in included.items():
        writer.outcomes[count:] = [UNKNOWN] * len(writer.outcomes[count:])
    site.end(*site.names)
    for name in site.names:
        shutil.rmtree(site.path(name))
    site.serve()
    site.tool("restore", site.path("backup"))


@attempt()
def watch(site, writes):
    """Each write is reported once and in order, across a failover."""
    writers = [writer for writer in writes.writers if not isinstance(writer, (Lock, Worker))]
    before = {writer: len(writer.read()[0]) for writer in writers}
    seen = collections.defaultdict(list)
    with writes.grid.map("default").watch() as changes:
        with writes.running():
            writes.await_progress()
            site.end("n1")
            writes.await_progress()
        writes.verify()
        while change := changes.poll(5):
            seen[change.key].append(change.value)
    for writer in writers:
        stored = writer.read()[0]
        expected = ["list" if isinstance(writer, Collection) else "".join("%d " % number for number in stored[:count + 1])
                    for count in range(before[writer], len(stored))]
        for key in writer.keys:
            check(seen[key] == expected, "the watch reports %s for %s, which has %s" % (seen[key], key, stored))


def check_decision_needs_min_sync(site, table):
    """Only the home lacks a replica, and its own key is in a map that allows that."""
    home = min(row[0] for row in table if "n3" in row[3])
    other = max(row[0] for row in table if "n3" not in row[3])
    keys = {zgp.partition_of(b"%d" % number, len(table)): b"%d" % number for number in range(1000)}
    if other < home:
        say("  no such transaction exists with this placement")
        return
    with zgp.Peer(site.context, site.nodes["n1"].endpoint, 30) as peer:
        def commit(name):
            records = [[1, "PUT", "lax", keys[home], b""], [2, "PUT", name, keys[other], b""]]
            return peer.ask("TRANSACT", None, None, [[], records]).status

        wait("a transaction without min_sync commits", lambda: commit("lax") == zgp.OK, 30)
        check(commit("default") == zgp.UNAVAILABLE, "a decision with one replica is not refused")


@attempt({"cluster.detection": 2000}, through=["n1"])
def min_sync(site, writes):
    """Writes begin before n3's silence is noticed. Then n2 is lost, and the operator recovers from n3."""
    site.admin("map", "default", "min_sync", "2")
    table = site.wait_settled(3)["table"]
    site.nodes["n3"].pause()
    for writer, outcome in writes.attempt().items():
        needs_n3 = any("n3" in table[zgp.partition_of(key.encode(), len(table))][3] for key in writer.keys)
        check(not needs_n3 or outcome != ACKNOWLEDGED, "%s is acknowledged with one replica" % writer.keys)
    check_decision_needs_min_sync(site, table)
    site.end("n2", "n3")
    site.begin("n3").ready()
    site.admin("map", "default", "min_sync", "1")

    def recover():
        site.nodes["n1"].ask(10, "ADMIN", ["recover", "all", "accept-data-loss"])
        return all(row[2] in ("n1", "n3") for row in site.newest()["table"])

    wait("the partitions are recovered", recover, 60)


def prepare(site, key, home, serial):
    """Locks a key as the late message of a dead member would. The transaction's home is the partition of `home`."""
    name, home = ("{%s}00000000000000aa.1.%x" % (tag, serial) for tag in (key, home))
    intent = msgpack.packb([0, 0, [home], [], [[1, "PUT", "default", key, b"-1"]]])
    with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
        reply = peer.ask("EXEC", "zgrid.intents", name, [[], [[1, "PUT", "zgrid.intents", name, intent]]])
    check(reply.status == zgp.OK, "cannot store an intent: %r" % (reply,))


@attempt(copies=1)
def late_intents(site, writes):
    """Intents end although nothing happens to the members and other intents are stuck. `check` reports the stuck ones."""
    def keys_on(name):
        keys = map(str, itertools.count())
        return (key for key in keys if table[zgp.partition_of(key.encode(), len(table))][2] == name)

    def is_free(key):
        with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
            return peer.ask("GET", "default", key).status == zgp.NOTFOUND

    table = site.newest()["table"]
    site.end("n3")
    wait("n3 is missed", lambda: "n3" not in site.ids(), 30)
    free, *stuck = itertools.islice(keys_on("n1"), 50)
    for serial, key in enumerate(stuck, 1):
        prepare(site, key, next(keys_on("n3")), serial)
    wait("check shows the lock", lambda: "oldest transaction lock on member n1" in site.tool("check", code=1), 30)
    prepare(site, free, next(keys_on("n2")), 0)
    wait("the key is unlocked", lambda: is_free(free), 10)
    site.begin_all()
    wait("all keys are unlocked", lambda: all(map(is_free, stuck)), 30)
    wait("the finding ends", lambda: "locked keys" not in {one["name"] for one in site.newest()["findings"]}, 30)


def play(name):
    function, through, options = ATTEMPTS[name]
    if options.get("power"):
        need_power()
    if options.get("net") and os.environ.get("CUTS") != "namespaces":
        say("  skipped, because it needs network namespaces")
        return
    with options.get("net", contextlib.nullcontext)() as network, SecuredSite(**{**options, "net": network}) as site:
        site.serve()
        with EveryWrite(site, through=through) as writes:
            writes.write()
            function(site, writes)
            writes.verify()


def write_faults_main(names):
    """Plays these attempts, or those that the command line names."""
    names = (sys.argv[1:] or list(names)) * rounds(1)
    if any("net" in ATTEMPTS[name][2] for name in names):
        net.enter()

    def play_all():
        failures = []
        for name in names:
            say(name)
            try:
                play(name)
            except Failed as failure:
                say("FAILED: %s: %s" % (name, failure))
                failures.append(name)
        check(not failures, "these attempts failed: " + " ".join(failures))
    main("every kind of write", play_all, 180 * len(names))
