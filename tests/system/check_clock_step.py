#!/usr/bin/python3 -B
"""check_clock_step: all wall clocks are stepped while one member is down. After its return, no entry, collection, job lease
or lock has expired early or late, and the same holds when all members then restart from their disks.

SPDX-License-Identifier: MPL-2.0
"""
import time

from cluster import check, main, say, zgp
from secured import SecuredSite
from wrong_clock import HOUR, WrongClock

TAGS = range(16)  # Enough keys for every member to be the primary of some
SLACK = 5  # Seconds


def ask(peer, *request):
    reply = peer.ask(*request)
    check(reply.status == zgp.OK, "%r returns %r" % (request, reply))
    return reply.value


def connect(site):
    return zgp.Peer(site.context, site.nodes["n1"].endpoint, 30)


def fill(site):
    """Returns the earliest and the latest time at which the keys expire."""
    begin = time.monotonic()
    with connect(site) as peer:
        for tag in TAGS:
            ask(peer, "PUT", "default", b"string%d" % tag, b"x", {"ex": HOUR})
            ask(peer, "UPDATE", "default", b"list%d" % tag, ["RPUSH", "element"])
            ask(peer, "EXPIRE", "default", b"list%d" % tag, HOUR)
            ask(peer, "UPDATE", "default", b"jobs%d" % tag, ["RPUSH", "job"], {"queue": True})
            ask(peer, "TAKE", "default", b"jobs%d" % tag, None, {"ex": HOUR})
            ask(peer, "LOCK", "default", b"lock%d" % tag, None, {"ex": HOUR})
    return begin + HOUR, time.monotonic() + HOUR


def expect_unchanged(site, deadlines, when):
    site.wait_settled(3)
    with connect(site) as peer:
        for tag in TAGS:
            for key in (b"string%d" % tag, b"list%d" % tag):
                begin = time.monotonic()
                left = ask(peer, "TTL", "default", key) / 1000
                check(deadlines[0] - time.monotonic() - SLACK <= left <= deadlines[1] - begin + SLACK,
                      "%s: %r has %.0f s left instead of %.0f" % (when, key, left, deadlines[1] - begin))
            check(ask(peer, "JOBS", "default", b"jobs%d" % tag)["leased"] == 1, "%s: a job's lease has ended" % when)
            reply = peer.ask("LOCK", "default", b"lock%d" % tag, None, {"ex": HOUR, "wait": 0})
            check(reply.status == zgp.LOCKED, "%s: LOCK returns %r" % (when, reply))
    site.tool("verify")
    site.tool("check")
    say(when)


def scenario():
    with SecuredSite(sets={"cluster.lease": 2000, "cluster.detection": 3000, "cluster.slow_wait": 0,
                           "storage.sync": "always"}) as site:
        clock = WrongClock(site.path("clock"), *site.nodes.values())
        site.serve()
        deadlines = fill(site)

        site.end("n3")
        clock.set(2 * HOUR)
        site.serve()
        expect_unchanged(site, deadlines, "a step of two hours during a planned restart")

        site.nodes["n2"].kill()
        clock.set(2 * HOUR + 20)
        site.serve()
        expect_unchanged(site, deadlines, "a step of 20 seconds after a crash")

        site.end(*site.names)
        site.serve()
        expect_unchanged(site, deadlines, "all members have restarted")


main("a step of all clocks", scenario)
