"""tables: a local copy of the entries with a prefix, which a watch keeps up to date.

SPDX-License-Identifier: MPL-2.0
"""
import os
import weakref
from contextlib import suppress
from time import monotonic
from typing import Any, Callable, Dict, ItemsView, Iterator, KeysView, List, Mapping, Optional, ValuesView

from . import _plans as P
from . import errors as E
from ._background import Background, ErrorCallback
from ._durations import Duration, time_after
from ._failures import as_error, log
from ._requests import NEVER
from ._runtime import RETRY_PAUSE, TRANSIENT, Runtime, complete
from ._watches import Change, WatchState
from .codecs import CODECS, Codec, decode_entry

ChangeCallback = Optional[Callable[[Change], object]]
MAX_ENTRIES, MAX_BYTES = 1_000_000, 1 << 30
WAIT = 1.5         # Seconds that the server holds a request while nothing changes
STALE_AFTER = 4.5  # Seconds for which a confirmation counts from its request. The next one is due after two waits.
PROBE_TIME = 1.0   # Seconds in which all partitions must answer a probe
RESUME_TIME = 1.0  # Seconds for which the first reads after a fork wait for current contents
RESUME_POLL = 0.002  # Seconds between checks while another thread resumes the table


class Contents:
    """The entries of one snapshot and the changes after it."""

    def __init__(self, codec: Codec, max_entries: int, max_bytes: int) -> None:
        self.codec, self.max_entries, self.max_bytes = codec, max_entries, max_bytes
        self.stored: Dict[str, Change] = {}  # Every entry as the server has it, including those that are left out
        self.values: Dict[str, Any] = {}
        self.errors: Dict[str, str] = {}     # Why an entry is left out
        self.size = 0

    def apply(self, change: Change) -> None:
        key, old = change.key, self.stored.get(change.key)
        exists = change.kind in ("put", "collection")
        size = self.size - (_size_of(old) if old else 0) + (_size_of(change) if exists else 0)
        if exists and not old and len(self.stored) >= self.max_entries:
            raise E.TableTooLarge("the table has more than %d entries; raise max_entries or follow a longer prefix"
                                  % self.max_entries)
        if size > self.max_bytes:
            raise E.TableTooLarge("the table has more than %d bytes; raise max_bytes or follow a longer prefix" % self.max_bytes)
        self.size = size
        if not exists:
            for entries in self.stored, self.values, self.errors:
                entries.pop(key, None)
            return
        self.stored[key] = change
        if not _is_same(old, change):
            self._decode(change)

    def _decode(self, change: Change) -> None:
        key = change.key
        self.errors.pop(key, None)
        if change.kind == "collection":
            self.errors[key] = "key %r: it holds a %s, which a table cannot follow" % (key, change.value)
        else:
            try:
                self.values[key] = decode_entry(self.codec, key, change.value)
                return
            except E.CodecError as fault:
                self.errors[key] = str(fault)
        self.values.pop(key, None)


def _size_of(change: Change) -> int:
    return len(P.bytes_of(change.key)) + len(change.value)


def _is_same(old: Optional[Change], new: Optional[Change]) -> bool:
    """Encoded values are compared, because decoded ones may have no equality, or the program may have modified them."""
    return old is not None and new is not None and old.kind == new.kind and old.value == new.value


