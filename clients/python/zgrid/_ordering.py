"""ordering: makes one client's requests for a key take effect in the order in which they were made.

The server keeps that order on one connection, except for transactions and for requests that it rejects.

SPDX-License-Identifier: MPL-2.0
"""
import heapq
from collections import deque
from typing import Any, Callable, Deque, Dict, Iterable, List, Optional, Set, Tuple

from ._losers import Losers
from ._requests import DONE, FLYING, LATER, NEVER, READ, WAITS, WRITE, Request
from ._wire import packer

Name = Tuple[Any, Any]  # A map and a key
ORDINARY, OPTIMISTIC = 1, 2  # Bits for the groups whose requests may share a turn


def _is_under_way(request: Request) -> bool:
    return request.state <= FLYING and request.link is not None


def _with_options(request: Request, options: Dict[str, Any], pack: Callable[[Any], bytes]) -> bytes:
    record, end = request.record, len(request.data)
    if len(record) > 4:
        end -= len(pack(record[4]))
        options.update(record[4] or ())
    #  The encoded id, key and value are reused in an array of six elements, with nil for a missing value.
    return b"".join((b"\x96", request.data[1:end], b"\xc0" * (4 - len(record)), pack(options)))


class Lane:
    """The requests of one slot that wait for another attempt, and the later ones that must not overtake them."""

    def __init__(self) -> None:
        self.due = 0.0
        self.waiting: List[Request] = []            # A heap
        self.ahead: Optional[List[Request]] = None  # The slot's requests that may still be rejected, once they are known

    @staticmethod
    def survey(lanes: Dict[int, "Lane"], unanswered: Iterable[Request]) -> None:
        """Finds the requests that are ahead of new lanes, in one pass for all of them."""
        ahead: Dict[int, List[Request]] = {}
        for slot, lane in lanes.items():
            if lane.ahead is None and slot >= 0:
                lane.ahead = ahead[slot] = []
        if ahead:
            for request in unanswered:
                if request.slot in ahead and _is_under_way(request) and not request.unordered:
                    ahead[request.slot].append(request)

    def add(self, request: Request) -> None:
        heapq.heappush(self.waiting, request)

    def prune(self) -> None:
        """Drops the requests that were given up, which would otherwise pile up for as long as there is no server."""
        while self.due == NEVER and self.waiting and self.waiting[0].state == DONE:
            heapq.heappop(self.waiting)

    def precedes(self, request: Request) -> bool:
        return bool(self.waiting) and self.waiting[0] < request

    def take(self) -> List[Request]:
        """Removes the requests to send. There are none until those ahead have been answered."""
        if self.ahead and any(map(_is_under_way, self.ahead)):
            return []
        taken = [request for request in self.waiting if request.state == LATER]
        self.waiting = []
        moves = max((request.moves for request in taken), default=0)
        for request in taken:
            request.moves = moves  # This count selects the connection, which must be the same for all.
        return taken


