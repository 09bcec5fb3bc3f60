#!/usr/bin/python3 -B
"""check_redis_full_queue: workers drain a queue that has filled the memory, while producers keep getting OOM.

SPDX-License-Identifier: MPL-2.0
"""
import os
import tempfile

import servers
from job_queues import LIBRARIES, JobSite, Program, redis_url
from servers import check, log_in, wait
from toolchains import NODE
from wire import Error, Wire

LIMIT = {"memory.limit": "8MiB"}
#  It takes a job, but stores far more than the job has freed.
GREEDY = "redis.call('LMOVE', KEYS[1], KEYS[1], 'LEFT', 'RIGHT') return redis.call('RPUSH', KEYS[2], ARGV[1])"


def drain_with_bullmq(url):
    library = LIBRARIES["bullmq"]
    with tempfile.TemporaryDirectory(prefix="zgrid-queues-") as logs, \
            Program(library, (*library.client, "overfill"), url, os.path.join(logs, "log")) as program:
        try:
            wait("BullMQ to drain its queue", lambda: not program.alive, 100)
        finally:
            with open(program.log, encoding="utf-8", errors="replace") as log:
                print(log.read()[-2000:])
        check(program.process.returncode == 0, "BullMQ fails")


def use_up_reserve(client):
    def count_until_refused(*command):
        for count in range(5000):
            if isinstance(reply := client.value(*command), Error):
                check(reply.startswith("OOM"), "%s fails with %s" % (command[0], reply))
                return count
        raise servers.Failed("%s is never refused" % command[0])

    client.value("FLUSHALL")
    client.value("RPUSH", "{q}waiting", *[b"j" * 500] * 10)
    count_until_refused("RPUSH", "{q}filler", b"f" * 10000)
    count_until_refused("RPUSH", "{q}filler", b"f" * 100)
    for _ in range(100):  # A producer that only looks like a worker
        for command in ("MULTI",), ("LREM", "{q}waiting", 0, "absent"), ("RPUSH", "{q}filler", b"f" * 10000), ("EXEC",):
            client.value(*command)
    for command in ("LMOVE", "{q}waiting", "{q}a", "LEFT", "LEFT"), ("BRPOPLPUSH", "{q}waiting", "{q}b", 1):
        check(client.value(*command) == b"j" * 500, "%s fails when memory is full" % command[0])
    for command in ("MULTI",), ("ZADD", "unacked_index", 1, "tag"), ("HSET", "unacked", "tag", b"j" * 20000):
        client.value(*command)
    check(client.value("EXEC") == [1, 1], "Celery cannot store a job that it has popped")
    results = count_until_refused("EVAL", GREEDY, 2, "{q}waiting", "{q}results", b"r" * 10000)
    check(5 < results < 100, "the reserve holds %d results of 10 kB" % results)
    check(client.value("DEL", "{q}results", "{q}filler") == 2, "data cannot be deleted")


def scenario():
    NODE.require()
    if not LIBRARIES["bullmq"].installed:
        servers.absent("bullmq (tests/redis/queues/install.sh)")
    with servers.one_node(shared=True, **LIMIT) as grid, Wire(grid.up().address) as client:
        drain_with_bullmq(redis_url(grid.address))
        use_up_reserve(client)
    for partitions in 1, 32:
        with JobSite({**LIMIT, "cluster.partitions": partitions}) as site:
            site.serve()
            drain_with_bullmq(site.url_for(None, "n1"))
            with log_in(site, site.living[1]) as client:
                use_up_reserve(client)


servers.cluster.main("draining a full queue", scenario, 400)
