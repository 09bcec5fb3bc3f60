#!/usr/bin/python3 -B
"""check_watch_cost: on three members with persistence and authentication, a watched map logs only edits, and its history
ends when it is of no use any more. Cursors that can resume stay valid through failovers, restarts and idle months.

SPDX-License-Identifier: MPL-2.0
"""
import os

from cluster import check, main, say, wait, zgp
from secured import SecuredSite
from wrong_clock import DAY, WrongClock

SIZE, EDITS = 1500, 4
RETRYABLE = (zgp.TRYAGAIN, zgp.BUSY, zgp.UNAVAILABLE, zgp.TIMEOUT)


def ask(site, *request, status=zgp.OK):
    def attempt():
        with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
            reply = peer.ask(*request)
        return None if reply.status in RETRYABLE else [reply]

    reply, = wait("a reply to " + request[0], attempt, 60)
    check(reply.status == status, "%s: %.200r" % (request[0], reply))
    return reply.value


def total(site, statistic):
    result = 0
    for node in site.living:
        with zgp.Peer(site.context, node.endpoint, 30) as peer:
            result += peer.ask("STATS").value[statistic]
    return result


def values_after(site, name, cursor):
    values = []
    while True:
        cursor, changes, _ = ask(site, "CHANGES", name, None, cursor)
        if not changes:
            return values
        values += [change[2] for change in changes]


def check_edits(site):
    value, expected = bytearray(EDITS) + os.urandom(SIZE), []
    ask(site, "PUT", "bits", b"k", bytes(value))
    cursor = ask(site, "CHANGES", "bits", b"k")[0]
    before = total(site, "journal_bytes")
    for number in range(EDITS):
        ask(site, "UPDATE", "bits", b"k", ["SETBIT", str(8 * number + 7), "1"])
        ask(site, "EXPIRE", "bits", b"k", 1000 * DAY)
        value[number] = 1
        expected += [bytes(value)] * 2
        ask(site, "APPEND", "bits", b"k", b"more")
        value += b"more"
        expected.append(bytes(value))
        ask(site, "SETRANGE", "bits", b"k", bytes([100 + number]))
        value[0] = 100 + number
        expected.append(bytes(value))
        ask(site, "UPDATE", "bits", b"k", ["BITFIELD", "INCRBY", "u8", "0", "50"])
        value[0] += 50
        expected.append(bytes(value))
    logged = total(site, "journal_bytes") - before
    say("%d edits logged %d bytes on all members" % (len(expected), logged))
    check(logged < 8 * SIZE, "whole values were logged")  # The PUT may be counted late
    for name in list(site.nodes):
        site.end(name)
        check(values_after(site, "bits", cursor) == expected, "other values without " + name)
        site.begin(name).ready()
        site.wait_safe(3, 60)
    return cursor


def check_outrun_history(site, cursor):
    for _ in range(100):
        ask(site, "EXPIRE", "bits", b"k", 1000 * DAY)
    wait("the history to end on all replicas", lambda: total(site, "histories") + total(site, "history_bytes") == 0, 60)
    ask(site, "CHANGES", "bits", None, cursor, status=zgp.CURSOR_EXPIRED)


def check_abandoned_maps(site, clock):
    idle = ask(site, "CHANGES", "small")[0]
    ask(site, "PUT", "small", b"k", b"v")
    cursors = {}
    for number in range(100):  # More than one step of a sweep takes
        name = "job%d" % number
        ask(site, "PUT", name, b"k", b"v")
        cursors[name] = ask(site, "CHANGES", name)[0]
        ask(site, *(("DESTROY", name) if number % 2 else ("DEL", name, b"k")))
    before = total(site, "histories")

    def is_swept():
        clock.advance(DAY)  # A failover restarts the week, so one step might not be enough
        ask(site, "GET", "small", b"k")
        site.wait_safe(3, 60)
        return total(site, "histories") < before / 5

    wait("most histories of the empty maps to end", is_swept, 180)
    with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
        statuses = [peer.ask("CHANGES", name, None, cursor).status for name, cursor in cursors.items()]
    check(statuses.count(zgp.CURSOR_EXPIRED) >= 75, "the cursors of the swept maps: %r" % statuses)
    check(values_after(site, "small", idle) == [b"v"], "the idle cursor of a map with one entry")


def scenario():
    with SecuredSite(profile="lan", sets={"memory.history": "64KiB", "storage.actors": 2, "cluster.partitions": 64}) as site:
        clock = WrongClock(site.path("clock"), *site.nodes.values())
        site.begin_all()
        site.wait_safe(3, 60)
        check_outrun_history(site, check_edits(site))
        check_abandoned_maps(site, clock)


main("the cost of a watch", scenario)
