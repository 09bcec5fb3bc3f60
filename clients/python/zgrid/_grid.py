#  Do not edit. `tools/check-blocking-client.py --fix` generates this file from aio.py
#  and ../blocking/_grid.py.in.
"""grid: the blocking client.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import copy
import socket
import threading
import time
from time import monotonic
from typing import (Any, Callable, Coroutine, Dict, ItemsView, Iterable, Iterator, MutableMapping, Optional, Tuple, Type, TypeVar,
                    Union, ValuesView, overload)

from . import _plans as P, errors as E
from ._attempts import Attempt
from ._background import ErrorCallback
from ._blocking import KeptEntry, Observer, OwnedTable, Queue, Table, Watch
from ._blocking_collections import Hash, List as List, Set as Set, SortedSet
from ._blocking_transactions import Transaction
from ._bulk import Bulk, DIRECT_MAX, fits_one_slice
from ._commands import Run
from ._commits import Record, commit
from ._durations import Duration, seconds_of, time_after
from ._elections import Candidate, Leader, ObserverState, leader
from ._fenced_calls import FencedCalls
from ._fences import AnyFence, Fence
from ._identity import Probe
from ._kept import ClaimState, KeptState
from ._loading import load, load_deadline
from ._locks import LockState
from ._near import Near
from ._network import dial, in_background
from ._owned import OwnedState
from ._plans import Entry, Key, MISSING, Plan, Reply, ValuesByKey
from ._queues import QueueState
from ._runtime import NO_FENCE, StateCallback, complete
from ._settings import File, settings_of
from ._tables import ChangeCallback, CommitCallback, MAX_BYTES, MAX_ENTRIES, TableState, new_contents
from ._threads import ThreadRuntime
from ._topics import AGAIN, Attempts, Failure, Topics
from ._transactions import transact
from ._url import Url, address
from ._watches import WatchState
from ._wire import Broken
from .codecs import Codec, codec_of, decode, encode

T = TypeVar("T")


class Grid:
    """A cluster. Threads may share it; after a fork each process opens new connections."""

    def __init__(self, url: Url = None, *, codec: Union[str, Codec, None] = None, timeout: Optional[Duration] = None,
                 key: File = None, ca: File = None, cert: File = None, cert_key: File = None,
                 cluster: Optional[str] = None, on_state: StateCallback = None) -> None:
        settings = settings_of(url, codec, timeout, cluster, key=key, ca=ca, cert=cert, cert_key=cert_key)
        self.codec = settings.codec
        self.timeout = settings.timeout
        self._near = Near()
        self._safety = settings.safety
        self._configured = list(settings.endpoints)
        self._runtime = ThreadRuntime(settings, self._near, on_state)
        self._sockets = self._runtime.sockets

    def map(self, name: str, *, codec: Union[str, Codec, None] = None, ttl: Optional[Duration] = None,
            near: Optional[Duration] = None) -> "Map":
        """A map by its name. ttl: seconds that its entries live unless a call says otherwise. near: keeps copies of
        what is read in this process, for so many seconds at most."""
        return Map(self, name, codec_of(codec) if codec else self.codec, ttl, near)

    def lock(self, name: Key, *, lease: Duration = 30.0, wait: Optional[Duration] = None, map: str = "locks",
             renew: bool = False, deadline: Optional[Duration] = None) -> "Lock":
        """A lock for `with`. lease: seconds until it is free again if this program fails. wait: seconds, then Locked
        is raised; None: as long as it takes. With renew, the client renews the lease until the lock is
        released, and sets `lost` if it cannot. `deadline` limits each acquisition to that many seconds, even if the
        server does not reply."""
        return Lock(self, map, name, lease, wait, renew, deadline)

    def queue(self, name: Key, *, codec: Union[str, Codec, None] = None, lease: Duration = 30.0,
              max_attempts: Optional[int] = None, renew: bool = False) -> Queue:
        """A reliable queue in the map "default". lease: seconds until a job that was taken returns to the queue.
        A job that has been delivered `max_attempts` times moves to the queue's `dead` queue instead. With renew, the
        client renews each job's lease while the program works on it, and sets `job.lost` if it cannot."""
        return self.map(P.DEFAULT_MAP, codec=codec).queue(name, lease=lease, max_attempts=max_attempts, renew=renew)

    def election(self, name: Key, *, identity: Optional[str] = None, lease: Duration = 10.0, wait: Optional[Duration] = None,
                 map: str = "elections", deadline: Optional[Duration] = None) -> "Election":
        """A candidacy for `with`, which waits until this candidate is the leader, or raises Locked after `wait`
        seconds. Observers see the identity, which defaults to "host:pid". For `deadline`, see Grid.lock."""
        return Election(Candidate(self._runtime, self._near, map, name, lease, wait, identity, deadline))

    def leader(self, name: Key, *, map: str = "elections") -> Optional[Leader]:
        """The token and identity of an election's leader, or None."""
        return self._run(leader(map, name, self._near))

    def observe(self, name: Key, *, map: str = "elections") -> Observer:
        """Iterates over the current leader of an election and every later one, with None while there is no leader."""
        return Observer(ObserverState(self._runtime, map, name))

    def transact(self, function: Callable[[Transaction], T], *, timeout: Duration = 30.0,
                 fence: AnyFence = NO_FENCE) -> T:
        """Runs a function as one transaction over any keys and maps, and returns its result. The function runs again
        if a key that it read has changed, so it should have no other effects. If it raises, nothing is written.
        `timeout` limits the whole call, which raises Conflict if conflicts have used it up. With a Fence, it commits only
        while that lock is held. A numeric token applies to every key that is written."""
        def run(attempt: Attempt) -> Coroutine[Any, Any, T]:
            return self._runtime.call(function, Transaction(self, attempt))
        return complete(transact(self._runtime, run, timeout, self._runtime.fence(fence)))

    def commit(self, *, expect: Iterable[Record] = (), put: Iterable[Record] = (), delete: Iterable[Record] = (),
               timeout: Optional[Duration] = None, fence: AnyFence = NO_FENCE) -> bool:
        """Applies all writes atomically if all conditions hold, and returns whether they did.

        expect has (map, key, version), where version 0 means that the key must not exist. put has (map, key, value) or
        (map, key, value, ttl), and delete has (map, key). A map is a Map or a name."""
        plan = commit(self._plans_of, expect, put, delete, self._runtime.fence(fence))
        return self._run(P.with_timeout(plan, timeout))

    def _plans_of(self, target: Union[str, "Map"], codec: Union[str, Codec, None] = None,
                  ttl: Optional[Duration] = None) -> P.Plans:
        if isinstance(target, str):
            return P.Plans(target, codec_of(codec or self.codec), ttl, self._near)
        if codec or ttl is not None:
            raise ValueError("a Map has its own codec and TTL; pass its name to use others")
        return target._plans

    def publish(self, channel: Key, message: Any) -> int:
        """Sends a message to all subscribers; returns to how many."""
        return self._run(P.publish(channel, encode(self.codec, message)))

    def subscribe(self, *channels: Key) -> "Subscription":
        """Iterates over (channel, message). Names with * ? or [ are patterns."""
        return Subscription(self, channels)

    def request(self, op: str, map: Optional[str] = None, key: Optional[Key] = None, value: Any = None,
                **options: Any) -> Reply:
        """Any operation of the protocol, with its reply as it is."""
        self._near.clear()
        return self._run(P.request(op, map, key, value, options))

    def close(self) -> None:
        """Gives pending requests up to the timeout to finish, releases renewing locks, leaderships and the jobs being
        worked on, and disconnects. Loops over queues end. New calls and other waiting calls raise Closed."""
        self._runtime.shut_down()

    def __enter__(self) -> "Grid":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()

    def _run(self, plan: Plan[T]) -> T:
        return self._sockets.run(plan)