class TableState(Background):
    def __init__(self, runtime: Runtime, plans: P.Plans, prefix: Optional[P.Key], on_change: ChangeCallback,
                 on_error: ErrorCallback, max_entries: int, max_bytes: int, contents: Optional[Contents] = None) -> None:
        for name, limit in ("max_entries", max_entries), ("max_bytes", max_bytes):
            if isinstance(limit, bool) or not isinstance(limit, int) or limit < 1:
                raise ValueError("%s must be a positive integer, not %r" % (name, limit))
        self.plans, self.prefix = plans, None if prefix is None else P.bytes_of(prefix) or None
        super().__init__(runtime, "the table of the map %r" % plans.name, on_change=on_change, on_error=on_error)
        self.contents = contents or Contents(plans.codec, max_entries, max_bytes)
        self.confirmed_at = -NEVER  # The table had every change that was made before this time.
        self.probe_at = 0.0
        self.watch = self._new_watch()
        self.is_suspended = False  # A fork or a cancellation has stopped the work, and the next use resumes it.
        self.resume_at: List[float] = []  # It is a list, because `pop` lets exactly one of several threads resume the table.
        self.reads_wait_until = monotonic() + RESUME_TIME if contents and not runtime.is_async else 0.0
        runtime.on_close.add(self.close)
        try:
            runtime.spawn_callbacks(self._run(), self._cancelled)
        except BaseException:
            self.close()
            raise
        _tables.add(self)

    def suspend(self, why: str) -> None:
        if not (self.closed or self.failures.final):
            self.failures.add(E.Unavailable(why, E.UNAVAILABLE))
            self.confirmed_at, self.resume_at, self.is_suspended = -NEVER, [0.0], True

    def _cancelled(self) -> None:
        self.suspend("its task was cancelled, so it does not follow changes until it is used again")
        if self.is_suspended and not self.is_closed():
            self.wake_waiters()
            self.runtime.unless_exiting(self._log_cancellation)

    def _log_cancellation(self) -> None:
        if not self.closed:
            log.warning("%s: %s", self.what, self.failures.error)

    def resume(self) -> Optional["TableState"]:
        """Returns the successor of a suspended table. This state is left behind, because greenlets survive a fork."""
        try:
            due = self.resume_at.pop()
        except IndexError:
            return None
        if monotonic() >= due and not self.runtime.closing:
            callbacks, old = self.callbacks if self.process == os.getpid() else {}, self.contents
            try:
                if self.runtime.caller() is not None:  # An asyncio table can resume only in a task.
                    state = TableState(self.runtime, self.plans, self.prefix, callbacks.get("on_change"),
                                       callbacks.get("on_error"), old.max_entries, old.max_bytes, old)
                    state.failures.has_succeeded = state.failures.has_succeeded or self.failures.has_succeeded
                    return state
            except (RuntimeError, MemoryError, E.Closed) as fault:
                due = monotonic() + self.failures.add(as_error(fault))
            if self.process != os.getpid() and (error := self.failures.take_report(False)):
                log.warning("%s: %s", self.what, error)
        self.resume_at.append(due)
        return None

    def is_resuming(self) -> bool:
        """True while a thread is creating the successor."""
        return self.is_suspended and not self.resume_at and not self.closed

    def error(self) -> Optional[E.Error]:
        error = self.failures.error
        if error or self.is_closed() or not self.is_stale() or self.failures.is_starting():
            return error
        return self.runtime.scheduler.main.search.timeout_error("the table is not up to date, because a server or a callback "
                                                                "is slow")

    def is_stale(self) -> bool:
        """It depends only on the clock, so it does not have to wait for a request that hangs."""
        return self.is_closed() or monotonic() - self.confirmed_at > STALE_AFTER

    async def wait_synced(self, timeout: Optional[Duration]) -> bool:
        """Returns False early if the table is suspended."""
        return await self.wait_until(lambda: self.is_suspended or not self.is_stale(), timeout) and not self.is_suspended

    def close(self) -> None:
        was_running, self.closed, self.resume_at = not self.is_closed(), True, []
        if was_running:
            self.runtime.on_close.discard(self.close)
            self.watch.close()
            self.wake_waiters()

    def _new_watch(self) -> WatchState:
        watch = WatchState(self.runtime, self.plans.name, CODECS["bytes"], None, self.prefix, True, None)
        watch.background = True
        return watch

    async def _run(self) -> None:
        try:
            while not (self.is_closed() or self.failures.final):
                try:
                    await self._load_snapshot()
                    #  Additions can arrive before earlier removals in other partitions, so only a snapshot proves an excess.
                    with suppress(E.TableTooLarge):
                        await self._follow()
                    raise E.CursorExpired("the table may be above its limits, so it is being loaded again")
                except Exception as fault:
                    await self._failed(as_error(fault))
                self.watch.close()
                self.watch = self._new_watch()
        finally:
            self.watch.close()
        self.runtime.on_close.discard(self.close)

    async def _failed(self, error: E.Error) -> None:
        """Reports a failure, and waits until the next attempt is due."""
        if self.runtime.closing:
            self.close()
        if self.is_closed():
            return
        pause = self.failures.add(error)
        self.confirmed_at = -NEVER
        self.wake_waiters()
        changed = self.changed
        if self.failures.take_report(False):
            await self.report(error)
        if not (self.is_closed() or self.failures.final):
            await self.runtime.wait(changed, pause)

    async def _fetch(self, wait: float) -> float:
        """Gets the next reply, even through failures, and returns when its request was sent."""
        while True:
            self.check_open()
            sent_at = monotonic()
            try:
                await (self.watch.fetch(wait) if self.watch.opened else self.watch.open())
                return sent_at
            except E.CursorExpired:
                raise
            except E.Error as error:
                wait = 0.0
                await self._failed(error)

    async def _load_snapshot(self) -> None:
        """Readers see the old contents until the new ones are complete."""
        old = self.contents
        new = Contents(old.codec, old.max_entries, old.max_bytes)
        while not self.watch.opened or self.watch.in_snapshot:
            await self._fetch(WAIT)
            while self.watch.pending:
                new.apply(self.watch.take())
        self.check_open()
        self.contents = new
        for key in [*(key for key in old.stored if key not in new.stored), *new.stored]:
            await self._report(key, old.stored.get(key), key in old.values, 0)

    async def _follow(self) -> None:
        contents, watch = self.contents, self.watch
        while True:
            sent_at = await self._fetch(0.0 if self.is_stale() else WAIT)
            is_proof, received_at = watch.reachable or not watch.pending, monotonic()
            while watch.pending:
                self.check_open()
                change = watch.take()
                old, was_visible = contents.stored.get(change.key), change.key in contents.values
                contents.apply(change)
                await self._report(change.key, old, was_visible, change.version)
            if is_proof:  # A router notices a silent partition only after some time, so even a quick reply may be this old.
                sent_at = min(sent_at, received_at - WAIT)
            if not watch.more and (is_proof or await self._all_partitions_answer()):
                self.confirmed_at = sent_at
                self.failures.clear()
                self.wake_waiters()

    async def _all_partitions_answer(self) -> bool:
        """Servers before release 0.6 never send `reachable`, and a busy table may never get an empty reply."""
        if monotonic() < max(self.confirmed_at + WAIT, self.probe_at):
            return False
        try:
            await self.runtime.run(P.with_timeout(self.plans.whole("SIZE"), PROBE_TIME))
        except (E.Refused, E.Full, *TRANSIENT):
            self.probe_at = monotonic() + PROBE_TIME
            return False
        return True

    async def _report(self, key: str, old: Optional[Change], was_visible: bool, version: int) -> None:
        """Reports how the key's present entry differs from the old one. The version is that of a removal."""
        self.check_open()
        contents = self.contents
        new = contents.stored.get(key)
        if _is_same(old, new):
            return
        if new and key in contents.values:
            await self.notify("on_change", new._replace(value=contents.values[key]))
        elif was_visible:
            await self.notify("on_change", Change("delete", key, None, new.version if new else version, None))
        if key in contents.errors:
            error = E.CodecError(contents.errors[key])
            error.key = key
            await self.notify("on_error", error)


