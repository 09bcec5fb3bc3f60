#!/usr/bin/python3 -B
"""check_redis_time: TIME stays fixed within a script, and increases from one script on a key to the next, whatever their routes
and whichever members and routers they come through.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import itertools
import time

import servers
from routes import pipeline
from servers import Wire, check

ROUNDS, DEPTH = 12, 5
#  Appends the time to the lists in ARGV.
STAMP = """local function now() local time = redis.call('TIME') return time[1] .. string.format('%06d', time[2]) end
    local first = now()
    for _, key in ipairs(ARGV) do redis.call('RPUSH', key, first) end
    return now() == first and 1 or 0"""


def routes(keys):
    """Returns the requests of each route, and how many scripts they run."""
    declared, undeclared = ["EVAL", STAMP, len(keys), *keys, *keys], ["EVAL", STAMP, 0, *keys]
    return [([declared], 1), ([declared] * DEPTH, DEPTH), ([undeclared], 1), ([undeclared] * DEPTH, DEPTH),
            ([["EVAL", "for _ = 1, 30000 do end " + STAMP, *declared[2:]]], 1),
            ([["MULTI"], declared, declared, ["EXEC"]], 2), ([["MULTI"], undeclared, undeclared, ["EXEC"]], 2)]


def stamp(address, requests):
    with Wire(address, 60) as client:
        for _ in range(ROUNDS):
            replies = pipeline(client, requests)
            results = replies[-1] if requests[-1] == ["EXEC"] else replies
            check(set(results) == {1}, "the time has changed within a script: %r" % results)


def check_order(addresses, keys):
    jobs = list(itertools.product(addresses, routes(keys)))
    began = time.time()
    with concurrent.futures.ThreadPoolExecutor(len(jobs)) as threads:
        list(threads.map(lambda job: stamp(job[0], job[1][0]), jobs))
    with Wire(addresses[0]) as client:
        times = [int(text) for text in client.value("LRANGE", keys[0], 0, -1)]
    check(len(times) == ROUNDS * sum(scripts for _, (_, scripts) in jobs), "%d scripts have run" % len(times))
    wrong = [pair for pair in zip(times, times[1:]) if pair[0] >= pair[1]]
    check(not wrong, "the time on %s did not increase %d times, as in %s" % (keys, len(wrong), wrong[:3]))
    check(began - 1 < times[0] / 1e6 and times[-1] / 1e6 < time.time() + 1, "the times are not those of the clock")


def check_keys_named_by_time(address):
    """A sandbox runs the script again once it has read the key, and must then ask for the same one."""
    script = "local time = redis.call('TIME') local key = time[1] .. ':' .. time[2] return redis.call('INCR', key) and key"
    with Wire(address) as client:
        for _ in range(20):
            key = client.value("EVAL", script, 0)
            check(client.value("GET", key) == b"1", "the script has returned %r" % key)


def check_plain_command(address):
    with Wire(address) as client:
        times = [(int(seconds), int(rest)) for seconds, rest in pipeline(client, [["TIME"]] * 100)]
        check(times == sorted(set(times)), "TIME repeats itself in a pipeline")


def scenario():
    for grid, members in (servers.one_node(), 1), (servers.Grid(), 3):
        with grid:
            addresses = list(grid.up(members).addresses.values())
            if members > 1:
                grid.wait_settled(members)
            check_order(addresses, ["log"])
            check_order(addresses, ["{0}log", "{1}log", "{2}log"])
            check_keys_named_by_time(addresses[0])
            check_plain_command(addresses[0])


servers.cluster.main("the time of scripts", scenario)
