#!/usr/bin/python3 -B
"""check_client_node: the Node.js client of clients/node: its state machine, one server, and a cluster that
another member joins before one is killed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import shutil
import subprocess
import sys

NODE = shutil.which("node") or shutil.which("nodejs")
if not NODE or int(re.findall(r"\d+", subprocess.check_output([NODE, "--version"]).decode())[0]) < 18:
    print("Node.js 18 or later is not installed")
    sys.exit(77)

from clients import play, run, sealed  # noqa: E402
from cluster import BUILD, SOURCE, main  # noqa: E402

TESTS = os.path.join(os.path.abspath(SOURCE), "clients", "node", "test")


def scenario():
    run([NODE, os.path.join(TESTS, "settings.js")])
    run([NODE, os.path.join(TESTS, "ordering.js")])
    run([NODE, os.path.join(TESTS, "uploads.js")])
    for name in ("lifecycle.js", "transactions.js", "jobs.js", "identity.js", "presence.js", "background.js",
                 "scripted.js", "tables.js"):
        run([NODE, "--expose-gc", os.path.join(TESTS, name), os.path.join(BUILD, "zgridd")])
    with sealed() as server:
        run([NODE, os.path.join(TESTS, "quiet-watch.js"), server.url])
    return play(*([NODE, os.path.join(TESTS, name)] for name in ("cases.js", "server.js", "kill.js", "history.js")))


main("the Node.js client", scenario, 240)