class Runs:
    """Keeps pipelined requests in order when a primary rejects one write and would execute the next. Each request names its
    key's previous write in the option `after`, and the primary rejects it unless that write has been executed."""

    def __init__(self, unanswered: Dict[int, Request]) -> None:
        self.unanswered, self.pack = unanswered, packer()
        self.last: Dict[Tuple[Any, ...], int] = {}  # The id of the last write that was sent, by map and key
        self.abandoned: Dict[int, Optional[bytes]] = {}  # The sessions of those that were cancelled or timed out in flight

    def abandon(self, request: Request) -> None:
        """The next request must still name this one, which links it to the earlier writes."""
        if self.last.get(request.record[1:3]) == request.id:
            self.abandoned[request.id] = request.guard

    def blocks(self, request: Request) -> bool:
        """Whether it must wait for a reply, because `after` cannot name a write of another session."""
        write = self.unanswered.get(self.last.get(request.record[1:3], 0))
        return write is not None and write.state == FLYING and request.guard not in (None, write.guard)

    def send(self, requests: List[Request]) -> List[bytes]:
        """Returns the bytes to send for the requests of one message."""
        unanswered, ack, parts = self.unanswered, next(iter(self.unanswered), 0), []
        if len(self.last) + len(self.abandoned) > 2 * len(unanswered) + 1024:
            self.abandoned = {number: session for number, session in self.abandoned.items() if number > ack}
            self.last = {name: number for name, number in self.last.items() if number in unanswered or number in self.abandoned}
        last = self.last
        for request in requests:
            op, data = request.record[0], request.data
            #  ACK and LEASE only concern a lease.
            if request.slot >= 0 and request.kind <= WRITE and op not in ("ACK", "LEASE") and not request.unordered:
                name = request.record[1:3]
                before = last.get(name, 0)
                if ack <= before < request.id:
                    data = self._follow(request, before, ack)
                if request.guard and op != "TAKE":  # Any worker may get any job, so takes need no order among themselves.
                    last[name] = request.id
            parts.append(data)
        return parts

    def _follow(self, request: Request, before: int, ack: int) -> bytes:
        write = self.unanswered.get(before)
        if write is not None:
            session = write.guard if write.state == FLYING else None
        else:  # A retry has waited for the earlier writes, and the abandoned one may never be executed.
            session = None if request.refusals else self.abandoned.get(before)
        if session is None:
            return request.data
        #  A write gets its session from the WITH at the start of its message.
        options: Dict[str, Any] = {"after": before}
        if not request.guard:
            options.update(session=session, ack=ack)
        return _with_options(request, options, self.pack)


class Parking:
    """Lets a request wait at its primary while a transaction has locked its key. Later requests for the key stay in the client
    meanwhile, because the primary would reject them, or execute them first."""

    MARGIN = 0.4  # A write that is still parked at its deadline would end as MAYBE, so the last attempts do not park.

    def __init__(self) -> None:
        self.parked: Dict[object, Request] = {}
        self.pack = packer()

    @staticmethod
    def _name(request: Request) -> object:
        return request if request.lane < 0 or request.kind >= WAITS else request.record[1:3]

    def accept(self, request: Request, now: float, timeout: float) -> bool:
        """Accepts an offer to park, unless the deadline is near. A request of `ask_one` has no call yet."""
        deadline = min(request.call.deadline, request.limit) if request.call else request.forsaken or request.sent_at + timeout
        request.may_park = now + self.MARGIN < deadline
        return request.may_park

    def choose(self, retries: List[Request]) -> List[Request]:
        """Only the first retry for each key may park, because another could overtake an earlier one that is rejected."""
        first: Dict[object, Request] = {}
        for request in retries:
            if request.state == LATER and first.setdefault(self._name(request), request) is not request:
                request.may_park = False
        return retries

    def admit(self, request: Request) -> bool:
        """Returns whether the request may be sent now. Otherwise `land` returns it later."""
        name, parks, request.may_park = self._name(request), request.may_park, False
        ahead = self.parked.get(name)
        if ahead is not None and ahead.followers is not None:
            request.state, request.link = LATER, None
            ahead.followers.append(request)
            return False
        if parks:
            self.parked[name], request.followers = request, []
        return True

    def encode(self, request: Request, data: bytes) -> bytes:
        return data if request.followers is None else _with_options(request, {"park": True}, self.pack)

    def land(self, request: Request) -> List[Request]:
        """Removes a parked request, and returns those that have waited for it."""
        if request.followers is None:
            return []
        name, followers, request.followers = self._name(request), request.followers, None
        if self.parked.get(name) is not request:  # It is the copy of a cancelled request.
            return []
        del self.parked[name]
        return [follower for follower in followers if follower.state == LATER]


class ReadGate:
    """Holds a write back until the earlier reads of its key are answered. Otherwise a read that has to be retried would see
    the write. Later requests for the key wait behind the write."""

    def __init__(self) -> None:
        self.reads: Dict[Tuple[Any, ...], int] = {}  # The number of unanswered reads, by map and key
        self.held: Dict[Tuple[Any, ...], Deque[Request]] = {}

    def admit(self, request: Request) -> bool:
        """Returns whether the request may be sent now. Otherwise `finish` returns it later."""
        if request.slot < 0 or request.kind > WRITE or request.unordered:
            return True
        name = request.record[1:3]
        if name in self.reads and (request.kind == WRITE or name in self.held):
            self.held.setdefault(name, deque()).append(request)
            return False
        self._count(name, request)
        return True

    def _count(self, name: Tuple[Any, ...], request: Request) -> None:
        if request.kind == READ and not request.optimistic:
            request.blocks_writes = True
            self.reads[name] = self.reads.get(name, 0) + 1

    def finish(self, read: Request) -> List[Request]:
        """Removes a read that was answered or given up, and returns the requests that may be sent now."""
        name, read.blocks_writes = read.record[1:3], False
        if others := self.reads.pop(name) - 1:
            self.reads[name] = others
            return []
        ready, line = [], self.held.pop(name, None)
        while line and (line[0].kind == READ or name not in self.reads):
            request = line.popleft()
            if request.state != DONE:
                self._count(name, request)
                ready.append(request)
        if line:
            self.held[name] = line
        return ready


