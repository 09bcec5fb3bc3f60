#!/usr/bin/python3 -B
"""check_redis_sentinel_growth: a Sentinel application moves from one partition to many while it is running, as the guide
describes. KEYS sets the number of existing keys. The application's pause is printed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from redis.sentinel import Sentinel

import servers
from imports import Tool
from sentinel_mode import NAME, ModeSite
from servers import check, say, wait

KEYS = int(os.environ.get("KEYS", 20000))
WRITERS = 4


def connect(site):
    login = {"username": "jobs", "password": site.password, "socket_timeout": 60}
    return Sentinel(list(site.sentinels.values()), sentinel_kwargs=login, **login).master_for(NAME)


class Application:
    """Each writer records its orders in a hash, a list and a counter, all in one transaction."""

    def __init__(self):
        self.written, self.stopping, self.pool, self.writers = [0] * WRITERS, threading.Event(), None, []

    def start(self, site):
        before = list(self.written)
        self.stopping.clear()
        self.pool = ThreadPoolExecutor(WRITERS)
        self.writers = [self.pool.submit(self.write, connect(site), number) for number in range(WRITERS)]
        wait("every writer to succeed", lambda: all(map(int.__gt__, self.written, before)), 60)

    def write(self, client, writer):
        while not self.stopping.is_set():
            order = self.written[writer]
            count = client.pipeline().hset("orders:%d" % writer, order, "paid").rpush("log:%d" % writer, order) \
                .incr("count:%d" % writer).execute()[2]
            check(count == order + 1, "writer %d finds %d orders instead of %d" % (writer, count, order + 1))
            self.written[writer] = count

    def stop(self):
        self.stopping.set()
        self.pool.shutdown()
        for writer in self.writers:
            writer.result()


def scenario():
    with ModeSite() as old, ModeSite({"cluster.partitions": 271}) as new:
        old.serve()
        new.serve()
        client = connect(old)
        for first in range(0, KEYS, 1000):
            client.mset({"key:%d" % number: b"%100d" % number for number in range(first, first + 1000)})
        target = "zgrid://%s:%d/?key=%s" % (*new.sentinels["n1"], new.admin_key)
        command = ("--server", old.endpoints, "--key", old.admin_key, "mirror", target)
        application = Application()
        try:
            application.start(old)
            with Tool(*command) as mirror:
                copy, goal = connect(new), application.written[0] + 300
                mirror.until("the copy follows", lambda: int(copy.get("count:0") or 0) >= goal and copy.dbsize() >= KEYS)
                began = time.monotonic()
                application.stop()
                Tool(*command, "--finish").ends(0)
                application.start(new)
                say("the application paused for %.1f s" % (time.monotonic() - began))
                mirror.ends(0)
        finally:
            application.stop()
        check(copy.dbsize() == KEYS + 3 * WRITERS, "the new cluster has %d keys" % copy.dbsize())
        for writer, count in enumerate(application.written):
            check(copy.lrange("log:%d" % writer, 0, -1) == [b"%d" % order for order in range(count)]
                  and copy.hlen("orders:%d" % writer) == count, "orders of writer %d are missing or repeated" % writer)
        say("%d orders" % sum(application.written))


servers.cluster.main("growing beyond one partition", scenario, 400)
