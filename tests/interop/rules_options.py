"""rules_options: checks every operation with every option (R101), and load tickets (R102).

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any

from option_table import COMMON, HONORED, READS, TTLS, TYPES, UNFENCED, is_refused
from rules import rule, status, value
from rules_exec import elsewhere, execute, transact
from zgp import FENCED, MALFORMED, MISMATCH, NOTFOUND, OK, Peer, Reply, check, reply_of

KEY, OTHER = b"{t}k", b"{t}other"
LATER = 4000000000  # Unix time in seconds
LIST_OPS = ("QUERY", "UPDATE", "TAKE", "ACK", "WAIT", "JOBS", "REQUEUE")
WAITING = {op for op, options in HONORED.items() if "wait" in options}
LEASE_OPS = ("LOCK", "TRYLOCK", "LEASE", "TAKE", "ACK", "KEEP", "OWN")
IN_EXEC = HONORED.keys() - UNFENCED - WAITING - {"EXEC", "TRANSACT", "TAKE", "ACK", "JOBS", "REQUEUE"}
#  The entry exists, has no TTL and has seen a larger fence, so these conditions fail.
FAILING = {"ifversion": 2**62, "ifeq": b"other", "fence": 1, "gt": True, "type": b"zset"}
SAMPLES = dict(FAILING, ex=100, px=100000, exat=LATER, pxat=LATER * 1000, read=b"lease", cursor=0, wait=0, match=b"*", regex=b"k")


def request_for(op: str, name: str) -> tuple[Any, Any, dict[str, Any]]:
    """The key, value and options of a valid request."""
    transaction = [[], [[1, "PUT", name, KEY, b"7"]]]
    values = dict.fromkeys("PUT GETPUT CAS APPEND SETRANGE PUBLISH INCRBYFLOAT UNLOCK LEASE HELD KEEP RENEW UNKEEP".split(), b"7")
    values.update(EXPIRE=100, PEXPIRE=100000, EXPIREAT=LATER, PEXPIREAT=LATER * 1000)
    values.update(PREVIEW=transaction, RENAME=OTHER, COPY=OTHER, ACK="0" * 15 + "1")
    values.update(EXEC=transaction, TRANSACT=transaction, OWN=[], QUERY=["LLEN"], UPDATE=["RPUSH", "x"], NUMSUB=["c"])
    needed = {"CAS": {"ifeq": b"1"}, "BYE": {"partition": 0, "session": bytes(16)}}.get(op, {})
    if op == "OWN":
        needed = {"instance": 1, "step": 1, "reset": True}
    if op in WAITING:
        needed["wait"] = 0
    return b"{t}lock" if "LOCK" in op else KEY, values.get(op), needed


def attempt(peer: Peer, name: str, op: str, options: dict[str, Any], in_exec: bool) -> tuple[Reply, bool, Any]:
    """Sends a request for a new entry. Returns the reply, whether anything changed, and the entry's TTL."""
    key, given, needed = request_for(op, name)
    request = [op, name, key, given, dict(needed, **options)]
    create = ("UPDATE", name, KEY, ["RPUSH", "x"]) if op in LIST_OPS else ("PUT", name, KEY, b"1")
    look = [("TTL", name, KEY), ("TTL", name, OTHER)]
    before = peer.batch([("DEL", name, one, None, {"fence": 5}) for one in (KEY, OTHER)] + [create] + look)[-2:]
    reply = peer.ask("EXEC", name, KEY, [[], [[1, *request]]]) if in_exec else peer.ask(*request)
    after = peer.batch(look)
    if in_exec and reply.status == OK:
        reply = reply_of(reply.value[0])
    return reply, [one[1:] for one in before] != [one[1:] for one in after], after[0].value


