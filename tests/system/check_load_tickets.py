#!/usr/bin/python3 -B
"""check_load_tickets: a delete revokes the load tickets of a missing key, by any Redis command and across a failover,
without aborting a WATCH.

SPDX-License-Identifier: MPL-2.0
"""
import sys

from cluster import Cluster, Node, check, main, wait
from storage import Disk
from zgp import MISMATCH, NOT_IN_AP_MODE, NOTFOUND, OK, Peer

try:
    import plain_redis
except ImportError:
    print("python3-redis is not installed")
    sys.exit(77)

MAP, KEY = "default", b"key"


def ticket(peer: Peer) -> int:
    reply = peer.ask("GET", MAP, KEY, None, {"load": True, "read": "stale"})
    check(reply.status == NOTFOUND and reply.version >> 63, "no ticket: %r" % (reply,))
    return reply.version


def store(peer: Peer, given: int) -> int:
    return peer.ask("PUT", MAP, KEY, b"loaded", {"load": True, "ifversion": given}).status


def check_redis(peer: Peer, node: Node) -> None:
    client = plain_redis.connect(node.host, node.client_port, socket_timeout=30)
    script = "return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))"
    commands = [["FLUSHDB"], ["FLUSHALL"], ["DEL", KEY, "other"]]
    for name, *rest in (["DEL"], ["UNLINK"], ["GETDEL"], ["EXPIRE", 0], ["PEXPIREAT", 1]):
        commands += [[name, KEY, *rest], ["EVAL", script, 1, KEY, name, *rest], ["EVAL", script, 2, KEY, "other", name, *rest]]
    for command in commands:
        ways = [client.pipeline(False), client.pipeline()]
        if not command[0].startswith("FLUSH"):  # A flush cannot share a transaction with commands on keys
            ways.append(client.pipeline().set("other", 1).msetnx({"a": 1, "b": 2}))
        for way in ways:
            old, what = ticket(peer), "%r after %d commands" % (command, len(way))
            way.execute_command(*command).execute()
            check(store(peer, old) == MISMATCH, "a load was stored after " + what)
    with client.pipeline() as watching:
        watching.watch(KEY)
        ticket(peer)
        client.delete(KEY)
        watching.multi()
        check(watching.set("other", 2).execute() == [True], "deleting a missing key aborted a WATCH")
    old = ticket(peer)
    client.eval(script, 1, KEY, "EXPIRE", 100)
    check(store(peer, old) == OK and client.getdel(KEY) == b"loaded", "an undisturbed load was not stored")


def check_ap(cluster: Cluster, peer: Peer) -> None:
    cluster.admin("map", "loose", "mode", "ap")
    wait("the AP map", lambda: peer.ask("JOBS", "loose", KEY).status == NOT_IN_AP_MODE, 30)
    for option in ("load", "watch"):
        reply = peer.ask("GET", "loose", KEY, None, {option: True})
        check(reply[1:] == (NOTFOUND, None, 0, {"ignored": [option]}), "GET on an AP map: %r" % (reply,))
        reply = peer.ask("GET", "loose", KEY, None, {option: True, "must": [option]})
        check(reply.status == NOT_IN_AP_MODE, "GET with must on an AP map: %r" % (reply,))


def check_forgotten(peer: Peer, old: int) -> None:
    wait("a primary", lambda: peer.ask("GET", MAP, KEY).status == NOTFOUND, 60)
    new = ticket(peer)
    check([store(peer, old), store(peer, new)] == [MISMATCH, OK], "the new primary confuses the tickets")


def scenario() -> None:
    with Disk() as disk:
        disk.begin()
        with Peer(disk.context, disk.node.endpoint, 30) as peer:
            old = ticket(peer)
            check_redis(peer, disk.node)
            check_ap(disk, peer)
        disk.node.kill()
        disk.begin()
        with Peer(disk.context, disk.node.endpoint, 30) as peer:
            check_forgotten(peer, old)
    with Cluster() as cluster:
        primary = cluster.up(3).primary(KEY)
        other = next(node for node in cluster.living if node is not primary)
        with Peer(cluster.context, other.endpoint, 30) as peer:
            check_redis(peer, other)
            old = ticket(peer)
            peer.ask("DEL", MAP, KEY)
            primary.kill()
            check_forgotten(peer, old)


main("load tickets", scenario)
