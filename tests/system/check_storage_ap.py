#!/usr/bin/python3 -B
"""check_storage_ap: 3 members with storage.path and a map in ap mode. They are killed (kill -9) at once, right after the
last reply, and started again: what was written is there, and what was removed is not.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil
import tempfile

from cluster import Cluster, check, main, rounds, say, wait, zgp

NAMES = ("n1", "n2", "n3")
KEYS = 300


def start(cluster, disks):
    for name in NAMES:
        cluster.start(name, "--set", "cluster.expect=3", "--data-dir", os.path.join(disks, name))
    for name in NAMES:
        cluster.nodes[name].ready()
    cluster.wait_safe(3)


def write(cluster, number):
    """Each round through another member; half of the keys are removed again."""
    with zgp.Peer(cluster.context, cluster.living[number % 3].endpoint, 10) as one:
        for op, keys in (("PUT", range(KEYS)), ("DEL", range(number % 2, KEYS, 2))):
            for key in keys:
                reply = one.ask(op, "near", b"%d" % key, b"%d" % number if op == "PUT" else None)
                check(reply.status == zgp.OK, "%s: %r" % (op, reply))


def found(cluster, number):
    """True if every member answers what the last round has left."""
    for node in cluster.living:
        with zgp.Peer(cluster.context, node.endpoint, 10) as one:
            for key in range(KEYS):
                reply = one.ask("GET", "near", b"%d" % key)
                if (reply.status, reply.value) != ((zgp.NOTFOUND, None) if key % 2 == number % 2 else
                                                   (zgp.OK, b"%d" % number)):
                    return False
    return True


def scenario():
    disks = tempfile.mkdtemp(prefix="zgrid-storage-")
    try:
        with Cluster(copies=2, sets={"storage.log_bytes": "1MiB"}, profile="lan") as cluster:
            cluster.add(*NAMES)
            start(cluster, disks)
            cluster.admin("map", "near", "mode", "ap", "min_sync", "1")
            wait("all know the map", lambda: all(cluster.state(node)["maps"] for node in cluster.living), 20)
            for number in range(rounds(3)):
                write(cluster, number)
                for name in NAMES:
                    cluster.nodes[name].kill()
                say("round %d: all are killed" % (number + 1))
                start(cluster, disks)
                wait("all is as it was", lambda count=number: found(cluster, count), 30)
    finally:
        shutil.rmtree(disks, ignore_errors=True)


main("a map in ap mode, kill -9 of all members", scenario)
