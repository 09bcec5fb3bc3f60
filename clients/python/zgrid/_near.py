"""near: copies of values that were read, kept in the client until the owner of the key says that it has changed, and no
longer than the map allows.

Invalidations stop without notice if an owner hangs, is cut off, or its connection dies. A reply proves that none was lost
before its request, so copies are served only while their owner has answered a recent read. Otherwise one read goes to the
owner, and its reply confirms them all.

SPDX-License-Identifier: MPL-2.0
"""
import threading
from typing import Any, Dict, Optional, Tuple

from . import errors as E
from ._core import Machine
from ._requests import POLLS, READ, Link, Request
from ._wire import slot_of

ROOM = 10000  # Copies; the oldest makes room
BYTES = 64 << 20  # Of their values
STAMPS = 1024
CONFIRM = 1.9  # Seconds for which a reply confirms the copies of its owner
MORE = ("COPY", "EXEC", "RENAME", "RESTORE", "TRANSACT")  # They change more keys than the record names


def _size(reply: Request) -> int:
    return len(reply.value) if isinstance(reply.value, bytes) else 0


class Near:
    def __init__(self) -> None:
        self.copies: Dict[Tuple[str, bytes], Request] = {}
        self.bytes = 0
        self.lock = threading.RLock()  # For changes, which a signal handler may interrupt with its own
        self.machine: Optional[Machine] = None
        self.used = False  # Some map has such copies
        self.changes = 0
        self.stamps = [0] * STAMPS  # By slot: changes of these keys

    def watch(self, machine: Machine) -> None:
        """Its pushes count from here on. After a fork, another thread may have had the lock."""
        self.lock = threading.RLock()
        self.machine = machine
        machine.on_invalidate = self._invalidated
        if self.used:
            self.use()
        self.clear()

    def use(self) -> None:
        self.used = True
        if self.machine:
            self.machine.on_done = self.done

    def stamp(self, key: bytes) -> int:
        """It is larger after each change of the key: a reply that was under way then may be old."""
        return self.changes + self.stamps[slot_of(key) % STAMPS]

    def done(self, request: Request) -> None:
        """A program sees its own writes: a read that was under way together with a write may have found the older
        value, and the push of the server comes later than the reply."""
        op, name, key = (request.record + (None, None))[:3]
        if request.kind == READ:
            if request.stamp >= 0:
                self._keep(name, key, request)
            else:
                self._compare(name, key, request)
        elif request.kind == POLLS:
            pass
        elif request.written:
            for name, key in request.written:
                self.forget(name, key)
        elif op in MORE or (name and key is None):
            self.clear()
        elif name:
            self.forget(name, key)

    def _keep(self, name: str, key: bytes, reply: Request) -> None:
        """Keeps the reply to a GET, unless the key has changed since it was asked, or its server tells nothing."""
        link = reply.link
        if reply.status in (E.OK, E.NOTFOUND) and link and link.tells:
            with self.lock:
                link.confirmed_at = max(link.confirmed_at, reply.sent_at)
                if reply.stamp != self.stamp(key):
                    return
                self._drop((name, key))
                self.copies[name, key] = reply
                self.bytes += _size(reply)
                while self.copies and (len(self.copies) > ROOM or self.bytes > BYTES):
                    self._drop(next(iter(self.copies)))

    def _compare(self, name: str, key: bytes, reply: Request) -> None:
        """Reads do not go back in time: one that makes no copy may find what is newer than the copy."""
        kept = self.copies.get((name, key))
        if kept and (reply.version > kept.version or (reply.status == E.NOTFOUND and kept.status == E.OK)):
            self.forget(name, key)

    def _drop(self, name: Tuple[str, bytes]) -> None:
        reply = self.copies.pop(name, None)
        if reply:
            self.bytes -= _size(reply)

    def find(self, name: str, key: bytes, oldest: float, now: float = 0.0) -> Optional[Request]:
        """A copy that was requested at `oldest` or later, and is still confirmed."""
        kept = self.copies.get((name, key))
        return kept if kept and kept.sent_at >= oldest and kept.link and now - kept.link.confirmed_at <= CONFIRM else None

    def forget(self, name: str, *keys: bytes) -> None:
        if not self.used:
            return
        with self.lock:
            for key in keys:
                self.stamps[slot_of(key) % STAMPS] += 1
                self._drop((name, key))

    def clear(self) -> None:
        with self.lock:
            self.changes += 1
            self.copies.clear()
            self.bytes = 0

    def _invalidated(self, link: Optional[Link], what: Any) -> None:
        """what: a map and keys of it. Partitions, or everything, cost all copies."""
        if what and what[0] is not None and all(isinstance(key, bytes) for key in what[1:]):
            name = what[0].decode() if isinstance(what[0], bytes) else what[0]
            self.forget(name, *what[1:])
        else:
            self.clear()
