#!/usr/bin/python3 -B
"""check_cluster_create: a standalone node grows into a cluster with its data, and with cluster.create=false, nodes whose
disks are not mounted never serve an empty one.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess

from check_storage_recover import answer
from cluster import BUILD, check, main, wait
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


def play():
    with Site(profile="lan") as site:
        guards_a_standalone_node(site)
        grows_with_its_data(site)
        rejects_another_standalone_node(site)
        waits_for_its_disks(site)


if __name__ == "__main__":
    main("check_cluster_create", play)
