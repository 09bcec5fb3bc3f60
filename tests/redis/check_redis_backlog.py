#!/usr/bin/python3 -B
"""check_redis_backlog: scripts and commands on large data finish with default settings, with and without a hash tag.

BACKLOG sets the number of jobs, and collections get ten times as many elements. The argument `standalone` uses one node
instead of three members with persistence and authentication.

SPDX-License-Identifier: MPL-2.0
"""
import os
import random
import sys
import time

import redis

import servers
import plain_redis
from job_queues import JobSite, redis_url
from servers import check, say, wait

JOBS = int(os.environ.get("BACKLOG", 12000))
ELEMENTS, MESSAGES = 10 * JOBS, JOBS // 50

#  Like BullMQ's removeOnComplete, it names six keys for each job, five of which do not exist.
TRIM = """
for _, id in ipairs(redis.call('ZREVRANGE', KEYS[1], 1000, -1)) do
    local job = KEYS[1] .. id
    redis.call('DEL', job, job .. ':a', job .. ':b', job .. ':c', job .. ':d', job .. ':e')
end
return redis.call('ZREMRANGEBYRANK', KEYS[1], 0, -1001)"""
#  Like RQ's `empty`, it changes one key once for each job.
EMPTY = """
local count = 0
for id in function() return redis.call('LPOP', KEYS[1]) or nil end do
    count = count + redis.call('DEL', KEYS[1] .. id)
end
return count"""
#  Like Dramatiq's fetch, it returns more than fits into one reply between members.
FETCH = "return redis.call('HMGET', KEYS[2], unpack(redis.call('LPOP', KEYS[1], ARGV[1])))"
ENDLESS = "redis.call('SET', 'x', 1) while true do redis.call('GET', 'x') end"


def batches(count, size=2000):
    return (range(first, min(first + size, count)) for first in range(0, count, size))


def expect(client, expected, *command, name=None):
    began = time.monotonic()
    reply = client.execute_command(*command)
    say("%s took %.1f s" % (name or " ".join(map(str, command)), time.monotonic() - began))
    check(reply == expected, "%s returned %.200r" % (name or command[0], reply))


def run_scripts(client, tag):
    done, queue = tag + "done", tag + "queue"
    for ids in batches(JOBS):
        client.zadd(done, {number: number for number in ids})
        client.rpush(queue, *ids)
        client.mset({"%s%d" % (key, number): "job" for key in (done, queue) for number in ids})
    expect(client, JOBS - 1000, "EVAL", TRIM, 1, done, name="trimming " + done)
    expect(client, JOBS, "EVAL", EMPTY, 1, queue, name="emptying " + queue)
    check(client.dbsize() == 1001 and client.zcard(done) == 1000, "%d keys are left" % client.dbsize())
    bodies = [b"%05d" % number * 4000 for number in range(MESSAGES)]
    for ids in batches(MESSAGES, 100):
        client.hset(tag + "bodies", mapping={number: bodies[number] for number in ids})
        client.rpush(queue, *ids)
    expect(client, bodies, "EVAL", FETCH, 2, queue, tag + "bodies", MESSAGES, name="fetching from " + queue)


