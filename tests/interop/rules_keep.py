"""rules_keep: checks of kept entries (R106 to R110) and owned tables (R111 to R113).

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any

from rules import rule, status, until_gone
from zgp import MALFORMED, MISMATCH, NOTFOUND, OK, REPLACED, WRONGTYPE, Reply, check


def keep(peer, name, value=b"here", **options):
    reply = peer.ask("KEEP", name, b"k", value, dict({"ex": 60}, **options))
    status(reply, OK, "KEEP")
    return reply


@rule(106, "KEEP stores a value for a new owner")
def new_owner(server):
    peer = server.peer()
    first, second = keep(peer, server.map), keep(peer, server.map, b"newer")
    check(second.value > first.value, "the tokens are %r and %r" % (first.value, second.value))
    check(peer.ask("GET", server.map, b"k").value == b"newer", "GET does not return the kept value")
    for options in ({"px": 99}, {"ex": 3601}):
        status(peer.ask("KEEP", server.map, b"k", b"v", options), MALFORMED, "KEEP with %r" % options)


@rule(107, "RENEW changes nothing, and an entry without it lapses")
def renewal(server):
    peer = server.peer()
    kept = keep(peer, server.map)
    status(peer.ask("RENEW", server.map, b"k", kept.value), OK, "RENEW")
    check(peer.ask("GET", server.map, b"k").version == kept.version, "RENEW has changed the version")
    token = peer.ask("KEEP", server.map, b"k", b"brief", {"px": 100}).value
    until_gone(peer, server.map, b"k")
    status(peer.ask("RENEW", server.map, b"k", token), NOTFOUND, "RENEW after the lapse")


@rule(108, "KEEP with owner")
def same_owner(server):
    peer = server.peer()
    token = keep(peer, server.map).value
    check(keep(peer, server.map, b"changed", owner=token).value == token, "the token has changed")
    peer.ask("PUT", server.map, b"k", b"other")
    status(peer.ask("KEEP", server.map, b"k", b"back", {"owner": token}), REPLACED, "KEEP after a PUT")


@rule(109, "UNKEEP removes only the owner's entry")
def closing(server):
    peer = server.peer()
    older, newer = keep(peer, server.map).value, keep(peer, server.map).value
    status(peer.ask("UNKEEP", server.map, b"k", older), REPLACED, "UNKEEP of the older owner")
    status(peer.ask("UNKEEP", server.map, b"k", newer), OK, "UNKEEP")
    status(peer.ask("GET", server.map, b"k"), NOTFOUND, "GET after UNKEEP")
    token = keep(peer, server.map).value
    status(peer.ask("UNKEEP", server.map, b"k", b"any"), OK, "UNKEEP of any owner")
    status(peer.ask("RENEW", server.map, b"k", token), REPLACED, "RENEW after UNKEEP of any owner")


@rule(110, "skipkept leaves out kept entries")
def skipping(server):
    peer = server.peer()
    keep(peer, server.map)
    peer.ask("PUT", server.map, b"plain", b"value")
    status(peer.ask("DEL", server.map, b"k", None, {"skipkept": True}), NOTFOUND, "DEL with skipkept")
    sizes = [peer.ask("SIZE", server.map, None, None, {"skipkept": skips}).value for skips in (False, True)]
    check(sizes == [2, 1], "the sizes are %r" % sizes)


def own(peer: Any, name: str, step: int, rows: list[Any], **options: Any) -> Reply:
    reply: Reply = peer.ask("OWN", name, b"k", rows, dict(options, ex=60, instance=7, step=step))
    return reply


def check_rows(peer: Any, name: str, wanted: list[bytes], what: str) -> None:
    reply = peer.ask("QUERY", name, b"k", ["HGETALL"])
    check(reply.version and reply.value == wanted, "%s: %r" % (what, reply))


@rule(111, "OWN creates and changes a table, which may be empty")
def table_rows(server: Any) -> None:
    peer = server.peer()
    status(own(peer, server.map, 1, [b"a", b"1"], owner=1), NOTFOUND, "OWN without a table")
    token = own(peer, server.map, 2, [b"a", b"1", b"b", b"2", b"a", None], reset=True).value
    check_rows(peer, server.map, [b"b", b"2"], "the first rows")
    status(own(peer, server.map, 3, [b"b", None], owner=token), OK, "removing the last row")
    check_rows(peer, server.map, [], "a table without rows")
    status(peer.ask("UNKEEP", server.map, b"k", token), OK, "UNKEEP")


@rule(112, "a repeated or late OWN changes nothing")
def table_steps(server: Any) -> None:
    peer = server.peer()
    first, again = (own(peer, server.map, 2, [b"a", b"new"], reset=True) for _ in range(2))
    check(first[1:4] == again[1:4], "the replies are %r and %r" % (first, again))
    status(own(peer, server.map, 1, [b"a", b"old"], reset=True), MISMATCH, "a late OWN")
    check_rows(peer, server.map, [b"a", b"new"], "after a late OWN")


@rule(113, "others can only delete or replace an owned table")
def table_protection(server: Any) -> None:
    peer = server.peer()
    token = own(peer, server.map, 1, [b"a", b"1"], reset=True).value
    for op, given in ("EXPIRE", 100), ("PERSIST", None), ("UPDATE", ["HDEL", "a"]):
        status(peer.ask(op, server.map, b"k", given), WRONGTYPE, op)
    status(peer.ask("DEL", server.map, b"k"), OK, "DEL")
    status(own(peer, server.map, 2, [], owner=token, reset=True), REPLACED, "OWN after DEL")
