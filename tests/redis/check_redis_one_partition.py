#!/usr/bin/python3 -B
"""check_redis_one_partition: a cluster with one busy partition fails over, rebuilds its replica, is backed up and restarts
without losing a write of a Sentinel client. Its data then moves to many partitions and back, through backup and restore.

MEGABYTES sets the size of the data. With 4096 it needs 16 GB of memory.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import subprocess
import tempfile
import threading
import time
from typing import Iterator

import redis
from redis.sentinel import Sentinel

import servers
from job_queues import JobSite
from servers import BUILD, check, say, wait

MEGABYTES = int(os.environ.get("MEGABYTES", 16))
VALUE_SIZE = 1000
KEYS = (MEGABYTES << 20) // VALUE_SIZE
SECONDS = 60 + MEGABYTES // 10  # For a step that copies all the data
BATCH = 50


def new_site(partitions: int) -> JobSite:
    return JobSite({"cluster.partitions": partitions, "cluster.return_wait": 0, "storage.log_bytes": "256MiB",
                    "gateway.sentinel_names": "mymaster"}, profile="lan")


def connect(site: JobSite) -> redis.Redis:
    username, password = site.login[:-1].split(":", 1)
    options = {"username": username, "password": password, "socket_timeout": 10}
    addresses = [(node.host, node.client_port) for node in site.nodes.values()]
    return Sentinel(addresses, sentinel_kwargs=options, **options).master_for("mymaster")


def run(site: JobSite, *words: str) -> str:
    """Unlike site.tool, this allows for the size of the data."""
    return subprocess.check_output([os.path.join(BUILD, "zgrid"), "--server", site.endpoints, "--key", site.admin_key, *words],
                                   stdin=subprocess.DEVNULL, text=True, timeout=SECONDS * servers.PATIENCE)


class Writer(threading.Thread):
    """Stores numbered keys, and repeats each batch until it is acknowledged."""

    def __init__(self, client: redis.Redis) -> None:
        super().__init__(daemon=True)
        self.client, self.acknowledged, self.longest_pause = client, 0, 0.0
        self.is_stopping = threading.Event()

    def run(self) -> None:
        last = time.monotonic()
        while not self.is_stopping.wait(0.01):
            numbers = range(self.acknowledged, self.acknowledged + BATCH)
            with contextlib.suppress(redis.RedisError):
                self.client.mset({number: b"%0200d" % number for number in numbers})
                self.acknowledged += BATCH
                self.longest_pause = max(self.longest_pause, time.monotonic() - last)
                last = time.monotonic()

    @contextlib.contextmanager
    def during(self, step: str) -> Iterator[None]:
        began, self.longest_pause = time.monotonic(), 0
        yield
        goal = self.acknowledged + 2 * BATCH
        wait("writes after the " + step, lambda: self.acknowledged >= goal, SECONDS)
        say("%s: %.1f s; writes paused for at most %.1f s" % (step, time.monotonic() - began, self.longest_pause))


def verify(site: JobSite, written: int) -> None:
    client = connect(site)
    for first in range(0, written, 5000):
        numbers = range(first, min(first + 5000, written))
        check(client.mget(numbers) == [b"%0200d" % number for number in numbers], "a write after %d is lost" % first)
    size = int(run(site, "--map", "bench", "size"))
    check(size == KEYS, "%d of %d entries are left" % (size, KEYS))


def endure_failures(site: JobSite, backup: str) -> int:
    """Returns the number of writes that the backup must contain."""
    subprocess.check_call([os.path.join(BUILD, "zgrid-bench"), "-s", site.url(), "--load", "--requests", "0", "--keys", str(KEYS),
                           "--value-size", str(VALUE_SIZE), "--timeout", "60s"], stdout=subprocess.DEVNULL)
    writer = Writer(connect(site))
    writer.start()
    primary = site.primary(b"any")
    with writer.during("failover"):
        primary.kill()
    with writer.during("rebuild"):
        site.wait_healed(2, SECONDS)
    with writer.during("return of the former primary"):
        site.begin(primary.name).ready(SECONDS)
        site.wait_settled(3, SECONDS)
    written = writer.acknowledged
    with writer.during("backup"):
        run(site, "backup", backup, "--verify")
    with writer.during("restart of all members"):
        site.end(*site.names)
        for node in [site.begin(name) for name in site.names]:
            node.ready(SECONDS)
    writer.is_stopping.set()
    writer.join()
    verify(site, writer.acknowledged)
    return written


def scenario() -> str:
    with tempfile.TemporaryDirectory(prefix="zgrid-backups-") as backups:
        with new_site(1) as site:
            site.serve()
            written = endure_failures(site, os.path.join(backups, "1"))
        for source, partitions in ((1, 271), (271, 1)):
            with new_site(partitions) as site:
                site.serve()
                began = time.monotonic()
                run(site, "restore", os.path.join(backups, str(source)))
                say("restore into %d partitions: %.1f s" % (partitions, time.monotonic() - began))
                verify(site, written)
                if partitions > 1:
                    run(site, "backup", os.path.join(backups, str(partitions)))
    return "%d MB and %d writes" % (MEGABYTES, written)


servers.cluster.main("one busy partition", scenario, 6 * SECONDS)
