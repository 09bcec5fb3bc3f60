"""sessions: remembers where a session has written, so that a closing client can end it there.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Dict, List, Tuple

SLOTS = 16384


class SessionUse:
    def __init__(self, hello: Dict[str, Any]) -> None:
        self.session, self.partitions = hello.get("session"), hello.get("partitions", 0)
        self.can_end = bool(hello.get("bye"))
        self.slots = bytearray(SLOTS + 1)  # The last byte takes the writes that have no slot, whose index is -1.

    def bye_records(self) -> List[Tuple[Any, ...]]:
        """Returns one record for each partition in which the session has written."""
        partitions, slot = set(), -1
        while self.can_end and (slot := self.slots.find(1, slot + 1, SLOTS)) >= 0:
            partitions.add(slot * self.partitions // SLOTS)
        return [("BYE", None, None, None, {"partition": one, "session": self.session}) for one in sorted(partitions)]
