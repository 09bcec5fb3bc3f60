"""attempts: one run of a transaction's function, with the versions that it has read and the writes that it has buffered.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
from typing import Any, Dict, Iterable, List, Optional, Sequence, Tuple, TypeVar, Union

from . import _plans as P
from . import errors as E
from ._commits import Name, Record, commit_plan, is_computed, numbered, options_of, put_record, transact_request
from ._durations import Duration
from ._fences import AnyFence, Fence
from ._plans import MISSING, Key, Plan, Plans
from ._queues import ACK_TIMEOUT, JobBase, JobState, push_words
from ._requests import READ, Request
from ._runtime import Deadline
from ._wire import slot_of
from .codecs import decode

T = TypeVar("T")
ABSENT = 1 << 63  # This bit marks the version of a missing key.
POPS = ("LPOP", "RPOP", "ZPOPMIN", "ZPOPMAX")


def _read(op: str, name: Name) -> Record:
    return (op, *name, None, {"watch": True})


def _is_same(version: int, other: int) -> bool:
    return version == other or not (0 < version < ABSENT or 0 < other < ABSENT)


class Attempt:
    def __init__(self, deadline: Deadline, ticket: int = 0, reserved: bool = False) -> None:
        """An attempt has a ticket if its keys have been claimed. `reserved` means that the caller has reserved its key."""
        self.deadline, self.ticket, self.reserved = deadline, ticket, reserved
        self.prefetched: Dict[Name, Tuple[Optional[bytes], int]] = {}
        self.versions: Dict[Name, int] = {}            # The conditions of the commit
        self.values: Dict[Name, Optional[bytes]] = {}  # The results of GET
        self.writes: Dict[Name, List[Record]] = {}
        self.acks: Dict[Record, JobState] = {}
        self.ended = False
        self.conflicted = False  # Two reads of one key have seen different versions.
        self.accepted = False    # The server has accepted its commit or final check.

    def _name(self, plans: Plans, key: Key) -> Name:
        self._check_open()
        return plans.name, P.bytes_of(key)

    def _check_open(self) -> None:
        if self.ended:
            raise E.Closed("the transaction has ended; use it only inside its function")

    async def _run(self, plan: Plan[T], optimistic: bool = True) -> T:
        """With a claim or a reservation, requests must not queue behind the client's others, which may be waiting for it."""
        for request in plan[0]:
            request.optimistic, request.unordered = optimistic, bool(self.ticket) or self.reserved
            if optimistic or request.unordered:  # These commits do not wait for each other.
                request.combinable = False
        return await self.deadline.run(plan)

    # ---------------------------------------------------------------------------------------------
    # Reads

    def _saw(self, name: Name, version: int) -> None:
        if not _is_same(self.versions.setdefault(name, version), version):
            self.conflicted = True
            raise E.Conflict("the key %r changed during the transaction, which will run again" % P.text_of(name[1]), E.MISMATCH)

    def _request(self, read: Record) -> Request:
        """A request that sees the buffered writes to its key. Delayed jobs are stored under another key."""
        name = read[1], read[2]
        writes = [write for write in self.writes.get(name, ()) if "delay" not in options_of(write)]
        if not writes and read[0] != "UPDATE":
            return Request(read, slot_of(name[1]))
        return Request(("PREVIEW", *name, ([], numbered([*writes, read]))), slot_of(name[1]))

    async def _fetch(self, *requests: Request) -> None:
        await self._run((list(requests), len))
        for request in requests:
            if request.status <= E.NOTFOUND:
                self._saw((request.record[1], request.record[2]), request.version or 0)

    async def stored(self, names: List[Name]) -> List[Optional[bytes]]:
        """The values as this transaction sees them."""
        seen: Dict[Name, Optional[bytes]] = {}
        requests: Dict[Name, Request] = {}
        for name in names:
            writes = self.writes.get(name, [])
            if any(map(is_computed, writes)):
                requests[name] = self._request(("GET", *name))
            elif writes and writes[0][0] in ("PUT", "DEL"):
                seen[name] = writes[0][3] if writes[0][0] == "PUT" else None
            elif name in self.prefetched:
                self._saw(name, self.prefetched[name][1])
                seen[name] = self.values[name] = self.prefetched[name][0]
            elif name in self.values:
                seen[name] = self.values[name]
            else:
                requests[name] = Request(_read("GET", name), slot_of(name[1]))
        if requests:
            await self._fetch(*requests.values())
        for name, request in requests.items():
            seen[name] = request.value if P.found([request]) else None
            if request.record[0] == "GET":
                self.values[name] = seen[name]
        return [seen[name] for name in names]

    async def get(self, plans: Plans, key: Key, default: Any) -> Any:
        data, = await self.stored([self._name(plans, key)])
        if data is None and default is MISSING:
            raise KeyError(key)
        return default if data is None else decode(plans.codec, data)

    async def get_many(self, plans: Plans, keys: Iterable[Key]) -> Dict[Key, Any]:
        keys = P.distinct(keys)
        values = await self.stored([self._name(plans, key) for key in keys])
        return {key: decode(plans.codec, data) for key, data in zip(keys, values) if data is not None}

    async def exists(self, plans: Plans, key: Key) -> bool:
        """It tries GET first, because programs usually read the value next."""
        name = self._name(plans, key)
        try:
            return await self.stored([name]) != [None]
        except E.Refused as fault:
            if fault.status != E.WRONGTYPE:
                raise
        request = self._request(("EXISTS", *name))
        await self._fetch(request)
        return P.found([request])

    async def run_command(self, plan: Plan[T]) -> T:
        """Runs the plan of a collection's command. The result of a write is None, unless it is a pop."""
        self._check_open()
        (request,), result = plan
        record = request.record
        if record[0] == "QUERY":
            request = self._request(record)
            await self._fetch(request)
        elif record[3][0] in POPS:
            request = await self._pop(record)
        else:
            self.buffer(plan)
            request.reply = 0, E.OK, None, 0, None
        return result([request])

    async def _pop(self, record: Record) -> Request:
        name, request = (record[1], record[2]), self._request(record)
        self.writes.setdefault(name, []).append(record)  # A concurrent pop in this transaction must get the next element.
        try:
            await self._fetch(request)
        finally:
            if request.status != E.OK:
                self.writes[name] = [write for write in self.writes[name] if write is not record]
        return request

    async def prefetch(self, names: List[Name]) -> None:
        """Reads keys at one moment. If one reply cannot hold them, the function reads them one by one."""
        request = transact_request([], [_read("GET", name) for name in names], READ)
        await self._run(([request], len))
        if request.status not in (E.TOOBIG, E.WRONGTYPE):
            for name, reply in zip(names, P.first([request])):
                padded: List[Any] = [*reply, None, 0]
                _, status, value, version = padded[:4]
                if status <= E.NOTFOUND:
                    self.prefetched[name] = value if status == E.OK else None, version or 0

    # ---------------------------------------------------------------------------------------------
    # Writes

    def buffer(self, plan: Plan[Any]) -> None:
        """Adds the write of a single-key plan to the commit."""
        self._check_open()
        record = plan[0][0].record
        self.writes.setdefault((record[1], record[2]), []).append(record)

    def _replace(self, name: Name, record: Record) -> None:
        """Drops the earlier writes that have no effect any more. Computed ones stay, because they can fail or set a TTL."""
        earlier = self.writes.get(name, [])
        if any(map(is_computed, earlier)):
            earlier.append(record)
            return
        if "keepttl" in options_of(record) and earlier and earlier[0][0] != "UPDATE":
            record = record[:4] + earlier[0][4:]  # The TTL to keep is the one that the earlier write has left.
        self.writes[name] = [record, *(push for push in earlier if "delay" in options_of(push))]

    def set(self, plans: Plans, key: Key, value: Any, ttl: Optional[Duration], keep_ttl: bool) -> None:
        name = self._name(plans, key)
        self._replace(name, put_record(plans, name[1], value, plans.times(ttl, keep_ttl)))

    def delete(self, plans: Plans, key: Key) -> None:
        name = self._name(plans, key)
        self._replace(name, ("DEL", *name))

    def add(self, plans: Plans, key: Key, amount: Union[int, float], initial: Union[int, float], ttl: Optional[Duration],
            initial_ttl: Optional[Duration]) -> None:
        for number in amount, initial:
            if isinstance(number, bool) or not isinstance(number, (int, float)):
                raise TypeError("add needs an int or a float, not %s" % type(number).__name__)
            if isinstance(number, int) and not -2**63 <= number < 2**63:
                raise ValueError("add needs an integer that fits in 64 bits, not %d" % number)
        self.buffer(plans.add(key, amount, initial, ttl, initial_ttl, None))

    def push(self, plans: Plans, key: Key, values: Sequence[Any], delay: Optional[Duration]) -> None:
        name, options = self._name(plans, key), {"queue": True, **P.delay_options(delay)}
        if values:
            self.writes.setdefault(name, []).append(("UPDATE", *name, push_words(plans, values), options))

    def ack(self, job: JobBase) -> None:
        if not isinstance(job, JobBase):
            raise TypeError("expected a Job, not %s" % type(job).__name__)
        state = job._state
        self.acks[("ACK", *self._name(state.queue.plans, state.queue.key), state.receipt)] = state

    # ---------------------------------------------------------------------------------------------
    # The commit

    def _read_one_moment(self) -> bool:
        return len(self.versions) < 2 or all(name in self.prefetched and name in self.values for name in self.versions)

    async def _send(self, writes: List[Record], fence: AnyFence) -> bool:
        if self.conflicted:
            return False
        if not writes and not isinstance(fence, Fence) and self._read_one_moment():
            return True
        conditions = [(*name, version) for name, version in self.versions.items()]
        options = {"ticket": self.ticket} if self.ticket else {}
        plan = commit_plan(conditions, writes, fence, **options)
        if writes and self.acks:  # Like any ACK, it is retried through a slow failover.
            plan[0][0].timeout = max(self.deadline.per_request, min(self.deadline.left(), ACK_TIMEOUT))
        self.accepted = await self._run(plan, bool(conditions))
        return self.accepted

    async def commit(self, fence: AnyFence) -> bool:
        """Returns False after a conflict."""
        writes = [write for records in self.writes.values() for write in records]
        with contextlib.ExitStack() as stack:
            leases = [stack.enter_context(job.renewed.settling()) for job in self.acks.values() if job.renewed]
            try:
                if not await self._send([*writes, *self.acks], fence):
                    return False
            except E.LeaseLost:
                if len(leases) == len(self.acks) == 1:  # With several jobs, the next renewal shows which one it was.
                    leases[0].gone()
                raise
            for job in self.acks.values():
                job.settled = True
            for lease in leases:
                lease.end()
        return True

    async def saw_inconsistent_state(self) -> bool:
        """If the check fails, the function's own error is the more useful one to report."""
        with contextlib.suppress(E.Error):
            return not await self._send([], None)
        return False
