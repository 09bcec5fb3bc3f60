"""batches: combines commits that wait only for each other into one TRANSACT.

The TransactionGate sends the commits for a key one at a time, which would cost each of them a round trip and a disk sync.
The members of a batch keep their places in the gate and their unused ids, so they can be sent again if it fails.
The next batches are then smaller, until the commit that is to blame is alone.

SPDX-License-Identifier: MPL-2.0
"""
import heapq
from typing import TYPE_CHECKING, Any, Dict, List, Set, Tuple

from . import errors as E
from ._ordering import Name, TransactionGate
from ._requests import DONE, FLYING, WRITE, Request

if TYPE_CHECKING:
    from ._core import Machine

MEMBERS_MAX, ITEMS_MAX, BYTES_MAX = 256, 4096, 256 << 10
SHRINKAGE = 4  # After a failure, the members form batches that are this many times smaller.
#  These statuses come from the transaction itself, so they also settle an earlier attempt whose reply was lost.
DECISIONS = E.MISMATCH, E.FENCED, E.NOTFOUND, E.WRONGTYPE, E.OVERFLOW, E.MALFORMED


def _options(commit: Request) -> Dict[str, Any]:
    options: Dict[str, Any] = commit.record[4] if len(commit.record) > 4 else {}
    return options


class _Builder:
    def __init__(self) -> None:
        self.members: List[Request] = []
        self.written: Set[Name] = set()
        self.replaced: Set[Name] = set()  # The keys of PUT and DEL
        self.receipts: Set[Tuple[Any, ...]] = set()
        self.items = self.bytes = 0

    def add(self, commit: Request) -> bool:
        """Adds a commit if it has the same effect in this batch as it would have after it."""
        if not commit.combinable or self.members and len(self.members) >= (self.members[0].batch_max or MEMBERS_MAX):
            return False
        conditions, records = commit.record[3]
        items, size = self.items + len(conditions) + len(records), self.bytes + len(commit.data)
        receipts = {record[2:5] for record in records if record[1] == "ACK"}
        replaced = {record[2:4] for record in records if record[1] in ("PUT", "DEL")}
        if items > ITEMS_MAX or size > BYTES_MAX or receipts & self.receipts:
            return False
        if self.members and _options(commit).get("fence") != _options(self.members[0]).get("fence"):
            return False
        if self.members and bool(receipts) != bool(self.receipts):  # An ACK lets its transaction exceed the memory limit.
            return False
        if replaced & self.written or not self.replaced.isdisjoint(commit.written) \
                or any(condition[:2] in self.written for condition in conditions):
            return False
        self.members.append(commit)
        self.written.update(commit.written)
        self.replaced |= replaced
        self.receipts |= receipts
        self.items, self.bytes = items, size
        return True

    def request(self) -> Request:
        conditions: List[Any] = []
        writes: List[Any] = []
        fences: Set[Any] = set()
        options: Dict[str, Any] = {}
        for member in self.members:
            conditions += member.record[3][0]
            writes += [record[1:] for record in member.record[3][1] if record[1] != "HELD"]
            fences.update(record[1:] for record in member.record[3][1] if record[1] == "HELD")
            options.update(_options(member))
        options.pop("deadline", None)
        if all("deadline" in _options(member) for member in self.members):
            options["deadline"] = max(_options(member)["deadline"] for member in self.members)
        records = [(number, *record) for number, record in enumerate([*writes, *fences], 1)]
        batch = Request(("TRANSACT", None, None, (conditions, records), options), -1, WRITE)
        batch.members, batch.written, batch.first_id = self.members, list(self.written), self.members[0].id
        return batch


def _gather(gate: TransactionGate, first: Request) -> _Builder:
    builder, candidates = _Builder(), [first]
    depths: Dict[Name, int] = {}   # How many turns at the front of each line belong to the batch
    waits: Dict[Request, int] = {}  # In how many lines a request waits for anything but the batch
    while candidates:
        commit = heapq.heappop(candidates)
        if not builder.add(commit):
            continue
        for turn in gate.turns[commit]:
            line = gate.lines[turn.name]
            depth = depths[turn.name] = depths.get(turn.name, 0) + 1
            for follower in line[depth].requests if depth < len(line) else ():
                waits[follower] = waits.get(follower, gate.held[follower]) - 1
                if not waits[follower]:
                    heapq.heappush(candidates, follower)
    return builder


def combine(machine: "Machine", gate: TransactionGate, ready: Request) -> Request:
    """Returns the request whose turn has come, or a batch that begins with it."""
    if not ready.combinable:
        return ready
    builder = _gather(gate, ready)
    if len(builder.members) < 2:
        return ready
    batch = builder.request()
    batch.id = machine.last_id = machine.last_id + 1
    batch.data = machine.pack((batch.id,) + batch.record)
    for member in batch.members:
        member.batch, member.batch_max = batch, max(1, len(batch.members) // SHRINKAGE)
    machine.open[batch.id] = batch
    return batch


def _may_have_run(batch: Request) -> bool:
    return batch.doubt or batch.state in (FLYING, DONE)


def inherit_state(member: Request, batch: Request) -> None:
    """Makes a member that is given up report what has happened to its batch."""
    member.doubt, member.refused, member.cause = _may_have_run(batch), batch.refused, batch.cause


def finished(machine: "Machine", gate: TransactionGate, request: Request) -> None:
    """Called when a request was answered or given up. A member that was reported as not executed must never be sent."""
    batch, request.batch = request.batch, None
    if batch and batch.state != DONE and (not _may_have_run(batch) or all(one.state == DONE for one in batch.members)):
        machine._give_up(batch)
    for member in request.members:
        if member.state == DONE:
            continue
        if request.status in (E.OK, E.MAYBE):
            machine._finish(member, *request.reply[1:])
        elif request.doubt and request.status not in DECISIONS:
            machine._finish(member, E.MAYBE, None, 0, request.meta)
        else:
            member.batch = None
            if member not in gate.held:
                machine._place(member)
