"""watches: follows the changes of a key, a prefix or a map with one CHANGES request at a time.

SPDX-License-Identifier: MPL-2.0
"""
import math
from collections import deque
from time import monotonic
from typing import Any, Deque, Dict, List, NamedTuple, Optional, Sequence

from . import _plans as P
from . import errors as E
from ._durations import Duration, time_after
from ._plans import Key
from ._requests import POLL_SLOT, POLLS, Request
from ._runtime import OVERRUN, RETRY_PAUSE, TRANSIENT, Runtime
from .codecs import Codec, decode_entry

WAIT = 5.0  # Seconds that the server holds a request while nothing changes


class Change(NamedTuple):
    """kind is "put", "delete", "expire", "evict" or "collection". value is the new value for "put", the type's name, such
    as "list", for "collection", and otherwise None. ttl is the entry's remaining time in seconds, or None if it does not
    expire."""

    kind: str
    key: str
    value: Any
    version: int
    ttl: Optional[float]

    @property
    def field(self) -> Optional[str]:
        """The field if one row of a followed hash has changed, and otherwise None."""
        return None


class _RowFields(NamedTuple):
    kind: str
    key: str
    value: Any
    version: int
    ttl: Optional[float]
    field: str


class RowChange(_RowFields, Change):  # type: ignore[misc]
    """The Change of one row. Only this subclass has a sixth element, because programs may unpack the five of a Change."""

    __slots__ = ()


def change_of(record: Sequence[Any]) -> Change:
    """Converts a change from a reply, without decoding its value."""
    kind, key, value, version, ttl = record[:5]
    if kind == "collection":
        value = P.text_of(P.bytes_of(value))
    return Change(kind, P.text_of(key), value, version, seconds_left(ttl))


def seconds_left(ttl: int) -> Optional[float]:
    return ttl / 1000 if ttl > 0 else None


class WatchState:
    def __init__(self, runtime: Runtime, name: str, codec: Codec, key: Optional[Key], prefix: Optional[Key],
                 snapshot: bool, cursor: Optional[Key]) -> None:
        if key is not None and prefix is not None:
            raise ValueError("key and prefix cannot be combined")
        if not isinstance(cursor, (str, bytes, type(None))):
            raise TypeError("the cursor must be the str that a watch returned, not %s" % type(cursor).__name__)
        self.runtime, self.name, self.codec = runtime, name, codec
        key = key if prefix is None else prefix
        self.key = None if key is None else P.bytes_of(key)
        self.flags = {flag: True for flag, given in (("prefix", prefix is not None), ("snapshot", snapshot)) if given}
        self.cursor = cursor.decode("ascii", "replace") if isinstance(cursor, bytes) else cursor
        self.in_snapshot = self.opened = self.closed = False
        self.pending: Deque[List[Any]] = deque()  # Changes that the program has not seen yet
        self.final = "", False                    # The cursor and in_snapshot after the last of them
        self.more = False                         # Whether the server knew of further changes in its last reply
        self.reachable = False                    # Whether that reply says that every partition has answered
        self.background = False                   # Whether it serves a table or an observer
        self.confirmed_at = monotonic()           # When the last successful request was sent
        self.request: Optional[Request] = None
        self.options: Dict[str, Any] = {"checkpoints": True}  # They go with every request.
        self.ends: List[int] = []                 # Where commits end in the last reply, with the option `commits`
        self.is_hurried = False                   # Set by `hurry`, and cleared by the table

    async def open(self) -> None:
        if not self.opened:
            await self._fetch(self.key, {**self.flags, "wait": 0}, 0.0)
            self.opened = True

    async def fetch(self, wait: float, timeout: float = 0.0) -> None:
        """Adds the next reply to `pending`. The timeout starts after the wait, and 0 means the client's."""
        await self._fetch(None, {"wait": math.ceil(wait * 1000)}, timeout)

    async def _fetch(self, key: Optional[bytes], options: Dict[str, Any], timeout: float) -> None:
        request = self.request = Request(("CHANGES", self.name, key, self.cursor, {**options, **self.options}), POLL_SLOT, POLLS)
        request.timeout, request.background = timeout, self.background
        self._check_open()  # Only now can `close` and `hurry` find the request.
        if self.is_hurried:
            self.hurry()
        sent_at = monotonic()
        self.receive(await self.runtime.run(([request], P.first)))
        self.confirmed_at = sent_at

    def hurry(self) -> None:
        """Makes `fetch` fail if it is waiting for changes, or about to. The cursor stays valid. Any thread may call it."""
        self.is_hurried = True
        request = self.request
        if request and request.record[4]["wait"] and request.status < 0:
            self.runtime.cancel(request)

    def _check_open(self) -> None:
        if self.closed:
            raise E.Closed("this watch was closed")

    def receive(self, reply: List[Any]) -> None:
        cursor, changes, state = reply[:3]
        self.final = cursor, bool(state.get("snapshot"))
        self.more, self.reachable = bool(state.get("more")), bool(state.get("reachable"))
        self.in_snapshot = self.in_snapshot or self.final[1] or bool(state.get("completes"))
        self.ends = state.get("ends", [])
        self.pending.extend(changes)
        if not changes:
            self.cursor, self.in_snapshot = self.final

    def take(self) -> Change:
        """The cursor moves first, so that the program can continue after a value that cannot be decoded."""
        record = self.pending.popleft()
        mark, checkpoint = record[5], record[6] if len(record) > 6 else None
        self.cursor, self.in_snapshot = (checkpoint or self.cursor + mark, self.in_snapshot) if self.pending else self.final
        kind, key, value, version, ttl = change_of(record)
        if kind != "collection":
            value = decode_entry(self.codec, key, value) if kind == "put" else None
        return Change(kind, key, value, version, ttl)

    def take_all(self) -> List[List[Any]]:
        """Returns the changes of the last reply as the server has sent them."""
        records, self.pending = list(self.pending), deque()
        self.cursor, self.in_snapshot = self.final
        return records

    async def poll(self, timeout: Optional[Duration]) -> Optional[Change]:
        end = time_after(timeout)
        await self.open()
        was_in_snapshot = self.in_snapshot
        while not self.pending:
            left = max(0.0, end - monotonic())
            wait = min(left, WAIT)
            try:
                await self.fetch(wait, min(self.runtime.timeout, left - wait + OVERRUN))
            except TRANSIENT:
                self._check_open()
                await self.runtime.sleep(min(RETRY_PAUSE, end - monotonic()))
            if not self.pending and (monotonic() >= end or was_in_snapshot != self.in_snapshot):
                return None
        self._check_open()
        return self.take()

    async def next(self) -> Optional[Change]:
        """Waits for the next change. Returns None once the watch is closed."""
        while not self.closed:
            try:
                change = await self.poll(None)
            except E.Closed:
                if not self.closed:
                    raise
            else:
                if change:
                    return change
        return None

    def close(self) -> None:
        was_open, self.closed = self.opened and not self.closed, True
        if self.request:
            self.runtime.cancel(self.request)
        if was_open:  # Otherwise the server would report it as hung.
            self.runtime.post(Request(("CHANGES", self.name, None, self.cursor, {"release": True}), POLL_SLOT, POLLS))

    def __del__(self) -> None:
        """A program may leave its loop without closing the watch. `opened` is missing if the constructor has raised."""
        if getattr(self, "opened", False) and not self.closed:
            self.close()
