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
        site.nodes["n1"].start("--data-dir", site.path("n1")).ready()
        pops = pop_all(site)
        trim_logs(site)
        site.nodes["n1"].kill()
        site.nodes["n1"].start("--data-dir", site.path("n1")).ready()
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


def backlog():
    """Beyond 128 MiB of unacknowledged results, a member that is short of memory refuses pops instead of forgetting them."""
    element = os.urandom(45_000_000)
    for limit, accepted in ((0, 4), ("256MiB", 3)):
        with Site(1, sets={"node.peer": "", "memory.limit": limit}) as site:
            site.nodes["n1"].start().ready()
            session = send(site, [["HELLO"]])[0]["session"]
            with zgp.Peer(site.context, site.living[0].endpoint, 60) as peer:
                def pop(number, ack=0):
                    peer.next_id = number - 1
                    return peer.ask("UPDATE", "default", KEY, ["LPOP"], {"session": session, "ack": ack})

                for number in range(1, 5):
                    send(site, [["UPDATE", "default", KEY, ["RPUSH", element]]])
                    reply = pop(number)
                    check(reply.status == (zgp.OK if number <= accepted else zgp.BUSY), "pop %d has a wrong status" % number)
                    #  Clients obey this pause for all requests of the hash slot.
                    check(reply.meta.get("retry", 0) <= 100, "a refused pop asks for a long pause")
                check(all(pop(number).value == element for number in range(1, accepted + 1)), "a resent pop has no element")
                check(pop(4, ack=2).value == element, "the last pop has no element after an ack")


def transaction():
    """The changes and the replies of a transaction may each reach limits.value_max, and one log entry holds both."""
    element, other = os.urandom(3_500_000), os.urandom(3_500_000)
    with SecuredSite(sets={"limits.value_max": "4MiB"}) as site:
        site.serve()
        send(site, [["UPDATE", "default", KEY, ["RPUSH", element]]])
        records = [[1, "UPDATE", "default", KEY, ["LPOP"]], [2, "PUT", "default", b"{%s}other" % KEY, other]]
        request = [["EXEC", "default", KEY, [[], records], {"session": send(site, [["HELLO"]])[0]["session"]}]]
        first = send(site, request)
        check(first[0][0][2] == element, "the transaction did not return its element")
        site.primary(KEY).kill()
        check(send(site, request) == first, "a resent transaction did not return its element after a failover")


def scenario():
    backlog()
    transaction()
    standalone()
    replicated()


main("large pops", scenario, 300)
