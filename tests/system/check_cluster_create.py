#!/usr/bin/python3 -B
"""check_cluster_create: a standalone node grows into a cluster with its data, and nodes whose disks are not mounted serve an
empty one only after `zgrid init`.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess

from check_storage_recover import answer
from cluster import BUILD, PATIENCE, check, main, wait
from storage import Site

GUARD = "--set", "cluster.create=false"


def standalone(site, path, *flags):
    return subprocess.Popen([os.path.join(BUILD, "zgridd"), "--client", "tcp://127.0.0.1:*", "--data-dir", path,
                             *site.flags, *flags],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def store_standalone(site, name, *flags):
    with standalone(site, site.path(name), *flags) as process:
        try:
            endpoint = process.stdout.readline().split()[1][len("client="):]
            subprocess.run([os.path.join(BUILD, "zgrid"), "--server", endpoint, "--map", "m", "put", "key", name], check=True)
        finally:
            process.terminate()


def guards_a_standalone_node(site):
    for _ in range(2):  # The first attempt must not leave anything that passes for data
        with standalone(site, site.path("unmounted"), *GUARD) as process:
            try:
                said = process.communicate(timeout=60)[1]
            finally:
                process.kill()
        check(process.returncode != 0 and "holds no data, and cluster.create is false" in said, said)
    store_standalone(site, "n1")
    store_standalone(site, "n1", *GUARD)


def grows_with_its_data(site):
    site.begin_all()
    site.wait_healed(3)
    check(answer(site, "n3", "GET", "m", b"key").value == b"n1", "the standalone node's data is gone")


def rejects_another_standalone_node(site):
    store_standalone(site, "n4")
    site.add("n4")
    check(site.begin("n4").process.wait(timeout=60) != 0 and "cannot be merged" in site.said("n4"), site.said("n4"))
    del site.nodes["n4"]


def waits_for_its_disks(site):
    site.end(*site.names)
    for name in site.names:
        site.begin(name, *GUARD, path=site.path(name + "-unmounted"))
    for name in site.names:
        wait("the reason in the log", lambda: "cluster.create is false" in site.said(name), 60)
    check(not site.nodes["n1"].ready(3, wanted=False), "an empty cluster was bootstrapped")
    site.end(*site.names)
    for name in site.names:
        site.begin(name, *GUARD)
    site.begin_all()
    check(answer(site, "n2", "GET", "m", b"key").value == b"n1", "the cluster did not return with its data")


def init(node):
    return subprocess.run([os.path.join(BUILD, "zgrid"), "--server", "tcp://%s:%d" % (node.host, node.client_port),
                           "--timeout", "%ds" % PATIENCE, "init"], capture_output=True, text=True, check=False)


def waits_for_init(site):
    """Two of three seeds are a majority, but the third may have the data."""
    site.end(*site.names)
    for name in "n1", "n2":
        site.begin(name, "--expect", "2", path=site.path(name + "-new"))
    hint = site.nodes["n3"].peer + " has not answered"
    wait("both ways in the log", lambda: all(text in site.said("n1") for text in ("cluster.expect", "zgrid init", hint)), 60)
    check(not site.nodes["n1"].ready(2, wanted=False), "an empty cluster was bootstrapped")
    done = init(site.nodes["n1"])
    check(done.returncode == 0 and done.stdout == "the cluster is ready\n", done)
    site.nodes["n2"].ready()
    check("already exists" in init(site.nodes["n2"]).stderr, "a second init is accepted")
    site.end("n1", "n2")


def remembers_that_it_has_joined(site):
    node, flags = site.nodes["n1"], ("--set", "node.peer=", "--set", "cluster.joined_file=" + site.path("state/joined"))
    node.start(*flags, "--data-dir", site.path("first")).ready()
    site.end("n1")
    node.start(*flags, "--data-dir", site.path("second"))
    wait("the reason in the log", lambda: "has held data before" in site.said("n1"), 60)
    check(not node.ready(0.5, wanted=False), "it serves without its data")
    check(init(node).returncode == 0, "init fails")
    site.end("n1")
    node.start(*flags, "--data-dir", site.path("second")).ready()


def play():
    with Site(profile="lan") as site:
        guards_a_standalone_node(site)
        grows_with_its_data(site)
        rejects_another_standalone_node(site)
        waits_for_its_disks(site)
        waits_for_init(site)
        remembers_that_it_has_joined(site)


if __name__ == "__main__":
    main("check_cluster_create", play)
