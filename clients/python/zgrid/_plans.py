"""plans: what the methods of maps, locks and grids ask the servers, and what they make of the replies. Both front ends,
blocking and aio, execute them: a plan is a list of requests and a function for their results.

SPDX-License-Identifier: MPL-2.0
"""
from binascii import crc_hqx
from typing import Any, Callable, Dict, Iterable, List, Mapping, NamedTuple, Optional, Tuple, TypeVar, Union

from . import errors as E
from ._durations import Duration, positive, seconds_of
from ._near import Near
from ._requests import POLL_SLOT, POLLS, READ, UNGUARDED, WAITS, WRITE, Request
from ._wire import BRACE, slot_of
from .codecs import Codec, decode, encode

Key = Union[str, bytes]
#  Mapping is invariant in its keys, so Mapping[Key, Any] alone would reject a dict[str, Any].
ValuesByKey = Union[Mapping[str, Any], Mapping[bytes, Any], Mapping[Key, Any]]
T = TypeVar("T")
Plan = Tuple[List[Request], Callable[[List[Request]], T]]
Taken = Tuple[str, bytes, int, Optional[Key]]  # A job's receipt, data, number of deliveries, and failure reason
MISSING: Any = object()  # No default was given
GONE: Any = object()     # There is no entry any more
PAGE = 1000          # Entries that a SCAN looks at
LATER_PAGE = 10_000  # Later pages of a map are larger, so that the router reads several partitions for each.
WAIT_MAX = 60000     # Milliseconds of one LOCK
QUEUE_WAIT = 2000    # The longest time in milliseconds for which a server holds a WAIT
DEFAULT_MAP = "default"  # Database 0 for Redis clients


class Entry(NamedTuple):
    """A value and its version. Without an entry: None and 0."""

    value: Any
    version: int


class Reply(NamedTuple):
    """What a server has answered to Grid.request."""

    status: int
    value: Any
    version: int
    meta: Dict[str, Any]


def bytes_of(key: Key) -> bytes:
    """str as UTF-8; other bytes come back as Python has them in file names (PEP 383)."""
    if type(key) is str:
        return key.encode("utf-8", "surrogateescape")
    if type(key) is bytes:
        return key
    if isinstance(key, (bytes, bytearray)):
        return bytes(key)
    raise TypeError("keys must be str or bytes, not %s" % type(key).__name__)


def text_of(key: bytes) -> str:
    return key.decode("utf-8", "surrogateescape")


def milliseconds(duration: Duration, what: str = "ttl") -> int:
    return round(positive(duration, what) * 1000) or 1


def delay_options(delay: Optional[Duration]) -> Dict[str, Any]:
    if delay is not None and not 0 <= seconds_of(delay) < float("inf"):
        raise ValueError("delay must be 0 or more seconds, not %r" % (delay,))
    return {"delay": milliseconds(delay)} if delay else {}


def with_timeout(plan: Plan[T], seconds: Optional[Duration]) -> Plan[T]:
    """Gives a plan its own timeout. None keeps the client's."""
    if seconds is not None:
        milliseconds(seconds, "timeout")
        for request in plan[0]:
            request.set_timeout(seconds_of(seconds))
    return plan


def with_limit(plan: Plan[T], limit: float) -> Plan[T]:
    """Gives a plan up at this time, even if its timeout or wait would last longer."""
    for request in plan[0]:
        request.limit = limit
    return plan


def first(requests: List[Request]) -> Any:
    """The value of one that must succeed."""
    reply = requests[0].reply
    if reply[1]:
        raise failure(requests[0])
    return reply[2]


def failure(request: Request) -> E.Error:
    record = request.record
    what = " ".join([record[0]] + [repr(text_of(one) if isinstance(one, bytes) else one)
                                   for one in record[1:3] if one is not None])
    fault = E.error_of(request.status, what, request.meta)
    if fault.status == E.CLUSTER_MISMATCH and request.wrong_cluster:
        return fault
    if record[0] == "CHANGES" and fault.status in (E.MALFORMED, E.CLUSTER_MISMATCH):
        return (E.InvalidCursor if fault.status == E.MALFORMED else E.ForeignCursor)(str(fault), fault.status)
    #  A read has changed nothing; DESTROY has, where partitions have answered
    return E.Maybe(str(fault), E.PARTIAL) if fault.status == E.PARTIAL and request.writes else fault


def found(requests: List[Request]) -> bool:
    """True if there was an entry."""
    status: int = requests[0].reply[1]
    if status > E.NOTFOUND:
        raise failure(requests[0])
    return status == E.OK


