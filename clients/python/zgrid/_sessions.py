"""sessions: names the session in each message, and remembers where it has written, so that a closing client can end it there.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Callable, Dict, List, Optional, Tuple

SLOTS = 16384
HEADS_MAX = 4


class Heads:
    """Encodes the WITH record at the start of a message."""

    def __init__(self, pack: Callable[[Any], bytes]) -> None:
        self.pack = pack
        self.encoded: Dict[bytes, bytes] = {}  # By session, without the number behind `ack`
        self.clock_offset: Optional[float] = None  # The cluster's time minus the client's, if it has AP maps

    def encode(self, session: bytes, ack: int, now: float) -> bytes:
        if self.clock_offset is not None:  # AP maps recognize a write that has been delayed.
            sent = round((now + self.clock_offset) * 1000)
            return self.pack((1, "WITH", None, None, None, {"session": session, "ack": ack, "sent": sent}))
        head = self.encoded.get(session)
        if head is None:
            if len(self.encoded) >= HEADS_MAX:
                self.encoded.clear()
            head = self.encoded[session] = self.pack((1, "WITH", None, None, None, {"session": session, "ack": 0}))[:-1]
        return head + self.pack(ack)


class SessionUse:
    def __init__(self, hello: Dict[str, Any]) -> None:
        self.session, self.partitions = hello.get("session"), hello.get("partitions", 0)
        self.can_end = self.session is not None
        self.slots = bytearray(SLOTS + 1)  # The last byte takes the writes that have no slot, whose index is -1.

    def bye_records(self) -> List[Tuple[Any, ...]]:
        """Returns one record for each partition in which the session has written."""
        partitions, slot = set(), -1
        while self.can_end and (slot := self.slots.find(1, slot + 1, SLOTS)) >= 0:
            partitions.add(slot * self.partitions // SLOTS)
        return [("BYE", None, None, None, {"partition": one, "session": self.session}) for one in sorted(partitions)]
