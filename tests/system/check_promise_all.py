#!/usr/bin/python3 -B
"""check_promise_all: ./check-promise finds the writes that Redis with Sentinel loses, leaves nothing behind when it is
interrupted, passes more than one round on a cluster with few partitions, and passes in sentinel mode.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import glob
import os
import shutil
import signal
import subprocess
import sys
import tempfile

from cluster import check, main, wait
from promise_runs import COMMAND, LONG_CUT_FIRST, need_go, number_after, run


def processes_with(variable):
    found = []
    for path in glob.glob("/proc/[0-9]*/environ"):
        with contextlib.suppress(OSError), open(path, "rb") as file:
            if variable.encode() in file.read().split(b"\0"):
                found.append(path)
    return found


def interrupt(directory, number):
    """The signal goes only to the command, while a member is cut off, so it must stop every process itself."""
    with tempfile.TemporaryDirectory() as scratch:
        with subprocess.Popen([COMMAND, "--output", directory, *LONG_CUT_FIRST], env=dict(os.environ, TMPDIR=scratch),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
            try:
                output = b""
                while b"cut off" not in output:
                    output += process.stdout.read1()
                    check(process.poll() is None, "it has exited: %s" % output)
                check(len(processes_with("TMPDIR=" + scratch)) >= 6, "cannot find the members and clients")
            finally:
                process.send_signal(number)
            output += process.communicate()[0]
        check(process.returncode == 128 + number and b"PASSED" not in output, "exit status %d" % process.returncode)
        check(output.endswith(b"stopping the servers\n\n"), "it did not stop quietly: %s" % output.decode())
        wait("all processes have exited", lambda: not processes_with("TMPDIR=" + scratch), 10)
        left = [name for name in os.listdir(scratch) if not name.startswith("zgrid-test-ports-")]
        check(not left, "it has left %s behind" % left)


def scenario():
    need_go()
    #  Debian's redis-tools contains the server under another name.
    redis = shutil.which("redis-server") or shutil.which("redis-check-rdb")
    if not redis:
        print("redis-tools is not installed")
        sys.exit(77)
    with tempfile.TemporaryDirectory() as directory:
        os.symlink(redis, server := os.path.join(directory, "redis-server"))
        output = run(directory, *LONG_CUT_FIRST, "--faults", "1", "--against", server, status=1)
        check(number_after("Lost writes:", output) > 0 and "NOT linearizable" in output, "the lost writes were not found")
        for number in signal.SIGINT, signal.SIGTERM:
            interrupt(directory, number)
        output = run(directory, "--faults", "13", "--partitions", "16", status=0)
        check("round 1 is linearizable" in output and number_after("Faults:", output) == 13, "there was no second round")
        output = run(directory, *LONG_CUT_FIRST, "--faults", "3", "--sentinel", status=0)
        check("1 partition and 3 replicas\nSettings:     sentinel mode" in output, "it did not test sentinel mode")


main("./check-promise in full", scenario, 1200)
