#!/usr/bin/python3 -B
"""check_many_fences: one partition of three persistent, authenticated members holds more than 65,536 fenced keys.
They survive a migration under load, a restart from snapshots, and a backup. FENCES sets their number.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess

from check_cluster_keys import context_of
from cluster import check, main, say, wait, zgp
from operated import OperatedSite

COUNT = int(os.environ.get("FENCES", 70000))
BATCH = 500
TOKEN = 1000


def put(peer, numbers, token, expected=zgp.OK):
    def attempt():
        statuses = {reply.status for reply in peer.batch([("PUT", "m", b"{tag}%d" % n, b"v", {"fence": token}) for n in numbers])}
        check(expected == zgp.OK or zgp.OK not in statuses, "a stale token was accepted")
        return statuses == {expected}
    wait("every write gets status %d" % expected, attempt, 60)


def connect(site):
    return zgp.Peer(context_of(site.key), site.nodes["n1"].endpoint, 60)


def run(site, *words):
    subprocess.run(site.command("n1", "zgrid", *words), timeout=300, check=True)


def total(site, statistic):
    return sum(site.query(name, "stats")[statistic] for name in site.names)


def start(site):
    site.begin_all()
    site.wait_balanced("n1")


def verify(site, count, when):
    wait("two replicas have every fence " + when, lambda: total(site, "lock_floors") == 2 * count, 60)
    with connect(site) as peer:
        put(peer, range(0, count, count // BATCH), TOKEN - 1, zgp.FENCED)
        check(peer.ask("TRYLOCK", "m", b"{tag}leader").status == zgp.LOCKED, "the lock was lost " + when)
    run(site, "verify", str(site.query("n1", "owner", "{tag}")["partition"]), "--wait", "200s")
    check(total(site, "verify_differences") == 0, "the replicas differ " + when)
    say("verified " + when)


def migrate(site, peer):
    """Adds and raises fences while a replica moves. Returns the number of keys."""
    row, count = site.query("n1", "owner", "{tag}"), COUNT
    target, = set(site.names) - set(row["copies"])
    with subprocess.Popen(site.command("n1", "zgrid", "move", str(row["partition"]), row["copies"][0], target)) as move:
        while move.poll() is None:
            put(peer, [*range(count, count + 10), *range(count - COUNT, count - COUNT + 10)], TOKEN + 1)
            count += 10
    check(move.returncode == 0, "the migration has failed")
    return count


def scenario():
    with OperatedSite(sets={"cluster.move_rate": "0"}) as site, OperatedSite() as restored:
        start(site)
        with connect(site) as peer:
            for first in range(0, COUNT, BATCH):
                put(peer, range(first, first + BATCH), TOKEN)
            check(peer.ask("TRYLOCK", "m", b"{tag}leader", None, {"ex": 3600}).status == zgp.OK, "fences block a lock")
            say("written")
            count = migrate(site, peer)
        verify(site, count, "after the migration")
        check(total(site, "journal_snapshots") > 0, "no snapshot was written")
        site.end(*site.names, power=False)
        start(site)
        verify(site, count, "after the restart")
        run(site, "backup", site.path("backup"), "--fast")
        site.end(*site.names, power=False)
        start(restored)
        run(restored, "restore", site.path("backup"))
        verify(restored, count, "after the restore")
    return "%d fences" % count


if __name__ == "__main__":
    main("check_many_fences", scenario, 600)
