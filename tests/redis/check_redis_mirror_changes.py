#!/usr/bin/python3 -B
"""check_redis_mirror_changes: a mirror repeats the changes of collections instead of copying them again, a list that is being
written is never torn, and leased and delayed jobs survive a switch-over.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import random
import sys
import tempfile
import threading

import servers
from imports import Tool, send_all
from mirrors import Mirror, Side
from servers import check, say, wait
from wire import Wire, request

sys.path.insert(0, os.path.join(servers.cluster.SOURCE, "clients", "python"))
import zgrid  # noqa: E402

BACKLOG = 30000
TEMPLATES = """
    LPUSH L w w; RPUSH L w w w; RPUSH L w; LPOP L; RPOP L n; LPOP L n; LSET L n w; LINSERT L AFTER w w; LREM L i w; LTRIM L n -2
    RPOPLPUSH L L; LMOVE L L LEFT RIGHT; LMPOP 1 L RIGHT COUNT n; EXPIRE L 5000; PERSIST L; LPUSHX L w
    SADD S w w w; SADD S w w; SREM S w; SPOP S; SPOP S n; SMOVE S S w
    HSET H w w w n; HDEL H w; HINCRBY H count i; HINCRBYFLOAT H real 0.1; HSETNX H w w; EXPIRE H 5000
    ZADD Z i w i w; ZADD Z GT i w; ZINCRBY Z 0.1 w; ZREM Z w; ZPOPMIN Z; ZPOPMAX Z n; ZREMRANGEBYSCORE Z i i
    ZREMRANGEBYRANK Z n n
    XADD X * w w; XADD X * w w; XADD X MAXLEN ~ 5 * w w; XADD X MAXLEN 9 * w w; XTRIM X MAXLEN 6; XGROUP CREATE X g 0 MKSTREAM
    XREADGROUP GROUP g c COUNT n STREAMS X >; XREADGROUP GROUP g d NOACK COUNT 1 STREAMS X >; XREADGROUP GROUP g c STREAMS X 0
    XAUTOCLAIM X g d 0 0 COUNT n; XGROUP DELCONSUMER X g d; XGROUP CREATECONSUMER X g e; XGROUP SETID X g 0; DEL L; DEL Z
"""
REPLACING = "RENAME L L; COPY S S REPLACE; ZUNIONSTORE Z 2 Z Z; SORT L ALPHA STORE L; SET H w; DEL H; SINTERSTORE S S S"
ROTATE = "redis.call('RPUSH', KEYS[1], string.format('%099d', redis.call('LPOP', KEYS[1]) + ARGV[1]))"
SCRIPT = "redis.call('RPUSH', KEYS[1], 'a', 'b') redis.call('SADD', KEYS[2], redis.call('LPOP', KEYS[1]))"


def random_commands(rng, text, count):
    def word(name):
        if name in "LSHZX":
            return "%s%d" % (name, rng.randrange(3))
        return {"w": "w%d" % rng.randrange(12), "n": rng.randrange(1, 4), "i": rng.randrange(-2, 3)}.get(name, name)
    templates = [part.split() for part in text.replace("\n", ";").split(";") if part.strip()]
    for _ in range(count):
        first, second = ([word(name) for name in rng.choice(templates)] for _ in range(2))
        yield from rng.choices([[first], [["MULTI"], first, second, ["EXEC"]], [["EVAL", SCRIPT, 2, word("L"), word("S")]]],
                               [20, 2, 1])[0]


def send_ignoring_errors(side, commands):
    with side.connect() as wire:
        wire.send(b"".join(request(*command) for command in commands))
        for _ in commands:
            wire.reply()


def groups(side):
    """The dump's description of every group, without the idle times."""
    lines = side.tool("dump").lines
    return {line["key"]: [row[:-1] if row[0] in ("consumer", "pending") else row for row in line["groups"]]
            for line in lines if "groups" in line}


def repeats_changes(source, target, mirror):
    rng = random.Random(46)
    for text in TEMPLATES, TEMPLATES, TEMPLATES + REPLACING:
        send_ignoring_errors(source, list(random_commands(rng, text, 1000)))
        mirror.converges("the collections are equal")
        check(groups(target) == groups(source), "the groups differ: %s, %s" % (groups(target), groups(source)))
        check(text != TEMPLATES or mirror.metric("rereads_total") == 0, "a collection was copied whole")
    source.send([("RPUSH", "shared", 1)])
    mirror.converges("a list arrives")
    target.lose("default", "shared")
    source.send([("RPUSH", "shared", 2)])
    mirror.converges("a copy that the target has lost is replaced")
    rereads = mirror.metric("rereads_total")
    source.send([("EVAL", "for n = 1, 1200 do redis.call('RPUSH', KEYS[1], n) end", 1, "shared")])
    mirror.converges("a long run of changes arrives")
    check(mirror.metric("rereads_total") == rereads, "a long run of changes is not repeated")


