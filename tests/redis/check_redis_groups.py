#!/usr/bin/python3 -B
"""check_redis_groups: consumer groups give the replies and events of redis-server, wake blocked readers, survive every way
of copying a stream, and keep working with a large backlog and with full memory.

COLLECTION_SEEDS sets the number of seeds (default 1), and GROUP_BACKLOG the number of pending entries (default 30,000).

SPDX-License-Identifier: MPL-2.0
"""
import itertools
import os
import tempfile
import time
from typing import Any

from check_redis_collections import Pair
from imports import Tool, send_all, start_import
from random_groups import DAY, GroupCommands
from servers import Grid, Redis, check, cluster, one_node, say, wait
from wire import Error, Wire, plain, request

SEEDS = int(os.environ.get("COLLECTION_SEEDS", "1"))
BACKLOG = int(os.environ.get("GROUP_BACKLOG", "30000"))
NOW = int(time.time() * 1000)
SECONDS = 60 * cluster.PATIENCE


def in_days(reply: Any, hidden: tuple = (b"entries-read", b"lag")) -> Any:
    """Rounds the times in a reply of XINFO or XPENDING, and hides Redis's own data structures. By default
    it also hides a group's progress, which Redis 7.0 miscounts after a trim (check_redis_newer_forms.py)."""
    kind, value = reply
    if kind == b":" and abs(int(value) - NOW) < 100 * DAY:
        return b"time", round((int(value) - NOW) / DAY)
    if not isinstance(value, list):
        return reply
    parts = [in_days(part, hidden) for part in value]
    if found := [at for at, part in enumerate(parts) if part[1] in (b"inactive", b"active-time")]:
        del parts[found[0]:found[0] + 2]  # Redis 7.0 lacks these, so check_consumer_times tests them.
    is_pending_row = [part[0] for part in parts] == [b"$", b"$", b":", b":"]
    for at in range(1, len(parts)):
        if parts[at - 1][1] in (b"idle", b"radix-tree-keys", b"radix-tree-nodes") or (is_pending_row and at == 2):
            parts[at] = b"days", round(int(parts[at][1]) / DAY)
        elif parts[at - 1][1] in hidden:
            parts[at] = b"hidden", None
    return kind, parts


class GroupPair(Pair):
    def compare(self, commands: list, ours: list, theirs: list) -> None:
        check(len(ours) == len(theirs), "%s: %.300r and %.300r" % (self.label, ours, theirs))
        for words, one, other in zip(commands, map(in_days, ours), map(in_days, theirs)):
            self.compared += 1
            if one != other:
                at = max(0, len(os.path.commonprefix([repr(one), repr(other)])) - 200)
                check(False, "%s: %s\n  zgrid: %.400s\n  Redis: %.400s"
                      % (self.label, [word[:20] for word in words], repr(one)[at:], repr(other)[at:]))


def describe(wire: Wire, key: str) -> Any:
    return in_days(wire.ask("XINFO", "STREAM", key, "FULL", "COUNT", 0), hidden=())


def next_commands(commands: GroupCommands, keys: list, count: int) -> list:
    """Creates each consumer before it reads or claims, because Redis 7.0 does that only if it delivers something."""
    result = []
    for words in (commands.next() for _ in range(count)):
        if words[0] in ("XREADGROUP", "XCLAIM", "XAUTOCLAIM") and len(words) > 3:
            result += [["XGROUP", "CREATECONSUMER", key, *words[2:4]] for key in keys if key in words]
        result.append(words)
    return result


