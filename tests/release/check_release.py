#!/usr/bin/python3 -B
"""check_release: what release 0.1 promised holds. Its tools at a server of today and those of today at its server, its
programs with the library of today, its dump; and a cluster of three that is taken from one release to the other member
by member, and back, while clients count. Then the format level is raised, and an old member is refused in words.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import tempfile

from releases import adapt_settings, build, current_level, run, try_programs
from cluster import BUILD, Cluster, check, main, say, wait

OLD = build("0.1")


def replace(cluster, name, program, disks):
    """Ends a member, and starts the program of that folder in its place. Those of today keep their data on disk."""
    node = cluster.nodes[name]
    check(node.leave() == 0, "%s does not leave" % name)
    node.program = program
    path = [] if program == OLD else ["--path", os.path.join(disks, "%s.%d" % (name, node.starts))]
    cluster.start(name, "--set", "cluster.expect=3", *path).ready()
    cluster.wait_safe(3)
    say("%s runs %s" % (name, "release 0.1" if program == OLD else "the release of today"))


def try_cluster(disks):
    """Forwards and back, then for good."""
    with Cluster(profile="lan") as cluster:
        adapt_settings(cluster, OLD)
        cluster.add("n1", "n2", "n3")
        for name, node in cluster.nodes.items():
            node.program = OLD
            cluster.start(name, "--set", "cluster.expect=3")
        for node in cluster.nodes.values():
            node.ready()
        cluster.wait_safe(3)
        load, entries = cluster.load("--think", "20"), cluster.entries("--entries", "2000", "--rate", "50")
        for name, program in (("n1", BUILD), ("n2", BUILD), ("n1", OLD), ("n1", BUILD), ("n3", BUILD)):
            if name == "n3":
                text = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.nodes["n1"].endpoint, "upgrade",
                                       "finish"], stderr=subprocess.PIPE, check=False).stderr
                check(b"format level 2: n3" in text, "an old member does not stand in the way: %s" % text)
            replace(cluster, name, program, disks)
        endpoint = cluster.nodes["n2"].endpoint
        wait("check reminds of the last step",
             lambda: b"format level %d" % current_level() in run(BUILD, "zgrid", "-s", endpoint, "check", "--json"), 20)
        wait("all say what they know", lambda: b"unknown" not in run(BUILD, "zgrid", "-s", endpoint, "members"), 20)
        run(BUILD, "zgrid", "-s", endpoint, "upgrade", "finish")
        cluster.wait_safe(3)
        check(run(BUILD, "zgrid", "-s", endpoint, "check") == b"healthy\n", "the cluster is not healthy")
        load.finish(failures=0.02)
        entries.finish()
        cluster.add("late")
        late = cluster.nodes["late"]
        late.program = OLD
        cluster.start("late")
        check(not late.ready(20, wanted=False), "an old node is a member of a cluster that it does not understand")
        with open(late.log, encoding="utf-8") as log:
            check("start a newer one" in log.read(), "an old node does not say why it is refused")


def scenario():
    """All of it."""
    check(b"unknown" in try_programs(OLD), "release 0.1 does not report its version, so it must be shown as unknown")
    say("tools, library and dump are as they were")
    with tempfile.TemporaryDirectory(prefix="zgrid-storage-") as disks:
        try_cluster(disks)
    return "tools, library, dump and a cluster go from release 0.1 to today's"


if __name__ == "__main__":
    main("check_release", scenario, 400)
