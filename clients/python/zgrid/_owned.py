"""owned: hashes that live as long as their owner renews them, and that only it can change.

SPDX-License-Identifier: MPL-2.0
"""
import threading
import weakref
from itertools import chain, islice
from time import monotonic
from typing import Any, Dict, ItemsView, Iterable, Iterator, KeysView, Mapping, Optional, Tuple, Union, ValuesView

from . import _plans as P
from . import errors as E
from ._background import ErrorCallback
from ._bulk import Pacer
from ._durations import Duration
from ._failures import OBSTACLE_PAUSE
from ._keeper import UP, Keeper, KeeperBase
from ._outbox import COMMIT_BYTES, COMMIT_ROWS, Batch, Outbox, size_of
from ._requests import NEVER
from ._runtime import Runtime, StateCallback
from ._scheduler import Flight
from .codecs import Codec, decode, encode

Pairs = Union[Mapping[Any, Any], Iterable[Tuple[P.Key, Any]]]
LOCK_PAUSE = 0.002  # Seconds after which the timer tries the lock again
ROW_OVERHEAD = 4    # Bytes that the encoding of a request adds to a small row


def pairs_of(rows: Any, named: Mapping[str, Any] = {}) -> Iterable[Tuple[P.Key, Any]]:
    """Accepts what dict.update does."""
    if isinstance(rows, Mapping):
        rows = rows.items()
    elif hasattr(rows, "keys"):
        rows = zip(rows.keys(), map(rows.__getitem__, rows.keys()))
    return chain(rows, named.items())


def _name_of(field: P.Key) -> str:
    """The fields "a" and b"a" name the same row."""
    return field if type(field) is str and field.isascii() else P.text_of(P.bytes_of(field))


class Write:
    """One call that changes rows."""

    def __init__(self, number: int, rows: Mapping[str, bytes], is_update: bool) -> None:
        self.number, self.rows, self.is_update = number, rows, is_update
        self.error: Optional[E.Error] = None


