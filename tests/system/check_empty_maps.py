#!/usr/bin/python3 -B
"""check_empty_maps: emptied maps and queues leave the statistics of every member, and the maps that take their places survive a
restart.

SPDX-License-Identifier: MPL-2.0
"""
from cluster import check, main, wait, zgp
from secured import SecuredSite
from wrong_clock import WrongClock

KEYS = [b"key%d" % number for number in range(12)]


def ask(peer, *request):
    reply = peer.ask(*request)
    check(reply.status == zgp.OK, "%r returns %r" % (request, reply))
    return reply.value


def connect(site, name="n1"):
    return zgp.Peer(site.context, site.nodes[name].endpoint, 30)


def listed(site, table):
    """Returns the maps that any member names in this table."""
    maps = set()
    for name in site.names:
        with connect(site, name) as peer:
            maps.update(row["map"] for row in ask(peer, "STATS", None, None, table)["rows"])
    return maps


def fill_and_empty(peer):
    for key in KEYS:
        for name in ("deleted", "destroyed", "loose", "kept"):
            ask(peer, "PUT", name, key, name.encode())
        ask(peer, "PUT", "expired", key, b"x", {"ex": 5})
        ask(peer, "UPDATE", "jobs", key, ["RPUSH"] + ["job" * 40] * 200, {"queue": True})
        for name in ("deleted", "loose", "jobs"):
            ask(peer, "DEL", name, key)


def scenario():
    with SecuredSite(sets={"storage.actors": 2}) as site:
        clock = WrongClock(site.path("clock"), *site.nodes.values())
        site.serve()
        site.admin("map", "loose", "mode", "ap")
        site.wait_settled(3)
        with connect(site) as peer:
            fill_and_empty(peer)
        check(len(listed(site, "maps")) == 6 and listed(site, "queues") == {"jobs"}, "the statistics lack a map")
        site.tool("--map", "destroyed", "destroy", "--yes")

        def has_forgotten():
            clock.advance(1500)
            site.wait_settled(3)
            return (listed(site, "maps") == {"kept"} and not listed(site, "queues")
                    and all(node.ask(30, "STATS").value["maps"] == 1 for node in site.nodes.values()))

        wait("only the map with entries is left", has_forgotten, 120)
        site.end("n3")
        site.serve()
        with connect(site) as peer:
            for key in KEYS:
                for name in ("new", "deleted"):
                    ask(peer, "PUT", name, key, name.encode())
        site.end(*site.names)
        site.serve()
        with connect(site) as peer:
            for key in KEYS:
                for name in ("kept", "new", "deleted"):
                    check(ask(peer, "GET", name, key) == name.encode(), "map %s has a wrong value" % name)
                for name in ("destroyed", "expired", "loose", "jobs"):
                    check(peer.ask("EXISTS", name, key).status == zgp.NOTFOUND, "a key has returned to map %s" % name)


main("empty maps", scenario)
