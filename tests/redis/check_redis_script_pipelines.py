#!/usr/bin/python3 -B
"""check_redis_script_pipelines: pipelined scripts share commits, but each runs once, in order, and fails alone.

SPDX-License-Identifier: MPL-2.0
"""
import random
from concurrent.futures import ThreadPoolExecutor

import redis

import servers
import plain_redis
from servers import check

#  KEYS[1] is shared by all clients. ARGV[1] is one client's counter, which the scripts do not declare.
COUNT = "redis.call('INCR', KEYS[1]) local count = redis.call('INCR', ARGV[1]) "
#  Each entry has a weight, the script, whether its changes stay, and whether it returns an error.
SCRIPTS = [(200, COUNT + "return count", True, False),
           (30, "return tonumber(redis.call('GET', ARGV[1]) or 0)", False, False),
           (5, COUNT + "error('its own fault')", True, True),
           (3, COUNT + "redis.call('SET', 'elsewhere' .. count, 1) return count", True, False),
           (2, COUNT + "for _ = 1, 50000 do end return count", True, False),
           (2, COUNT + "while true do end", False, True),
           (2, "not Lua", False, True)]


def run_client(address, tag, seed):
    chance, client = random.Random(seed), plain_redis.connect(*address)
    counter, count = "%scounter%d" % (tag, seed), 0
    for _ in range(12):
        pipeline, expected = client.pipeline(transaction=False), []
        for _, script, counts, fails in chance.choices(SCRIPTS, [row[0] for row in SCRIPTS], k=chance.randrange(1, 90)):
            pipeline.eval(script, 2, tag + "total", tag + "other", counter)
            count += counts
            expected.append("error" if fails else count)
            if chance.random() < 0.03:
                pipeline.incrby(counter, 0)
                expected.append(count)
        replies = ["error" if isinstance(reply, Exception) else reply for reply in pipeline.execute(raise_on_error=False)]
        check(replies == expected, "client %d got %r instead of %r" % (seed, replies, expected))

        #  A client that disconnects must not take the others in its commit with it.
        leaver = redis.Connection(*address)
        leaver.send_packed_command(leaver.pack_commands([("EVAL", "redis.call('INCR', KEYS[2])", 2, tag + "total", "left")] * 40))
        leaver.disconnect()
    return count


def mix_confined_scripts(address):
    """Scripts that use only their declared keys may overtake each other, but never on one key or past another script."""
    chance, pipeline = random.Random(1), plain_redis.connect(*address).pipeline(transaction=False)
    counts, expected = [0] * 6, []
    for _ in range(3000):
        number, kind = chance.randrange(6), chance.random()
        if kind < 0.1:
            pipeline.eval("return redis.call('INCR', ARGV[1])", 1, "mixed%d" % chance.randrange(6), "mixed%d" % number)
        else:  # A primary declines the long ones, so they take effect much later than they were sent.
            pipeline.eval("for _ = 1, ARGV[1] do end return redis.call('INCR', KEYS[1])", 1, "mixed%d" % number,
                          50000 if kind > 0.97 else 0)
        counts[number] += 1
        expected.append(counts[number])
    check(pipeline.execute() == expected, "a script has overtaken another on the same key")


def exercise(grid):
    mix_confined_scripts(grid.address)
    for tag in ("{tag}", ""):
        with ThreadPoolExecutor(6) as pool:
            counts = list(pool.map(run_client, [grid.address] * 6, [tag] * 6, range(6)))
        check(int(plain_redis.connect(*grid.address).get(tag + "total")) == sum(counts), "a script was lost or ran twice")

    def requests():
        return grid.living[0].ask(10, "STATS").value["gateway_asked"]

    before, pipeline = requests(), plain_redis.connect(*grid.address).pipeline(transaction=False)
    for _ in range(640):
        pipeline.eval("return redis.call('INCR', KEYS[1])", 1, "joined")
    check(pipeline.execute() == list(range(1, 641)), "the scripts ran out of order")
    check(requests() - before < 320, "the scripts were not joined")


def scenario():
    with servers.one_node(shared=True) as grid:
        exercise(grid.up())
    with servers.Grid(shared=True) as grid:
        exercise(grid.up(3))
    return "standalone and on three members"


if __name__ == "__main__":
    servers.cluster.main("script pipelines", scenario, 300)
