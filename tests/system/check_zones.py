#!/usr/bin/python3 -B
"""check_zones: what `zgrid safe` and `zgrid check` say about voters and zones while a cluster grows from two members to
two sites and a witness, which gets a vote and so keeps the cluster serving without the larger site.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import subprocess

from cluster import BUILD, Cluster, check, main, wait


def tool(cluster, *words):
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.endpoints, *words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    #  What the tool says about having only two replicas is not the subject here.
    return done.returncode, re.sub(r".*(min_sync is 1|with only one replica).*\n", "", done.stdout)


def healthy(cluster):
    """The output of `check`, once it exits with 0."""
    def attempt():
        code, text = tool(cluster, "check")
        return text if code == 0 else None
    return wait("zgrid check says healthy", attempt, 60)


def join(cluster, name, zone, *flags):
    cluster.start(name, "--zone", zone, *flags).ready()
    cluster.wait_safe(len(cluster.living))


def scenario():
    with Cluster(voters=3, partitions=8, profile="lan") as cluster:
        cluster.add("e1", "e2", "e3", "w1", "tiebreaker")
        join(cluster, "e1", "east", "--bootstrap")
        join(cluster, "e2", "east")
        wait("an orderly stop is safe", lambda: tool(cluster, "safe", "--orderly") == (0, "yes\n"), 60)
        code, text = tool(cluster, "safe")
        check(code == 1 and "e1 is the only voter" in text, "safe with two members: " + text)
        check("hint: member e1 is the only voter" in healthy(cluster), "no hint about the single voter")

        join(cluster, "e3", "east")
        wait("three members are safe", lambda: tool(cluster, "safe")[0] == 0, 60)
        check(healthy(cluster) == "healthy\n", "a cluster in one zone gets hints")

        join(cluster, "w1", "west")
        wait("a hint about the quorum", lambda: "hint: zone east holds 2 of 3 voters" in healthy(cluster), 60)

        join(cluster, "tiebreaker", "elsewhere", "--witness")
        wait("no hint is left", lambda: healthy(cluster) == "healthy\n", 60)
        check({"w1", "tiebreaker"} < set(cluster.newest()["voters"]), "the voters: " + cluster.describe())
        for name in "e1", "e2", "e3":
            cluster.nodes[name].kill()
        wait("the other sites serve", lambda: tool(cluster, "put", "key", "value")[0] == 0, 60)


main("zones", scenario)
