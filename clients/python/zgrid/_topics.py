"""topics: what a subscriber says and hears, without sockets (doc/reference/protocol.md, section 15).

It asks its server for a sign of life while nothing arrives: a subscription to a token, which is answered.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
from collections import deque
from time import monotonic
from typing import Deque, Dict, List, Optional, Sequence, Tuple

from . import errors as E
from ._identity import Identity
from ._plans import Key, Plan, bytes_of, first, text_of
from ._requests import NEVER, Request
from ._safety import Safety
from ._wire import SIGNATURE, Broken, Cause, CauseKind, Denied, Frames, User, frame, unpacker

QUIET = 1.0   # Then it asks
DEAD = 5.0    # Then it connects to another member: longer than a failover takes
PATIENCE = 1.0  # For each step of connecting, if there are other members to try; doubled with each round
PUBLISHERS_MAX = 1024  # Members whose message numbers are remembered, for each topic
AGAIN = 0.05  # After no member has taken it


def topic_of(channel: Key) -> bytes:
    """A name with one of * ? [ and \\ is a pattern."""
    name = bytes_of(channel)
    if not 0 < len(name) < 256 or b"\0" in name:
        raise ValueError("a channel name must be 1 to 255 bytes with no zero byte: %r" % (channel,))
    return (b"p" if re.search(rb"[*?\[\\]", name) else b"c") + name + b"\0"


class Topics:
    def __init__(self, channels: Sequence[Key]) -> None:
        if not channels:
            raise ValueError("at least one channel or pattern is required")
        self.topics = [topic_of(channel) for channel in channels]
        self.messages: Deque[Tuple[str, bytes]] = deque()
        self.lost = 0          # A gap of unknown size counts as one
        self.unpacker = unpacker()
        self.numbers: Dict[Tuple[bytes, int], int] = {}  # The last message on this connection, by topic and publisher
        self.confirmed = False

    def connect(self, now: float, patience: float, user: User = None) -> bytes:
        """What to send first on a new connection. patience: seconds that each step of the handshake may take."""
        self.frames = Frames(b"SUB", user)
        self.tokens: List[bytes] = []
        self.subscribed = False
        self.heard_at = self.asked_at = now
        self.unanswered_since: Optional[float] = None
        self.patience = patience
        return self.frames.begin()

    def disconnected(self) -> None:
        """Counts a gap if the connection was in use. Messages can arrive before all members have confirmed it."""
        self.lost += self.confirmed or bool(self.numbers)
        self.confirmed, self.numbers = False, {}

    def receive(self, data: bytes, now: float) -> bytes:
        """Returns what to send. Raises Broken."""
        self.heard_at, self.unanswered_since = now, None
        try:
            for parts in self.frames.feed(data):
                self._take(parts)
        except (ValueError, TypeError) as fault:
            self.unpacker = unpacker()
            raise Broken(str(fault)) from fault
        answer, self.frames.answer = self.frames.answer, b""
        if self.frames.open and not self.subscribed:
            self.subscribed = True
            answer += b"".join(frame(b"\x01" + topic) for topic in self.topics) + self._ask(now)
        return answer

    def tick(self, read_at: float, now: float) -> bytes:
        """Call it after a read that began at read_at and found nothing. Returns what to send, or raises Broken.

        Only an unanswered probe counts against the server, never the time in which the program did not look."""
        if not self.frames.open:
            if read_at - self.heard_at >= self.patience:
                raise Broken("not responding")
        elif self.unanswered_since is not None and read_at - self.unanswered_since >= DEAD - QUIET:
            raise Broken("the server stopped responding")
        elif now - max(self.heard_at, self.asked_at) >= (QUIET if self.confirmed else QUIET / 2):
            return self._ask(now)
        return b""

    def _ask(self, now: float) -> bytes:
        """Until the subscription is confirmed, earlier tokens stay valid: a distant server may still answer them."""
        data = b""
        if self.confirmed:
            data, self.tokens = b"".join(frame(b"\x00" + token) for token in self.tokens), []
        self.tokens.append(b"s" + os.urandom(8).hex().encode() + b"\0")
        self.asked_at = now
        if self.unanswered_since is None:
            self.unanswered_since = now
        return data + frame(b"\x01" + self.tokens[-1])

    def _take(self, parts: List[bytes]) -> None:
        topic, body = parts[0], parts[-1]
        if topic in self.tokens:
            self.confirmed = True
        if topic not in self.topics or body[:3] != SIGNATURE:
            return
        if len(self.numbers) > PUBLISHERS_MAX * len(self.topics):
            #  Most of these members have left the cluster. Forgetting their numbers could hide a gap, so it counts as one.
            self.numbers.clear()
            self.lost += 1
        self.unpacker.feed(memoryview(body)[3:])
        for message in self.unpacker:
            publisher, channel, number, data = message[:4]
            before = self.numbers.get((topic, publisher), number - 1)
            self.lost += number - before - 1 if number > before else 1  # Otherwise the publisher has restarted.
            self.numbers[topic, publisher] = number
            self.messages.append((text_of(channel), data))


class Attempts:
    """Chooses the members that a subscriber tries, until one confirms the subscription or the timeout has passed."""

    def __init__(self, timeout: float, safety: Safety, configured: List[str], identity: Identity) -> None:
        self.safety, self.configured, self.identity = safety, configured, identity
        self.end = monotonic() + timeout
        self.rounds = 0
        self.why = Cause("no server accepts subscriptions")

    def left(self) -> float:
        """The seconds that remain. Raises Unavailable if there are none."""
        seconds = self.end - monotonic()
        if seconds <= 0:
            text, kind = self.why
            raise E.ClusterMismatch(text, E.CLUSTER_MISMATCH) if kind is CauseKind.WRONG_CLUSTER else E.Unavailable(text)
        return seconds

    def next_round(self) -> Plan[List[Tuple[str, float]]]:
        """Asks for the members. The result has their endpoints, from a random one on, each with its patience."""
        def result(requests: List[Request]) -> List[Tuple[str, float]]:
            if requests[0].status == E.TIMEOUT and self.rounds:
                return []
            ports = "routers" if self.safety.context or self.identity.name else "pubsub"  # Only those speak TLS and answer HELLO.
            ends = [end for end in first(requests).get(ports) or [] if end.startswith("tcp://")]
            start = os.urandom(1)[0] % len(ends) if ends else 0
            ends = ends[start:] + ends[:start]
            #  A single server may be behind NAT, where only the port that this client was given is reachable.
            if len(ends) == len(self.configured) == 1 and ends != self.configured:
                ends += self.configured
            patience = PATIENCE * 2 ** min(self.rounds, 5) if len(ends) > 1 else NEVER
            self.rounds += 1
            return [(end, patience) for end in ends]
        request = Request(("ROUTES",))
        request.timeout = self.left()
        return [request], result

    def begin(self, endpoint: str) -> None:
        """Notes the cause to report if the time runs out before this member answers."""
        self.why = Cause("%s: not responding" % endpoint)

    def failed(self, endpoint: str, fault: Exception) -> None:
        """Notes why a member could not be used. Raises Refused if the user lacks the permission."""
        if isinstance(fault, Denied):
            raise E.error_of(E.DENIED, "SUBSCRIBE", {"error": str(fault)}) from None
        if not isinstance(fault, ConnectionRefusedError):
            self.safety.handshake_failed()
        kind = fault.cause.kind if isinstance(fault, Broken) else CauseKind.OTHER
        self.why = Cause("%s: %s" % (endpoint, str(fault) or "not responding"), kind)


class Failure:
    """Why reconnecting in the background has failed."""

    def __init__(self, error: Exception) -> None:
        self.error, self.at = error, monotonic()

    def is_outdated(self) -> bool:
        """A program that was busy during an outage should not be told of it after it may have ended."""
        return isinstance(self.error, (E.Unavailable, E.Timeout)) and monotonic() - self.at > QUIET