def _taken(requests: List[Request]) -> Optional[Taken]:
    _, status, value, _, meta = requests[0].reply
    if status != E.OK and not found(requests):
        return None
    return value[0], value[1], meta.get("attempts", 1) if meta else 1, meta.get("reason") if meta else None


def distinct(keys: Iterable[Key]) -> List[Key]:
    if isinstance(keys, (str, bytes)):
        raise TypeError("expected a list of keys, not a single key")
    return list(dict.fromkeys(keys))


def names_of(keys: Iterable[Key]) -> List[Tuple[bytes, int]]:
    """Bytes and slot of many keys: without calls for each, if they are plain."""
    keys = list(keys)
    try:
        names = [key.encode() for key in keys]  # type: ignore
    except (AttributeError, UnicodeEncodeError):
        names = [bytes_of(key) for key in keys]
    if BRACE in b"".join(names):
        return [(name, slot_of(name)) for name in names]
    return [(name, crc_hqx(name, 0) & 16383) for name in names]


def held(requests: List[Request]) -> bool:
    """True if the condition of a PUT did."""
    status: int = requests[0].reply[1]
    if status > E.EXISTS:
        raise failure(requests[0])
    return status == 0


class Plans:
    """Those of one map."""

    def __init__(self, name: str, codec: Codec, ttl: Optional[Duration], near: Near) -> None:
        if not name:
            raise ValueError("the map name must not be empty")
        self.name, self.codec, self.near = name, codec, near
        self._decode = codec.decode
        self.px = None if ttl is None else milliseconds(ttl)

    def _write(self, op: str, key: Key, value: Any = None, fence: Optional[int] = None, **options: Any) -> Request:
        data = bytes_of(key)
        self.near.forget(self.name, data)
        if fence is not None:
            options["fence"] = fence
        record = (op, self.name, data, value, options) if options else (op, self.name, data, value)
        return Request(record, crc_hqx(data, 0) & 16383 if BRACE not in data else slot_of(data), WRITE)

    def _read(self, op: str, key: Key, fence: Optional[int]) -> Request:
        data = bytes_of(key)
        record = (op, self.name, data) if fence is None else (op, self.name, data, None, {"fence": fence})
        return Request(record, crc_hqx(data, 0) & 16383 if BRACE not in data else slot_of(data))

    def times(self, ttl: Optional[Duration] = None, keep_ttl: bool = False) -> Dict[str, Any]:
        if keep_ttl:
            if ttl is not None:
                raise ValueError("ttl and keep_ttl cannot be combined")
            return {"keepttl": True}
        return {"px": milliseconds(ttl)} if ttl is not None else {"px": self.px} if self.px else {}

    def get(self, key: Key, default: Any, fence: Optional[int] = None) -> Plan[Any]:
        if default is None:
            return [self._read("GET", key, fence)], self._value

        def result(requests: List[Request]) -> Any:
            if requests[0].status != E.NOTFOUND:
                return self._value(requests)
            if default is MISSING:
                raise KeyError(key)
            return default
        return [self._read("GET", key, fence)], result

    def _value(self, requests: List[Request]) -> Any:
        """None if there is no entry."""
        _, status, value, _, _ = requests[0].reply
        if status == 0:
            try:
                return self._decode(value)
            except Exception:
                decode(self.codec, value)  # Says what is wrong
        if status != E.NOTFOUND:
            raise failure(requests[0])
        return None

    def near_get(self, key: Key, default: Any) -> Plan[Any]:
        """The same, and keeps a copy."""
        data = bytes_of(key)
        request = Request(("GET", self.name, data, None, {"track": True}), slot_of(data))
        request.stamp = self.near.stamp(data)
        return [request], self.get(key, default)[1]

    def copy(self, key: Key, default: Any, now: float, max_age: float) -> Any:
        """What is kept here; MISSING: nothing that is new enough."""
        kept = self.near.find(self.name, bytes_of(key), now - max_age, now)
        if kept is None:
            return MISSING
        if kept.status == E.OK:
            return decode(self.codec, kept.value)
        if default is MISSING:
            raise KeyError(key)
        return default

    def get_many(self, names: List[Key], fence: Optional[int]) -> Plan[Dict[Key, Any]]:
        def result(requests: List[Request]) -> Dict[Key, Any]:
            values, read = {}, self._decode
            for key, request in zip(names, requests):
                _, status, value, _, _ = request.reply
                if status == 0:
                    try:
                        values[key] = read(value)
                    except Exception:
                        decode(self.codec, value)  # Says what is wrong
                elif status != E.NOTFOUND:
                    raise failure(request)
            return values
        name, more = self.name, () if fence is None else (None, {"fence": fence})
        return as_bulk([Request(("GET", name, data) + more, slot) for data, slot in names_of(names)]), result

    def entry(self, key: Key, fence: Optional[int]) -> Plan[Entry]:
        def result(requests: List[Request]) -> Entry:
            return Entry(decode(self.codec, requests[0].value), requests[0].version) if found(requests) \
                else Entry(None, 0)
        return [self._read("GET", key, fence)], result

    def set(self, key: Key, value: Any, ttl: Optional[Duration], keep_ttl: bool, if_absent: bool, if_present: bool,
            fence: Optional[int]) -> Plan[bool]:
        if not (keep_ttl or if_absent or if_present or self.px) and ttl is None and fence is None:
            data = bytes_of(key)
            if self.near.used:
                self.near.forget(self.name, data)
            return [Request(("PUT", self.name, data, encode(self.codec, value)),
                            crc_hqx(data, 0) & 16383 if BRACE not in data else slot_of(data), WRITE)], held
        options = self.times(ttl, keep_ttl)
        if if_absent:
            if if_present:
                raise ValueError("if_absent and if_present cannot be combined")
            options["nx"] = True
        elif if_present:
            options["xx"] = True
        return [self._write("PUT", key, encode(self.codec, value), fence, **options)], held

    def begin_load(self, key: bytes) -> Plan[Tuple[Any, int]]:
        """The result is the value, or GONE and a ticket for `fill`."""
        value_of = self.get(key, GONE)[1]
        return [Request(("GET", self.name, key, None, {"load": True}), slot_of(key))], \
            lambda requests: (value_of(requests), requests[0].version)

    def fill(self, key: bytes, data: bytes, ticket: int, options: Dict[str, Any]) -> Plan[bool]:
        """Stores a loaded value unless the key has changed since the ticket was issued, and returns whether it did."""
        return [self._write("PUT", key, data, None, load=True, ifversion=ticket, **options)], \
            lambda requests: requests[0].status != E.MISMATCH and held(requests)

    def set_many(self, values: ValuesByKey, ttl: Optional[Duration], fence: Optional[int]) -> Plan[None]:
        options = self.times(ttl)
        if fence is not None:
            options["fence"] = fence
        more = (options,) if options else ()
        name, codec, keys = self.name, self.codec, names_of(values)
        self.near.forget(name, *[data for data, _ in keys])
        try:
            stored = list(map(codec.encode, values.values()))
        except Exception:
            stored = [encode(codec, value) for value in values.values()]  # Says what is wrong
        return as_bulk([Request(("PUT", name, data, value) + more, slot, WRITE)
                        for (data, slot), value in zip(keys, stored)]), all_done

    def stores_none(self) -> bool:
        try:
            self.codec.encode(None)
        except Exception:
            return False
        return True

    def replace(self, key: Key, value: Any, version: Optional[int], equals: Any, ttl: Optional[Duration],
                keep_ttl: bool, fence: Optional[int]) -> Plan[int]:
        options = self.times(ttl, keep_ttl)
        if version is not None:
            options["ifversion"] = version
        if equals is not MISSING:
            options["ifeq"] = None if equals is GONE else encode(self.codec, equals)
        if version is None and equals is MISSING:
            options["xx"] = True

        def result(requests: List[Request]) -> int:
            request = requests[0]
            if request.status == E.NOTFOUND:
                raise E.Conflict("no such key %r" % (key,), request.status)
            first(requests)
            return request.version
        return [self._write("PUT", key, encode(self.codec, value), fence, **options)], result

    def delete(self, key: Key, version: Optional[int], fence: Optional[int]) -> Plan[bool]:
        options = {} if version is None else {"ifversion": version}
        return [self._write("DEL", key, None, fence, **options)], found

    def delete_many(self, keys: List[Key], fence: Optional[int]) -> Plan[int]:
        def result(requests: List[Request]) -> int:
            return sum(found([request]) for request in requests)
        return as_bulk([self._write("DEL", key, None, fence) for key in keys]), result

    def pop(self, key: Key, default: Any, fence: Optional[int]) -> Plan[Any]:
        return [self._write("GETDEL", key, None, fence)], self.get(key, default)[1]

    def exchange(self, key: Key, value: Any, ttl: Optional[Duration], fence: Optional[int]) -> Plan[Any]:
        def result(requests: List[Request]) -> Any:
            old = first(requests)
            return None if old is None else decode(self.codec, old)
        return [self._write("GETPUT", key, encode(self.codec, value), fence, **self.times(ttl))], result

    def add(self, key: Key, amount: Union[int, float], initial: Union[int, float], ttl: Optional[Duration],
            initial_ttl: Optional[Duration], fence: Optional[int]) -> Plan[Union[int, float]]:
        whole = isinstance(amount, int) and isinstance(initial, int)
        options = self.times(ttl)
        if initial_ttl is not None:
            if ttl is not None:
                raise ValueError("ttl and initial_ttl cannot be combined")
            options = {"px": milliseconds(initial_ttl, "initial_ttl"), "newttl": True}
        if initial:
            options["initial"] = initial

        def result(requests: List[Request]) -> Union[int, float]:
            value = first(requests)
            return int(value) if whole else float(value)
        return [self._write("INCR" if whole else "INCRBYFLOAT", key, amount, fence, **options)], result

    def append(self, key: Key, data: Union[str, bytes], fence: Optional[int]) -> Plan[int]:
        return [self._write("APPEND", key, bytes_of(data), fence)], first

    def ttl(self, key: Key, fence: Optional[int]) -> Plan[Optional[float]]:
        def result(requests: List[Request]) -> Optional[float]:
            if not found(requests):
                raise KeyError(key)
            left: int = requests[0].value
            return None if left < 0 else left / 1000
        return [self._read("TTL", key, fence)], result

    def expire(self, key: Key, ttl: Optional[Duration], fence: Optional[int]) -> Plan[bool]:
        if ttl is None:
            return [self._write("PERSIST", key, None, fence)], found
        return [self._write("PEXPIRE", key, milliseconds(ttl), fence)], found

    def simple(self, op: str, key: Key, fence: Optional[int] = None) -> Plan[bool]:
        """TOUCH and EXISTS"""
        return [self._read(op, key, fence)], found

    def whole(self, op: str) -> Plan[int]:
        """SIZE and DESTROY"""
        if op == "DESTROY":
            self.near.clear()
        return [Request((op, self.name), -1, READ if op == "SIZE" else UNGUARDED)], first

    def page(self, cursor: int, match: Optional[Key], regex: Optional[Key],
             values: bool) -> Plan[Tuple[int, List[Tuple[str, Any]]]]:
        """A part of the map, and the cursor of the next one."""
        def result(requests: List[Request]) -> Tuple[int, List[Tuple[str, Any]]]:
            items = first(requests)
            after = (requests[0].meta or {}).get("cursor", 0)
            if not values:
                return after, [(text_of(key), None) for key in items]
            return after, [(text_of(key), None if data is None else decode(self.codec, data))  # A collection has no data.
                           for key, data in zip(items[::2], items[1::2])]
        return [self._scan(cursor, match, regex, withvalues=values)], result

    def _scan(self, cursor: int, match: Optional[Key], regex: Optional[Key], **options: Any) -> Request:
        options = {"cursor": cursor, "count": LATER_PAGE if cursor else PAGE, **options}
        if match is not None:
            options["match"] = bytes_of(match)
        if regex is not None:
            options["regex"] = bytes_of(regex)
        return Request(("SCAN", self.name, None, None, options))

    def _entry_of(self, data: Optional[bytes], version: int) -> Entry:
        return Entry(None if data is None else decode(self.codec, data), version)

    def entry_page(self, cursor: int, match: Optional[Key], regex: Optional[Key]) -> Plan[Tuple[int, List[Tuple[str, Entry]]]]:
        """Like page, but with versions."""
        def result(requests: List[Request]) -> Tuple[int, List[Tuple[str, Entry]]]:
            items, meta = first(requests), requests[0].meta or {}
            return meta.get("cursor", 0), [(text_of(key), self._entry_of(data, version))
                                           for key, data, version in zip(items[::3], items[1::3], items[2::3])]
        return [self._scan(cursor, match, regex, withvalues=True, withversions=True)], result

    def query(self, key: bytes, words: List[Any]) -> Plan[Any]:
        return [Request(("QUERY", self.name, key, words), slot_of(key))], first

    def _change_collection(self, op: str, key: bytes, value: Any, options: Dict[str, Any]) -> List[Request]:
        if self.near.used:
            self.near.forget(self.name, key)
        return [Request((op, self.name, key, value, options) if options else (op, self.name, key, value), slot_of(key), WRITE)]

    def update(self, key: bytes, words: List[Any], options: Dict[str, Any]) -> Plan[Any]:
        return self._change_collection("UPDATE", key, words, options), first

    def jobs(self, key: bytes) -> Plan[Dict[str, int]]:
        return [self._read("JOBS", key, None)], first

    def take(self, key: bytes, lease: Duration, max_attempts: Optional[int]) -> Plan[Optional[Taken]]:
        """The result is None if the queue is empty."""
        options: Dict[str, Any] = {"px": milliseconds(lease, "lease")}
        if max_attempts:
            options["attempts"] = max_attempts
        return self._change_collection("TAKE", key, None, options), _taken

    def ack(self, key: bytes, receipt: str, options: Dict[str, Any], reason: Optional[str] = None) -> Plan[bool]:
        if not isinstance(receipt, str):
            raise TypeError("expected the str in job.receipt, not %s" % type(receipt).__name__)
        return self._change_collection("ACK", key, receipt if reason is None else (receipt, reason), options), found

    def requeue(self, key: bytes, count: Optional[int]) -> Plan[List[int]]:
        """The result is the number of dead letters that were moved, and the number that remain."""
        return self._change_collection("REQUEUE", key, None, {} if count is None else {"count": count}), first

    def wait(self, key: bytes, wait_ms: int) -> Plan[bool]:
        """The result is whether the key came to exist in time."""
        return [Request(("WAIT", self.name, key, None, {"wait": wait_ms}), slot_of(key), POLLS)], found


