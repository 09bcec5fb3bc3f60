#!/usr/bin/python3 -B
"""check_redis_blocking: blocked clients and contended scripts on a cluster whose members join, leave and die.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import threading

from servers import PATIENCE, Grid, check, cluster, wait
from wire import Closed, Error, Wire, plain, request

#  Takes a number from a counter and appends it to a list, as the scripts of job queues do.
APPEND_NEXT = "local n = redis.call('INCR', KEYS[1]) redis.call('RPUSH', KEYS[2], n) return n"
CLIENTS, CALLS = 6, 150


def connect(grid, name):
    return Wire(grid.addresses[name], 30 * PATIENCE)


def blocked_clients(grid, name):
    with connect(grid, name) as wire:
        return int(wire.value("INFO", "clients").split(b"blocked_clients:")[1].split()[0])


def statistic(grid, name):
    return sum(node.ask(10, "STATS").value[name] for node in grid.living)


class Waiters:
    """Clients at one member that wait with each kind of blocking command, for keys all over the cluster."""

    def __init__(self, grid, name, prefix):
        self.keys = ["%s-%d" % (prefix, number) for number in range(32)]
        self.wires = [connect(grid, name) for _ in self.keys]
        for number, (wire, key) in enumerate(zip(self.wires, self.keys)):
            wire.send(request(*[("BRPOP", "never", key, 0), ("BLMOVE", key, "moved-" + key, "LEFT", "LEFT", 0),
                                ("BZPOPMIN", key, 0), ("XREAD", "BLOCK", 0, "STREAMS", key, 0)][number % 4]))
        wait("all clients to block", lambda: blocked_clients(grid, name) == len(self.keys), 20)

    def serve(self, producer):
        for number, (wire, key) in enumerate(zip(self.wires, self.keys)):
            push, expected = [(("LPUSH", key, "job"), [key.encode(), b"job"]), (("LPUSH", key, "job"), b"job"),
                              (("ZADD", key, 5, "job"), [key.encode(), b"job", b"5"]),
                              (("XADD", key, "7-1", "f", "job"), [[key.encode(), [[b"7-1", [b"f", b"job"]]]]])][number % 4]
            check(not isinstance(producer.value(*push), Error), "%s fails" % (push,))
            reply = plain(wire.reply())
            check(reply == expected, "the client that waited for %s got %r" % (key, reply))
            wire.close()


def append_concurrently(grid, counter, log):
    def append(number):
        with connect(grid, grid.living[number % len(grid.living)].name) as wire:
            return [wire.value("EVAL", APPEND_NEXT, 2, counter, log) for _ in range(CALLS)]
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        replies = [reply for some in pool.map(append, range(CLIENTS)) for reply in some]
    expected = list(range(1, CLIENTS * CALLS + 1))
    check(sorted(replies, key=str) == sorted(expected, key=str), "scripts returned %.300r" % replies)
    with Wire(grid.address) as wire:
        check([int(number) for number in wire.value("LRANGE", log, 0, -1)] == expected, "%s is out of order" % log)


def check_tagged_scripts_never_conflict(grid):
    append_concurrently(grid, "{tag}counter", "{tag}log")
    #  A primary hands over a script that takes a millisecond of CPU time, which can happen to any script on a busy machine.
    #  Each later run of that script counts as long, and only those runs may conflict.
    moved = CLIENTS * CALLS - statistic(grid, "gateway_scripts_at_primary")
    again, long_runs = statistic(grid, "gateway_scripts_again"), statistic(grid, "gateway_scripts_long")
    check(0 <= moved <= CLIENTS * CALLS // 100 and moved + again <= long_runs,
          "%d scripts did not run at the primary, with %d conflicts and %d long runs" % (moved, again, long_runs))
    append_concurrently(grid, "counter", "log")


def check_scripts_override_the_default_ttl(grid):
    """A script does not see the default TTL of its new keys, so its EXPIRE NX succeeds. The commit must agree."""
    script = "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2]) return redis.call('EXPIRE', KEYS[1], 9000, 'NX')"
    grid.admin("map", "default:1", "ttl", "3600000")
    with connect(grid, "n1") as wire:
        wire.value("SELECT", 1)
        for limited, other in (("{tag}limited", "{tag}other"), ("limited", "other")):
            for key in (limited, other):
                wait("the default TTL applies", lambda key=key: wire.value("SET", key, 0) and wire.value("TTL", key) > 0, 20)
                wire.value("DEL", key)
            reply = wire.value("EVAL", script, 2, limited, other)
            check(reply == 1, "the script returned %r" % reply)
            check(0 < wire.value("TTL", other) <= 3600 < wire.value("TTL", limited), "a TTL of %s is wrong" % limited)


def check_producers_do_not_starve_moves(grid):
    """Every push changes the list's version, on which a move across partitions depends."""
    stop = threading.Event()

    def produce(name):
        with connect(grid, name) as wire:
            while not stop.is_set():
                wire.send(request("RPUSH", "busy", "x") * 20)
                check(all(wire.reply()[0] == b":" for _ in range(20)), "a push fails")
    with concurrent.futures.ThreadPoolExecutor() as pool, connect(grid, "n1") as wire:
        producers = [pool.submit(produce, name) for name in ("n2", "n3")]
        try:
            moved = [wire.value("BLMOVE", "busy", "elsewhere", "LEFT", "RIGHT", 0) for _ in range(50)]
        finally:
            stop.set()
        for producer in producers:
            producer.result()
        check(moved == [b"x"] * 50 == wire.value("LRANGE", "elsewhere", 0, -1), "the moves returned %.300r" % moved)


