#!/usr/bin/python3 -B
"""check_storage_restored: clients that remember versions and cursors while all disks are restored from snapshots.

SPDX-License-Identifier: MPL-2.0
"""
from cluster import check, main, say, wait, zgp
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


def scenario():
    with Site(1, 1, profile="lan") as site:
        restore_twice(site, lambda: site.nodes["n1"].start("--set", "node.peer=", "--path", site.path("n1")).ready())
    say("a standalone node passed")
    with Site(sets={"cluster.partitions": 6}) as site:
        restore_twice(site, site.begin_all)


main("restored disks", scenario)
