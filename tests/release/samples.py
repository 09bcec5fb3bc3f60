"""samples: data of every kind, which must survive upgrades, restores and dumps. The fixtures contain these samples, so an
existing `fill` must not change. Add a new sample instead.

Fixtures are opened many years after they were written, so no check may depend on a lease or on a short TTL.

SPDX-License-Identifier: MPL-2.0
"""
import dataclasses
import enum
import json
import struct
from collections.abc import Callable, Iterable
from typing import Any

from releases import Wire, plain, request
import sample_collections
from cluster import check, wait, zgp

MAP = "default"
HOUR = 3600
FIFTY_YEARS_MS = 50 * 365 * 86400000
TEXT = b"0123456789" * 2000


class Source(enum.Enum):
    """How the samples have reached the server."""

    DIRECTORY = enum.auto()
    BACKUP = enum.auto()
    MAP_BACKUP = enum.auto()
    DUMP = enum.auto()


@dataclasses.dataclass
class Store:
    """A native and a Redis connection to one cluster, and a function that runs the `zgrid` tool against it."""

    peer: zgp.Peer
    wire: Wire
    zgrid: Callable[..., bytes]
    source: Source = Source.DIRECTORY
    is_recent: bool = False  # The leases of jobs cannot have ended yet

    def ask(self, op: str, key: bytes | None, value: Any = None, map: str = MAP, **options: Any) -> zgp.Reply:
        reply = self.peer.ask(op, map, key, value, options)
        check(reply.status == zgp.OK, f"{op} on {key!r}: {reply!r}")
        return reply

    def ask_all(self, requests: Iterable[tuple]) -> list[zgp.Reply]:
        replies = self.peer.batch(list(requests))
        failed = [reply for reply in replies if reply.status != zgp.OK]
        check(not failed, f"{len(failed)} requests have failed: {failed[:3]}")
        return replies

    def expect_status(self, status: int, op: str, key: bytes, value: Any = None, map: str = MAP, **options: Any) -> None:
        reply = self.peer.ask(op, map, key, value, options)
        check(reply.status == status, f"{op} on {key!r} returned {reply!r} instead of {zgp.STATUSES[status]}")

    def expect(self, wanted: Any, *command: Any) -> None:
        found = self.wire.value(*command)
        check(found == wanted, f"{command!r:.80} returned {found!r:.200} instead of {wanted!r:.200}")

    def pipeline(self, commands: list[tuple]) -> list[Any]:
        replies = []
        for first in range(0, len(commands), 500):
            batch = commands[first:first + 500]
            self.wire.send(b"".join(request(*command) for command in batch))
            replies += [plain(self.wire.reply()) for _ in batch]
        return replies


def is_long_ttl(milliseconds: int) -> bool:
    return 0 < milliseconds <= FIFTY_YEARS_MS + 60000  # A dump may round it up


class Strings:
    """Keys and values that need quotes or Base64 in a dump."""

    MAP = "strings"
    VALUES = {b"k%d" % number: b"value %d" % number for number in range(100)} | {
        b"empty": b"", b"binary": bytes(range(256)), b"\xff\x00 binary key": b"v", b"quoted, \"key\"": b"a,\"b\"\r\nc\td\\",
        b"formula": b"=1+1", b"spaces": b" 007 ", "clé".encode(): "größe 雪".encode(), b"large": TEXT, b"timed": b"v"}

    def fill(self, store: Store) -> None:
        store.ask_all(("PUT", self.MAP, key, b"overwritten") for key in (b"k1", b"deleted"))
        store.ask_all(("PUT", self.MAP, key, value, {"px": FIFTY_YEARS_MS} if key == b"timed" else None)
                      for key, value in self.VALUES.items())
        store.ask("DEL", b"deleted", map=self.MAP)

    def verify(self, store: Store) -> None:
        for key, reply in zip(self.VALUES, store.ask_all(("GET", self.MAP, key) for key in self.VALUES)):
            check(reply.value == self.VALUES[key], f"{key!r} has the value {reply.value!r:.200}")
        for key, reply in zip(self.VALUES, store.ask_all(("TTL", self.MAP, key) for key in self.VALUES)):
            check(is_long_ttl(reply.value) if key == b"timed" else reply.value == -1, f"{key!r} has the TTL {reply.value}")
        store.expect_status(zgp.NOTFOUND, "GET", b"deleted", map=self.MAP)


