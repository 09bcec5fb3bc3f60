#!/usr/bin/python3 -B
"""check_redis_working_memory: many clients run scripts that read or build large values, and the process stays within
memory.process.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import re

import servers
from servers import check
from wire import Wire, request

LIMIT_MIB = 128
#  Only the sandbox knows the user, so this keeps a script from running in place.
SANDBOX = "redis.acl_check_cmd('PING') redis.call('INCR', KEYS[1]) "
LOADS = [
    (40, "return redis.call('STRLEN', KEYS[2])", ["large"], 10000000),
    (40, "return redis.call('STRLEN', 'large')", [], 10000000),
    (300, "return redis.call('STRLEN', KEYS[2])", ["medium"], 900000),
    (40, "return #redis.call('LRANGE', KEYS[2], 0, -1)", ["list"], 40),
    (40, "redis.call('SET', KEYS[1], redis.call('GET', KEYS[2])) return redis.call('DEL', KEYS[1])", ["medium"], 1),
    (30, "redis.call('SETRANGE', KEYS[1], 3000000, 'x') redis.call('RENAME', KEYS[1], 'built') return 1", [], 1),
]


def check_peak(node, what):
    with open("/proc/%d/status" % node.process.pid, encoding="ascii") as status:
        peak = int(re.search(r"VmHWM:\s+(\d+)", status.read())[1]) // 1024
    servers.cluster.say("%d MiB after: %s" % (peak, what))
    check(servers.cluster.SANITIZED or peak <= LIMIT_MIB, "the process has grown too much")


def roll_back_edits(grid, client):
    """Each of these scripts copies the string at its primary, and is then rolled back."""
    script = "redis.call('SETBIT', KEYS[1], 7, 1) redis.acl_check_cmd('PING') return 1"
    client.value("SET", "bitmap", bytes(4000000))
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(Wire(grid.address, 120)) for _ in range(100)]
        for wire in wires:
            wire.send(request("EVAL", script, 1, "bitmap"))
        check({wire.reply()[1] for wire in wires} == {b"1"}, "an edit has failed")
    check_peak(grid.living[0], script)


def collect_replies(wires, calls):
    """A sanitizer makes these scripts slow, and a member admits only 16 slow scripts at a time."""
    for wire, call, reply in zip(wires, calls, [wire.reply()[1] for wire in wires]):
        if servers.cluster.SANITIZED and reply.startswith(b"BUSY"):
            wire.send(call)
            reply = wire.reply()[1]
        yield reply


def scenario():
    settings = {"node.routers": 3, "gateway.deadline": 60000}
    if not servers.cluster.SANITIZED:
        settings["memory.process"] = "%dMiB" % LIMIT_MIB
    with servers.one_node(**settings) as grid, Wire(grid.up().address, 120) as client:
        roll_back_edits(grid, client)
        client.value("DEL", "bitmap")
        client.value("SET", "large", b"x" * 10000000)
        client.value("SET", "medium", b"x" * 900000)
        client.value("RPUSH", "list", *[b"x" * 100000] * 40)
        for clients, script, keys, wanted in LOADS:
            with contextlib.ExitStack() as stack:
                wires = [stack.enter_context(Wire(grid.address, 120)) for _ in range(clients)]
                calls = [request("EVAL", SANDBOX + script, 1 + len(keys), "own%d" % number, *keys) for number in range(clients)]
                for wire, call in zip(wires, calls):
                    wire.send(call)
                wires.pop().close()  # A client that stops waiting must not block the others
                replies = set(collect_replies(wires, calls))
                check(replies == {b"%d" % wanted}, "%s: %r" % (script, replies))
            check_peak(grid.living[0], script)


servers.cluster.main("the working memory of scripts", scenario)
