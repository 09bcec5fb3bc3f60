"""tooz: a driver for OpenStack's coordination library, with groups, leader election and locks.

    coordinator = tooz.coordination.get_coordinator("zgrid://a,b,c/", b"worker-1")

All keys are in one map. IDs are percent-encoded, so they contain no slashes or wildcards.

    group/GROUP            exists from create_group until delete_group
    {group/GROUP}/MEMBER   a kept entry with the member's capabilities; the hash tag puts a group into one partition
    leader/GROUP           an election
    lock/NAME              a lock

A group also exists while it has members. They outlast a flush, an expiry and an eviction, which all remove the group's key.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import math
import os
import threading
import time
from typing import Any, Callable, Dict, Iterator, List, Optional, Set, TypeVar, Union
from urllib.parse import SplitResult, quote, unquote, unquote_to_bytes

import tooz
from tooz import coordination, hashring, locking, partitioner, utils

from . import errors as E
from ._blocking import KeptEntry
from ._caches import OPTIONS, scan_partition
from ._grid import Election, Grid, Lock, Map, connect

T = TypeVar("T")
Id = Union[bytes, str]
Capabilities = Optional[Dict[str, Any]]

DEFAULT_MAP = "tooz"
DEFAULT_LEASE = 10.0                 # Seconds
LEASE_MIN, LEASE_MAX = 0.1, 3600.0   # The range of a kept entry's TTL
DRIVER_OPTIONS = ("membership_timeout", "lock_timeout", "leader_timeout", "executor")


@contextlib.contextmanager
def _tooz_errors() -> Iterator[None]:
    """Turns the client's errors into those of tooz."""
    try:
        yield
    except (E.Timeout, E.Maybe) as error:
        raise coordination.OperationTimedOut(str(error), error) from error
    except E.Unavailable as error:
        raise coordination.ToozConnectionError(str(error), error) from error
    except E.Error as error:
        raise tooz.ToozError(str(error), error) from error


def _key(kind: str, *ids: Id) -> str:
    return "/".join([kind, *(quote(one, safe="") for one in ids)])


def _member_key(group_id: Id, member_id: Id) -> str:
    return _key("{%s}" % _key("group", group_id), member_id)


def _last_id(key: str) -> bytes:
    return unquote_to_bytes(key.rpartition("/")[2])


def _seconds(options: Dict[str, Any], name: str, default: float) -> float:
    try:
        seconds = float(options.get(name, default))
    except (TypeError, ValueError):
        seconds = math.nan
    if not LEASE_MIN <= seconds <= LEASE_MAX:
        raise tooz.ToozError("the option %s must be between %g and %g seconds" % (name, LEASE_MIN, LEASE_MAX))
    return seconds


class ZgridLock(locking.Lock):
    """An exclusive lock that the client renews until it is released. Threads may share it, and it is not reentrant."""

    def __init__(self, name: bytes, new_lock: Callable[[Optional[float]], Lock]) -> None:
        super().__init__(name)
        self._new_lock = new_lock
        #  The acquisitions by thread. A thread that has lost the lock must not release that of the next holder.
        self._held: Dict[int, Lock] = {}

    def acquire(self, blocking: Union[bool, float] = True, shared: bool = False, timeout: Optional[float] = None) -> bool:
        if shared:
            raise tooz.NotImplemented("the zgrid driver has no shared locks")
        blocking, timeout = utils.convert_blocking(blocking, timeout)
        with _tooz_errors():
            lock = self._new_lock(timeout if blocking else 0)
            try:
                lock.acquire()
            except E.Locked:
                return False
        self._held[threading.get_ident()] = lock
        return True

    def _holder(self) -> Optional[int]:
        """The calling thread if it has acquired the lock, and otherwise the thread that did so last."""
        threads = list(self._held)
        if threading.get_ident() in threads:
            return threading.get_ident()
        return threads[-1] if threads else None

    def release(self) -> bool:
        """Returns False if the lock was not held, or has been lost."""
        thread = self._holder()
        lock = None if thread is None else self._held.pop(thread, None)
        if lock is None:
            return False
        with _tooz_errors():
            try:
                lock.release()
            except (E.LockLost, E.Closed):
                return False
        return True

    def is_still_owner(self) -> bool:
        """Becomes False before the lease can have ended, without asking the cluster."""
        thread = self._holder()
        lock = None if thread is None else self._held.get(thread)
        return lock is not None and lock.held and not lock.lost.is_set()

    #  tooz's base class lacks the next two, but programs use them because the locks of its etcd and Redis drivers have them.

    @property
    def acquired(self) -> bool:
        return self.is_still_owner()

    def heartbeat(self) -> bool:
        """Only reports whether the lock is held, because the client renews it."""
        return self.is_still_owner()