class Text(Strings):
    """Strings that a tab-separated file can hold."""

    MAP = "text"
    VALUES = {b"k%d" % number: b"value %d" % number for number in range(100)} | {"clé".encode(): "größe, 雪".encode()}


class ApMap:
    def fill(self, store: Store) -> None:
        store.zgrid("map", "create", "sessions", "--mode", "ap")
        wait("the map is an AP map", lambda: store.peer.ask("INCR", "sessions", b"0").status == zgp.NOT_IN_AP_MODE, 20)
        store.ask_all(("PUT", "sessions", b"%d" % number, b"user %d" % number) for number in range(20))

    def verify(self, store: Store) -> None:
        def has_all() -> bool:
            replies = store.peer.batch([("GET", "sessions", b"%d" % number) for number in range(20)])
            return [reply.value for reply in replies] == [b"user %d" % number for number in range(20)]
        wait("the AP map has its entries", has_all, 20)
        store.expect_status(zgp.NOT_IN_AP_MODE, "INCR", b"counter", map="sessions")


class Hashes:
    """Redis hashes in two databases. Release 0.2 stored each one as a string with a prefix. There are enough of them for a
    test to interrupt their conversion."""

    PREFIX = b"\xffhash\x00\x01\n"
    LOOKALIKE = PREFIX + struct.pack("<II", 1, 1) + b"nv"  # A string with exactly the bytes of such a hash
    NEAR_MISS = LOOKALIKE + b"!"
    KEYS = [b"user:%d" % number for number in range(3000)]
    OTHER_KEYS = KEYS[:10]  # In database 1, which a dump of the default map lacks

    @staticmethod
    def fields(number: int) -> list[bytes]:
        more = [b"\x00\xff", b"", b"text", TEXT * 3] if number == 1 else []
        return [b"n", b"%d" % number, b"name", b"ann", *more]

    def databases(self, store: Store) -> list[tuple[int, list[bytes]]]:
        """Ends with database 0, so that it stays selected."""
        return [(1, self.OTHER_KEYS)] * (store.source in (Source.DIRECTORY, Source.BACKUP)) + [(0, self.KEYS)]

    def fill(self, store: Store) -> None:
        for database, keys in self.databases(store):
            store.expect(b"OK", "SELECT", database)
            replies = store.pipeline([("HSET", key, *self.fields(number)) for number, key in enumerate(keys)]
                                     + [("PEXPIRE", key, FIFTY_YEARS_MS) for key in keys[::3]])
            check(set(replies) <= {1, 2, 4}, f"the hashes cannot be stored: {set(replies)}")
        store.ask("PUT", b"not a hash", self.NEAR_MISS)

    def verify(self, store: Store) -> None:
        for database, keys in self.databases(store):
            store.expect(b"OK", "SELECT", database)
            replies = iter(store.pipeline([(command, key) for key in keys for command in ("HGETALL", "PTTL")]))
            for number, (key, fields, ttl) in enumerate(zip(keys, replies, replies)):
                wanted = self.fields(number)
                check(dict(zip(fields[::2], fields[1::2])) == dict(zip(wanted[::2], wanted[1::2])), f"{key!r} is {fields!r:.200}")
                check(ttl == -1 if number % 3 else is_long_ttl(ttl), f"{key!r} has the TTL {ttl}")
            store.expect(b"hash", "TYPE", keys[0])
        store.expect(self.NEAR_MISS, "GET", "not a hash")

    def count_strings(self, peer: zgp.Peer, step: int = 1) -> int:
        """Returns how many of the hashes are still stored as strings."""
        return sum(reply.status == zgp.OK for reply in peer.batch([("GET", MAP, key) for key in self.KEYS[::step]]))

    def verify_converted(self, store: Store) -> None:
        left = self.count_strings(store.peer)
        check(not left, f"{left} hashes are still strings")
        self.verify(store)
        store.expect(b"OK", "SET", "lookalike", self.LOOKALIKE)
        self.verify_lookalike(store)

    def verify_lookalike(self, store: Store) -> None:
        store.expect(b"string", "TYPE", "lookalike")
        store.expect(self.LOOKALIKE, "GET", "lookalike")