@contextlib.contextmanager
def rotating(wire):
    """Keeps a list at BACKLOG consecutive numbers, which increase."""
    def rotate():
        while not stop.is_set():
            send_all(wire, [("EVAL", ROTATE, 1, "backlog", BACKLOG)])
    send_all(wire, [("RPUSH", "backlog", *("%099d" % number for number in range(first, first + 1000)))
                    for first in range(0, BACKLOG, 1000)])
    stop, thread = threading.Event(), threading.Thread(target=rotate)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def first_of_backlog(elements):
    numbers = [int(element) for element in elements]
    check(numbers == list(range(numbers[0], numbers[0] + BACKLOG)), "the list is torn")
    return numbers[0]


def keeps_a_busy_list_whole(source, target):
    target.tool("--map", "zgrid.mirror", "del", "default")
    source.send([("DEL", "shared", *(kind + str(number) for kind in "LSHZX" for number in range(3)))])
    with source.connect() as wire, rotating(wire), Mirror(source, target, "default", "--replace") as mirror:
        first_of_backlog(source.entries()["backlog"][0][1])
        mirror.until("the list arrives", lambda: target.send([("EXISTS", "backlog")])[0])
        seen = set()
        mirror.until("it has moved five times", lambda: seen.add(
            first_of_backlog(target.send([("LRANGE", "backlog", 0, -1)])[0])) or len(seen) > 5)
        check(mirror.metric("rereads_total") == 1, "the list was copied more than once")
        unfinished = Mirror(source, target, "default", "--finish", "--wait", "1ms").ends(3, "TIMEOUT", "map default")
        check(not unfinished.lines, "it claims to have finished")
        mirror.stop()
    source.send([("DEL", "backlog")])


def imports_a_busy_list_whole(_, target):
    target.tool("promote", "default")
    with servers.Redis() as redis, Wire(redis.address) as wire, rotating(wire):
        tool = Tool("-s", target.endpoint, "--key", target.admin, "import", "redis://%s:%d" % redis.address)
        tool.process.wait()  # The verification may find that the list has moved on
    first_of_backlog(target.send([("LRANGE", "backlog", 0, -1)])[0])


def open_queue(side, stack):
    return stack.enter_context(zgrid.connect(side.url)).map("work", codec="text").queue("jobs", lease=600)


def lease_some(queue, name):
    """Leaves jobs 1 and 3 leased, 2 and 4 ready, and one delayed."""
    queue.push(*(name + str(number) for number in range(5)))
    queue.push(name + "later", delay=600)
    jobs = [queue.take(timeout=0) for _ in range(4)]
    check(jobs[0].ack() and jobs[2].release(), "the leases have ended")


def drain(queue):
    jobs = list(iter(lambda: queue.take(timeout=0), None))
    check(all(job.ack() for job in jobs), "the leases have ended")
    return [job.value for job in jobs]


def has_lost_keys(target):
    with zgrid.connect(target.url) as grid:
        return b"\xfflost\0work\0" in grid.map("zgrid.mirror", codec="bytes")


def switches_over(source, target):
    with contextlib.ExitStack() as stack:
        old, new = open_queue(source, stack), open_queue(target, stack)
        old.push("early")
        old.take(timeout=0)
        with Mirror(source, target) as mirror:
            mirror.converges("it follows")
            lease_some(old, "a")
            source.send([("DM.PUT", "last", "key", "value")])
            result = Mirror(source, target, "--finish").ends(0).lines[-1]
            check(result == {"stage": "finished", "maps": 3, "returned_jobs": 3}, result)
            check(target.entries("last"), "the newest map is missing")
            mirror.ends(0)
        check(drain(new) == ["early", "a1", "a3", "a2", "a4"] and new.stats().delayed == 1, "the jobs after --finish")
        Mirror(source, target, "work", "--replace").ends(1, "EXISTS", "has taken over map work")
        check(Mirror(source, target, "--finish").ends(0).lines[-1]["returned_jobs"] == 0, "a second run returns jobs again")
        source.send([("DM.PUT", "last", "key", "too late")])
        Mirror(source, target, "--finish").ends(1, "EXISTS", "already taken over map last")

        target.tool("--map", "zgrid.mirror", "del", "work")
        with Mirror(source, target, "work", "--replace") as mirror:
            wait("the jobs arrive", lambda: len(new) == 2, 60)
            target.lose("work", "jobs")
            Mirror(source, target, "work", "--finish").ends(1, "MISMATCH", "lacks 1 of the keys in map work")
            check(drain(old) == ["a2", "a4"], "the source's jobs")
            lease_some(old, "b")
            wait("an audit finds that the queue is back", lambda: not has_lost_keys(target), 60)
            wait("the jobs arrive", lambda: len(new) == 2 and len(target.tool("--map", "zgrid.mirror", "dump").lines) == 14, 60)
            check(target.tool("promote", "work").lines[-1]["returned_jobs"] == 5, "the jobs that promote returns")
            mirror.ends(0)
        check(drain(new) == ["early", "a1", "a3", "b1", "b3", "b2", "b4"], "the jobs after promote")