def as_bulk(requests: List[Request]) -> List[Request]:
    """Lets the requests take as long as replies keep coming, because nobody knows beforehand how large those are."""
    if requests:
        requests[0].is_bulk = True
    return requests


def all_done(requests: List[Request]) -> None:
    for request in requests:
        if request.reply[1]:
            raise failure(request)


def lock(name: str, key: Key, lease: Duration, wait_ms: int) -> Plan[Optional[int]]:
    """The token; None: somebody else has it."""
    data = bytes_of(key)

    def result(requests: List[Request]) -> Optional[int]:
        token: Optional[int] = None if requests[0].status == E.LOCKED else first(requests)
        return token
    options = {"px": milliseconds(lease, "lease"), "wait": wait_ms}
    return [Request(("LOCK", name, data, None, options), slot_of(data), WAITS)], result


def unlock(name: str, key: Key, token: int) -> Plan[None]:
    data = bytes_of(key)
    return [Request(("UNLOCK", name, data, token), slot_of(data), WRITE)], first


def renew(name: str, key: Key, token: int, lease: Duration) -> Plan[None]:
    data = bytes_of(key)
    request = Request(("LEASE", name, data, token, {"px": milliseconds(lease, "lease")}), slot_of(data), WRITE)
    request.unordered = True  # Requests for the entry with the lock's name must not delay a renewal.
    return [request], first


