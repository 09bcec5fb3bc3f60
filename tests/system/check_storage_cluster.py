#!/usr/bin/python3 -B
"""check_storage_cluster: members with storage.path. All of them or some are killed (kill -9) at any moment under load, and
started again in any order; the programs go on by themselves. Nothing acknowledged is missing, and every answer can be
explained. SHAPES="3x2 3x3 5x2 5x3" ROUNDS=30 is the full form.

SPDX-License-Identifier: MPL-2.0
"""
import shutil

from cluster import check, main, rounds, zgp
from storage import Site, shapes


def stop_in_order(site):
    """One after the other; the last one has most."""
    with zgp.Peer(site.context, site.living[0].endpoint, 10) as one:
        for number in range(200):
            put = one.ask("PUT", "kept", b"%d" % number, b"x")
            check(put.status == zgp.OK, "PUT: %r" % (put,))
    for node in site.nodes.values():
        check(node.leave() == 0, "SIGTERM")
    site.begin_all()
    site.wait_safe(len(site.names))
    with zgp.Peer(site.context, site.living[0].endpoint, 10) as one:
        check(one.ask("SIZE", "kept").value == 200, "entries are missing")


def copied_folders(site):
    """A folder that was moved goes on; an older copy never does, however often it is started."""
    node, folder = site.nodes["n3"], site.path("n3")
    older, moved = folder + ".older", folder + ".moved"
    node.kill()
    shutil.copytree(folder, older)
    site.begin("n3").ready()
    site.wait_safe(len(site.names))
    node.kill()
    shutil.copytree(folder, moved)
    for _ in range(2):
        site.begin("n3", "--adopt", path=older)
        check(node.process.wait(timeout=30) != 0, "an older copy was taken in")
        check("an older copy" in site.said("n3"), "it does not say why")
    for flags in (("--adopt",), ()):
        site.begin("n3", *flags, path=moved).ready()
        site.wait_safe(len(site.names))
        node.kill()


def scenario():
    told = []
    for members, copies in shapes((3, 2)):
        with Site(members, copies, profile="lan") as site:
            report = site.play(rounds(3))
            stop_in_order(site)
            copied_folders(site)
        told.append("%d members, %d copies: %d operations" % (members, copies, report["operations"]))
    return "; ".join(told)


main("kill -9 of members", scenario)