def connect(url: Url = None, *, codec: Union[str, Codec, None] = None, timeout: Optional[Duration] = None,
            key: File = None, ca: File = None, cert: File = None, cert_key: File = None,
            cluster: Optional[str] = None, on_state: StateCallback = None) -> Grid:
    """Connects to zgrid://host,host:port/?codec=json&timeout=5, by default to ZGRID_SERVER or this machine, and with
    encryption to zgrids://user:secret@host/?ca=tls.crt. Raises Unavailable with the reason if no server answers.

    key is a zgrid key file, ca holds the certificates to trust, and cert and cert_key are a PEM client certificate and
    its private key. cluster is the `cluster.name` that the servers must have. Arguments override the options in the URL.

    on_state is called with "connected", "disconnected" or "closed" whenever the state changes. It runs in its own thread."""
    grid = Grid(url, codec=codec, timeout=timeout, key=key, ca=ca, cert=cert, cert_key=cert_key, cluster=cluster,
                on_state=on_state)
    return _connected(grid)


class Map(MutableMapping[Any, Any]):
    """A map in the cluster. Keys are str or bytes, and str when they come back."""

    def __init__(self, grid: Grid, name: str, codec: Codec, ttl: Optional[Duration], near: Optional[Duration]) -> None:
        self.name = name
        self._grid, self._near = grid, seconds_of(near)
        self._run: Run = grid._sockets.run
        self._timeout: Optional[float] = None
        self._fence = grid._runtime.token
        self._plans = P.Plans(name, codec, ttl, grid._near)
        if near is not None:
            grid._near.use()

    def __repr__(self) -> str:
        return "<zgrid.Map %r>" % self.name

    def with_timeout(self, seconds: Duration) -> "Map":
        """The same map with another timeout for each call, as in users.with_timeout(0.2).get("ann")."""
        P.milliseconds(seconds, "timeout")
        other = copy.copy(self)

        def run(plan: Plan[T]) -> T:
            return self._grid._run(P.with_timeout(plan, seconds))
        other._run, other._timeout = run, seconds_of(seconds)
        return other

    def _fenced(self, fence: Fence) -> FencedCalls:
        return FencedCalls(self._grid._runtime, self._plans, self._timeout, fence)

    def get(self, key: Key, default: Any = None, *, fence: AnyFence = NO_FENCE) -> Any:
        """With a Fence, the read succeeds only while that lock is held. With a token, earlier holders of the lock can no
        longer write the key. Neither uses the near cache."""
        if isinstance(fence, Fence):
            return complete(self._fenced(fence).get(key, default))
        fence = self._fence(fence)
        if self._near is None or fence is not None:
            return self._run(self._plans.get(key, default, fence))
        self._grid._sockets.glance()
        value = self._plans.copy(key, default, monotonic(), self._near)
        return self._run(self._plans.near_get(key, default)) if value is MISSING else value

    @overload
    def set(self, key: Key) -> Set: ...

    @overload
    def set(self, key: Key, value: Any, *, ttl: Optional[Duration] = ..., keep_ttl: bool = ..., if_absent: bool = ...,
            if_present: bool = ..., fence: AnyFence = ...) -> bool: ...

    def set(self, key: Key, value: Any = MISSING, *, ttl: Optional[Duration] = None, keep_ttl: bool = False,
            if_absent: bool = False, if_present: bool = False, fence: AnyFence = NO_FENCE) -> Any:
        """Stores a value, or returns False if the condition does not hold. With only a key, returns the Set under it."""
        if value is MISSING:
            if ttl is not None or keep_ttl or if_absent or if_present or fence is not NO_FENCE:
                raise TypeError("set() needs a value if it is given options")
            return Set(self._run, self._plans, key)
        if isinstance(fence, Fence):
            return complete(self._fenced(fence).set(key, value, ttl, keep_ttl, if_absent, if_present))
        return self._run(self._plans.set(key, value, ttl, keep_ttl, if_absent, if_present, self._fence(fence)))

    def get_or_load(self, key: Key, loader: Callable[..., Any], *, ttl: Optional[Duration] = None,
                    timeout: Optional[Duration] = None) -> Any:
        """Returns the value of a key. If it is missing, one caller in the cluster runs its loader and stores the result,
        unless the key was written or deleted meanwhile. Callers in this process share the loader's error. `timeout` limits
        everything but the caller's own loader, and defaults to 60 seconds or the time given to with_timeout.
        The loader gets the key if it requires an argument."""
        deadline = load_deadline(self._grid._runtime, timeout, self._timeout)
        seconds = deadline.request_timeout()
        this_map = self.with_timeout(seconds) if seconds else self
        value = this_map.get(key, P.GONE)
        if value is not P.GONE:
            return value
        return complete(load(deadline, self._plans, key, loader, ttl))

    def get_many(self, keys: Iterable[Key], *, fence: Optional[int] = NO_FENCE) -> Dict[Key, Any]:
        """Those that exist, in one message for each server."""
        keys = P.distinct(keys)
        if len(keys) > DIRECT_MAX:
            return complete(Bulk(self._grid._runtime, self._run_async, self._plans).get_many(keys, self._fence(fence)))
        return self._run(self._plans.get_many(keys, self._fence(fence)))

    def set_many(self, values: ValuesByKey, *, ttl: Optional[Duration] = None,
                 fence: Optional[int] = NO_FENCE) -> None:
        """Stores all, each on its own, in one message for each server."""
        if len(values) > DIRECT_MAX:
            complete(Bulk(self._grid._runtime, self._run_async, self._plans).set_many(values, ttl, self._fence(fence)))
        elif fits_one_slice(plan := self._plans.set_many(values, ttl, self._fence(fence))):
            self._run(plan)
        else:
            complete(Bulk(self._grid._runtime, self._run_async, self._plans).set_planned(plan, ttl, self._fence(fence)))

    def update(self, *values: Any, **more: Any) -> None:
        self.set_many(dict(*values, **more))

    def delete_many(self, keys: Iterable[Key], *, fence: Optional[int] = NO_FENCE) -> int:
        """Returns how many there were."""
        keys = P.distinct(keys)
        if len(keys) > DIRECT_MAX:
            return complete(Bulk(self._grid._runtime, self._run_async, self._plans).delete_many(keys, self._fence(fence)))
        return self._run(self._plans.delete_many(keys, self._fence(fence)))

    def entry(self, key: Key, *, fence: Optional[int] = NO_FENCE) -> Entry:
        """Value and version; None and 0 if there is none."""
        return self._run(self._plans.entry(key, self._fence(fence)))

    def replace(self, key: Key, value: Any, *, version: Optional[int] = None, equals: Any = MISSING,
                ttl: Optional[Duration] = None, keep_ttl: bool = False, fence: Optional[int] = NO_FENCE) -> int:
        """Stores a value if the entry still has this version (0: is absent), or equals this. Returns the new version;
        else raises Conflict. equals=None matches a stored None as well as an absent entry."""
        if equals is None and self._plans.stores_none():
            with contextlib.suppress(E.Conflict):
                return self._run(self._plans.replace(key, value, version, None, ttl, keep_ttl, self._fence(fence)))
        equals = P.GONE if equals is None else equals
        return self._run(self._plans.replace(key, value, version, equals, ttl, keep_ttl, self._fence(fence)))

    def delete(self, key: Key, *, version: Optional[int] = None, fence: AnyFence = NO_FENCE) -> bool:
        """False: there was none."""
        if isinstance(fence, Fence):
            return complete(self._fenced(fence).delete(key, version))
        return self._run(self._plans.delete(key, version, self._fence(fence)))

    def pop(self, key: Key, default: Any = MISSING, *, fence: Optional[int] = NO_FENCE) -> Any:
        return self._run(self._plans.pop(key, default, self._fence(fence)))

    def popitem(self) -> Tuple[str, Any]:
        for key in self:
            value = self.pop(key, P.GONE)
            if value is not P.GONE:
                return key, value
        raise KeyError("the map is empty")

    def setdefault(self, key: Key, default: Any = None) -> Any:
        while not self.set(key, default, if_absent=True):
            value = self._run(self._plans.get(key, P.GONE))
            if value is not P.GONE:
                return value
        return default

    def exchange(self, key: Key, value: Any, *, ttl: Optional[Duration] = None, fence: Optional[int] = NO_FENCE) -> Any:
        """Stores a value and returns the one before, or None."""
        return self._run(self._plans.exchange(key, value, ttl, self._fence(fence)))

    def add(self, key: Key, amount: Union[int, float] = 1, *, initial: Union[int, float] = 0,
            ttl: Optional[Duration] = None, initial_ttl: Optional[Duration] = None,
            fence: AnyFence = NO_FENCE) -> Union[int, float]:
        """Adds to a number, which may be absent, and returns the sum. Counts once, whatever fails. Unlike ttl,
        initial_ttl applies only if this call creates the entry."""
        if isinstance(fence, Fence):
            return complete(self._fenced(fence).add(key, amount, initial, ttl, initial_ttl))
        return self._run(self._plans.add(key, amount, initial, ttl, initial_ttl, self._fence(fence)))

    def append(self, key: Key, data: Union[str, bytes], *, fence: Optional[int] = NO_FENCE) -> int:
        """Adds bytes to the end, without the codec; returns the new length."""
        return self._run(self._plans.append(key, data, self._fence(fence)))

    def ttl(self, key: Key, *, fence: Optional[int] = NO_FENCE) -> Optional[float]:
        """Seconds that the entry has left; None: it stays."""
        return self._run(self._plans.ttl(key, self._fence(fence)))

    def expire(self, key: Key, ttl: Optional[Duration], *, fence: Optional[int] = NO_FENCE) -> bool:
        """Sets the seconds left; None: it stays. False: there is no entry."""
        return self._run(self._plans.expire(key, ttl, self._fence(fence)))

    def exists(self, key: Key, *, fence: Optional[int] = NO_FENCE) -> bool:
        return self._run(self._plans.simple("EXISTS", key, self._fence(fence)))

    def touch(self, key: Key) -> bool:
        """Marks an entry as used."""
        return self._run(self._plans.simple("TOUCH", key))

    def size(self) -> int:
        return self._run(self._plans.whole("SIZE"))

    def clear(self) -> None:
        self._run(self._plans.whole("DESTROY"))

    def scan(self, match: Optional[Key] = None, *, regex: Optional[Key] = None,
             values: bool = True) -> Iterator[Tuple[str, Any]]:
        """Iterates over keys and values, page by page. match: a glob; values=False: with None instead of them.
        The value of a collection, such as a queue, is None."""
        cursor, more = 0, True
        while more:
            cursor, items = self._run(self._plans.page(cursor, match, regex, values))
            yield from items
            more = cursor != 0

    def entries(self, match: Optional[Key] = None, *, regex: Optional[Key] = None) -> Iterator[Tuple[str, Entry]]:
        """Like scan, but each key comes with its value and version."""
        cursor, more = 0, True
        while more:
            cursor, items = self._run(self._plans.entry_page(cursor, match, regex))
            yield from items
            more = cursor != 0

    def watch(self, key: Optional[Key] = None, *, prefix: Optional[Key] = None, snapshot: bool = False,
              cursor: Optional[Key] = None) -> Watch:
        """Follows the changes of one key, of the keys with a prefix, or of the whole map. With snapshot, the existing
        entries come first. With the cursor of an earlier watch, it resumes that watch instead."""
        return Watch(WatchState(self._grid._runtime, self.name, self._plans.codec, key, prefix, snapshot, cursor))

    def keep(self, key: Key, value: Any, ttl: Duration = 10.0, *, if_free: bool = False, on_state: StateCallback = None,
             on_error: ErrorCallback = None) -> KeptEntry:
        """Keeps an entry for as long as this process renews it. It returns immediately, even if the cluster is down.
        If the process dies, the entry disappears after `ttl` seconds (0.1 to 3600). With if_free, it never displaces another
        entry, and wait_up raises NameTaken if the key is in use. on_state gets each new state, and on_error gets each reason
        for a failure other than an outage once. Without them, the reasons are logged."""
        return KeptEntry(KeptState(self._grid._runtime, self._plans, key, value, ttl, if_free, on_state, on_error))

    def claim(self, names: Iterable[Key], value: Any, ttl: Duration = 10.0, *, timeout: Optional[Duration] = None,
              on_state: StateCallback = None, on_error: ErrorCallback = None) -> KeptEntry:
        """Keeps an entry with if_free under the first name that is free, and returns it once it is up. Its `key` says which
        name that is. Raises NameTaken if all are in use. It waits through outages, or raises Timeout after `timeout` seconds."""
        state = ClaimState(self._grid._runtime, self._plans, names, value, ttl, on_state, on_error)
        complete(state.hold(timeout))
        return KeptEntry(state)

    def own(self, key: Key, ttl: Duration = 10.0, *, if_free: bool = False, on_state: StateCallback = None,
            on_error: ErrorCallback = None) -> OwnedTable:
        """Like keep, but for a table of rows, which starts empty. One renewal covers all rows, and they vanish together."""
        return OwnedTable(OwnedState(self._grid._runtime, self._plans, key, ttl, if_free, on_state, on_error))

    def follow(self, prefix: Optional[Key] = None, on_change: ChangeCallback = None, *, rows: bool = False,
               on_commit: CommitCallback = None, on_error: ErrorCallback = None, max_entries: int = MAX_ENTRIES,
               max_bytes: int = MAX_BYTES) -> Table:
        """A local copy of the keys with a prefix, or of the whole map, which never shows part of a transaction. It returns
        immediately, even if the cluster is down. With rows=True, the value of a hash or an owned table is its Rows.

        Once a commit is visible, on_change gets a Change of the kind "put" or "delete" for each difference, and on_commit gets
        the list of them. on_error gets a CodecError for each entry or row that is left out, and each reason for a failure
        other than an outage once. Without it, these are logged."""
        contents = new_contents(self._plans.codec, rows, max_entries, max_bytes)
        return Table(TableState(self._grid._runtime, self._plans, prefix, contents, on_change=on_change, on_commit=on_commit,
                                on_error=on_error))

    def queue(self, key: Key, *, lease: Duration = 30.0, max_attempts: Optional[int] = None, renew: bool = False) -> Queue:
        """A reliable queue under one key of this map; see Grid.queue. The map's `ttl` does not apply to it."""
        return Queue(QueueState(self._grid._runtime, self._run_async, self._plans, key, lease, max_attempts, renew))

    def hash(self, key: Key) -> Hash:
        """The hash under this key."""
        return Hash(self._run, self._plans, key)

    def list(self, key: Key) -> List:
        """The list under this key."""
        return List(self._run, self._plans, key)

    def sorted_set(self, key: Key) -> SortedSet:
        """The sorted set under this key."""
        return SortedSet(self._run, self._plans, key)

    def lock(self, key: Key, *, lease: Duration = 30.0, wait: Optional[Duration] = None, renew: bool = False,
             deadline: Optional[Duration] = None) -> "Lock":
        """A lock for one key of this map; see Grid.lock."""
        return Lock(self._grid, self.name, key, lease, wait, renew, deadline)

    async def _run_async(self, plan: Plan[T]) -> T:
        """For the logic that is shared with the asyncio client. It blocks instead of suspending."""
        return self._run(plan)

    def __getitem__(self, key: Key) -> Any:
        if self._near is None:
            return self._run(self._plans.get(key, MISSING))
        self._grid._sockets.glance()
        value = self._plans.copy(key, MISSING, monotonic(), self._near)
        return self._run(self._plans.near_get(key, MISSING)) if value is MISSING else value

    def __setitem__(self, key: Key, value: Any) -> None:
        self.set(key, value)

    def __delitem__(self, key: Key) -> None:
        if not self.delete(key):
            raise KeyError(key)

    def __contains__(self, key: object) -> bool:
        return isinstance(key, (str, bytes)) and self.exists(key)

    def __iter__(self) -> Iterator[str]:
        return (key for key, _ in self.scan(values=False))

    def __len__(self) -> int:
        return self.size()

    def __bool__(self) -> bool:
        return True

    def items(self) -> ItemsView[Any, Any]:
        return _Items(self)

    def values(self) -> ValuesView[Any]:
        return _Values(self)


