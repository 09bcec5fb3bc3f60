#!/usr/bin/python3 -B
"""check_contention_hint: `zgrid check` suggests hash tags while transactions across partitions queue up, but not under a
light load, and not once the keys have a tag.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import os
import re
import subprocess
import threading
import time

from cluster import BUILD, Cluster, check, main, wait
from progress_clients import Wire, request, zgrid

CLIENTS = 16


def native(node, first, second, stop):
    with zgrid.connect("zgrid://%s:%d/" % (node.host, node.client_port), codec="text") as grid:
        table = grid.map("native")
        while not stop.is_set():
            grid.commit(put=[(table, first, "1"), (table, second, "2")])


def repeat(node, commands, stop):
    with contextlib.closing(Wire((node.host, node.client_port), 30)) as wire:
        while not stop.is_set():
            wire.send(b"".join(request(*command) for command in commands))
            for _ in commands:
                wire.reply()


def multi(node, first, second, stop):
    repeat(node, [("MULTI",), ("INCR", first), ("INCR", second), ("EXEC",)], stop)


def script(node, first, second, stop):
    repeat(node, [("EVAL", "redis.call('INCR', KEYS[1]) redis.call('INCR', KEYS[2])", "2", first, second)], stop)


WORKLOADS = {"n1": native, "n2": multi, "n3": script}


@contextlib.contextmanager
def load(cluster, clients, keys):
    """Runs a different workload on each member, so that the hints tell them apart."""
    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(clients * len(WORKLOADS)) as pool:
        runs = [pool.submit(workload, cluster.nodes[name], keys % (name, "a"), keys % (name, "b"), stop)
                for name, workload in WORKLOADS.items() for _ in range(clients)]
        try:
            yield
        finally:
            stop.set()
            for run in runs:
                run.result()


def hinted(cluster):
    """Returns the members that the hint names."""
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.nodes["n1"].endpoint, "check"],
                          capture_output=True, text=True, timeout=60, check=False)
    check(done.returncode == 0, "the cluster is not healthy: " + done.stdout + done.stderr)
    return set(re.findall(r"hint: .* on member (\w+);.*hash tag", done.stderr))


def scenario():
    with Cluster(voters=3, sets={"node.routers": 1, "cluster.slow_wait": 0}) as cluster:
        cluster.up(3)
        with load(cluster, 1, "%s:%s:key"):
            time.sleep(7)
            check(not hinted(cluster), "a hint without contention")
        with load(cluster, CLIENTS, "%s:%s:key"):
            wait("a hint for each workload", lambda: hinted(cluster) == set(WORKLOADS), 60)
        with load(cluster, CLIENTS, "{%s}:%s:key"):
            wait("hash tags end the hints", lambda: not hinted(cluster), 30)


main("contention_hint", scenario)
