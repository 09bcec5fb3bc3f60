#!/usr/bin/python3 -B
"""check_redis_bit_failures: SETBIT logs only its change, and no acknowledged bit is lost through a backup, a failover, a
rebuild or a restart under load. BITMAP_BYTES sets the size of the bitmaps.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import os
import re
import shutil
import threading
from typing import Any, Iterator

from servers import PATIENCE, check, cluster, say, wait
from check_cluster_keys import tool
from storage import Site
from wire import Closed, Wire, plain, request

BITS = 8 * int(os.environ.get("BITMAP_BYTES", "1000000"))
KEYS = ["bits%d" % number for number in range(4)]
STRIDE = 7919  # A prime, so that the offsets of a key do not repeat


def connect(node: Any) -> Wire:
    return Wire((node.host, node.client_port), 30 * PATIENCE)


class Writer(threading.Thread):
    """Sets bits alone and in transactions, through any member that is alive."""

    def __init__(self, site: Site) -> None:
        super().__init__(daemon=True)
        self.site, self.stopped, self.numbers = site, threading.Event(), itertools.count()
        self.sent: set[tuple[str, int]] = set()
        self.acknowledged: list[tuple[str, int]] = []

    def write(self, client: Wire, atomic: bool) -> None:
        bits = [(key, number * STRIDE % BITS) for number in itertools.islice(self.numbers, 4) for key in KEYS]
        self.sent.update(bits)
        commands = [request("SETBIT", key, offset, 1) for key, offset in bits]
        commands = [request("MULTI"), *commands, request("EXEC")] if atomic else commands
        client.send(b"".join(commands))
        replies = [plain(client.reply()) for _ in commands]
        self.acknowledged += [bit for bit, reply in zip(bits, replies[-1] if atomic else replies) if reply == 0]

    def run(self) -> None:
        nodes = itertools.cycle(self.site.nodes.values())
        while not self.stopped.wait(0.02):
            with contextlib.suppress(OSError, Closed), connect(next(nodes)) as client:
                for turn in range(20):
                    self.write(client, turn % 4 == 0)

    def advance(self, more: int = 500) -> None:
        goal = len(self.acknowledged) + more
        wait("more acknowledged bits", lambda: len(self.acknowledged) >= goal, 60)

    def verify(self, site: Site, count: int) -> None:
        """The first `count` acknowledged bits are set, and none that was never sent."""
        with connect(site.living[0]) as client:
            values = {key: client.value("GET", key) for key in KEYS}
        check(all(isinstance(value, bytes) for value in values.values()), "cannot read the bitmaps: %.200r" % values)
        found = {(key, 8 * byte.start() + bit) for key, value in values.items() for byte in re.finditer(b"[^\0]", value)
                 for bit in range(8) if ord(byte[0]) & 128 >> bit}
        check(found.issuperset(self.acknowledged[:count]), "acknowledged bits are lost")
        check(found <= self.sent, "bits have appeared")
        check(total(site, "damaged") == 0, "a replica could not apply a patch")


def total(site: Site, statistic: str) -> int:
    return sum(node.ask(30, "STATS").value[statistic] for node in site.living)


@contextlib.contextmanager
def serving(members: int) -> Iterator[Site]:
    with Site(members, min(members, 2), profile="lan") as site:
        site.begin_all()
        site.wait_settled(members)
        yield site


def survive_failures(site: Site, writer: Writer) -> None:
    victim = site.primary(KEYS[0].encode()).name
    site.end(victim)
    writer.advance()
    writer.verify(site, len(writer.acknowledged))
    say("failover")
    shutil.rmtree(site.path(victim))
    site.begin_all()
    site.wait_settled(3)
    writer.advance()
    writer.verify(site, len(writer.acknowledged))
    say("rebuild")
    site.end(*site.names)
    site.begin_all()
    site.wait_safe(3)
    writer.advance()
    writer.verify(site, len(writer.acknowledged))


def scenario() -> None:
    with serving(3) as site:
        writer = Writer(site)
        writer.start()
        writer.advance(5000)
        check(total(site, "journal_bytes") < 2000 * len(writer.sent), "the log holds whole strings")
        saved = len(writer.acknowledged)
        tool("--server", site.endpoints, "backup", site.path("backup"))
        survive_failures(site, writer)
        writer.stopped.set()
        writer.join()
        site.end(*site.names)
        with serving(1) as target:
            tool("--server", target.endpoints, "restore", site.path("backup"))
            writer.verify(target, saved)


cluster.main("bitmaps under failures", scenario)