class Lock:
    """with grid.lock("job") as lock: users.set("ann", {}, fence=lock.fence)

    Threads may share a lock: they take turns, and each sees its own token. It is not reentrant."""

    def __init__(self, grid: Grid, name: str, key: Key, lease: Duration, wait: Optional[Duration], renew: bool = False,
                 deadline: Optional[Duration] = None) -> None:
        self._grid = grid
        self._state = LockState(grid._runtime, name, key, lease, wait, renew, deadline)

    @property
    def fence(self) -> Fence:
        """The condition that this acquisition still lasts, for the `fence` argument. Raises LockLost if there is none."""
        return self._state.fence()

    @property
    def token(self) -> Optional[int]:
        """The fencing token. While the lock is not held, it is None, or raises LockLost if the lock has renew=True."""
        return self._state.optional_token()

    @property
    def held(self) -> bool:
        """Whether the lock was acquired and not yet released. Its lease may have ended."""
        return self._state.held()

    @property
    def error(self) -> Optional[E.Error]:
        """Why it was lost or its last automatic renewal has failed, or None."""
        return self._state.error()

    @property
    def lost(self) -> threading.Event:
        """With renew=True, this event is set when the lock is lost, before its lease can have ended."""
        event: threading.Event = self._state.lost()
        return event

    def acquire(self) -> int:
        """Returns its token, which is larger than every earlier one."""
        return complete(self._state.acquire())

    def cancel(self) -> None:
        """Makes every `acquire` that is waiting now raise Cancelled. Any thread or signal handler may call it."""
        self._state.cancel()

    def release(self) -> None:
        """Raises LockLost if its lease had ended, or if it is not held."""
        complete(self._state.release())

    def renew(self, lease: Optional[Duration] = None) -> None:
        """Begins the lease anew."""
        self._grid._run(self._state.renew(lease))

    def __enter__(self) -> "Lock":
        self.acquire()
        return self

    def __exit__(self, kind: Optional[Type[BaseException]], *_: Any) -> None:
        try:
            self.release()
        except E.Error:
            if kind is None:  # Else the program's own error says more
                raise


