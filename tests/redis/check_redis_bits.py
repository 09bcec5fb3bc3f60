#!/usr/bin/python3 -B
"""check_redis_bits: random bitmap and HyperLogLog commands give the same replies and events as redis-server, and each server
can use the other's HyperLogLogs. BITS_ROUNDS sets the number of rounds, and BITS_ELEMENTS the size of the largest counter.

SPDX-License-Identifier: MPL-2.0
"""
import itertools
import os
import random
from typing import Any

from check_redis_collections import Pair
from servers import Grid, Redis, check, cluster, one_node
from wire import Wire, plain

ROUNDS = int(os.environ.get("BITS_ROUNDS", "40"))
ELEMENTS = int(os.environ.get("BITS_ELEMENTS", "100000"))
SPARSE, DENSE = (b"HYLL" + encoding + bytes(10) + b"\x80" for encoding in (b"\1", b"\0"))
CORRUPT = [b"", b"HYLL", b"text" * 9, DENSE, DENSE + bytes(12289), b"HYLL\2" + bytes(20), SPARSE, SPARSE + b"\x03"]


class Commands:
    """Bitmaps and counters have separate keys, because the bytes of equal counters may differ."""

    def __init__(self, seed: int, tag: str) -> None:
        self.random, self.tag = random.Random(seed), tag

    def pick(self, *choices: Any) -> Any:
        return self.random.choice(choices)

    def rarely(self, usual: Any, *odd: Any) -> Any:
        return self.pick(*odd) if self.random.random() < 0.05 else usual

    def keys(self, kind: str, most: int) -> list[str]:
        return [self.tag + self.rarely(kind + self.pick(*"1234"), "list") for _ in range(self.random.randint(1, most))]

    def offset(self) -> Any:
        return self.rarely(self.random.randrange(self.pick(9, 300, 300, 90000)), -1, "x", "#1", 2 ** 32, "")

    def span(self) -> list[Any]:
        ends = [self.rarely(self.pick(1, -1) * self.random.randrange(self.pick(3, 40, 400)), "x", 2 ** 63 - 1, -2 ** 63)
                for _ in range(2)]
        return [*ends, self.rarely(self.pick("BIT", "bit", "BYTE"), "x"), "x"][:self.rarely(self.pick(0, 1, 2, 3, 3), 4)]

    def count_span(self) -> list[Any]:
        """Redis 7.0 needs an end, and ignores some invalid arguments. See check_redis_newer_forms.py."""
        span = self.span()
        return [] if len(span) == 1 or "x" in span else span

    def next(self) -> list[Any]:
        bitmap, counter, bit = self.keys("b", 1)[0], self.keys("h", 1)[0], self.rarely(self.pick(0, 1), 2, -1, "x", "01")
        elements = [str(self.random.randrange(9999)) * self.pick(0, 1, 2, 5) for _ in range(self.pick(0, 1, 3, 400))]
        text = b"".join(self.pick(b"\0", b"\xff", b"a") * self.pick(0, 1, 19) for _ in range(2))
        words = self.pick(
            ["SETBIT", bitmap, self.offset(), bit], ["SETBIT", bitmap, self.offset(), 1], ["GETBIT", bitmap, self.offset()],
            ["BITCOUNT", bitmap, *self.count_span()], ["BITPOS", bitmap, bit, *self.span()], ["GET", bitmap],
            ["BITOP", self.rarely(self.pick("AND", "or", "XOR", "NOT"), "x"), self.tag + "b1", *self.keys("b", 3)],
            ["PFADD", counter, *elements], ["PFCOUNT", *self.keys("h", 2)], ["PFMERGE", *self.keys("h", 3)],
            self.pick(["SET", self.tag + self.pick("b2", "b3"), text], ["DEL", self.tag + self.pick("b3", "b4", "h1", "h2")]))
        return [str(word) if isinstance(word, int) else word for word in words]


def compare_random(pair: Pair, first_seed: int) -> None:
    for seed, (protocol, tag) in enumerate(itertools.product((2, 3), ("", "{t}")), first_seed):
        commands, pair.label = Commands(seed, tag), "seed %d" % seed
        pair.both([["HELLO", protocol], ["FLUSHALL"], ["RPUSH", tag + "list", "a"]])
        for _ in range(ROUNDS):
            pair.alone([commands.next() for _ in range(20)])
            pair.in_multi([commands.next() for _ in range(4)])
            pair.in_script([commands.next() for _ in range(4)], commands.keys("b", 1)[:commands.pick(0, 1)])


def exchange_counters(pair: Pair) -> None:
    """The servers swap their strings after each step, through both encodings."""
    size, encodings = 0, set()
    while size < ELEMENTS:
        added = range(size, size + 1 + size // 5)
        size = added.stop
        pair.alone([["PFADD", "swapped", *map(str, added)], ["PFCOUNT", "swapped"], ["PFCOUNT", "swapped", "none"]])
        values = [wire.value("GET", "swapped") for wire in pair.wires]
        encodings.add(values[0][4])
        for wire, value in zip(pair.wires, reversed(values)):
            wire.value("SET", "swapped", value)
        pair.alone([["PFCOUNT", "swapped"]])
    check(encodings == {0, 1} and values[0][16:] == values[1][16:], "the registers differ")


def compare_corrupt(pair: Pair) -> None:
    reads = [["PFCOUNT", "odd"], ["PFCOUNT", "none", "odd"], ["PFMERGE", "none", "odd"], ["PFMERGE", "odd"], ["PFADD", "odd"]]
    for value in CORRUPT:
        pair.alone([["SET", "odd", value], *reads, ["PFADD", "odd", "a"], ["GET", "odd"], ["EXISTS", "none"]])
    saturated = b"\xf3\x3c\xcf"
    for value in SPARSE + b"\x7f\xffhello", SPARSE + b"\x7f\xfe\x83", DENSE + (saturated + b"\x41\x10\x04") * 2048:
        pair.alone([["SET", "odd", value], *reads])


def compare_events(pair: Pair, subscribers: Pair) -> None:
    pair.alone([["CONFIG", "SET", "notify-keyspace-events", "KA"]])
    subscribers.alone([["SUBSCRIBE", "__keyspace@0__:e"]])
    pair.alone([line.split() for line in (
        "SETBIT e 900 1; SETBIT e 900 1; EXPIRE e 900; SETBIT e 1 1; SETBIT e 9999 0; PERSIST e; BITOP NOT e e; BITOP OR e no;"
        "BITOP OR e no; PFADD e; EXPIRE e 900; PFADD e a; PFADD e a; PFCOUNT e; PFMERGE e no; PERSIST e; APPEND e x").split(";")])
    event = None
    while event != b"append":
        event, expected = (plain(wire.reply())[-1] for wire in subscribers.wires)
        check(event == expected, "the event is %r instead of %r" % (event, expected))


def scenario() -> None:
    for members, make_grid in (1, one_node), (3, Grid):
        with Redis() as redis, make_grid(shared=True) as grid:
            with Wire(grid.up(members).address, 30 * cluster.PATIENCE) as ours, Wire(redis.address) as theirs:
                pair = Pair(ours, theirs)
                compare_random(pair, 100 * members)
                exchange_counters(pair)
                compare_corrupt(pair)
                if members == 1:
                    with Wire(grid.address) as our_events, Wire(redis.address) as their_events:
                        compare_events(pair, Pair(our_events, their_events))


cluster.main("bitmaps and HyperLogLogs compared with Redis", scenario)