def compare_random_commands(pair: GroupPair) -> None:
    for seed, (_, protocol, tag, size) in enumerate(itertools.product(range(SEEDS), (3, 2), ("{t}", ""), (12, 600))):
        keys = [tag + "alpha", tag + "beta"]
        commands = GroupCommands(seed, "stream", keys, size)
        pair.label = "seed %d, RESP%d" % (seed, protocol)
        pair.both([["HELLO", protocol], ["FLUSHALL"]])
        for turn in range(30):
            if turn % 8 == 0:
                pair.alone([["DEL", keys[turn // 8 % 2]], *commands.fill(keys[turn // 8 % 2])])
            pair.alone(next_commands(commands, keys, 12))
            pair.in_multi(next_commands(commands, keys, 5))
            pair.in_script(next_commands(commands, keys, 5), keys[:commands.pick(0, 1, 2)])
        pair.alone([["XINFO", "STREAM", key, "FULL", "COUNT", "0"] for key in keys])


def run(wire: Wire, text: str) -> list:
    return send_all(wire, (line.split() for line in text.split(";")))


def record_events(address: tuple) -> list:
    with Wire(address, SECONDS) as client, Wire(address, SECONDS) as listener:
        client.value("CONFIG", "SET", "notify-keyspace-events", "KA")
        listener.ask("SUBSCRIBE", "__keyspace@0__:e")
        run(client, """XGROUP CREATE e g 0 MKSTREAM; XGROUP CREATECONSUMER e g idle;
            XREADGROUP GROUP g idle STREAMS e >; XADD e 1 f v;
            XREADGROUP GROUP g a STREAMS e >; XREADGROUP GROUP g a STREAMS e 0; XCLAIM e g b 0 1; XAUTOCLAIM e g a 0 0;
            XACK e g 1; XGROUP CREATECONSUMER e g a; XGROUP CREATECONSUMER e g c; XGROUP DELCONSUMER e g c;
            XGROUP DELCONSUMER e g c; XGROUP SETID e g 0; XGROUP DESTROY e g; DEL e""")
        events = list(iter(lambda: plain(listener.reply())[-1], b"del"))
        client.value("CONFIG", "SET", "notify-keyspace-events", "")
        return events


def record_wakeups(address: tuple) -> list:
    replies = []
    with Wire(address, SECONDS) as client, Wire(address, SECONDS) as reader:
        for change in "XADD b 2 f v", "XGROUP SETID b g 0", "XGROUP DESTROY b g", "DEL b", "SET b text":
            run(client, "DEL a b; XGROUP CREATE a g $ MKSTREAM; XADD b 1 f v; XGROUP CREATE b g $")
            command = "XREADGROUP GROUP g c BLOCK %d STREAMS a b > >"
            reader.send(request(*(command % 0).split()))
            wait("a blocked reader", lambda: b"blocked_clients:1" in client.value("INFO", "clients"), 20)
            replies.append(client.ask(*(command % 50).split()))
            #  Redis notices SETID only with the next entry.
            run(client, "MULTI; %s; XADD b 3 f v; EXEC" % change if "SETID" in change else change)
            replies.append(reader.reply())
    return replies


def check_consumer_times(client: Wire) -> None:
    def times() -> dict:
        return {row[1].decode(): (row[5], row[7]) for row in client.value("XINFO", "CONSUMERS", "t", "g")}

    client.value("HELLO", 2)
    run(client, """XGROUP CREATE t g 0 MKSTREAM; XADD t 1 f v; XADD t 2 f v; XADD t 3 f v;
        XREADGROUP GROUP g dead COUNT 1 STREAMS t >; XREADGROUP GROUP g live COUNT 1 STREAMS t >;
        XREADGROUP GROUP g noack NOACK STREAMS t >""")
    wait("the consumers are idle", lambda: times()["live"][0] > 1100, 20)
    run(client, """XREADGROUP GROUP g live STREAMS t >; XREADGROUP GROUP g blocked BLOCK 10 STREAMS t >;
        XAUTOCLAIM t g claimer 99999999 0; MULTI; XREADGROUP GROUP g multi STREAMS t >; EXEC""")
    client.value("EVAL", "redis.call('XREADGROUP', 'GROUP', 'g', 'script', 'STREAMS', 't', '>')", 0)
    found = times()
    check(found["live"][1] - found["live"][0] > 1000 and found["dead"][0] == found["dead"][1], "the times are %s" % found)
    check(all(found[name][1] == -1 for name in ("noack", "blocked", "claimer", "multi", "script")), "the times are %s" % found)
    run(client, "XCLAIM t g claimer 0 1; XGROUP DELCONSUMER t g live")
    found = times()
    check(found["claimer"][0] == found["claimer"][1] and "live" not in found, "after a claim, the times are %s" % found)


def check_idle_readers_and_replay(client: Wire) -> None:
    client.value("XGROUP", "CREATE", "r", "g", "$", "MKSTREAM")
    start = time.monotonic()
    changes = sum(run(client, "WATCH r; XREADGROUP GROUP g c BLOCK 20 STREAMS r >; MULTI; EXEC")[-1] != [] for _ in range(20))
    check(changes <= 1 + time.monotonic() - start, "an idle reader has changed the stream %d times" % changes)
    script = """redis.call('XADD', 'r', '*', 'f', 'v') redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'r', '>')
        for i = 1, 1e6 do end return redis.call('XINFO', 'STREAM', 'r', 'FULL')"""
    check(client.value("EVAL", script, 0) == client.value("XINFO", "STREAM", "r", "FULL"), "the replay has used another time")
    for _ in range(30):
        client.value("XADD", "r", "MAXLEN", "~", 10, "*", "f", "x" * 5000)
    check(client.value("XLEN", "r") == 10, "approximate trimming keeps too many large entries")


def add_entries(wire: Wire, key: str, count: int) -> None:
    send_all(wire, (("XADD", key, number, "f", "v") for number in range(1, count + 1)))
    wire.value("XGROUP", "CREATE", key, "g", 0)


def check_copies(grid: Grid, redis: Redis, pair: GroupPair) -> None:
    ours, theirs = pair.wires

    def tool(*words: str) -> Tool:
        return Tool("-s", grid.endpoints, *words).ends(0)

    def agrees(wire: Wire) -> bool:
        return all(describe(wire, key) == describe(theirs, key) for key in ("large", "small", "empty"))

    pair.both([["FLUSHALL"]])
    add_entries(theirs, "large", 4200)
    add_entries(theirs, "small", 5)
    theirs.value("XREADGROUP", "GROUP", "g", b"\0\xff" * 130, "COUNT", 4150, "STREAMS", "large", ">")
    theirs.value("XGROUP", "CREATE", "empty", b"\0\xff", "$", "MKSTREAM")
    with start_import(grid, "redis://%s:%d" % redis.address, "--follow") as follower:
        follower.until_following()
        run(theirs, """XREADGROUP GROUP g a STREAMS small >; XDEL small 2; XACK large g 7; XGROUP CREATE large h 9;
            XCLAIM large g b 0 8 RETRYCOUNT 5 IDLE %d; XGROUP CREATECONSUMER large h c""" % (10 * DAY))
        follower.stop()
    check(agrees(ours), "the import differs")
    with tempfile.TemporaryDirectory() as directory:
        with open(directory + "/dump.jsonl", "w", encoding="utf-8") as file:
            file.write(Tool.read(tool("dump").out))
        tool("backup", directory + "/backup")
        for words in ("load", file.name), ("restore", directory + "/backup", "--map", "default"):
            ours.value("FLUSHALL")
            tool(*words)
            check(agrees(ours), "the result of %s differs" % words[0])
        with one_node(shared=True) as other, Wire(other.up().address, SECONDS) as copy:
            Tool("-s", other.endpoints, "restore", directory + "/backup").ends(0)
            check(agrees(copy), "the restored cluster differs")
            with Tool("-s", grid.endpoints, "mirror", other.endpoints, "--map", "default") as mirror:
                for number in "34":
                    pair.alone([["XACK", "small", "g", number]])
                    mirror.until("the mirror has caught up", lambda: agrees(copy))


def check_backlog(client: Wire) -> None:
    add_entries(client, "backlog", BACKLOG)
    turns = BACKLOG // 200
    run(client, ";".join(["XREADGROUP GROUP g gone COUNT 39 STREAMS backlog >; XREADGROUP GROUP g kept COUNT 1 STREAMS backlog >"]
                         * turns))
    while streams := run(client, "XREADGROUP GROUP g gone STREAMS backlog >")[0]:
        check(len(streams[0][1]) <= 4096, "a batch of %d entries would stall other keys" % len(streams[0][1]))
    _, _, deleted, pending, claimed, destroyed, length = run(client, """COPY backlog copy; RENAME copy backlog2;
        XGROUP DELCONSUMER backlog g gone; XPENDING backlog g - + 9999999; XAUTOCLAIM backlog g new 0 0 COUNT 9999999 JUSTID;
        XGROUP DESTROY backlog2 g; XLEN backlog2""")
    check((deleted, destroyed, length) == (BACKLOG - turns, 1, BACKLOG), "removal fails: %s %s" % (deleted, length))
    check([row[0] for row in pending] == claimed[1] == [b"%d-0" % (40 * turn + 40) for turn in range(turns)],
          "the entries of the other consumer have changed")
    send_all(client, (("XACK", "backlog", "g", entry) for entry in claimed[1]))
    run(client, "XTRIM backlog MAXLEN 0")
    check(client.value("MEMORY", "USAGE", "backlog") < 1000, "stale items remain")


def idle_times(client: Wire, key: str) -> list:
    return [row[5] for row in client.value("XINFO", "CONSUMERS", key, "g")]


def check_full_memory() -> None:
    """The small value_max also makes each read end early."""
    limits = {"memory.limit": "32MiB", "memory.policy": "none", "limits.value_max": 65536}
    with one_node(shared=True, **limits) as grid, Wire(grid.up().address, SECONDS) as client:
        add_entries(client, "jobs", 3000)
        client.value("XGROUP", "CREATE", "quiet", "g", 0, "MKSTREAM")
        while not isinstance(reply := client.value("XADD", "jobs", "*", "f", "x" * 60000), Error):
            pass
        check(reply.startswith("OOM"), "XADD fails with " + reply)
        polls = ";".join("XREADGROUP GROUP g %s STREAMS quiet >" % name for name in "abc")
        run(client, polls)
        wait("the consumers are idle", lambda: min(idle_times(client, "quiet")) > 1500, 20)
        start = time.monotonic()
        run(client, polls)
        wait("all attempts are recorded", lambda: max(idle_times(client, "quiet")) < 1000 * (time.monotonic() - start) + 500, 20)
        entries = []
        while streams := run(client, "XREADGROUP GROUP g a STREAMS jobs >")[0]:
            entries += [entry[0] for entry in streams[0][1]]
        run(client, "MULTI; XREADGROUP GROUP g a STREAMS jobs 0; XAUTOCLAIM jobs g b 0 0 COUNT 5000; EXEC")
        check(len(client.value("XPENDING", "jobs", "g")[3]) == 2, "nothing can be claimed")
        check(client.value("XACK", "jobs", "g", *entries) == client.value("XTRIM", "jobs", "MAXLEN", 0) > 3000,
              "the workers cannot empty the stream")


def scenario() -> str:
    with Redis() as redis, Grid(shared=True) as grid:
        with Wire(grid.up(3).address, SECONDS) as ours, Wire(redis.address) as theirs:
            pair = GroupPair(ours, theirs)
            compare_random_commands(pair)
            for record in record_events, record_wakeups:
                found, expected = record(grid.address), record(redis.address)
                check(found == expected, "zgrid: %s\nRedis: %s" % (found, expected))
            say("the replies agree")
            check_consumer_times(ours)
            check_idle_readers_and_replay(ours)
            check_copies(grid, redis, pair)
            say("the copies agree")
            check_backlog(ours)
    check_full_memory()
    return "%d replies equal those of Redis" % pair.compared


if __name__ == "__main__":
    cluster.main("consumer groups", scenario, 240 * SEEDS + BACKLOG // 2000)
