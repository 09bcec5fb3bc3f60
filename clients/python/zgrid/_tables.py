"""tables: a local copy of the entries with a prefix, which a watch keeps up to date.

SPDX-License-Identifier: MPL-2.0
"""
import os
import secrets
import weakref
from contextlib import suppress
from time import monotonic
from typing import (Any, Awaitable, Callable, Dict, ItemsView, Iterator, KeysView, List, Mapping, NamedTuple, Optional, Tuple,
                    ValuesView)

from . import _plans as P
from . import errors as E
from ._background import Background, ErrorCallback
from ._bulk import Pacer
from ._contents import Contents
from ._drafts import CommitDraft
from ._durations import Duration, time_after
from ._failures import as_error, log
from ._requests import NEVER
from ._runtime import RETRY_PAUSE, Runtime, complete
from ._watches import Change, WatchState
from .codecs import CODECS, Codec

ChangeCallback = Optional[Callable[[Change], object]]
CommitCallback = Optional[Callable[[List[Change]], object]]
MAX_ENTRIES, MAX_BYTES = 1_000_000, 1 << 30
WAIT = 1.5         # Seconds that the server holds a request while nothing changes
STALE_AFTER = 4.5  # Seconds for which a confirmation counts from its request. The next one is due after two waits.
RESUME_TIME = 1.0  # Seconds for which the first reads after a fork wait for current contents
RESUME_POLL = 0.002  # Seconds between checks while another thread resumes the table


def new_contents(codec: Codec, rows: bool, max_entries: int, max_bytes: int) -> Contents:
    for name, limit in ("max_entries", max_entries), ("max_bytes", max_bytes):
        if isinstance(limit, bool) or not isinstance(limit, int) or limit < 1:
            raise ValueError("%s must be a positive integer, not %r" % (name, limit))
    return Contents(codec, bool(rows), max_entries, max_bytes)


class SyncRound(NamedTuple):
    """Requests that share an ID catch up to the moment of the first one, so a constant backlog cannot postpone `sync`."""
    id: int
    first: int      # The number of the first request
    sent_at: float


class TableState(Background):
    def __init__(self, runtime: Runtime, plans: P.Plans, prefix: Optional[P.Key], contents: Contents, is_resumed: bool = False, *,
                 on_change: ChangeCallback = None, on_commit: CommitCallback = None, on_error: ErrorCallback = None) -> None:
        self.plans, self.prefix = plans, None if prefix is None else P.bytes_of(prefix) or None
        super().__init__(runtime, "the table of the map %r" % plans.name, on_change=on_change, on_commit=on_commit,
                         on_error=on_error)
        self.contents = contents
        self.worker: Any = None        # The thread or task that follows the changes and runs the callbacks
        self.requests = 0              # The number of the latest request
        self.synced = 0                # The table had every write that was acknowledged before this request was sent.
        self.syncs: Dict[object, int] = {}  # The request that each waiting `sync` needs
        self.round: Optional[SyncRound] = None
        self.confirmed_at = -NEVER  # The table had every change that was made before this time.
        self.watch = self._new_watch()
        self.is_suspended = False  # A fork or a cancellation has stopped the work, and the next use resumes it.
        self.resume_at: List[float] = []  # It is a list, because `pop` lets exactly one of several threads resume the table.
        self.reads_wait_until = monotonic() + RESUME_TIME if is_resumed and not runtime.is_async else 0.0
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
            callbacks = self.callbacks if self.process == os.getpid() else {}
            try:
                if self.runtime.caller() is not None:  # An asyncio table can resume only in a task.
                    state = TableState(self.runtime, self.plans, self.prefix, self.contents, True, **callbacks)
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

    async def sync(self, timeout: Optional[Duration]) -> bool:
        """Waits for a confirming reply to a request with `wait` 0 that is sent after this call. Like wait_synced, it returns
        False early if the table is suspended."""
        if self.runtime.caller() is self.worker:
            raise RuntimeError("sync would wait forever in one of the table's callbacks; call it from another thread or task")
        self.check_open()
        call = object()
        needed = self.syncs[call] = self.requests + 1
        try:
            self.watch.hurry()
            return await self.wait_until(lambda: self.is_suspended or self.synced >= needed, timeout) and not self.is_suspended
        finally:
            del self.syncs[call]

    def close(self) -> None:
        was_running, self.closed, self.resume_at = not self.is_closed(), True, []
        if was_running:
            self.runtime.on_close.discard(self.close)
            self.watch.close()
            self.wake_waiters()

    def _new_watch(self) -> WatchState:
        watch = WatchState(self.runtime, self.plans.name, CODECS["bytes"], None, self.prefix, True, None)
        watch.background = watch.options["commits"] = True
        if self.contents.has_rows:
            watch.options["rows"] = True
        return watch

    async def _run(self) -> None:
        self.worker = self.runtime.caller()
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
        self.confirmed_at, self.round = -NEVER, None
        self.wake_waiters()
        changed = self.changed
        if self.failures.take_report(False):
            await self.report(error)
        if not (self.is_closed() or self.failures.final):
            await self.runtime.wait(changed, pause)

    async def _fetch(self, wait: float) -> Tuple[float, float]:
        """Gets the next reply, even through failures. Returns when its request was sent, and how long that could wait."""
        watch = self.watch
        while True:
            self.check_open()
            watch.is_hurried = False
            self.requests += 1
            self._plan_sync()
            sent_at, wait = (self.round.sent_at, 0.0) if self.round else (monotonic(), wait)
            try:
                await (watch.fetch(wait) if watch.opened else watch.open())
                break
            except E.CursorExpired:
                raise
            except E.Error as error:
                wait = 0.0
                if not (watch.request and watch.request.cancelled):
                    await self._failed(error)
        return sent_at, wait

    def _plan_sync(self) -> None:
        """Makes the next request part of a round that serves the oldest waiting `sync`, if there is one."""
        oldest = min((needed for needed in self.syncs.copy().values() if needed > self.synced), default=None)
        if oldest is None or self.watch.in_snapshot or not self.watch.opened:
            self.round = None
            self.watch.options.pop("sync", None)
            return
        if self.round is None or oldest > self.round.first:
            self.round = SyncRound(secrets.randbits(53) or 1, self.requests, monotonic())
        self.watch.options["sync"] = self.round.id

    def _new_draft(self, is_snapshot: bool) -> CommitDraft:
        is_reported = self.callbacks["on_change"] is not None or self.callbacks["on_commit"] is not None
        return CommitDraft(self.contents, is_snapshot, is_reported)

    async def _load_snapshot(self) -> None:
        """Readers see the old contents until the new ones are complete."""
        draft = self._new_draft(True)
        while not self.watch.opened or self.watch.in_snapshot:
            await self._fetch(WAIT)
            await self._add(draft, self.watch.take_all(), Pacer(self.runtime))
        await self._commit(draft, Pacer(self.runtime))

    async def _follow(self) -> None:
        draft, watch = self._new_draft(False), self.watch
        while True:
            sent_at, wait = await self._fetch(0.0 if self.is_stale() else WAIT)
            records, received_at = watch.take_all(), monotonic()
            start, pacer = 0, Pacer(self.runtime)
            for end in watch.ends:
                await self._add(draft, records[start:end], pacer)
                await self._commit(draft, pacer)
                draft, start = self._new_draft(False), end
            await self._add(draft, records[start:], pacer)
            draft.check_backlog()
            if not watch.more and (watch.reachable or not records):
                #  A router notices a silent partition only after some time, so even a quick reply may be this old.
                self.confirmed_at = min(sent_at, received_at - WAIT)
                self.failures.clear()
                if not wait:
                    self.synced = self.round.first if self.round else self.requests
                self.wake_waiters()

    async def _add(self, draft: CommitDraft, records: List[List[Any]], pacer: Pacer) -> None:
        for record in records:
            draft.add(record)
            if pacer.is_due():
                await pacer.pause()

    async def _commit(self, draft: CommitDraft, pacer: Pacer) -> None:
        """Shows the whole commit to readers, and then runs the callbacks."""
        changes, errors = [], list(draft.new_errors())
        for change in draft.differences() if draft.is_reported else ():
            if change:
                changes.append(change)
            if pacer.is_due():
                await pacer.pause()
        self.check_open()
        self.contents.publish(draft.publish)
        if changes and self.callbacks["on_change"] is not None:
            await self._notify_each("on_change", changes, pacer)
        if changes and self.callbacks["on_commit"] is not None:
            await self._notify_each("on_commit", [changes], pacer)
        if errors:
            await self._notify_each("on_error", errors, pacer)

    async def _notify_each(self, name: str, arguments: List[Any], pacer: Pacer) -> None:
        for argument in arguments:
            self.check_open()
            await self.notify(name, argument)
            if pacer.is_due():
                await pacer.pause()


