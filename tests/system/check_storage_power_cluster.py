#!/usr/bin/python3 -B
"""check_storage_power_cluster: as check_storage_cluster, but any part of what no sync has covered is taken away from the
disks of members that end, as a power failure does; at times a whole disk as well. Nothing acknowledged is missing.

SPDX-License-Identifier: MPL-2.0
"""
from cluster import main, rounds
from storage import Site, need_power, shapes


def scenario():
    need_power()
    told = []
    for members, copies in shapes((5, 3)):
        with Site(members, copies, power=True, profile="lan") as site:
            report = site.play(rounds(2))
        told.append("%d members, %d copies: %d operations" % (members, copies, report["operations"]))
    return "; ".join(told)


main("power failures of members", scenario)
