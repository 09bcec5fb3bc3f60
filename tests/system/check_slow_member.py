#!/usr/bin/python3 -B
"""check_slow_member: the coordinator's disk takes seconds for each sync, but never long enough to count as hung. The member
must be quarantined while the others continue, and must return by itself when its disk is fast again.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import subprocess
import time

from cluster import STRICT, check, main, wait
from operated import OperatedSite
from storage import need_power

KEYS = ["invoice:%d" % number for number in range(8)]
QUARANTINED_WITHIN = 15 if STRICT else 40


@contextlib.contextmanager
def steady_writes(site, name):
    writer = subprocess.Popen(site.command(name, "zgrid-bench", "--mix", "put=1", "--rate", "50", "--keys", "200",
                                           "--window", "8", "--seconds", "300"),
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        yield
    finally:
        writer.kill()
        writer.wait()


def scenario():
    need_power()
    with OperatedSite(power=True, sets={"storage.sync": "always"}) as site:
        site.begin_all()
        site.wait_balanced("n1")
        slow = site.query("n1", "status")["coordinator"]
        healthy = next(name for name in site.names if name != slow)
        for key in KEYS:
            check(site.tool(healthy, "put", key, "open")[0] == 0, "cannot write " + key)

        with steady_writes(site, healthy):
            site.powers[slow].fault("throttled")
            began = time.monotonic()
            wait("check names the slow member",
                 lambda: "member %s is quarantined because it is slow; check its disk" % slow
                 in site.tool(healthy, "check")[1], QUARANTINED_WITHIN)
            took = time.monotonic() - began
            wait("no commit waits for it",
                 lambda: all(slow not in row["copies"] for row in site.query(healthy, "partitions")), 40)
        for command in "storage", "slow", "watchers", "clients":
            status, text = site.tool(healthy, command)[:2]
            check(status == 0 and (command != "storage" or slow in text), "%s lacks the slow member: %s" % (command, text))
        for key in KEYS:
            check(site.tool(healthy, "get", key) == (0, "open\n"), key + " is gone")
            check(site.tool(healthy, "put", key, "paid")[0] == 0, "cannot write " + key)
        wait("it logs the cause", lambda: "the disk of storage.path is slow" in site.said(slow), 10)

        site.powers[slow].fault("")
        wait("the member returns", lambda: site.tool(healthy, "check")[0] == 0, 90)
        check(sum(site.said(name).count("member quarantined") for name in site.names) == 1, "the quarantine was repeated")
        return "quarantined after %.1f s" % took


main("a slow disk", scenario)
