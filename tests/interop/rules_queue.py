"""rules_queue: checks of collections and the reliable queue (R91 to R96, R98 to R100).

SPDX-License-Identifier: MPL-2.0
"""
import re
import time

from rules import rule, scan, status, value
from rules_watch import changes, read_all
from zgp import MALFORMED, MISMATCH, NOTFOUND, OK, WRONGTYPE, body, check

LONG = 600000  # A lease that does not end during a check
ALL = ["LRANGE", "0", "-1"]


def push(peer, name, *elements):
    reply = peer.ask("UPDATE", name, b"q", ["RPUSH", *elements])
    status(reply, OK, "RPUSH")
    return reply


def take(peer, name, element, **options):
    """Takes the expected element, and returns its receipt."""
    reply = peer.ask("TAKE", name, b"q", None, options or None)
    status(reply, OK, "TAKE")
    check(isinstance(reply.value, list) and reply.value[1:] == [element], "TAKE: %r" % (reply.value,))
    check(isinstance(reply.value[0], str) and re.fullmatch("[0-9a-f]{16}", reply.value[0]), "TAKE: %r" % (reply.value,))
    check(reply.meta.get("ttl") == options.get("px", 30000), "the lease is %r" % (reply.meta,))
    return reply.value[0]


def await_elements(peer, name, elements):
    end = time.monotonic() + peer.timeout
    while (found := peer.ask("QUERY", name, b"q", ALL).value) != elements:
        check(time.monotonic() < end and len(found) < len(elements), "the queue is %r, not %r" % (found, elements))


@rule(91, "QUERY and UPDATE")
def commands(server):
    peer = server.peer()
    empty = peer.ask("QUERY", server.map, b"q", ALL)
    value(empty, [], "a missing key")
    pushed = push(peer, server.map, b"a", "b")
    value(pushed, 2, "RPUSH")
    found = peer.ask("QUERY", server.map, b"q", ALL)
    value(found, [b"a", b"b"], "LRANGE")
    check(empty.version == 0 < pushed.version == found.version, "versions: %r" % ([empty, pushed, found],))
    value(peer.ask("UPDATE", server.map, b"q", ["LSET", "0", "c"], {"ifversion": found.version}), "OK", "LSET")
    for op, words in (("QUERY", ALL), ("UPDATE", ["RPUSH", "d"])):
        status(peer.ask(op, server.map, b"q", words, {"ifversion": found.version}), MISMATCH, "an old version")
    for op, words in (("UPDATE", ["RPUSH"]), ("UPDATE", []), ("UPDATE", b"RPUSH"), ("QUERY", ["RPUSH", "d"])):
        status(peer.ask(op, server.map, b"q", words), MALFORMED, "%s %r" % (op, words))
    missing = peer.ask("UPDATE", server.map, b"missing", ["LSET", "0", "c"])
    check(missing.status == MISMATCH and "no such key" in missing.meta.get("error", ""), "LSET: %r" % (missing,))
    value(peer.ask("QUERY", server.map, b"q", ALL), [b"c", b"b"], "after the errors")


@rule(92, "collections and strings")
def types(server):
    peer = server.peer()
    push(peer, server.map, b"a")
    peer.ask("PUT", server.map, b"s", b"text")
    for request in (("GET",), ("GETDEL",), ("APPEND", b"x"), ("INCR", 1)):
        status(peer.ask(request[0], server.map, b"q", *request[1:]), WRONGTYPE, "%s of a list" % request[0])
    for request in (("QUERY", ALL), ("UPDATE", ["RPUSH", "a"]), ("TAKE",)):
        status(peer.ask(request[0], server.map, b"s", *request[1:]), WRONGTYPE, "%s of a string" % request[0])
    value(peer.ask("EXISTS", server.map, b"q"), b"list", "EXISTS of a list")
    value(peer.ask("EXISTS", server.map, b"s"), None, "EXISTS of a string")
    found = scan(peer, server.map, withvalues=True)
    check(dict(zip(found[::2], found[1::2])) == {b"q": None, b"s": b"text"}, "SCAN: %r" % (found,))
    found = [scan(peer, server.map, type=name) for name in ("list", "string", "hash")]
    check(found == [[b"q"], [b"s"], []], "SCAN by type: %r" % (found,))
    status(peer.ask("PUT", server.map, b"q", b"replaced"), OK, "PUT over a list")
    value(peer.ask("GET", server.map, b"q"), b"replaced", "GET after PUT")


