#!/usr/bin/python3 -B
"""check_redis_newer_forms: the forms of commands that Redis 7.0 lacks, and the faults that it has, give the
replies of Valkey 9.1: alone, in pipelines, in transactions and in scripts. Long channel names work across
members.

Set VALKEY_SERVER to the path of a valkey-server to check the expectations against it.

SPDX-License-Identifier: MPL-2.0
"""
import os
from typing import Any

from servers import Grid, Redis, check, cluster, one_node, wait
from wire import Error, Wire, plain, request

SECONDS = 30 * cluster.PATIENCE
SYNTAX = "ERR syntax error"
NO_INTEGER = "ERR value is not an integer or out of range"
WRONG_TYPE = "WRONGTYPE Operation against a key holding the wrong kind of value"
ONLY_HSCAN = "ERR NOVALUES option can only be used in HSCAN"
ONLY_ZSCAN = "ERR NOSCORES option can only be used in ZSCAN"
CALL = "return redis.pcall(unpack(ARGV))"


def group(last_id: bytes, read: Any, lag: Any) -> list:
    return [[b"name", b"g", b"consumers", 1, b"pending", 0, b"last-delivered-id", last_id,
             b"entries-read", read, b"lag", lag]]


def entries(key: bytes, *ids: bytes) -> list:
    return [[key, [[entry_id, [b"f", b"v"]] for entry_id in ids]]]


#  Each row is a command and its reply. A str is an error, and ... accepts anything but an error.
ROWS = [
    ("DEL {t}z {t}h {t}s {t}k {t}x {t}e {t}q", ...),
    ("ZADD {t}z 1.5 a 2 b", 2), ("HSET {t}h f v g w", 2), ("SADD {t}s m", 1), ("SET {t}k foobar", b"OK"),

    ("ZRANK {t}z a WITHSCORE", [0, b"1.5"]),
    ("ZREVRANK {t}z a withscore", [1, b"1.5"]),
    ("ZRANK {t}z c WITHSCORE", None),
    ("ZRANK {t}none a WITHSCORE", None),
    ("ZRANK {t}k a WITHSCORE", WRONG_TYPE),
    ("ZRANK {t}k a WITHSCORES", SYNTAX),
    ("ZRANK {t}z a WITHSCORE x", "ERR wrong number of arguments for 'zrank' command"),
    ("ZREVRANK {t}z a WITHSCORE x", "ERR wrong number of arguments for 'zrevrank' command"),

    ("HSCAN {t}h 0 NOVALUES", [b"0", [b"f", b"g"]]),
    ("HSCAN {t}h 0 NOVALUES MATCH g novalues COUNT 5", [b"0", [b"g"]]),
    ("HSCAN {t}h 0 MATCH NOVALUES", [b"0", []]),
    ("HSCAN {t}h 0 NOVALUES COUNT", SYNTAX),
    ("HSCAN {t}h 0 NOSCORES", ONLY_ZSCAN),
    ("HSCAN {t}none 0 NOSCORES", [b"0", []]),
    ("ZSCAN {t}z 0 NOSCORES", [b"0", [b"a", b"b"]]),
    ("ZSCAN {t}z 0 NOVALUES", ONLY_HSCAN),
    ("SSCAN {t}s 0 NOVALUES", ONLY_HSCAN),
    ("SSCAN {t}s 0 NOSCORES", ONLY_ZSCAN),

    ("BITCOUNT {t}k 1", 22), ("BITCOUNT {t}k -1", 4), ("BITCOUNT {t}k -100", 26), ("BITCOUNT {t}k 100", 0),
    ("BITCOUNT {t}none 1", 0),
    ("BITCOUNT {t}h 1", WRONG_TYPE),
    ("BITCOUNT {t}k 1 BIT", NO_INTEGER),
    ("BITCOUNT {t}h x", NO_INTEGER),
    ("BITCOUNT {t}none x", NO_INTEGER),
    ("BITCOUNT {t}none 1 2 BIT x", SYNTAX),
    ("BITCOUNT {t}k -1 -2 x", SYNTAX),

    ("SET {t}k new IFEQ other", None),
    ("SET {t}k new IFEQ other GET", b"foobar"),
    ("SET {t}k NX IFEQ foobar EXAT 4000000000", b"OK"),
    ("SET {t}k 12 GET KEEPTTL IFEQ NX", b"NX"),
    ("PERSIST {t}k", 1), ("INCR {t}k", 13),
    ("SET {t}k last IFEQ 13", b"OK"),
    ("GET {t}k", b"last"),
    ("SET {t}none new IFEQ old", None), ("SET {t}none new IFEQ old GET", None), ("EXISTS {t}none", 0),
    ("SET {t}h new IFEQ old", WRONG_TYPE),
    ("SET {t}k new IFEQ", SYNTAX),
    ("SET {t}k new IFEQ a NX", SYNTAX),
    ("SET {t}k new XX IFEQ a", SYNTAX),
    ("SET {t}k new IFEQ a IFEQ a", SYNTAX),
    ("SET {t}k new IFEQ a EX 0", "ERR invalid expire time in 'set' command"),

    *(("XADD {t}x %d f v" % number, ...) for number in (1, 2, 3)),
    ("XGROUP CREATE {t}e g 0 MKSTREAM", b"OK"),
    ("XREAD COUNT 5 STREAMS {t}x +", entries(b"{t}x", b"3-0")),
    ("XREAD STREAMS {t}none {t}e {t}x + + +", entries(b"{t}x", b"3-0")),
    ("XREAD STREAMS {t}k +", WRONG_TYPE),
    ("XDEL {t}x 3", 1), ("XREAD STREAMS {t}x +", None),
    ("XREADGROUP GROUP g c STREAMS {t}e +",
     "ERR The + ID is meaningless in the context of XREADGROUP: you want to read the history of this "
     "consumer by specifying a proper ID, or use the > ID to get new messages. The + ID would just return "
     "an empty result set."),

    #  Entries that were trimmed before the group read them do not count as lag once it reads again.
    ("XGROUP CREATE {t}q g 0 MKSTREAM", b"OK"), ("XADD {t}q 1 f v", ...),
    ("XREADGROUP GROUP g c NOACK STREAMS {t}q >", ...),
    *(("XADD {t}q MAXLEN 2 %d f v" % number, ...) for number in range(2, 7)),
    ("XINFO GROUPS {t}q", group(b"1-0", 1, 5)),
    ("XREADGROUP GROUP g c COUNT 1 NOACK STREAMS {t}q >", entries(b"{t}q", b"5-0")),
    ("XINFO GROUPS {t}q", group(b"5-0", 5, 1)),
    ("XREADGROUP GROUP g c NOACK STREAMS {t}q >", ...),
    ("XINFO GROUPS {t}q", group(b"6-0", 6, 0)),
    #  An unread entry that was deleted makes the lag unknown, even after a trim has passed it.
    *(("XADD {t}q %d f v" % number, ...) for number in range(7, 11)),
    ("XDEL {t}q 8", 1), ("XINFO GROUPS {t}q", group(b"6-0", 6, None)),
    ("XTRIM {t}q MAXLEN 2", 3), ("XINFO GROUPS {t}q", group(b"6-0", 6, None)),
    ("XREADGROUP GROUP g c NOACK STREAMS {t}q >", ...),
    ("XINFO GROUPS {t}q", group(b"10-0", 10, 0)),
]
COMMANDS = [line.split() for line, _ in ROWS]


