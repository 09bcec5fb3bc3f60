#!/usr/bin/python3 -B
"""check_loaded_caches: `load` and `restore` exit with 0 only if a cache keeps all their entries, and the backup of a full cache
fits into equal limits.

SPDX-License-Identifier: MPL-2.0
"""
import itertools
import json
import os
import subprocess
import tempfile

from check_cluster_keys import tool as keys_tool
from cluster import BUILD, Cluster, check, main, say, wait
from secured import HOSTS, SecuredSite


def tool(endpoint, *words, text=None, code=0):
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "--server", endpoint, *words], input=text, text=True,
                          capture_output=True, timeout=120, check=False)
    check(done.returncode == code, "%r exits with %d: %s" % (words, done.returncode, done.stderr))
    return done.stdout + done.stderr


def lines(prefix, count, size=1):
    return "".join(json.dumps({"key": "%s%d" % (prefix, number), "value": "x" * size}) + "\n" for number in range(count))


def restores_a_full_cache(directory):
    sets = {"memory.limit": 4000000, "memory.policy": "lru"}
    backup = os.path.join(directory, "backup")
    with Cluster(copies=3, sets=sets) as source:
        source.up(3)
        endpoint = source.living[0].endpoint
        tool(endpoint, "load", "-", "--allow-eviction", text=lines("k", 20000, 200))
        for step in range(40):  # Small loads use up the room that the large one has freed in advance
            tool(endpoint, "load", "-", "--allow-eviction", text=lines("s%d-" % step, 25, 200))
        tool(endpoint, "backup", backup, "--fast")
    with Cluster(copies=3, sets=sets) as target:
        target.up(3)
        endpoint = target.living[0].endpoint
        restored = json.loads(tool(endpoint, "--json", "restore", backup))["entries"]
        check(int(tool(endpoint, "size")) == restored, "entries are missing")


def tags_with_one_backup(site):
    """Finds hash tags in two partitions that have different primaries, and the same backup."""
    owners = {}
    for number in itertools.count():
        tag = "{%d}" % number
        owner = json.loads(site.tool("--json", "owner", tag))
        primary, backup = owner["copies"]
        for (other_primary, other_backup), other in owners.items():
            if other_backup == backup and other_primary != primary:
                return other, tag
        owners[primary, backup] = tag


def notices_late_evictions():
    """Both primaries have room for their keys, so only the backup that they share overflows."""
    with SecuredSite(sets={"memory.entries": 1000, "memory.policy": "lru", "cluster.copies": 2}) as site:
        for name, rights in ("reader", "read,write:*"), ("writer", "write:*"):
            keys_tool("keys", "user", name, rights, "--dir", site.keys, "--members", HOSTS, "--key", site.path(name + ".key"))
        site.serve()
        wait("the policy is agreed", lambda: json.loads(site.tool("--json", "stats"))["evicting"], 60)
        first, second = tags_with_one_backup(site)

        def load(user, text, *words, code=0):
            return tool(site.endpoints, "--key", site.path(user + ".key"), "load", "-", *words, text=text, code=code)

        for user in "admin", "reader":
            load(user, lines(first, 600))
            check("evicted" in load(user, lines(second, 600), code=6), "no reason")
            site.tool("destroy", "--yes")
        check("monitor or read" in load("writer", lines("k", 1), code=5), "no advice")
        check(int(site.tool("size")) == 0, "a rejected load has stored entries")
        load("writer", lines("k", 1), "--allow-eviction")
        site.tool("map", "set", "lasting", "policy", "none")
        wait("all members know the map", lambda: all(
            "lasting" in tool(node.endpoint, "--key", site.admin_key, "map", "list") for node in site.living), 20)
        load("writer", lines("k", 1), "--map", "lasting")


def scenario():
    with tempfile.TemporaryDirectory() as directory:
        restores_a_full_cache(directory)
    say("a full cache fits")
    notices_late_evictions()


main("loading and restoring caches", scenario, 300)