class Collections:
    """The collections of sample_collections.py, and a leased job."""

    MAP = sample_collections.MAP

    def fill(self, store: Store) -> None:
        if store.source == Source.DUMP:  # A dump has no leases
            sample_collections.fill(store.peer, 1)
            sample_collections.verify(store.peer)
        else:
            store.ask("PUT", b"receipt", sample_collections.fill(store.peer, HOUR * 1000))

    def verify(self, store: Store) -> None:
        if store.source != Source.DUMP:
            is_leased = store.ask("QUERY", b"queue", ["LLEN"], self.MAP).value == 0
            reply = store.peer.ask("ACK", self.MAP, b"queue", store.ask("GET", b"receipt").value, {"px": 1})
            check(not store.is_recent or (is_leased and reply.status == zgp.OK), f"the job's lease was lost: {reply!r}")
        sample_collections.verify(store.peer)


class Cursor:
    """A watch cursor that a client has saved, and the changes after it."""

    MAP, OPTIONS, FORM = "watched", {}, "w1"
    CHANGES = {b"k%d" % number: b"%d" % number for number in range(20)}

    def fill(self, store: Store) -> None:
        store.ask("PUT", b"before", b"v", self.MAP)
        cursor = store.ask("CHANGES", None, map=self.MAP, **self.OPTIONS).value[0]
        store.ask("PUT", b"cursor of " + self.MAP.encode(), cursor)
        store.ask_all(("PUT", self.MAP, key, value) for key, value in self.CHANGES.items())

    def verify(self, store: Store) -> None:
        if store.source != Source.DIRECTORY:  # A restore starts new histories
            return
        cursor, changes = store.ask("GET", b"cursor of " + self.MAP.encode()).value, []
        check(cursor.startswith(self.FORM.encode()), f"the cursor is {cursor!r}")
        while True:
            cursor, more, state = store.ask("CHANGES", None, cursor, self.MAP, **self.OPTIONS).value
            changes += [(change[1], change[2]) for change in more]
            if not more and not state["more"]:
                break
        check(sorted(changes) == sorted(self.CHANGES.items()), f"the saved cursor leads to {changes!r:.300}")


class CommitCursor(Cursor):
    MAP, OPTIONS, FORM = "committed", {"commits": True}, "w2"


class ConsumerGroup:
    def read(self, store: Store, consumer: str, start: int | str, numbers: Iterable[int]) -> None:
        store.expect([[b"orders", [[b"%d-0" % number, [b"n", b"%d" % number]] for number in numbers]]],
                     "XREADGROUP", "GROUP", "billing", consumer, "COUNT", 3, "STREAMS", "orders", start)

    @staticmethod
    def pending(store: Store) -> dict[bytes, int]:
        consumers = [dict(zip(row[::2], row[1::2])) for row in store.wire.value("XINFO", "CONSUMERS", "orders", "billing")]
        check(all(one[b"idle"] >= 0 for one in consumers), f"the consumers are {consumers}")
        return {one[b"name"]: one[b"pending"] for one in consumers}

    def fill(self, store: Store) -> None:
        for number in range(1, 9):
            store.expect(b"%d-0" % number, "XADD", "orders", number, "n", number)
        store.expect(b"OK", "XGROUP", "CREATE", "orders", "billing", 0)
        self.read(store, "ann", ">", (1, 2, 3))
        self.read(store, "bob", ">", (4, 5, 6))
        store.expect(2, "XACK", "orders", "billing", "2-0", "4-0")

    def verify(self, store: Store) -> None:
        before = self.pending(store)
        check(before | {b"idle": 0} == {b"ann": 2, b"bob": 2, b"idle": 0}, f"the consumers have {before} pending entries")
        self.read(store, "ann", 0, (1, 3))
        self.read(store, "bob", 0, (5, 6))
        self.read(store, "eve", ">", (7, 8))
        check(self.pending(store) == before | {b"eve": 2}, "the new consumer's entries are not pending")


class IdleConsumer:
    """A member of the ConsumerGroup that has never read."""

    def fill(self, store: Store) -> None:
        store.expect(1, "XGROUP", "CREATECONSUMER", "orders", "billing", "idle")

    def verify(self, store: Store) -> None:
        check(ConsumerGroup.pending(store).get(b"idle") == 0, "the idle consumer is missing")