class OwnedState(Keeper):
    noun = "owned table"

    def __init__(self, runtime: Runtime, plans: P.Plans, key: P.Key, ttl: Duration, if_free: bool, on_state: StateCallback,
                 on_error: ErrorCallback) -> None:
        self.outbox = Outbox()
        self.lock = threading.RLock()  # It guards changes of the outbox. Reads of a row need no lock.
        self.writes: "weakref.WeakSet[Write]" = weakref.WeakSet()  # Those whose callers are still waiting
        self.batch = Batch(0, False)  # That of the last OWN
        self.step = self.acknowledged = 0
        self.must_reload = False
        self.full: Optional[E.Error] = None  # Set while the server has no memory for the pending rows
        self.offer_at = 0.0                  # When to offer them again
        self.dropped: Optional[E.Error] = None  # Why a row was dropped, until the program's next write
        super().__init__(runtime, plans, key, ttl, if_free, on_state, on_error)

    # ---------------------------------------------------------------------------------------------
    # What the program calls

    def _encode(self, field: P.Key, value: Any) -> Tuple[str, bytes]:
        name, data = _name_of(field), encode(self.plans.codec, value)
        if size_of(name, data) > COMMIT_BYTES:
            raise E.UpdateTooLarge("the row %.100r has more than %d bytes, which not even `load` accepts; split its value"
                                   % (name, COMMIT_BYTES), E.TOOBIG)
        return name, data

    def write(self, put: Iterable[Tuple[P.Key, Any]], delete: Iterable[P.Key] = ()) -> Write:
        """Changes the local rows, and leaves the commit to the timer."""
        self.check_open()
        if isinstance(delete, (str, bytes)):
            raise TypeError("delete must be a list of fields, not a single %s" % type(delete).__name__)
        pairs, fields = list(islice(put, COMMIT_ROWS + 1)), list(islice(delete, COMMIT_ROWS + 1))
        if len(pairs) + len(fields) > COMMIT_ROWS:
            raise _too_large("%d rows" % COMMIT_ROWS)
        rows, removed = dict(self._encode(field, value) for field, value in pairs), list(map(_name_of, fields))
        if sum(map(size_of, rows, rows.values())) + sum(size_of(field, None) for field in removed) > COMMIT_BYTES:
            raise _too_large("%d bytes" % COMMIT_BYTES)
        with self.lock:
            number = self.outbox.update(rows, removed) if rows or removed else self.outbox.written
            return self._started(Write(number, rows, bool(rows or removed)))

    def remove(self, field: P.Key) -> Write:
        self.check_open()
        if _name_of(field) not in self.outbox.rows:
            raise KeyError(field)
        return self.write((), [field])

    def pop_row(self) -> Tuple[Tuple[str, Any], Write]:
        self.check_open()
        with self.lock:
            if not self.outbox.rows:
                raise KeyError("the owned table has no rows")
            field, data = self.outbox.rows.popitem()
            write = self._started(Write(self.outbox.update({}, [field]), {}, True))
        return (field, decode(self.plans.codec, data)), write

    def clear(self) -> Write:
        self.check_open()
        with self.lock:
            return self._started(Write(self.outbox.clear(), {}, False))

    def _started(self, write: Write) -> Write:
        self.dropped = None
        self.writes.add(write)
        self.scheduler.touch(self)
        return write

    async def load(self, pairs: Iterable[Tuple[P.Key, Any]]) -> bool:
        self.check_open()
        rows, pacer = {}, Pacer(self.runtime)
        for field, value in pairs:  # Nothing changes if a row is invalid.
            name, data = self._encode(field, value)
            rows[name] = data
            if pacer.is_due():
                await pacer.pause()
        self.check_open()
        with self.lock:
            write = self._started(Write(self.outbox.load(rows) if rows else self.outbox.written, rows, False))
        while True:
            acknowledged = self.acknowledged
            if await self.wait_stored(write):
                return True
            if self.acknowledged == acknowledged or self._is_held_up(write):
                return False

    async def wait_stored(self, write: Write) -> bool:
        def is_stored() -> bool:
            return self.outbox.is_stored(write.number, write.is_update, bool(write.rows))
        await self.wait_until(lambda: is_stored() or write.error is not None or self._is_held_up(write), self.runtime.timeout)
        if write.error:
            raise write.error
        return is_stored()

    def _is_held_up(self, write: Write) -> bool:
        """A new table is down only because its first request is under way, and that is worth waiting for."""
        if write.rows and monotonic() < self.offer_at:
            return True
        return self.state() != UP and not (self.failures.is_starting() and self.failures.error is None)

    async def wait_up(self, timeout: Optional[Duration]) -> bool:
        outbox, number = self.outbox, self.outbox.written
        return await self.wait_until(lambda: self.state() == UP and outbox.stored >= max(number, outbox.restarted), timeout)

    # ---------------------------------------------------------------------------------------------
    # What the timer calls

    def _refusal(self) -> Optional[E.Error]:
        return self.full or self.dropped

    def _lapsed(self) -> None:
        self.must_reload = True
        super()._lapsed()

    def _advance_writes(self, now: float) -> float:
        """The timer never waits for the lock, because a signal handler may keep its holder busy for any length of time."""
        if not self.lock.acquire(False):
            return now + LOCK_PAUSE
        try:
            return super()._advance_writes(now)
        except BaseException:
            self.must_reload = True  # Rows may have left the outbox without being sent.
            raise
        finally:
            self.lock.release()

    def _keep(self, now: float) -> float:
        outbox = self.outbox
        if self.must_reload:
            self.must_reload, self.full, self.offer_at = False, None, 0.0
            outbox.restart()
        if outbox.is_empty():
            return NEVER
        is_full = now < self.offer_at
        if is_full and not outbox.can_free_memory():
            return self.offer_at
        if now < self.keep_at:
            return self.keep_at
        batch = self.batch = outbox.take(is_full)
        self.step += 1
        options = {"step": self.step, **{flag: True for flag in ("reset", "loading") if getattr(batch, flag)}}
        size = batch.size + ROW_OVERHEAD * len(batch.rows)
        self._send("OWN", batch.words(), options, size, bool(size) and not self.scheduler.has_room(size))
        return NEVER

    def _keep_answered(self, flight: Flight, now: float) -> None:
        batch, self.batch = self.batch, Batch(0, False)
        if flight.request.status == E.OK:
            self.offer_at = 0.0  # If this request has only removed rows, there may be room for the others now.
            if batch.adds_rows() or batch.is_complete:
                self.full = None
            self.acknowledged += 1
            self._accept(flight, now)
            self.outbox.acknowledge(batch)
            return
        self.outbox.put_back(batch)
        error = self._error_of(flight)
        if batch.reset and error.status != E.NOMEM:  # It may have been stored with rows, which an empty reset would undo.
            self.outbox.is_split = True
        if error.status == E.NOTFOUND:
            self.keep_error = None
            self._lapsed()
        elif error.status == E.TOOBIG and batch.rows:
            self.keep_error = self._refusal()
            self._send_less(batch, error)
        elif error.status == E.NOMEM and batch.adds_rows() and not self.is_missing:
            self.full, self.offer_at = error, now + OBSTACLE_PAUSE
            self._failed(error)
        else:
            self.keep_at = now + self._failed(error)

    def _send_less(self, batch: Batch, error: E.Error) -> None:
        """The server has a lower size limit than usual. Halving the request finds a row that it never accepts. A reset shrinks
        to no rows at all, which shows whether the key itself is too long."""
        outbox = self.outbox
        if len(batch.rows) > 1 or batch.reset:
            outbox.rows_max = len(batch.rows) // 2
            return
        (field, data), = batch.rows.items()
        if data is None:
            outbox.restart()  # This is the only other way to remove the row.
        elif outbox.rows.get(field) is data:
            error = E.Refused("the row %.100r was dropped: %s" % (field, error), E.TOOBIG)
            for write in self.writes:
                if write.rows.get(field) is data:
                    write.error = error
            outbox.update({}, [field])
            self.keep_error = self.dropped = error
            self._failed(error)


