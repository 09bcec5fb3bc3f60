#!/usr/bin/python3 -B
"""check_redis_isolation: transactions over several slots together with single commands, on a standalone node and on
three members, all with storage.sync=second. Single commands see a transaction whole and stay in their order. A power cut
leaves every transaction whole or absent, and its keys usable. A member that stops never answers CROSSSLOT.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import random
import threading
import time

import servers
from servers import check, cluster, say, wait
import storage
from wire import Closed, Error, Wire, plain, request

ACCOUNTS = ["balance:%d" % number for number in range(200)]


def connect(node):
    return Wire((node.host, node.client_port), 30)


def transactions(wire, *lists):
    """Sends them all at once, so that the server is busy with them most of the time. Returns the last EXEC's reply."""
    commands = [command for queued in lists for command in (("MULTI",), *queued, ("EXEC",))]
    wire.send(b"".join(request(*command) for command in commands))
    return plain([wire.reply() for _ in commands][-1])


class Repeater(threading.Thread):
    """Calls a function with a connection again and again, until the connection or the `with` block ends."""

    def __init__(self, node, step):
        super().__init__(daemon=True)
        self.node, self.step, self.count, self.ended = node, step, 0, False

    def run(self):
        with contextlib.suppress(OSError, Closed), connect(self.node) as wire:
            while not self.ended:
                self.step(wire)
                self.count += 1

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.ended = True
        self.join(60)


def single_commands(writer, reader):
    keys = ["step:%d" % number for number in range(4)]
    with Repeater(writer, lambda wire: transactions(wire, *[[("INCR", key) for key in keys]] * 10)) as busy, \
            connect(reader) as wire:
        while busy.count < 10 * cluster.rounds(1):
            check(busy.is_alive(), "the writer has lost its connection")
            seen = [int(wire.value("GET", key) or 0) for key in random.sample(keys, len(keys))]
            check(seen == sorted(seen), "single reads see a part of a transaction: %r" % seen)
    with Repeater(writer, lambda wire: transactions(wire, *[[("GET", key) for key in keys]] * 10)) as busy, \
            connect(reader) as wire:
        while busy.count < 10 * cluster.rounds(1):
            check(busy.is_alive(), "the other client has lost its connection")
            for _ in range(20):
                wire.send(request("INCR", keys[0]))
            counts = [plain(wire.reply()) for _ in range(20)]
            check(counts == sorted(counts), "pipelined commands were reordered: %r" % counts)


def transfer():
    giver, *takers = random.sample(ACCOUNTS, 3)
    amount = random.randint(1, 1000)
    return [("DECRBY", giver, 2 * amount), *[("INCRBY", taker, amount) for taker in takers]]


def transfers(wire):
    transactions(wire, *[transfer() for _ in range(10)])


def power_cut(nodes, cut, restart):
    with contextlib.ExitStack() as stack:
        tellers = [stack.enter_context(Repeater(nodes[number % len(nodes)], transfers)) for number in range(6)]
        synced = time.monotonic() + 1.2  # By then each journal has synced once, in the middle of some transfers
        wait("transfers", lambda: time.monotonic() > synced and all(teller.count for teller in tellers), 60)
        cut()
    restart()
    #  The gateway gives up after 5 s, which is before an intent counts as abandoned because of its age
    with connect(nodes[0]) as wire:
        balances = transactions(wire, [("GET", key) for key in ACCOUNTS])
    check(not isinstance(balances, Error), "keys are still locked after the restart: %r" % balances)
    check(sum(int(balance or 0) for balance in balances) == 0, "a transfer has happened in part: %r" % balances)


def stopping_member():
    replies = set()
    with servers.Grid(copies=2, shared=True) as grid:
        grid.up(3)
        grid.wait_safe(3)
        node = grid.nodes["n3"]
        with Repeater(node, lambda wire: replies.add(repr(wire.value("MSETNX", "left", 1, "right", 2)))) as client:
            wait("replies", lambda: client.count > 3, 30)
            node.leave()
    check(not any("CROSSSLOT" in reply for reply in replies), "a stopping member has answered %r" % replies)


def scenario():
    power = not cluster.SANITIZED  # With sanitizers the processes are only killed
    if power:
        storage.need_power()
    sets = {"storage.actors": 2, "storage.sync": "second"}
    with storage.Disk(sync="second", power=power, sets=sets) as disk:
        disk.begin()
        single_commands(disk.node, disk.node)
        for _ in range(cluster.rounds(2)):
            power_cut([disk.node], lambda: (disk.node.kill(), power and disk.power.cut()), disk.begin)
    say("a standalone node is right")
    with storage.Site(power=power, sets=sets, profile="lan") as site:
        site.begin_all()
        site.wait_safe(3)
        nodes = list(site.nodes.values())
        single_commands(nodes[0], nodes[1])
        for _ in range(cluster.rounds(2)):
            power_cut(nodes, lambda: site.end(*site.names), lambda: (site.begin_all(), site.wait_safe(3)))
    say("three members are right")
    stopping_member()
    return "transactions are isolated from single commands, and whole after power cuts"


cluster.main("redis isolation", scenario)
