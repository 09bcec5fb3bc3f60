"""native_app: zgrid's own queue, through the Python client.

SPDX-License-Identifier: MPL-2.0
"""
import zgrid

import common

LEASE = 3  # Seconds


def work():
    while True:
        job = jobs.take(lease=LEASE, timeout=60)
        if job:
            with job:
                common.record(int(job.value))


with zgrid.connect(common.URL) as grid:
    jobs = grid.queue("native-jobs")
    common.main(work=work, produce=lambda: common.produce(lambda number: jobs.push(str(number))))