def returns_jobs_to_their_places(source, target):
    """Jobs are leased from a sorted set and from the tail of a list, both before and after the snapshot."""
    with zgrid.connect(source.url) as old, zgrid.connect(target.url) as new:
        def take():
            return old.request("TAKE", "ranked", b"jobs", "ZPOPMIN", ex=600).value[0]
        old.request("UPDATE", "ranked", b"jobs", ["ZADD", "-inf", "a", "0.1", "b\0b", "2", "done", "3", "ready"])
        old.request("UPDATE", "ranked", b"list", ["RPUSH", *"abcd"])
        old.request("TAKE", "ranked", b"list", "RPOP", ex=600)
        take()
        with Mirror(source, target, "ranked") as mirror:
            jobs = new.map("ranked", codec="text").sorted_set("jobs")
            wait("the set arrives", lambda: jobs.range(0, -1), 60)
            take()
            old.request("TAKE", "ranked", b"list", "RPOP", ex=600)
            old.request("ACK", "ranked", b"jobs", take())
            check(Mirror(source, target, "ranked", "--finish").ends(0).lines[-1]["returned_jobs"] == 4, "the returned jobs")
            mirror.ends(0)
        check(new.request("QUERY", "ranked", b"list", ["LRANGE", "0", "-1"]).value == [b"a", b"b", b"c", b"d"], "the list")
        check(jobs.range(0, -1) == [("a", float("-inf")), ("b\0b", 0.1), ("ready", 3)], jobs.range(0, -1))


def returns_what_blocking_pops_hold(source, target):
    """A gateway leases elements like this until its client has received them. The map has nothing else."""
    with zgrid.connect(source.url) as old, zgrid.connect(target.url) as new:
        def take():
            for count in 1, 2:
                old.request("TAKE", "popped", b"list", "LPOP", ex=600, plain=True, count=count)
                old.request("TAKE", "popped", b"set", "ZPOPMAX", ex=600, plain=True, count=count)
        elements = [b"%d" % number for number in range(6)]
        old.request("UPDATE", "popped", b"list", ["RPUSH", *elements])
        old.request("UPDATE", "popped", b"set", ["ZADD", *(word for element in elements for word in (element, element))])
        take()
        with Mirror(source, target, "popped") as mirror:
            wait("the map arrives", lambda: len(target.entries("popped")) == 2, 60)
            take()
            check(Mirror(source, target, "popped", "--finish").ends(0).lines[-1]["returned_jobs"] == 12, "the returned jobs")
            mirror.ends(0)
        check(new.request("QUERY", "popped", b"list", ["LRANGE", "0", "-1"]).value == elements, "the list")
        check(new.request("QUERY", "popped", b"list", ["ISQUEUE"]).value == 0, "the list has become a native queue")
        found = new.map("popped", codec="text").sorted_set("set").range(0, -1)
        check(found == [(str(number), number) for number in range(6)], found)


def returns_each_job_once_after_a_failure(source, target):
    """The small jobs would fit where the large ones do not, but must not overtake them."""
    jobs = [b"%04d" % number * (1 if number % 2 else 2500) for number in range(300)]
    with zgrid.connect(source.url) as old, zgrid.connect(target.url) as new:
        queue, copy = (grid.map("limited", codec="bytes").queue("jobs", lease=600) for grid in (old, new))
        queue.push(*jobs)
        for _ in jobs:
            queue.take(timeout=0)
        target.tool("map", "set", "limited", "max_bytes", "500000B", "--yes")
        Mirror(source, target, "limited", "--finish").ends(5, "NOMEM", "limited")
        check(0 < len(copy) < len(jobs), "the target has accepted %d jobs" % len(copy))
        target.tool("map", "set", "limited", "max_bytes", "0")
        Mirror(source, target, "limited", "--finish").ends(0)
        check(drain(copy) == jobs, "the jobs after the second attempt")


def reports_oversized_jobs(source, target):
    with zgrid.connect(source.url) as old, zgrid.connect(target.url) as new, Mirror(source, target, "large") as mirror:
        queue, copy = (grid.map("large", codec="bytes").queue("jobs", lease=600) for grid in (old, new))
        queue.push(b"x" * (17 << 20), b"y" * (17 << 20), b"ready")
        mirror.until("the jobs arrive", lambda: len(copy) == 3)
        check(queue.take(timeout=0) and queue.take(timeout=0).ack(), "the jobs are taken")
        Mirror(source, target, "large", "--finish").ends(6, None, "a quarter of the source's: 1")


