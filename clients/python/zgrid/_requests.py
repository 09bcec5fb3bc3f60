"""requests: the calls, requests and links that the state machine works on.

SPDX-License-Identifier: MPL-2.0
"""
import copy
from typing import Any, Callable, Iterable, List, Optional, Sequence, Tuple

from . import errors as E
from ._wire import Frames

NEVER = float("inf")
SILENCE = 0.5       # Without a reply for so long, a request is lost; then twice as long, up to eight times
SLOW_TRANSFER = 0.25  # A transfer is slow if it still advances this long after a request was sent
CONGESTION = 1.5    # How long after a slow transfer the other connections may need to recover
STARVED_MAX = 4.0   # The longest silence that congestion explains
TRANSFER_MAX = 120.0  # The longest time for which a transfer keeps a CHANGES open
BODY = 1 << 20      # Bytes in a message, unless a single request is larger
QUEUED, FLYING, LATER, DONE = range(4)
IDLE, CONNECTING, OPEN = range(3)
READ, WRITE, UNGUARDED, WAITS, POLLS = range(5)  # UNGUARDED: a write without a session; WAITS: LOCK; POLLS: CHANGES, WAIT
POLL_SLOT = -2  # CHANGES goes to the router, but its retries must not delay the other requests without a slot.
UNORDERED_LANE = -3  # Unordered requests wait here for their retries, so that they delay no others.
#  The writes whose callers need the value of a successful reply
RETURNS_VALUE = frozenset(("GETDEL", "GETPUT", "INCR", "DECR", "INCRBYFLOAT", "APPEND", "SETRANGE", "UPDATE", "EXEC",
                           "TAKE", "REQUEUE", "LOCK", "TRYLOCK", "KEEP", "OWN"))


class Call:
    """Requests that one caller waits for together."""

    __slots__ = ("requests", "left", "waiter", "asked_at", "deadline", "patience")

    def __init__(self, requests: Sequence["Request"], waiter: Any = None) -> None:
        self.requests, self.left, self.waiter = requests, len(requests), waiter
        self.asked_at = self.deadline = NEVER
        self.patience = 0.0  # Seconds that a bulk call may still take after each of its replies

    def begin(self, now: float, timeout: float) -> None:
        self.asked_at, self.deadline = now, now + timeout
        if self.requests[0].is_bulk:
            self.patience = timeout


