"""write_faults: tries to break the promises of doc/consistency.md with every kind of write (every_write.py).

To add an attempt, write a function that takes a site and its workload, and decorate it with `attempt`. The workload is
verified when the function returns.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import itertools
import json
import os
import shutil
import sys
import time

import msgpack

import net
from cluster import PATIENCE, Failed, check, main, rounds, say, wait, zgp
from every_write import ACKNOWLEDGED, AP_KINDS, ERRORS, KINDS, REFUSED, UNKNOWN, Collection, EveryWrite, Lock, Worker
from secured import SecuredSite
from storage import need_power

SHORT = ["crash", "min_sync", "late_intents"]
ATTEMPTS = {}
SETTINGS = {"cluster.partitions": 12, "storage.log_bytes": "16MiB"}


def attempt(sets=(), through=(), kinds=KINDS, **options):
    def register(function):
        workload = {"through": through, "kinds": kinds}
        ATTEMPTS[function.__name__] = function, workload, {"profile": "lan", "sets": {**SETTINGS, **dict(sets)}, **options}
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


def holders(table, key):
    return set(table[zgp.partition_of(key.encode(), len(table))][3])


def await_removal(site, name):
    wait(name + " is removed", lambda: all(name not in row[3] for row in wait("a view", site.newest, 30)["table"]), 60)


def recover(site):
    """Accepts the loss of the partitions that have no usable replica."""
    def is_recovered():
        site.living[0].ask(10, "ADMIN", ["recover", "all", "accept-data-loss"])
        return all(row[2] in [node.name for node in site.living] for row in site.newest()["table"])

    wait("the partitions are recovered", is_recovered, 60)


def check_unavailable(writes, table, members):
    """Keys whose replicas were on these members must get errors, not old data. Returns the writers of such keys."""
    affected = [writer for writer in writes.writers if any(holders(table, key) == members for key in writer.keys)]
    check(affected, "no writer uses a partition of %s" % members)

    def probe(writer):
        if writer in affected:
            with contextlib.suppress(*ERRORS):
                raise Failed("%s is read without an in-sync replica: %s" % (writer.keys, writer.read()))
            check(writer.attempt() != ACKNOWLEDGED, "%s is written without an in-sync replica" % writer.keys)

    writes.each(probe)
    return affected


@attempt({"cluster.partitions": 4}, members=5)
def two_unrelated_members(site, writes):
    shared = [set(row[3]) for row in site.newest()["table"]]
    pairs = itertools.combinations([node.name for node in site.serving()], 2)
    with writes.running():
        writes.await_progress()
        site.end(*next(pair for pair in pairs if set(pair) not in shared))
        writes.await_progress()


@attempt()
def removed_member_takes_over(site, writes):
    """Nothing was written while n1 was away, so its replicas are still complete."""
    site.tool("verify")  # Lets the cleanup of finished transactions reach both replicas first
    site.nodes["n1"].pause()
    await_removal(site, "n1")
    site.end("n2")
    site.nodes["n1"].resume()


def last_replica_fails(site, restarts, loses_disk):
    """n1 misses some writes, and returns only after n2 has failed. Only those writes may be lost, and only with n2's disk."""
    table, first = site.newest()["table"], site.nodes["n1"]
    with EveryWrite(site, prefix="recent", through=["n3"], timeout=3) as recent:
        (first.kill if restarts else first.pause)()
        await_removal(site, "n1")
        recent.write()
        site.end("n2")
        if restarts:
            site.begin("n1").ready()
        else:
            first.resume()
        wait("n1 and n3 form a quorum", lambda: set(site.ids()) == {"n1", "n3"}, 60)
        affected = check_unavailable(recent, table, {"n1", "n2"})
        site.tool("check", code=1)
        if loses_disk:
            recover(site)
            verify_others(recent, affected)
        else:
            site.begin_all()
            recent.verify()


def verify_others(writes, affected):
    """The affected writers have lost data, possibly half of a transaction, so they only have to be able to write again."""
    deadline = time.monotonic() + 60 * PATIENCE
    writes.each(lambda one: one.write_until_acknowledged(deadline) if one in affected else one.verify(deadline, False))


@attempt()
def removal_then_crash(site, _):
    last_replica_fails(site, restarts=False, loses_disk=False)


@attempt()
def removal_then_lost_disk(site, _):
    last_replica_fails(site, restarts=False, loses_disk=True)


@attempt()
def crash_then_crash(site, _):
    last_replica_fails(site, restarts=True, loses_disk=False)


@attempt()
def crash_then_lost_disk(site, _):
    last_replica_fails(site, restarts=True, loses_disk=True)


@attempt(members=5, kinds=())
def both_replicas_are_lost(site, _):
    """Only the partitions that the two members shared are lost, and fencing tokens keep growing even there."""
    table = site.newest()["table"]
    lost = set(table[0][3])
    with EveryWrite(site, width=5, through=set(site.names) - lost, timeout=3) as writes:
        writes.write()
        site.end(*lost)
        wait("both are missed", lambda: not lost & set(site.ids()), 60)
        affected = check_unavailable(writes, table, lost)
        recover(site)
        verify_others(writes, affected)


