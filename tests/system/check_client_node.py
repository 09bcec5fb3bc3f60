#!/usr/bin/python3 -B
"""check_client_node: the Node.js client of clients/node: its state machine, one server, and a cluster that
another member joins before one is killed.

SPDX-License-Identifier: MPL-2.0
"""
import os

from clients import play, run, sealed
from cluster import BUILD, SOURCE, main
from toolchains import NODE

TESTS = os.path.join(os.path.abspath(SOURCE), "clients", "node", "test")


def scenario():
    run(["node", os.path.join(TESTS, "settings.js")])
    run(["node", os.path.join(TESTS, "ordering.js")])
    run(["node", os.path.join(TESTS, "uploads.js")])
    for name in ("lifecycle.js", "transactions.js", "jobs.js", "identity.js", "presence.js", "background.js",
                 "scripted.js", "tables.js"):
        run(["node", "--expose-gc", os.path.join(TESTS, name), os.path.join(BUILD, "zgridd")])
    with sealed() as server:
        run(["node", os.path.join(TESTS, "quiet-watch.js"), server.url])
    return play(*(["node", os.path.join(TESTS, name)] for name in ("cases.js", "server.js", "kill.js", "history.js")))


NODE.require()
main("the Node.js client", scenario, 240)
