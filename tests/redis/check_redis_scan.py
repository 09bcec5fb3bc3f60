#!/usr/bin/python3 -B
"""check_redis_scan: a page of SCAN covers many partitions of a cluster, and still returns every key exactly once.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import threading

import servers
from servers import Grid, check, say
from wire import Wire, request


def store(wire, keys):
    wire.value("FLUSHDB")
    for first in range(0, len(keys), 100):
        part = keys[first:first + 100]
        wire.send(b"".join(request("SET", key, 1) for key in part))
        check(all(wire.reply() == (b"+", b"OK") for _ in part), "SET has failed")
    return sorted(keys)


def at_gateway(wire, cursor, *options):
    return wire.value("SCAN", cursor, *options)


def in_transaction(wire, cursor, *options):
    wire.value("MULTI")
    wire.value("SCAN", cursor, *options)
    return wire.value("EXEC")[0]


def pages(wires, *options, routes=(at_gateway,)):
    """Each page comes from the next member, and by the next route."""
    cursor, found = b"0", []
    for wire, route in zip(itertools.cycle(wires), itertools.cycle(routes)):
        cursor, keys = route(wire, cursor, *options)
        found.append(keys)
        if cursor == b"0":
            return found


def expect(found, keys, what):
    found = sorted(itertools.chain(*found))
    check(found == keys, "%s: %d keys instead of %d" % (what, len(found), len(keys)))
    say(what)


def sparse(wires):
    check(pages(wires) == [[]], "an empty database takes several pages")
    for pattern in b"key:%d", b"{tag}%d":
        keys = store(wires[0], [pattern % number for number in range(10)])
        check(len(pages(wires)) == 1, "ten keys take several pages")
        expect(pages(wires), keys, "ten keys")
        expect(pages(wires, "COUNT", 1), keys, "one key at a time")
        expect(pages(wires, "COUNT", 3, "MATCH", "*7"), keys[7:8], "a pattern")
        expect(pages(wires, "TYPE", "hash"), [], "another type")
    for cursor in 1, 2 ** 47, 2 ** 64 - 1:
        check("cursor" in wires[0].value("SCAN", cursor), "the cursor %d is accepted" % cursor)


def beside_a_writer(wires, writer):
    """Partitions grow and shrink between the request for their sizes and the one for their keys."""
    keys = store(writer, [pattern % number for number in range(300) for pattern in (b"key:%d", b"key:{tag}%d")])
    expect(pages(wires, routes=(at_gateway, in_transaction)), keys, "cursors of both routes")
    done = threading.Event()

    def churn():
        others = [b"other:%d" % number for number in range(1000)]
        while not done.is_set():
            writer.value("MSET", *(word for key in others for word in (key, 1)))
            writer.value("DEL", *others)

    thread = threading.Thread(target=churn)
    thread.start()
    try:
        for count in 30, 1000:
            expect(pages(wires, "COUNT", count, "MATCH", "key:*"), keys, "SCAN beside a writer")
        expect([wires[0].value("KEYS", "key:*")], keys, "KEYS beside a writer")
    finally:
        done.set()
        thread.join()


def long_keys(wires):
    keys = store(wires[0], [(b"{%d}%d" % (number % 12, number)).ljust(1000) for number in range(8000)])
    found = pages(wires, "COUNT", 10000)
    expect(found, keys, "long keys")
    check(max(map(len, found)) < 6500, "the bytes of a page are not limited")
    expect([wires[0].value("KEYS", "*")], keys, "KEYS with long keys")


def scenario():
    with Grid(copies=2, sets={"cluster.partitions": 271}, shared=True) as grid, contextlib.ExitStack() as stack:
        grid.up(3)
        grid.wait_safe(3)
        writer, *wires = (stack.enter_context(Wire(address, 60)) for address in (grid.address, *grid.addresses.values()))
        sparse(wires)
        beside_a_writer(wires, writer)
        long_keys(wires)
    return "every key once"


servers.cluster.main("redis scan", scenario)
