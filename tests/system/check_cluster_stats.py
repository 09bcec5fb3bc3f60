#!/usr/bin/python3 -B
"""check_cluster_stats: statistics of a cluster: tables of all members add up to what was done, each member tells its
own, and one that is gone is named.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import subprocess

from cluster import BUILD, Cluster, check, main, rounds, say, wait, zgp

KEYS = 100


def tool(node, *words):
    command = [os.path.join(BUILD, "zgrid"), "-s", node.endpoint, "--timeout", "8000", "--json", *words]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    return done.returncode, done.stdout.strip(), done.stderr.strip()


def answer(node, *words, code=0):
    found, text, errors = tool(node, *words)
    check(found == code, "zgrid %s: %d: %s %s" % (" ".join(words), found, text[:500], errors))
    return json.loads(text)


def rows(node, *words, code=0):
    return answer(node, *words, code=code)["rows"]


def fill(cluster):
    """Entries by way of every member, so that most records are forwarded."""
    nodes = cluster.living
    for number in range(KEYS):
        with zgp.Peer(cluster.context, nodes[number % len(nodes)].endpoint, 8) as peer:
            key = b"key %d" % number
            check(peer.ask("PUT", "m", key, b"v" * (number + 1)).status == zgp.OK, "PUT %d" % number)
            if number % 2 == 0:
                check(peer.ask("GET", "m", key).status == zgp.OK, "GET %d" % number)
    #  Every storage actor knows the map now; before, nobody's map would have been missed
    for number in range(KEYS // 10):
        with zgp.Peer(cluster.context, nodes[number % len(nodes)].endpoint, 8) as peer:
            check(peer.ask("GET", "m", b"absent").status == zgp.NOTFOUND, "GET of nothing")
    with zgp.Peer(cluster.context, nodes[0].endpoint, 8) as peer:
        for number in range(5):
            check(peer.ask("DEL", "m", b"key %d" % number).status == zgp.OK, "DEL %d" % number)
        for _ in range(3):
            check(peer.ask("DEL", "m", b"absent").status == zgp.NOTFOUND, "DEL of nothing")


def one_map(node, code=0):
    found = rows(node, "stats", "maps", "--all", code=code)
    check(len(found) == 1 and found[0]["map"] == "m", "maps: %s" % found)
    return found[0]


def maps(cluster):
    left = KEYS - 5
    for node in cluster.living:
        found = one_map(node)
        check(found["entries"] == left, "entries by way of %s: %s" % (node.name, found))
    wait("the other copies have them", lambda: one_map(cluster.living[0])["copies"] == left, 20)
    found = one_map(cluster.living[0])
    wanted = {"puts": KEYS, "get_hits": KEYS // 2, "get_misses": KEYS // 10, "del_hits": 5, "del_misses": 3}
    again = answer(cluster.living[0], "stats", "--all")["all"]["forward_resent"]
    for name, number in wanted.items():
        #  What is sent again may be executed again, if it changes nothing
        good = found[name] == number or (again and found[name] >= number)
        check(good, "%s of the map: %d, not %d" % (name, found[name], number))


def partitions(cluster):
    """Each has one primary, where the table of partitions says, and their lengths are the map's."""
    node = cluster.living[1]
    table = {row["partition"]: row["primary"] for row in answer(node, "partitions")}
    found = rows(node, "stats", "partitions", "--all")
    primaries = {row["partition"]: row for row in found if row["role"] == "primary"}
    check(len(primaries) == len(table) == cluster.partitions, "primaries: %s" % primaries)
    for number, row in primaries.items():
        check(table[number] == row["node"], "partition %d: %s, not %s" % (number, row, table[number]))
    check(sum(row["entries"] for row in primaries.values()) == KEYS - 5, "lengths: %s" % primaries)
    check(sum(1 for row in found if row["role"] == "backup") == cluster.partitions, "backups: %s" % found)
    own = rows(node, "stats", "partitions", "--node", node.name)
    check(own and all(row["node"] == node.name for row in own), "of %s alone: %s" % (node.name, own))