def check_pair(peer: Peer, name: str, op: str, option: str, in_exec: bool) -> None:
    options = {option: name if option == "into" else SAMPLES.get(option, True if TYPES[option] == "flag" else 1)}
    reply, changed, ttl = attempt(peer, name, op, options, in_exec)
    what = "%s with %s%s: %r" % (op, option, " in EXEC" * in_exec, reply)
    if is_refused(op, option) or (in_exec and option == "fence"):
        check(reply.status == MALFORMED and option in reply.meta["error"] and not changed, "not refused: " + what)
    elif option not in HONORED[op] or (in_exec and option in ("read", "track")):
        check(reply.status != MALFORMED and reply.meta.get("ignored") == [option], "not listed as ignored: " + what)
        reply, changed, _ = attempt(peer, name, op, dict(options, must=[option]), in_exec)
        check(option == "newttl" or (reply.status == MALFORMED and not changed), "ignored despite must: " + what)
    elif option != "track":  # Only storage endpoints track keys
        check("ignored" not in reply.meta and "cannot use" not in reply.meta.get("error", ""), "not honored: " + what)
        check(option != "fence" or reply.status == FENCED, "not fenced: " + what)
        check(op in READS or option not in FAILING or (reply.status != OK and not changed), "the condition failed: " + what)
        check(op in LEASE_OPS or option not in TTLS or ttl > 0, "no TTL was set: " + what)


@rule(101, "every option is honored, refused or listed as ignored")
def every_option(server: Any) -> None:
    peer = server.peer()
    check(len(HONORED) > 40 and len(TYPES) > 40, "the tables cannot be read")
    ops = list(HONORED)
    if peer.ask("HELLO").value["server"] == "zgrid fake":  # fake_server.py implements few of the operations after BYE
        ops = ops[:ops.index("BYE") + 1]
    for op in ops:
        if op == "CLAIM":  # It is only valid as a record of TRANSACT
            continue
        for option in sorted(TYPES.keys() - COMMON):
            if op == "HELLO" and option in HONORED[op]:  # The pushes would disturb this connection
                continue
            if op != "WITH" or is_refused(op, option):
                check_pair(peer, server.map, op, option, False)
            if op in IN_EXEC:
                check_pair(peer, server.map, op, option, True)


@rule(102, "load tickets")
def tickets(server: Any) -> None:
    peer, name = server.peer(), server.map

    def ticket() -> int:
        reply = peer.ask("GET", name, KEY, None, {"load": True})
        check(reply.status == NOTFOUND and reply.version >> 63, "no ticket: %r" % (reply,))
        return reply.version

    def store(given: int) -> Reply:
        return peer.ask("PUT", name, KEY, b"loaded", {"load": True, "ifversion": given})

    for what, delete in {
        "DESTROY": lambda: peer.ask("DESTROY", name),
        "DEL": lambda: peer.ask("DEL", name, KEY),
        "GETDEL": lambda: peer.ask("GETDEL", name, KEY),
        "EXPIRE 0": lambda: peer.ask("EXPIRE", name, KEY, 0),
        "an expired PUT": lambda: peer.ask("PUT", name, KEY, b"v", {"pxat": 1}),
        "PUT and DEL": lambda: peer.batch([("PUT", name, KEY, b"v"), ("DEL", name, KEY)]),
        "EXEC": lambda: execute(peer, server, [["DEL", KEY]]),
        "TRANSACT": lambda: transact(peer, server, [["DEL", KEY], ["DEL", elsewhere(peer)]]),
    }.items():
        old = ticket()
        delete()
        status(store(old), MISMATCH, "a load after " + what)
        ticket()
        status(store(old), MISMATCH, "a load after %s and another ticket" % what)
    first, second = ticket(), ticket()
    peer.batch([("PUT", name, OTHER, b"v"), ("DEL", name, OTHER), ("DESTROY", name + "-other")])
    status(store(first), OK, "a load after changes of other keys")
    status(store(second), MISMATCH, "the second of two loads")
    value(peer.ask("GET", name, KEY, None, {"load": True}), b"loaded", "GET after the load")
