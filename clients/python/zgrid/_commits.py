"""commits: conditions and writes in one TRANSACT request.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any, Callable, Dict, Iterable, List, Sequence, Tuple

from . import _plans as P
from . import errors as E
from ._fences import AnyFence, Fence, held_record
from ._plans import Plan, Plans
from ._requests import READ, WRITE, Request
from .codecs import encode

Name = Tuple[str, bytes]  # A map and a key
Record = Tuple[Any, ...]  # A request without its id


def numbered(records: Iterable[Record]) -> List[Record]:
    return [(number,) + record for number, record in enumerate(records, 1)]


def options_of(record: Record) -> Dict[str, Any]:
    options: Dict[str, Any] = record[4] if len(record) > 4 else {}
    return options


def is_computed(write: Record) -> bool:
    """Whether it is an increment or a collection command, which only the server can evaluate."""
    return write[0] not in ("PUT", "DEL", "ACK") and "queue" not in options_of(write)


def put_record(plans: Plans, key: bytes, value: Any, options: Dict[str, Any]) -> Record:
    return ("PUT", plans.name, key, encode(plans.codec, value)) + ((options,) if options else ())


def transact_request(conditions: Sequence[Record], records: Iterable[Record], kind: int, **options: Any) -> Request:
    return Request(("TRANSACT", None, None, (conditions, numbered(records))) + ((options,) if options else ()), -1, kind)


def _committed(requests: List[Request]) -> bool:
    if requests[0].status == E.MISMATCH:
        return False
    if requests[0].status == E.NOTFOUND:
        raise E.LeaseLost("the transaction was not committed, because the lease of its job had ended; use a longer "
                          "lease, or open the queue with renew=True", E.NOTFOUND)
    P.first(requests)
    return True


def commit_plan(conditions: Sequence[Record], writes: Sequence[Record], fence: AnyFence, **options: Any) -> Plan[bool]:
    """The result is whether the conditions held."""
    records = list(writes)
    if isinstance(fence, Fence):
        records.append(held_record(fence))
    elif writes and fence is not None:
        options["fence"] = fence
    request = transact_request(conditions, records, WRITE if writes else READ, **options)
    request.written = [(write[1], write[2]) for write in writes]
    request.combinable = bool(writes)
    return [request], _committed


def commit(plans_of: Callable[[Any], Plans], expect: Iterable[Record], put: Iterable[Record],
           delete: Iterable[Record], fence: AnyFence) -> Plan[bool]:
    """The plan of Grid.commit. plans_of resolves a map or its name."""
    conditions = []
    for target, key, version in expect:
        if not isinstance(version, int) or version < 0:
            raise TypeError("a condition needs a version from Map.entry, or 0 for a missing key, not %r" % (version,))
        conditions.append((plans_of(target).name, P.bytes_of(key), version))
    writes = []
    for target, key, value, *ttl in put:
        plans = plans_of(target)
        writes.append(put_record(plans, P.bytes_of(key), value, plans.times(*ttl)))
    writes += [("DEL", plans_of(target).name, P.bytes_of(key)) for target, key in delete]
    return commit_plan(conditions, writes, fence)
