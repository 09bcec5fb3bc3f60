#!/usr/bin/python3 -B
"""check_redis_routes: every writing command has the same reply and effect alone, in MULTI, and in a script at the primary or on
a gateway, within one partition and across several. One that exceeds a limit changes nothing, and none is
acknowledged below min_sync.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import concurrent.futures
import contextlib
import itertools
import os
import re

import servers
from servers import Wire, check, log_in, say
from cluster import zgp
from secured import SecuredSite
from wire import Error, plain, request

VALUE_MAX = 65536
#  A word that begins with $ is a key, which holds the data of that name and has a TTL. $new and $new2 do not exist.
DATA = {"$text": "SET hello", "$number": "SET 10", "$hash": "HSET a 1 b 2", "$list": "RPUSH a b c", "$list2": "RPUSH x",
        "$set": "SADD a b c", "$set2": "SADD c d", "$zset": "ZADD 1 a 2 b 3 c", "$names": "ZADD 0 a 0 b 0 c",
        "$bitmap": "SETBIT 900 1", "$visitors": "PFADD a b", "$visitors2": "PFADD b c",
        "$stream": "XADD 1-1 f v"}
#  The stream also has a group with a pending entry, and one that has read nothing.
GROUPS = ("XGROUP CREATE $stream busy 0", "XGROUP CREATE $stream fresh 0", "XREADGROUP GROUP busy ann STREAMS $stream >")
EXAMPLES = """
    SET $text v; SET $text v KEEPTTL GET; SET $new v NX EX 50000; SET $list v; GETDEL $text; GETEX $text PERSIST
    GETSET $text v; SETEX $new 50000 v; PSETEX $new 50000000 v; SETNX $new v; MSET $text a $new b; MSETNX $new a $new2 b
    MSETNX $new a $text b; APPEND $text more; SETRANGE $text 2 xy; INCR $number; INCR $text; DECR $new; INCRBY $number 5
    DECRBY $number 5; INCRBYFLOAT $number 0.5; BITFIELD $text INCRBY u8 0 1; DEL $text $list $new; UNLINK $set $hash
    SETBIT $bitmap 9 1; BITOP XOR $list $text $number; PFADD $visitors c; PFMERGE $visitors $visitors2 $new
    EXPIRE $text 50000 GT; PEXPIRE $list 50000000; EXPIREAT $text 1; PEXPIREAT $set 1; PERSIST $hash
    RENAME $text $list; RENAME $list $text; RENAME $new $text; RENAMENX $set $new; COPY $text $new; COPY $zset $set REPLACE
    HSET $hash c 3; HMSET $new a 1; HSETNX $hash c 3; HDEL $hash a; HINCRBY $hash a 2; HINCRBYFLOAT $hash a 0.5
    LPUSH $list z; LPUSH $text z; RPUSH $new z; LPUSHX $list z; RPUSHX $new z; LPOP $list 2; RPOP $list2; LSET $list 1 z
    LINSERT $list BEFORE b z; LREM $list 0 b; LTRIM $list 1 1; LMOVE $list $list2 LEFT RIGHT; LMOVE $list $text LEFT LEFT
    RPOPLPUSH $list2 $new; BLPOP $new $list 1; BRPOP $list 1; BLMOVE $list $new LEFT LEFT 1; BRPOPLPUSH $list $list2 1
    LMPOP 2 $new $list LEFT COUNT 2; BLMPOP 1 1 $list RIGHT COUNT 2; ZMPOP 2 $new $zset MIN; BZMPOP 1 1 $zset MAX COUNT 2
    SADD $set z; SREM $set a; SPOP $set; SMOVE $set $set2 a; SUNIONSTORE $set $set $set2; SUNIONSTORE $set $set2 $text
    SINTERSTORE $text $set $set2; SDIFFSTORE $set2 $set $set; ZADD $zset 4 d; ZINCRBY $zset 2 a; ZREM $zset a
    ZUNIONSTORE $zset 2 $zset $set2 WEIGHTS 2 3; ZINTERSTORE $text 2 $zset $set AGGREGATE MAX; ZDIFFSTORE $names 2 $zset $set
    ZUNIONSTORE $zset 2 $names $list; SORT $set ALPHA DESC STORE $list; SORT $list STORE $list2; SORT $new STORE $list
    ZREMRANGEBYRANK $zset 0 1; ZREMRANGEBYSCORE $zset 1 2; ZREMRANGEBYLEX $names - [b; ZPOPMIN $zset; ZPOPMAX $zset 2
    BZPOPMIN $zset 1; BZPOPMAX $zset 1; ZRANGESTORE $names $zset 0 1; XADD $stream 2-* g w; XDEL $stream 1-1
    XTRIM $stream MAXLEN 0; XSETID $stream 9-9; XREADGROUP GROUP fresh bob STREAMS $stream >; XACK $stream busy 1-1
    XCLAIM $stream busy bob 0 1-1; XAUTOCLAIM $stream busy ann 0 0; XGROUP CREATE $new g 0 MKSTREAM; XGROUP DESTROY $stream busy
    XGROUP SETID $stream busy 0; XGROUP CREATECONSUMER $stream busy bob; XGROUP DELCONSUMER $stream busy ann
"""
COMMANDS = [line.split() for line in re.split(r"[;\n]", EXAMPLES.strip())]
#  doc/reference/redis.md describes these differences.
CHANGES_DEPEND_ON_ROUTE = {"RENAME", "RENAMENX", "COPY"}
READERS = {b"none": "EXISTS", b"string": "GET", b"hash": "HGETALL", b"list": "LRANGE 0 -1", b"set": "SMEMBERS",
           b"zset": "ZRANGE 0 -1 WITHSCORES", b"stream": "XRANGE - +"}
CALL = "return redis.pcall(unpack(ARGV))"
#  A script that declares no key runs on the gateway.
Route = collections.namedtuple("Route", "form spread")
ROUTES = [Route(form, spread) for form in ("alone", "MULTI", "script", "script without keys") for spread in (False, True)]
SCRIPT_ROUTES = [route for route in ROUTES if route.form.startswith("script")]


def pipeline(client, commands):
    client.send(b"".join(request(*command) for command in commands))
    return [plain(client.reply()) for _ in commands]


def on_key(text, key):
    name, *arguments = text.split()
    return [name, key, *arguments]


class Trial:
    """One command on fresh keys. Transactions and scripts also write $other, so that they can span partitions."""
    numbers = itertools.count()

    def __init__(self, client, command, route):
        self.client, self.command, self.route = client, command, route
        names, number = dict.fromkeys([*(word for word in command if word[0] == "$"), "$other"]), next(self.numbers)
        self.keys = {name: b"{%d}%d%s" % (at * route.spread, number, name.encode()) for at, name in enumerate(names)}
        pipeline(client, [step for name, key in self.keys.items() if name in DATA
                          for step in (on_key(DATA[name], key), ["EXPIRE", key, 30000])])
        if "$stream" in self.keys:
            pipeline(client, [[self.keys.get(word, word) for word in step.split()] for step in GROUPS])

    def run(self, prologue=""):
        """`prologue` is Lua code that a script runs first."""
        words, other = [self.keys.get(word, word) for word in self.command], self.keys["$other"]
        if self.route.form == "alone":
            return self.client.value(*words)
        if self.route.form == "MULTI":
            replies = pipeline(self.client, [["MULTI"], ["SET", other, ""], words, ["EXEC"]])[-1]
            return replies if isinstance(replies, Error) else replies[1]
        keys = self.keys.values() if self.route.form == "script" else []
        script = "redis.call('SET', table.remove(ARGV), '') local padding = ARGV[2] .. '+' %s %s" % (prologue, CALL)
        return self.client.value("EVAL", script, len(keys), *keys, *words, other)

    def read(self, key):
        kind, ttl = pipeline(self.client, [["TYPE", key], ["TTL", key]])
        value = self.client.value(*on_key(READERS[kind], key))
        if kind == b"stream":
            value = value, self.client.value("XINFO", "GROUPS", key)
        if kind == b"set":
            value = len(value) if self.command[0] == "SPOP" else sorted(value)
        return kind, dict(zip(value[::2], value[1::2])) if kind == b"hash" else value, round(ttl, -4)

    @property
    def named_keys(self):
        return list(self.keys.values())[:-1]

    def state(self):
        return [self.read(key) for key in self.named_keys]

    def outcome(self, prologue=""):
        reply = re.sub(r"\{\d\}\d+", "", repr(self.run(prologue)))
        return len(reply) if self.command[0] == "SPOP" else reply, self.state()


def check_that_all_are_listed():
    with open(os.path.join(servers.cluster.SOURCE, "src/core/redis/protocol/command.def"), encoding="utf-8") as file:
        writers = set(re.findall(r'^COMMAND \(\w+, "([A-Z]+)", -?\d+, [^,]*COMMAND_WRITE', file.read(), re.M))
    missing = writers - {command[0] for command in COMMANDS} - {"FLUSHDB", "FLUSHALL"}
    check(len(writers) > 60 and not missing, "add examples of these commands: %s" % missing)


def compare(what, trials, observe, exceptions=frozenset()):
    differences = {}
    for same_command in trials:
        seen = {trial.route: observe(trial) for trial in same_command}
        if different := {route: one for route, one in seen.items() if one != seen[ROUTES[0]]}:
            differences[same_command[0].command[0]] = same_command[0].command, seen[ROUTES[0]], different
    unexpected = [str(found) for name, found in differences.items() if name not in exceptions]
    check(not unexpected, "%s depend on the route:\n%s" % (what, "\n".join(unexpected)))
    check(exceptions <= set(differences), "%s now agree for %s" % (what, exceptions - set(differences)))


def compare_routes(client, subscriber, watcher):
    subscriber.ask("PSUBSCRIBE", "__keyspace@0__:*")
    cursor = watcher.ask("CHANGES", "default").value[0]
    trials = [[Trial(client, command, route) for route in ROUTES] for command in COMMANDS]
    compare("replies, data and TTLs", trials, Trial.outcome)

    #  Events and changes are ordered within a slot, so a last write to each slot marks their end.
    ends = [b"{%d}end" % tag for tag in range(4)]
    pipeline(client, [["SET", key, ""] for key in ends])
    events, changes = collections.defaultdict(list), collections.defaultdict(list)
    while not all(key in events for key in ends):
        *_, channel, event = plain(subscriber.reply())
        events[channel.partition(b":")[2]].append(event)
    while not all(key in changes for key in ends):
        cursor, page, _ = watcher.ask("CHANGES", "default", None, cursor, {"wait": 1000}).value
        for kind, key, value, *_ in page:
            changes[key].append((kind, value))
    compare("events", trials, lambda trial: [events[key] for key in trial.named_keys])
    compare("watched changes", trials, lambda trial: [changes[key] for key in trial.named_keys], CHANGES_DEPEND_ON_ROUTE)


def is_refused_whole(trial, prologue=""):
    """Returns whether the trial has exceeded a limit, and then checks that it has changed nothing."""
    before, reply = trial.state(), trial.run(prologue)
    if not isinstance(reply, Error) or not re.search("limits.value_max|gateway.transaction_bytes|TOOBIG", reply):
        return False
    check(trial.state() == before and trial.client.value("EXISTS", trial.keys["$other"], trial.named_keys[0] + b"+") == 0,
          "%s by %s after %r is applied in part: %s" % (trial.command, trial.route, prologue, reply))
    return True


def exceed_limits(client):
    """The script first uses up most of the room in one log entry, so its changes need several slices."""
    padding = "redis.call('SETRANGE', padding, %d, 'x')" % (VALUE_MAX - 1)
    pushes = "for _ = 1, %d do redis.call('RPUSH', padding, string.rep('x', 30000)) end"
    for route in SCRIPT_ROUTES:
        compare("sliced results", [[Trial(client, command, one) for one in (ROUTES[0], route)] for command in COMMANDS],
                lambda trial: trial.outcome(padding))
        for count in range(1, 25):
            trial = Trial(client, ["LPOP", "$list"], route)
            check(trial.run(pushes % count) == b"a" and client.value("LLEN", trial.keys["$list"] + b"+") == count,
                  "%d pushes by %s fail" % (count, route))
        check(is_refused_whole(Trial(client, ["APPEND", "$text", "x" * VALUE_MAX], route)), "a value exceeds the limit")
        check(is_refused_whole(Trial(client, ["SETRANGE", "$text", str(VALUE_MAX), "x"], route),
                               "redis.call(unpack(ARGV))"), "an offset exceeds the limit")
        pops = Trial(client, ["LLEN", "$list"], route)
        pipeline(client, [["LPUSH", pops.keys["$list"], "x" * 20000]] * 5)
        check(pops.run("for _ = 1, 5 do redis.call('LPOP', ARGV[2]) end") == 3 == len(pops.state()[0][1]), "large pops fail")


def stay_within_limits(client):
    """Writes that change nothing and the members that SPOP returns take no room, and a script's own error keeps its writes."""
    for route in SCRIPT_ROUTES:
        trial = Trial(client, ["SADD", "$set", "z"], route)
        check(trial.run("for _ = 1, 8000 do redis.call('SADD', ARGV[2], 'a') end") == 1, "idle writes count by %s" % (route,))
        trial = Trial(client, ["SADD", "$new", "z"], route)
        pipeline(client, [["SADD", trial.keys["$new"], "%05d" % number * 1000] for number in range(14)])
        #  Across partitions, the members would also have to fit into an intent.
        check(route.spread or trial.run("redis.call('SPOP', ARGV[2], 14)") == 1, "popped members count by %s" % (route,))
        trial = Trial(client, ["APPEND", "$text", "x" * VALUE_MAX], route)
        reply = trial.run("if redis.pcall(unpack(ARGV)).err then return redis.error_reply('OWN error') end")
        check(reply == "OWN error" and client.value("EXISTS", trial.keys["$other"]), "a write is lost by %s" % (route,))


def reach_limit(client):
    """One of the partitions also stores the decision, which must not take room from the script."""
    script = "for _, key in ipairs(KEYS) do redis.call('SETRANGE', key, ARGV[1], 'x') end"
    keys = ["{%d}full" % tag for tag in range(4)]
    reply = client.value("EVAL", script, len(keys), *keys, VALUE_MAX - 1)
    sizes = pipeline(client, [["STRLEN", key] for key in keys])
    check(reply is None and set(sizes) == {VALUE_MAX}, "a script within its limit stores %s bytes: %s" % (sizes, reply))


def fail_to_store():
    """The source is larger than a command may read. Then a script stores more than it may change."""
    with servers.one_node(**{"gateway.transaction_bytes": "64MiB"}) as grid, Wire(grid.up().address, 60) as client:
        for route in ROUTES:
            trial = Trial(client, ["SUNIONSTORE", "$text", "$set", "$set2"], route)
            for number in range(70):
                client.value("SADD", trial.keys["$set"], "%04d" % number * 250000)
            check(is_refused_whole(trial), "the union is stored by %s" % (route,))
            client.value("DEL", trial.keys["$set"])
            fill = "for i = 1, 70 do redis.call('DEL', padding) redis.call('SETRANGE', padding, 1e6, i) end"
            check(route not in SCRIPT_ROUTES or is_refused_whole(trial, fill), "the script succeeds by %s" % (route,))


def fill_watched_entry(client):
    """In a watched map a new TTL is logged with its value, which must not take the room of a later change."""
    value = "x" * (VALUE_MAX * 3 // 5)
    replies = pipeline(client, [["SET", "{0}old", value], ["MULTI"], ["EXPIRE", "{0}old", 1000],
                                ["SET", "{0}new", value], ["EXEC"]])
    check(replies[-1] == [1, b"OK"], "a watch has made a transaction fail: %r" % (replies[-1],))


def fall_below_min_sync():
    """With three replicas and min_sync 3, every write needs the silent member. All begin before its silence is noticed."""
    commands = [line.split() for line in ("INCR $number", "MSETNX $new a $new2 b", "RENAME $list $text", "HSET $hash c 3",
                                          "LMOVE $list $list2 LEFT RIGHT", "BRPOP $list 1", "XACK $stream busy 1-1",
                                          "SUNIONSTORE $set $set $set2", "PFMERGE $visitors $visitors2")]
    with SecuredSite(copies=3, profile="lan", sets={"cluster.detection": 2000}) as site, contextlib.ExitStack() as stack:
        site.serve()
        trials = [Trial(stack.enter_context(log_in(site, site.living[0])), command, route)
                  for command in commands for route in ROUTES]
        site.admin("map", "default", "min_sync", "3")
        site.wait_settled(3)
        site.living[-1].pause()
        with concurrent.futures.ThreadPoolExecutor(len(trials)) as threads:
            replies = list(threads.map(Trial.run, trials))
        #  A blocking pop may also time out.
        wrong = [(trial.command, trial.route, reply) for trial, reply in zip(trials, replies)
                 if reply is not None and not isinstance(reply, Error)]
        check(not wrong, "acknowledged below min_sync: %s" % wrong)


def scenario():
    check_that_all_are_listed()
    with SecuredSite(sets={"limits.value_max": VALUE_MAX, "storage.sync": "second", "storage.log_bytes": "64MiB"}) as site:
        site.serve()
        check(len({zgp.partition_of(b"%d" % tag, site.partitions) for tag in range(4)}) == 4, "the tags share a partition")
        site.admin("map", "default", "events", "all")
        site.wait_settled(3)
        first, second, third = site.living
        with log_in(site, first) as client:
            with log_in(site, second) as subscriber, zgp.Peer(site.context, third.endpoint, 30) as watcher:
                compare_routes(client, subscriber, watcher)
                fill_watched_entry(client)
            check(first.ask(30, "STATS").value["gateway_scripts_at_primary"] > len(COMMANDS) / 2, "no script runs at a primary")
            say("the routes agree")
            stay_within_limits(client)
            reach_limit(client)
            exceed_limits(client)
    fail_to_store()
    fall_below_min_sync()


servers.cluster.main("commands by every route", scenario)
