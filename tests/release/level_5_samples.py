"""level_5_samples: the data of level_4_samples.py, and data that needs format level 5: dead letters with reasons, fences on
a present and a deleted key, a watched string that was edited in place, and a protected map. files-0.5.tar.xz contains these
samples, so they must not change.

SPDX-License-Identifier: MPL-2.0
"""
import level_4_samples
from level_4_samples import MAP, TEXT, ask, expect
from cluster import check, zgp

PROTECTED_MAP = "ledger"
LETTERS = [[b"invoice 1", "no such customer"], [b"invoice 2", "the printer is on fire"]]


def fill(peer, wire, zgrid):
    """`zgrid` runs the tool of the release."""
    level_4_samples.fill(peer, wire)
    for job, reason in LETTERS:
        ask(peer, "UPDATE", b"invoices", ["RPUSH", job], queue=True)
        ask(peer, "ACK", b"invoices", [ask(peer, "TAKE", b"invoices", attempts=1).value[0], reason], release=True)

    token = ask(peer, "TRYLOCK", b"guard", ex=60).value
    ask(peer, "PUT", b"fenced", b"v", fence=token)
    ask(peer, "DEL", b"fenced", fence=token)
    ask(peer, "UNLOCK", b"guard", token)
    ask(peer, "PUT", b"kept fence", b"%d" % token, fence=token)

    ask(peer, "PUT", b"edited", TEXT)
    ask(peer, "PUT", b"cursor", ask(peer, "CHANGES", b"edited").value[0])
    expect(wire, len(TEXT) + 1, "APPEND", "edited", "!")

    zgrid("map", "set", PROTECTED_MAP, "protected", "yes")


def verify(peer, wire, has_history=False):
    """A restore starts new histories, so the saved cursor works only in the original cluster."""
    level_4_samples.verify(peer, wire)
    letters = ask(peer, "JOBS", b"invoices", 0).value["dead_letters"]
    check(letters == LETTERS, "the dead letters are %r" % letters)

    token = int(ask(peer, "GET", b"kept fence").value)
    stale = peer.ask("PUT", MAP, b"kept fence", b"stale", {"fence": token - 1})
    check(stale.status == zgp.FENCED, "an older token was accepted: %r" % (stale,))
    check(ask(peer, "TRYLOCK", b"guard", ex=60).value > token, "a token was granted again")

    expect(wire, TEXT + b"!", "GET", "edited")
    if has_history:
        changes = ask(peer, "CHANGES", b"edited", ask(peer, "GET", b"cursor").value).value[1]
        check(len(changes) == 1 and TEXT + b"!" in changes[0], "the saved cursor leads to %.200r" % changes)

    protected = [one["name"] for one in peer.ask("CLUSTER").value["maps"] if one.get("protected")]
    check(PROTECTED_MAP in protected, "the protected maps are %r" % protected)
