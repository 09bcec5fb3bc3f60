"""rules_watch: checks of CHANGES (R87 to R90, R103, R104, R114 to R116), and of reading past versions (R105).

SPDX-License-Identifier: MPL-2.0
"""
import re

from rules import rule, status, until_gone
from zgp import CURSOR_EXPIRED, MALFORMED, OK, body, check


def changes(peer, name, key=None, cursor=None, **options):
    """The cursor, the changes and the state of one reply."""
    reply = peer.ask("CHANGES", name, key, cursor, options or None)
    status(reply, OK, "CHANGES")
    check(isinstance(reply.value, list) and len(reply.value) == 3, "CHANGES: %r" % (reply.value,))
    return reply.value


def read_all(peer, name, cursor, **options):
    """All changes after a cursor."""
    found = []
    while True:
        cursor, more, state = changes(peer, name, None, cursor, **options)
        found += more
        if not more and not state["snapshot"] and not state["more"]:
            return found


@rule(87, "CHANGES delivers every change")
def every_change(server):
    peer = server.peer()
    peer.ask("PUT", server.map, b"k", b"before")
    cursors = [changes(peer, server.map, key, prefix=prefix) for key, prefix in ((None, False), (b"k", True), (b"k", False))]
    check(all(opened[1] == [] for opened in cursors), "opening returns changes: %r" % (cursors,))
    version = peer.ask("PUT", server.map, b"k", b"1").version
    peer.batch([("PUT", server.map, b"k2", b"2"), ("PUT", server.map, b"x", b"3"), ("DEL", server.map, b"k")])
    peer.batch([("PUT", server.map, b"k", b"4"), ("PEXPIRE", server.map, b"k", 1)])
    until_gone(peer, server.map, b"k")
    for (cursor, _, _), keys in zip(cursors, ({b"k", b"k2", b"x"}, {b"k", b"k2"}, {b"k"})):
        found = read_all(peer, server.map, cursor)
        check({change[1] for change in found} == keys, "the keys are not %r: %r" % (keys, found))
        own = [change for change in found if change[1] == b"k"]
        wanted = [("put", b"1", -1), ("delete", None, -1), ("put", b"4", -1), ("put", b"4", 1), ("expire", None, -1)]
        check([(change[0], change[2], change[4]) for change in own] == wanted and own[0][3] == version, "%r" % (own,))


@rule(88, "cursors and marks")
def resuming(server):
    peer = server.peer()
    cursor = changes(peer, server.map)[0]
    peer.batch([("PUT", server.map, b"k%d" % number, b"v") for number in range(10)])
    first = changes(peer, server.map, None, cursor, count=4)[1]
    check(1 <= len(first) <= 4, "count 4: %r" % (first,))
    resumed = cursor + "".join(change[5] for change in first[:3])
    check(re.fullmatch(r"[A-Za-z0-9_.-]+", resumed), "the cursor is %r" % resumed)
    keys = [change[1] for change in first[:3] + read_all(server.peer(), server.map, resumed)]
    check(sorted(keys) == [b"k%d" % number for number in range(10)], "with marks: %r" % (keys,))
    status(peer.ask("CHANGES", server.map, None, cursor[:-1]), MALFORMED, "a truncated cursor")
    status(peer.ask("CHANGES", server.map + "-other", None, cursor), MALFORMED, "the cursor of another map")
    status(peer.ask("CHANGES", server.map, b"k1", cursor), MALFORMED, "the cursor of another filter")


@rule(89, "the snapshot of a watch")
def snapshot(server):
    peer = server.peer()
    peer.batch([("PUT", server.map, key, b"old") for key in (b"a", b"b", b"c")])
    cursor, _, state = changes(peer, server.map, snapshot=True)
    check(state["snapshot"] is True, "the state is %r" % (state,))
    peer.ask("PUT", server.map, b"b", b"new")
    found = [(change[1], change[2]) for change in read_all(peer, server.map, cursor, count=1)]
    check(sorted(found[:2]) + found[2:] == [(b"a", b"old"), (b"c", b"old"), (b"b", b"new")], "%r" % (found,))


@rule(90, "CHANGES waits")
def waiting(server):
    peer = server.peer()
    cursor = changes(peer, server.map)[0]
    cursor, found, _ = changes(peer, server.map, None, cursor, wait=20)
    check(found == [], "changes without writes: %r" % (found,))
    request = peer.request("CHANGES", server.map, None, cursor, {"wait": 60000})
    peer.send(body(request))
    status(peer.ask("PUT", server.map, b"k", b"v"), OK, "a PUT behind a waiting CHANGES")
    reply = peer.wait([request[0]])[0]
    check(reply.status == OK and [change[1] for change in reply.value[1]] == [b"k"], "%r" % (reply,))
    status(peer.ask("CHANGES", server.map, None, cursor, {"wait": 60001}), MALFORMED, "a longer wait")


