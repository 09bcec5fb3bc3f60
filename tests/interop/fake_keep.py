"""fake_keep: the kept entries of the fake server, written from doc/reference/protocol.md 10.12 and 10.13.

SPDX-License-Identifier: MPL-2.0
"""
import time
from typing import Any

from fake_store import Refused, integer
from zgp import EXISTS, MALFORMED, MISMATCH, NOTFOUND, OK, REPLACED, WRONGTYPE

OPS = ("KEEP", "RENEW", "UNKEEP", "OWN")
TABLE_EDITS = ("UPDATE", "EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT", "PERSIST", "RENAME", "COPY")


class Owners:
    def __init__(self, wrong, store):
        self.wrong, self.store = wrong, store
        self.owners = {}  # The token, the entry and its TTL, by map and key
        self.last = 0
        self.tables = {}  # The entry, the instance, the last step and the rows, by map and key

    def standing(self, name, key, token):
        entry = self.store.find(name, key)
        owner, kept, _ = self.owners.get((name, key), (0, None, 0))
        if entry:
            return OK if entry is kept and owner == token else REPLACED
        return REPLACED if kept and kept.end > time.time() * 1000 else NOTFOUND

    def is_kept(self, name, key):
        entry = self.store.find(name, key)
        return entry is not None and entry is self.owners.get((name, key), (0, None, 0))[1]

    def keep(self, name, key, value, options):
        ttl = options["ex"] * 1000 if "ex" in options else options.get("px", 10000)
        if not isinstance(value, bytes) or not (100 <= ttl <= 3600000 or 106 in self.wrong):
            raise Refused(MALFORMED, "no value, or a wrong TTL")
        token = options.get("owner")
        if token and self.standing(name, key, token) == REPLACED and 108 not in self.wrong:
            raise Refused(REPLACED)
        if options.get("nx") and self.standing(name, key, token) != OK:
            if self.store.find(name, key):
                raise Refused(EXISTS)
            token = None
        if not token:
            token = self.last = self.last + 1
        entry = self.store.put(name, key, value, time.time() * 1000 + ttl)
        self.owners[name, key] = token, entry, ttl
        return OK, token, entry.version, {"ttl": ttl}

    def table(self, name: bytes, key: bytes) -> Any:
        table = self.tables.get((name, key))
        return table if table and table[0] is self.store.find(name, key) else None

    def own(self, name: bytes, key: bytes, words: Any, options: dict[str, Any]) -> Any:
        if not isinstance(words, list) or len(words) % 2 or not options.get("instance") or not options.get("step"):
            raise Refused(MALFORMED, "no rows, instance or step")
        entry, instance, step, rows = self.table(name, key) or (None, 0, 0, {})
        if instance == options["instance"]:
            options = dict(options, owner=self.owners[name, key][0])
            if options["step"] == step:
                return OK, options["owner"], entry.version, None
            if options["step"] < step and 112 not in self.wrong:
                raise Refused(MISMATCH)
        standing = self.standing(name, key, options.get("owner"))
        if standing != OK and not options.get("reset"):
            raise Refused(standing)
        reply = self.keep(name, key, b"", options)
        rows = {**({} if options.get("reset") else rows), **dict(zip(words[::2], words[1::2]))}
        rows = {field: value for field, value in rows.items() if value is not None or 111 in self.wrong}
        self.tables[name, key] = self.store.find(name, key), options["instance"], options["step"], rows
        return reply

    def use_table(self, op: str, name: bytes, key: bytes) -> Any:
        """Answers another client's request for an owned table, or returns None if the store can. Every QUERY is HGETALL."""
        table = self.table(name, key)
        if table and op in TABLE_EDITS and 113 not in self.wrong:
            raise Refused(WRONGTYPE, "an owned table")
        if table and op == "QUERY":
            return OK, [word for row in table[3].items() for word in row], table[0].version, None
        return None

    def execute(self, op, name, key, value, options):
        if op == "OWN":
            return self.own(name, key, value, options)
        if op == "KEEP":
            return self.keep(name, key, value, options)
        if op == "UNKEEP" and value == b"any":
            if not self.is_kept(name, key):
                raise Refused(NOTFOUND)
            del self.store.maps[name][key]
            return OK, None, self.store.version(), None
        standing = self.standing(name, key, integer(value, Refused(MALFORMED, "no token")))
        if standing != OK and not (op == "UNKEEP" and standing == REPLACED and 109 in self.wrong):
            raise Refused(standing)
        _, entry, ttl = self.owners[name, key]
        if op == "UNKEEP":
            del self.owners[name, key]
            self.store.maps[name].pop(key, None)
            return OK, None, self.store.version(), None
        entry.end = time.time() * 1000 + ttl
        entry.version = self.store.version() if 107 in self.wrong else entry.version
        return OK, None, entry.version, None

    def without_kept(self, name, action):
        """Runs the action while the map's kept entries are set aside."""
        entries = self.store.maps.get(name, {})
        kept = {key: entry for (owned, key), (_, entry, _) in self.owners.items() if owned == name and entries.get(key) is entry}
        for key in kept if 110 not in self.wrong else ():
            del entries[key]
        try:
            return action()
        finally:
            entries.update(kept)
