"""level_4_samples: data that needs format level 4: a consumer group, delayed jobs, attempt counts, a dead letter, a sorted
set with stale index items, and patched strings. files-0.4.tar.xz contains these samples, so they must not change.

`peer` is a native connection, and `wire` a Redis connection to the same cluster.

SPDX-License-Identifier: MPL-2.0
"""
from cluster import check, zgp

MAP = "default"
FIFTY_YEARS_MS = 50 * 365 * 86400000
TEXT = b"0123456789" * 2000


def ask(peer, op, key, value=None, **options):
    reply = peer.ask(op, MAP, key, value, options)
    check(reply.status == zgp.OK, "%s on %r: %r" % (op, key, reply))
    return reply


def expect(wire, wanted, *command):
    found = wire.value(*command)
    check(found == wanted, "%.80r returned %.200r instead of %.200r" % (command, found, wanted))


def read_group(wire, consumer, start, numbers):
    expect(wire, [[b"orders", [[b"%d-0" % number, [b"n", b"%d" % number]] for number in numbers]]],
           "XREADGROUP", "GROUP", "billing", consumer, "COUNT", 3, "STREAMS", "orders", start)


def fill(peer, wire):
    for number in range(1, 9):
        expect(wire, b"%d-0" % number, "XADD", "orders", number, "n", number)
    expect(wire, b"OK", "XGROUP", "CREATE", "orders", "billing", 0)
    read_group(wire, "ann", ">", (1, 2, 3))
    read_group(wire, "bob", ">", (4, 5, 6))
    expect(wire, 2, "XACK", "orders", "billing", "2-0", "4-0")

    ask(peer, "UPDATE", b"mail", ["RPUSH", "poison", "retried"], queue=True)
    for attempts in 1, 5:
        ask(peer, "ACK", b"mail", ask(peer, "TAKE", b"mail", attempts=attempts).value[0], release=True)
    for job, delay in ("due", 1), ("not due", FIFTY_YEARS_MS):
        ask(peer, "UPDATE", b"mail", ["RPUSH", job], queue=True, delay=delay)

    ask(peer, "UPDATE", b"trimmed", ["ZADD", *(str(number // 2) for number in range(60000))])
    expect(wire, 15000, "ZREMRANGEBYRANK", "trimmed", 0, 14999)
    expect(wire, b"OK", "SET", "patched", TEXT)
    expect(wire, 0, "SETBIT", "patched", 7, 1)
    expect(wire, 1, "PFADD", "visitors", "ann", "bob", "eve")


def verify(peer, wire, keeps_attempts=True):
    """This consumes the jobs and the stream, so it works only once on each copy of the samples."""
    read_group(wire, "ann", 0, (1, 3))
    read_group(wire, "bob", 0, (5, 6))
    read_group(wire, "eve", ">", (7, 8))

    counts = ask(peer, "JOBS", b"mail").value
    check([counts[name] for name in ("ready", "leased", "delayed", "dead")] == [2, 0, 1, 1], "the queue has %r" % counts)
    taken = [ask(peer, "TAKE", b"mail") for _ in range(2)]
    jobs = [(job.value[1], job.meta.get("attempts", 1)) for job in taken]
    check(jobs == [(b"retried", 2 if keeps_attempts else 1), (b"due", 1)], "the jobs and their attempts are %r" % jobs)
    check(peer.ask("TAKE", MAP, b"mail").status == zgp.NOTFOUND, "a delayed job was delivered early")

    expect(wire, 15000, "ZCARD", "trimmed")
    expect(wire, None, "ZRANK", "trimmed", 5)
    expect(wire, 5, "ZRANK", "trimmed", 15005)
    expect(wire, b"1" + TEXT[1:], "GET", "patched")
    expect(wire, 3, "PFCOUNT", "visitors")
