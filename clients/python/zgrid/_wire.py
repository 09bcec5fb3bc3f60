"""wire: bytes of the protocol. Frames of ZMTP 3, MessagePack records, slots of keys. No sockets.

SPDX-License-Identifier: MPL-2.0
"""
from binascii import crc_hqx
from enum import Enum, auto
from typing import Any, List, NamedTuple, Optional, Tuple

import msgpack

SIGNATURE = b"ZG\x01"
SLOTS = 16384
FRAME_MAX = 2**31 - 1
HANDSHAKE_MAX = 2048  # Bytes of a server before the connection is open


User = Optional[Tuple[str, str]]  # Name and password


class Login(NamedTuple):
    """A User whose repr hides the password."""

    name: str
    password: str

    def __repr__(self) -> str:
        return "<user %r>" % self.name


def _command(name: bytes, body: bytes) -> bytes:
    size = 1 + len(name) + len(body)
    return (bytes((4, size)) if size < 256 else b"\x06" + size.to_bytes(8, "big")) + bytes((len(name),)) + name + body


#  Asks the server to repeat its PONG while a transfer delays replies.
ASK_FOR_PROGRESS = _command(b"PING", b"\0\0progress")
_SHORT = [bytes((0, size)) for size in range(256)]


def frame(body: bytes) -> bytes:
    """A message of one frame."""
    size = len(body)
    return (_SHORT[size] if size < 256 else b"\x02" + size.to_bytes(8, "big")) + body


REFUSED = "unknown user or wrong password; use the secret from a key file"


class CauseKind(Enum):
    """The connection failures that the client treats differently."""

    OTHER = auto()
    LOGIN_REFUSED = auto()
    WRONG_CLUSTER = auto()
    TOO_OLD = auto()
    HANDSHAKE_FAILED = auto()
    SHORTAGE = auto()


class Cause(NamedTuple):
    """Why a connection has failed. Only the kind may decide anything, because the text can quote the peer."""

    text: str
    kind: CauseKind = CauseKind.OTHER


class Broken(Exception):
    """The other end does not speak this protocol; the connection must end."""

    def __init__(self, text: str, kind: CauseKind = CauseKind.OTHER) -> None:
        super().__init__(text)
        self.cause = Cause(text, kind)


class Denied(Broken):
    """The server says why it ends an open connection."""


class Frames:
    """Takes a stream apart into messages."""

    def __init__(self, socket_type: bytes = b"DEALER", user: User = None) -> None:
        self.metadata = b"\x0bSocket-Type" + len(socket_type).to_bytes(4, "big") + socket_type
        self.user = user
        self.mechanism = b"PLAIN" if user else b"NULL"
        self.open = False
        self.greeted = False
        self.rest = bytearray()
        self.parts: List[bytes] = []
        self.wanted = 0  # Bytes until the next frame is complete, if it is a long one
        self.answer = b""  # To be sent
        self.has_report = False  # The server has reported an arriving upload
        self.has_relay_report = False  # The server has reported a transfer between members

    def begin(self) -> bytes:
        """What a client sends first: ZMTP 3.0, its mechanism, and who it is."""
        first = b"\xff\0\0\0\0\0\0\0\x01\x7f\x03\0" + self.mechanism
        if not self.user:
            return first.ljust(64, b"\0") + _command(b"READY", self.metadata)
        names = [word.encode() for word in self.user]
        return first.ljust(64, b"\0") + _command(b"HELLO", b"".join(bytes((len(name),)) + name for name in names))

    def feed(self, data: bytes) -> List[List[bytes]]:
        """The messages that are complete with these bytes: each a list of frames."""
        self.rest += data
        if len(self.rest) < self.wanted:
            return []
        messages: List[List[bytes]] = []
        at = 0 if self.greeted else self._greeting()
        while True:
            found = self._next(at)
            if found is None:
                break
            flags, start, at = found
            body = bytes(memoryview(self.rest)[start:at])
            if flags & 4:
                self._command(body)
            elif not self.open:
                raise Broken("received a message before READY")
            else:
                self.parts.append(body)
                if not flags & 1:
                    messages.append(self.parts)
                    self.parts = []
        del self.rest[:at]
        return messages

    def take_progress(self) -> Tuple[bool, bool]:
        """Whether the bytes that were fed last show a transfer on this connection, and one between members."""
        is_carrying, is_relaying = self.has_report or bool(self.rest or self.parts), self.has_relay_report
        self.has_report = self.has_relay_report = False
        return self.open and is_carrying, self.open and is_relaying

    def _next(self, at: int) -> Optional[Tuple[int, int, int]]:
        """Flags, beginning and end of the frame here; None: it is not complete."""
        self.wanted = 0
        if not self.greeted or len(self.rest) < at + 2:
            return None
        flags = self.rest[at]
        start = at + (9 if flags & 2 else 2)
        if flags & 0xf8:
            raise Broken("the peer is not a ZeroMQ socket")
        if len(self.rest) < start:
            return None
        end = start + int.from_bytes(self.rest[at + 1:start], "big")
        if end - start > (FRAME_MAX if self.open else HANDSHAKE_MAX):
            raise Broken("received an oversized frame of %d bytes" % (end - start))
        if len(self.rest) < end:
            self.wanted = end - at
            return None
        return flags, start, end

    def _greeting(self) -> int:
        """Reads it; where the frames begin."""
        if (self.rest and self.rest[0] != 0xFF) or (len(self.rest) > 9 and not self.rest[9] & 1):
            raise Broken("not a zgrid server: it sent %r" % bytes(self.rest[:20]))
        if len(self.rest) > 10 and self.rest[10] < 3:
            raise Broken("the server uses a ZMTP version older than 3.0")
        if len(self.rest) < 64:
            return 0
        if self.rest[12:32].rstrip(b"\0") != self.mechanism:
            raise Broken("the server requires security mechanism %r" % bytes(self.rest[12:32].rstrip(b"\0")))
        self.greeted = True
        return 64

    def _command(self, body: bytes) -> None:
        if body.startswith(b"\x05READY"):
            self.open = True
        elif body.startswith(b"\x07WELCOME"):
            self.answer += _command(b"INITIATE", self.metadata)
        elif body.startswith(b"\x05ERROR") and self.open:
            raise Denied(body[7:].decode("utf-8", "replace"))
        elif body.startswith(b"\x05ERROR"):
            raise Broken(REFUSED, CauseKind.LOGIN_REFUSED) if self.user else Broken("handshake rejected: %r" % body[7:])
        elif body.startswith(b"\x04PING"):
            self.answer += _command(b"PONG", body[7:23])
        elif body == b"\x04PONGprogress":
            self.has_report = True
        elif body == b"\x04PONGrelaying":
            self.has_relay_report = True


BRACE = ord("{")  # Searching bytes for an int is several times faster than searching them for bytes.


def slot_of(key: bytes) -> int:
    """Where a key belongs: the part in braces counts, if there is one."""
    if BRACE in key:
        start = key.index(b"{") + 1
        end = key.find(b"}", start)
        if end > start:
            key = key[start:end]
    return crc_hqx(key, 0) & 16383


def packer() -> Any:
    """Encodes records. One for each handle: it is not safe for threads."""
    return msgpack.Packer(use_bin_type=True).pack


def unpacker() -> Any:
    """Decodes records: bytes stay bytes, names are text."""
    return msgpack.Unpacker(raw=False, strict_map_key=False, unicode_errors="replace", max_buffer_size=FRAME_MAX)