class Election:
    """with grid.election("scheduler") as leader: jobs.set("next", job, fence=leader.fence)"""

    def __init__(self, state: Candidate) -> None:
        self._state = state
        self.identity = state.identity

    @property
    def fence(self) -> Fence:
        """The condition that this acquisition still lasts, for the `fence` argument. Raises LockLost if there is none."""
        return self._state.fence()

    @property
    def token(self) -> int:
        """The fencing token. Raises LockLost before the candidate is elected and after it has resigned."""
        return self._state.token()

    @property
    def error(self) -> Optional[E.Error]:
        """Why it was lost or its last automatic renewal has failed, or None."""
        return self._state.error()

    @property
    def lost(self) -> threading.Event:
        """This event is set when the leadership is lost, before its lease can have ended."""
        event: threading.Event = self._state.lost()
        return event

    def campaign(self) -> int:
        """Waits until this candidate is the leader, even through outages, and returns its token."""
        return complete(self._state.acquire())

    def cancel(self) -> None:
        """Makes a waiting `campaign` raise Cancelled. Any thread or signal handler may call it."""
        self._state.cancel()

    def resign(self) -> None:
        """Lets the next candidate take over. It does nothing if this one is not the leader."""
        complete(self._state.resign())

    def __enter__(self) -> "Election":
        self.campaign()
        return self

    def __exit__(self, *_: Any) -> None:
        with contextlib.suppress(E.Error):  # The lease will expire anyway.
            self.resign()


