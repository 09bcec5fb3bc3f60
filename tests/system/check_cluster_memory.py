#!/usr/bin/python3 -B
"""check_cluster_memory: three persistent, authenticated members at their memory limits still repair, restart and drain.
If the data cannot be evicted and does not fit, the tools say how much memory is missing.

SPDX-License-Identifier: MPL-2.0
"""
import re

from cluster import check, main, say, wait
from operated import OperatedSite

LIMIT = 8 << 20
VALUE = "v" * 1000


def start(site):
    site.begin_all()
    site.wait_balanced("n1")


def load(site, name, count):
    with open(site.path("input.tsv"), "w", encoding="ascii") as file:
        file.writelines("key %d\t%s\n" % (number, VALUE) for number in range(count))
    status, text = site.tool("n1", "--map", name, "load", site.path("input.tsv"), "--allow-eviction")
    check(status == 0, "cannot load map %s: %s" % (name, text))


def size(site, name):
    return int(site.tool("n1", "--map", name, "size")[1])


def used(site, name):
    stats = site.query(name, "stats")
    return stats["used_bytes"] + stats["index_bytes"]


def is_repaired(site):
    text = site.tool("n1", "check")[1]
    return "unreachable" in text and not re.search("fewer than|being copied|rejects", text)


def full_cache(site):
    start(site)
    check(site.tool("n1", "map", "set", "kept", "policy", "none")[0] == 0, "cannot declare the map")
    load(site, "kept", 2000)
    load(site, "cache", 16000)
    cached = size(site, "cache")
    status, text = site.tool("n1", "safe", "--capacity")
    check(cached < 12000 and status == 0 and "lack" not in text, "the cache is not full, or not safe")

    site.nodes["n3"].kill()
    wait("the survivors have evicted enough for all replicas", lambda: is_repaired(site), 60)
    wait("both are within their limits", lambda: max(used(site, "n1"), used(site, "n2")) <= LIMIT * 1.02, 10)
    check(size(site, "cache") > cached // 3, "far more was evicted than the replicas needed")
    say("repaired")

    start(site)
    load(site, "cache", 16000)
    status, text = site.tool("n1", "drain", "n2", "--wait", "60s")
    check(status == 0, "a member of a full cache cannot be drained: %s" % text)
    check(size(site, "kept") == 2000, "entries of a map without a policy were evicted")
    say("drained")


def move_by_hand(site):
    row = site.query("n1", "owner", "key 1")
    partition, source = str(row["partition"]), row["copies"][0]
    target, = set(site.names) - set(row["copies"])
    status, text = site.tool("n1", "move", partition, target, source)
    check(status != 0 and "no replica" in text, "an impossible move was not refused: %s" % text)
    status, text = site.tool("n1", "move", partition, source, target)
    check(status == 0, "the move has failed: %s" % text)
    site.wait_balanced("n1")
    holders = site.query("n1", "owner", "key 1")["copies"]
    check(target in holders and source not in holders, "rebalancing has undone the move")
    check("zgrid move %s --unpin" % partition in site.tool("n1", "check")[1], "check does not mention the pin")
    check(site.tool("n1", "move", partition, "--unpin")[0] == 0, "the partition cannot be unpinned")


def passes_with_warning(site):
    """The load may have started a move that evens out the bytes, and both commands fail until that ends."""
    status, text = site.tool("n2", "safe")
    return "the others lack" in text and status == site.tool("n2", "check")[0] == 0


def no_eviction(site):
    start(site)
    load(site, "data", 9500)
    wait("safe warns", lambda: "the others lack" in site.tool("n2", "safe")[1], 10)
    wait("safe and check pass despite the warning", lambda: passes_with_warning(site), 30)
    status, text = site.tool("n2", "safe", "--capacity")
    check(status == 1, "safe --capacity does not fail, but ends with %d: %s" % (status, text))
    move_by_hand(site)
    say("moved")

    site.nodes["n3"].kill()
    wait("the survivors are full", lambda: used(site, "n1") > LIMIT and "copied" not in site.tool("n1", "check")[1], 60)
    missing = re.search(r"member n1 needs (\d+) more bytes", site.tool("n1", "check")[1])
    check(missing and 1 << 20 < int(missing[1]) < 3 << 20, "check does not say how much memory is missing")
    check(site.query("n1", "stats")["nomem"] == 0, "a replica was sent although it could not fit")
    start(site)
    check(size(site, "data") == 9500, "entries were lost")


def scenario():
    settings = {"memory.limit": LIMIT, "cluster.return_wait": "0", "cluster.move_rate": "0"}
    with OperatedSite(sets=dict(settings, **{"memory.policy": "lru"})) as site:
        full_cache(site)
    with OperatedSite(sets=settings) as site:
        no_eviction(site)


if __name__ == "__main__":
    main("check_cluster_memory", scenario)