@attempt(members=5, net=net.Net)
def links_of_two_members(site, writes):
    """Either replica of a partition may be blamed. The other one then crashes, and nothing is lost once it returns."""
    first, second = site.newest()["table"][0][3]
    others = [name for name in site.names if name not in (first, second)]
    with writes.running():
        writes.await_progress()
        site.net.cut([first], [second, others[0]])
        site.net.cut([second], [others[1]])
        wait("a replica is removed", lambda: not {first, second} <= set(site.newest()["table"][0][3]), 60)
        site.end(first if first in site.newest()["table"][0][3] else second)
        site.net.heal()
        site.begin_all()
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


@attempt(power=True)
def slow_disk(site, writes):
    disk_fault(site, writes, "throttled")


@attempt({"storage.log_bytes": "1MiB"}, power=True)
def full_disk(site, writes):
    """The log is small, so that the writers soon use up the space that was allocated in advance."""
    disk_fault(site, writes, "full")


@attempt({"storage.log_bytes": "1MiB"}, power=True)
def all_disks_are_full(site, writes):
    """No member can take over, so writes are refused. They resume when there is space, and survive a power cut."""
    with writes.running(pause=0.01):
        for disk in site.powers.values():
            disk.fault("full")
        wait("every kind of write fails", lambda: {type(one) for one in writes.writers if one.last_error} == set(KINDS), 90)
        site.tool("check", code=1)
        for disk in site.powers.values():
            disk.fault("")
        writes.await_progress()
        site.end(*site.names)
        site.begin_all()


@attempt(power=True)
def all_disks_are_slow(site, writes):
    """Writes continue, and the power fails while many of them wait for a sync."""
    with writes.running():
        for disk in site.powers.values():
            disk.fault("crawling")
        writes.await_progress()
        site.end(*site.names)
        for disk in site.powers.values():
            disk.fault("")
        site.begin_all()


@attempt()
def deleted_directory(site, writes):
    with writes.running():
        writes.await_progress()
        shutil.rmtree(site.path("n1"), ignore_errors=True)
        await_removal(site, "n1")
        writes.await_progress()


def await_convergence(site):
    site.wait_settled(len(site.names))
    wait("the replicas converge", lambda: not json.loads(site.tool("--json", "verify"))["unconverged"], 60)


@attempt(kinds=AP_KINDS)
def ap_refusals(site, writes):
    """Writes that need a single current value are refused, and leave nothing behind."""
    with EveryWrite(site) as others:
        for writer, outcome in others.attempt().items():
            check(outcome == REFUSED, "%s is %s in an AP map" % (writer.name, outcome))
            check(writer.redis(["EXISTS", *writer.keys]) == 0, "%s was refused, but has stored something" % writer.name)
    await_convergence(site)


@attempt(kinds=AP_KINDS, net=net.Net)
def ap_isolation(site, writes):
    """Both sides accept writes to the replicas that they hold, and all of them survive the merge."""
    table = site.newest()["table"]
    with EveryWrite(site, kinds=AP_KINDS, prefix="near", through=["n1"]) as near, \
            EveryWrite(site, kinds=AP_KINDS, prefix="far", through=["n2", "n3"]) as far:
        near.write()
        far.write()
        await_convergence(site)
        site.net.cut(["n1"], ["n2", "n3"])
        await_removal(site, "n1")
        far.write(3)
        deadline = time.monotonic() + 30 * PATIENCE
        near.each(lambda writer: "n1" in holders(table, writer.keys[0]) and writer.write_until_acknowledged(deadline))
        site.net.heal()
        await_convergence(site)
        near.verify()
        far.verify()


@attempt(kinds=AP_KINDS, power=True)
def ap_power_cuts(site, writes):
    """Members that return with their directories bring back their writes, but no deleted entries."""
    with writes.running(pause=0.02):
        for names in (["n1"], site.names):
            writes.await_progress()
            site.end(*names)
            if site.living:
                writes.await_progress()
            site.begin_all()
    await_convergence(site)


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


@attempt({"storage.sync": "second"}, power=True)
def power_cut_with_periodic_sync(site, writes):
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
        needs_n3 = any("n3" in holders(table, key) for key in writer.keys)
        check(not needs_n3 or outcome != ACKNOWLEDGED, "%s is acknowledged with one replica" % writer.keys)
    check_decision_needs_min_sync(site, table)
    site.end("n2", "n3")
    site.begin("n3").ready()
    site.admin("map", "default", "min_sync", "1")
    recover(site)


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
    function, workload, options = ATTEMPTS[name]
    if options.get("power"):
        need_power()
    if options.get("net") and os.environ.get("CUTS") != "namespaces":
        say("  skipped, because it needs network namespaces")
        return
    with options.get("net", contextlib.nullcontext)() as network, SecuredSite(**{**options, "net": network}) as site:
        site.serve()
        if workload["kinds"] == AP_KINDS:
            site.tool("map", "create", "default", "--mode", "ap")
            site.wait_settled(len(site.names))
        with EveryWrite(site, **workload) as writes:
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
