#!/usr/bin/python3 -B
"""check_returning_members: a member that returns neither overrules the cluster nor copies all its data again. The scenarios
are a forced quorum, one that is forced by a restarted survivor, a pause of a member of a full cache, and a copy of a data
directory that is adopted twice. The members use persistence, and except in the first also authentication. Arguments select
scenarios.

SPDX-License-Identifier: MPL-2.0
"""
import glob
import os
import shutil
import sys

import net
from check_cluster_keys import tool
from cluster import Cluster, check, main, say, wait, zgp
from secured import SecuredSite
from storage import Site

SETTINGS = {"cluster.partitions": 12, "cluster.moves": 8, "storage.log_bytes": "16MiB"}


def keys(prefix, count=120):
    return [b"%s%d" % (prefix, number) for number in range(count)]


def write(site, name, names, value):
    """Repeats the writes until all of them are acknowledged."""
    def is_stored():
        with zgp.Peer(site.context, site.nodes[name].endpoint, 30) as peer:
            return all(reply.status == zgp.OK for reply in peer.batch([("PUT", "default", key, value) for key in names]))
    wait("%s accepts writes" % name, is_stored, 30)


def count(cluster, name, names, value):
    with zgp.Peer(cluster.context, cluster.nodes[name].endpoint, 30) as peer:
        return sum(reply.value == value for reply in peer.batch([("GET", "default", key) for key in names]))


def total(site, statistic):
    return sum(node.ask(5, "STATS").value[statistic] for node in site.living)


def count_saved(site, names, value):
    """Restores the saved replicas into a standalone node, as the manual says."""
    with Cluster(copies=1, profile="lan") as spare:
        spare.add("spare")
        spare.nodes["spare"].start("--set", "node.peer=").ready()
        for backup in glob.glob(os.path.join(site.disks, "n*", "diverged-*")):
            tool("--server", spare.endpoints, "restore", backup, "--map", "default", "--merge")
        return count(spare, "spare", names, value)


def forced_quorum():
    orders, visits = keys(b"order"), keys(b"visit")
    with net.make() as network, Site(sets=SETTINGS, profile="lan", net=network) as site:
        site.begin_all()
        site.wait_settled(3)
        write(site, "n1", orders, b"open")
        network.cut(["n1"], ["n2", "n3"])
        write(site, "n2", visits, b"lost site")
        site.end("n2", "n3")
        tool("--server", site.endpoints, "recover", "--force-quorum", "--accept-data-loss")
        wait("the survivor coordinates", lambda: site.newest()["coordinator"] == "n1", 20)
        wait("partitions are lost", lambda: site.newest()["health"]["lost"], 20)
        tool("--server", site.endpoints, "recover", "--all", "--accept-data-loss")
        write(site, "n1", orders, b"paid")

        network.heal()
        site.begin_all()
        site.wait_healed(3)
        for name in site.names:
            kept = count(site, name, orders, b"paid")
            check(kept == len(orders), "%s returns %d of %d writes made after the recovery" % (name, kept, len(orders)))
        saved = count_saved(site, visits, b"lost site")
        check(saved == len(visits), "%d of the lost site's %d writes were saved" % (saved, len(visits)))


def restarted_survivor():
    """Power fails everywhere, and only one machine boots again: first a voter, then a member that does not vote."""
    orders, force = keys(b"order", 30), ("recover", "--force-quorum", "--accept-data-loss")
    for members, sync in (3, "second"), (4, "always"):
        sets = {**SETTINGS, "storage.sync": sync, "cluster.voters": 3, "cluster.restart_wait": "5m"}
        with SecuredSite(members=members, sets=sets, profile="lan") as site:
            site.serve()
            write(site, "n1", orders, b"open")
            state = site.newest()
            name = next(name for name in site.names if (name in state["voters"]) == (members == 3))
            held = [key for key in orders if name in site.tool("owner", key.decode()).partition("copies:")[2]]
            site.end(*site.names)
            node = site.begin(name)
            wait("the survivor waits for a quorum", lambda: "waiting for voters" in site.said(name), 20)
            server = "--server", "tcp://%s:%d" % (node.host, node.client_port), "--timeout", "2s", "--key"
            check("its view version is" in tool(*server, site.admin_key, "status", code=3), "status lacks the view version")
            check("admin" in tool(*server, site.app_key, *force, code=5), "the refusal does not name the permission")
            tool(*server, site.admin_key, *force)
            node.ready()
            wait("partitions are lost", lambda: site.newest()["health"]["lost"], 20)
            site.tool("recover", "--all", "--accept-data-loss")
            kept = count(site, name, held, b"open")
            check(0 < kept == len(held), "the survivor returns %d of its %d entries" % (kept, len(held)))
            write(site, name, orders, b"paid")


def is_within_limit(site, limit):
    """Other members' writes fill a member's replicas, so it can be above its limit until the next tick. It can also
    be below the limit only because its replicas have not applied the last writes yet."""
    held = [node.ask(5, "STATS").value["entries"] for node in site.living]
    return max(held) <= limit and sum(held) == 2 * int(site.tool("size"))


def pause():
    value = os.urandom(10000)
    with SecuredSite(sets={**SETTINGS, "memory.entries": 1000, "memory.policy": "lru"}, profile="lan") as site:
        site.serve()
        for batch in range(20):
            write(site, "n1", keys(b"photo%d-" % batch), value)
        site.wait_settled(3)
        wait("every member is within its limit", lambda: is_within_limit(site, 1000), 10)
        entries, received = int(site.tool("size")), total(site, "move_bytes_in")
        check(1000 < entries <= 1500, "the cache is not full: it has %d entries" % entries)

        site.nodes["n3"].pause()
        wait("the others continue without n3", lambda: all("n3" not in row[3] for row in site.newest()["table"]), 20)
        write(site, "n1", keys(b"visit", 24), b"new")
        site.nodes["n3"].resume()
        site.wait_settled(3)

        received, left = total(site, "move_bytes_in") - received, int(site.tool("size"))
        say("the member held 10 MB, and %d bytes were copied; %d of %d entries are left" % (received, left, entries))
        check(received < 1e6, "the member has fetched more than what had changed")
        check(left >= 0.95 * entries, "the cache has lost entries")
        site.end("n3")
        site.begin_all()
        site.wait_settled(3)
        check(count(site, "n3", keys(b"visit", 24), b"new") == 24, "writes made during the pause are missing")
        site.tool("verify")


def second_adoption():
    with SecuredSite(sets=SETTINGS, profile="lan") as site:
        site.serve()
        site.end("n1")
        for copy in "first", "second":
            shutil.copytree(site.path("n1"), site.path(copy))
        site.begin("n1", "--adopt", path=site.path("first")).ready()
        site.wait_settled(3)
        write(site, "n2", keys(b"key"), b"value")
        site.end(*site.names)
        site.begin("n1", "--adopt", path=site.path("second"))
        site.begin_all()
        #  A member that is mistaken for its earlier start stays out for a minute.
        site.wait_safe(3, 25)
        check(count(site, "n1", keys(b"key"), b"value") == len(keys(b"key")), "keys are missing")


SCENARIOS = {scenario.__name__: scenario for scenario in (forced_quorum, restarted_survivor, pause, second_adoption)}


def play():
    for name in sys.argv[1:] or SCENARIOS:
        SCENARIOS[name]()
        say(name + " has passed")


net.enter()
main("returning members", play)
