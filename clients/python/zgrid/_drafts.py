"""drafts: collects the changes of one commit out of the readers' sight, and finds out how they differ from what a table has.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Dict, Generic, Iterator, List, Optional, Sequence, Set, Tuple, TypeVar

from . import _plans as P
from . import errors as E
from ._contents import Contents, HashContents, Items, Rows, Stored
from ._watches import Change, RowChange, change_of, seconds_left
from .codecs import Codec, decode

S = TypeVar("S")
Stamp = Tuple[int, int]  # The version and the TTL of a change, as the server has sent them
Differences = Iterator[Optional[Change]]  # None stands for an unchanged item, so that the caller can pause in a long search.


class Draft(Generic[S]):
    """Changes to the target's items or, with `replaces`, all of its future items."""

    def __init__(self, target: Items[S], replaces: bool) -> None:
        self.target, self.replaces = target, replaces
        self.base: Dict[str, S] = {} if replaces else target.stored
        self.size = 0 if replaces else target.size
        self.stored: Dict[str, S] = {}
        self.values: Dict[str, Any] = {}
        self.errors: Dict[str, str] = {}  # Why a stored item is left out
        self.removed: Set[str] = set()    # Names in `base`

    def get(self, name: str) -> Optional[S]:
        stored = self.stored.get(name)
        return stored if stored is not None or name in self.removed else self.base.get(name)

    def is_visible(self, name: str) -> bool:
        if name in self.stored:
            return name in self.values
        return name in self.base and name not in self.removed and name in self.target.values

    def put(self, name: str, stored: S, value: Any) -> None:
        self.stored[name], self.values[name] = stored, value
        self.removed.discard(name)
        self.errors.pop(name, None)

    def leave_out(self, name: str, stored: S, why: str) -> None:
        self.stored[name], self.errors[name] = stored, why
        self.removed.discard(name)
        self.values.pop(name, None)

    def remove(self, name: str) -> None:
        if name in self.stored:
            del self.stored[name]
        self.values.pop(name, None)
        self.errors.pop(name, None)
        if name in self.base:
            self.removed.add(name)

    def publish(self) -> None:
        target = self.target
        target.size = self.size
        if self.replaces:
            target.stored, target.values = self.stored, self.values
            return
        for name in self.removed:
            if name in target.stored:  # A forked child may repeat this.
                del target.stored[name]
            target.values.pop(name, None)
        for name in self.errors:
            target.values.pop(name, None)
        target.stored.update(self.stored)
        target.values.update(self.values)


class HashDraft(Draft[bytes]):
    target: HashContents

    def __init__(self, target: HashContents, replaces: bool, key: str, is_new: bool) -> None:
        super().__init__(target, replaces)
        self.key, self.is_new = key, is_new
        self.owned = self.loading = False
        self.version = 0
        self.ttl: Optional[float] = None

    def add(self, change: Change, codec: Codec) -> None:
        self.owned, self.loading = bool(change.value["owned"]), bool(change.value["loading"])
        self.version, self.ttl = change.version, change.ttl
        rows = iter(change.value["rows"])
        for field, data in zip(rows, rows):
            name = P.text_of(field)
            if (old := self.get(name)) is not None:
                self.size -= len(field) + len(old)
            if data is None:
                self.remove(name)
                continue
            self.size += len(field) + len(data)
            try:
                self.put(name, data, decode(codec, data))
            except E.CodecError as fault:
                self.leave_out(name, data, "key %r, field %r: %s" % (self.key, name, fault))

    def differences(self, view: Rows) -> Differences:
        key, version, ttl, old = self.key, self.version, self.ttl, self.target
        for name in old.values if self.replaces else self.removed:
            is_removed = name not in self.stored and name in old.values
            yield RowChange("delete", key, None, version, None, name) if is_removed else None
        for name, data in self.stored.items():
            if data == old.stored.get(name):
                yield None
            elif name in self.values:
                yield RowChange("put", key, self.values[name], version, ttl, name)
            elif name in old.values:
                yield RowChange("delete", key, None, version, None, name)
        if not self.is_new and (self.loading, self.owned) != (old.loading, old.owned):
            yield Change("put", key, view, version, ttl)

    def new_errors(self) -> Iterator[E.CodecError]:
        for name, why in self.errors.items():
            if self.stored[name] != self.target.stored.get(name):
                yield _codec_error(why, self.key, name)

    def publish(self) -> None:
        super().publish()
        self.target.owned, self.target.loading = self.owned, self.loading