@rule(93, "TAKE leases an element")
def leasing(server):
    peer = server.peer()
    status(peer.ask("TAKE", server.map, b"q"), NOTFOUND, "an empty queue")
    push(peer, server.map, b"a", b"b", b"c")
    status(peer.ask("TAKE", server.map, b"q", None, {"px": 0}), MALFORMED, "a lease of 0")
    first = take(peer, server.map, b"a")
    second = take(peer, server.map, b"b", px=1)
    await_elements(peer, server.map, [b"b", b"c"])
    third = take(peer, server.map, b"b", px=LONG)
    check(len({first, second, third}) == 3, "a receipt was used twice: %r" % ([first, second, third],))


@rule(94, "ACK acknowledges, extends and releases")
def receipts(server):
    peer, other = server.peer(), server.peer()
    push(peer, server.map, b"a", b"b")
    receipt = take(peer, server.map, b"a", px=LONG)
    status(peer.ask("ACK", server.map, b"q", receipt[:-1]), MALFORMED, "a garbled receipt")
    status(other.ask("ACK", server.map, b"q", receipt, {"release": True}), OK, "a release")
    status(peer.ask("ACK", server.map, b"q", receipt), NOTFOUND, "after the release")
    receipt = take(peer, server.map, b"a", px=LONG)
    extended = peer.ask("ACK", server.map, b"q", receipt, {"px": 2 * LONG})
    check(extended.status == OK and extended.meta.get("ttl") == 2 * LONG, "an extension: %r" % (extended,))
    status(peer.ask("ACK", server.map, b"q", receipt, {"px": 1}), OK, "a shorter lease")
    await_elements(peer, server.map, [b"a", b"b"])
    status(peer.ask("ACK", server.map, b"q", receipt), NOTFOUND, "after the lease")
    receipt = take(peer, server.map, b"a", px=LONG)
    status(other.ask("ACK", server.map, b"q", receipt), OK, "an acknowledgement")
    status(peer.ask("ACK", server.map, b"q", receipt, {"release": True}), NOTFOUND, "after the acknowledgement")
    value(peer.ask("QUERY", server.map, b"q", ALL), [b"b"], "the rest of the queue")


@rule(95, "WAIT waits for a key")
def waiting(server):
    peer = server.peer()
    status(peer.ask("WAIT", server.map, b"q", None, {"wait": 20}), NOTFOUND, "a missing key")
    request = peer.request("WAIT", server.map, b"q", None, {"wait": 60000})
    begin = time.monotonic()
    peer.send(body(request))
    status(peer.ask("EXISTS", server.map, b"q"), NOTFOUND, "a read behind a WAIT")
    push(peer, server.map, b"a")
    too_late = time.monotonic() - begin > 1.9  # On a busy machine, the wait may have ended before the push
    reply = peer.wait([request[0]])[0]
    check(reply.status == OK or (too_late and reply.status == NOTFOUND), "after a push: %r" % (reply,))
    value(peer.ask("WAIT", server.map, b"q"), 1, "a key that exists")
    value(peer.ask("QUERY", server.map, b"q", ALL), [b"a"], "after WAIT")