def _names(request: Request) -> Set[Name]:
    record = request.record
    pairs = [record[1:3]] if request.slot >= 0 else []
    try:
        if record[0] in ("TRANSACT", "EXEC"):
            pairs += [condition[:2] for condition in record[3][0]]
            pairs += [inner[2:4] for inner in record[3][1] if inner[1] != "HELD"]  # HELD names a lock, not an entry.
        return {(name, key.encode() if isinstance(key, str) else key) for name, key in pairs}
    except (TypeError, ValueError, LookupError):  # The server will reject this raw request.
        return set()


class _Turn:
    """Consecutive requests for one key that may be in flight together."""

    def __init__(self, name: Name, groups: int) -> None:
        self.name, self.groups = name, groups
        self.requests: Set[Request] = set()


class TransactionGate:
    """Orders transactions with the other requests for their keys. Each key has a line of turns, and a request may be sent
    once its turn is first in all of its lines.

    Ordinary requests share a turn, because the server orders them. Optimistic ones do too, because a conflict can reorder
    them anyway, and commits that are bound to fail would delay all others. Any other transaction has its own turn.

    A call that takes several requests makes a reservation, which waits like a transaction but is never sent. It keeps its
    turn until the call ends, and the call's requests bypass the gate."""

    def __init__(self, unanswered: Iterable[Request]) -> None:
        self.lines: Dict[Name, Deque[_Turn]] = {}
        self.turns: Dict[Request, List[_Turn]] = {}
        self.held: Dict[Request, int] = {}  # The number of lines in which each still has to wait
        self.transactions = 0
        self.losers = Losers()
        for request in unanswered:
            self.admit(request)

    def unanswered(self) -> List[Request]:
        return list(self.turns)

    def is_needed(self) -> bool:
        return bool(self.transactions or self.held)

    def admit(self, request: Request) -> bool:
        """Returns whether the request may be sent now. Otherwise `finish` returns it later."""
        if request.kind >= WAITS or request.unordered:
            return True
        is_transaction = request.record[0] == "TRANSACT"
        groups = (0 if is_transaction else ORDINARY) | (OPTIMISTIC if request.optimistic else 0)
        turns = self.turns[request] = []
        self.transactions += is_transaction
        for name in _names(request):
            line = self.lines.setdefault(name, deque())
            if not line or not line[-1].groups & groups:
                line.append(_Turn(name, groups))
            turn = line[-1]
            turns.append(turn)
            turn.groups &= groups
            turn.requests.add(request)
            if len(line) > 1:
                self.held[request] = self.held.get(request, 0) + 1
        return request not in self.held

    def finish(self, request: Request) -> List[Request]:
        """Removes a request that was answered or given up, and returns those that may be sent now."""
        if request not in self.turns:
            return []
        self.transactions -= request.record[0] == "TRANSACT"
        self.held.pop(request, None)
        ready = []
        for turn in self.turns.pop(request):
            turn.requests.discard(request)
            for follower in self._advance(turn.name):
                self.held[follower] -= 1
                if not self.held[follower]:
                    del self.held[follower]
                    ready.append(follower)
        return sorted(ready)

    def _advance(self, name: Name) -> Iterable[Request]:
        """Drops the finished turns at the front of a line, and returns the requests whose turn has come."""
        line = self.lines[name]
        while not line[0].requests:
            line.popleft()
            if not line:
                del self.lines[name]
                break
            if line[0].requests:
                return line[0].requests
        return ()
