#!/usr/bin/python3 -B
"""check_c_order: the C client and the client actor pipeline writes to one key each, while the keys' primary is paused,
killed, drained and slowed, and while there is no quorum. Every acknowledged write must be stored once and in order.

WINDOW sets limits.window_records.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import importlib.util
import itertools
import os
import pathlib
import subprocess
import sys
import time

if not importlib.util.find_spec("msgpack"):
    print("python3-msgpack is not installed")
    sys.exit(77)

from cluster import BUILD, PATIENCE, SOURCE, check, main, rounds, say, wait
from secured import SecuredSite
from storage import need_power

sys.path.insert(0, os.path.join(os.path.abspath(SOURCE), "clients", "python"))
import zgrid  # noqa: E402

TAG = "{ordered}"  # All keys have the same primary.
OUTAGE_SECONDS = 6  # Long enough for a router to give up on the first writes, but not on later ones


class Writer:
    def __init__(self, site: SecuredSite, interface: str, kind: str) -> None:
        self.key, self.kind = "%s %s %s" % (TAG, interface, kind), kind
        self.output = pathlib.Path(site.path(interface + "." + kind))
        url = site.url(options="&timeout=%d" % (90 * PATIENCE))
        with self.output.open("w") as output:
            self.process = subprocess.Popen([os.path.join(BUILD, "tests", "system", "ordered_writer"), url, self.key,
                                             interface, kind], stdin=subprocess.PIPE, stdout=output)

    def acknowledged(self) -> int:
        check(not self.process.poll(), "%s: the writer has failed" % self.key)
        return self.output.read_text().count("OK")

    def verify(self, data: zgrid.Map) -> int:
        check(self.process.wait() == 0, "%s: the writer has failed" % self.key)
        statuses = {int(number): status for number, status in map(str.split, self.output.read_text().splitlines())}
        check(set(statuses.values()) <= {"OK", "MAYBE", "TIMEOUT"}, "%s: %s" % (self.key, set(statuses.values())))
        stored = [int(text) for text in (data[self.key].split() if self.kind == "append" else data.list(self.key))]
        check(len(stored) == len(set(stored)), "%s: a write was executed twice" % self.key)
        pairs = itertools.zip_longest(sorted(number for number in statuses if statuses[number] == "OK"),
                                      (number for number in stored if statuses[number] != "MAYBE"))
        wrong = [(expected, found) for expected, found in pairs if expected != found]
        check(not wrong, "%s: %d misplaced writes; (expected, found): %s" % (self.key, len(wrong), wrong[:5]))
        say("%s: %d of %d writes were acknowledged" % (self.key, self.acknowledged(), len(statuses)))
        return self.acknowledged()

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


def wait_for_progress(writers: list[Writer]) -> None:
    goals = {writer: writer.acknowledged() + 200 for writer in writers}
    wait("more acknowledgments", lambda: all(writer.acknowledged() >= goal for writer, goal in goals.items()), 60)


def disturb(site: SecuredSite, writers: list[Writer], fault: str) -> None:
    if fault != "slow":
        site.wait_safe(len(site.names))
    primary = site.primary(TAG.encode())
    disk = site.powers[primary.name]
    begin, end = {"slow": (lambda: disk.fault("slow"), lambda: disk.fault("")),
                  "pause": (primary.pause, primary.resume),
                  "kill": (primary.kill, site.begin_all),
                  "drain": (lambda: site.admin("drain", primary.name), lambda: None)}[fault]
    say("%s %s" % (fault, primary.name))
    begin()
    if fault != "slow":
        wait("a new primary", lambda: site.primary(TAG.encode()) is not primary, 60)
    wait_for_progress(writers)
    end()
    wait_for_progress(writers)


def lose_quorum(site: SecuredSite, writers: list[Writer]) -> None:
    primary = site.primary(TAG.encode())
    victims = primary, [node for node in site.living if node is not primary][-1]
    say("pause %s and %s" % tuple(node.name for node in victims))
    for node in victims:
        node.pause()
    time.sleep(OUTAGE_SECONDS)
    for node in victims:
        node.resume()
    wait_for_progress(writers)


def scenario() -> str:
    need_power()
    # With a small window, most writes are still queued in the client when their route changes.
    sets = {"storage.sync": "always", "storage.log_bytes": "64MiB", "limits.window_records": os.environ.get("WINDOW", "128")}
    with SecuredSite(sets, profile="lan", power=True) as site, contextlib.ExitStack() as stack:
        site.serve()
        writers = [stack.enter_context(contextlib.closing(Writer(site, interface, kind)))
                   for interface in ("futures", "actor", "indirect") for kind in ("push", "append", "transact")]
        wait_for_progress(writers)
        lose_quorum(site, writers)
        for fault in ("pause", "kill") * rounds(1) + ("drain", "slow"):
            disturb(site, writers, fault)
        for writer in writers:
            writer.process.stdin.close()
        with zgrid.connect(site.url(), codec="text", timeout=60 * PATIENCE) as grid:
            return "%d writes are in order" % sum(writer.verify(grid.map("m")) for writer in writers)


main("the order of the C client's writes", scenario, 240)
