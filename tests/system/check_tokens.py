#!/usr/bin/python3 -B
"""check_tokens: fencing tokens keep growing across restarts, new clusters and restores, and fit a double. A data
directory or a backup keeps them growing even if the clock is behind.

SPDX-License-Identifier: MPL-2.0
"""
import glob
import os
import shutil
import subprocess

from cluster import BUILD, SANITIZED, Cluster, check, main, say, wait, zgp
from storage import Disk

FAKETIME = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")


class Tokens:
    """Takes one lock again and again, wherever the test says."""

    def __init__(self):
        self.last = 0

    def grow(self, node, when):
        with zgp.Peer(node.cluster.context, node.endpoint, 30) as peer:
            def take():
                reply = peer.ask("TRYLOCK", "jobs", b"nightly", None, {"px": 50})
                return reply.value if reply.status == zgp.OK else None
            token = wait("the lock is granted " + when, take, 30)
            check(self.last < token < 2 ** 53, "%s: token %d after %d" % (when, token, self.last))
            fenced = wait("a write with the token", lambda: [peer.ask("PUT", "jobs", b"nightly", b"x", {"fence": token})], 30)
            check(fenced[0].status == zgp.OK, "%s: the new token is rejected: %s" % (when, fenced))
        self.last = token


def tool(node, *words):
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", node.endpoint, *words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
    check(done.returncode == 0, "zgrid %s: %s" % (words, done.stdout))


def in_memory(tokens):
    with Cluster() as cluster:
        cluster.add("n1")
        for _ in range(3):
            node = cluster.nodes["n1"].start("--set", "node.peer=")
            node.ready()
            tokens.grow(node, "after a restart without a disk")
            node.kill()
    with Cluster(profile="lan") as cluster:
        cluster.up(3)
        tokens.grow(cluster.nodes["n1"], "in a new cluster")
        primary = cluster.newest()["table"][zgp.partition_of(b"nightly", cluster.partitions)][2]
        cluster.nodes[primary].kill()
        tokens.grow(cluster.living[0], "after a failover")


def on_disk(tokens):
    with Disk() as disk:
        backup = os.path.join(disk.disk, "backup")

        def restore():
            disk.node.kill()
            shutil.rmtree(disk.data)
            disk.begin()
            tool(disk.node, "restore", backup)

        disk.begin()
        tokens.grow(disk.node, "on a new node")
        tool(disk.node, "backup", backup, "--fast")
        in_backup = tokens.last
        for _ in range(2):
            disk.node.kill()
            disk.begin()
            tokens.grow(disk.node, "after a restart")
        restore()
        tokens.grow(disk.node, "after restoring an older backup")
        if SANITIZED or not FAKETIME:
            say("a clock that is behind needs libfaketime, and a build without sanitizers")
            return
        disk.node.where = ["env", "LD_PRELOAD=" + FAKETIME[0], "FAKETIME=-3d", "FAKETIME_DONT_FAKE_MONOTONIC=1"]
        disk.node.kill()
        disk.begin()
        tokens.grow(disk.node, "after a restart with a clock that is behind")
        restore()
        tokens.last = in_backup  # Nothing is known of later ones
        tokens.grow(disk.node, "after a restore with a clock that is behind")


def scenario():
    tokens = Tokens()
    in_memory(tokens)
    on_disk(tokens)


main("tokens", scenario)
