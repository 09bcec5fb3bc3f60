"""identity: keeps a client with its cluster when another cluster takes over an address.

SPDX-License-Identifier: MPL-2.0
"""
import logging
from typing import Any, Dict, Optional, Sequence

from . import errors as E
from ._wire import SIGNATURE, Broken, CauseKind, Frames, User, frame, packer, unpacker

LEVEL_MIN = 7  # The lowest format level that has every feature of this client


class Identity:
    """What a client knows about its cluster. It outlives connections, event loops and forks."""

    def __init__(self, name: Optional[str] = None) -> None:
        self.name = name  # None until a server reports one
        self.id: Optional[str] = None
        self.logged = ""

    def learn(self, hello: Dict[str, Any]) -> None:
        self.name = hello.get("cluster_name", self.name)
        self.id = hello["cluster"]

    def verify(self, hello: Dict[str, Any]) -> None:
        """Raises Broken if the server is too old, or belongs to a cluster with another name."""
        if hello.get("level", 0) < LEVEL_MIN:  # It would ignore the options that it does not know, and give wrong results.
            raise Broken("the server is too old for this client; " + E.UPGRADE_ADVICE, CauseKind.TOO_OLD)
        name = hello.get("cluster_name", "")
        if self.name in (None, name):
            return
        if hello["cluster"] == self.id:
            return  # The cluster was renamed.
        text = "wrong cluster: expected %s, but the server belongs to %s" % (_describe(self.name), _describe(name))
        if self.id and text != self.logged:  # Workers and candidates wait through outages, so they see no error.
            self.logged = text
            logging.getLogger("zgrid").warning("%s", text)
        raise Broken(text, CauseKind.WRONG_CLUSTER)

    def verify_reply(self, reply: Sequence[Any]) -> None:
        if reply[1] != E.OK:
            raise Broken("not ready" if reply[1] == E.TRYAGAIN else E.NAMES[reply[1]])
        self.verify(reply[2])


def _describe(name: Optional[str]) -> str:
    return repr(name) if name else "a cluster that reports no name"


class Probe:
    """Verifies a subscriber's server on a second connection, because a subscriber cannot send HELLO."""

    def __init__(self, identity: Identity, user: User) -> None:
        self.identity, self.frames = identity, Frames(b"DEALER", user)
        self.output = self.frames.begin()  # The bytes to send before the next read
        self.verified = False

    def receive(self, data: bytes) -> None:
        if not data:
            raise Broken("connection closed by the server")
        was_open = self.frames.open
        for message in self.frames.feed(data):
            replies = unpacker()
            replies.feed(message[-1][len(SIGNATURE):])
            try:
                self.identity.verify_reply(list(replies)[0])
            except (ValueError, TypeError, LookupError, AttributeError) as fault:
                raise Broken("malformed reply: %r" % fault) from fault
            self.verified = True
        self.output, self.frames.answer = self.frames.answer, b""
        if self.frames.open and not was_open:
            self.output += frame(SIGNATURE + packer()((1, "HELLO")))
