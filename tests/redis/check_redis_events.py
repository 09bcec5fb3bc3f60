#!/usr/bin/python3 -B
"""check_redis_events: CONFIG SET notify-keyspace-events, and the notifications of each command: the same as those of
redis-server. Programs that listen for expired keys set it themselves, as redis-py's users do.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib

import servers
from servers import check, wait
from wire import Wire, plain, request

#  Keys of one partition: only their notifications come in order
COMMANDS = """SET {k}a 1
SET {k}a 1 EX 100
SETEX {k}a 100 1
PSETEX {k}a 100000 1
SETNX {k}fresh 1
SETNX {k}fresh 1
GETSET {k}a 2
MSET {k}a 1 {k}b 2
MSETNX {k}c 1 {k}d 2
INCR {k}a
DECRBY {k}a 5
INCRBYFLOAT {k}a 0.5
APPEND {k}a x
SETRANGE {k}a 0 yy
EXPIRE {k}a 100
PEXPIRE {k}a 100000
PERSIST {k}a
PERSIST {k}a
GETEX {k}a EX 100
GETEX {k}a PERSIST
GETEX {k}a
SET {k}a 3 KEEPTTL
EXPIRE {k}a -1
SET {k}a 1
COPY {k}a {k}a2
GETDEL {k}a
DEL {k}a {k}c
UNLINK {k}d
GET {k}a""".splitlines()
#  Each of these removes the last element of a collection
for fill, removals in {
    "RPUSH {k}x a": """LPOP {k}x; RPOP {k}x 5; LREM {k}x 0 a; LTRIM {k}x 1 0; BLPOP {k}x 1; BRPOP {k}x 1;
        LMPOP 1 {k}x LEFT; BLMPOP 1 1 {k}x RIGHT; LMOVE {k}x {k}list LEFT RIGHT; RPOPLPUSH {k}x {k}list;
        BLMOVE {k}x {k}list LEFT LEFT 1; LMOVE {k}x {k}x LEFT RIGHT;
        EVAL redis.call('LPOP',KEYS[1]) 1 {k}x""",
    "HSET {k}x a 1": "HDEL {k}x a",
    "SADD {k}x a": """SREM {k}x a; SPOP {k}x; SPOP {k}x 5; SMOVE {k}x {k}set a;
        EVAL redis.call('SPOP','{k}x') 0""",
    "ZADD {k}x 1 a": """ZREM {k}x a; ZPOPMIN {k}x; ZPOPMAX {k}x; BZPOPMIN {k}x 1; BZPOPMAX {k}x 1;
        ZMPOP 1 {k}x MIN; ZREMRANGEBYRANK {k}x 0 -1; ZREMRANGEBYSCORE {k}x 0 1; ZREMRANGEBYLEX {k}x - +""",
}.items():
    COMMANDS += [line for removal in removals.split(";") for line in ("DEL {k}x", fill, removal.strip())]


def told(hearer, wire, end):
    """Everything up to the notification of a last key."""
    wire.value("SET", end, 1)
    found = []
    while True:
        message = plain(hearer.reply())[1:]
        if end.encode() in (message[1].rpartition(b":")[2], message[2]):
            #  The other one of the two channels may follow; both servers leave it to the next call
            return found
        if b"end" not in message[1] + message[2]:
            found.append(message)


def heard(address, classes):
    """The notifications of each command."""
    with Wire(address) as wire, Wire(address) as hearer:
        wire.value("FLUSHALL")
        check(wire.value("CONFIG", "SET", "notify-keyspace-events", classes) == b"OK", "CONFIG SET %s" % classes)
        hearer.value("PSUBSCRIBE", "__key*__:*")
        found = []
        for number, line in enumerate(COMMANDS):
            wire.ask(*line.split())
            found.append((line, told(hearer, wire, "{k}end%d" % number)))
        return wire.value("CONFIG", "GET", "notify-keyspace-events"), found


def expired(address):
    """What programs do that listen for expired keys."""
    try:
        import redis
    except ImportError:
        return
    client = redis.Redis(*address, socket_timeout=10)
    client.config_set("notify-keyspace-events", "Ex")
    check(client.config_get("notify-keyspace-events") == {"notify-keyspace-events": "xE"}, "CONFIG GET")
    hearer = client.pubsub()
    hearer.psubscribe("__keyevent@*__:expired", "__keyspace@*")

    def message():
        client.set("session:1", "x", px=1)
        client.delete("other")
        found = hearer.get_message(ignore_subscribe_messages=True, timeout=0.2)
        return found and (found["channel"], found["data"])
    check(wait("an expired key", message, 20) == (b"__keyevent@0__:expired", b"session:1"), "expired")
    client.config_set("notify-keyspace-events", "")
    check(client.config_get("notify-keyspace-events") == {"notify-keyspace-events": ""}, "CONFIG GET")


def later_database(address):
    """An operator turns notifications on before any application has selected its database."""
    with Wire(address) as operator, Wire(address) as wire, Wire(address) as hearer:
        operator.value("CONFIG", "SET", "notify-keyspace-events", "K$")
        hearer.value("PSUBSCRIBE", "__keyspace@7__:*")
        wire.value("SELECT", 7)
        wire.value("SET", "key", 1)
        check(plain(hearer.reply())[2] == b"__keyspace@7__:key", "no notification")


def all_databases(address):
    """The setting also covers databases that are selected at the same time, in a transaction, or beyond the first 64."""
    with contextlib.ExitStack() as stack:
        operator, hearer, *writers = (stack.enter_context(Wire(address)) for _ in range(6))
        operator.value("CONFIG", "SET", "notify-keyspace-events", "K$")
        hearer.value("PSUBSCRIBE", "__keyspace@*")
        scripts = [[("SELECT", 3), ("SET", "{k}a", 1)], [("SELECT", 3), ("SET", "{k}b", 1)],
                   [("SELECT", 70), ("SET", "{k}c", 1)], [("MULTI",), ("SELECT", 4), ("SET", "{k}d", 1), ("EXEC",)]]
        for writer, script in zip(writers, scripts):
            writer.send(b"".join(request(*command) for command in script))
        missing = {b"__keyspace@%s" % name for name in (b"3__:{k}a", b"3__:{k}b", b"70__:{k}c", b"4__:{k}d")}
        while missing:
            missing.discard(plain(hearer.reply())[2])


def pipelined_settings(address):
    """The later of two settings must win."""
    with Wire(address) as wire:
        for values in ("KEA", ""), ("", "KEA"), ("KEA", ""):
            wire.send(b"".join(request("CONFIG", "SET", "notify-keyspace-events", value) for value in values))
            check([plain(wire.reply()) for _ in values] == [b"OK", b"OK"], "CONFIG SET failed")
            events = plain(wire.ask("CONFIG", "GET", "notify-keyspace-events"))[1]
            check(bool(events) == bool(values[1]), "after %s, the setting is %s" % (values, events))


def all_members(addresses):
    """When CONFIG SET replies, every member publishes the events, and filters them by class."""
    keys = [b"key%d" % number for number in range(20)]
    with contextlib.ExitStack() as stack:
        wires, subscribers = ([stack.enter_context(Wire(address)) for address in addresses] for _ in range(2))
        wires[0].value("CONFIG", "SET", "notify-keyspace-events", "")
        for subscriber in subscribers:
            subscriber.value("PSUBSCRIBE", "__key*__:*")
        for operator, (classes, event) in zip(wires, ((b"$E", b"set"), (b"lE", b"rpush"), (b"hE", b"hset"))):
            check(operator.value("CONFIG", "SET", "notify-keyspace-events", classes) == b"OK", "CONFIG SET failed")
            for wire in wires:
                check(wire.value("CONFIG", "GET", "notify-keyspace-events")[1] == classes, "a member lacks the setting")
            for key in keys:
                for command in ("SET", key, 1), ("RPUSH", key + b"l", 1), ("HSET", key + b"h", 1, 1):
                    operator.value(*command)
            for subscriber in subscribers:
                channels = {plain(subscriber.reply())[2] for _ in keys}
                check(channels == {b"__keyevent@0__:" + event}, "with %s, a subscriber got %s" % (classes, channels))


def too_many_databases():
    for databases in 900, 1024:
        with servers.one_node(**{"gateway.databases": databases}) as grid:
            node = grid.up().living[0]
            with Wire(grid.address) as wire:
                check(wire.value("CONFIG", "SET", "notify-keyspace-events", "KEA") == b"OK", "CONFIG SET failed")
            node.leave()
            with open(node.log, encoding="utf-8") as log:
                warns = "leaves out some databases" in log.read()
            check(warns == (databases == 1024), "with %d databases, the warning is %s" % (databases, warns))


def slow(address):
    """The statistics of the node, in the form of Redis."""
    with Wire(address) as wire:
        check(wire.value("CONFIG", "SET", "latency-monitor-threshold", "1", "hz", "20") == b"OK", "CONFIG SET")
        wire.value("DM.PUT", "map", "key", "x" * 5000000)
        wire.value("SET", "large", "x" * 5000000)
        number, when, took, words, *_ = wire.value("SLOWLOG", "GET", "-1")[0]
        check(number > 0 and when > 1e9 and took > 0 and words[:2] == [b"SET", b"large"], "SLOWLOG GET")
        check(len(wire.value("SLOWLOG", "GET", "1")) == 1, "SLOWLOG GET 1")
        check(1 <= wire.value("SLOWLOG", "LEN") <= 128, "SLOWLOG LEN")
        event, when, took, most = wire.value("LATENCY", "LATEST")[0]
        check((event, when > 1e9, 1 <= took <= most) == (b"command", True, True), "LATENCY LATEST")
        #  On a busy machine these commands can exceed the threshold too, and add a sample between the two replies.
        wait("LATENCY HISTORY ends with the latest sample",
             lambda: wire.value("LATENCY", "LATEST")[0][1:3] == wire.value("LATENCY", "HISTORY", "command")[-1], 10)
        name, (_, calls, _, buckets) = wire.value("LATENCY", "HISTOGRAM", "SET")
        check(name == b"set" and buckets[-1] == calls == 1 and buckets[::2] == sorted(buckets[::2]), "HISTOGRAM")
        check(wire.value("LATENCY", "RESET") == 1, "LATENCY RESET")
        wire.value("SLOWLOG", "RESET")
        check(number not in [entry[0] for entry in wire.value("SLOWLOG", "GET", "-1")], "SLOWLOG RESET")


def scenario():
    with servers.Redis() as redis, servers.one_node() as grid:
        grid.up()
        for classes in ("KA", "$gE", "AKE", "K$lz"):
            (wanted, events), (found, others) = heard(redis.address, classes), heard(grid.address, classes)
            check(found == wanted, "CONFIG GET: %s, not %s" % (found, wanted))
            check(others == events, "\n".join("%s: %s\n    not %s" % (one[0], one[1], other[1])
                                              for one, other in zip(others, events) if one != other))
        for address in (redis.address, grid.address):
            expired(address)
            later_database(address)
    with servers.one_node(**{"gateway.databases": 80}) as grid:
        grid.up()
        all_databases(grid.address)
        pipelined_settings(grid.address)
    with servers.Grid(copies=2) as grid:
        all_members(list(grid.up(3).addresses.values()))
    too_many_databases()
    with servers.one_node(**{"stats.slow": 1}) as grid:
        grid.up()
        slow(grid.address)
        return "%d commands notify as redis-server's" % len(COMMANDS)


servers.cluster.main("redis events", scenario)