_tables: "weakref.WeakSet[TableState]" = weakref.WeakSet()


def _after_fork() -> None:
    for table in list(_tables):
        table.watch.closed = True  # The child must not release its parent's cursor.
        table.contents.forked()
        table.suspend("it has not resumed since the fork; an asyncio table resumes when a task uses it")


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


class TableBase(Mapping[str, Any]):
    """Iteration and the views use a copy, because the table may change while the program loops over it."""

    def __init__(self, state: TableState) -> None:
        self._state = state
        state.contents.resume = self._contents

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

    def _contents(self) -> Contents:
        state = self._state
        if state.is_suspended or state.reads_wait_until:
            state = self._resumed()
            if state.reads_wait_until:
                with suppress(E.Error):
                    complete(state.wait_synced(max(0.0, state.reads_wait_until - monotonic())))
                state.reads_wait_until = 0.0
        return state.contents

    async def _wait(self, wait: Callable[[TableState, float], Awaitable[bool]], timeout: Optional[Duration]) -> bool:
        """Runs one of the state's waits, and repeats it with the successor if the table is suspended."""
        end = time_after(timeout)
        while True:
            state, left = self._current(), max(0.0, end - monotonic())
            if state.is_suspended and not (self._state.closed or state.runtime.closing):
                await state.runtime.sleep(min(RETRY_PAUSE, left))
            elif await wait(state, left):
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
        return self._contents().value(key)

    def __len__(self) -> int:
        return self._contents().count()

    def __iter__(self) -> Iterator[str]:
        return iter(self.keys())

    def copy(self) -> Dict[str, Any]:
        """The current contents as a dict, all from the same state. It copies the rows of hashes too, while `items` and
        `values` give live views of them. Unlike dict(table), it cannot fail because a key is removed meanwhile."""
        return self._contents().deep_copy()

    def keys(self) -> KeysView[str]:
        return self._contents().shallow_copy().keys()

    def items(self) -> ItemsView[str, Any]:
        return self._contents().shallow_copy().items()

    def values(self) -> ValuesView[Any]:
        return self._contents().shallow_copy().values()

    def __repr__(self) -> str:
        return "<table of the map %r: %d entries%s>" % (self._state.plans.name, len(self), ", stale" if self.stale else "")
