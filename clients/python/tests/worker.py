"""worker: the Python client's part in tests/system/check_client_outage.py. Usage: worker.py URL QUEUE

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402

with zgrid.connect(sys.argv[1], codec="text") as watching, zgrid.connect(sys.argv[1], codec="text") as working:
    watch = watching.map("news").watch()
    print("ready", flush=True)
    job = working.queue(sys.argv[2], lease=120).take()
    print(job.value, flush=True)
    sys.stdin.readline()
    print("acknowledged" if job.ack() else "too late", flush=True)
    print(watch.poll(60).value, flush=True)
