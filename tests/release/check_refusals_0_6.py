#!/usr/bin/python3 -B
"""check_refusals_0_6: Redis clients get the same errors from any mixture of current members and those of release 0.6,
which neither send nor read the reason of a refusal. Native clients get the same statuses and texts.

SPDX-License-Identifier: MPL-2.0
"""
import tempfile

from releases import build
from deployment import NAMES, Deployment
from cluster import BUILD, check, main, wait
from wire import Error

OLD = build("0.6")
VALUE_MAX = 100000
TAGS = range(24)  # Enough for every member to be the primary of some
BIG = "x" * (VALUE_MAX * 2 // 3)
CORRUPT_COUNTER = b"HYLL\x01\x00\x00\x00" + b"\x00" * 7 + b"\x80" + b"\x7f\xff" * 3
SETUP = (("SET", "big", BIG), ("SET", "text", "text"), ("SET", "corrupt", CORRUPT_COUNTER),
         ("HSET", "hash", "field", str(2 ** 63 - 1)), ("ZADD", "scores", "inf", "member"))
FAILURES = ((("APPEND", "big", BIG), "ERR string exceeds"), (("PFADD", "text", "a"), "WRONGTYPE Key is not"),
            (("PFADD", "corrupt", "a"), "INVALIDOBJ"), (("PFADD", "hash", "a"), "WRONGTYPE Operation"),
            (("XPENDING", "stream", "missing"), "NOGROUP"), (("HINCRBY", "hash", "field", "1"), "ERR increment"),
            (("ZINCRBY", "scores", "-inf", "member"), "ERR resulting score"))


def send(wire, tag, words):
    return wire.value(words[0], "{%d}%s" % (tag, words[1]), *words[2:])


def create_group(wire, tag):
    return wire.value("XGROUP", "CREATE", "{%d}stream" % tag, "group", "$", "MKSTREAM")


def redis_errors(deployment, node):
    errors = []
    with deployment.redis(node) as wire:
        for tag in TAGS:
            replies = [(send(wire, tag, words), start) for words, start in FAILURES] + [(create_group(wire, tag), "BUSYGROUP")]
            for reply, start in replies:
                check(isinstance(reply, Error) and reply.startswith(start), "%s: %r is not %r" % (node.name, reply, start))
                errors.append(reply)
    return errors


def native_errors(deployment):
    with deployment.peer() as peer:
        return peer.batch([("PUT", "plain", b"%d" % tag, (BIG + BIG).encode()) for tag in TAGS])


def observe(deployment):
    return ([redis_errors(deployment, node) for node in deployment.living],
            [(reply.status, reply.meta["error"]) for reply in native_errors(deployment)])


def has_both_kinds_of_primaries(deployment):
    return {"refusal" in reply.meta for reply in native_errors(deployment)} == {True, False}


def scenario():
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch, \
            Deployment(OLD, scratch, NAMES, {"limits.value_max": str(VALUE_MAX)}) as deployment:
        deployment.launch(OLD, *NAMES)
        with deployment.redis(deployment.living[0]) as wire:
            for tag in TAGS:
                replies = [send(wire, tag, words) for words in SETUP] + [create_group(wire, tag)]
                check(not any(isinstance(reply, Error) for reply in replies), "cannot store the keys: %s" % replies)
        expected = observe(deployment)
        deployment.relaunch(BUILD, NAMES[1], crash=False)
        wait("members of both releases are primaries", lambda: has_both_kinds_of_primaries(deployment), 60)
        check(observe(deployment) == expected, "the errors of a mixed cluster differ from those of release 0.6")


main("errors in a cluster with members of release 0.6", scenario)