class CommitDraft(Draft[Stored]):
    """One commit, or with `replaces` a snapshot. Each change of an entry is reported, as a watch would. Snapshots and rows are
    compared only at the end, because they arrive in pieces."""

    target: Contents

    def __init__(self, target: Contents, replaces: bool, is_reported: bool = True) -> None:
        """Without is_reported, `differences` must not be called."""
        super().__init__(target, replaces)
        self.is_reported = is_reported
        self.count = len(self.base)
        self.hashes: Dict[str, HashDraft] = {}
        self.stamps: Dict[str, Stamp] = {}  # Of a snapshot's entries, until they are reported
        self.log: List[Change] = []
        self.log_errors: List[E.CodecError] = []
        self.log_size = 0

    def add(self, record: Sequence[Any]) -> None:
        """Takes one change as the server has sent it."""
        kind, key, key_size = record[0], P.text_of(record[1]), len(record[1])
        old = self.get(key)
        was_visible = old is not None and self.is_visible(key)
        if old is not None:
            self.count -= 1
            self.size -= key_size + self._size_of(key, old)
        if kind == "rows":
            self._add_rows(change_of(record), old)
        else:
            self.hashes.pop(key, None)
            self._add_entry(kind, key, record[2], old if was_visible else None)
        new = self.stored.get(key)
        if new is not None:
            self.count += 1
            self.size += key_size + self._size_of(key, new)
        self._check_limits()
        if self.replaces:
            if self.is_reported:
                self.stamps[key] = record[3], record[4]
        elif not _is_same(old, new):
            self.log_size += len(key) + (0 if new is None or isinstance(new, HashContents) else len(new))
            if self.is_reported and (change := self._entry_difference(key, was_visible, (record[3], record[4]))):
                self.log.append(change)
            if key in self.errors:
                self.log_errors.append(_codec_error(self.errors[key], key))

    def _size_of(self, key: str, stored: Stored) -> int:
        return self.hashes.get(key, stored).size if isinstance(stored, HashContents) else len(stored)

    def _check_limits(self) -> None:
        if self.count > self.target.max_entries:
            raise E.TableTooLarge("the table has more than %d entries; raise max_entries or follow a longer prefix"
                                  % self.target.max_entries)
        if self.size > self.target.max_bytes:
            raise E.TableTooLarge("the table has more than %d bytes; raise max_bytes or follow a longer prefix"
                                  % self.target.max_bytes)

    def check_backlog(self) -> None:
        """An unfinished commit that rewrites the same keys can grow although the table does not."""
        if self.log_size > self.target.max_bytes:
            raise E.TableTooLarge("an unfinished commit has more than %d bytes" % self.target.max_bytes)

    def _add_entry(self, kind: str, key: str, data: Any, visible: Optional[Stored]) -> None:
        if kind == "collection":
            name = P.text_of(P.bytes_of(data))
            hint = " without rows=True" if name == "hash" and not self.target.has_rows else ""
            self.leave_out(key, name, "key %r: it holds a %s, which a table cannot follow%s" % (key, name, hint))
        elif kind != "put":
            self.remove(key)
        elif visible is not None and _is_same(visible, data):
            self.put(key, visible, self.values[key] if key in self.values else self.target.values[key])
        else:
            try:
                self.put(key, data, decode(self.target.codec, data))
            except E.CodecError as fault:
                self.leave_out(key, data, "key %r: %s" % (key, fault))

    def _add_rows(self, change: Change, old: Optional[Stored]) -> None:
        key, draft = change.key, self.hashes.get(change.key)
        if draft is None:
            #  A snapshot starts empty, but its rows are compared with those that the table had.
            known = self.target.stored.get(key) if self.replaces else old
            if isinstance(known, HashContents):
                draft = HashDraft(known, self.replaces or change.value["reset"], key, False)
            else:
                draft = HashDraft(HashContents(), True, key, True)
            self.put(key, draft.target, Rows(self.target, key))
        elif change.value["reset"]:
            draft = HashDraft(draft.target, True, key, draft.is_new)
        self.hashes[key] = draft
        draft.add(change, self.target.codec)

    def _entry_difference(self, key: str, was_visible: bool, stamp: Stamp) -> Optional[Change]:
        """How to report a key whose entry has changed."""
        version, ttl = stamp
        if key in self.values:
            return Change("put", key, self.values[key], version, seconds_left(ttl))
        return Change("delete", key, None, version, None) if was_visible else None

    def differences(self) -> Differences:
        """Call it before `publish`, like new_errors."""
        yield from self.log
        if self.replaces:
            old = self.target
            for key in old.values:
                yield None if key in self.stored else Change("delete", key, None, 0, None)
            for key, new in self.stored.items():
                is_same = _is_same(old.stored.get(key), new)
                yield None if is_same else self._entry_difference(key, key in old.values, self.stamps[key])
        for key, draft in self.hashes.items():
            yield from draft.differences(self.values[key])

    def new_errors(self) -> Iterator[E.CodecError]:
        """The entries and rows that this commit leaves out."""
        yield from self.log_errors
        if self.replaces:
            for key, why in self.errors.items():
                if not _is_same(self.target.stored.get(key), self.stored[key]):
                    yield _codec_error(why, key)
        for draft in self.hashes.values():
            yield from draft.new_errors()

    def publish(self) -> None:
        for draft in self.hashes.values():
            draft.publish()
        super().publish()


def _is_same(old: Optional[Stored], new: Optional[Stored]) -> bool:
    """Encoded values are compared, because decoded ones may have no equality, or the program may have modified them."""
    return type(old) is type(new) and old == new


def _codec_error(why: str, key: str, field: Optional[str] = None) -> E.CodecError:
    error = E.CodecError(why)
    error.key, error.field = key, field
    return error