def pipeline(wire: Wire, commands: list) -> list:
    wire.send(b"".join(request(*words) for words in commands))
    return [plain(wire.reply()) for _ in commands]


def check_rows(wire: Wire) -> None:
    sandboxed = "redis.acl_check_cmd('PING') " + CALL
    ways = {
        "alone": lambda: [wire.value(*words) for words in COMMANDS],
        "in a pipeline": lambda: pipeline(wire, COMMANDS),
        "in one transaction": lambda: pipeline(wire, [["MULTI"], *COMMANDS, ["EXEC"]])[-1],
        "in a transaction each": lambda: [pipeline(wire, [["MULTI"], words, ["EXEC"]])[-1][0]
                                          for words in COMMANDS],
        "across slots": lambda: [pipeline(wire, [["MULTI"], words, ["INCR", "other"], ["EXEC"]])[-1][0]
                                 for words in COMMANDS],
        "in scripts": lambda: [wire.value("EVAL", CALL, 1, "{t}k", *words) for words in COMMANDS],
        "in pipelined scripts": lambda: pipeline(wire, [["EVAL", CALL, 1, "{t}k", *w] for w in COMMANDS]),
        "in a sandbox": lambda: [wire.value("EVAL", sandboxed, 0, *words) for words in COMMANDS],
    }
    for way, run in ways.items():
        for (line, wanted), found in zip(ROWS, run(), strict=True):
            is_right = not isinstance(found, Error) if wanted is ... else found == wanted
            check(is_right, "%s %s gives %r, not %r" % (line, way, found, wanted))