class Request:
    """One record and its state. The class has the values that most requests never change."""

    id = 0
    first_id = 0  # The original id of a request that was moved to a new session
    data = b""
    state = QUEUED
    link: Optional["Link"] = None
    guard: Optional[bytes] = None  # The session that it was sent under
    call: Optional[Call] = None
    then: Optional[Callable[["Link", "Request"], None]] = None  # Of the client's own questions
    losses = moves = refusals = 0
    sent_at = 0.0
    doubt = False      # An attempt without an answer may have been executed
    forsaken = 0.0     # A LOCK or TAKE that nobody waits for any more: until when it is asked for
    cancelled = False  # Another thread has asked that it be given up
    timeout = 0.0      # Seconds, or 0 for the client's timeout
    renew = False      # It needs another id, under another session
    cause = ""         # Of the last refusal
    refused = 0
    wrong_cluster = False  # It was given up because only a cluster with another name has answered
    may_park = False   # Its primary has offered to keep it until a locked key is free
    followers: Optional[List["Request"]] = None  # While it is parked: the later requests for its key
    stamp = -1         # Of the copy that is made of its reply; -1: none
    optimistic = False  # It is a read or a conditional commit of `transact`, which retries after a conflict
    unordered = False   # It neither waits for the client's other requests nor holds them back
    background = False  # It belongs to background work, which needs to learn early why there is no connection
    is_bulk = False     # It is the first request of a call whose timeout begins again with each reply
    has_turn = False    # It begins a slice of a bulk call, which later calls are waiting for
    reserves = False    # It is never sent, and only reserves a turn in the TransactionGate
    blocks_writes = False  # It is a read that the ReadGate has counted
    limit = NEVER       # The time at which it is given up, whatever its timeout and wait are
    combinable = False  # It is a commit that may join a batch
    batch_max = 0       # The size limit of a batch that begins with it, or 0 for the default
    sent_after = 0      # The requests up to this id had been made before this commit was sent
    batch: Optional["Request"] = None  # The batch that is sent in its place
    members: Sequence["Request"] = ()  # The commits that this batch contains
    written: Sequence[Tuple[str, bytes]] = ()  # The maps and keys that a TRANSACT writes, if they are known
    reply: Sequence[Any] = (0, -1, None, 0, None)  # id, status, value, version, meta

    def __init__(self, record: Tuple[Any, ...], slot: int = -1, kind: int = READ) -> None:
        self.record, self.slot, self.kind = record, slot, kind

    def __lt__(self, other: "Request") -> bool:
        """Requests sort in the order in which the program made them."""
        return (self.first_id or self.id) < (other.first_id or other.id)

    def set_timeout(self, seconds: float) -> None:
        """Replaces the client's timeout, and tells the server."""
        op, name, key, value, options = (self.record + (None,) * 4)[:5]
        self.record = (op, name, key, value, {**(options or {}), "deadline": max(1, round(seconds * 1000))})
        self.timeout = seconds

    def renumber(self, number: int, pack: Callable[[Any], bytes]) -> None:
        self.first_id = self.first_id or self.id
        self.id, self.renew, self.losses = number, False, 0
        self.data = pack((number,) + self.record)

    def outcome(self, status: int, meta: Any) -> Tuple[int, Any]:
        """Returns the status and meta to report. A dropped value becomes MAYBE, because None would mean there was none."""
        if isinstance(meta, dict) and meta.get("dropped") and self._expects_value(status):
            return E.MAYBE, {"error": "the request was executed, but the server no longer has its result"}
        return status, meta

    def _expects_value(self, status: int) -> bool:
        op, options = self.record[0], len(self.record) > 4 and self.record[4] or {}
        if op == "PUT":
            return bool(options.get("get")) and status in (E.OK, E.EXISTS, E.MISMATCH)
        if op == "CAS":
            return status == E.MISMATCH
        return status == E.OK and op in RETURNS_VALUE

    def undo(self) -> "Request":
        """Returns the request that gives back what this LOCK or TAKE was granted."""
        op, name, key = self.record[:3]
        record = ("UNLOCK", name, key, self.value) if op == "LOCK" \
            else ("ACK", name, key, self.value[0], {"release": True, "unseen": True})
        return Request(record, self.slot, WRITE)

    def forsaken_copy(self, until: float, pack: Callable[[Any], bytes]) -> "Request":
        """Returns a copy without a caller. A LOCK gets the shortest wait, which takes it out of the server's queue."""
        other = copy.copy(self)
        other.call, other.forsaken = None, until
        if self.kind == WAITS:
            options = self.record[4]
            other.record = self.record[:4] + ({**options, "wait": min(options.get("wait", 0), 1)},)
            other.data, other.doubt = pack((other.id,) + other.record), True
        return other

    @property
    def lane(self) -> int:
        return UNORDERED_LANE if self.unordered else self.slot

    @property
    def writes(self) -> bool:
        return READ < self.kind < POLLS

    @property
    def acquires(self) -> bool:
        return self.record[0] in ("LOCK", "TAKE")

    @property
    def is_renewal(self) -> bool:
        """Whether it extends the life of a kept entry, a lock or a job."""
        op, options = self.record[0], len(self.record) > 4 and self.record[4] or ()
        return op in ("RENEW", "LEASE") or (op in ("KEEP", "OWN") and "owner" in options) or (op == "ACK" and "px" in options)

    @property
    def ends_on_close(self) -> bool:
        return self.kind >= WAITS or self.record[0] in ("TAKE", "PING") \
            or (self.background and self.record[0] in ("RENEW", "LEASE", "ACK", "PEXPIRE"))

    @property
    def silent_until(self) -> float:
        """Until then, a missing reply is expected."""
        if self.kind == POLLS and self.record[0] == "TRANSACT":  # A claim is answered only when its turn has come.
            return self.sent_at + self.timeout
        wait: float = self.record[4].get("wait", 0) if self.kind == POLLS else 0
        return self.sent_at + wait / 1000

    @property
    def transfer_until(self) -> float:
        """Until then, a transfer on its connection explains a missing reply."""
        return self.link.progress_at + SILENCE if self.link and self.state == FLYING else -NEVER

    def extend_for_transfer(self) -> None:
        """Keeps a CHANGES open during a transfer, because its watch would only ask for the same changes again."""
        if self.call and self.record[0] == "CHANGES":
            self.call.deadline = max(self.call.deadline, min(self.transfer_until, self.sent_at + TRANSFER_MAX))

    @property
    def status(self) -> int:
        status: int = self.reply[1]
        return status

    @property
    def value(self) -> Any:
        return self.reply[2]

    @property
    def version(self) -> int:
        version: int = self.reply[3]
        return version

    @property
    def meta(self) -> Any:
        return self.reply[4]


