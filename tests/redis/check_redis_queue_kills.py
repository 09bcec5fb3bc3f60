#!/usr/bin/python3 -B
"""check_redis_queue_kills: every acknowledged job of Celery and of the native queue runs, although first the member of a
worker is killed and then all three. bench/queue-kills runs the same test at full size.

SPDX-License-Identifier: MPL-2.0
"""
import json

import job_kills
import servers
from job_queues import LIBRARIES, NATIVE


def scenario():
    if not LIBRARIES["celery"].installed:
        servers.absent("celery (tests/redis/queues/install.sh)")
    with job_kills.Zgrid() as site:
        reports = job_kills.play(site, [LIBRARIES["celery"], NATIVE], 300, ["n1", job_kills.ALL], thorough=False)
        servers.check(not any(report["lost"] for report in reports), "jobs were lost: %s" % reports)
    return json.dumps(reports)


servers.cluster.main("redis queue kills", scenario)
