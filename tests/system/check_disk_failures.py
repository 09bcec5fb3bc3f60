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
    attempts.play(attempts.an_older_copy_stays_rejected, attempts.one_log_loses_its_end, attempts.one_disk_is_rolled_back,
                  attempts.an_absent_replica_has_more)
    attempts.play(attempts.an_absent_replica_has_the_last_write, attempts.the_intact_member_loads_slowly)


main("shortened and rolled-back disks", scenario, 400)
