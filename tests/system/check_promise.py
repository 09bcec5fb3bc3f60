#!/usr/bin/python3 -B
"""check_promise: the short form of ./check-promise, in which the primary is cut off, killed and paused once each.
It passes the real server, and catches one whose leases never end.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import re
import tempfile

from cluster import SANITIZED, check, main
from promise_runs import LONG_CUT_FIRST, catches, need_go, number_after, run


def scenario():
    need_go()
    with tempfile.TemporaryDirectory() as directory:
        output = run(directory, *LONG_CUT_FIRST, "--faults", "3", status=0)
        with open(os.path.join(directory, "history.jsonl"), encoding="utf-8") as file:
            history = [json.loads(line) for line in file]
        with open(os.path.join(directory, "history.html"), encoding="utf-8") as file:
            check("cut off primary" in file.read(), "the page does not show the faults")
    check("3 (kill: 1, pause: 1, cut: 1)" in output, "a kind of fault is missing")
    #  With sanitizers, failure detection takes longer than the fault.
    check(SANITIZED or re.search("cut off primary .* took over", output), "the cut did not cause a failover")
    check(number_after("Lost writes: +0 of", output) > 0, "no write was read back")
    completed = [line for line in history if line.get("status") not in (None, "nothing", "maybe")]
    check(len(completed) == number_after("Operations:", output), "the history does not have the reported operations")
    for kind in "native", "Redis":
        operations = {line["op"] for line in completed if kind in line["client"]}
        check(len(operations) == 6, "%s clients completed only %s" % (kind, sorted(operations)))
    check("271 partitions and 3 replicas\nSettings:     the default configuration" in output,
          "it did not test the default configuration")
    readers = {line["client"] for line in completed if "pinned" in line["client"] and line["op"] == "get"}
    check(len(readers) == 3, "the pinned readers are %s" % sorted(readers))
    expected = {"lock", "unlock", "txn_get", "txn_incr", "txn_follow", "txn_put", "step", "get_steps"}
    missing = expected - {line["op"] for line in completed}
    check(not missing, "no client completed %s" % sorted(missing))
    check(any(line["client"].startswith("follower") and line["op"] == "get" for line in completed), "the registry was not read")
    check(number_after("Coverage:", output) >= 3 * 32 and number_after("keys and", output) >= 32,
          "too few keys or retried writes crossed a fault")
    if not SANITIZED:
        with tempfile.TemporaryDirectory() as directory:
            check(catches(directory, "stale-reads", *LONG_CUT_FIRST, "--faults", "1"), "the stale reads were not found")


main("./check-promise", scenario, 900)
