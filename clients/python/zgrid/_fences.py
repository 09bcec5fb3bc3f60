"""fences: the condition "this lock is still held with this token".

SPDX-License-Identifier: MPL-2.0
"""
from dataclasses import dataclass
from typing import Any, Tuple, Union

from ._plans import Key, bytes_of, text_of


@dataclass(frozen=True)
class Fence:
    """Names one acquisition of a lock, leadership or kept entry. A call with this fence raises Fenced once that has ended.

    Get it from their attribute `fence`. Another process can unpickle it, or rebuild it from its three fields."""

    map: str
    key: Key
    token: int

    def __post_init__(self) -> None:
        if not isinstance(self.map, str) or type(self.token) is not int:
            raise TypeError("a fence needs a map name, a key and an integer token, not %r" % (self,))
        if not self.map or not 0 < self.token < 2**64:
            raise ValueError("a fence needs a map name and the positive token of a lock, not %r" % (self,))
        object.__setattr__(self, "key", text_of(bytes_of(self.key)))  # The keys "job" and b"job" name the same lock.


AnyFence = Union[Fence, int, None]


def held_record(fence: Fence) -> Tuple[Any, ...]:
    return "HELD", fence.map, bytes_of(fence.key), fence.token
