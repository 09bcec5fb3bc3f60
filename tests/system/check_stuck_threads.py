#!/usr/bin/python3 -B
"""check_stuck_threads: one thread of a node stands still, as in a deadlock. `zgrid check` must name it, and a cluster must
continue without that member. An election must also succeed when it needs the vote of a member with a slow disk.

The arguments name the threads to stop in a cluster, one after the other. The default is the journal.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import ctypes
import os
import pathlib
import subprocess
import sys
import time

from cluster import BUILD, STRICT, check, main, say, wait, zgp
from operated import OperatedSite
from storage import Disk, need_power

WRITABLE_WITHIN = 15  # Seconds, checked only with STRICT=1
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_ALL = 17, 0x4206, 0x4207, 0x40000000
THREADS = {"storage.sync": "always", "storage.actors": 4, "node.routers": 3}


def ptrace(request, thread):
    return ctypes.CDLL(None).ptrace(request, thread, None, None) == 0


def need_ptrace():
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        if not ptrace(PTRACE_SEIZE, child.pid):
            print("ptrace is not permitted")
            sys.exit(77)


@contextlib.contextmanager
def stuck(node, name):
    """Stops a thread while it waits for work. Within a disk call it would count as a hung disk."""
    task = next(task for task in pathlib.Path("/proc/%d/task" % node.process.pid).iterdir()
                if (task / "comm").read_text().strip().endswith(name))
    thread = int(task.name)
    check(ptrace(PTRACE_SEIZE, thread), "cannot attach to " + name)
    try:
        wait(name + " is idle", lambda: "State:\tS" in (task / "status").read_text(), 30)
        ptrace(PTRACE_INTERRUPT, thread)
        os.waitpid(thread, WAIT_ALL)
        yield
    finally:
        ptrace(PTRACE_DETACH, thread)


def keys_of(site):
    """One key in each partition."""
    return {zgp.partition_of(b"%d" % number, site.partitions): str(number) for number in range(1000)}.values()


def write_all(site, name, value):
    for key in keys_of(site):
        wait("a write to " + key, lambda key=key: site.tool(name, "put", key, value)[0] == 0, 90)


def expect_all(site, name, value):
    for key in keys_of(site):
        check(site.tool(name, "get", key) == (0, value + "\n"), "an acknowledged write to %s is missing" % key)


def stuck_member(site, thread):
    """The coordinator is the harder case, because it has to resign first."""
    sick = site.query("n1", "status")["coordinator"]
    healthy = next(name for name in site.names if name != sick)
    expected = ["member %s is quarantined because its work stopped" % sick, "has been stuck", thread]
    if thread == "beacon":
        expected = ["member %s is unreachable" % sick]

    def is_reported():
        text = site.tool(healthy, "check")[1]
        check("recover --" not in text, "it advises giving up data: " + text)
        return all(words in text for words in expected)

    with stuck(site.nodes[sick], thread):
        began = time.monotonic()
        if thread == "disk-votes":
            site.tool(healthy, "map", "create", "orders")  # A new view gives that thread work
        write_all(site, healthy, "first")
        took = time.monotonic() - began
        say("with a stuck %s, all partitions were written after %.1f s" % (thread, took))
        check(not STRICT or took <= WRITABLE_WITHIN, "writes resumed after %.1f s" % took)
        wait("check names " + thread, is_reported, 60)
        write_all(site, healthy, thread)
    wait("the member returns", lambda: site.tool(healthy, "check")[0] == 0, 120)
    site.wait_balanced(sick)
    expect_all(site, sick, thread)
    say("the cluster has survived a stuck " + thread)


def slow_election():
    with OperatedSite(power=True, profile="lan") as site:
        site.begin_all()
        site.wait_balanced("n1")
        write_all(site, "n1", "before")
        dead = site.query("n1", "status")["coordinator"]
        slow, healthy = (name for name in site.names if name != dead)
        site.powers[slow].fault("crawling")
        site.nodes[dead].kill()
        wait("the failover", lambda: all(dead not in row["copies"] for row in site.query(healthy, "partitions")), 120)
        site.powers[slow].fault("")
        expect_all(site, healthy, "before")
        write_all(site, healthy, "after")


def standalone():
    with Disk(sets={**THREADS, "storage.log_bytes": "1MiB"}) as disk:
        disk.begin()

        def tool(*words):
            return subprocess.run([os.path.join(BUILD, "zgrid"), "-s", disk.node.endpoint, *words], stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True, timeout=60, check=False).stdout

        def says(*phrases):
            text = tool("check")
            return all(phrase in text for phrase in phrases)

        with stuck(disk.node, "journal"):
            tool("put", "key", "value")
            wait("check shows the commit", lambda: says("has been stuck", "s: journal", "s for its journal"), 60)
            check(tool("ready") == "no\n", "it claims to be ready")
        wait("it recovers", lambda: says("healthy"), 60)
        with stuck(disk.node, "router-1"), stuck(disk.node, "storage-2"), stuck(disk.node, "scripts"):
            wait("check names all three threads", lambda: says("router-1", "storage-2", "scripts"), 60)
            check(all(says("router-1") for _ in range(6)), "the stuck router still gets new connections")
        wait("it recovers", lambda: says("healthy"), 60)
        with stuck(disk.node, "disk-files"):
            for _ in range(12):  # Enough for a snapshot, which that thread has to sync
                tool("--timeout", "500", "put", "large", "x" * 100000)
            wait("check names the helper thread", lambda: says("disk-files"), 60)
        wait("it recovers", lambda: says("healthy"), 60)
        with stuck(disk.node, "beacon"):
            check(says("beacon thread may be stuck"), "check does not name the beacon")


def scenario():
    need_power()
    need_ptrace()
    with concurrent.futures.ThreadPoolExecutor() as pool, OperatedSite(sets=THREADS) as site:
        others = [] if sys.argv[1:] else [pool.submit(standalone), pool.submit(slow_election)]  # They mostly wait
        site.begin_all()
        site.wait_balanced("n1")
        for thread in sys.argv[1:] or ["journal"]:
            stuck_member(site, thread)
        for other in others:
            other.result()
    return "every stuck thread was reported"


main("stuck threads and slow votes", scenario, 600)
