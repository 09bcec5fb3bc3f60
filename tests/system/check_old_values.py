#!/usr/bin/python3 -B
"""check_old_values: a write that returns its key's value repeats that value for a retry, whatever its size, and the value
leaves memory once it has been acknowledged.

SPDX-License-Identifier: MPL-2.0
"""
import os

from cluster import check, main, wait, zgp
from secured import SecuredSite
from storage import Site

SIZE = 300_000
RETRY = (zgp.TRYAGAIN, zgp.TIMEOUT, zgp.UNAVAILABLE, zgp.MAYBE, zgp.BUSY)


def send(site, requests, first_id=1):
    """Returns the status and the value of each reply."""
    def attempt():
        with zgp.Peer(site.context, site.living[0].endpoint, 60) as peer:
            peer.next_id = first_id - 1
            replies = [peer.ask(*request) for request in requests]
        return all(reply.status not in RETRY for reply in replies) and replies

    return [(reply.status, reply.value) for reply in wait("final replies", attempt, 90)]


def new_session(site):
    return send(site, [["HELLO"]])[0][1]["session"]


def store(site, keys, size=SIZE):
    values = [os.urandom(size) for _ in keys]
    replies = send(site, [["PUT", "default", key, value] for key, value in zip(keys, values)])
    check(all(status == zgp.OK for status, _ in replies), "a value was not stored")
    return values


def session_bytes(site):
    return sum(node.ask(30, "STATS").value["session_bytes"] for node in site.living)


def send_each_kind(site, options):
    """Returns the requests, which are all for one partition, and their expected replies."""
    keys = [b"{a}%d" % number for number in range(6)]
    values = store(site, keys)
    records = [[1, "GET", "default", keys[5]], [2, "DEL", "default", keys[5]]]
    requests = [["GETDEL", "default", keys[0], None, options],
                ["GETPUT", "default", keys[1], b"new", options],
                ["PUT", "default", keys[2], b"new", {"get": 1, **options}],
                ["PUT", "default", keys[3], b"new", {"get": 1, "nx": 1, **options}],
                ["CAS", "default", keys[4], b"new", {"ifeq": b"other", **options}],
                ["EXEC", "default", keys[5], [[], records], options]]
    #  These exceed the limit for a session's results only together.
    small_keys = [b"{a}small%d" % number for number in range(30)]
    small_values = store(site, small_keys, 50_000)
    requests += [["GETDEL", "default", key, None, options] for key in small_keys]
    replies = send(site, requests)
    check(replies[:5] == list(zip([zgp.OK] * 3 + [zgp.EXISTS, zgp.MISMATCH], values)), "a write has a wrong reply")
    check(replies[5][1][0][2] == values[5], "the transaction did not return the value")
    check([value for _, value in replies[6:]] == small_values, "a GETDEL has a wrong value")
    return requests, replies


def retries(site):
    requests, replies = send_each_kind(site, {"session": new_session(site), "ack": 1})
    check(send(site, requests) == replies, "a retry has a different reply")
    site.primary(b"{a}").kill()
    #  The failed conditions have changed nothing, so the other replica has only their statuses.
    replies[3:5] = [(zgp.EXISTS, None), (zgp.MISMATCH, None)]
    check(send(site, requests) == replies, "a retry has a different reply after a failover")
    site.end(*(name for name in site.names if site.nodes[name].alive), power=False)
    site.begin_all()
    check(send(site, requests) == replies, "a retry has a different reply after a restart")


def release_by_later_writes(site):
    """Only the last values stay, although each one is in a different partition."""
    keys = [b"key%d" % number for number in range(60)]
    store(site, keys)
    session = new_session(site)
    requests = [["GETDEL", "default", key, None, {"session": session, "ack": number + 1}] for number, key in enumerate(keys)]
    send(site, requests)
    actors = site.storage_actors * len(site.living)
    wait("old values to be freed", lambda: session_bytes(site) < (actors + 1) * SIZE, 30)
    send(site, [["BYE", None, None, None, {"session": session, "ack": 100, "partition": partition, "release": 1}]
                for partition in range(site.partitions)], 100)
    wait("BYE to free the rest", lambda: session_bytes(site) < SIZE, 30)
    check(send(site, [["PUT", "default", keys[-1], b"v", {"session": session}]], 1000)[0][0] == zgp.OK, "the session has ended")


def release_by_router(site):
    """A request without a session runs under one of the router's, which may stay idle afterwards."""
    keys = [b"key%d" % number for number in range(20)]
    values = store(site, keys)
    check(send(site, [["GETDEL", "default", key] for key in keys]) == [(zgp.OK, value) for value in values], "wrong values")
    send(site, [["UPDATE", "default", b"list", ["RPUSH", values[0]]], ["UPDATE", "default", b"list", ["LPOP"]]])
    wait("the router to acknowledge the results", lambda: session_bytes(site) < SIZE, 30)


def without_ack(site):
    """Such a client could never free its results, so they are dropped, but their statuses are not."""
    requests, replies = send_each_kind(site, {"session": new_session(site)})
    check(send(site, requests[:6]) == [(status, None) for status, _ in replies[:6]], "a large result was kept without an ack")


def with_attachment(site):
    value, = store(site, [b"attached"], 1000)
    request = [["GETDEL", "default", b"attached", None, {"session": new_session(site), "ack": 1, "attach": 100}]]
    check(send(site, request) == send(site, request) == [(zgp.OK, value)], "a retry refers to a missing attachment")


def backlog():
    """Old values in any partitions make later requests wait for an ack, and do not take the room of entries meanwhile."""
    with Site(1, sets={"node.peer": "", "memory.limit": "64MiB", "memory.policy": "none", "storage.actors": 1}) as site:
        site.nodes["n1"].start().ready()
        session = new_session(site)
        keys = [b"key%d" % number for number in range(1, 11)]
        values = store(site, keys, 6_000_000)
        with zgp.Peer(site.context, site.living[0].endpoint, 60) as peer:
            def ask(op, number, ack):
                peer.next_id = number - 1
                return peer.ask(op, "default", b"key%d" % number, None, {"session": session, "ack": ack})

            check([ask("GETDEL", number, 1).status for number in range(1, 5)] == [zgp.OK] * 3 + [zgp.BUSY], "wrong statuses")
            check(ask("DEL", 5, 1).status == zgp.OK, "the backlog has stopped a DEL")
            wait("the results to be reported", lambda: session_bytes(site) > 18_000_000, 30)
            store(site, [b"other%d" % number for number in range(4)], 6_000_000)
            check(ask("GETDEL", 1, 1).value == values[0], "new entries have displaced a result")
            check(ask("GETDEL", 4, 2).value == values[3], "the last GETDEL has no value after an ack")
        with_attachment(site)


def scenario():
    backlog()
    with SecuredSite() as site:
        site.serve()
        release_by_later_writes(site)
        release_by_router(site)
        without_ack(site)
        retries(site)


main("old values", scenario, 300)
