#!/usr/bin/python3 -B
"""check_disk_failures: a member whose disk has silently lost writes cannot overrule the others.

SPDX-License-Identifier: MPL-2.0
"""
import disk_failures as attempts
from cluster import main


def scenario():
    attempts.play(attempts.the_last_replica_is_rolled_back, attempts.a_cleanly_stopped_disk_is_restored,
                  sets={"storage.sync": "second"})
    attempts.a_standalone_node_loses_its_newest_file()


main("shortened and rolled-back disks", scenario, 400)
