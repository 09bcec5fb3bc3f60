#!/usr/bin/python3 -B
"""check_fence_expiry: three persistent, authenticated members that are full of fences still elect a leader. The fences last for
an hour and then expire, although the members crash in between and return with a wrong date.

SPDX-License-Identifier: MPL-2.0
"""
from check_many_fences import connect, run, start, total
from cluster import check, main, wait, zgp
from operated import OperatedSite
from wrong_clock import WrongClock


def ask(peer, expected, *request):
    def attempt():
        reply = peer.ask(*request)
        return reply if reply.status == expected else None
    return wait("%s gets status %d" % (request[0], expected), attempt, 60)


def fill_and_elect(site):
    with connect(site) as peer:
        for first in range(0, 20000, 200):
            replies = peer.batch([("DEL", "m", b"{tag}%01000d" % n, None, {"fence": 5}) for n in range(first, first + 200)])
            if replies[0].status == zgp.NOMEM:
                break
        ask(peer, zgp.NOMEM, "PUT", "m", b"{tag}data", b"v" * 2000)
        token = ask(peer, zgp.OK, "TRYLOCK", "elections", b"{tag}", None, {"ex": 100}).value
        ask(peer, zgp.OK, "PUT", "elections", b"{tag}", b"%d %2000s" % (token, b"me"), {"ex": 100, "fence": token})


def log_positions(site):
    """Those of the two replicas, in ascending order."""
    return sorted(site.query(name, "stats")["log_position"] for name in site.names)[1:]


def advance(site, clock, minutes):
    """Waits until the primary has logged the new time, because a crash before that would lose it. Nothing else writes."""
    seen = [log_positions(site)]
    clock.advance(60 * minutes)
    with connect(site) as peer:
        ask(peer, zgp.NOTFOUND, "GET", "m", b"{tag}")

    def has_settled():
        seen.append(log_positions(site))
        return seen[-1][0] == seen[-1][1] > seen[0][1] and seen[-3:] == seen[-1:] * 3
    wait("both replicas have logged the time", has_settled, 60)


def scenario():
    with OperatedSite(sets={"memory.limit": "1MiB", "memory.policy": "none", "cluster.partitions": "1"}) as site:
        clock = WrongClock(site.path("clock"), *site.nodes.values())
        start(site)
        fill_and_elect(site)
        wait("the backup has every fence", lambda: len({site.query(n, "stats")["lock_floors"] for n in site.names}) == 2, 60)
        fences = total(site, "lock_floors")
        advance(site, clock, 2)
        for days in 1, 2:
            advance(site, clock, 24)
            site.end(*site.names, power=False)
            clock.set(days * 86400)
            start(site)
        advance(site, clock, 2)
        run(site, "backup", site.path("backup"), "--fast")
        wait("no fence has expired early", lambda: total(site, "lock_floors") == fences, 60)
        advance(site, clock, 15)
        wait("at most the election's fence remains", lambda: total(site, "lock_floors") <= 2, 60)
        check(total(site, "allowance_bytes") == 0, "a new cluster has an allowance")
        with connect(site) as peer:
            ask(peer, zgp.OK, "PUT", "m", b"{tag}data", b"v" * 2000)
    return "%d fences" % (fences // 2)


if __name__ == "__main__":
    main("check_fence_expiry", scenario, 400)