class DelayedJobs:
    """A queue with delayed jobs, a retried job and a dead letter."""

    def fill(self, store: Store) -> None:
        store.ask("UPDATE", b"mail", ["RPUSH", "poison", "retried"], queue=True)
        for attempts in 1, 5:
            store.ask("ACK", b"mail", store.ask("TAKE", b"mail", attempts=attempts).value[0], release=True)
        for job, delay in ("due", 1), ("not due", FIFTY_YEARS_MS):
            store.ask("UPDATE", b"mail", ["RPUSH", job], queue=True, delay=delay)

    def verify(self, store: Store) -> None:
        counts = store.ask("JOBS", b"mail").value
        check([counts[name] for name in ("ready", "leased", "delayed", "dead")] == [2, 0, 1, 1], f"the queue has {counts}")
        taken = [store.ask("TAKE", b"mail") for _ in range(2)]
        jobs = [(job.value[1], job.meta.get("attempts", 1)) for job in taken]
        attempts = 1 if store.source == Source.MAP_BACKUP else 2  # Restoring one map resets them (ADR 74)
        check(jobs == [(b"retried", attempts), (b"due", 1)], f"the jobs and their attempts are {jobs}")
        store.expect_status(zgp.NOTFOUND, "TAKE", b"mail")


class TrimmedSortedSet:
    """Its index has stale items. It takes 300 KB in an archive."""

    def fill(self, store: Store) -> None:
        store.ask("UPDATE", b"trimmed", ["ZADD", *(str(number // 2) for number in range(60000))])
        store.expect(15000, "ZREMRANGEBYRANK", "trimmed", 0, 14999)

    def verify(self, store: Store) -> None:
        store.expect(15000, "ZCARD", "trimmed")
        store.expect(None, "ZRANK", "trimmed", 5)
        store.expect(5, "ZRANK", "trimmed", 15005)


class PatchedStrings:
    def fill(self, store: Store) -> None:
        store.expect(b"OK", "SET", "patched", TEXT)
        store.expect(0, "SETBIT", "patched", 7, 1)
        store.expect(1, "PFADD", "visitors", "ann", "bob", "eve")

    def verify(self, store: Store) -> None:
        store.expect(b"1" + TEXT[1:], "GET", "patched")
        store.expect(3, "PFCOUNT", "visitors")


class DeadLetters:
    LETTERS = [[b"invoice 1", "no such customer"], [b"invoice 2", "the printer is on fire"]]

    def fill(self, store: Store) -> None:
        for job, reason in self.LETTERS:
            store.ask("UPDATE", b"invoices", ["RPUSH", job], queue=True)
            store.ask("ACK", b"invoices", [store.ask("TAKE", b"invoices", attempts=1).value[0], reason], release=True)

    def verify(self, store: Store) -> None:
        letters = store.ask("JOBS", b"invoices", 0).value["dead_letters"]
        check(letters == self.LETTERS, f"the dead letters are {letters}")


class Fences:
    """Fences on a present and a deleted key."""

    def fill(self, store: Store) -> None:
        token = store.ask("TRYLOCK", b"guard", ex=60).value
        store.ask("PUT", b"fenced", b"v", fence=token)
        store.ask("DEL", b"fenced", fence=token)
        store.ask("UNLOCK", b"guard", token)
        store.ask("PUT", b"kept fence", b"%d" % token, fence=token)

    def verify(self, store: Store) -> None:
        token = int(store.ask("GET", b"kept fence").value)
        store.expect_status(zgp.FENCED, "PUT", b"kept fence", b"stale", fence=token - 1)
        check(store.ask("TRYLOCK", b"guard", ex=60).value > token, "a token was granted again")


class EditedString:
    """A watched string that was edited in place."""

    def fill(self, store: Store) -> None:
        store.ask("PUT", b"edited", TEXT)
        store.ask("PUT", b"cursor", store.ask("CHANGES", b"edited").value[0])
        store.expect(len(TEXT) + 1, "APPEND", "edited", "!")

    def verify(self, store: Store) -> None:
        store.expect(TEXT + b"!", "GET", "edited")
        if store.source == Source.DIRECTORY:
            changes = store.ask("CHANGES", b"edited", store.ask("GET", b"cursor").value).value[1]
            check(len(changes) == 1 and TEXT + b"!" in changes[0], f"the saved cursor leads to {changes!r:.200}")


class ProtectedMap:
    def fill(self, store: Store) -> None:
        store.zgrid("map", "set", "ledger", "protected", "yes")

    def verify(self, store: Store) -> None:
        protected = [one["name"] for one in store.peer.ask("CLUSTER").value["maps"] if one.get("protected")]
        check("ledger" in protected, f"the protected maps are {protected}")


class Locks:
    """A held lock gets a new lease when it is loaded."""

    KEYS = b"held", b"worker/locked"

    def fill(self, store: Store) -> None:
        for key in self.KEYS:
            store.ask("PUT", b"holder of " + key, b"%d" % store.ask("TRYLOCK", key, ex=HOUR).value)

    def verify(self, store: Store) -> None:
        for key in self.KEYS:
            token = int(store.ask("GET", b"holder of " + key).value)
            store.expect_status(zgp.LOCKED, "TRYLOCK", key)
            store.ask("LEASE", key, token, ex=HOUR)
            store.ask("UNLOCK", key, token)
            check(store.ask("TRYLOCK", key).value > token, f"the lock {key!r} has granted an old token")


class Holders:
    """A lock that names its holder. Backups omit that."""

    def fill(self, store: Store) -> None:
        store.ask("TRYLOCK", b"named", map="holders", ex=HOUR)

    def verify(self, store: Store) -> None:
        locks = json.loads(store.zgrid("--json", "--map", "holders", "locks"))["rows"]
        address = "127.0." if store.source == Source.DIRECTORY else ""
        check(len(locks) == 1 and locks[0]["address"].startswith(address), f"the locks are {locks}")


class KeptEntries:
    """Backups omit kept entries, so after a restore their owners put them back."""

    KEYS = b"worker/alive", b"worker/replaced", b"worker/locked"
    ENDPOINT = b"tcp://10.0.0.7:5555"

    def fill(self, store: Store) -> None:
        for key in self.KEYS:
            store.ask("PUT", b"owner of " + key, b"%d" % store.ask("KEEP", key, self.ENDPOINT, ex=HOUR).value)
        store.ask("PUT", b"worker/replaced", b"ordinary")

    def verify(self, store: Store) -> None:
        is_restored = store.source != Source.DIRECTORY
        tokens = {key: int(store.ask("GET", b"owner of " + key).value) for key in self.KEYS}
        if not is_restored:
            store.expect_status(zgp.REPLACED, "RENEW", b"worker/replaced", tokens[b"worker/replaced"])
        check(store.ask("GET", b"worker/replaced").value == b"ordinary", "a replaced entry has returned")
        for key in b"worker/alive", b"worker/locked":
            if is_restored:
                store.expect_status(zgp.NOTFOUND, "GET", key)
                store.expect_status(zgp.NOTFOUND, "RENEW", key, tokens[key])
                tokens[key] = store.ask("KEEP", key, self.ENDPOINT, ex=HOUR, owner=tokens[key]).value
            check(store.ask("GET", key).value == self.ENDPOINT, f"the kept entry {key!r} has changed")
            store.ask("RENEW", key, tokens[key])
        store.ask("UNKEEP", b"worker/locked", tokens[b"worker/locked"])
        store.expect_status(zgp.NOTFOUND, "GET", b"worker/locked")
        store.ask("KEEP", b"worker/alive", self.ENDPOINT, px=100, owner=tokens[b"worker/alive"])
        wait("an abandoned entry lapses", lambda: store.peer.ask("GET", MAP, b"worker/alive").status == zgp.NOTFOUND, 30)


#  Fixtures list their samples by these names.
SAMPLES = {kind.__name__: kind() for kind in (
    Strings, Text, ApMap, Hashes, Collections, Cursor, CommitCursor, ConsumerGroup, IdleConsumer, DelayedJobs, TrimmedSortedSet,
    PatchedStrings, DeadLetters, Fences, EditedString, ProtectedMap, Locks, Holders, KeptEntries)}


def fill(store: Store, names: Iterable[str]) -> None:
    for name in names:
        SAMPLES[name].fill(store)


def verify(store: Store, names: Iterable[str]) -> None:
    """This consumes jobs and releases locks, so it works only once on each copy of the samples."""
    for name in names:
        SAMPLES[name].verify(store)