class Subscription:
    """An iterator over (channel, message). It has a connection of its own, for one thread."""

    @property
    def lost(self) -> int:
        """How many messages may have been missed. A gap of unknown size, such as a reconnection, counts as one."""
        return self._topics.lost

    def _connect(self) -> None:
        """To any member that confirms the subscription."""
        attempts = Attempts(self._grid.timeout, self._grid._safety, self._grid._configured, self._grid._runtime.identity)
        while not self._closed:
            for endpoint, patience in self._grid._run(attempts.next_round()):
                attempts.left()
                try:
                    attempts.begin(endpoint)
                    self._open(endpoint, patience, attempts)
                    return
                except BaseException as fault:
                    self._hang_up()
                    self._topics.disconnected()
                    if isinstance(fault, E.Error) or not isinstance(fault, (OSError, Broken)):
                        raise
                    attempts.failed(endpoint, fault)
            time.sleep(AGAIN)

    def get(self, timeout: Optional[Duration] = None) -> Optional[Tuple[str, Any]]:
        """The next message, or None after `timeout` seconds. With 0, it returns a message that has already arrived."""
        end = time_after(timeout)
        while not self._topics.messages:
            if self._closed:
                raise E.Closed("this subscription was closed")
            left = end - monotonic()
            if not self._step(min(0.5, left)) and left <= 0:
                return None
        channel, data = self._topics.messages.popleft()
        return channel, decode(self._grid.codec, data)

    def __iter__(self) -> Iterator[Tuple[str, Any]]:
        while not self._closed:
            try:
                message = self.get()
            except E.Closed:
                if not self._closed:
                    raise
                return
            if message:
                yield message

    def __enter__(self) -> "Subscription":
        return self

    def __exit__(self, *_: Any) -> None:
        self.close()

    def __init__(self, grid: Grid, channels: Tuple[Key, ...]) -> None:
        self._grid, self._topics = grid, Topics(channels)
        self._sock: Optional[socket.socket] = None
        self._closed = False
        self._reconnected: Optional[threading.Event] = None  # While it exists, another thread owns the connection
        self._failure: Optional[Failure] = None
        self._connect()

    def _open(self, endpoint: str, patience: float, attempts: Attempts) -> None:
        host, port = address(endpoint)
        seconds = min(patience, attempts.left())
        sock = self._sock = dial(self._grid._sockets.resolver, host, port, seconds).result()
        sock.settimeout(min(patience, attempts.left()))
        if self._grid._safety.context:
            sealed = sock = self._sock = self._grid._safety.seal(sock, host)
            sealed.do_handshake()
        if attempts.identity.name:
            self._verify(host, port, patience, attempts)
        sock.sendall(self._topics.connect(monotonic(), patience, self._grid._safety.user))
        while not self._topics.confirmed:
            self._read(min(0.1, attempts.left()))

    def _verify(self, host: str, port: int, patience: float, attempts: Attempts) -> None:
        probe = Probe(attempts.identity, self._grid._safety.user)
        sock = dial(self._grid._sockets.resolver, host, port, min(patience, attempts.left())).result()
        try:
            sock.settimeout(min(patience, attempts.left()))
            if self._grid._safety.context:
                sealed = sock = self._grid._safety.seal(sock, host)
                sealed.do_handshake()
            while not probe.verified:
                sock.settimeout(min(patience, attempts.left()))
                sock.sendall(probe.output)
                probe.receive(sock.recv(65536))
        finally:
            sock.close()

    def _reconnect(self) -> None:
        """Uses a thread, so that it neither holds up `get` beyond its timeout nor waits for the next call."""
        done = self._reconnected = threading.Event()

        def run() -> None:
            try:
                self._connect()
            except Exception as fault:
                self._failure = Failure(fault)
            finally:
                done.set()
        in_background("subscribe", run)

    def _hang_up(self) -> None:
        sock, self._sock = self._sock, None
        if sock:
            with contextlib.suppress(OSError):
                socket.socket.shutdown(sock, socket.SHUT_RDWR)  # This wakes up a thread that is reading.
            sock.close()

    def _read(self, seconds: float) -> bool:
        """Returns whether anything has arrived."""
        sock, began = self._sock, monotonic()
        if not sock or self._closed:
            raise Broken("the subscription was closed")
        sock.settimeout(max(seconds, 0.0))
        try:
            data = sock.recv(65536)
        except (socket.timeout, BlockingIOError):
            data, answer = b"", self._topics.tick(began, monotonic())
        else:
            if not data:
                raise Broken("connection closed by the server")
            answer = self._topics.receive(data, monotonic())
        if answer:
            sock.settimeout(1.0)
            sock.sendall(answer)
        return bool(data)

    def _step(self, seconds: float) -> bool:
        """Waits for the connection or for data. Returns whether there was any progress."""
        if self._reconnected:
            if not self._reconnected.wait(max(seconds, 0.0)):
                return False
            failure, self._failure, self._reconnected = self._failure, None, None
            if failure and not failure.is_outdated():
                if isinstance(failure.error, E.Refused):
                    self.close()
                raise failure.error
            return True
        try:
            return self._read(seconds)
        except (OSError, Broken):
            self._hang_up()
            if not self._closed:
                self._topics.disconnected()
                self._reconnect()
            return False

    def close(self) -> None:
        """Another thread or a signal handler may call it to end the iteration."""
        self._closed = True
        self._hang_up()


class _Items(ItemsView[Any, Any]):
    def __iter__(self) -> Iterator[Tuple[str, Any]]:
        return self._mapping.scan()  # type: ignore


class _Values(ValuesView[Any]):
    def __iter__(self) -> Iterator[Any]:
        return (value for _, value in self._mapping.scan())  # type: ignore


def _connected(grid: Grid) -> Grid:
    try:
        grid._run(P.ping())
    except BaseException:
        grid.close()
        raise
    return grid


__all__ = ["Election", "Grid", "Lock", "Map", "Subscription", "connect"]
