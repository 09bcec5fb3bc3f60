#!/usr/bin/python3 -B
"""check_flush_transactions: with one partition, FLUSHDB and FLUSHALL are atomic within MULTI, and otherwise have the effects of
a plain flush.

SPDX-License-Identifier: MPL-2.0
"""
import socket
import threading
import time

from cluster import PATIENCE, Cluster, check, main, wait, zgp
from storage import Disk

#  The script sends a transaction through the sandbox.
ROUTES = ([], ['EVAL "return 1" 0'])


class Redis:
    def __init__(self, node):
        self.socket = socket.create_connection((node.host, node.client_port), 20 * PATIENCE)
        self.replies = self.socket.makefile("rb")

    def read(self):
        line = self.replies.readline().decode().rstrip()
        if not line:
            raise ConnectionError
        if line in ("$-1", "*-1", "_"):
            return None
        if line[0] in "*>%":
            return [self.read() for _ in range(int(line[1:]) * (2 if line[0] == "%" else 1))]
        return self.replies.read(int(line[1:]) + 2)[:-2].decode() if line[0] == "$" else line

    def ask(self, *commands):
        """Returns the last reply."""
        self.socket.sendall("".join(command + "\r\n" for command in commands).encode())
        return [self.read() for _ in commands][-1]

    def commit(self, *commands):
        reply = self.ask("MULTI", *commands, "EXEC")
        check(isinstance(reply, list) and not any(str(item).startswith("-") for item in reply), "%r: %r" % (commands, reply))
        return reply


def replace_forever(node, route, done, acknowledged):
    redis, number = Redis(node), acknowledged[0]
    try:
        while not done.is_set():
            number += 1
            redis.commit("SET old x", "FLUSHDB", *route, "SET first %d" % number, "RPUSH list %d" % number,
                         "SET last %d" % number)
            acknowledged[0] = number
    except ConnectionError:
        pass


def check_whole(redis, least):
    first, items, last, old = redis.commit("GET first", "LRANGE list 0 -1", "GET last", "GET old")
    check([first] == items == [last] and old is None and int(first) >= least, "found " + repr([first, items, last, old]))


def is_never_seen_in_part(writer, reader, after_crash):
    """`after_crash` returns the node that serves once the writer's has been killed."""
    for route in ROUTES:
        redis, done, acknowledged = Redis(reader), threading.Event(), [0]
        redis.commit("FLUSHALL", "SET first 0", "RPUSH list 0", "SET last 0")
        thread = threading.Thread(target=replace_forever, args=(writer, route, done, acknowledged))
        thread.start()
        try:
            end = time.monotonic() + 20 * PATIENCE
            while acknowledged[0] < 100:
                check(time.monotonic() < end and thread.is_alive(), "the transactions do not commit")
                check(redis.ask("GET first") is not None and redis.ask("DBSIZE") == ":3", "a reader sees the empty database")
                check_whole(redis, acknowledged[0])
            if route:
                writer.kill()
        finally:
            done.set()
            thread.join()
    check_whole(Redis(after_crash()), acknowledged[0])


