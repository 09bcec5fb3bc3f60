#!/usr/bin/python3 -B
"""check_disk_failures_all: the attempts that check_disk_failures leaves out, and rollbacks with three replicas.

SPDX-License-Identifier: MPL-2.0
"""
import disk_failures as attempts
from cluster import main


def scenario():
    attempts.play(attempts.an_older_copy_stays_rejected, attempts.one_log_loses_its_end, attempts.one_disk_is_rolled_back,
                  attempts.an_absent_replica_has_more)
    attempts.play(attempts.an_absent_replica_has_the_last_write, attempts.the_intact_member_loads_slowly)
    two = attempts.play(attempts.one_member_stops, attempts.all_stop_one_by_one, attempts.all_disks_are_rolled_back,
                        attempts.all_stop_together, attempts.one_log_is_corrupt, attempts.one_log_loses_its_newest_file,
                        attempts.one_directory_is_lost, attempts.the_last_replicas_are_lost)
    three = attempts.play(attempts.one_disk_is_rolled_back, attempts.one_log_loses_its_end, copies=3)
    return "%s with two replicas, %s with three" % (two, three)


main("the failure table of the manual", scenario, 1200)
