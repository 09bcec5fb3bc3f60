#!/usr/bin/python3 -B
"""check_redis_mirror: `zgrid mirror` keeps a second cluster equal to the first through restarts of itself and of both
clusters, recovers from an expired cursor, and reports its lag. The test writes through the Redis gateways.

SPDX-License-Identifier: MPL-2.0
"""
import tempfile

import servers
from imports import Tool, collections
from mirrors import Mirror, Side
from servers import check, say


def checks_before_writing(source, target):
    Tool("-s", source.endpoint, "--key", source.admin, "mirror", "zgrid://%s/?key=%s" % (source.endpoint, source.admin)) \
        .ends(2, "MALFORMED", "same cluster")
    Tool("-s", source.endpoint, "--key", source.key, "mirror", target.endpoint).ends(5, "DENIED", "the target")
    Tool("-s", source.endpoint, "--key", source.key, "mirror", "redis://" + target.endpoint).ends(2, "MALFORMED", "zgrid://")
    Tool("-s", source.endpoint, "--key", source.key, "mirror", target.endpoint, "--metrics", "junk") \
        .ends(2, "MALFORMED", "--metrics needs HOST:PORT")
    source.tool("map", "create", "loose", "--mode", "ap")
    Mirror(source, target, "default", "loose").ends(5, "NOT_IN_AP_MODE", "map loose")
    target.send([("SET", "foreign", 1)])
    Mirror(source, target, "default").ends(1, "EXISTS", "1 key that", "--replace")
    check(target.entries() == {"foreign": ("1", False)} and not target.entries("zgrid.mirror"), "nothing was changed")


def follows_and_resumes(source, target):
    with Mirror(source, target, "--replace") as mirror:
        mirror.converges("the snapshot arrives")
        source.send([("DEL", "key:0"), ("EXPIRE", "key:1", 5000), ("PEXPIRE", "key:2", 1), ("PERSIST", "session"),
                     *[("INCR", "counter")] * 500, ("DM.PUT", "later", "key", "value")])
        mirror.converges("changes arrive")
        check(4000 < target.send([("TTL", "key:1")])[0] <= 5000, "the TTL")
        source.send([*collections("new:", 300), ("DEL", "old:set"), ("EXPIRE", "old:list", 5000), ("PERSIST", "old:hash"),
                     *[("RPUSH", "queue", "job" * 9)] * 400, ("LPOP", "queue"), ("SADD", "both", 1), ("SET", "both", 2)])
        mirror.converges("collections arrive")
        source.send([("RPUSH", "queue", "last"), ("DEL", "queue"), ("RPUSH", "queue", "again"), ("EXPIRE", "new:list", 5000)])
        mirror.converges("changes to large collections arrive")
        source.send([("DEL", *("new:" + name for name in ("list", "set", "hash", "zset", "stream")))])
        mirror.converges("deleted collections disappear")
        mirror.converges("a new map is found", "later")
        check("map loose is not mirrored" in mirror.errors, "an AP map is reported")
        mirror.stop()
    source.send([("DEL", "key:3"), ("SET", "key:4", "new"), ("DM.DESTROY", "later")])
    with Mirror(source, target) as mirror:
        mirror.converges("it resumes")
        mirror.converges("a map that was emptied meanwhile is emptied", "later")
        check(mirror.metric("changes_total") < 10, "only the new changes are copied")

        expected = target.entries()
        source.send([("MSET", "key:5", "x" * 3000, "key:8", "new")])
        mirror.ends(5, "TOOBIG", "key:5", "limits.value_max")
    Mirror(source, target, "default", "--finish").ends(5, "TOOBIG", "key:5")
    source.send([("SET", "key:5", "small"), ("RPUSH", "queue", "x" * 3000)])
    Mirror(source, target, "default").ends(5, "TOOBIG", "queue", "an element")
    check(target.entries() == expected, "a part of a transaction with an oversized value is copied")
    source.send([("RPOP", "queue")])
    with Mirror(source, target) as mirror:
        mirror.converges("it continues once the values are gone")
        target.kill()
        source.send([("SET", "during", "outage")])
        mirror.until("the lag grows", lambda: mirror.metric("lag_seconds") > 0.1)
        target.start()
        mirror.converges("it survives a restart of the target")
        source.kill()
        source.start()
        source.send([("DEL", "key:6")])
        mirror.converges("it survives a restart of the source")


def resynchronizes(source, target):
    """The last mirror was killed, so this one also has to wait for its lock."""
    source.send([("DEL", "key:7"), *[("SET", "churn", "%01000d" % number) for number in range(3000)]])
    with Mirror(source, target, "default", "--replace") as mirror:
        mirror.converges("an expired cursor leads to a full copy")
        check(mirror.metric("resyncs_total") == 1, "the full copy is counted")
        target.tool("--map", "default", "destroy", "--yes")
        mirror.until("lost keys count as lag", lambda: mirror.metric("missing_keys") and mirror.metric("lag_seconds") > 2)
        mirror.until("the loss is reported", lambda: "has evicted or deleted at least" in mirror.errors)
        Tool("-s", target.endpoint, "--key", target.admin, "promote", "default").ends(1, "MISMATCH", "evicted or deleted")
        target.tool("--map", "zgrid.mirror", "del", "default")
        mirror.converges("deleting the cursor forces a new copy")
        check("mirroring map" not in mirror.errors, "a recovery is not a warning: " + mirror.errors)
        target.restart_empty()
        mirror.converges("a target that has lost its data is filled again")
        expected = target.entries()
        source.restart_empty()
        mirror.ends(5, "CLUSTER_MISMATCH", "--replace")
    Mirror(source, target, "default", "--replace").ends(5, "CLUSTER_MISMATCH", "is empty in this source")
    check(target.entries() == expected, "a source that has lost its data does not erase the copy")


def promotes_without_ap_maps(source, target):
    source.send([("SET", "fresh", 1)])
    source.tool("map", "create", "loose", "--mode", "ap")
    with Mirror(source, target, "--replace", "--yes") as mirror:
        mirror.converges("a new mirror may replace the copy")
        Tool("-s", target.endpoint, "--key", target.admin, "promote").ends(6, None, "map loose was not mirrored")


def scenario():
    with tempfile.TemporaryDirectory() as directory, \
            Side(directory, "source", ["read:*", "monitor"], "--set", "memory.history=1M") as source, \
            Side(directory, "target", ["read,write:*", "lock:zgrid.mirror"], "--set", "limits.value_max=2000") as target:
        source.send([*(("SET", "key:%d" % number, number) for number in range(1000)), ("SET", "session", 1, "EX", 5000),
                     *collections("old:", 3)])
        for test in checks_before_writing, follows_and_resumes, resynchronizes, promotes_without_ap_maps:
            say(test.__name__)
            test(source, target)


servers.cluster.main("mirror", scenario)