def check_reply_types(wire: Wire) -> None:
    check(wire.ask("ZRANK", "{t}z", "c") == (b"$", None), "ZRANK without a score is not a nil string")
    check(wire.ask("ZRANK", "{t}z", "c", "WITHSCORE") == (b"*", None), "ZRANK WITHSCORE is not a nil array")
    check(wire.value("SCAN", 0, "NOVALUES") == ONLY_HSCAN, "SCAN accepts NOVALUES")
    wire.ask("HELLO", 3)
    check(wire.ask("ZRANK", "{t}z", "a", "WITHSCORE")[1] == [(b":", b"0"), (b",", b"1.5")], "RESP3 score")
    wire.ask("HELLO", 2)


def check_large_scans(wire: Wire) -> None:
    names = sorted(b"name%d" % number for number in range(3000))
    wire.value("HSET", "large hash", *(word for name in names for word in (name, "value")))
    wire.value("ZADD", "large zset", *(word for at, name in enumerate(names) for word in (at % 700, name)))
    for command, key, option in ("HSCAN", "large hash", "NOVALUES"), ("ZSCAN", "large zset", "NOSCORES"):
        cursor, found = wire.value(command, key, 0, option, "COUNT", 100)
        while cursor != b"0":
            cursor, page = wire.value(command, key, cursor, option, "COUNT", 100)
            found += page
        check(sorted(found) == names, "%s %s does not list each name" % (command, option))


def check_blocked_reader(wire: Wire, address: tuple) -> None:
    with Wire(address, SECONDS) as reader:
        reader.send(request("XREAD", "BLOCK", 0, "STREAMS", "awaited", "+"))
        wait("a blocked reader", lambda: b"blocked_clients:1" in wire.value("INFO", "clients"), 20)
        pipeline(wire, [["MULTI"], *(["XADD", "awaited", number, "f", "v"] for number in (1, 2)), ["EXEC"]])
        check(plain(reader.reply()) == entries(b"awaited", b"2-0"), "XREAD + does not return the last entry")


def check_long_channels(publisher: Wire, address: tuple) -> None:
    for size in 256, 4095:
        name = b"lock:" + b"x" * (size - 6) + b"y"
        #  The last pattern needs a lot of backtracking if it is long.
        patterns = [b"lock:*y", name[:-1] + b"*", b"*" + name[size // 2:]]
        with Wire(address, SECONDS) as listener:
            pipeline(listener, [["SUBSCRIBE", name], ["SSUBSCRIBE", name],
                                *(["PSUBSCRIBE", pattern] for pattern in patterns)])
            wait("subscriptions", lambda: publisher.value("PUBSUB", "NUMPAT") == len(patterns), 20)
            check(publisher.value("PUBSUB", "NUMSUB", name) == [name, 1], "NUMSUB misses a long name")
            check(publisher.value("PUBSUB", "CHANNELS", "lock:*") == [name], "CHANNELS misses a long name")
            wanted = [[b"message", name, b"m"], *([b"pmessage", pattern, name, b"m"] for pattern in patterns)]
            publish = ["PUBLISH", name, "m"]
            for commands in ([publish], [["EVAL", CALL, 1, "k", *publish]], [["EVAL", CALL, 0, *publish]],
                             [["MULTI"], ["INCR", "other"], publish, ["EXEC"]]):
                count = pipeline(publisher, commands)[-1]
                check((count[-1] if len(commands) > 1 else count) == len(wanted), "%r subscribers" % count)
                check(sorted(plain(listener.reply()) for _ in wanted) == sorted(wanted), "wrong messages")
            check(publisher.value("SPUBLISH", name, "m") == 1, "SPUBLISH misses its subscriber")
            check(plain(listener.reply()) == [b"smessage", name, b"m"], "wrong shard message")
            check(listener.value("UNSUBSCRIBE")[1] == name, "UNSUBSCRIBE shortens the name")
        wait("the end of the subscriptions", lambda: publisher.value("PUBSUB", "NUMPAT") == 0, 20)


def check_server(addresses: list) -> None:
    for address in addresses:
        with Wire(address, SECONDS) as wire:
            check_rows(wire)
    with Wire(addresses[0], SECONDS) as wire:
        check_reply_types(wire)
        check_large_scans(wire)
        check_blocked_reader(wire, addresses[0])
        check_long_channels(wire, addresses[-1])


def scenario() -> str:
    if os.environ.get("VALKEY_SERVER"):
        with Redis(program=os.environ["VALKEY_SERVER"]) as valkey:
            check_server([valkey.address])
    with one_node(shared=True) as grid:
        check_server([grid.up().address])
    with Grid(shared=True) as grid:
        check_server(list(grid.up(3).addresses.values()))
    return "%d commands reply as in Valkey" % len(ROWS)


cluster.main("newer forms of commands", scenario, 240)
