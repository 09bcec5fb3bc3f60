"""outbox: the rows of an owned table, and which of them the server may lack. It decides what goes into the next OWN request.

Setting and removing rows is idempotent, so the rows of a request that has failed are simply sent again.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Dict, Iterable, List, Optional, Set

from ._plans import bytes_of

COMMIT_ROWS, COMMIT_BYTES = 10_000, 8 << 20  # The server's limits for one OWN
PIECE_ROWS, PIECE_BYTES = 1000, 256 << 10    # A piece of a load, which takes the server a few milliseconds
SLACK = 100_000  # How many more pending removals, or repeated fields in the backlog, it tolerates than the table has rows


def size_of(field: str, data: Optional[bytes]) -> int:
    return len(bytes_of(field)) + len(data or b"")


class Batch:
    """The contents of one OWN request."""

    def __init__(self, number: int, reset: bool) -> None:
        self.number, self.reset = number, reset  # The number is that of the program's latest write.
        self.rows: Dict[str, Optional[bytes]] = {}  # None removes the row.
        self.size = 0
        self.updated: List[str] = []  # The fields that came from updates
        self.loaded: List[str] = []   # Those that came from the backlog
        self.has_all_updates = self.has_all_ahead = self.is_complete = self.loading = False

    def adds_rows(self) -> bool:
        return any(data is not None for data in self.rows.values())

    def words(self) -> List[Any]:
        return [word for field, data in self.rows.items() for word in (bytes_of(field), data)]


class Outbox:
    """The program's writes are numbered, so that a caller can wait for its own. The dicts without values serve as stacks without
    duplicates."""

    def __init__(self) -> None:
        self.rows: Dict[str, bytes] = {}
        self.changed: Dict[str, None] = {}  # Fields that updates have set
        self.removed: Dict[str, None] = {}  # Fields that updates have removed, none of which is in `rows`
        self.backlog: List[str] = []        # Fields that a load or a reload has yet to send
        self.ahead: Set[str] = set()        # Unstored removals from updates that set no rows, which can go ahead of the rest
        self.is_split = False               # The server may have only some pieces of a load.
        self.needs_reset = True
        self.rows_max = COMMIT_ROWS  # It is lower for a while after the server has found a request too large.
        self.written = 1         # The number of the latest write
        self.restarted = 1       # The number of the latest restart, which counts as a write
        self.updates_stored = 0  # The updates after `restarted` are stored up to this number.
        self.held_back = 0       # The number of the latest write that has emptied `ahead`
        self.ahead_stored = 0    # The updates after `held_back` that set no rows are stored up to this number.
        self.stored = 0          # All writes are stored up to this number.

    def update(self, rows: Dict[str, bytes], removed: Iterable[str]) -> int:
        """The fields are marked first, so that an exception from a signal handler cannot leave a change that is never sent."""
        self.written += 1
        self._hold_back_removals(rows)
        for field in rows:
            self.changed[field] = None
            self.removed.pop(field, None)
        self.rows.update(rows)
        for field in removed:
            self.removed[field] = None
            if not rows:
                self.ahead.add(field)
            self.changed.pop(field, None)
            self.rows.pop(field, None)
        if len(self.removed) > len(self.rows) + SLACK:
            self.restart()
        return self.written

    def _hold_back_removals(self, rows: Dict[str, bytes]) -> None:
        """If a removed row is set again, the remaining removals may be only a part of an update."""
        if self.ahead and not self.ahead.isdisjoint(rows):
            self.ahead, self.held_back = set(), self.written

    def load(self, rows: Dict[str, bytes]) -> int:
        """It takes the dict over."""
        self.written += 1
        self._hold_back_removals(rows)
        self.backlog.extend(rows)
        for field in self.removed.keys() & rows.keys():
            self.changed[field] = self.removed.pop(field)
        if self.rows:
            self.rows.update(rows)
        else:
            self.rows = rows
        if len(self.backlog) > 2 * len(self.rows) + SLACK:
            self.backlog = list(self.rows)
        return self.written

    def clear(self) -> int:
        self.needs_reset, self.rows = True, {}
        return self.restart()

    def restart(self) -> int:
        """Makes the next request replace the server's table."""
        self.needs_reset, self.changed, self.removed, self.backlog = True, {}, {}, list(self.rows)
        self.ahead, self.is_split = set(), False
        self.restarted = self.held_back = self.written = self.written + 1
        return self.written

    def is_stored(self, number: int, is_update: bool, sets_rows: bool) -> bool:
        """An update does not have to wait for a load that is under way, nor a removal for rows that do not fit."""
        if is_update and not sets_rows and self.held_back < number <= self.ahead_stored:
            return True
        return number <= self.stored or (is_update and self.restarted < number <= self.updates_stored)

    def _is_loading(self) -> bool:
        return self.is_split or bool(self.backlog)

    def can_free_memory(self) -> bool:
        """During a load, followers wait for its end anyway, so every removal can go first."""
        return bool(self.needs_reset or (self.removed if self._is_loading() else self.ahead))

    def is_empty(self) -> bool:
        return not (self.needs_reset or self.changed or self.removed or self.backlog)

    def take(self, only_removals: bool) -> Batch:
        """Takes all updates if they fit into one commit, and otherwise a piece of them. A piece of the backlog follows."""
        batch, self.needs_reset = Batch(self.written, self.needs_reset), False
        goes_ahead = only_removals and not self._is_loading()
        sources = [dict.fromkeys(self.ahead)] if goes_ahead else [self.removed] if only_removals else [self.removed, self.changed]
        fits = sum(map(len, sources)) <= COMMIT_ROWS \
            and sum(size_of(field, self.rows.get(field)) for fields in sources for field in fields) <= COMMIT_BYTES
        rows_max, bytes_max = (COMMIT_ROWS, COMMIT_BYTES) if fits else (PIECE_ROWS, PIECE_BYTES)
        for fields in sources:
            while fields and self._add(batch, next(reversed(fields)), rows_max, bytes_max):
                batch.updated.append(fields.popitem()[0])
        if not only_removals:
            rows_max, bytes_max = len(batch.rows) + PIECE_ROWS, min(batch.size + PIECE_BYTES, COMMIT_BYTES)
            while self.backlog and self._add(batch, self.backlog[-1], rows_max, bytes_max if batch.loaded else COMMIT_BYTES):
                batch.loaded.append(self.backlog.pop())
        if goes_ahead:
            for field in batch.updated:
                self.removed.pop(field, None)
        batch.has_all_ahead, batch.has_all_updates = not sources[0], not (self.changed or self.removed)
        batch.is_complete = self.is_empty()
        batch.loading = not (batch.has_all_ahead if goes_ahead else batch.is_complete)
        self.is_split |= batch.loading
        return batch

    def _add(self, batch: Batch, field: str, rows_max: int, bytes_max: int) -> bool:
        """Adds a field with its current value, and returns False if there is no room."""
        if field in batch.rows:
            return True
        data = self.rows.get(field)
        size = batch.size + size_of(field, data)
        if len(batch.rows) >= min(rows_max, self.rows_max) or (batch.rows and size > bytes_max):
            return False
        batch.rows[field], batch.size = data, size
        return True

    def acknowledge(self, batch: Batch) -> None:
        self.rows_max = min(max(1, 2 * self.rows_max), COMMIT_ROWS)
        if batch.has_all_updates:
            self.updates_stored = batch.number
        if batch.has_all_ahead:
            self.ahead_stored = batch.number
        if batch.is_complete:
            self.stored, self.rows_max, self.is_split = batch.number, COMMIT_ROWS, False
        if self.ahead:
            self.ahead.difference_update(field for field in batch.rows if field not in self.removed)

    def put_back(self, batch: Batch) -> None:
        if batch.number < self.restarted:
            return
        self.needs_reset |= batch.reset
        for field in reversed(batch.updated):
            (self.changed if field in self.rows else self.removed)[field] = None
        self.backlog.extend(reversed(batch.loaded))