def has_the_effects_of_a_flush(node, peer):
    for route in ROUTES:
        redis, tracker, watcher = Redis(node), Redis(node), Redis(node)
        redis.ask("FLUSHALL", "SET gone 1", "SET same 1", "SELECT 1", "SET other 1", "SELECT 0")
        peer.ask("UPDATE", "default", b"queue", ["RPUSH", "leased"], {"queue": True})
        receipt = peer.ask("TAKE", "default", b"queue", None, {"ex": 3600}).value[0]
        peer.ask("UPDATE", "default", b"queue", ["RPUSH", "later"], {"queue": True, "delay": 3600000})
        token = peer.ask("KEEP", "default", b"kept", b"here", {"ex": 600}).value
        cursor = peer.ask("CHANGES", "default").value[0]
        tracker.ask("HELLO 3", "CLIENT TRACKING ON", "GET gone")
        watcher.ask("WATCH gone")
        redis.commit("FLUSHDB", *route, "SET same 2", "RPUSH queue new", "RENAME queue {queue}2")
        check(tracker.read()[0] == "invalidate", "a tracking client keeps its copy")
        check(watcher.ask("MULTI", "FLUSHDB", *route, "EXEC") is None, "WATCH misses the flush")
        check(sorted(redis.ask("KEYS *")) == ["same", "{queue}2"] and redis.ask("LLEN {queue}2") == ":1", "wrong keys are left")
        check(redis.ask("SELECT 1", "GET other") == "1", "another database was flushed")
        check(peer.ask("ACK", "default", b"queue", receipt).status == zgp.NOTFOUND, "a lease has survived")
        check(peer.ask("RENEW", "default", b"kept", token).status == zgp.NOTFOUND, "the owner sees no lapse")
        changes = [tuple(change[:2]) for change in peer.ask("CHANGES", "default", None, cursor).value[1]]
        deleted = {("delete", key) for key in (b"gone", b"same", b"kept", b"{queue}.zgrid-delayed")}
        check(set(changes[:4]) == deleted and changes[4] == ("put", b"same"), "a watch gets %r" % changes)


def passes_contended_keys(node):
    """Scripts that meet conflicts lock their keys. A flush has to wait for those locks, even if it has some itself."""
    done = threading.Event()

    def count(key, *more):
        redis = Redis(node)
        while not done.is_set():
            redis.commit('EVAL "for _ = 1, 1e5 do end return redis.call(\'INCR\', KEYS[1])" 1 ' + key, *more)
            redis.ask("INCR " + key)
            turns[key, more] += 1

    turns = {(key, more): 0 for key in ("one", "two") for more in ((), ("FLUSHDB",))}
    threads = [threading.Thread(target=count, args=(key, *more)) for key, more in turns]
    for thread in threads:
        thread.start()
    try:
        wait("all transactions commit", lambda: min(turns.values()) >= 20, 30)
        check(all(thread.is_alive() for thread in threads), "a transaction has failed")
    finally:
        done.set()
        for thread in threads:
            thread.join()


def replaces_a_full_map(node, peer):
    check(peer.ask("ADMIN", None, None, ["map", "default:2", "max_entries", "3"]).status == zgp.OK, "cannot limit the map")
    redis = Redis(node)
    redis.ask("SELECT 2", "MSET a 1 b 1 c 1")
    wait("the limit", lambda: redis.ask("DEL d", "SET d 1").startswith("-OOM"), 10)
    redis.commit("FLUSHDB", "MSET x 1 y 1 z 1")
    check("OOM" in redis.ask("MULTI", "FLUSHDB", "MSET x 2 y 2 z 2 a 2", "EXEC"), "the limit is exceeded")
    check(redis.ask("MGET x y z") == ["1"] * 3, "a refused transaction has flushed")


def scenario():
    with Disk(sets={"cluster.partitions": 1}) as disk:
        def restart():
            disk.begin()
            return disk.node

        disk.begin()
        with zgp.Peer(disk.context, disk.node.endpoint, 20 * PATIENCE) as peer:
            has_the_effects_of_a_flush(disk.node, peer)
            replaces_a_full_map(disk.node, peer)
        passes_contended_keys(disk.node)
        is_never_seen_in_part(disk.node, disk.node, restart)
    with Cluster(copies=3, partitions=1, profile="lan") as cluster:
        primary, second, third = cluster.up(3).serving()
        with zgp.Peer(cluster.context, second.endpoint, 20 * PATIENCE) as peer:
            has_the_effects_of_a_flush(second, peer)

        def fail_over():
            wait("a new primary", lambda: Redis(third).ask("EXISTS first") == ":1", 30)
            return third

        is_never_seen_in_part(primary, second, fail_over)


main("flushes in transactions", scenario, 120)
