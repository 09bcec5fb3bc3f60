#!/usr/bin/python3 -B
"""check_full_upgrade: release 0.4 did not count fences toward memory.limit. A node or cluster that it has filled keeps every
entry through the upgrade, later restarts and migrations, and still accepts new fenced keys.

SPDX-License-Identifier: MPL-2.0
"""
import json
import tempfile

from releases import build
from deployment import NAMES, Deployment
from cluster import BUILD, check, main, say, wait, zgp

OLD = build("0.4")
LIMIT = 4 << 20
BATCH = 200
SHOWN = "evicted nomem entries used_bytes index_bytes fence_bytes allowance_bytes".split()


def stats(node):
    return wait("statistics", lambda: node.ask(10, "STATS"), 60).value


def key(number):
    """With one hash tag, the lock table is larger than a chunk, and rebalancing cannot overfill a member."""
    return b"{tag}%d" % number


def fill(cluster):
    """The index takes up to 6.5% of the limit, and later keys 2.2%. A replica rightly asks for evictions in the last 1/32."""
    count = 0
    while max(one["used_bytes"] for one in map(stats, cluster.living)) < 0.86 * LIMIT:
        count = add_keys(cluster, count)
    return count


def verify(cluster, count, when):
    def is_complete():
        members = [stats(node) for node in cluster.living]
        shown = [{name: one.get(name) for name in SHOWN} for one in members]
        check(not any(one["evicted"] or one["nomem"] for one in members), "data was evicted or refused %s: %r" % (when, shown))
        return all(sum(one[name] for one in members) == count * min(2, cluster.size) for name in ("entries", "lock_floors"))
    with cluster.peer() as peer:
        requests = [("PUT", "m", key(number), b"stale", {"fence": 4}) for number in range(0, count, 50)]
        wait("stale tokens are refused " + when, lambda: all(reply.status == zgp.FENCED for reply in peer.batch(requests)), 60)
    wait("every replica is complete " + when, is_complete, 60)
    say("complete " + when)


def move_primary(cluster):
    """Copies the partition to the member that has no replica of it."""
    row = json.loads(cluster.tool(BUILD, "--json", "owner", "{tag}"))
    target, = set(NAMES) - set(row["copies"])
    cluster.tool(BUILD, "move", str(row["partition"]), row["copies"][0], target)


def add_keys(cluster, count):
    with cluster.peer() as peer:
        requests = [("PUT", "m", key(count + at), b"v" * 200, {"fence": 5}) for at in range(BATCH)]
        wait("the keys are stored", lambda: all(reply.status == zgp.OK for reply in peer.batch(requests)), 60)
    return count + BATCH


def check_fences_are_bounded(cluster, allowance):
    with cluster.peer() as peer:
        for first in range(0, (LIMIT + allowance) // 4000, BATCH):
            requests = [("GET", "m", key(first + at).ljust(4000), None, {"fence": 5}) for at in range(BATCH)]
            if any(reply.status == zgp.NOMEM for reply in peer.batch(requests)):
                break
        else:
            check(False, "fences exceed the limit and the allowance")
        check(peer.ask("TRYLOCK", "m", b"{tag}leader").status == zgp.OK, "no lock is granted")


def upgrade(scratch, names, policy):
    settings = {"memory.limit": LIMIT, "memory.policy": policy, "storage.log_bytes": "1MiB", "cluster.move_rate": "0"}
    with Deployment(OLD, scratch, names, settings) as cluster:
        cluster.launch(OLD, *names)
        count = fill(cluster)
        for name in names:
            cluster.relaunch(BUILD, name, crash=False)
            for _ in range(2 if name != names[-1] else 0):  # Between the releases, in both directions
                move_primary(cluster)
            verify(cluster, count, "after upgrading " + name)
        cluster.tool(BUILD, "upgrade", "finish")
        count = add_keys(cluster, count)
        check(max(one["used_bytes"] + one["fence_bytes"] for one in map(stats, cluster.living)) > 1.3 * LIMIT, "it is not full")
        verify(cluster, count, "after upgrade finish")
        cluster.crash_all()
        cluster.launch(BUILD, *names)
        if len(names) > 1:
            move_primary(cluster)
        count = add_keys(cluster, count)
        verify(cluster, count, "after a restart")
        check_fences_are_bounded(cluster, max(stats(node)["allowance_bytes"] for node in cluster.living))


def scenario():
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch:
        upgrade(scratch, NAMES[:1], "none")
        upgrade(scratch, NAMES[:1], "lru")
        upgrade(scratch, NAMES, "lru")


main("upgrade of full nodes", scenario, 400)
