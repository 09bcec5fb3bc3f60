#!/usr/bin/python3 -B
"""check_storage_restored: restarts from restored disks, with clients that remember, and with a machine that boots late.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess

from cluster import BUILD, check, main, say, wait, zgp
from disk_failures import roll_back, take_snapshot
from storage import Site


def ask(site, op, value=None, **options):
    def attempt():
        with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
            reply = peer.ask(op, "stock", b"bolts", value, options)
        return None if reply.status in (zgp.TRYAGAIN, zgp.UNAVAILABLE) else [reply]
    return wait("an answer to " + op, attempt, 60)[0]


def read_changes(site, cursor, count):
    """Returns the next cursor, and the text of that many changes."""
    changes = []
    while len(changes) < count:
        reply = ask(site, "CHANGES", cursor, wait=1000)
        check(reply.status == zgp.OK, "the watch does not resume: %r" % (reply,))
        cursor, more = reply.value[:2]
        changes += more
    return cursor, repr(changes)


def restore_twice(site, start):
    """The second lost history begins with a restart from the same snapshots."""
    start()
    site.wait_settled(len(site.names))
    early = ask(site, "CHANGES").value[0]
    saved, first_token = ask(site, "PUT", b"saved").version, ask(site, "LOCK", ex=1).value
    for name in site.names:
        take_snapshot(site, name)
    lost, tokens = [], [first_token]
    for number in range(3):
        if number:
            site.end(*site.names)
            for name in site.names:
                roll_back(site, name)
            start()
        version = ask(site, "PUT", b"round %d" % number).version
        check(saved < version < 2 ** 53, "version %d follows %d" % (version, saved))
        cursor, changes = read_changes(site, early, 2)
        check("saved" in changes and "round %d" % number in changes, "the watch reports " + changes)
        for lost_version, lost_cursor in lost:
            check(ask(site, "PUT", b"stale", ifversion=lost_version).status == zgp.MISMATCH, "a stale write succeeds")
            check(ask(site, "CHANGES", lost_cursor).status == zgp.CURSOR_EXPIRED, "a lost cursor is still valid")
        lost.append((version, cursor))
        tokens.append(wait("the lock", lambda: ask(site, "LOCK", ex=1).value, 30))
    check(tokens == sorted(set(tokens)), "the fencing tokens are %s" % tokens)


def zgrid_check(node):
    return subprocess.run([os.path.join(BUILD, "zgrid"), "--server", node.endpoint, "check"], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, check=False).stdout


def boot_late(site):
    """The key's primary is rolled back, and its backup starts only when both other members say that it is missing."""
    site.wait_settled(3)
    row = site.newest()["table"][zgp.partition_of(b"bolts", 6)]
    restored, late = sorted(row[3], key=lambda name: name != row[2])
    take_snapshot(site, restored)
    check(ask(site, "PUT", b"kept").status == zgp.OK, "the write has failed")
    site.end(*site.names)
    roll_back(site, restored)
    for node in [site.begin(name) for name in site.names if name != late]:
        node.ready()
    for node in site.living:
        wait("`zgrid check` names the late member", lambda: "are waiting for %s," % late in zgrid_check(node), 60)
    site.begin_all()
    check(ask(site, "GET").value == b"kept", "an acknowledged write is lost")
    wait("the finding has ended", lambda: "cluster.restart_wait" not in zgrid_check(site.living[0]), 30)


def scenario():
    with Site(1, 1, profile="lan") as site:
        restore_twice(site, lambda: site.nodes["n1"].start("--set", "node.peer=", "--data-dir", site.path("n1")).ready())
    say("a standalone node passed")
    with Site(sets={"cluster.partitions": 6, "cluster.restart_wait": "10m"}, profile="lan") as site:
        restore_twice(site, site.begin_all)
        boot_late(site)


main("restored disks", scenario)