def build_collections(client, tag):
    source, copy, renamed = tag + "source", tag + "copy", tag + "renamed"
    sample = list(range(0, ELEMENTS, ELEMENTS // 500))
    for ids in batches(ELEMENTS, 20000):
        client.zadd(source, {number: number // 2 for number in ids})
    client.set(copy, "old", ex=1000)
    expect(client, ELEMENTS, "ZRANGESTORE", copy, source, 0, -1, "REV")
    check(client.ttl(copy) == -1, "the destination has kept its TTL")
    client.expire(copy, 1000)
    expect(client, True, "RENAME", copy, renamed)
    expect(client, True, "COPY", renamed, copy)
    expect(client, False, "COPY", renamed, copy)
    expect(client, True, "COPY", renamed, copy, "DB", 5, "REPLACE")
    other = redis.Redis(connection_pool=redis.ConnectionPool(client.connection_pool.connection_class,
                                                             **dict(client.connection_pool.connection_kwargs, db=5)))
    expect(other, ELEMENTS, "ZCARD", copy)
    check(client.zmscore(copy, sample) == [number // 2 for number in sample] and client.ttl(copy) > 0, "the copy differs")
    expect(client, ELEMENTS - 2, "ZREMRANGEBYRANK", copy, 1, -2)
    check(client.zmscore(copy, [0, 1, ELEMENTS - 2, ELEMENTS - 1]) == [0, None, None, ELEMENTS // 2 - 1], "wrong members remain")
    client.delete(source, copy, renamed)

    for ids in batches(ELEMENTS, 20000):
        client.sadd(source, *ids)
    client.sadd(copy, "extra")
    expect(client, ELEMENTS + 1, "SUNIONSTORE", copy, copy, source)
    expect(client, ELEMENTS, "SINTERSTORE", renamed, copy, source)
    expect(client, {b"extra"}, "SDIFF", copy, renamed)


def is_killed(client):
    try:
        return client.script_kill()
    except redis.ResponseError as error:
        check("NOTBUSY" in str(error), str(error))
        return False


def start(client, *command):
    connection = client.connection_pool.make_connection()
    connection.send_command(*command)
    return connection


def expect_error(connection, text):
    try:
        reply = connection.read_response()
    except redis.ResponseError as error:
        reply = error
    #  Newer releases of redis-py move the code of some errors from the text to an attribute.
    check(text in str(reply) or text == getattr(reply, "status_code", None),
          "got %r instead of an error with %r" % (reply, text))


def kill_endless_script(client):
    connection = start(client, "EVAL", ENDLESS, 0)
    wait("SCRIPT KILL to find the script", lambda: is_killed(client), 30)
    expect_error(connection, "SCRIPT KILL")
    check(not client.exists("x"), "a killed script has changed a key")


def reach_limits():
    for setting, value in (("gateway.script_time", 300), ("gateway.script_steps", 1000000)):
        with servers.one_node(**{setting: value}) as grid:
            expect_error(start(plain_redis.connect(*grid.up().address), "EVAL", ENDLESS, 0), setting)
    with servers.one_node(**{"gateway.script_time": 3600000}) as grid:
        client, node = plain_redis.connect(*grid.up().address), grid.living[0]
        grid.admin("map", "default", "max_entries", "10000")
        client.sadd("set", *range(30000))
        connections = [start(client, "SUNIONSTORE", number, "set") for number in range(30)]
        check(all(connection.read_response() == 30000 for connection in connections), "concurrent commands fail")

        expect_error(start(client, "EVAL", "for i = 1, 20000 do redis.call('SET', '{tag}' .. i, '') end", 0), "OOM")
        check(client.dbsize() == 31, "a script that does not fit was applied in part")

        long_runs = node.ask(10, "STATS").value["gateway_scripts_long"]
        start(client, "EVAL", ENDLESS, 1, "x")
        wait("the script to run", lambda: node.ask(10, "STATS").value["gateway_scripts_long"] > long_runs, 30)
        check(client.sunionstore("beside", "set") == 30000, "an endless script delays a large command")
        check(node.leave() == 0, "a node with an endless script does not stop")


def reach_key_limit():
    with servers.one_node(**{"gateway.deadline": 60000}) as grid:
        client = plain_redis.connect(*grid.up().address)
        expect_error(start(client, "MSETNX", *range(2 * 200001)), "200,000")
        check(client.dbsize() == 0, "a transaction with too many keys was applied in part")
        client.pipeline().mset(dict.fromkeys(range(200000), 1)).execute()
        check(client.dbsize() == 200000, "the largest transaction is incomplete")


def read_and_remove_ranges():
    """With a small limits.value_max, these ranges need many pages to read, and are much larger than a log entry."""
    chance = random.Random(1)
    with servers.one_node(**{"limits.value_max": 1 << 18}) as grid:
        client = plain_redis.connect(*grid.up().address)
        members = [b"%06d" % number + (b"x" * 900 if number % 500 == 0 else b"") for number in range(120000)]
        for kind, bounds in (("RANK", (30000, -30001)), ("SCORE", ("(9999", 29999)), ("LEX", ("[030000", "(090000"))):
            client.delete("sorted", "list")
            for ids in batches(len(members), 200):
                client.zadd("sorted", {members[number]: 0 if kind == "LEX" else number // 3 for number in ids})
                client.rpush("list", *members[ids.start:ids.stop])
            for command, key, step in (("LRANGE", "list", 1), ("ZRANGE", "sorted", 1), ("ZREVRANGE", "sorted", -1)):
                first = chance.randrange(90000)
                last = first + chance.randrange(17000, 90000)
                found = client.eval("return redis.call(ARGV[1], KEYS[1], ARGV[2], ARGV[3])", 1, key, command, first, last)
                check(found == members[::step][first:last + 1], "%s %d %d differs in a script" % (command, first, last))
            removal, script = ("ZREMRANGEBY" + kind, "sorted", *bounds), ("EVAL", "return redis.call(unpack(ARGV))", 0)
            pipeline = client.pipeline(transaction=kind == "RANK")
            pipeline.execute_command(*(script if kind == "SCORE" else ()), *removal).zcard("sorted")
            check(pipeline.execute() == [60000, 60000], "the range was not removed")
            check(client.zrange("sorted", 29999, 30000) == [members[29999], members[90000]], "the wrong range was removed")
            check(client.zcard("sorted") == 60000 and client.zscore("sorted", members[30000]) is None, "members are left")
        expect(client, 60000, "ZRANGESTORE", "copy", "sorted", "+", "-", "BYLEX", "REV")
        check(client.zrank("copy", members[90000]) == 30000, "the stored range is out of order")
        for ids in batches(len(members), 200):
            client.sadd("set", *members[ids.start:ids.stop])
        expect(client, len(members), "SUNIONSTORE", "copy", "set", "set", "set")
        check(all(all(client.smismember("copy", members[ids.start:ids.stop])) for ids in batches(len(members))),
              "members are lost")


def combine_in_windows():
    """A command pauses for each window of its sources. In a script it cannot, and must give the same result."""
    chance = random.Random(3)
    with servers.one_node(shared=True) as grid:
        client = plain_redis.connect(*grid.up().address)
        sizes = {"a": 70000, "b": 50000, "few": 700, "some": 20000}
        scores = {key: {b"%d" % number: chance.randrange(100) for number in chance.sample(range(100000), size)}
                  for key, size in sizes.items()}
        for key, members in scores.items():
            client.pipeline(transaction=False).sadd(key, *members).zadd("z" + key, members).rpush("l" + key, *members).execute()
        a, b, few, some = (set(members) for members in scores.values())

        def summed(members, *keys):
            return sorted(((member, sum(scores[key].get(member, 0) for key in keys)) for member in members),
                          key=lambda pair: pair[::-1])

        for command, expected in (("SUNIONSTORE result few a b a", few | a | b), ("SINTERSTORE result a b some", a & b & some),
                                  ("SINTERSTORE result a few", a & few), ("SDIFFSTORE result a few none b", a - few - b),
                                  ("ZUNIONSTORE result 3 za zfew zb", summed(a | b | few, "a", "b", "few")),
                                  ("ZINTERSTORE result 3 za zb some WEIGHTS 1 1 0", summed(a & b & some, "a", "b")),
                                  ("ZINTERSTORE result 2 za zfew", summed(a & few, "a", "few")),
                                  ("ZDIFFSTORE result 2 za b", summed(a - b, "a")),
                                  ("SORT la DESC STORE result", sorted(a, key=int, reverse=True)),
                                  ("SORT a ALPHA LIMIT 5 60000 STORE result", sorted(a)[5:60005]),
                                  ("SORT la BY nosort DESC LIMIT 9 60000 STORE result", list(scores["a"])[::-1][9:60009])):
            for route in ((), ("EVAL", "return redis.call(unpack(ARGV))", 0)):
                client.delete("result")
                expect(client, len(expected), *route, *command.split())
                stored = (client.lrange("result", 0, -1) if command.startswith("SORT") else
                          client.smembers("result") if command[0] == "S" else client.zrange("result", 0, -1, withscores=True))
                check(stored == expected, "%s has stored a wrong result" % command)

        #  Members move between the sets meanwhile, so the union changes if its windows come from different moments.
        movers = sorted(a - b)[:300]
        for _ in range(3):
            connection = start(client, "SUNIONSTORE", "result", "a", "b")
            while not connection.can_read(0):
                member = chance.choice(movers)
                check(client.smove("a", "b", member) or client.smove("b", "a", member), "a member is lost")
            check(connection.read_response() == len(a | b), "the union has mixed two versions of its sources")


def copy_mixed_elements():
    """The gateway frees its copy of the source while it walks through it, so nothing may be read twice."""
    chance = random.Random(2)
    values = [chance.randbytes(chance.choice((0, 1, 9, 9, 9, 40, 600)) if number % 9000 else 200000) for number in range(60000)]
    with servers.one_node(shared=True) as grid:
        client = plain_redis.connect(*grid.up().address)
        for ids in batches(len(values)):
            client.rpush("list", *values[ids.start:ids.stop])
            client.hset("hash", mapping={number: values[number] for number in ids})
            client.zadd("zset", {b"%d:" % number + values[number]: -number for number in ids})
        readers = {"list": lambda key: client.lrange(key, 0, -1), "hash": client.hgetall,
                   "zset": lambda key: client.zrange(key, 0, -1, withscores=True)}
        for key, read in readers.items():
            original = read(key)
            check(client.copy(key, "copy", replace=True) and client.rename("copy", "renamed"), "the %s was not copied" % key)
            check(read("renamed") == original == read(key) and not client.exists("copy"), "the %s has changed" % key)
        check(client.zrangestore("copy", "zset", 0, -1, desc=True) == len(values) and read("copy") == original,
              "a descending range was stored wrongly")
        check(client.zmscore("copy", [member for member, _ in original[::7]]) == [score for _, score in original[::7]],
              "the index of a stored range is incomplete")


def fetch_similar_messages():
    """These differ only in bytes that Lua's string hash skips."""
    with servers.one_node(shared=True) as grid:
        client = plain_redis.connect(*grid.up().address)
        bodies = [b"x" * 20000 + b"%05d}" % number for number in range(max(MESSAGES, 1500))]
        for ids in batches(len(bodies), 100):
            client.hset("bodies", mapping={number: bodies[number] for number in ids})
            client.rpush("queue", *ids)
        expect(client, bodies, "EVAL", FETCH, 2, "queue", "bodies", len(bodies), name="fetching similar messages")
        #  A reply that is only returned bypasses Lua. Scripts that do anything else with it must still see all of it.
        fetch = "redis.call('HMGET', KEYS[1], 'missing', unpack(ARGV))"
        found = [None, *bodies[:300]]
        for text, expected in (("return %s", found), ("return #%s", 301), ("return %s[2]", found[1]), ("return {%s}", [found]),
                               ("local r = %s r[1] = 7 return r", [7, *found[1:]]), ("return unpack(%s, 2)", found[1]),
                               ("return (function() return %s end)()", found), ("%s", None), ("return 1, %s", 1),
                               ("local ok, r = pcall(loadstring([[return %s]])) return #r", 301),
                               ("return coroutine.wrap(function() return %s end)()", found)):
            runs = int(client.get("runs") or 0)
            reply = client.eval("redis.call('INCR', 'runs') " + text % fetch, 1, "bodies", *range(300))
            check(reply == expected and int(client.get("runs")) == runs + 1, "%r returned %.100r" % (text, reply))


def replace_in_full_cache():
    """Two of these lists fit into the map, but three do not."""
    with servers.one_node(shared=True) as grid:
        client = plain_redis.connect(*grid.up().address)
        grid.admin("map", "default", "max_bytes", str(44 << 20))
        grid.admin("map", "default", "policy", "lru")
        client.mset({number: b"x" * 1000 for number in range(2000)})
        for _ in range(16):
            client.rpush("list", *[b"x" * 100] * 10000)
        #  Each command begins while the list that the previous one has deleted is still being freed.
        renames = [("RENAME", *pair) for pair in zip(("copy", "{copy}2", "b", "c", "d"), ("{copy}2", "b", "c", "d", "b"))]
        for command in [("COPY", "list", "copy", "REPLACE")] * 4 + renames:
            expect(client, True, *command)
            check(client.dbsize() == 2002, "%s has evicted %d keys" % (command[0], 2002 - client.dbsize()))
        expect(client, True, "COPY", "list", "third")
        wait("the excess to be evicted", lambda: client.exists("list", "b", "third") < 3, 30)


def move_permanent_keys():
    """A map's default TTL applies to new keys, but not to permanent ones that get another name."""
    with servers.one_node(shared=True) as grid:
        client = plain_redis.connect(*grid.up().address)
        client.set("string", 1)
        client.rpush("short", 1)
        client.rpush("long", *[b"x" * 100] * 30000)
        grid.admin("map", "default", "ttl", "3600000")
        wait("the default TTL", lambda: client.set("new", 1) and client.ttl("new") > 0, 30)
        for key in ("string", "short", "long"):
            for route in ((), ("EVAL", "return redis.call(unpack(ARGV))", 0)):
                for command in (("COPY", key, "copy", "REPLACE"), ("RENAME", "copy", "{copy}2"), ("RENAME", "{copy}2", key)):
                    client.execute_command(*route, *command)
                    check(client.ttl(command[2]) == -1, "%r has set a TTL" % (route + command,))
        client.pipeline().set("fresh", 1).rename("fresh", "a").expire("string", 600).rename("string", "b").execute()
        check(client.ttl("a") > 600 >= client.ttl("b") > 0, "a TTL was lost")


def share_working_memory():
    """Together these commands read far more than gateway.transaction_bytes, so they have to take turns."""
    with servers.one_node(**{"gateway.transaction_bytes": 64 << 20}) as grid:
        client = plain_redis.connect(*grid.up().address)
        for number in range(8):
            client.rpush(number, *[b"x" * 10000] * 2000)
        connections = [start(client, "RENAME", number, "renamed%d" % number) for number in range(8)]
        check(all(connection.read_response() == b"OK" for connection in connections), "a waiting command has failed")
        check(all(client.llen("renamed%d" % number) == 2000 for number in range(8)), "a list is incomplete")


def read_without_logging():
    with servers.Grid(shared=True) as grid:
        client = plain_redis.connect(*grid.up(3).address)

        def log_position():
            with servers.cluster.zgp.Peer(grid.context, grid.living[0].endpoint, 30) as peer:
                return peer.ask("PUT", "default", b"{log}", b"").version

        client.sadd("{log}set", "a")
        client.sadd("elsewhere", "a")
        before = log_position()
        for _ in range(50):
            check(client.eval("return redis.call('SCARD', KEYS[1])", 1, "{log}set") == 1, "wrong reply")
            check(client.sinter("{log}set", "elsewhere") == {b"a"}, "wrong intersection")
            check(client.sort("{log}set", alpha=True) == client.zunion(["{log}set"]) == [b"a"], "wrong members")
        check(log_position() - before < 10, "reads have added to the log")
        disguised = "local write = redis.call redis.call('GET', KEYS[1]) return write('INCR', KEYS[1])"
        check([client.eval(disguised, 1, "n") for _ in range(2)] == [1, 2], "a script that seems to read cannot write")


def exercise(url):
    for database, tag in enumerate(("{tag}", "")):
        client = redis.Redis.from_url(url.removesuffix("/0"), db=database, **plain_redis.DEFAULTS)
        run_scripts(client, tag)
        build_collections(client, tag)
    kill_endless_script(client)


def scenario():
    reach_limits()
    reach_key_limit()
    read_and_remove_ranges()
    combine_in_windows()
    copy_mixed_elements()
    fetch_similar_messages()
    replace_in_full_cache()
    move_permanent_keys()
    share_working_memory()
    read_without_logging()
    if sys.argv[1:] == ["standalone"]:
        with servers.one_node(shared=True) as grid:
            exercise(redis_url(grid.up().address))
    else:
        with JobSite({"storage.log_bytes": "256MiB"}) as site:
            site.serve()
            exercise(site.url_for(None, "n1"))
    return "%d jobs and %d elements" % (JOBS, ELEMENTS)


if __name__ == "__main__":
    servers.cluster.main("backlogs", scenario, 600)
