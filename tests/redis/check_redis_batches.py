#!/usr/bin/python3 -B
"""check_redis_batches: random pipelines with transactions, scripts and errors get the same replies as from Redis on every
route. Batches are counted and logged by command, and take effect once when a member is killed.

SPDX-License-Identifier: MPL-2.0
"""
import hashlib
import os
import re
import threading
from concurrent.futures import ThreadPoolExecutor

import servers
from random_commands import Commands, normal
from secured import SecuredSite
from servers import Wire, check, log_in, say
from wire import Error, plain, request

SEED = int(os.environ.get("SEED", "1"))
CALL = "return redis.pcall(unpack(ARGV))"
CALL_ID = hashlib.sha1(CALL.encode()).hexdigest()
SCRIPTS = ["redis.call('INCR', KEYS[1]) return redis.error_reply('OWN fault')",
           "redis.call('INCR', KEYS[1]) return redis.call('INCR', 'undeclared')",
           "local count = redis.call('INCR', KEYS[1]) for _ = 1, 50000 do end return count",
           "local run = redis.call return {redis.call('GET', KEYS[1]), run('INCR', KEYS[1])}"]
REFUSED = [["NOSUCH", "x"], ["GET"], ["EVALSHA", "0" * 40, 0], ["EVAL", CALL, 9, "x"]]


def send(client, commands):
    client.send(b"".join(request(*command) for command in commands))
    return [client.reply() for _ in commands]


def random_command(source):
    chance, counter = source.random.random(), source.key() + "count"
    if chance < 0.01:
        return source.pick(*REFUSED)
    if chance < 0.04:
        return ["EVAL", source.pick(*SCRIPTS), 1, counter]
    if chance < 0.15:
        return [*source.pick(("EVAL", CALL), ("EVALSHA", CALL_ID)), 1, counter, source.pick("INCR", "GET", "DEL"), counter]
    if chance < 0.18:
        return ["PUBLISH", "news", counter]
    return source.next()


def random_unit(source, only_transactions):
    """Returns one command, or a whole transaction."""
    if not only_transactions and source.random.random() < 0.7:
        return [random_command(source)]
    body = [source.next() if only_transactions else random_command(source) for _ in range(source.pick(0, 1, 2, 4))]
    return [["MULTI"], *body, [source.rarely("EXEC", "DISCARD")]]


def outcomes(client, units):
    replies = iter(send(client, [command for unit in units for command in unit]))
    for unit in units:
        *queued, last = [next(replies) for _ in unit]
        is_transaction = queued and last[0] == b"*"
        yield queued, (len(last[1]), list(map(normal, unit[1:], last[1]))) if is_transaction else normal(unit[-1], last)


def compare(ours, theirs, tags):
    for number, kind in enumerate(("hash", "list", "set", "zset", "stream")):
        for tag in tags:
            source = Commands(SEED * 10 + number, kind, [tag + name for name in ("alpha", "beta", "gamma", "delta")], 30)
            for client in ours, theirs:
                send(client, [["FLUSHDB"], ["HELLO", 2 + (SEED + number) % 2], ["SCRIPT", "LOAD", CALL]])
            for turn in range(6):
                units = [random_unit(source, turn % 3 == 0) for _ in range(source.pick(2, 10, 30))]
                for unit, got, expected in zip(units, outcomes(ours, units), outcomes(theirs, units)):
                    check(got == expected, "with seed %d, %r returns %r instead of %r" % (SEED, unit, got, expected))


def count_and_log(client):
    send(client, [["CONFIG", "RESETSTAT"], ["CONFIG", "SET", "slowlog-log-slower-than", 0]])
    send(client, [["DECRBY", "n", 1], ["DECRBY", "n", "x"], ["MULTI"], ["DECRBY", "n", 2], ["EXEC"]])
    logged = [entry[3][:2] for entry in client.value("SLOWLOG", "GET", 3)]
    check(logged == [[b"EXEC", b"[DECRBY n]"], [b"DECRBY", b"n"], [b"DECRBY", b"n"]], "the slow log has %r" % logged)
    stats = client.value("INFO", "commandstats")
    check(re.search(rb"cmdstat_decrby:calls=3,.*failed_calls=1", stats), "the statistics are %r" % stats)


def read_large_values(client):
    """The replies do not fit into one log entry, so the primary executes a few commands at a time."""
    for size in 50000, 400000:
        send(client, [["SET", "{n}large", "x" * size], ["DEL", "n"]])
        replies = list(map(plain, send(client, [["INCR", "n"], ["GET", "{n}large"]] * 10)))
        check(replies[::2] == list(range(1, 11)) and set(replies[1::2]) == {b"x" * size}, "large replies are wrong")


def count_through_failure(site):
    def count(key):
        total = doubtful = rounds_after = 0
        unit = [["INCR", key], ["MULTI"], ["INCR", key], ["EXEC"], ["EVAL", CALL, 1, key, "INCR", key]]
        with log_in(site, gateway) as client:
            client.patience(60)
            while rounds_after < 3:
                for reply in map(plain, send(client, unit * 10)):
                    if isinstance(reply, Error):
                        doubtful += reply.startswith("MAYBE")
                    elif not isinstance(reply, bytes):
                        value = reply[0] if isinstance(reply, list) else reply
                        check(total < value <= total + 1 + doubtful, "%s went from %d to %d" % (key, total, value))
                        total, doubtful = value, doubtful - (value - total - 1)
                running.release()
                rounds_after += killed.is_set() and not isinstance(reply, Error)

    gateway, running, killed = site.living[0], threading.Semaphore(0), threading.Event()
    with ThreadPoolExecutor(12) as pool:
        results = pool.map(count, ["counter%d" % number for number in range(12)])
        for _ in range(60):
            running.acquire(timeout=1)
        site.living[-1].kill()
        killed.set()
        list(results)


def scenario():
    with servers.Redis() as reference, Wire(reference.address, 60) as theirs:
        for partitions in 1, 271:
            with servers.one_node(shared=True, **{"cluster.partitions": partitions}) as grid:
                with Wire(grid.up().address, 60) as ours:
                    count_and_log(ours)
                    read_large_values(ours)
                    compare(ours, theirs, [""])
        say("a standalone node agrees")
        with SecuredSite(sets={"storage.sync": "second"}) as site:
            site.serve()
            with log_in(site, site.living[0]) as ours:
                read_large_values(ours)
                compare(ours, theirs, ["{tag}", ""])
            say("three members agree")
            count_through_failure(site)


servers.cluster.main("batches of pipelined commands", scenario, 300)