def check_join_and_leave(grid):
    waiters = Waiters(grid, "n1", "migrated")
    grid.add("n4")
    grid.start("n4").ready()
    grid.wait_safe(4)
    with connect(grid, "n2") as evicted:
        evicted.send(request("BLPOP", "never", 0))
        wait("a client to block", lambda: blocked_clients(grid, "n2") == 1, 20)
        with connect(grid, "n2") as admin:
            check(admin.value("CLIENT", "LIST").count(b" flags=b ") == 1, "CLIENT LIST does not show the blocked client")
        check(grid.nodes["n2"].leave() == 0, "a member with a blocked client does not stop")
        check(evicted.is_closed() == b"", "the client of a member that stops gets a reply")
    grid.wait_safe(3)
    with connect(grid, "n3") as producer:
        waiters.serve(producer)


def check_failover(grid):
    """The member that dies is the primary of some waiters' keys, and has delivered a job that nobody has confirmed."""
    waiters = Waiters(grid, "n1", "failed")
    with connect(grid, "n3") as worker, connect(grid, "n3") as second, connect(grid, "n4") as other:
        other.value("PING")  # The shared port closes a connection that stays silent from the start
        worker.value("LPUSH", "jobs", "first")
        check(worker.value("BRPOP", "jobs", 0) == [b"jobs", b"first"], "the job is not delivered")
        other.value("RPUSH", "batch", "a", "b")
        batch = ("BLMPOP", 0, 1, "batch", "LEFT", "COUNT", 5)
        check(second.value(*batch) == [b"batch", [b"a", b"b"]], "the batch is not delivered")
        grid.nodes["n3"].kill()
        with contextlib.suppress(Closed):
            worker.is_closed()
        grid.wait_healed(2)
        waiters.serve(other)
        check(other.value("BRPOP", "jobs", 0) == [b"jobs", b"first"], "the job is not delivered again")
        check(other.value(*batch) == [b"batch", [b"a", b"b"]], "the batch is not delivered again")


def scenario():
    with Grid(shared=True, profile="lan") as grid:
        grid.up(3)
        check_tagged_scripts_never_conflict(grid)
        check_scripts_override_the_default_ttl(grid)
        check_producers_do_not_starve_moves(grid)
        check_join_and_leave(grid)
        check_failover(grid)
    return "blocked clients were served after a join, a leave and a crash"


if __name__ == "__main__":
    cluster.main("blocking commands", scenario)
