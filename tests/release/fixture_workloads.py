"""fixture_workloads: fixtures whose contents depend on timing or on the use of memory. Each `write_` function returns
a record of what the servers have acknowledged, and its `verify_` function compares a later server with that.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import threading

from releases import Closed, Wire
from samples import HOUR, Store
from fixture_servers import PARTITIONS, Servers
from cluster import check, wait, zgp

TAGS = zgp.tag_for_each_partition(PARTITIONS)
WRITERS = 12


def counters_of(writer: int) -> list[bytes]:
    return [TAGS[(writer + step) % PARTITIONS] + b"counter:%d" % writer for step in (0, 3, 5)]


def receipt_of(writer: int, number: int) -> bytes:
    return b"receipt:%d:%d" % (writer, number)


def transact(wire: Wire, writer: int, number: int) -> bool:
    """Increments counters in three partitions, and stores a receipt. Returns true if that was acknowledged."""
    for command in ("MULTI",), *(("INCR", key) for key in counters_of(writer)), ("SET", receipt_of(writer, number), "paid"):
        wire.value(*command)
    return wire.value("EXEC") == [number] * 3 + [b"OK"]


def write_transactions(servers: Servers) -> list[int]:
    """Kills all members while each writer has a transaction in flight. Returns the number that each one has committed."""
    counts = [0] * WRITERS

    def write(writer: int) -> None:
        with contextlib.suppress(OSError, Closed), servers.wire(servers.living[writer % len(servers.nodes)]) as wire:
            while transact(wire, writer, counts[writer] + 1):
                counts[writer] += 1

    threads = [threading.Thread(target=write, args=(writer,), daemon=True) for writer in range(WRITERS)]
    for thread in threads:
        thread.start()
    wait("every writer has committed transactions", lambda: min(counts) >= 20, 120)
    check(all(thread.is_alive() for thread in threads), "a transaction has failed")
    servers.kill_all()
    for thread in threads:
        thread.join()
    return counts


def verify_transactions(store: Store, acknowledged: list[int]) -> None:
    """The transaction that was in flight may have committed, but only as a whole. It must not keep its keys locked."""
    for writer, count in enumerate(acknowledged):
        values = wait("the counters are unlocked", lambda: read_counters(store, writer), 60)
        check(values in ([count] * 3, [count + 1] * 3), f"writer {writer} has committed {count}, but the counters are {values}")
        receipts = store.peer.batch([("GET", "default", receipt_of(writer, number)) for number in range(1, count + 3)])
        found = [number for number, reply in enumerate(receipts, 1) if reply.value == b"paid"]
        check(found == list(range(1, values[0] + 1)), f"writer {writer} has counted to {values[0]}, with the receipts {found}")
        check(transact(store.wire, writer, values[0] + 1), f"writer {writer} cannot continue")


def read_counters(store: Store, writer: int) -> list[int] | None:
    values = store.pipeline([("GET", key) for key in counters_of(writer)])
    return None if any(isinstance(value, str) for value in values) else [int(value or 0) for value in values]


MEMORY_LIMIT = 4 << 20
LOCKS, BATCH, TOKEN, VALUE = 1000, 200, 5, b"v" * 200


def fenced_key(number: int) -> bytes:
    """With one hash tag, the lock table is larger than a chunk of a snapshot."""
    return b"{tag}%d" % number


def put_fenced(store: Store, numbers: range) -> list[zgp.Reply]:
    return store.peer.batch([("PUT", "m", fenced_key(number), VALUE, {"fence": TOKEN}) for number in numbers])


def write_locks_until_full(store: Store) -> int:
    """Takes locks, and stores fenced keys until the server reaches its memory limit. Returns the number of keys."""
    store.ask_all(("TRYLOCK", "m", b"lock %d" % number, None, {"ex": HOUR}) for number in range(LOCKS))
    count = 0
    while True:
        statuses = [reply.status for reply in put_fenced(store, range(count, count + BATCH))]
        check(set(statuses) <= {zgp.OK, zgp.NOMEM}, f"fenced writes have returned {set(statuses)}")
        if zgp.NOMEM in statuses:
            stored = statuses.index(zgp.NOMEM)
            store.peer.batch([("DEL", "m", fenced_key(count + at)) for at in range(stored, BATCH) if statuses[at] == zgp.OK])
            return count + stored
        count += BATCH


def verify_fenced_keys(store: Store, numbers: range) -> None:
    for first in range(0, len(numbers), 2000):
        replies = store.ask_all(("GET", "m", fenced_key(number)) for number in numbers[first:first + 2000])
        check(all(reply.value == VALUE for reply in replies), "a fenced key has another value")
    check(store.ask("SIZE", None, map="m").value == len(numbers), "the map has additional keys")
    replies = store.peer.batch([("GET", "m", fenced_key(number), None, {"fence": TOKEN - 1}) for number in numbers[::10]])
    check(all(reply.status == zgp.FENCED for reply in replies), "a stale token was accepted")
    replies = store.peer.batch([("TRYLOCK", "m", b"lock %d" % number) for number in range(LOCKS)])
    check(all(reply.status == zgp.LOCKED for reply in replies), "a lock was lost")
