#!/usr/bin/python3 -B
"""check_redis_stream_kills: FastStream loses none of 10,000 messages, although first the stream's primary is killed and then
all three members. In a second group, delivered entries stay pending and acknowledged ones never return.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import pathlib
from typing import Any

import job_kills
import servers
from job_queues import Program, python
from servers import check, say, wait
from wire import Wire

MESSAGES = 10000
FASTSTREAM = python("faststream", "faststream", "faststream_app")


def ask(site: job_kills.Zgrid, *words: Any) -> Any:
    node = site.living[0]
    with Wire((node.host, node.client_port), 30 * servers.PATIENCE) as wire:
        wire.value("AUTH", *site.login.rstrip("@").split(":"))
        return wire.value(*words)


def crash(site: job_kills.Zgrid, victim: str, unacknowledged: list[bytes]) -> None:
    entries = [entry[0] for entry in ask(site, *"XREADGROUP GROUP audit auditor COUNT 200 STREAMS jobs >".split())[0][1]]
    check(not set(entries) & set(unacknowledged), "entries are delivered again")
    check(ask(site, "XACK", "jobs", "audit", *entries[::2]) == 100, "the entries cannot be acknowledged")
    unacknowledged += entries[1::2]
    site.crash_and_recover(victim)
    check([row[0] for row in ask(site, "XPENDING", "jobs", "audit", "-", "+", MESSAGES)] == unacknowledged,
          "the pending entries have changed")


def scenario() -> str:
    if not FASTSTREAM.installed:
        servers.absent("faststream (tests/redis/queues/install.sh)")
    with job_kills.Zgrid() as site, contextlib.ExitStack() as programs:
        def start(member: str, *arguments: str) -> Program:
            return programs.enter_context(Program(FASTSTREAM, (*FASTSTREAM.client, *arguments), site.url_for(FASTSTREAM, member),
                                                  site.path("faststream.log"), JOBS_RUNS=str(runs)))

        def handled() -> int:
            check(all(worker.alive for worker in workers), "a worker has exited: " + workers[0].last_error())
            return len(set(runs.read_text().split()))

        site.serve()
        runs = pathlib.Path(site.path("runs"))
        runs.touch()
        for group in "workers", "audit":
            check(ask(site, "XGROUP", "CREATE", "jobs", group, 0, "MKSTREAM") == b"OK", "cannot create a group")
        primary = site.newest()["table"][servers.cluster.zgp.partition_of(b"jobs", site.partitions)][2]
        workers = [start(primary), start(next(name for name in site.names if name != primary))]
        start(primary, str(MESSAGES))
        unacknowledged: list[bytes] = []
        for victim in primary, job_kills.ALL:
            goal = min(handled() + MESSAGES // 10, MESSAGES)
            wait("messages are handled", lambda: handled() >= goal, 60)
            say("kill -9 %s after %d messages" % (victim, handled()))
            crash(site, victim, unacknowledged)
        wait("all messages are handled", lambda: handled() == MESSAGES, 120)
        wait("all messages are acknowledged", lambda: ask(site, "XPENDING", "jobs", "workers")[0] == 0, 60)
        return "%d messages were handled twice" % (len(runs.read_text().split()) - MESSAGES)


servers.cluster.main("redis stream kills", scenario, 300)
