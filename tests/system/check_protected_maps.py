#!/usr/bin/python3 -B
"""check_protected_maps: nothing empties or replaces a protected map until an administrator lifts the protection.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os

from cluster import Cluster, Node, check, main, wait, zgp
from secured import SecuredSite
from storage import Disk
from tool_runs import fill, redis, redis_url, refuses, run, size, start

ENTRIES = 100


def is_protected(node: Node, name: str) -> bool:
    return bool(json.loads(run(node, "--json", "map", "show", name).stdout)[0]["protected"] == "yes")


def try_protocols(cluster: Cluster, node: Node) -> None:
    with zgp.Peer(cluster.context, node.endpoint, 20) as peer:
        for options in {}, {"locks": True}, {"partition": 3}:
            reply = peer.ask("DESTROY", "default", None, None, options)
            check(reply.status == zgp.DENIED, "DESTROY with %r returns %r" % (options, reply))
    refuses(node, "the map is protected", "destroy", "--yes", code=5)
    with redis(node) as wire:
        for words in ("FLUSHDB",), ("FLUSHALL", "ASYNC"), ("DM.DESTROY", "default"):
            check("is protected" in wire.value(*words), "%r is not refused" % (words,))
        wire.value("MULTI")
        wire.value("FLUSHALL")
        check("is protected" in wire.value("EXEC")[0], "FLUSHALL is not refused in a transaction")
        for flush in "FLUSHDB", "FLUSHALL":
            check("not allowed" in wire.value("EVAL", "return redis.call('%s')" % flush, "0"), "a script calls " + flush)
        wire.value("SELECT", "1")
        wire.value("SET", "kept", "1")
        check("is protected" in wire.value("FLUSHALL") and wire.value("DBSIZE") == 1, "FLUSHALL has emptied another map")
        wire.value("FLUSHDB")
        check(wire.value("DBSIZE") == 0, "an unprotected database cannot be flushed")
    check(size(node, "default") == ENTRIES, "entries were removed")


def try_settings(node: Node) -> None:
    for setting in ("idle", "3600ms"), ("ttl", "1h"), ("max_bytes", "512B"), ("max_entries", "1"), ("policy", "lru"):
        refuses(node, "the map is protected", "map", "set", "default", *setting, code=5)
    run(node, "map", "set", "default", "events", "put")
    run(node, "map", "reset", "default")
    check(is_protected(node, "default"), "map reset lifts the protection")


def try_tools(node: Node, other: Node) -> None:
    fill(other, "default", 1)
    for flag in "--replace", "--follow":
        refuses(node, "the map is protected", "import", redis_url(other), flag, code=5)
    refuses(other, "the map is protected", "mirror", node.endpoint, "default", "--replace", code=5)
    run(node, "import", redis_url(other))
    reply = node.ask(10, "ADMIN", ["restore", "begin", "2"])
    check(reply.status == zgp.DENIED, "a restore begins: %r" % (reply,))
    check(size(node, "default") == ENTRIES, "entries were removed")


def restore(backup: str) -> None:
    with Disk() as disk:
        node = start(disk)
        #  An interrupted restore leaves the backup's maps protected, which must not keep it from being cancelled.
        disk.admin("restore", "begin", "2")
        disk.admin("map", "default", "protected", "yes")
        disk.admin("restore", "empty", "1")
        run(node, "restore", "--abort")
        run(node, "restore", backup)
        check(is_protected(node, "default") and size(node, "default") == ENTRIES, "the protection is not restored")
        node.leave()
        start(disk, "--set", "maps.default.idle=1")
        shown = run(node, "map", "show", "default").stdout.split()
        check(shown[shown.index("idle") + 1] == "-" and is_protected(node, "default"), "the configuration wins: %r" % shown)
        try_protocols(disk, node)


def in_a_cluster() -> None:
    with Cluster() as cluster, Disk() as other:
        node = cluster.up(3).living[1]
        fill(node, "default", ENTRIES)
        run(node, "map", "set", "default", "protected", "yes")
        run(node, "map", "set", "loose", "mode", "ap", "protected", "true")
        wait("all members know the maps", lambda: all(len(one.state()["maps"]) == 2 for one in cluster.living), 20)
        refuses(node, "the map is protected", "--map", "loose", "destroy", "--yes", code=5)
        try_protocols(cluster, node)
        try_settings(node)
        try_tools(node, start(other))
        backup = os.path.join(other.disk, "backup")
        run(node, "backup", backup, "--fast")
        other.node.kill()
        restore(backup)
        check(run(node, "del", "key0").stdout == "1\n", "a single key cannot be deleted")
        run(node, "map", "set", "default", "protected", "no")
        wait("all members know that", lambda: not any(is_protected(one, "default") for one in cluster.living), 20)
        check(run(node, "destroy", "--yes").stdout == "%d\n" % (ENTRIES - 1), "the map cannot be destroyed")


def with_users() -> None:
    with SecuredSite() as site:
        site.serve()
        node = site.nodes["n1"]
        site.tool("put", "key", "value")
        run(node, "--key", site.admin_key, "map", "set", "default", "protected", "yes")
        run(node, "--key", site.app_key, "map", "set", "default", "protected", "no", code=5)
        refuses(node, "the map is protected", "--key", site.app_key, "destroy", "--yes", code=5)


def scenario() -> None:
    in_a_cluster()
    with_users()


main("protected maps", scenario, 180)
