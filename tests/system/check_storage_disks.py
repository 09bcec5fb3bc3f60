#!/usr/bin/python3 -B
"""check_storage_disks: members of a cluster whose disks are slow, full or broken. Reads stay fast, others go on without a
member whose disk takes nothing, and it is whole again once its disk is.

SPDX-License-Identifier: MPL-2.0
"""
import re
import subprocess
import time

from cluster import check, main, say, wait, zgp
from storage import Site, need_power


def ask(cluster, member, count, op, *words):
    """The slowest but one in a hundred of so many requests, in milliseconds."""
    took = []
    with zgp.Peer(cluster.context, cluster.nodes[member].endpoint, 30) as peer:
        for number in range(count):
            began = time.monotonic()
            answer = peer.ask(op, "m", b"%d" % number, *words)
            took.append(1000 * (time.monotonic() - began))
            check(answer.status == zgp.OK, "%s: %r" % (op, answer))
    return sorted(took)[-1 - count // 100]


def writes(cluster, member):
    """True if every partition takes writes there."""
    with zgp.Peer(cluster.context, cluster.nodes[member].endpoint, 10) as peer:
        return all(peer.ask("PUT", "m", b"%d" % number, b"again").status == zgp.OK for number in range(100))


def fill(cluster, member):
    """Writes more than the log has room for, and none is refused: others go on with what a full disk does not take."""
    with zgp.Peer(cluster.context, cluster.nodes[member].endpoint, 30) as peer:
        for number in range(400):
            answer = peer.ask("PUT", "m", b"%d" % (number % 200), b"x" * 20000)
            check(answer.status == zgp.OK, "PUT beside a full disk: %r" % (answer,))


def play(site):
    site.begin_all()
    site.wait_safe(3)
    disk = site.powers["n2"]
    ask(site, "n1", 200, "PUT", b"value")
    sound = ask(site, "n1", 200, "GET")
    disk.fault("slow")
    put = ask(site, "n1", 30, "PUT", b"value")
    slow = ask(site, "n1", 200, "GET")
    say("GET %.2f ms, with a slow disk %.2f ms; PUT then %.0f ms" % (sound, slow, put))
    check(slow < 2 * sound + 20, "reads wait for the disk")
    disk.fault("full")
    fill(site, "n1")
    wait("others have all copies", lambda: not any(finding["name"] in ("short", "moving") for finding
                                                   in site.state(site.nodes["n1"])["findings"]), 30)
    disk.fault("")
    site.wait_safe(3)
    disk.fault("broken")
    wait("n2 has ended", lambda: writes(site, "n1") and not site.nodes["n2"].alive, 60)
    check(re.search("cannot write to storage.path.*Input/output error.*this member ends, and others take over",
                    site.said("n2"), re.DOTALL), "n2 does not say why it ends")
    disk.fault("")
    site.begin_all()
    site.wait_safe(3)
    with zgp.Peer(site.context, site.nodes["n2"].endpoint, 10) as peer:
        check(peer.ask("SIZE", "m").value == 200, "entries are missing")
    return "GET %.2f ms, with a slow disk %.2f ms" % (sound, slow)


def last_copy(site):
    """A member whose disk fails stays as long as nobody else has its entries."""
    site.begin_all()
    site.wait_safe(1)
    node = site.nodes["n1"]
    with zgp.Peer(site.context, node.endpoint, 30) as peer:
        check(peer.ask("PUT", "m", b"kept", b"1").status == zgp.OK, "PUT")
        site.powers["n1"].fault("broken")
        peer.ask("PUT", "m", b"lost", b"1", {"deadline": 200})
        wait("it says so", lambda: "cannot write to storage.path" in site.said("n1"), 20)
        try:
            node.process.wait(2)  # It looks once a second whether it has to end
        except subprocess.TimeoutExpired:
            pass
        check(node.alive and peer.ask("GET", "m", b"kept").value == b"1", "the last copy serves no reads")
        check(peer.ask("PUT", "m", b"kept", b"2").status == zgp.UNAVAILABLE, "it takes writes")


def scenario():
    need_power()
    with Site(1, 1, power=True, profile="lan") as site:
        last_copy(site)
    with Site(power=True, profile="lan") as site:
        return play(site)


main("disks of members", scenario)