def everything_else(cluster):
    node = cluster.living[0]
    names = sorted(one.name for one in cluster.living)
    operations = {row["op"]: row for row in rows(node, "stats", "operations", "--all")}
    check(operations["PUT"]["records"] >= KEYS and operations["DEL"]["records"] >= 8, "operations: %s" % operations)
    check(operations["STATS"]["failed"] == 0, "STATS: %s" % operations["STATS"])
    latency = {row["op"]: row for row in rows(node, "latency")}
    put = latency["PUT"]
    check(put["answer"]["count"] >= KEYS and put["execute"]["count"] >= KEYS, "PUT: %s" % put)
    #  A write waits for its other copy: longer than it takes here alone
    check(put["answer"]["p50"] > put["execute"]["p50"], "PUT: %s" % put)
    big = rows(node, "big")
    check([row["bytes"] for row in big[:3]] == [106, 105, 104], "the largest entries: %s" % big[:3])
    check(rows(node, "hot")[0]["map"] == "m", "hot keys")
    slow = rows(node, "slow")
    check({row["node"] for row in slow} == set(names), "slow records are of %s" % {row["node"] for row in slow})
    check(any(row["op"] == "PUT" and row["map"] == "m" and row["address"] for row in slow), "no slow PUT")
    clients = rows(node, "clients", "--all")
    check({row["node"] for row in clients if row["door"] == "router"} == set(names), "clients: %s" % clients)
    #  Routers of other members are clients of storage actors
    check(any(row["door"].startswith("storage") and row["records"] for row in clients), "clients: %s" % clients)
    with zgp.Peer(node.cluster.context, node.endpoint, 8) as peer:
        for _ in range(7):
            get = peer.request("GET", "m", b"absent")
            peer.send(zgp.body(peer.request("WITH", None, None, None, {"deadline": 8000}), get))
            peer.wait([get[0]])
        mine = [row for row in rows(node, "clients") if (row["door"], row["messages"], row["records"]) == ("router", 7, 14)]
        check([row["in_flight"] for row in mine] == [0], "WITH has no reply, so it is never in flight: %s" % mine)
    top = answer(node, "top", "--once", "--interval", "200")
    check(sorted(one["name"] for one in top["nodes"]) == names, "top: %s" % top)
    check(any(one["op"] == "STATS" and one["records_per_s"] > 0 for one in top["operations"]), "top: %s" % top)
    process = answer(node, "stats", "process", "--all")["nodes"]
    pids = {name: facts["pid"] for name, facts in process.items()}
    check(pids == {one.name: one.process.pid for one in cluster.living}, "processes: %s" % pids)
    every = answer(node, "stats", "--all")
    check(every["all"]["puts"] == sum(one["puts"] for one in every["nodes"].values()), "puts do not add up")
    state = answer(node, "status")
    check(state["coordinator"] in names and len(answer(node, "members")) == len(names), "members")


def without_one(cluster):
    victim = cluster.nodes["n3"]
    victim.kill()
    node = cluster.living[0]
    found, text, errors = tool(node, "stats", "maps", "--all")
    check(found == 6 and "n3" in errors and json.loads(text)["rows"], "with n3 gone: %d %s" % (found, errors))
    found, text, errors = tool(node, "top", "--once", "--interval", "50")
    check(found == 6 and "n3" in errors, "top with n3 gone: %d %s" % (found, errors))
    found, text, errors = tool(node, "hot", "--node", "n3")
    check(found == 3 and not text, "n3 alone: %d %s" % (found, errors))
    cluster.wait_healed(2)
    #  It may stay a member, suspected, until somebody removes it: then it is named each time
    code = 6 if any(member["name"] == "n3" for member in answer(node, "members")) else 0
    check(one_map(node, code)["entries"] == KEYS - 5, "entries after a failover")
    partition_rows = rows(node, "stats", "partitions", "--all", code=code)
    check(sum(row["entries"] for row in partition_rows if row["role"] == "primary") == KEYS - 5, "lengths")


def scenario():
    for _ in range(rounds(1)):
        with Cluster(copies=2, partitions=16, sets={"stats.sampling": 1, "stats.slow": 1}, profile="lan") as cluster:
            cluster.up(3)
            fill(cluster)
            maps(cluster)
            partitions(cluster)
            everything_else(cluster)
            say("all of three members")
            without_one(cluster)
    return "tables of three members, and of the two that are left"


main("statistics of a cluster", scenario)
