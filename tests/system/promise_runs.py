"""promise_runs: runs ./check-promise for its tests.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import subprocess
import sys

from cluster import BUILD, SOURCE, check

sys.path.append(os.path.join(os.path.abspath(SOURCE), "tools", "promise"))
import judge  # noqa: E402
import schedule  # noqa: E402, F401

COMMAND = os.path.join(os.path.abspath(SOURCE), "check-promise")
#  This schedule starts with a long cut of the primary, which leaves time for a failover on a busy machine.
LONG_CUT_FIRST = ("--seed", "310")
#  The bugs of planted_bug.c, and a pattern for the keys on which each shows. Lost and repeated writes can show on any key.
PLANTED_BUGS = {"stale-reads": r"h\d", "uncommitted-reads": r"h\d", "lost-writes": "", "repeated-writes": "",
                "two-lock-holders": "lock-"}


def need_go():
    if not judge.find_go():
        print("Go 1.19 or later is not installed")
        sys.exit(77)


def execute(directory, options, environment=None):
    """Returns the command's exit status and output. Its results go into `directory`."""
    with subprocess.Popen([COMMAND, "--output", directory, *options], text=True, stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=environment) as process:
        try:
            output = process.communicate()[0]
        finally:
            process.terminate()  # Unlike SIGKILL, this lets it stop its servers.
    print(output, end="", flush=True)
    check(("PASSED" in output) == (process.returncode == 0), "the printed result does not match the exit status")
    return process.returncode, output


def run(directory, *options, status):
    """Returns the command's output."""
    actual, output = execute(directory, options)
    check(actual == status, "exit status %d instead of %d" % (actual, status))
    return output


def catches(directory, bug, *options):
    """Returns whether the command finds a violation on a server with that bug, on a key of the kind that the bug affects."""
    server = os.path.abspath(os.path.join(BUILD, "tests", "system", "planted"))
    status, output = execute(directory, options, dict(os.environ, ZGRID_BUILD=server, PLANTED_BUG=bug))
    return status == 1 and bool(re.search("Wrong keys:.* " + PLANTED_BUGS[bug], output))


def number_after(label, output):
    return int(re.search(label + r" +([\d,]+)", output)[1].replace(",", ""))