def note_congestion(links: Iterable["Link"], requests: Iterable[Request]) -> None:
    """A client's connections usually share a network link. If that is slow, TCP can starve some while others advance."""
    slow = {request.link for request in requests
            if request.state == FLYING and request.link and request.link.carried_at >= request.sent_at + SLOW_TRANSFER}
    for link in links:
        for other in slow - {link}:
            link.congested_until = max(link.congested_until, other.carried_at + CONGESTION)


class Link:
    """A connection to an endpoint, open or not."""

    def __init__(self, endpoint: str) -> None:
        self.endpoint = endpoint
        self.state = IDLE
        self.frames = Frames()
        self.queue: List[Request] = []
        self.flying = 0         # Requests in flight, except for LOCK, CHANGES and WAIT
        self.bytes = 0          # Theirs
        self.dirty = False      # It is in Machine.busy
        self.mixed = False      # There is a LOCK, CHANGES or WAIT in its queue, or something that is not to be sent any more
        self.out: List[bytes] = []
        self.since = 0.0        # When it began to connect
        self.reached = False    # The current attempt has made its TCP connection
        self.heard_at = 0.0
        self.progress_at = -NEVER  # When a transfer that delays its replies last advanced, here or between members
        self.carried_at = -NEVER  # When a transfer on this connection itself last advanced
        self.congested_until = -NEVER  # Until then, a slow transfer on another connection may starve this one
        self.shunned_until = 0.0
        self.shuns = 0
        self.pushes = 0         # Number of the last push INVALIDATE
        self.tells = False      # It owns partitions, and tells when keys change
        self.confirmed_at = 0.0  # When the latest tracked read that it has answered was sent
        self.transport: Any = None  # The front end's

    def note_progress(self, is_carrying: bool, is_relaying: bool, now: float) -> None:
        if is_carrying:
            self.carried_at = now
        if is_carrying or is_relaying:
            self.progress_at = now

    def starved_until(self, since: float) -> float:
        """Until then, congestion explains why there is no reply to what was sent at this time."""
        return min(self.congested_until, max(since, self.progress_at) + STARVED_MAX)

    def is_carrying(self, requests: List[Request], now: float) -> bool:
        """Whether one of these requests is part of a slow transfer here, so that a return to its owner would resend it."""
        return max(self.progress_at + SILENCE, self.congested_until) > now and any(
            request.slot >= 0 and request.kind <= WRITE and (request.sent_at + SILENCE <= now or len(request.data) > BODY)
            for request in requests)

    def awaits_handshake(self) -> bool:
        """Whether one of the client's own questions is waiting for the connection to open."""
        return self.state == CONNECTING and bool(self.queue) and self.queue[0].then is not None
