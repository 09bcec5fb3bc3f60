#!/usr/bin/python3 -B
"""check_redis_confirm: a primary that has its lease answers no read by any route until another voter confirms it. It does
not need the other replica. A primary with cluster.read=lease answers the same reads alone.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import select

import servers
from cluster import check, main, zgp
from secured import SecuredSite
from wire import plain, request

GET = "return(redis.call('GET',KEYS[1]))"
#  Commands, and the reply to the last one. @ and # stand for the hash tags of two partitions.
READS = (("GET @text", b"x"), ("GET @none", None), ("MGET @text #text", [b"x", b"x"]), ("EXISTS @text", 1), ("TTL @text", -1),
         ("STRLEN @text", 1), ("GETBIT @text 1", 1), ("TYPE @hash", b"hash"), ("HGETALL @hash", [b"f", b"v"]),
         ("SINTER @set #set", [b"m"]), ("SORT_RO @set ALPHA", [b"m"]), ("PFCOUNT @none", 0), ("XLEN @none", 0),
         ("EVAL %s 1 @text" % GET, b"x"), ("EVAL_RO %s 1 @text" % GET, b"x"), ("EVAL %s 2 @text #text" % GET, b"x"),
         ("MULTI;GET @text;EXEC", [b"x"]), ("MULTI;GET @text;HGET #hash f;EXEC", [b"x", b"v"]))


def fill(site, table, primary):
    """Stores the data in two partitions that have this primary, and their other replica on n3. Returns their tags."""
    partitions = [row[0] for row in table if row[2] == primary and "n3" in row[3]]
    check(len(partitions) >= 2, "%s and n3 share too few partitions" % primary)
    tags = [next("{%d}" % tag for tag in itertools.count() if zgp.partition_of(b"%d" % tag, site.partitions) == partition)
            for partition in partitions[:2]]
    with servers.log_in(site, site.nodes[primary]) as client:
        for tag in tags:
            client.value("SET", tag + "text", "x")
            client.value("HSET", tag + "hash", "f", "v")
            client.value("SADD", tag + "set", "m")
    return tags


def send(client, commands, tags):
    *setup, last = commands.replace("@", tags[0]).replace("#", tags[1]).split(";")
    for command in setup:
        client.value(*command.split())
    client.send(request(*last.split()))


def expect(client, commands, expected):
    reply = plain(client.reply())
    check(reply == expected, "%s returns %r" % (commands, reply))


def scenario():
    #  Paused members must stay in sync, and leases valid, for as long as the test needs.
    sets = {"cluster.detection": 30000, "cluster.lease": 30000, "cluster.slow_wait": 0, "gateway.deadline": 30000}
    with SecuredSite(sets=sets) as site, contextlib.ExitStack() as stack:
        site.begin("n2", "--set", "cluster.read=lease")
        site.serve()
        table = site.newest()["table"]
        confirmed, leased = fill(site, table, "n1"), fill(site, table, "n2")
        clients = {stack.enter_context(servers.log_in(site, site.nodes["n1"])): read for read in READS}
        control = stack.enter_context(servers.log_in(site, site.nodes["n2"]))
        site.nodes["n2"].pause()
        site.nodes["n3"].pause()
        for client, (commands, _) in clients.items():
            send(client, commands, confirmed)
        ready = select.select([client.socket for client in clients], [], [], 0.2)[0]
        check(not ready, "not confirmed: %r" % [read[0] for client, read in clients.items() if client.socket in ready])
        site.nodes["n2"].resume()
        for client, read in clients.items():
            expect(client, *read)
        site.nodes["n1"].pause()
        for commands, expected in READS:
            send(control, commands, leased)
            expect(control, commands, expected)
        site.nodes["n1"].resume()
        site.nodes["n3"].resume()
        check(control.value("DBSIZE") == len(control.value("KEYS", "*")) == 12, "DBSIZE or KEYS misses keys")
        site.tool("backup", site.path("backup"))


main("confirmed reads", scenario)
