#!/usr/bin/python3 -B
"""check_redis_routers: the Redis connections of a member are spread over four routers, and still see one server. Runs on
three members with authentication, and on a standalone node.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import os
import tempfile

import servers
from servers import Grid, check, wait
from check_cluster_keys import context_of, tool
from check_redis_caches import is_kept
from wire import Closed, Wire, request

ROUTERS = 4
CLIENTS = 12
ROUNDS = 40
MEMBERS = ("--members", "a.example")
ADD = "local n = tonumber(redis.call('get', KEYS[1]) or 0) + 1; redis.call('set', KEYS[1], n); return n"


@contextlib.contextmanager
def connections(address, secret, count=ROUTERS):
    """Consecutive connections go to different routers."""
    with contextlib.ExitStack() as stack:
        wires = []
        for _ in range(count):
            wires.append(stack.enter_context(Wire(address, 60)))
            hello = wires[-1].value("HELLO", 3, *(("AUTH", "app", secret) if secret else ()))
            check(isinstance(hello, list), hello)
        yield wires


def info(wire, name):
    return int(wire.value("INFO").split(b"\r\n%s:" % name.encode())[1].split()[0])


def same(got, wanted):
    check(got == wanted, "got %r instead of %r" % (got, wanted))


def clients(address, secret):
    with connections(address, secret, CLIENTS) as wires:
        ids = [wire.value("CLIENT", "ID") for wire in wires]
        same(ids, sorted(set(ids)))
        same([int(line.split()[0][3:]) for line in wires[1].value("CLIENT", "LIST")[4:].splitlines()], ids)
        same(info(wires[2], "connected_clients"), CLIENTS)
        with Wire(address) as extra:
            same(extra.value("PING"), "ERR max number of clients reached")
        same(wires[0].value("CLIENT", "PAUSE", 60000, "WRITE"), b"OK")
        for wire in wires[1:ROUTERS]:
            wire.send(request("SET", "paused", 1))
        wait("paused writes", lambda: info(wires[0], "blocked_clients") == ROUTERS - 1, 30)
        same(wires[0].value("CLIENT", "UNPAUSE"), b"OK")
        same([wire.reply()[1] for wire in wires[1:ROUTERS]], [b"OK"] * (ROUTERS - 1))
        same(wires[0].value("CLIENT", "KILL", "TYPE", "normal"), CLIENTS - 1)
        for wire in wires[1:]:
            same(wire.is_closed(), b"")


def messages(wires, elsewhere):
    for wire in wires:
        wire.ask("SUBSCRIBE", "news")
    wires[1].ask("PSUBSCRIBE", "n*")
    wires[2].ask("PSUBSCRIBE", "n*")
    same(elsewhere.value("PUBSUB", "NUMSUB", "news"), [b"news", len(wires)])
    same(elsewhere.value("PUBSUB", "NUMPAT"), 1)
    same(info(wires[0], "pubsub_channels"), 1)
    same(elsewhere.value("PUBLISH", "news", "hello"), len(wires) + 2)
    for wire in wires + wires[1:3]:
        same(wire.reply()[1][-1][1], b"hello")
    for left, wire in reversed(list(enumerate(wires))):
        wire.ask("UNSUBSCRIBE")
        same(elsewhere.value("PUBSUB", "NUMSUB", "news"), [b"news", left])


def invalidations(wires, elsewhere):
    # A write produces no event until every member knows that tracking has begun
    same(wires[0].value("CLIENT", "TRACKING", "ON"), b"OK")
    wait("the start of events", lambda: is_kept(wires[0], "warm"), 30)
    receiver = wires[0].value("CLIENT", "ID")
    for number, wire in enumerate(wires[1:]):
        same(wire.value("CLIENT", "TRACKING", "ON", "REDIRECT", receiver, "BCAST", "PREFIX", "t%d" % number), b"OK")
        same(elsewhere.value("SET", "t%d" % number, 1), b"OK")
        pushed = wires[0].reply()
        while pushed[1][1][1] is None:  # Caches may be flushed at any time, and then the key is not named
            same(elsewhere.value("SET", "t%d" % number, 1), b"OK")
            pushed = wires[0].reply()
        while pushed[1][1][1] != [(b"$", b"t%d" % number)]:
            pushed = wires[0].reply()


def contend(wire, number, script):
    """A script on a hot key, a transfer between slots, and pipelined writes to one of the transfer's keys."""
    for turn in range(ROUNDS):
        check(isinstance(wire.value("EVALSHA", script, 1, "hot"), int), "the script failed")
        wire.send(b"".join(request(*words) for words in (
            ["MULTI"], ["INCR", "a"], ["DECR", "b"], ["SET", "own%d" % ((number + 1) % ROUTERS), "x"], ["EXEC"])))
        result = [wire.reply() for _ in range(5)][-1]
        check(result[0] == b"*" and int(result[1][0][1]) == -int(result[1][1][1]), result)
        for _ in range(4):
            wire.send(request("INCR", "{a}%d" % number) + request("INCRBY", "a", 0))
        same([int(wire.reply()[1]) for _ in range(8)][::2], [4 * turn + step for step in (1, 2, 3, 4)])
        wire.value("CLIENT", "LIST")


def contention(wires):
    script = wires[0].value("SCRIPT", "LOAD", ADD)
    if not isinstance(script, bytes):
        servers.absent("Lua")
    with concurrent.futures.ThreadPoolExecutor(len(wires)) as pool:
        list(pool.map(contend, wires, range(len(wires)), [script] * len(wires)))
    same(wires[0].value("MGET", "hot", "a"), [b"%d" % (ROUNDS * len(wires))] * 2)
    same(wires[1].value("SCRIPT", "FLUSH"), b"OK")
    same([wire.value("SCRIPT", "EXISTS", script) for wire in wires], [[0]] * len(wires))


def is_free(address):
    """True if this is the only connection."""
    with contextlib.suppress(Closed, IndexError, AttributeError, TypeError), Wire(address) as wire:
        return info(wire, "connected_clients") == 1
    return False


def play(first, second, secret):
    with connections(first, secret) as wires, connections(second, secret, 1) as (elsewhere,):
        contention(wires)
        messages(wires, elsewhere)
        invalidations(wires, elsewhere)


def scenario():
    settings = {"node.routers": ROUTERS, "gateway.clients": CLIENTS}
    with servers.one_node(**settings) as grid:
        grid.up()
        wait("the end of earlier connections", lambda: is_free(grid.address), 30)
        play(grid.address, grid.address, None)
    with tempfile.TemporaryDirectory() as folder:
        os.environ["XDG_CONFIG_HOME"] = folder
        keys, admin, app = (os.path.join(folder, name) for name in ("keys", "admin.key", "app.key"))
        tool("keys", "new", keys, *MEMBERS, "--key", admin)
        tool("keys", "user", "app", "admin", "--dir", keys, *MEMBERS, "--key", app)
        with open(app, encoding="ascii") as file:
            secret = dict(line.split() for line in file)["secret"]
        with Grid(shared=True, sets={"node.keys": keys, **settings}, context=context_of(admin)) as grid:
            servers.Cluster.up(grid, 3)
            play(grid.addresses["n1"], grid.addresses["n2"], secret)
            clients(grid.addresses["n3"], secret)


servers.cluster.main("Redis clients on several routers", scenario)
