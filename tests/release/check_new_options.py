#!/usr/bin/python3 -B
"""check_new_options: the C client, the client actor and the Node.js client send new options to a server of release 0.3.
Each call must fail and change nothing. The other clients check this in their own tests.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "system"))
from client_builds import CLIENTS  # noqa: E402
from clients import Sealed  # noqa: E402
from cluster import BUILD, check, main  # noqa: E402
from releases import build, run  # noqa: E402
from toolchains import NODE  # noqa: E402

OLD = build("0.3")


def scenario() -> None:
    programs = [[os.path.join(BUILD, "tests", "release", "new_options")]]
    if NODE.installed:
        programs.append(["node", os.path.join(CLIENTS, "node", "test", "old-server.js")])
    server = Sealed([os.path.join(OLD, "zgridd")], None)
    try:
        for program in programs:
            check(subprocess.call([*program, server.endpoint]) == 0, "%s failed" % program[-1])
            keys = run(OLD, "zgrid", "--server", server.endpoint, "--map", "m", "scan")
            check(not keys, "%s has written %s" % (program[-1], keys))
    finally:
        server.kill()


main("new options on release 0.3", scenario, 120)
