#!/usr/bin/python3 -B
"""check_pure_actors: three members with storage.borrow=false and one storage actor per partition serve native and Redis
clients while one member is killed. Every request travels as a message, and every actor has a named thread.

SPDX-License-Identifier: MPL-2.0
"""
import glob
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable

from cluster import PATIENCE, PURE_ACTORS, SOURCE, Node, check, main, pure_actor_settings, wait
from storage import Site

try:
    import plain_redis
except ImportError:
    print("python3-redis is not installed")
    sys.exit(77)

sys.path.insert(0, os.path.join(SOURCE, "clients", "python"))
import zgrid  # noqa: E402

PARTITIONS = 8
SETTINGS: dict[str, object] = {"cluster.partitions": PARTITIONS, "node.routers": 2}
#  In `./runtests pure-actors` the fixture must supply these, so this test also proves that the step has an effect.
SETTINGS.update({} if PURE_ACTORS else pure_actor_settings(PARTITIONS))
SETTINGS["gateway.deadline"] = 60000  # Redis commands must outlast the failover
TIMEOUT = 60 * PATIENCE
SCRIPT = "redis.call('incr', KEYS[1]) return redis.call('incr', KEYS[2])"


def check_actors(node: Node) -> None:
    names = {Path(path).read_text().strip() for path in glob.glob("/proc/%d/task/*/comm" % node.process.pid)}
    wanted = ["storage-%d" % index for index in range(PARTITIONS)] + "router-0 router-1 beacon pubsub rebalancer journal".split()
    check({"zg-" + name for name in wanted} <= names, "%s has the threads %s" % (node.name, sorted(names)))
    check(Path("/proc/%d/comm" % node.process.pid).read_text().endswith("zgridd\n"), "the process was renamed")
    stats = node.ask(20, "STATS").value
    check(stats["records"] > 0 and stats["borrowed"] == 0, "%(borrowed)d of %(records)d requests were borrowed" % stats)


def process_job(grid: Any, number: int) -> None:
    """Queues a job together with its order, and acknowledges it together with its result."""
    def place(tx: Any) -> None:
        tx.map("orders")[str(number)] = "placed"
        tx.queue("jobs").push(number, delay=0.01 * (number % 2))

    def finish(tx: Any) -> None:
        tx.map("totals")["jobs"] = tx.map("totals").get("jobs", 0) + 1
        tx.map("orders")[str(job.value)] = "done"
        tx.ack(job)

    grid.transact(place)
    job = next(iter(grid.queue("jobs")))
    check(job.value == number, "job %r came instead of %d" % (job.value, number))
    grid.transact(finish)


def use_redis(client: Any, number: int) -> None:
    count = 2 * number + 1
    replies = client.pipeline().incr("left").incr("right").rpush("list", number).execute()
    check(replies == [count, count, 1], "round %d: MULTI returned %r" % (number, replies))
    check(client.eval(SCRIPT, 2, "left", "right") == count + 1, "round %d: the script miscounted" % number)
    check(client.blpop("list", TIMEOUT) == (b"list", b"%d" % number), "round %d: BLPOP" % number)


class Loop:
    """Repeats a step on another thread until `stop` is set."""

    def __init__(self, pool: ThreadPoolExecutor, stop: threading.Event, step: Callable[[Any, int], None], client: Any) -> None:
        def run() -> None:
            while not stop.is_set():
                step(client, self.rounds)
                self.rounds += 1

        self.rounds = 0
        self.future = pool.submit(run)

    def await_progress(self) -> None:
        goal = self.rounds + 20
        wait("20 more rounds", lambda: self.future.result() if self.future.done() else self.rounds >= goal, 90)


def scenario() -> str:
    stop = threading.Event()
    with Site(sets=SETTINGS, profile="lan") as site:
        site.begin_all()
        site.wait_settled(3)
        victim = site.primary(b"jobs")
        survivor = next(node for node in site.living if node is not victim)
        load = site.load()
        client = plain_redis.connect(survivor.host, survivor.client_port, socket_timeout=TIMEOUT)
        with zgrid.connect(survivor.endpoint.replace("tcp", "zgrid"), codec="json", timeout=TIMEOUT) as grid:
            pool = ThreadPoolExecutor()
            loops = [Loop(pool, stop, process_job, grid), Loop(pool, stop, use_redis, client)]
            try:
                for event in (victim.kill, lambda: site.begin(victim.name).ready(), lambda: site.wait_settled(3), stop.set):
                    for loop in loops:
                        loop.await_progress()
                    event()
            finally:
                stop.set()
            for loop in loops:
                loop.future.result()
            jobs = loops[0].rounds
            check(grid.map("totals")["jobs"] == jobs, "the counter is not %d" % jobs)
            check(list(grid.map("orders").values()) == ["done"] * jobs, "an order is missing or unfinished")
        load.finish(None)
        for node in site.living:
            check_actors(node)
    return "%d jobs, %d Redis rounds" % (jobs, loops[1].rounds)


main("a cluster of pure actors", scenario)