class ZgridPartitioner(partitioner.Partitioner):
    """A hash ring that is compared with each listing of its group. tooz's own class applies events instead, so it stays wrong
    if a member joins or leaves while it is being built."""

    def __init__(self, coordinator: "ZgridDriver", group_id: Id, partitions: int) -> None:
        self._coord, self.group_id, self.partitions = coordinator, group_id, partitions
        self.ring = hashring.HashRing([], partitions=partitions)
        self.is_stopped = False
        self.update(coordinator.get_members_with_capabilities(group_id).get())

    def update(self, members: Dict[bytes, Capabilities]) -> None:
        weights = {member: capabilities.get("weight", 1) if isinstance(capabilities, dict) else 1
                   for member, capabilities in members.items()}
        for member, weight in list(self.ring.nodes.items()):
            if weights.get(member) != weight:
                self.ring.remove_node(member)
        added: Dict[int, Set[bytes]] = {}  # By weight, because the ring is sorted again after each call.
        for member in weights.keys() - self.ring.nodes.keys():
            added.setdefault(weights[member], set()).add(member)
        for weight, nodes in added.items():
            self.ring.add_nodes(nodes, weight)

    def stop(self) -> None:
        self.is_stopped = True


class ZgridDriver(coordination.CoordinationDriverCachedRunWatchers, coordination.CoordinationDriverWithExecutor):
    """The URL is that of zgrid.connect, and its path may name a map. The options membership_timeout, lock_timeout and
    leader_timeout are the seconds after which a dead process loses its memberships, locks and leaderships."""

    #  Like the ZooKeeper driver, it needs no calls of `heartbeat`, which is what tooz means by NON_TIMEOUT_BASED.
    CHARACTERISTICS = (
        coordination.Characteristics.NON_TIMEOUT_BASED,
        coordination.Characteristics.DISTRIBUTED_ACROSS_THREADS,
        coordination.Characteristics.DISTRIBUTED_ACROSS_PROCESSES,
        coordination.Characteristics.DISTRIBUTED_ACROSS_HOSTS,
    )

    def __init__(self, member_id: bytes, parsed_url: SplitResult, options: Dict[str, Any]) -> None:
        super().__init__(member_id, parsed_url, options)
        if not set(self._options) <= {*OPTIONS, *DRIVER_OPTIONS}:
            #  The name is not shown, because it could be part of a mistyped password.
            raise tooz.ToozError("unknown option in the URL; valid options: %s" % ", ".join(OPTIONS + DRIVER_OPTIONS))
        self._url = "%s://%s/" % (parsed_url.scheme, parsed_url.netloc)
        self._map_name = unquote(parsed_url.path.strip("/")) or DEFAULT_MAP
        self._connect_options = {name: self._options[name] for name in OPTIONS if name in self._options}
        self.timeout = self._connect_options["timeout"] = _seconds(self._options, "timeout", 5.0)
        self.membership_timeout = _seconds(self._options, "membership_timeout", DEFAULT_LEASE)
        self.lock_timeout = _seconds(self._options, "lock_timeout", DEFAULT_LEASE)
        self.leader_timeout = _seconds(self._options, "leader_timeout", DEFAULT_LEASE)
        self._connection: Optional[Grid] = None
        self._memberships: Dict[str, KeptEntry] = {}  # By key
        self._leaderships: Dict[str, Election] = {}   # By key
        self._partitioners: List[ZgridPartitioner] = []
        self._process = os.getpid()

    def _start(self) -> None:
        try:
            self._connection = connect(self._url, **self._connect_options)
        except E.Error as error:
            raise coordination.ToozConnectionError(str(error), error) from error
        except (OSError, ValueError) as error:
            raise tooz.ToozError("cannot use the URL: %s" % error, error) from error

    def _stop(self) -> None:
        """Closing the client releases its locks and leaderships."""
        self._adopt_after_fork()
        self._grid.close()
        self._connection = None
        self._memberships.clear()
        self._leaderships.clear()

    @property
    def _grid(self) -> Grid:
        if self._connection is None:
            raise tooz.ToozError("the coordinator is not running; call start first")
        return self._connection

    @property
    def _map(self) -> Map:
        return self._grid.map(self._map_name, codec="bytes")

    def _adopt_after_fork(self) -> None:
        """A forked child lacks the executor's thread, and would wait for it forever."""
        if self._process != os.getpid():
            executor = utils.ProxyExecutor.build(type(self).__name__, self._options)
            if self._executor.started:
                executor.start()
            self._executor: utils.ProxyExecutor = executor
            self._process = os.getpid()

    def _submit(self, function: Callable[[], T]) -> "coordination.CoordAsyncResult[T]":
        self._adopt_after_fork()

        def run() -> T:
            with _tooz_errors():
                return function()
        return coordination.CoordinatorResult(self._executor.submit(run))

    # ---------------------------------------------------------------------------------------------
    # Groups

    def _scan_members(self, group_id: Id, values: bool = False) -> Dict[bytes, Any]:
        entries = scan_partition(self._map, _member_key(group_id, ""), values)
        return {_last_id(key): value for key, value in entries.items()}

    def _check_group(self, group_id: Id) -> bool:
        """Raises GroupNotCreated, or returns whether the group still has its key."""
        if self._map.exists(_key("group", group_id)):
            return True
        if not self._scan_members(group_id):
            raise coordination.GroupNotCreated(group_id)
        return False

    def _members(self, group_id: Id, values: bool = False) -> Dict[bytes, Any]:
        members = self._scan_members(group_id, values)
        if not members and not self._map.exists(_key("group", group_id)):
            raise coordination.GroupNotCreated(group_id)
        return members

    def create_group(self, group_id: Id) -> "coordination.CoordAsyncResult[None]":
        def create() -> None:
            if self._scan_members(group_id) or not self._map.set(_key("group", group_id), b"", if_absent=True):
                raise coordination.GroupAlreadyExist(group_id)
        return self._submit(create)

    def delete_group(self, group_id: Id) -> "coordination.CoordAsyncResult[None]":
        def delete() -> None:
            #  A member stores its entry, and then rewrites the group. So either the scan finds it, or the version changes.
            key = _key("group", group_id)
            version = self._map.entry(key).version
            if self._scan_members(group_id):
                raise coordination.GroupNotEmpty(group_id)
            if not version:
                raise coordination.GroupNotCreated(group_id)
            try:
                if not self._map.delete(key, version=version):
                    raise coordination.GroupNotCreated(group_id)
            except E.Conflict:
                raise coordination.GroupNotEmpty(group_id) from None
        return self._submit(delete)

    def get_groups(self) -> "coordination.CoordAsyncResult[List[bytes]]":
        def groups() -> List[bytes]:
            keys = (key.lstrip("{").partition("}")[0] for key, _ in self._map.scan(values=False))
            return sorted({_last_id(key) for key in keys if key.startswith("group/")})
        return self._submit(groups)

    # ---------------------------------------------------------------------------------------------
    # Members

    def join_group(self, group_id: Id, capabilities: Capabilities = None) -> "coordination.CoordAsyncResult[None]":
        def join() -> None:
            if not self._check_group(group_id):
                self._map.set(_key("group", group_id), b"")
            key, now = _member_key(group_id, self._member_id), time.time()
            record = utils.dumps({"capabilities": capabilities, "created_at": now, "updated_at": now})
            entry = self._map.keep(key, record, self.membership_timeout, if_free=True)
            try:
                self._confirm_join(group_id, entry)
            except BaseException:
                entry.close()
                raise
            previous, self._memberships[key] = self._memberships.get(key), entry
            if previous:  # It has lapsed, or another coordinator has removed it.
                previous.close()
            self._joined_groups.add(group_id)
        return self._submit(join)

    def _confirm_join(self, group_id: Id, entry: KeptEntry) -> None:
        try:
            if not entry.wait_up(self.timeout):
                raise entry.error or E.Timeout("the membership was not stored within %g s" % self.timeout)
        except E.NameTaken:
            raise coordination.MemberAlreadyExist(group_id, self._member_id) from None
        if not self._map.set(_key("group", group_id), b"", if_present=True):  # See delete_group.
            raise coordination.GroupNotCreated(group_id)

    def leave_group(self, group_id: Id) -> "coordination.CoordAsyncResult[None]":
        def leave() -> None:
            key = _member_key(group_id, self._member_id)
            self._joined_groups.discard(group_id)
            if key in self._memberships and self._memberships[key].state == "closed":  # It belongs to the parent process.
                raise coordination.MemberNotJoined(group_id, self._member_id)
            entry = self._memberships.pop(key, None)
            if entry:  # Closing it never removes the entry of a successor with the same ID.
                was_member = entry.state != "replaced"
                entry.close()
            else:  # tooz lets any coordinator with a member's ID remove that member.
                was_member = self._map.delete(key)
            if not was_member:
                raise coordination.MemberNotJoined(group_id, self._member_id)
        return self._submit(leave)

    def get_members(self, group_id: Id) -> "coordination.CoordAsyncResult[Set[bytes]]":
        return self._submit(lambda: set(self._members(group_id)))

    def get_members_with_capabilities(self, group_id: Id) -> "coordination.CoordAsyncResult[Dict[bytes, Capabilities]]":
        return self._submit(lambda: {member: utils.loads(record)["capabilities"]
                                     for member, record in self._members(group_id, values=True).items()})

    def _record(self, group_id: Id, member_id: Id) -> Dict[str, Any]:
        data = self._map.get(_member_key(group_id, member_id))
        if data is None:
            self._check_group(group_id)
            raise coordination.MemberNotJoined(group_id, member_id)
        record: Dict[str, Any] = utils.loads(data)
        return record

    def get_member_capabilities(self, group_id: Id, member_id: Id) -> "coordination.CoordAsyncResult[Capabilities]":
        def read() -> Capabilities:
            capabilities: Capabilities = self._record(group_id, member_id)["capabilities"]
            return capabilities
        return self._submit(read)

    def get_member_info(self, group_id: Id, member_id: Id) -> "coordination.CoordAsyncResult[Dict[str, Any]]":
        def info() -> Dict[str, Any]:
            record = self._record(group_id, member_id)
            return {**record, **{name: utils.millis_to_datetime(1000 * record[name]) for name in ("created_at", "updated_at")}}
        return self._submit(info)

    def update_capabilities(self, group_id: Id, capabilities: Capabilities) -> "coordination.CoordAsyncResult[None]":
        def update() -> None:
            record = dict(self._record(group_id, self._member_id), capabilities=capabilities, updated_at=time.time())
            entry = self._memberships.get(_member_key(group_id, self._member_id))
            if entry is None:
                raise coordination.MemberNotJoined(group_id, self._member_id)
            try:
                is_stored = entry.set(utils.dumps(record))
            except E.Replaced:
                raise coordination.MemberNotJoined(group_id, self._member_id) from None
            if not is_stored:
                raise coordination.OperationTimedOut("the capabilities are not stored yet, and the client keeps trying: %s"
                                                     % (entry.error or "no reply"))
        return self._submit(update)

    # ---------------------------------------------------------------------------------------------
    # Watchers and hash rings

    def join_partitioned_group(self, group_id: Id, weight: int = 1,
                               partitions: int = partitioner.Partitioner.DEFAULT_PARTITION_NUMBER) -> ZgridPartitioner:
        self.join_group_create(group_id, capabilities={"weight": weight})
        ring = ZgridPartitioner(self, group_id, partitions)
        self._partitioners.append(ring)
        return ring

    def run_watchers(self, timeout: Optional[float] = None) -> List[Any]:
        """Lists each watched group once, so that its callbacks find their event in the hash ring."""
        end = None if timeout is None else time.monotonic() + timeout
        self._partitioners = [ring for ring in self._partitioners if not ring.is_stopped]
        results: List[Any] = []
        for group_id in {*self._hooks_join_group, *self._hooks_leave_group, *(ring.group_id for ring in self._partitioners)}:
            rings = [ring for ring in self._partitioners if ring.group_id == group_id]
            listing = self.get_members_with_capabilities(group_id) if rings else self.get_members(group_id)
            try:
                members = listing.get(None if end is None else max(0.0, end - time.monotonic()))
            except coordination.GroupNotCreated:
                members = {}
            if self._member_id not in members:
                self._joined_groups.discard(group_id)
            for ring in rings:
                ring.update(members)
            results += self._report_changes(group_id, set(members))
        self.run_elect_coordinator()
        return results

    def _report_changes(self, group_id: Id, members: Set[bytes]) -> Iterator[Any]:
        """If a callback raises, the next call begins again with its event, and does not repeat earlier ones."""
        known = self._group_members.get(group_id, members)
        for member in members - known:
            for callback in list(self._hooks_join_group.get(group_id, ())):
                yield callback(coordination.MemberJoinedGroup(group_id, member))
            known.add(member)
        for member in known - members:
            for callback in list(self._hooks_leave_group.get(group_id, ())):
                yield callback(coordination.MemberLeftGroup(group_id, member))
            known.discard(member)

    # ---------------------------------------------------------------------------------------------
    # Leaders and locks

    def run_elect_coordinator(self) -> None:
        """Tries once to lead each watched group. The callbacks run once per term."""
        for group_id, hooks in list(self._hooks_elected_leader.items()):
            if hooks and self._begin_term(group_id):
                hooks.run(coordination.LeaderElected(group_id, self._member_id))

    def _begin_term(self, group_id: Id) -> bool:
        key = _key("leader", group_id)
        current = self._leaderships.get(key)
        if current and not current.lost.is_set():
            return False
        self.stand_down_group_leader(group_id)
        with _tooz_errors():
            election = self._grid.election(key, identity=quote(self._member_id, safe=""), lease=self.leader_timeout, wait=0,
                                           map=self._map_name)
            try:
                election.campaign()
            except E.Locked:
                return False
        self._leaderships[key] = election
        return True

    def stand_down_group_leader(self, group_id: Id) -> bool:
        election = self._leaderships.pop(_key("leader", group_id), None)
        if election is None:
            return False
        was_leader = not election.lost.is_set()
        with _tooz_errors():
            election.resign()
        return was_leader

    def get_leader(self, group_id: Id) -> "coordination.CoordAsyncResult[Optional[bytes]]":
        def read() -> Optional[bytes]:
            leader = self._grid.leader(_key("leader", group_id), map=self._map_name)
            return None if leader is None else unquote_to_bytes(leader.identity)
        return self._submit(read)

    def get_lock(self, name: bytes) -> ZgridLock:
        return ZgridLock(name, lambda wait: self._map.lock(_key("lock", name), lease=self.lock_timeout, wait=wait, renew=True))
