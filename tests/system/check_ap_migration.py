#!/usr/bin/python3 -B
"""check_ap_migration: the entries of an AP map move with their partition. None is lost when a member leaves with the only
replica, or when members are destroyed as soon as the cluster says that this is safe.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import sys

import net

net.enter()
if os.environ.get("CUTS") != "namespaces":
    print("slow links need network namespaces")
    sys.exit(77)

from cluster import Cluster, check, main, say, wait, zgp  # noqa: E402

MAP = "near"
ENTRIES = {b"small%d" % number: b"%05d" % number * 400 for number in range(6000)}
ENTRIES |= {b"large%d" % number: b"%02d" % number * 1000000 for number in range(6)}
BATCHES = [list(ENTRIES)[at:at + 200] for at in range(0, 6000, 200)] + [[key] for key in list(ENTRIES)[6000:]]


def declare(cluster):
    cluster.admin("map", MAP, "mode", "ap", "min_sync", "1")
    wait("all know the map", lambda: all(cluster.state(node)["maps"] for node in cluster.living), 20)


def fill(cluster):
    with zgp.Peer(cluster.context, cluster.living[0].endpoint, 60) as peer:
        for keys in BATCHES:
            wait("a batch is written", lambda: all(
                reply.status == zgp.OK for reply in peer.batch([("PUT", MAP, key, ENTRIES[key], None) for key in keys])), 60)


def slow_down(cluster):
    """Copying the entries then takes seconds, while the partitions' snapshots are empty and take no time."""
    for number in range(1, len(cluster.nodes) + 1):
        subprocess.run(["tc", "qdisc", "add", "dev", "m%d" % number, "root", "tbf", "rate", "40mbit", "burst", "64kb",
                        "latency", "50ms"], check=True)


def check_entries(cluster, when):
    missing = 0
    with zgp.Peer(cluster.context, cluster.living[0].endpoint, 60) as peer:
        def read(keys):
            replies = peer.batch([("GET", MAP, key, None, None) for key in keys])
            return replies if all(reply.status in (zgp.OK, zgp.NOTFOUND) for reply in replies) else None

        for keys in BATCHES:
            replies = wait("a batch is read", lambda: read(keys), 60)
            missing += sum(reply.value != ENTRIES[key] for key, reply in zip(keys, replies))
    check(not missing, "%d of %d entries are missing %s" % (missing, len(ENTRIES), when))
    say("all entries are there " + when)


def leave_with_the_only_replica():
    with net.make() as network, Cluster(copies=1, partitions=4, net=network, profile="lan") as cluster:
        cluster.up(2)
        declare(cluster)
        fill(cluster)
        slow_down(cluster)
        check(cluster.nodes["n2"].leave() == 0, "the member has not handed over its partitions")
        check_entries(cluster, "after a member has left")


def destroy_members_when_safe():
    with net.make() as network, Cluster(copies=2, partitions=4, net=network, profile="lan") as cluster:
        cluster.up(3)
        declare(cluster)
        fill(cluster)
        #  Writes are replicated asynchronously, so the first failure could lose the latest ones.
        wait("every entry has two replicas",
             lambda: sum(node.ask(5, "STATS").value["ap_entries"] for node in cluster.living) == 2 * len(ENTRIES), 60)
        slow_down(cluster)
        for node in cluster.living:
            node.kill()
            cluster.start(node.name).ready()
            cluster.wait_safe(3)
        check_entries(cluster, "after every member was replaced")


def destroy_a_member_after_a_split():
    """Nobody has a quorum during the split, so the member that takes the writes never leaves the in-sync set."""
    with net.make() as network, Cluster(copies=3, partitions=4, net=network, profile="lan") as cluster:
        cluster.up(3)
        declare(cluster)
        network.cut(["n1"], ["n2", "n3"])
        network.cut(["n2"], ["n3"])
        fill(cluster)
        slow_down(cluster)
        network.heal()
        cluster.wait_safe(3)
        cluster.nodes["n1"].kill()
        wait("the others have merged their entries",
             lambda: all(node.ask(5, "STATS").value["ap_entries"] == len(ENTRIES) for node in cluster.living), 60)
        check_entries(cluster, "after a member that was cut off has been destroyed")


def fill_up_unevenly():
    """The others reach their limits first, and must still accept the writes that n1 has acknowledged."""
    with Cluster(copies=3, partitions=4, profile="lan", sets={"memory.limit": "8000KiB"}) as cluster:
        cluster.add("n1", "n2", "n3")
        for name in cluster.nodes:
            cluster.start(name, "--set", "cluster.expect=3", *(("--set", "memory.limit=8200KiB") if name == "n1" else ()))
        for node in cluster.nodes.values():
            node.ready()
        cluster.wait_settled(3)
        declare(cluster)
        written = 0
        with zgp.Peer(cluster.context, cluster.nodes["n1"].endpoint, 60) as peer:
            for keys in BATCHES:
                replies = peer.batch([("PUT", MAP, key, ENTRIES[key], None) for key in keys])
                written += sum(reply.status == zgp.OK for reply in replies)
        check(2000 < written < 6000, "%d entries were written" % written)
        wait("every member has every entry",
             lambda: all(node.ask(5, "STATS").value["ap_entries"] == written for node in cluster.living), 30)
        cluster.wait_safe(3)


def scenario():
    fill_up_unevenly()
    destroy_a_member_after_a_split()
    leave_with_the_only_replica()
    destroy_members_when_safe()
    return "%d entries" % len(ENTRIES)


main("AP entries move with their partition", scenario)
