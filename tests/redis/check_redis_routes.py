#!/usr/bin/python3 -B
"""check_redis_routes: every writing command has the same reply and effect alone, in MULTI, and in a script at the primary or on
a gateway, within one partition and across several. One that exceeds a limit changes nothing, and none is
acknowledged below min_sync.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import concurrent.futures
import contextlib
import os
import re

import servers
from servers import Wire, check, log_in, say
from cluster import zgp
from routes import COMMANDS, ROUTES, SCRIPT_ROUTES, Trial, compare, pipeline
from secured import SecuredSite
from wire import Error, plain

VALUE_MAX = 65536
#  doc/reference/redis.md describes these differences.
CHANGES_DEPEND_ON_ROUTE = {"RENAME", "RENAMENX", "COPY"}


def check_that_all_are_listed():
    with open(os.path.join(servers.cluster.SOURCE, "src/core/redis/protocol/command.def"), encoding="utf-8") as file:
        writers = set(re.findall(r'^COMMAND \(\w+, "([A-Z]+)", -?\d+, [^,]*COMMAND_WRITE', file.read(), re.M))
    missing = writers - {command[0] for command in COMMANDS} - {"FLUSHDB", "FLUSHALL"}
    check(len(writers) > 60 and not missing, "add examples of these commands: %s" % missing)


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
