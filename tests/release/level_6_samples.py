"""level_6_samples: the data of level_5_samples.py, and the records whose format changes after level 6: held locks, kept entries
and the consumers of a stream. files-0.6.tar.xz contains these samples, so they must not change.

SPDX-License-Identifier: MPL-2.0
"""
from collections.abc import Callable

from deployment import Wire
import level_5_samples
from level_4_samples import MAP, ask, expect
from cluster import check, wait, zgp

HOUR = 3600
KEPT = b"worker/alive", b"worker/replaced", b"worker/locked"
LOCKS = b"held", b"worker/locked"
ENDPOINT = b"tcp://10.0.0.7:5555"


def fill(peer: zgp.Peer, wire: Wire, zgrid: Callable[..., bytes]) -> None:
    """`zgrid` runs the tool of the release."""
    level_5_samples.fill(peer, wire, zgrid)
    for key in KEPT:
        ask(peer, "PUT", b"owner of " + key, b"%d" % ask(peer, "KEEP", key, ENDPOINT, ex=HOUR).value)
    ask(peer, "PUT", b"worker/replaced", b"ordinary")
    for key in LOCKS:
        ask(peer, "PUT", b"holder of " + key, b"%d" % ask(peer, "TRYLOCK", key, ex=HOUR).value)
    expect(wire, 1, "XGROUP", "CREATECONSUMER", "orders", "billing", "idle")


def expect_status(peer: zgp.Peer, status: int, op: str, key: bytes, token: int | None = None) -> None:
    reply = peer.ask(op, MAP, key, token)
    check(reply.status == status, "%s on %r returned %r instead of status %d" % (op, key, reply, status))


def verify_locks(peer: zgp.Peer) -> None:
    for key in LOCKS:
        token = int(ask(peer, "GET", b"holder of " + key).value)
        expect_status(peer, zgp.LOCKED, "TRYLOCK", key)
        ask(peer, "LEASE", key, token, ex=HOUR)
        ask(peer, "UNLOCK", key, token)
        check(ask(peer, "TRYLOCK", key).value > token, "the lock %r has granted an old token" % key)


def verify_kept_entries(peer: zgp.Peer, is_restored: bool) -> None:
    """Backups omit kept entries, so after a restore their owners put them back."""
    tokens = {key: int(ask(peer, "GET", b"owner of " + key).value) for key in KEPT}
    if not is_restored:
        expect_status(peer, zgp.REPLACED, "RENEW", b"worker/replaced", tokens[b"worker/replaced"])
    check(ask(peer, "GET", b"worker/replaced").value == b"ordinary", "a replaced entry has returned")
    for key in b"worker/alive", b"worker/locked":
        if is_restored:
            expect_status(peer, zgp.NOTFOUND, "GET", key)
            expect_status(peer, zgp.NOTFOUND, "RENEW", key, tokens[key])
            tokens[key] = ask(peer, "KEEP", key, ENDPOINT, ex=HOUR, owner=tokens[key]).value
        check(ask(peer, "GET", key).value == ENDPOINT, "the kept entry %r has changed" % key)
        ask(peer, "RENEW", key, tokens[key])
    ask(peer, "UNKEEP", b"worker/locked", tokens[b"worker/locked"])
    expect_status(peer, zgp.NOTFOUND, "GET", b"worker/locked")
    ask(peer, "KEEP", b"worker/alive", ENDPOINT, px=100, owner=tokens[b"worker/alive"])
    wait("an entry that is not renewed lapses", lambda: peer.ask("GET", MAP, b"worker/alive").status == zgp.NOTFOUND, 30)


def verify_consumers(wire: Wire, pending: dict[bytes, int]) -> None:
    consumers = [dict(zip(row[::2], row[1::2])) for row in wire.value("XINFO", "CONSUMERS", "orders", "billing")]
    check({one[b"name"]: one[b"pending"] for one in consumers} == pending and all(one[b"idle"] >= 0 for one in consumers),
          "the consumers are %r" % consumers)


def verify(peer: zgp.Peer, wire: Wire, has_history: bool = False, is_restored: bool = False) -> None:
    verify_consumers(wire, {b"ann": 2, b"bob": 2, b"idle": 0})
    level_5_samples.verify(peer, wire, has_history)
    verify_consumers(wire, {b"ann": 2, b"bob": 2, b"eve": 2, b"idle": 0})
    verify_locks(peer)
    verify_kept_entries(peer, is_restored)
