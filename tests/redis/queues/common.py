"""common: what the Python applications share. ../job_queues.py describes how they are run.

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys
import time

URL = os.environ["JOBS_URL"]
RUNS = os.environ.get("JOBS_RUNS")
DELAY = 1  # Seconds, for delayed jobs


def expect(found, wanted):
    assert found == wanted, "%r instead of %r" % (found, wanted)


def until(condition):
    """Returns the first true result. The test ends the program if there is none."""
    while not (found := condition()):
        time.sleep(0.05)
    return found


def record(number):
    """The job of the kill test."""
    time.sleep(float(os.environ["JOBS_SECONDS"]) * (10 if os.path.exists(RUNS + ".slow") else 1))
    with open(RUNS, "a", encoding="ascii") as file:
        file.write("%d\n" % number)


def produce(enqueue):
    for line in sys.stdin:
        try:
            enqueue(int(line))
            print("ok", flush=True)
        except Exception as error:
            print("failed", flush=True)
            print("job %d: %r" % (int(line), error), file=sys.stderr)


def main(**modes):
    modes[sys.argv[1]]()