def waits_quietly_for_finish(source, target):
    """The second mirror starts while `--finish` is copying a map that is still being written."""
    def write():
        return source.send([("DM.PUT", "busy", "key", os.urandom(8).hex())])
    write()
    with Mirror(source, target, "busy", "--finish") as finish:
        wait("--finish copies the map", lambda: write() and target.entries("busy"), 60)
        with Mirror(source, target, "busy") as mirror:
            wait("the mirror has started", lambda: write() and mirror.lines, 60)
            finish.ends(0)
            check(not mirror.ends(0).errors, "the mirror warns: " + mirror.errors)


def reports_what_is_missing(source, target):
    source.send([("DM.PUT", "cache", "key:%d" % number, "value", "EX", 5000) for number in range(3)])
    with Mirror(source, target, "cache") as mirror:
        wait("the keys arrive", lambda: len(target.entries("cache")) == 3, 60)
        mirror.stop()
    target.lose("cache", "key:0")
    Mirror(source, target, "cache", "--finish").ends(1, "MISMATCH", "lacks 1 of the keys in map cache")
    Tool("-s", target.endpoint, "--key", target.admin, "promote", "cache").ends(1, "MISMATCH", "evicted or deleted")
    Tool("-s", target.endpoint, "--key", target.admin, "promote", "cache", "--accept-data-loss") \
        .ends(6, None, "evicted or deleted")
    with zgrid.connect(target.url) as grid:
        grid.request("DEL", "zgrid.mirror", b"\xfflost\0cache\0")
    with zgrid.connect(source.url) as grid:
        target.tool("--map", "zgrid.mirror", "put", "cache", grid.map("cache").watch(snapshot=True).cursor)
    Tool("-s", target.endpoint, "--key", target.admin, "promote", "cache").ends(1, "MISMATCH", "map cache is not complete")
    for _ in range(2):
        Tool("-s", target.endpoint, "--key", target.admin, "promote", "cache", "--accept-data-loss") \
            .ends(6, None, "map cache lacks keys")
    Mirror(source, target, "cache", "--finish").ends(1, "EXISTS", "zgrid promote")


def reports_keys_that_the_snapshot_skipped(source, target):
    """Both keys change before the scan reaches them. The cursor is past the scan, but before the second change."""
    writes = [("DM.PUT", "changing", key, "value") for key in ("a", "b")]
    source.send(writes)
    with zgrid.connect(source.url) as grid:
        entries = grid.map("changing", codec="bytes")
        with entries.watch(snapshot=True) as watch:
            source.send(writes)
            check(watch.poll(60), "the first key arrives")
            target.tool("--map", "zgrid.mirror", "put", "changing", watch.cursor)
    Tool("-s", target.endpoint, "--key", target.admin, "promote", "changing").ends(1, "MISMATCH", "not complete")


def keeps_delayed_jobs_that_the_queue_refuses(source, target):
    with zgrid.connect(source.url) as grid, Mirror(source, target, "full") as mirror:
        queue = grid.map("full").queue("jobs")
        queue.push(b"1", b"2", b"3", delay=0.001)
        mirror.until("the jobs arrive", lambda: target.entries("full"))
        delayed = target.entries("full")
        target.tool("map", "set", "full", "max_bytes", "1B", "--yes")
        wait("a job is due", lambda: queue.take(timeout=0), 60)
        mirror.until("the target refuses the queue", lambda: "Retrying" in mirror.errors)
        check(target.entries("full") == delayed, "the delayed jobs are gone")


def scenario():
    with tempfile.TemporaryDirectory() as directory, Side(directory, "source", ["read:*", "monitor"]) as source, \
            Side(directory, "target", ["read,write:*", "lock:zgrid.mirror"]) as target:
        source.send([("SET", "string", 1)])
        say("repeats_changes")
        with Mirror(source, target, "default") as mirror:
            mirror.converges("the snapshot arrives")
            repeats_changes(source, target, mirror)
            mirror.stop()
        for test in (keeps_a_busy_list_whole, switches_over, waits_quietly_for_finish, reports_what_is_missing,
                     reports_keys_that_the_snapshot_skipped,
                     returns_jobs_to_their_places, returns_what_blocking_pops_hold, returns_each_job_once_after_a_failure,
                     reports_oversized_jobs, keeps_delayed_jobs_that_the_queue_refuses, imports_a_busy_list_whole):
            say(test.__name__)
            test(source, target)


servers.cluster.main("mirror_changes", scenario)