def _too_large(limit: str) -> E.UpdateTooLarge:
    return E.UpdateTooLarge("one commit of an owned table can have at most %s, so nothing was changed; use `load`, which sends "
                            "any number of rows in pieces" % limit, E.TOOBIG)


class DecodedRows(Mapping[str, Any]):
    """Decodes each value when it is read."""

    def __init__(self, codec: Codec, rows: Dict[str, bytes]) -> None:
        self.codec, self.rows = codec, rows

    def __getitem__(self, field: str) -> Any:
        return decode(self.codec, self.rows[field])

    def __iter__(self) -> Iterator[str]:
        return iter(self.rows)

    def __len__(self) -> int:
        return len(self.rows)


class OwnedBase(KeeperBase, Mapping[str, Any]):
    """Iteration and the views use a copy, so the program may change rows while it loops over them."""

    _state: OwnedState

    def __init__(self, state: OwnedState) -> None:
        self._state = state

    def __getitem__(self, field: P.Key) -> Any:
        return decode(self._state.plans.codec, self._state.outbox.rows[P.text_of(field) if isinstance(field, bytes) else field])

    def __contains__(self, field: object) -> bool:
        return (P.text_of(field) if isinstance(field, bytes) else field) in self._state.outbox.rows

    def __len__(self) -> int:
        return len(self._state.outbox.rows)

    def __iter__(self) -> Iterator[str]:
        return iter(list(self._state.outbox.rows))

    def _copy(self) -> DecodedRows:
        return DecodedRows(self._state.plans.codec, self._state.outbox.rows.copy())

    def keys(self) -> KeysView[str]:
        return self._state.outbox.rows.copy().keys()

    def items(self) -> ItemsView[str, Any]:
        return self._copy().items()

    def values(self) -> ValuesView[Any]:
        return self._copy().values()

    def __repr__(self) -> str:
        return "<owned table %r: %d rows, %s>" % (self.key, len(self), self.state)
