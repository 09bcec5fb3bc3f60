#!/usr/bin/python3 -B
"""check_default_threads: members with default settings serve their clients on any number of cores, with 1,024 descriptors.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os

from cluster import check, main, say, zgp
from many_cores import DEFAULT_THREADS, with_cores
from secured import SecuredSite

CLIENTS = 15


@contextlib.contextmanager
def members(cores, files, **sets):
    with SecuredSite({**DEFAULT_THREADS, "cluster.partitions": 271, **sets}) as site:
        for node in site.nodes.values():
            node.where += with_cores(cores, files)
        site.begin_all()
        site.wait_safe(3, 120)
        yield site


def serve_clients(cores):
    with members(cores, 1024) as site, contextlib.ExitStack() as stack:
        for node in site.living * CLIENTS:
            peer = stack.enter_context(zgp.Peer(site.context, node.endpoint, 30))
            replies = peer.batch([("PUT", "default", b"%d" % key, b"x") for key in range(200)])
            check(all(reply.status == zgp.OK for reply in replies), "a write fails with %d cores" % cores)
        used = max(len(os.listdir("/proc/%d/fd" % node.process.pid)) for node in site.living)
        say("%d cores: %d descriptors" % (cores, used))
        check(used <= 512 + CLIENTS, "less than half of the descriptors are left for clients")


def let_a_watcher_lag():
    """All changes of one key reach one storage actor, which must be able to use most of memory.history."""
    with members(16, 4096, **{"memory.history": "4MiB"}) as site, \
            zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
        cursor = peer.ask("CHANGES", "default", b"k").value[0]
        for _ in range(300):
            check(peer.ask("PUT", "default", b"k", bytes(10000)).status == zgp.OK, "a write fails")
        check(peer.ask("CHANGES", "default", None, cursor).status == zgp.OK, "the cursor expired after 3 MB of changes")


def scenario():
    for cores in 1, 16, 64, 256:
        serve_clients(cores)
    let_a_watcher_lag()


main("default threads", scenario, 600)
