#!/usr/bin/python3 -B
"""check_redis_confirm: a primary that has its lease answers no read by any route until another voter confirms it. It does
not need the other replica. A primary with cluster.read=lease answers the same reads alone. The native routes are checked
here too, because they need the same cluster.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import select

import servers
from cluster import check, main, wait, zgp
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


class NativeReads:
    """A tracked read, and the request with which a followed table syncs, at the primary of a hash tag."""

    def __init__(self, site: SecuredSite, stack: contextlib.ExitStack, primary: str, tag: str) -> None:
        def connect(endpoint: str) -> zgp.Peer:
            return stack.enter_context(zgp.Peer(site.context, endpoint, 60))

        self.key = tag.encode()
        self.follower = connect(site.nodes[primary].endpoint)
        self.cursor = self.follower.ask("CHANGES", "native", self.key, None, {"rows": True, "wait": 0}).value[0]
        storages = map(connect, self.follower.ask("ROUTES").value["endpoints"])
        self.tracker = next(peer for peer in storages if peer.ask("GET", "native", self.key).status == zgp.NOTFOUND)

    def send(self) -> None:
        sync = {"rows": True, "wait": 0, "sync": 1, "deadline": 30000}
        self.tracker.send(zgp.body(self.tracker.request("GET", "native", self.key, None, {"track": True})))
        self.follower.send(zgp.body(self.follower.request("CHANGES", "native", self.key, self.cursor, sync)))

    def expect_nothing(self) -> None:
        for peer in self.tracker, self.follower:
            check(not peer.take(0), "not confirmed: %r" % peer.replies)

    def expect(self) -> None:
        read, sync = (peer.wait([peer.next_id])[0] for peer in (self.tracker, self.follower))
        check(read.status == zgp.NOTFOUND, "the tracked read returns %r" % (read,))
        check(sync.status == zgp.OK and not sync.value[2]["more"], "the sync returns %r" % (sync,))


def check_forwarded_reads(site: SecuredSite, native: zgp.Peer, tags: list[str]) -> None:
    """The member that forwards a read is the second of three voters, so the primary asks nobody."""
    with servers.log_in(site, site.nodes["n2"]) as client:
        before = native.stats()["read_questions"]
        for _ in range(40):
            check(client.value("GET", tags[0] + "text") == b"x", "a forwarded GET fails")
        questions = native.stats()["read_questions"] - before  # The members' own housekeeping may ask a few.
        check(questions < 20, "the primary has asked %d questions about forwarded reads" % questions)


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
        site.admin("map", "loose", "mode", "ap", "min_sync", "1")
        wait("the AP map", lambda: site.state(site.nodes["n1"])["maps"], 20)
        native, key = stack.enter_context(zgp.Peer(site.context, site.nodes["n1"].endpoint, 60)), confirmed[0].encode()
        check_forwarded_reads(site, native, confirmed)
        confirmed_native, leased_native = NativeReads(site, stack, "n1", confirmed[0]), NativeReads(site, stack, "n2", leased[0])
        site.nodes["n2"].pause()
        site.nodes["n3"].pause()
        check(native.ask("GET", "loose", key).status == zgp.NOTFOUND, "a read of an AP map fails without the voters")
        confirmed_native.send()
        for client, (commands, _) in clients.items():
            send(client, commands, confirmed)
        ready = select.select([client.socket for client in clients], [], [], 0.2)[0]
        check(not ready, "not confirmed: %r" % [read[0] for client, read in clients.items() if client.socket in ready])
        confirmed_native.expect_nothing()
        site.nodes["n2"].resume()
        confirmed_native.expect()
        for client, read in clients.items():
            expect(client, *read)
        site.nodes["n1"].pause()
        for commands, expected in READS:
            send(control, commands, leased)
            expect(control, commands, expected)
        leased_native.send()
        leased_native.expect()
        site.nodes["n1"].resume()
        site.nodes["n3"].resume()
        check(control.value("DBSIZE") == len(control.value("KEYS", "*")) == 12, "DBSIZE or KEYS misses keys")
        site.tool("backup", site.path("backup"))


main("confirmed reads", scenario)
