#!/usr/bin/python3 -B
"""check_redis_sorting: SORT, the commands that combine sorted sets, and BYLEX ranges behave as in redis-server.

COLLECTION_SEEDS sets the number of seeds, and SORTING_ELEMENTS the size of the large collections.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import itertools
import os
import time

from check_redis_collections import Pair
from random_commands import Commands
from servers import Grid, Redis, check, cluster, say
from wire import Wire, plain, request

SEEDS = int(os.environ.get("COLLECTION_SEEDS", "1"))
ELEMENTS = int(os.environ.get("SORTING_ELEMENTS", "30000"))
COMBINING = """ZUNION inputs option* WITHSCORES; ZINTER inputs option* WITHSCORES; ZDIFF inputs WITHSCORES?; ZUNION inputs;
    ZDIFF inputs option; ZINTERCARD inputs limit_count?; ZINTERCARD inputs option; ZUNIONSTORE result inputs option*;
    ZINTERSTORE result inputs option*; ZDIFFSTORE result inputs; ZRANGE result 0 -1 WITHSCORES; ZADD key scored"""
#  Redis does not specify the order of a set that is not sorted, or of equal values with both BY and ALPHA.
SORTING = """SORT key clause*; SORT_RO key clause*; SORT key ALPHA clause*; SORT key BY pattern clause*;
    SORT key clause* BY pattern STORE result; SORT key BY NOSORT STORE result clause*; SORT ordered BY NOSORT clause*;
    SORT ordered BY pattern ALPHA DESC? get?; LRANGE result 0 -1; SET weight decimal_text; INCR weight; DEL weight"""
RANGES = """ZRANGEBYLEX ranked lex lex limit?; ZREVRANGEBYLEX ranked lex lex limit?; ZLEXCOUNT ranked lex lex;
    ZRANGESTORE result ranked lex lex BYLEX; ZRANGE result 0 -1 WITHSCORES"""


class SortingCommands(Commands):
    def __init__(self, seed: int, tag: str, spread: int) -> None:
        super().__init__(seed, "zset", [tag + name for name in ("zset", "small", "set", "ranked", "result")], spread)
        self.tag, self.input_count = tag, 0

    def setup(self) -> list:
        def members(count: int) -> list:
            return [self.member() for _ in range(count)]

        def zadd(name: str, pairs) -> list:
            return ["ZADD", self.tag + name, *(str(word) for pair in pairs for word in pair)]
        return [["FLUSHALL"], ["SET", self.tag + "text", "x"], ["SADD", self.tag + "set", *members(self.spread)],
                ["RPUSH", self.tag + "list", *members(self.spread)],
                zadd("zset", ((self.pick(0, 0.1, -7, 3, "inf", "-inf"), name) for name in members(self.spread))),
                zadd("small", enumerate(members(5))),
                zadd("ranked", ((at // 3, name) for at, name in enumerate(sorted(set(members(self.spread)))))),
                *(["SET", self.weight(), self.pick("", "2", "-1.5", self.member())] for _ in range(self.spread)),
                *(["HSET", "%sh%s:" % (self.tag, name), "f", self.member(), "long", "x" * self.rarely(1, 5000)]
                  for name in members(self.spread))]

    def member(self) -> str:
        return str(self.random.randrange(self.spread))

    def key(self) -> str:
        return self.rarely(self.pick(*self.keys[:3], self.result()), *(self.tag + name for name in ("none", "text", "list")))

    def result(self) -> str:
        return self.tag + "result"

    def ranked(self) -> str:
        return self.tag + "ranked"

    def ordered(self) -> str:
        return self.tag + "list"

    def weight(self) -> str:
        return self.tag + "w" + self.member()

    def decimal_text(self) -> str:
        return self.rarely(self.pick(" 1", "0x10", "1e3", "-inf"), "1 ", " ", "nan", "1e400")

    def inputs(self) -> tuple:
        self.input_count = self.pick(1, 2, 2, 3, 4)
        return self.rarely(self.input_count, 0, -1, 99, "x"), *(self.key() for _ in range(self.input_count))

    def option(self):
        weights = (self.rarely(self.pick(1, 2, 0.1, 0, -3), "inf", "nan", "x") for _ in range(self.input_count))
        return self.rarely(self.pick(("WEIGHTS", *weights), ("AGGREGATE", self.pick("SUM", "min", "MAX"))),
                           "WEIGHTS", "AGGREGATE", "WITHSCORES", self.limit_count())

    def pattern(self) -> str:
        return self.tag + self.pick("w*", "w*", "h*:->f", "h*:->f", "h*:->long", "h*:->none", "h*:", "w*->f", "w*->", "*", "**")

    def get(self) -> tuple:
        return "GET", self.pick("#", self.pattern(), self.pattern(), "STORE")

    def clause(self):
        return self.rarely(self.pick("ASC", "desc", self.limit(), self.get()), "x", ("LIMIT", 2 ** 62, 2 ** 62))


def without_negative_zero(reply: tuple) -> tuple:
    kind, value = reply
    return kind, [without_negative_zero(part) for part in value] if isinstance(value, list) else {b"-0": b"0"}.get(value, value)


class ScorePair(Pair):
    """Whether Redis stores -0 depends on the size of the sorted set."""

    def both(self, commands: list) -> list:
        return [[without_negative_zero(reply) for reply in replies] for replies in super().both(commands)]


def compare_random_commands(pair: Pair) -> None:
    for seed, (_, tag, size) in enumerate(itertools.product(range(SEEDS), ("{t}", ""), (12, 300))):
        commands = SortingCommands(seed, tag, size)
        pair.label = "seed %d" % seed
        pair.alone(commands.setup())
        for templates, protocol in itertools.product((COMBINING, SORTING, RANGES), (2, 3)):
            pair.both([["HELLO", protocol], ["DEL", commands.result()]])
            for _ in range(4):
                pair.alone([commands.make(templates) for _ in range(10)])
                pair.in_multi([commands.make(templates) for _ in range(4)])
                pair.in_script([commands.make(templates) for _ in range(4)], commands.keys[:commands.pick(0, 1, 5)])
        pair.alone([["SORT", commands.ranked(), "BY", "NOSORT", "DESC", "LIMIT", "2", "3"],
                    ["ZREMRANGEBYLEX", commands.ranked(), "(2", "[7"]])
        pair.read_all(commands.ranked())
    pair.both([["HELLO", 2]])


def lines(text: str) -> list:
    return [line.split() for line in text.split(";")]


def compare_metadata(pair: Pair) -> None:
    pair.alone(lines("COMMAND INFO ZUNION ZUNIONSTORE ZINTER ZINTERSTORE ZINTERCARD ZDIFF ZDIFFSTORE; SORT_RO a STORE b"))
    pair.alone([["COMMAND", "GETKEYSANDFLAGS", *words] for words in lines(
        "ZUNIONSTORE d 2 a b WEIGHTS 1 2; ZDIFF 2 a b; SORT a GET STORE ALPHA; SORT a STORE b LIMIT 0 1 STORE c; SORT_RO a")])


def compare_events(pair: Pair, addresses: tuple) -> None:
    pair.alone(lines("FLUSHALL; ZADD {e}a 1 1 2 2; CONFIG SET notify-keyspace-events KA"))
    with Wire(addresses[0]) as ours, Wire(addresses[1]) as theirs:
        Pair(ours, theirs).alone([["SUBSCRIBE", "__keyspace@0__:d"]])
        for words in lines("ZUNIONSTORE d 1 {e}a; ZINTERSTORE d 1 d; ZDIFFSTORE d 1 d; SORT d STORE d; SORT none STORE d"):
            pair.alone([words])
            pair.compare([words], [ours.reply()], [theirs.reply()])


def sort_during_writes(client: Wire, address: tuple) -> None:
    """Each transaction changes all the keys that the pattern names, so SORT must see one value in all of them."""
    def write() -> None:
        with Wire(address, 30 * cluster.PATIENCE) as writer:
            for _ in range(100):
                writer.value("EVAL", "for id = 1, 8 do redis.call('HINCRBY', 'user:' .. id, 'age', 1) end", 0)
    client.value("SADD", "users", *range(1, 9))
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        while not writing.done():
            ages = client.value("SORT", "users", "GET", "user:*->age")
            check(ages == ages[:1] * 8, "SORT saw half of a transaction: %r" % ages)
        writing.result()
    check(client.value("SORT", "users", "GET", "user:*->age") == [b"100"] * 8, "the writer has failed")


def use_large_collections(client: Wire, address: tuple) -> None:
    def expect(expected, line: str) -> None:
        began = time.monotonic()
        reply = client.value(*line.split())
        say("%s took %.2f s" % (line, time.monotonic() - began))
        check(reply == expected, "%s returned %.200r" % (line, reply))
    for first in range(0, ELEMENTS, 10000):
        client.value("ZADD", "large", *(word for at in range(first, min(first + 10000, ELEMENTS)) for word in (at, at)))
    client.value("SADD", "few", 5, 7, -1)
    client.value("SET", "rank:7", -1)
    expect([b"5", b"6", b"7", b"8"], "ZINTER 2 large few WITHSCORES")
    expect(ELEMENTS + 1, "ZUNIONSTORE copy 2 large few")
    expect(ELEMENTS, "ZINTERSTORE copy 2 large copy")
    expect([b"15", b"16", None], "ZMSCORE copy 7 8 -1")
    expect(ELEMENTS - 2, "ZDIFFSTORE copy 2 copy few")
    with Wire(address, 120 * cluster.PATIENCE) as waiter:
        waiter.send(request("BLPOP", "queue", 0))
        expect(ELEMENTS, "SORT large DESC STORE queue")
        check(plain(waiter.reply()) == [b"queue", b"%d" % (ELEMENTS - 1)], "the waiter did not get the first element")
    expect([b"1", b"0"], "LRANGE queue -2 -1")
    expect([b"7", b"0"], "SORT queue BY rank:* LIMIT 0 2")


def scenario() -> str:
    os.environ["LC_ALL"] = "C"  # ALPHA depends on the locale in Redis
    with Redis() as redis, Grid(shared=True) as grid:
        address = grid.up(3).address
        with Wire(address, 120 * cluster.PATIENCE) as ours, Wire(redis.address) as theirs:
            pair = ScorePair(ours, theirs)
            compare_random_commands(pair)
            compare_metadata(pair)
            sort_during_writes(ours, grid.addresses["n2"])
            use_large_collections(ours, address)
            compare_events(pair, (address, redis.address))
    return "%d replies equal those of Redis" % pair.compared


if __name__ == "__main__":
    cluster.main("sorting compared with Redis", scenario, 300 * SEEDS)
