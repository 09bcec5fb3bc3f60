#!/usr/bin/python3 -B
"""check_redis_in_place: scripts that run on the keys themselves agree with Redis, also on the replicas. They report
expiries, edit large strings, work in a full cache, and are atomic across the partitions of a standalone node.

SPDX-License-Identifier: MPL-2.0
"""
import struct
from concurrent.futures import ThreadPoolExecutor

import servers
from check_redis_collections import Pair
from random_commands import TEMPLATES, Commands
from secured import SecuredSite
from servers import Wire, check, log_in, say
from wire import plain

TRANSFER = "redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2])"
TOTAL = "local sum = 0 for _, key in ipairs(KEYS) do sum = sum + (redis.call('GET', key) or 0) end return sum"


def runs(node):
    return node.ask(30, "STATS").value["gateway_scripts_at_primary"]


def compare_long_series(pair, tag):
    """Many commands in a row use the same open collections."""
    for seed, kind in enumerate(TEMPLATES):
        keys = [tag + kind + name for name in ("alpha", "beta", "gamma")]
        commands = Commands(seed, kind, keys, 900)
        for turn in range(18):
            pair.label = "%s, turn %d" % (kind, turn)
            pair.alone([["DEL", keys[turn % 3]], *commands.fill(keys[turn % 3])])
            pair.in_script([commands.next() for _ in range(40)], keys)
            for key in keys:
                pair.read_all(key)


def edit_large_string(node, client):
    """The first edit of a string copies it, which must not count as the time of its script."""
    def both_run_in_place():
        client.value("SET", "bitmap", bytes(16_000_000))
        before = runs(node)
        client.value("EVAL", "for bit = 1, 3 do redis.call('SETBIT', KEYS[1], bit, 1) end", 1, "bitmap")
        check(client.value("EVAL_RO", "return redis.call('GETBIT', KEYS[1], 3)", 1, "bitmap") == 1, "the bit is not set")
        return runs(node) == before + 2

    servers.wait("both scripts to run in place", both_run_in_place, 30)


def report_expiry(client, subscriber):
    subscriber.ask("SUBSCRIBE", "__keyspace@0__:brief")
    client.value("SET", "brief", 1, "PX", 5)
    while client.value("EVAL", "return redis.call('SETNX', KEYS[1], 2)", 1, "brief") == 0:
        pass
    events = [plain(subscriber.reply())[2] for _ in range(4)]
    check(events == [b"set", b"expire", b"expired", b"set"], "the events are %r" % events)


def keep_expiry_in_sandbox(client):
    """The sandbox works on copies, which must expire when their originals do."""
    at = 4_000_000_000_000
    script = "redis.acl_check_cmd('PING') for _ = 1, 300000 do end return redis.call('PEXPIRETIME', %s)"
    for fill in (["SET", "timed", "x"], ["HSET", "timed", "field", "x"]):
        client.value(*fill)
        client.value("PEXPIREAT", "timed", at)
        for call in [(script % "KEYS[1]", 1, "timed"), (script % "'timed'", 0)] * 10:
            seen = client.value("EVAL", *call)
            check(seen == at, "PEXPIRETIME is off by %d ms" % (seen - at))
        client.value("DEL", "timed")


def store_hash_lookalikes(client):
    """Any bytes are a string, even those that an old format used for a hash: a prefix, and each field's sizes and bytes."""
    mark = b"\xffhash\x00\x01\n"
    field = struct.pack("<II", 1, 2000) + b"f" + b"v" * 2000
    for value in mark, mark + field[:-1], mark + field, mark + field + b"more":
        check(client.value("SET", "odd", value) == b"OK" and client.value("GET", "odd") == value
              and client.value("EVAL", "return redis.call('GET', KEYS[1])", 1, "odd") == value, "%r is unreadable" % value[:20])
        check(client.value("TYPE", "odd") == b"string" and client.value("HSET", "odd", "f", 1).startswith("WRONGTYPE"),
              "%r is taken for a hash" % value[:20])
    for command in (["APPEND", "odd", "v"],
                    ["EVAL", "return redis.call('SETRANGE', KEYS[1], ARGV[1], 'v')", 1, "odd", len(mark + field) - 1]):
        client.value("SET", "odd", mark + field[:-1])
        client.value(*command)
        check(client.value("GETDEL", "odd") == mark + field, "%s cannot complete such a string" % command[0])


def transfer_between_actors(address):
    keys = ["account%d" % number for number in range(8)]

    def work(first):
        with Wire(address, 60) as client:
            for turn in range(200):
                reply = client.value("EVAL", TRANSFER, 2, keys[first], keys[turn % 8])
                total = client.value("EVAL", TOTAL, 8, *keys[first:], *keys[:first])
                check(reply is None and total == 0, "a transfer returns %r, and the total is %r" % (reply, total))

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(8)))


def overfill_cache(client):
    script = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('RPUSH', KEYS[2], ARGV[1])"
    for number in range(1000):
        reply = client.value("EVAL", script, 2, "text%d" % number, "list%d" % number, "x" * 10000)
        check(reply == 1, "a full cache answers %r" % reply)
    size = client.value("DBSIZE")
    check(400 < size < 900, "8 MiB hold %d keys of 10 kB" % size)


def scenario():
    with servers.Redis() as redis, Wire(redis.address, 60) as theirs:
        settings = {"node.routers": 3, "storage.actors": 4, "memory.limit": "8MiB", "memory.policy": "lru"}
        with servers.one_node(shared=True, **settings) as grid, Wire(grid.up().address, 60) as ours:
            compare_long_series(Pair(ours, theirs), "")
            transfer_between_actors(grid.address)
            keep_expiry_in_sandbox(ours)
            store_hash_lookalikes(ours)
            overfill_cache(ours)
            say("%d scripts ran in place" % runs(grid.living[0]))
            check(runs(grid.living[0]) > 500, "scripts across partitions do not run in place")
        with SecuredSite(sets={"storage.sync": "second"}) as site:
            site.serve()
            with log_in(site, site.living[0]) as ours, log_in(site, site.living[1]) as subscriber:
                edit_large_string(site.living[0], ours)
                keep_expiry_in_sandbox(ours)
                keep_expiry_in_sandbox(subscriber)
                store_hash_lookalikes(subscriber)
                compare_long_series(Pair(ours, theirs), "{tag}")
                site.admin("map", "default", "events", "all")
                site.wait_settled(3)
                report_expiry(ours, subscriber)
            say(site.tool("verify"))


servers.cluster.main("scripts that run in place", scenario, 240)
