#!/usr/bin/python3 -B
"""check_large_values: small requests pass a large value on the connections between members.

The cluster has persistence, authentication and two routers. A proxy stops the large value after its first megabyte. Once
the small requests are queued behind it, the proxy delivers only a part of the rest, and they must all be answered.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import concurrent.futures
import contextlib
import math
import os
import socket
import sys

from cluster import SOURCE, check, main, say, wait, zgp
from distant import CHANNELS, DelayedNetwork, DistantSite

sys.path.insert(0, os.path.join(os.path.abspath(SOURCE), "tests", "redis"))
from wire import Wire, plain, request  # noqa: E402

MIB = 1 << 20
SIZE = 16 * MIB
FORWARD_PORT = CHANNELS["node.forward_peer"][0]
PATIENCE = 60
OPTIONS = {"deadline": PATIENCE * 1000}


class Meter:
    """Counts the bytes of one direction, and holds back those above `allowed`."""

    def __init__(self):
        self.passed, self.allowed = 0, math.inf

    async def copy(self, reader, writer):
        #  The kernel could otherwise buffer the whole value.
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, MIB // 4)
        with contextlib.closing(writer), contextlib.suppress(OSError):
            while chunk := await reader.read(65536):
                while self.passed >= self.allowed:
                    await asyncio.sleep(0.001)
                self.passed += len(chunk)
                writer.write(chunk)
                await writer.drain()


class MeteredNetwork(DelayedNetwork):
    def __init__(self):
        super().__init__(0)
        self.requests, self.replies = Meter(), Meter()

    async def _relay(self, host, port, caller_reader, caller_writer):
        if port != FORWARD_PORT:
            await super()._relay(host, port, caller_reader, caller_writer)
            return
        try:
            member_reader, member_writer = await asyncio.open_connection(host, port)
        except OSError:
            caller_writer.close()
            return
        await asyncio.gather(self.requests.copy(caller_reader, member_writer),
                             self.replies.copy(member_reader, caller_writer))


class Clients:
    """Makes connections to the member n1. `keys` has a key for each partition of n2, and `local_key` belongs to n1."""

    def __init__(self, site):
        self.site, self.node = site, site.nodes["n1"]
        state = site.newest()
        keys = {zgp.partition_of(key, state["partitions"]): key for key in (b"key %d" % number for number in range(200))}
        self.keys = [key for partition, key in keys.items() if state["table"][partition][2] == "n2"]
        self.local_key = next(key for partition, key in keys.items() if state["table"][partition][2] == "n1")
        with open(site.app_key, encoding="ascii") as lines:
            self.secret = next(line.split()[1] for line in lines if line.startswith("secret"))

    def redis(self):
        wire = Wire((self.node.host, self.node.client_port), PATIENCE)
        check(wire.value("AUTH", "app", self.secret) == b"OK", "cannot log in")
        return wire

    def native(self, name="n1"):
        return zgp.Peer(self.site.context, self.site.nodes[name].endpoint, PATIENCE)

    def ask_redis(self, *words):
        with self.redis() as wire:
            return wire.value(*words)

    def ask_native(self, op, key, value=None):
        with self.native() as peer:
            reply = peer.ask(op, "default", key, value, OPTIONS)
        check(reply.status == zgp.OK, "%s fails with status %d" % (op, reply.status))
        return reply.value


def pass_transfer(clients, what, meter, transfer):
    """Returns the result of the transfer. Connections are dealt out in turn, so the small requests use both routers."""
    keys, value = clients.keys[1:4], what.encode()
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(clients.redis()) for _ in range(2)]
        peer, observer, primary = (stack.enter_context(clients.native(name)) for name in ("n1", "n1", "n2"))
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        stack.callback(setattr, meter, "allowed", math.inf)
        start = meter.passed
        meter.allowed = start + MIB
        large = pool.submit(transfer)
        wait(what + " has begun", lambda: meter.passed >= meter.allowed, PATIENCE)
        for wire, key in zip(wires, keys, strict=False):
            wire.send(request("SET", key, value) + request("GET", key))
        put = peer.request("PUT", "default", keys[2], value, OPTIONS)
        peer.send(zgp.body(put))
        if meter is clients.site.net.requests:
            wait("the small requests are queued", lambda: observer.stats()["forward_records"] >= 4, PATIENCE)
        else:
            wait("their replies are queued",
                 lambda: all(primary.ask("GET", "default", key).value == value for key in keys), PATIENCE)
        meter.allowed = start + SIZE * 7 // 8
        check(peer.wait([put[0]])[0].status == zgp.OK, "a native write fails during " + what)
        for wire in wires:
            check([plain(wire.reply()) for _ in range(2)] == [b"OK", value], "Redis commands fail during " + what)
        check(not large.done(), what + " has ended too early")
        meter.allowed = math.inf
        say("small requests pass " + what)
        return large.result()


def pipeline_keeps_its_order(clients, key):
    large = os.urandom(SIZE * 5 // 8)
    commands = [(("SET", key, "first"), b"OK"), (("SET", key, large), b"OK"), (("APPEND", key, "!"), len(large) + 1),
                (("GET", key), large + b"!"), (("SET", key, "last"), b"OK"), (("GET", key), b"last")]
    with clients.redis() as wire:
        wire.send(b"".join(request(*words) for words, _ in commands))
        for number, (_, expected) in enumerate(commands):
            check(plain(wire.reply()) == expected, "wrong reply to command %d of a pipeline on %r" % (number, key))


def scenario():
    sets = {"node.routers": 2, "gateway.deadline": PATIENCE * 1000, "storage.log_bytes": "256MiB"}
    with DistantSite(0, actors=1, sets=sets, net=MeteredNetwork()) as site:
        site.serve()
        clients, net = Clients(site), site.net
        key, first, second = clients.keys[0], os.urandom(SIZE), os.urandom(SIZE)
        check(pass_transfer(clients, "a SET", net.requests, lambda: clients.ask_redis("SET", key, first)) == b"OK",
              "the large SET fails")
        check(pass_transfer(clients, "a native GET", net.replies, lambda: clients.ask_native("GET", key)) == first,
              "a native GET returns another value")
        pass_transfer(clients, "a PUT", net.requests, lambda: clients.ask_native("PUT", key, second))
        check(pass_transfer(clients, "a Redis GET", net.replies, lambda: clients.ask_redis("GET", key)) == second,
              "a Redis GET returns another value")
        for one in key, clients.local_key:
            pipeline_keeps_its_order(clients, one)


if __name__ == "__main__":
    main("check_large_values", scenario)
