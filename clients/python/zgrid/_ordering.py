"""ordering: makes one client's requests for a key take effect in the order in which they were made.

The server keeps that order on one connection, except for transactions and for requests that it rejects.

SPDX-License-Identifier: MPL-2.0
"""
import heapq
from typing import Any, Dict, Iterable, List, Optional, Set, Tuple

from ._requests import FLYING, LATER, WAITS, WRITE, Request

Name = Tuple[Any, Any]  # A map and a key


def _is_under_way(request: Request) -> bool:
    return request.state <= FLYING and request.link is not None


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
                if request.slot in ahead and _is_under_way(request):
                    ahead[request.slot].append(request)

    def add(self, request: Request) -> None:
        heapq.heappush(self.waiting, request)

    def precedes(self, request: Request) -> bool:
        return bool(self.waiting) and self.waiting[0] < request

    def take(self, limit: Optional[int]) -> List[Request]:
        """Removes the next requests to send. There are none until those ahead have been answered."""
        if self.ahead and any(map(_is_under_way, self.ahead)):
            return []
        taken: List[Request] = []
        self.ahead = []
        while self.waiting and len(self.ahead) != limit:
            request = heapq.heappop(self.waiting)
            if request.state == LATER:
                taken.append(request)
                if request.kind < WAITS:
                    self.ahead.append(request)
        moves = max((request.moves for request in taken), default=0)
        for request in taken:
            request.moves = moves  # This count selects the connection, which must be the same for all.
        return taken


class SentWrites:
    """The last write that was sent for each key. The server may reject one message and accept the next, so a key's later
    requests either share a message with that write or wait for its reply."""

    def __init__(self, unanswered: Dict[int, Request]) -> None:
        self.unanswered = unanswered
        self.ids: Dict[Tuple[Any, ...], int] = {}

    def add(self, message: List[Request]) -> None:
        if len(self.ids) > 2 * len(self.unanswered) + 1024:
            self.ids = {name: number for name, number in self.ids.items() if number in self.unanswered}
        for request in message:
            #  The workers of a queue are independent, so they need not wait for each other.
            if request.kind == WRITE and request.state == FLYING and request.record[0] not in ("TAKE", "ACK"):
                self.ids[request.record[1:3]] = request.id

    def blocks(self, request: Request) -> bool:
        write = self.unanswered.get(self.ids.get(request.record[1:3], 0))
        return write is not None and write.state == FLYING


def _names(request: Request) -> Set[Name]:
    record = request.record
    pairs = [record[1:3]] if request.slot >= 0 else []
    try:
        if record[0] in ("TRANSACT", "EXEC"):
            pairs += [condition[:2] for condition in record[3][0]] + [inner[2:4] for inner in record[3][1]]
        return {(name, key.encode() if isinstance(key, str) else key) for name, key in pairs}
    except (TypeError, ValueError, LookupError):  # The server will reject this raw request.
        return set()


class _Turn:
    """A request's place among the others for its keys."""

    def __init__(self, request: Request) -> None:
        self.request, self.names = request, _names(request)
        self.is_transaction = request.record[0] == "TRANSACT"
        self.blockers = 0
        self.followers: List[_Turn] = []


class TransactionGate:
    """Holds a TRANSACT until the earlier requests for its keys are answered, and later requests until it is answered."""

    def __init__(self, unanswered: Iterable[Request]) -> None:
        self.turns: Dict[Request, _Turn] = {}
        self.last: Dict[Name, _Turn] = {}        # Each key's latest transaction
        self.since: Dict[Name, Set[_Turn]] = {}  # Each key's other requests after that transaction
        self.transactions = 0
        for request in unanswered:
            self.admit(request)

    def unanswered(self) -> List[Request]:
        return list(self.turns)

    def admit(self, request: Request) -> bool:
        """Returns whether the request may be sent now. Otherwise `finish` returns it later."""
        if request.kind >= WAITS:
            return True
        turn = self.turns[request] = _Turn(request)
        self.transactions += turn.is_transaction
        blockers = {self.last[name] for name in turn.names if name in self.last}
        for name in turn.names:
            if turn.is_transaction:
                blockers.update(self.since.pop(name, ()))
                self.last[name] = turn
            else:
                self.since.setdefault(name, set()).add(turn)
        for blocker in blockers:
            blocker.followers.append(turn)
        turn.blockers = len(blockers)
        return not blockers

    def finish(self, request: Request) -> List[Request]:
        """Returns the requests that may be sent now. One that ends while it is held keeps its place until its turn comes,
        because its followers must still wait for the requests before it."""
        turn = self.turns.pop(request, None)
        ended, ready = [turn] if turn and not turn.blockers else [], []
        while ended:
            turn = ended.pop()
            self._remove(turn)
            for follower in turn.followers:
                follower.blockers -= 1
                if follower.blockers:
                    continue
                if follower.request in self.turns:
                    ready.append(follower.request)
                else:
                    ended.append(follower)
        return sorted(ready)

    def _remove(self, turn: _Turn) -> None:
        self.transactions -= turn.is_transaction
        for name in turn.names:
            if self.last.get(name) is turn:
                del self.last[name]
            elif name in self.since:
                self.since[name].discard(turn)
                if not self.since[name]:
                    del self.since[name]
