#!/usr/bin/python3 -B
"""check_redis_order: other clients see a pipeline take effect in the order that doc/consistency.md promises.

SPDX-License-Identifier: MPL-2.0
"""
import re
from concurrent.futures import ThreadPoolExecutor

import servers
import plain_redis
from servers import check, wait
from wire import Error, Wire, plain, request

KEYS = ["step%d" % number for number in range(12)]


def race(grid, rounds, write, observe):
    """One client sends pipelines while three others keep looking at the data."""
    def produce():
        pipeline = plain_redis.connect(*grid.address).pipeline(transaction=False)
        for number in range(1, rounds + 1):
            write(pipeline, number)
            if number % 10 == 0:
                pipeline.execute()

    def watch(address):
        client = plain_redis.connect(*address)
        while not producer.done():
            observe(client)

    plain_redis.connect(*grid.address).flushall()
    with ThreadPoolExecutor(4) as pool:
        producer = pool.submit(produce)
        list(pool.map(watch, (list(grid.addresses.values()) * 3)[:3]))
        producer.result()


def total_order(grid, rounds):
    def write(pipeline, number):
        for key in KEYS:
            pipeline.set(key, number)
        if number % 7 == 0:
            pipeline.msetnx({KEYS[0]: 0, "elsewhere": 0})

    def observe(client):
        pipeline = client.pipeline(transaction=False)
        for key in reversed(KEYS):
            pipeline.get(key)
        seen = [int(value or 0) for value in pipeline.execute()]
        check(seen == sorted(seen), "a later SET was visible before an earlier one: %r" % seen)

    race(grid, rounds, write, observe)


def atomic_commands(grid):
    def write(pipeline, number):
        pipeline.mset(dict.fromkeys(KEYS, number))
        if number % 3 == 0:
            pipeline.delete(*KEYS)

    race(grid, 60, write, lambda client: check(len(set(client.mget(KEYS))) == 1, "MGET saw half a command"))
    client, many = plain_redis.connect(*grid.address), {"many%d" % number: b"x" for number in range(3000)}
    check(client.mset(many) and client.mget(many) == list(many.values()) and client.delete(*many) == len(many),
          "a command with many keys failed")


def stat(wire, name):
    return int(re.search(rb"\n%s:calls=(\d+)" % name, wire.value("INFO", "commandstats"))[1])


def send(wire, *commands):
    wire.send(b"".join(request(*command) for command in commands))
    return [plain(wire.reply()) for _ in commands]


def merged_commands_stay_separate(grid, has_one_partition):
    with Wire(grid.address) as wire:
        wire.value("FLUSHALL")
        before = stat(wire, b"cmdstat_set")
        replies = send(wire, ("SET", "a", "x"), ("INCR", "a"), ("LPUSH", "b", 1), ("SET", "c"), ("GET", "b"),
                       ("SET", "d", 1, "EX", 0), ("MULTI",), ("INCR", "e"), ("INCR", "a"), ("EXEC",),
                       ("PUBLISH", "p", 1), ("MGET", "a", "e"))
        failed = [number for number, reply in enumerate(replies) if isinstance(reply, Error)]
        check(failed == [1, 3, 4, 5] and replies[9][0] == 1 and isinstance(replies[9][1], Error) and replies[11] == [b"x", b"1"],
              "an error did not stay with its command: %r" % replies)
        check(stat(wire, b"cmdstat_set") == before + 2, "merged commands are miscounted")
        replies = send(wire, ("MULTI",), ("FLUSHDB",), ("SET", "a", "y"), ("EXEC",), ("GET", "a"))
        if has_one_partition:
            check(isinstance(replies[3], list) and replies[4] == b"y", "a flush was refused: %r" % replies)
        else:
            check(replies[3].startswith("EXECABORT") and replies[4] == b"x", "a flush was not refused: %r" % replies)


def merged_reads_are_tracked(grid):
    with Wire(grid.address) as reader, Wire(grid.address) as writer:
        send(reader, ("HELLO", 3), ("CLIENT", "TRACKING", "ON"))
        reader.send(b"".join(request("GET", key) for key in KEYS))
        unanswered, cached = list(KEYS), set()

        def receive():
            kind, value = reader.reply()
            if kind != b">":
                cached.add(unanswered.pop(0).encode())
            else:
                cached.difference_update(plain(value[1]) or set(cached))

        while unanswered:
            receive()
        writer.value("MSET", *(word for key in KEYS for word in (key, "new")))
        while cached:  # A missing invalidation ends in a timeout.
            receive()


def default_ttls_apply_at_once(grid):
    grid.admin("map", "default:1", "ttl", "3600000")
    with Wire(grid.address) as wire:
        wire.value("SELECT", 1)
        wait("the default TTL", lambda: wire.value("SET", "probe", 1) and wire.value("TTL", "probe") > 0, 60)
        for extra in [], [("PUBLISH", "p", 1)], [("MULTI",), ("EXEC",)]:
            replies = send(wire, *extra, *(command for key in KEYS for command in (("SET", key, 1), ("TTL", key))))
            check(min(replies[len(extra) + 1::2]) > 0, "a command did not see the default TTL: %r" % replies)


def a_lost_partition_fails_only_later_writes():
    with servers.Grid(shared=True, copies=1) as grid, Wire(grid.up(3).address, 60) as wire:
        keys = ["key%d" % number for number in range(40)]
        grid.living[-1].kill()
        wait("a partition is lost", lambda: any(isinstance(wire.value("GET", key), Error) for key in keys), 60)
        lost = [key for key in keys if isinstance(wire.value("GET", key), Error)]
        first, second, third, *_ = (key for key in keys if key not in lost)
        replies = send(wire, ("SET", first, 1), ("SET", second, 1), ("SET", lost[0], 1), ("SET", third, 1), ("GET", first))
        check(replies[:2] == [b"OK", b"OK"] and replies[2].startswith("CLUSTERDOWN") and replies[3:] == [replies[2], b"1"],
              "the replies around a lost partition are %r" % replies)


def scenario():
    #  Four storage actors execute the writes as batches, and six as waves.
    for routers, actors, borrow in (3, 4, "true"), (3, 6, "true"), (3, 4, "false"), (1, 4, "false"):
        settings = {"node.routers": routers, "storage.actors": actors, "storage.borrow": borrow}
        with servers.one_node(shared=True, **settings) as grid:
            total_order(grid.up(), 1000)
    for settings in {}, {"partitions": 1}:
        with servers.Grid(shared=True, **settings) as grid:
            total_order(grid.up(3), 100)
            atomic_commands(grid)
            merged_commands_stay_separate(grid, "partitions" in settings)
            merged_reads_are_tracked(grid)
            default_ttls_apply_at_once(grid)
    a_lost_partition_fails_only_later_writes()
    return "standalone, and in clusters with one and several partitions"


if __name__ == "__main__":
    servers.cluster.main("order of commands", scenario, 300)
