"""contents: what a followed table shows to its readers. A commit becomes visible in one step.

SPDX-License-Identifier: MPL-2.0
"""
import copy
import threading
from typing import Any, Callable, Dict, Generic, ItemsView, Iterator, KeysView, Mapping, Optional, TypeVar, Union, ValuesView

from ._plans import GONE, Key, text_of
from .codecs import Codec

S = TypeVar("S")


class Items(Generic[S]):
    """The entries of a table, or the rows of a hash."""

    def __init__(self) -> None:
        self.stored: Dict[str, S] = {}    # Every item as the server has it, including those that are left out
        self.values: Dict[str, Any] = {}  # The decoded items, which readers see
        self.size = 0                     # Bytes of names and encoded values


class HashContents(Items[bytes]):
    owned = loading = False


Stored = Union[bytes, str, HashContents]  # An encoded value, the type of a collection that is left out, or a hash
NO_HASH = HashContents()


class Contents(Items[Stored]):
    """A read of one value takes no lock unless it has overlapped with `publish`, so readers do not slow each other down."""

    def __init__(self, codec: Codec, has_rows: bool, max_entries: int, max_bytes: int) -> None:
        super().__init__()
        self.codec, self.has_rows, self.max_entries, self.max_bytes = codec, has_rows, max_entries, max_bytes
        self.lock = threading.RLock()
        self.publishing: Optional[Callable[[], None]] = None
        self.resume: Callable[[], object] = lambda: None  # Lets a read of rows resume a suspended table

    def publish(self, change: Callable[[], None]) -> None:
        """The function must write each value only once, and must be safe to repeat."""
        with self.lock:
            self.publishing = change
            try:
                change()
            finally:
                self.publishing = None

    def forked(self) -> None:
        """Another thread of the parent may have held the lock, or have been in the middle of a commit."""
        self.lock = threading.RLock()
        if self.publishing:
            self.publish(self.publishing)

    def hash(self, key: str) -> HashContents:
        stored = self.stored.get(key)
        return stored if isinstance(stored, HashContents) else NO_HASH

    def value(self, key: Key) -> Any:
        name = text_of(key) if isinstance(key, bytes) else key
        value = self.values.get(name, GONE)
        if self.publishing:
            with self.lock:
                value = self.values.get(name, GONE)
        if value is GONE:
            raise KeyError(name)
        return value

    def row(self, key: str, field: Key) -> Any:
        """Returns GONE if there is no such row."""
        name = text_of(field) if isinstance(field, bytes) else field
        value = self.hash(key).values.get(name, GONE)
        if self.publishing:
            with self.lock:
                value = self.hash(key).values.get(name, GONE)
        return value

    def count(self) -> int:
        with self.lock:
            return len(self.values)

    def shallow_copy(self) -> Dict[str, Any]:
        with self.lock:
            return self.values.copy()

    def deep_copy(self) -> Dict[str, Any]:
        """Like shallow_copy, but the rows in it do not follow later changes."""
        if not self.has_rows:
            return self.shallow_copy()
        frozen = Contents(self.codec, True, self.max_entries, self.max_bytes)
        with self.lock:
            values = self.values.copy()
            for key, stored in self.stored.items():
                if isinstance(stored, HashContents):
                    twin = frozen.stored[key] = copy.copy(stored)
                    twin.stored, twin.values = {}, stored.values.copy()
                    values[key] = Rows(frozen, key)
        return values


class Rows(Mapping[str, Any]):
    """A read-only view of the hash under one key of a followed table. It shows the current rows, and is empty while the key
    holds no hash. Iteration, `keys`, `items` and `values` use a copy."""

    def __init__(self, contents: Contents, key: str) -> None:
        self._contents, self._key = contents, key

    def _read(self, function: Callable[[HashContents], S]) -> S:
        self._contents.resume()
        with self._contents.lock:
            return function(self._contents.hash(self._key))

    @property
    def owned(self) -> bool:
        """Whether it is an owned table, and not an ordinary hash."""
        return self._read(lambda rows: rows.owned)

    @property
    def loading(self) -> bool:
        """Whether its owner is loading rows in pieces. They all appear in one commit when it has finished."""
        return self._read(lambda rows: rows.loading)

    def get(self, field: Key, default: Any = None) -> Any:
        self._contents.resume()
        value = self._contents.row(self._key, field)
        return default if value is GONE else value

    def __getitem__(self, field: Key) -> Any:
        value = self.get(field, GONE)
        if value is GONE:
            raise KeyError(field)
        return value

    def __contains__(self, field: Any) -> bool:
        return self.get(field, GONE) is not GONE

    def __len__(self) -> int:
        return self._read(lambda rows: len(rows.values))

    def __iter__(self) -> Iterator[str]:
        return iter(self._read(lambda rows: list(rows.values)))

    def copy(self) -> Dict[str, Any]:
        """The current rows as a dict, all from the same state."""
        return self._read(lambda rows: rows.values.copy())

    def keys(self) -> KeysView[str]:
        return self.copy().keys()

    def items(self) -> ItemsView[str, Any]:
        return self.copy().items()

    def values(self) -> ValuesView[Any]:
        return self.copy().values()

    def __repr__(self) -> str:
        return "<%d rows of %r%s>" % (len(self), self._key, ", loading" if self.loading else "")
