#!/usr/bin/python3 -B
"""check_redis_caches: clients that keep what they have read are told of changes, which others make at any member.

SPDX-License-Identifier: MPL-2.0
"""
import time

import servers
from servers import Grid, check, wait
from wire import Error, Wire, plain


def told(reader):
    """The keys of the next push; None: all."""
    kind, parts = reader.reply()
    check(kind == b">" and parts[0] == (b"$", b"invalidate"), "not a push: %r %r" % (kind, parts))
    return [key for _, key in parts[1][1]] if parts[1][0] == b"*" else None


def begin(address, *words):
    reader = Wire(address)
    reader.ask("HELLO", "3")
    check(reader.ask("CLIENT", "TRACKING", "ON", *words) == (b"+", b"OK"), "CLIENT TRACKING")
    return reader


def is_kept(reader, *words):
    """Reads a key, or sends a command; in the first seconds its key is told at once as changed."""
    reader.ask(*words if words[1:] else ("GET", *words))
    reader.send(b"PING\r\n")
    kind, _ = reader.reply()
    if kind == b"+":
        return True
    check(reader.reply()[0] == b"+", "no answer to PING")
    return False


def changes(addresses):
    """This must come last, because each storage actor reports FLUSHALL, and a later client could get such a report."""
    reader, all_keys = begin(addresses[0]), begin(addresses[-1], "BCAST", "PREFIX", "user:")
    wait("keys that are kept", lambda: is_kept(reader, "user:1"), 20)
    for number, address in enumerate(addresses):
        with Wire(address) as writer:
            check(is_kept(reader, "user:1"), "a key is not kept")
            start = time.monotonic()
            writer.ask("SET", "user:1", number)
            check(told(reader) == [b"user:1"], "another key is told")
            servers.say("told after %.1f ms" % ((time.monotonic() - start) * 1000))
            check(told(all_keys) == [b"user:1"], "another key is told with BCAST")
            writer.ask("SET", "other", number)
    with Wire(addresses[0]) as writer:
        check(is_kept(reader, "user:1"), "a key is not kept")
        writer.ask("FLUSHALL")
        check(told(reader) is None, "FLUSHALL is not told")
    reader.close()
    all_keys.close()


def scripts(addresses):
    """What locks do that wait for an invalidation: a script writes a key and reads it."""
    with begin(addresses[0], "OPTOUT", "NOLOOP") as holder, Wire(addresses[-1]) as other:
        wait("keys that are kept", lambda: is_kept(holder, "any"), 20)
        if isinstance(holder.value("EVAL", "return 1", 0), Error):
            return  # Built without Lua
        other.ask("SET", "held", "other")
        acquire = "redis.call('SET', KEYS[1], 'me', 'NX') return redis.call('GET', KEYS[1])"
        for key in "held", "free":
            #  The event of a write may come before its reply, and is told then
            wait("a key of a script that is kept", lambda key=key: other.ask("DEL", "free") and is_kept(
                holder, "EVAL", acquire, 1, key), 20)
            other.ask("DEL", key)
            check(told(holder) == [key.encode()], "another key is told")


def notifications(addresses):
    """Tracking changes neither the setting nor what subscribers receive, on any member."""
    with Wire(addresses[0]) as operator, Wire(addresses[-1]) as subscriber:
        operator.ask("CONFIG", "SET", "notify-keyspace-events", "Ex")
        subscriber.ask("PSUBSCRIBE", "__keyevent@0__:*")
        subscriber.ask("PSUBSCRIBE", "zgrid.t*")
        with begin(addresses[-1]) as reader:
            wait("keys that are kept", lambda: is_kept(reader, "cart"), 20)
            operator.ask("SET", "cart", 1, "PX", 200)
            check(told(reader) == [b"cart"], "the change was not reported")
            message = plain(subscriber.reply())
            check(message[2:] == [b"__keyevent@0__:expired", b"cart"], "an unwanted message: %r" % message)
        check(operator.value("CONFIG", "GET", "notify-keyspace-events")[1] == b"xE", "tracking has changed the setting")
        operator.ask("CONFIG", "SET", "notify-keyspace-events", "")


def scenario():
    with servers.one_node() as grid:
        grid.up()
        scripts([grid.address])
        changes([grid.address])
    with Grid(copies=2) as grid:
        grid.up(3)
        grid.wait_safe(3)
        notifications([grid.addresses[name] for name in sorted(grid.addresses)])
        scripts([grid.addresses[name] for name in sorted(grid.addresses)])
        changes([grid.addresses[name] for name in sorted(grid.addresses)])
    return "told at every member"


if __name__ == "__main__":
    servers.cluster.main("redis caches", scenario)
