#!/usr/bin/python3 -B
"""check_large_pops: a pop that is sent again returns its element, whatever its size, after a migration, a checkpoint and a
restart. The element is stored nowhere else, so it would be lost if the first reply was.

SPDX-License-Identifier: MPL-2.0
"""
import os

from cluster import check, main, wait, zgp
from secured import SecuredSite
from storage import Site

KEY = b"jobs"
#  The last ones exceed the limit for a session's results only together.
ELEMENTS = [os.urandom(size) for size in [100_000, 6_000_000] + [50_000] * 30]
RETRY = (zgp.TRYAGAIN, zgp.TIMEOUT, zgp.UNAVAILABLE, zgp.MAYBE, zgp.BUSY)


def send(site, requests):
    """Returns the values of the replies. The requests have the same IDs in every call."""
    def attempt():
        with zgp.Peer(site.context, site.living[0].endpoint, 60) as peer:
            replies = [peer.ask(*request) for request in requests]
        return all(reply.status not in RETRY for reply in replies) and replies

    replies = wait("final replies", attempt, 90)
    check(all(reply.status == zgp.OK for reply in replies), "a request has failed")
    return [reply.value for reply in replies]


def expect_elements(site, pops, when):
    wrong = sum(value != element for value, element in zip(send(site, pops), ELEMENTS))
    check(not wrong, "%d pops did not return their elements %s" % (wrong, when))


def pop_all(site):
    """Pushes and pops the elements, and returns the pops."""
    send(site, [["UPDATE", "default", KEY, ["RPUSH", *ELEMENTS]]])
    session = send(site, [["HELLO"]])[0]["session"]
    pops = [["UPDATE", "default", KEY, ["LPOP"], {"session": session}]] * len(ELEMENTS)
    expect_elements(site, pops, "at first")
    return pops


def trim_logs(site):
    """Writes until only checkpoints have the pops."""
    def segments():
        return {(name, file) for name in site.names for file in os.listdir(site.path(name)) if file.startswith("log-")}

    def are_gone():
        send(site, [["PUT", "default", b"filler%d" % number, os.urandom(50_000)] for number in range(40)])
        return not before & segments()

    before = segments()
    wait("the logs to be trimmed", are_gone, 120)


def restart(site):
    site.end(*(name for name in site.names if site.nodes[name].alive), power=False)
    site.begin_all()


def standalone():
    with Site(1, sets={"node.peer": ""}) as site:
        site.nodes["n1"].start("--path", site.path("n1")).ready()
        pops = pop_all(site)
        trim_logs(site)
        site.nodes["n1"].kill()
        site.nodes["n1"].start("--path", site.path("n1")).ready()
        expect_elements(site, pops, "after a restart")


def replicated():
    with SecuredSite() as site:
        site.serve()
        pops = pop_all(site)
        partition = zgp.partition_of(KEY, site.partitions)
        _, _, primary, holders, *_ = site.newest()["table"][partition]
        target = next(name for name in site.names if name not in holders)
        site.tool("move", str(partition), primary, target)
        site.wait_settled(3)
        if site.primary(KEY) is not site.nodes[target]:
            site.primary(KEY).kill()  # Only the new replica is left
        expect_elements(site, pops, "after a migration")
        restart(site)
        expect_elements(site, pops, "after loading a migration from the log")
        trim_logs(site)
        restart(site)
        expect_elements(site, pops, "after loading a checkpoint")


def scenario():
    standalone()
    replicated()


main("large pops", scenario, 300)
