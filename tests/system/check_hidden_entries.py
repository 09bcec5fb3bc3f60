#!/usr/bin/python3 -B
"""check_hidden_entries: a map with entries cannot be declared AP, and entries that a stored data directory hides that way
come back, from the cluster or from a backup.

hidden-entries.tar.gz is the data directory of a standalone node of release 0.4.0. Its map `default` had the strings key0 to
key99 and the hash `session` when it was declared AP. After that, key0 and `later` were set to "newer". The map `orders` has
100 entries.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil

from cluster import SOURCE, Cluster, Node, check, main, wait, zgp
from storage import Disk
from tool_runs import fill, redis, refuses, run, size, start


def log_of(node: Node) -> str:
    with open(node.log, encoding="utf-8") as log:
        return log.read()


def refuses_to_hide(node: Node) -> None:
    fill(node, "users", 200)
    refuses(node, "would hide the 200 entries", "map", "create", "users", "--mode", "ap", code=1)
    refuses(node, "would hide the 200 entries", "map", "set", "users", "ttl", "1h", "mode", "ap", code=1)
    reply = node.ask(10, "ADMIN", ["map", "users", "mode", "ap"])
    check(reply.status == zgp.MISMATCH and size(node, "users") == 200, "ADMIN returns %r" % (reply,))
    with zgp.Peer(node.cluster.context, node.endpoint, 10) as peer:
        peer.ask("UPDATE", "jobs", b"q", ["RPUSH", "job"])
        check(peer.ask("TAKE", "jobs", b"q", None, {"px": 60000}).status == zgp.OK, "cannot take the job")
    refuses(node, "leased jobs", "map", "create", "jobs", "--mode", "ap", code=1)


def standalone() -> None:
    with Disk() as disk:
        node = start(disk)
        refuses_to_hide(node)
        node.leave()
        start(disk, "--set", "maps.users.mode=ap", "--set", "maps.loose.mode=ap", "--set", "maps.loose.policy=lru")
        check(size(node, "users") == 200 and "AP mode would hide" in log_of(node), "the configuration has hidden entries")
        check("no effect on an AP map" in log_of(node), "the log does not mention the policy")
        refuses(node, "events all has no effect", "map", "set", "loose", "events", "all", code=2)
        said = run(node, "map", "set", "loose", "ttl", "1h").stderr
        check("policy lru has no effect" in said and "events" not in said, "map set says: " + said)


def ap_records(cluster: Cluster) -> int:
    stats = [node.ask(10, "STATS").value for node in cluster.living]
    return sum(one["ap_entries"] + one["ap_tombstones"] for one in stats)


def in_a_cluster() -> None:
    with Cluster() as cluster:
        first, second, _ = cluster.up(3).living
        refuses_to_hide(second)
        refuses(first, "only an AP map", "map", "revert", "users", code=1)
        run(first, "map", "create", "loose", "--mode", "ap")
        wait("all members know the map", lambda: all(node.state()["maps"] for node in cluster.living), 20)
        fill(first, "loose", 50)
        wait("the entries are replicated", lambda: ap_records(cluster) == 100, 30)
        refuses(first, "would discard the 50 entries", "map", "revert", "loose", code=1)
        run(first, "--map", "loose", "destroy", "--yes")
        wait("the map is empty", lambda: size(first, "loose") == 0, 30)
        run(first, "map", "revert", "loose")
        wait("the tombstones are dropped", lambda: ap_records(cluster) == 0, 20)
        check(run(first, "--map", "loose", "incr", "count").stdout == "1\n", "the map is not CP")


def check_recovered(node: Node) -> None:
    with redis(node) as wire:
        found = [wire.value("GET", "key0"), wire.value("GET", "key1"), wire.value("HGET", "session", "user"),
                 wire.value("DBSIZE")]
    check(found == [b"newer", b"hidden", b"ann", 102], "the map has %r" % found)


def revert(node: Node) -> None:
    """Follows the steps in doc/upgrading.md."""
    saved = run(node, "dump").stdout
    run(node, "destroy", "--yes")
    run(node, "map", "revert", "default")
    run(node, "load", "-", text=saved)


def restore(backup: str) -> None:
    with Disk() as disk:
        node = start(disk)
        refuses(node, "zgrid set copies 2", "restore", backup, code=5)
        run(node, "set", "copies", "2")
        said = run(node, "restore", backup, code=6).stderr
        check("101 entries of map default were hidden" in said, "restore says: " + said)
        check((size(node, "default"), size(node, "orders")) == (2, 100), "the restored maps differ from the saved ones")
        revert(node)
        run(node, "restore", backup, "--map", "default", "--merge")
        check_recovered(node)
    with Disk() as disk:
        node = start(disk)
        run(node, "restore", backup, "--map", "default", code=6)
        check(size(node, "default") == 2, "hidden entries were restored into an AP map")
        run(node, "destroy", "--yes")
        run(node, "map", "revert", "default")
        run(node, "restore", backup, "--map", "default")
        check_recovered(node)


def already_hidden() -> None:
    with Disk() as disk:
        shutil.unpack_archive(os.path.join(SOURCE, "tests", "system", "hidden-entries.tar.gz"), disk.disk)
        shutil.move(os.path.join(disk.disk, "storage"), disk.data)
        node = start(disk, "--adopt")

        def is_reported() -> bool:
            return any(finding["name"] == "hidden entries" for finding in node.state()["findings"])
        wait("the hidden entries are reported", is_reported, 30)
        backup = os.path.join(disk.disk, "backup")
        run(node, "set", "copies", "2")
        run(node, "map", "set", "orders", "min_sync", "2")
        run(node, "backup", backup, "--verify", "--fast")
        restore(backup)
        revert(node)
        check_recovered(node)
        wait("the report ends", lambda: not is_reported(), 30)
        node.kill()
        check_recovered(start(disk))


def scenario() -> None:
    standalone()
    in_a_cluster()
    already_hidden()


main("entries that AP mode would hide", scenario, 180)
