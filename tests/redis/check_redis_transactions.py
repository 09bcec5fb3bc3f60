#!/usr/bin/python3 -B
"""check_redis_transactions: transactions over several slots, at a node alone, and at three members of which one is killed:
nobody sees a part of one, and nothing is lost of what was moved between accounts. Neither is there a part
of one whose client has died. Scripts and hash commands get their turn on a hot key, and transactions may be large.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import random
import threading

import servers
from servers import Grid, check, cluster, say, wait
from wire import Closed, Error, Wire, request

GROUP = ["group:%d" % number for number in range(6)]
ACCOUNTS = ["account:%d" % number for number in range(10)]
START = 1000


def transaction(wire, *commands):
    """The replies of EXEC; None: a watched key has changed."""
    for command in (("MULTI",), *commands):
        wire.value(*command)
    return wire.value("EXEC")


class Worker(threading.Thread):
    """Changes keys together at one member; when that is gone, at another."""

    def __init__(self, grid, number):
        super().__init__(daemon=True)
        self.grid, self.number = grid, number
        self.dice = random.Random(number)
        self.ended = threading.Event()
        self.done = self.changed = 0
        self.wrong = ""

    def group(self, wire):
        """All of its keys always have one value."""
        if self.dice.random() < 0.5:
            value = "%d:%d" % (self.number, self.done)
            found = transaction(wire, *[("SET", key, value) for key in GROUP])
            return not isinstance(found, Error)
        found = transaction(wire, *[("GET", key) for key in GROUP])
        if not isinstance(found, Error) and len(set(map(str, found))) != 1:
            self.wrong = "a part of a transaction is seen: %r" % found
        return not isinstance(found, Error)

    def transfer(self, wire):
        """Moves an amount, if neither account has changed since it was read."""
        giver, taker = self.dice.sample(ACCOUNTS, 2)
        if wire.value("WATCH", giver, taker) != b"OK":
            return False
        has, gets = wire.value("GET", giver), wire.value("GET", taker)
        if isinstance(has, Error) or isinstance(gets, Error):
            return wire.value("UNWATCH") is None
        amount = self.dice.randint(1, 20)
        found = transaction(wire, ("SET", giver, int(has) - amount), ("SET", taker, int(gets) + amount))
        self.changed += found is None
        return found == [b"OK", b"OK"]

    def run(self):
        while not self.ended.is_set() and not self.wrong:
            living = [node.name for node in self.grid.living]
            address = self.grid.addresses[self.dice.choice(living)]
            with contextlib.suppress(OSError, Closed), Wire(address, 30) as wire:
                while not self.ended.is_set() and not self.wrong:
                    self.done += bool(self.dice.choice((self.group, self.transfer))(wire))


def more(workers, count):
    before = [worker.done for worker in workers]
    wait("transactions", lambda: any(worker.wrong for worker in workers) or all(
        worker.done > then + count for worker, then in zip(workers, before)), 60)


def end(grid, workers):
    for worker in workers:
        worker.ended.set()
    for worker in workers:
        worker.join(60)
        check(not worker.wrong, worker.wrong)
        check(not worker.is_alive(), "a transaction is not answered")
    with Wire(grid.address, 30) as wire:
        group = transaction(wire, *[("GET", key) for key in GROUP])
        check(len(set(group)) == 1, "the group is %r" % group)
        sums = transaction(wire, *[("GET", key) for key in ACCOUNTS])
        check(sum(map(int, sums)) == START * len(ACCOUNTS), "accounts: %r" % sums)
    return "%d transactions, %d not executed because a key had changed" % (
        sum(worker.done for worker in workers), sum(worker.changed for worker in workers))


def abandoned(grid):
    """Clients end at any byte of a transaction, or before they have its reply. Others can use its keys afterwards."""
    whole = request("MULTI") + b"".join(request("SET", key, "new") for key in GROUP) + request("EXEC")
    with Wire(grid.address) as wire:
        for size in [*range(1, len(whole), 23), len(whole) - 1, *[len(whole)] * 5]:
            check(transaction(wire, *[("SET", key, "old") for key in GROUP]) == [b"OK"] * len(GROUP), "keys are held")
            with Wire(grid.address) as dying:
                dying.ask("PING")
                dying.send(whole[:size])
            wait("the end of a client", lambda: len(wire.value("CLIENT", "LIST").splitlines()) == 1, 20)
            found = set(transaction(wire, *[("GET", key) for key in GROUP]))
            check(found == {b"old"} or (found == {b"new"} and size == len(whole)), "after %d bytes: %r" % (size, found))


def hot_key(grid):
    """At every member, plain writers keep changing a key until a script and HINCRBY have each succeeded ten times."""
    script = ("EVAL", "redis.call('hincrby', 'hash', 'f', 1) return redis.call('incr', KEYS[1])", 1, "hot")
    ended = threading.Event()

    def repeat(address, command, times=None):
        counts = []
        with Wire(address, 60) as wire:
            while len(counts) != times and not ended.is_set():
                counts.append(wire.value(*command))
                check(isinstance(counts[-1], int), "%s on a hot key: %r" % (command[0], counts[-1]))
        return counts

    addresses = list(grid.addresses.values())
    with concurrent.futures.ThreadPoolExecutor(4 * len(addresses)) as pool:
        writers = [pool.submit(repeat, address, ("INCR", "hot")) for address in addresses * 2]
        scripts = [pool.submit(repeat, address, script, 10) for address in addresses]
        hashes = [pool.submit(repeat, address, ("HINCRBY", "hash", "f", 1), 10) for address in addresses]
        concurrent.futures.wait(scripts + hashes)
        ended.set()
    counts = sorted(count for worker in writers + scripts for count in worker.result())
    check(counts == list(range(1, len(counts) + 1)), "an increment was lost or repeated")
    check(all(worker.result() for worker in hashes), "HINCRBY")
    with Wire(grid.address, 60) as wire:
        check(wire.value("HGET", "hash", "f") == b"%d" % (20 * len(addresses)), "an update of the hash was lost")


def many_keys(wire):
    """More keys than one native EXEC may have, in one partition and in all. A script lists and removes them."""
    for prefix in "{many}:", "many:":
        pairs = [word for number in range(3000) for word in (prefix + str(number), number)]
        check(transaction(wire, ("MSET", *pairs), ("GET", prefix + "2999")) == [b"OK", b"2999"], "a large transaction")
        removed = wire.value("EVAL", "local n = 0 for _, key in ipairs(redis.call('keys', ARGV[1])) do "
                             "n = n + redis.call('del', key) end return n", 0, prefix + "*")
        check(removed == 3000 and wire.value("KEYS", prefix + "*") == [], "a script has removed %r keys" % removed)


def begin(grid):
    abandoned(grid)
    with Wire(grid.address, 60) as wire:
        if wire.value("EVAL", "return 1", 0) == 1:  # Built with Lua
            many_keys(wire)
            hot_key(grid)
    with Wire(grid.address) as wire:
        check(transaction(wire, *[("SET", key, START) for key in ACCOUNTS]) == [b"OK"] * len(ACCOUNTS), "accounts")
    workers = [Worker(grid, number) for number in range(6)]
    for worker in workers:
        worker.start()
    more(workers, 50)
    return workers


def scenario():
    with servers.one_node() as grid:
        grid.up()
        say(end(grid, begin(grid)))
    with Grid(copies=2, profile="lan") as grid:
        grid.up(3)
        grid.wait_safe(3)
        workers = begin(grid)
        victim = grid.nodes["n2"]
        say("kill -9 %s" % victim.name)
        victim.kill()
        grid.wait_healed(2, 120)
        more(workers, 50)
        return end(grid, workers)


cluster.main("redis transactions", scenario)
