#!/usr/bin/python3 -B
"""check_storage_recover: folders that are not in sync are of use. `zgrid recover` goes on from a copy that had left the set,
and a copied folder that is started with --new-member becomes a new member that receives only what it lacks.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil
import subprocess

from cluster import BUILD, check, main, wait, zgp
from storage import Site

KEYS = 200
VALUE = 5000  # Bytes


def answer(site, name, *request):
    """The first answer that is no refusal for the moment."""
    def attempt():
        with zgp.Peer(site.context, site.nodes[name].endpoint, 60) as peer:
            reply = peer.ask(*request)
        return [reply] if reply.status in (zgp.OK, zgp.NOTFOUND) else None
    return wait("an answer to %s" % request[0], attempt, 60)[0]


def recovers(site):
    """n3 only votes. n1 ends, n2 goes on alone, and is then lost for good."""
    site.begin("n1"), site.begin("n2"), site.begin("n3", "--witness")
    site.begin_all()
    site.wait_safe(3)
    answer(site, "n3", "PUT", "m", b"key", b"kept")
    site.wait_safe(3)
    site.end("n1")
    lost = answer(site, "n3", "PUT", "m", b"key", b"lost")
    site.end("n2")
    site.begin("n1").ready()
    partition = zgp.partition_of(b"key", site.partitions)
    command = [os.path.join(BUILD, "zgrid"), "-s", site.nodes["n1"].endpoint, "recover", str(partition), "--accept-data-loss"]
    said = []

    def recovered():
        """It is refused until n2 is missed. One that has timed out may be carried out all the same."""
        said.append(subprocess.run(command, capture_output=True, text=True, timeout=60, check=False))
        return said[-1].returncode == 0 or (site.newest() or {"table": {partition: [None] * 3}})["table"][partition][2] == "n1"
    wait("the loss is accepted", recovered, 60)
    check(said[-1].returncode or "partition %d resumes from an older replica on n1" % partition in said[-1].stdout,
          repr(said[-1]))
    check(answer(site, "n1", "GET", "m", b"key").value == b"kept", "the partition does not go on from the copy of n1")
    newer = answer(site, "n1", "PUT", "m", b"key", b"new")
    check(newer.version > lost.version, "version %d after %d" % (newer.version, lost.version))
    site.end("n1")
    site.begin("n1").ready()
    check(answer(site, "n1", "GET", "m", b"key").value == b"new", "its disk does not have the recovered partition")


def joins_with_a_copy(site):
    """Two members, and a third one that shall have all partitions as well."""
    site.begin_all()
    site.wait_healed(2)
    for key in range(KEYS):
        answer(site, "n1", "PUT", "m", b"%d" % key, os.urandom(VALUE))
    site.wait_healed(2)
    check(site.nodes["n2"].leave() == 0, "SIGTERM")
    shutil.copytree(site.path("n2"), site.path("n3"))
    site.begin_all()
    site.wait_healed(2)
    ids = site.ids()
    answer(site, "n1", "DEL", "m", b"0")
    site.add("n3")
    third = site.start("n3", "--data-dir", site.path("n3"))
    check(third.process.wait(timeout=60) != 0 and "--new-member adds this node to that same cluster" in site.said("n3"),
          "a copy is not refused in words")
    site.start("n3", "--data-dir", site.path("n3"), "--new-member").ready()
    site.wait_healed(3)
    joined = wait("three members", lambda: len(found := site.ids()) == 3 and found, 60)
    check(ids.items() < joined.items(), "the members were %r, and are %r" % (ids, joined))
    received = wait("statistics", lambda: third.ask(10, "STATS"), 60).value["move_bytes_in"]
    check(received < KEYS * VALUE / 2, "it has received %d bytes" % received)
    site.end("n3")
    site.start("n3", "--data-dir", site.path("n3"), "--new-member").ready()  # It is no copy any more
    site.wait_healed(3)
    wait("it is the same member", lambda: site.ids() == joined, 60)
    wait("its copy lacks the entry that was removed",
         lambda: answer(site, "n3", "GET", "m", b"0", None, {"read": "stale"}).status == zgp.NOTFOUND, 60)
    check(answer(site, "n3", "SIZE", "m").value == KEYS - 1, "entries are missing")
    return received


def scenario():
    with Site(3, 2, profile="lan") as site:
        recovers(site)
    with Site(2, 3, profile="lan") as site:
        return "a new member with a copy has received %d bytes of %d" % (joins_with_a_copy(site), KEYS * VALUE)


main("folders that are not in sync", scenario)
