#!/usr/bin/python3 -B
"""check_keep_command_0_6: `zgrid keep` works with a server of release 0.6, which has no KEEP with nx, and spares a live owner.

SPDX-License-Identifier: MPL-2.0
"""
from releases import build
from check_keep_command import check_lifetime, check_outage, check_readiness, check_second_start
from cluster import main
from storage import Disk
from tool_runs import start


def scenario() -> None:
    with Disk() as disk:
        disk.node.program = OLD
        node = start(disk)
        for test in check_lifetime, check_second_start, check_readiness, check_outage:
            test(node)


OLD = build("0.6")
main("zgrid keep with release 0.6", scenario, 120)