def publish(channel: Key, message: Union[str, bytes]) -> Plan[int]:
    return [Request(("PUBLISH", None, bytes_of(channel), bytes_of(message)), -1, UNGUARDED)], first


def ping() -> Plan[None]:
    return [Request(("PING",))], first


READS = frozenset("GET QUERY PREVIEW JOBS EXISTS TTL TOUCH IDLE SCAN SIZE HELLO ROUTES PING STATS CLUSTER CHANNELS NUMSUB "
                  "NUMPAT".split())
WHOLE = frozenset("SCAN SIZE DESTROY HELLO ROUTES PING STATS CLUSTER ADMIN PUBLISH CHANNELS NUMSUB NUMPAT".split())


def request(op: str, name: Optional[str], key: Optional[Key], value: Any, options: Dict[str, Any]) -> Plan[Reply]:
    """Any operation of the protocol."""
    data = None if key is None else bytes_of(key)
    kind = READ if op in READS else UNGUARDED if op in WHOLE else WAITS if op == "LOCK" else WRITE
    if kind == WAITS:
        options.setdefault("wait", 0)
    elif op == "CHANGES":
        kind = POLLS
    elif op == "WAIT":
        kind = POLLS
        options.setdefault("wait", QUEUE_WAIT)

    def result(requests: List[Request]) -> Reply:
        one = requests[0]
        return Reply(one.status, one.value, one.version, one.meta or {})
    slot = POLL_SLOT if op == "CHANGES" else slot_of(data) if data is not None and op not in WHOLE else -1
    return [Request((op, name, data, value, options), slot, kind)], result
