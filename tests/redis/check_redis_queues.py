#!/usr/bin/python3 -B
"""check_redis_queues: job queues and other libraries that need collections work unchanged (queues/): on one node, and on
three members with persistence and authentication, where the worker and its client use different members.

queues/install.sh installs Celery, BullMQ and Sidekiq, and `make interop` the others. LIBRARIES="rq huey" selects some, and the
argument `redis` runs them against redis-server instead.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import sys
import tempfile

import servers
from job_queues import LIBRARIES, JobSite, Program, redis_url
from servers import check, say, wait


def exercise(libraries, worker_url, client_url):
    """Runs all libraries at the same time, because they mostly wait for their delayed jobs."""
    with tempfile.TemporaryDirectory(prefix="zgrid-queues-") as logs, contextlib.ExitStack() as stack:
        def start(library, role, command, url):
            return stack.enter_context(Program(library, command, url, os.path.join(logs, "%s-%s" % (library.name, role))))

        workers = {one.name: [start(one, "worker", one.worker, worker_url)] if one.worker else [] for one in libraries}
        clients = {one.name: start(one, "client", (*one.client, "features"), client_url) for one in libraries}
        for name, client in clients.items():
            programs = [client, *workers[name]]
            try:
                wait("%s finishes" % name, lambda: not all(program.alive for program in programs), 120)
                check(all(worker.alive for worker in workers[name]), "the worker of %s has exited" % name)
                check(client.process.returncode == 0, "%s fails" % name)
            except servers.Failed:
                for program in programs:
                    with open(program.log, encoding="utf-8", errors="replace") as log:
                        print("==== %s\n%s" % (os.path.basename(program.log), log.read()[-4000:]))
                raise
            say("%s works" % name)


def scenario():
    names = os.environ.get("LIBRARIES", "").split()
    for name in names or ("celery", "bullmq"):
        if LIBRARIES[name].has_toolchain and not LIBRARIES[name].installed:
            servers.absent("%s (tests/redis/queues/install.sh)" % name)
    libraries = [LIBRARIES[name] for name in names or LIBRARIES if LIBRARIES[name].installed]
    if not libraries:
        sys.exit(77)
    say("not run: %s" % (", ".join(name for name in LIBRARIES if LIBRARIES[name] not in libraries) or "none"))
    if sys.argv[1:] == ["redis"]:
        with servers.Redis() as redis:
            exercise(libraries, redis_url(redis.address), redis_url(redis.address))
    else:
        say("one node")
        with servers.one_node(shared=True) as grid:
            grid.up()
            exercise(libraries, redis_url(grid.address), redis_url(grid.address))
        say("three members")
        with JobSite() as site:
            site.serve()
            exercise(libraries, site.url_for(None, "n1"), site.url_for(None, "n2"))
    return ", ".join(library.name for library in libraries)


servers.cluster.main("redis queues", scenario, 480)