@rule(96, "CHANGES reports collections")
def watching(server):
    peer = server.peer()
    cursor = changes(peer, server.map)[0]
    versions = [push(peer, server.map, element).version for element in (b"a", b"b")]
    wanted = [["collection", b"q", b"list", version] for version in versions]
    found = read_all(peer, server.map, changes(peer, server.map, snapshot=True)[0])
    check([change[:4] for change in found] == wanted[1:], "the snapshot: %r" % (found,))
    peer.ask("DEL", server.map, b"q")
    found = read_all(peer, server.map, cursor)
    check([change[:4] for change in found[:2]] == wanted, "the writes: %r" % (found,))
    check([change[:3] for change in found[2:]] == [["delete", b"q", None]], "the removal: %r" % (found,))


def release(peer, name, receipt, **options):
    status(peer.ask("ACK", name, b"q", receipt, dict(options, release=True)), OK, "a release")


@rule(98, "attempts and dead letters")
def attempts(server):
    peer = server.peer()
    for key, dead in ((b"q", b"{q}.dead"), (b"{a}q", b"{a}q:dead")):
        peer.ask("UPDATE", server.map, key, ["RPUSH", "bad", "good"])
        for count, unseen in ((None, False), (2, True), (2, False), (3, False)):
            reply = peer.ask("TAKE", server.map, key, None, {"attempts": 3})
            check(reply.value[1] == b"bad" and reply.meta.get("attempts") == count, "delivery %r: %r" % (count, reply))
            peer.ask("ACK", server.map, key, reply.value[0], {"release": True, "unseen": unseen})
        value(peer.ask("QUERY", server.map, key, ALL), [b"good"], "the queue after the last attempt")
        reply = peer.ask("TAKE", server.map, dead)
        check(reply.value[1] == b"bad" and "attempts" not in reply.meta, "the dead letter: %r" % (reply,))
    take(peer, server.map, b"good", px=1, attempts=1)
    check(any(peer.ask("WAIT", server.map, b"{q}.dead").status == OK for _ in range(10)), "no dead letter after the lease")


@rule(99, "delayed jobs")
def delays(server):
    peer = server.peer()
    value(peer.ask("UPDATE", server.map, b"q", ["RPUSH", "late"], {"queue": True, "delay": LONG}), 1, "a delayed push")
    status(peer.ask("TAKE", server.map, b"q"), NOTFOUND, "TAKE during the delay")
    push(peer, server.map, b"soon")
    begin = time.monotonic()
    release(peer, server.map, take(peer, server.map, b"soon"), delay=200)
    check(any(peer.ask("WAIT", server.map, b"q").status == OK for _ in range(10)), "WAIT misses a job that is due")
    check(time.monotonic() - begin > 0.19, "the job was due too early")
    push(peer, server.map, b"first")
    take(peer, server.map, b"first")
    take(peer, server.map, b"soon")
    for key, options in ((b"q", {"delay": 5}), (b"a}b", {"queue": True, "delay": 5})):
        status(peer.ask("UPDATE", server.map, key, ["RPUSH", "x"], options), MALFORMED, "RPUSH to %r with %r" % (key, options))


@rule(100, "JOBS counts jobs")
def counts(server):
    peer = server.peer()
    value(peer.ask("JOBS", server.map, b"q"), {"ready": 0, "leased": 0, "delayed": 0, "dead": 0}, "a missing queue")
    push(peer, server.map, *[b"job"] * 10)
    release(peer, server.map, take(peer, server.map, b"job", attempts=1))
    receipts = [take(peer, server.map, b"job", px=LONG) for _ in range(6)]
    for receipt, delay in zip(receipts, (LONG, LONG, 1)):
        release(peer, server.map, receipt, delay=delay)
    end = time.monotonic() + peer.timeout
    while peer.ask("JOBS", server.map, b"q").value["delayed"] > 2:
        check(time.monotonic() < end, "a job that is due still counts as delayed")
    value(peer.ask("JOBS", server.map, b"q"), {"ready": 4, "leased": 3, "delayed": 2, "dead": 1}, "JOBS")
