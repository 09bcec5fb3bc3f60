#!/usr/bin/python3 -B
"""check_promise_bugs_all [BUG...]: the default run of ./check-promise catches each bug of planted_bug.c in nine of ten runs.

Each run has a new seed, whose first fault cuts off a primary. To save time, it first stops after that fault. Only if the bug is
not caught by then does the whole default run decide. ROUNDS sets the number of runs for each bug.

SPDX-License-Identifier: MPL-2.0
"""
import random
import sys
import tempfile

from cluster import SANITIZED, check, main, rounds, say
from promise_runs import PLANTED_BUGS, catches, need_go, schedule


def seed_with_cut_first():
    while True:
        seed = random.randrange(10 ** 6)
        if next(schedule.faults(seed)).kind == "cut":
            return str(seed)


def scenario():
    need_go()
    if SANITIZED:
        print("with sanitizers, failure detection takes longer than the faults")
        sys.exit(77)
    runs, missed = rounds(10), []
    for bug in sys.argv[1:] or PLANTED_BUGS:
        early = late = 0
        for _ in range(runs):
            seed = seed_with_cut_first()
            with tempfile.TemporaryDirectory() as directory:
                if catches(directory, bug, "--seed", seed, "--faults", "1"):
                    early += 1
                else:
                    late += catches(directory, bug, "--seed", seed)
        say("%s: caught in %d of %d runs, %d of them after the first fault" % (bug, early + late, runs, early))
        if 10 * (early + late) < 9 * runs:
            missed.append(bug)
    check(not missed, "caught in fewer than nine of ten runs: " + ", ".join(missed))


main("./check-promise against planted bugs", scenario, 7200)