@rule(103, "checkpoints keep cursors short")
def checkpoints(server):
    peer, keys = server.peer(), sorted(b"k%d" % number for number in range(1800))
    peer.batch([("PUT", server.map, key, b"v") for key in keys])
    cursor = start = changes(peer, server.map, snapshot=True)[0]
    check(all(len(change) == 6 for change in read_all(peer, server.map, start)), "a checkpoint without the option")
    seen = []
    while len(seen) < len(keys):  # It never uses a reply's cursor, like a program that restarts within each batch
        for change in changes(peer, server.map, None, cursor, checkpoints=True, count=50 if len(seen) < 900 else 900)[1]:
            seen.append(change[1])
            cursor = change[6] if len(change) > 6 else cursor + change[5]
            check(len(cursor) < 8192, "a cursor of %d bytes" % len(cursor))
            if len(change) > 6:
                rest = [later[1] for later in read_all(peer, server.map, cursor)]
                check(sorted(seen + rest) == keys, "the checkpoint after %d changes leaves %d" % (len(seen), len(rest)))


@rule(104, "a watch reports the changes of elements, and leases")
def elements(server):
    peer = server.peer()
    cursor = changes(peer, server.map, elements=True)[0]
    version = peer.ask("UPDATE", server.map, b"k", ["RPUSH", "a", "b"], {"queue": True}).version
    status(peer.ask("TAKE", server.map, b"k", None, {"px": 600000}), OK, "TAKE")
    found = read_all(peer, server.map, cursor, elements=True, count=1)
    pushed, popped = (change[2] for change in found if change[0] == "elements")
    check((pushed["type"], pushed["previous"], pushed["queue"], popped["previous"]) == ("list", 0, True, version), found)
    for command in pushed["commands"] + popped["commands"]:
        peer.ask("UPDATE", server.map, b"copy", command)
    check(peer.ask("QUERY", server.map, b"copy", ["LRANGE", "0", "-1"]).value == [b"b"], "the commands: %r" % (found,))
    snapshot = read_all(peer, server.map, changes(peer, server.map, snapshot=True, elements=True)[0], elements=True)
    for source in found, snapshot:
        leases = [[change[2][name] for name in ("command", "queue", "jobs")] for change in source if change[0] == "lease"]
        check(leases == [["LPOP", True, [b"a"]]], "the leases: %r" % (source,))
    check({change[0] for change in read_all(peer, server.map, cursor)} == {"collection"}, "a watch without the option")


@rule(105, "QUERY reads a past version")
def past_version(server):
    peer = server.peer()
    first = peer.ask("UPDATE", server.map, b"k", ["RPUSH", "a"]).version
    peer.ask("UPDATE", server.map, b"k", ["RPUSH", "b"])
    kept = peer.ask("QUERY", server.map, b"k", ["LLEN"], {"asof": 0}).version
    peer.ask("DEL", server.map, b"k")
    check(peer.ask("QUERY", server.map, b"k", ["LRANGE", "0", "-1"], {"asof": kept}).value == [b"a", b"b"], "the kept version")
    status(peer.ask("QUERY", server.map, b"k", ["LLEN"], {"asof": first}), CURSOR_EXPIRED, "a version that was not kept")


def read_commits(peer, name, cursor, **options):
    """The commits after a cursor, until a reply confirms that there are no more."""
    commits, pending = [], []
    while True:
        cursor, found, state = changes(peer, name, None, cursor, **options)
        check("ends" in state and not (state["snapshot"] and state["ends"]), "the state is %r" % (state,))
        for start, end in zip([0] + state["ends"], state["ends"]):
            commits, pending = commits + [pending + found[start:end]], []
        pending += found[max(state["ends"], default=0):]
        if not state["more"] and (not found or state.get("reachable")):
            return [commit for commit in commits if commit]


@rule(114, "a watch delivers whole commits")
def whole_commits(server):
    peer, keys = server.peer(), [b"k%d" % number for number in range(8)]
    cursor = changes(peer, server.map, commits=True)[0]
    records = [[number + 1, "PUT", server.map, key, b"v"] for number, key in enumerate(keys)]
    status(peer.ask("TRANSACT", None, None, [[], records]), OK, "TRANSACT")
    for start in cursor, changes(peer, server.map, commits=True, snapshot=True)[0]:
        commits = read_commits(peer, server.map, start, commits=True, count=1)
        check([sorted(change[1] for change in commit) for commit in commits] == [keys], "the commits are %r" % (commits,))


@rule(115, "a request without a wait catches up")
def catching_up(server):
    peer, keys = server.peer(), [b"k%d" % number for number in range(8)]
    cursor = changes(peer, server.map, commits=True)[0]
    peer.batch([("PUT", server.map, key, b"v") for key in keys])
    commits = read_commits(peer, server.map, cursor, commits=True, count=3, sync=12345)
    check(sorted(change[1] for commit in commits for change in commit) == keys, "the commits are %r" % (commits,))


@rule(116, "a watch reports the rows of hashes")
def rows(server):
    peer = server.peer()
    cursor = changes(peer, server.map, rows=True)[0]
    options = {"px": 600000, "instance": 1, "step": 1, "reset": True}
    status(peer.ask("OWN", server.map, b"k", [b"field", b"value"], options), OK, "OWN")
    expected = ["rows", b"k", {"reset": True, "owned": True, "loading": False, "rows": [b"field", b"value"]}]
    for start in cursor, changes(peer, server.map, rows=True, snapshot=True)[0]:
        commits = read_commits(peer, server.map, start, rows=True)
        check([[change[:3] for change in commit] for commit in commits] == [[expected]], "the commits are %r" % (commits,))
