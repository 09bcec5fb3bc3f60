#!/usr/bin/python3 -B
"""check_client_go: the Go client of clients/go: its state machine, one server, and a cluster that another member joins
before one is killed. It is built without a network.

SPDX-License-Identifier: MPL-2.0
"""
import os
import tempfile

from client_builds import CLIENTS, build_go
from clients import play
from cluster import BUILD, main
from toolchains import GO


def scenario():
    with tempfile.TemporaryDirectory() as folder:
        go = build_go(folder)
        environment = dict(os.environ, ZGRID_CASES=os.path.join(CLIENTS, "cases.json"), ZGRIDD=os.path.abspath(BUILD + "/zgridd"))
        return play(go, [*go, "-test.skip", "^Test(Kill|History)$"], [*go, "-test.run", "^TestKill$"],
                    [*go, "-test.run", "^TestHistory$"], environment)


GO.require()
main("the Go client", scenario, 300)