_tables: "weakref.WeakSet[TableState]" = weakref.WeakSet()


def _after_fork() -> None:
    for table in list(_tables):
        table.watch.closed = True  # The child must not release its parent's cursor.
        table.suspend("it has not resumed since the fork; an asyncio table resumes when a task uses it")


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


class TableBase(Mapping[str, Any]):
    """Iteration and the views use a copy, because the table may change while the program loops over it."""

    def __init__(self, state: TableState) -> None:
        self._state = state

    def _current(self) -> TableState:
        state = self._state
        if state.is_suspended and (successor := state.resume()):
            self._state = successor
            state.close()
        return self._state

    def _resumed(self) -> TableState:
        """Waits if another thread is resuming the table, because the old contents may date from long before the fork."""
        end = monotonic() + RESUME_TIME
        while (state := self._current()).is_resuming() and not state.runtime.is_async and monotonic() < end:
            complete(state.runtime.sleep(RESUME_POLL))
        return self._state

    def _values(self) -> Dict[str, Any]:
        state = self._state
        if state.is_suspended or state.reads_wait_until:
            state = self._resumed()
            if state.reads_wait_until:
                with suppress(E.Error):
                    complete(state.wait_synced(max(0.0, state.reads_wait_until - monotonic())))
                state.reads_wait_until = 0.0
        return state.contents.values

    async def _wait_synced(self, timeout: Optional[Duration]) -> bool:
        end = time_after(timeout)
        while True:
            state, left = self._current(), max(0.0, end - monotonic())
            if state.is_suspended and not (self._state.closed or state.runtime.closing):
                await state.runtime.sleep(min(RETRY_PAUSE, left))
            elif await state.wait_synced(left):
                return True
            if monotonic() >= end:
                return False

    @property
    def stale(self) -> bool:
        """True until the table has caught up, within 5 seconds of an outage, and after it has ended."""
        return self._current().is_stale()

    @property
    def error(self) -> Optional[E.Error]:
        """The error that has ended the table or that keeps it stale, or None."""
        return self._current().error()

    def __getitem__(self, key: P.Key) -> Any:
        return self._values()[P.text_of(key) if isinstance(key, bytes) else key]

    def __len__(self) -> int:
        return len(self._values())

    def __iter__(self) -> Iterator[str]:
        return iter(self.keys())

    def copy(self) -> Dict[str, Any]:
        """The present contents as a dict. Unlike dict(table), it cannot fail because a key is removed meanwhile."""
        return self._values().copy()

    def keys(self) -> KeysView[str]:
        return self.copy().keys()

    def items(self) -> ItemsView[str, Any]:
        return self.copy().items()

    def values(self) -> ValuesView[Any]:
        return self.copy().values()

    def __repr__(self) -> str:
        return "<table of the map %r: %d entries%s>" % (self._state.plans.name, len(self), ", stale" if self.stale else "")
