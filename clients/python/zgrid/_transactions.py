"""transactions: conditions and writes in one TRANSACT request, and optimistic transactions that retry on conflict.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import random
from typing import Any, Awaitable, Callable, Dict, Iterable, List, Optional, Sequence, Tuple, TypeVar

from . import _plans as P
from . import errors as E
from ._plans import MISSING, Key, Plan, Plans
from ._queues import ACK_TIMEOUT, JobBase, JobState, push_words
from ._requests import READ, WRITE, Request
from ._runtime import TRANSIENT, Deadline, Runtime
from ._wire import slot_of
from .codecs import decode, encode

T = TypeVar("T")
Name = Tuple[str, bytes]               # A map and a key
Read = Tuple[Optional[bytes], int]     # The stored value, or None, and the version
Record = Tuple[Any, ...]               # A request without its id
PAUSE_MIN, PAUSE_MAX = 0.004, 0.5      # Seconds between two attempts
# After that many conflicts, attempts come in bursts with only the shortest pause, so that no transaction keeps losing.
PATIENT_CONFLICTS, BURST = 10, 5


def _request(conditions: Sequence[Record], records: Iterable[Record], kind: int) -> List[Request]:
    numbered = [(number,) + record for number, record in enumerate(records, 1)]
    return [Request(("TRANSACT", None, None, (conditions, numbered)), -1, kind)]


def _commit(conditions: Sequence[Record], writes: Sequence[Record], fence: Optional[int]) -> Plan[bool]:
    def result(requests: List[Request]) -> bool:
        if requests[0].status == E.MISMATCH:
            return False
        if requests[0].status == E.NOTFOUND:
            raise E.LeaseLost("the transaction was not committed, because the lease of its job had ended; use a longer "
                              "lease or call extend", E.NOTFOUND)
        P.first(requests)
        return True
    requests = _request(conditions, writes, WRITE if writes else READ)
    if writes and fence is not None:
        requests[0].record += (P.required({"fence": fence}),)
    elif any(write[0] in ("UPDATE", "ACK") for write in writes):
        requests[0].record += (P.NEEDS_0_4,)
    requests[0].written = [(write[1], write[2]) for write in writes]
    return requests, result


def _optimistic(plan: Plan[T]) -> Plan[T]:
    for request in plan[0]:
        request.optimistic = True
    return plan


def _put(plans: Plans, key: bytes, value: Any, options: Dict[str, Any]) -> Record:
    return ("PUT", plans.name, key, encode(plans.codec, value)) + ((options,) if options else ())


def _get(name: Name) -> Record:
    return ("GET", *name, None, {"watch": True})


def _read_of(name: Name, reply: Sequence[Any]) -> Read:
    _, status, value, version, meta = (*reply, None, 0, None)[:5]
    if status > E.NOTFOUND:
        raise E.error_of(status, "GET %r %r" % (name[0], P.text_of(name[1])), meta)
    return value if status == E.OK else None, version or 0


def commit(plans_of: Callable[[Any], Plans], expect: Iterable[Record], put: Iterable[Record],
           delete: Iterable[Record], fence: Optional[int]) -> Plan[bool]:
    """The plan of Grid.commit. plans_of resolves a map or its name."""
    conditions = []
    for target, key, version in expect:
        if not isinstance(version, int) or version < 0:
            raise TypeError("a condition needs a version from Map.entry, or 0 for a missing key, not %r" % (version,))
        conditions.append((plans_of(target).name, P.bytes_of(key), version))
    writes = []
    for target, key, value, *ttl in put:
        plans = plans_of(target)
        writes.append(_put(plans, P.bytes_of(key), value, plans.times(*ttl)))
    writes += [("DEL", plans_of(target).name, P.bytes_of(key)) for target, key in delete]
    return _commit(conditions, writes, fence)


class Attempt:
    """One run of a transaction's function."""

    def __init__(self, deadline: Deadline, prefetched: Dict[Name, Read]) -> None:
        self.deadline, self.prefetched = deadline, prefetched
        self.reads: Dict[Name, Read] = {}
        self.writes: Dict[Name, Record] = {}
        self.pushes: Dict[Name, List[Record]] = {}
        self.acks: Dict[Record, JobState] = {}
        self.ended = False

    def _name(self, plans: Plans, key: Key) -> Name:
        if self.ended:
            raise E.Closed("the transaction has ended; use it only inside its function")
        return plans.name, P.bytes_of(key)

    async def _stored(self, names: List[Name]) -> List[Optional[bytes]]:
        """The values as this transaction sees them."""
        unknown = [name for name in names if name not in self.reads and name not in self.writes]
        self.reads.update((name, self.prefetched[name]) for name in unknown if name in self.prefetched)
        unknown = [name for name in unknown if name not in self.prefetched]
        if unknown:
            requests = [Request(_get(name), slot_of(name[1])) for name in unknown]
            await self.deadline.run(_optimistic((requests, len)))
            for name, request in zip(unknown, requests):
                self.reads.setdefault(name, _read_of(name, request.reply))  # Another task may have read it meanwhile.
        return [self._value(name) for name in names]

    def _value(self, name: Name) -> Optional[bytes]:
        write = self.writes.get(name)
        if write is None:
            return self.reads[name][0]
        return write[3] if write[0] == "PUT" else None

    async def get(self, plans: Plans, key: Key, default: Any) -> Any:
        data, = await self._stored([self._name(plans, key)])
        if data is None and default is MISSING:
            raise KeyError(key)
        return default if data is None else decode(plans.codec, data)

    async def get_many(self, plans: Plans, keys: Iterable[Key]) -> Dict[Key, Any]:
        keys = P.distinct(keys)
        values = await self._stored([self._name(plans, key) for key in keys])
        return {key: decode(plans.codec, data) for key, data in zip(keys, values) if data is not None}

    async def exists(self, plans: Plans, key: Key) -> bool:
        return await self._stored([self._name(plans, key)]) != [None]

    def set(self, plans: Plans, key: Key, value: Any, ttl: Optional[float], keep_ttl: bool) -> None:
        name, options = self._name(plans, key), plans.times(ttl, keep_ttl)
        if keep_ttl and name in self.writes:  # The TTL to keep is the one that the earlier write has left.
            options = self.writes[name][4] if len(self.writes[name]) > 4 else {}
        self._drop_pushes(name)
        self.writes[name] = _put(plans, name[1], value, options)

    def delete(self, plans: Plans, key: Key) -> None:
        name = self._name(plans, key)
        self._drop_pushes(name)
        self.writes[name] = ("DEL", *name)

    def _drop_pushes(self, name: Name) -> None:
        """Replacing a queue discards the jobs that were pushed before, except delayed ones, which are stored elsewhere."""
        if name in self.pushes:
            self.pushes[name] = [push for push in self.pushes[name] if "delay" in push[4]]

    def push(self, plans: Plans, key: Key, values: Sequence[Any], delay: Optional[float]) -> None:
        name, options = self._name(plans, key), {"queue": True, **P.delay_options(delay)}
        if values:
            self.pushes.setdefault(name, []).append(("UPDATE", *name, push_words(plans, values), options))

    def ack(self, job: JobBase) -> None:
        if not isinstance(job, JobBase):
            raise TypeError("expected a Job, not %s" % type(job).__name__)
        state = job._state
        self.acks[("ACK", *self._name(state.queue.plans, state.queue.key), state.receipt)] = state

    async def _send(self, writes: List[Record], fence: Optional[int]) -> bool:
        """Reads that all come from one moment need no check."""
        if not writes and (len(self.reads) < 2 or self.reads.keys() <= self.prefetched.keys()):
            return True
        plan = _commit([(*name, version) for name, (_, version) in self.reads.items()], writes, fence)
        if writes and self.acks:  # Like any ACK, it is retried through a slow failover.
            plan[0][0].timeout = max(self.deadline.per_request, min(self.deadline.left(), ACK_TIMEOUT))
        return await self.deadline.run(_optimistic(plan) if self.reads else plan)

    async def commit(self, fence: Optional[int]) -> bool:
        """Returns False after a conflict."""
        pushes = [push for queue in self.pushes.values() for push in queue]
        if not await self._send([*self.writes.values(), *pushes, *self.acks], fence):
            return False
        for job in self.acks.values():
            job.settled = True
        return True

    async def saw_inconsistent_state(self) -> bool:
        """If the check fails, the function's own error is the more useful one to report."""
        with contextlib.suppress(E.Error):
            return not await self._send([], None)
        return False

    async def read_again(self) -> Dict[Name, Read]:
        """Reads the same keys at one moment. If one reply cannot hold them, the next attempt reads them one by one."""
        names = list(self.reads)
        try:
            replies = await self.deadline.run(_optimistic((_request([], map(_get, names), READ), P.first)))
        except E.Refused as fault:
            if fault.status != E.TOOBIG:
                raise
            return {}
        return {name: _read_of(name, reply) for name, reply in zip(names, replies)}


async def transact(runtime: Runtime, function: Callable[[Attempt], Awaitable[T]], timeout: float, fence: Optional[int]) -> T:
    if not timeout > 0:
        raise ValueError("timeout must be more than 0 seconds, not %r" % timeout)
    deadline, backoff, conflicts = Deadline(runtime, timeout), PAUSE_MIN, 0
    attempt = Attempt(deadline, {})
    while True:
        try:
            try:
                result = await function(attempt)
            finally:
                attempt.ended = True
        except Exception as fault:
            if isinstance(fault, TRANSIENT) or not await attempt.saw_inconsistent_state():
                raise
        else:
            if await attempt.commit(fence):
                return result
        conflicts += 1
        pause = PAUSE_MIN if conflicts > PATIENT_CONFLICTS and conflicts % BURST else backoff
        if deadline.left() <= pause:
            raise E.Conflict("the transaction still conflicted with other writes after %g s; nothing was changed" % timeout,
                             E.MISMATCH)
        await runtime.sleep(random.uniform(pause / 2, pause))
        backoff = min(4 * backoff, PAUSE_MAX, timeout / 20)
        attempt = Attempt(deadline, await attempt.read_again())
