"""upgrade_workers: clients that work while a cluster is upgraded. Each one notices a lost or repeated write. They use the
previous release's Python client and tool, or a Redis client.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import os
import random
import subprocess
import sys
import threading
import time
from queue import Queue
from typing import Any

try:
    import redis.sentinel
except ImportError:
    print("python3-redis is not installed")
    sys.exit(77)

from releases import Closed, Error, Wire, plain, request
from deployment import Deployment
from samples import HOUR, Hashes
from cluster import Node, check, wait

ACCOUNTS = ["account:%d" % number for number in range(8)]
OUTAGE_ERRORS = ("MAYBE", "TIMEOUT", "UNAVAILABLE", "TRYAGAIN", "CLUSTERDOWN")
#  This outlasts a failover on a busy machine, but not the whole upgrade, so renewals must work.
LEASE = 12
KEYS = 6


class Worker(threading.Thread):
    """Calls `step` until it is stopped, and keeps the exception that ends it early."""

    def __init__(self, deployment):
        super().__init__(daemon=True)
        self.deployment, self.stopped, self.failure, self.done = deployment, threading.Event(), None, 0
        self.pause = 0.02

    def run(self):
        try:
            while not self.stopped.wait(self.pause):
                self.step()
        except Exception as failure:
            self.failure = failure

    def progress(self, since=None):
        """Waits for more successful steps, so that every mix of releases serves some."""
        wanted = (self.done if since is None else since) + 10
        wait("%s makes progress" % type(self).__name__, lambda: self.failure or self.done >= wanted, 60)
        check(not self.failure, "%s: %r" % (type(self).__name__, self.failure))

    def finish(self, waits=True):
        if waits:
            self.progress()
        self.stop()

    def stop(self):
        self.stopped.set()
        self.join()
        check(not self.failure, "%s: %r" % (type(self).__name__, self.failure))


class OldClientWorker(Worker):
    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.grid = deployment.old_client()

    def finish(self, waits: bool = True) -> None:
        super().finish(waits)
        self.grid.close()


class Counter(OldClientWorker):
    """Counts over TLS. Each increment must succeed, and count once."""

    def step(self):
        value = self.grid.map("counters").add("steps")
        check(value == self.done + 1, "increment %d returned %d" % (self.done + 1, value))
        self.done += 1


class Transfers(Worker):
    """Redis transactions across partitions, through any member. The accounts must always add up to zero."""

    def transaction(self, *commands):
        """The replies, or None if the member is stopping or down."""
        node = random.choice(list(self.deployment.nodes.values()))
        with contextlib.suppress(OSError, Closed), Wire((node.host, node.client_port), 30) as wire:
            for command in ("AUTH", self.deployment.user, self.deployment.secret), ("MULTI",), *commands:
                if isinstance(wire.value(*command), Error):
                    return None
            replies = wire.value("EXEC")
            return replies if isinstance(replies, list) and not any(isinstance(one, Error) for one in replies) else None
        return None

    def step(self):
        source, target = random.sample(ACCOUNTS, 2)
        amount = random.randrange(1, 1000)
        moved = self.transaction(("DECRBY", source, amount), ("INCRBY", target, amount))
        balances = self.transaction(*[("GET", account) for account in ACCOUNTS])
        check(not balances or sum(int(one or 0) for one in balances) == 0, "a transaction is torn: %s" % balances)
        self.done += bool(moved and balances)


class Collections(OldClientWorker):
    """Adds one element to a collection of each type. The replies and sizes reveal a lost or repeated write."""

    def step(self):
        count = self.done + 1
        item = "%d" % count
        for key, write, size in (("list", ["RPUSH", item.ljust(100)], "LLEN"), ("hash", ["HSET", item, "x" * 100], "HLEN"),
                                 ("set", ["SADD", item], "SCARD"), ("zset", ["ZADD", item, item], "ZCARD"),
                                 ("stream", ["XADD", "*", "n", item], "XLEN")):
            reply = self.grid.request("UPDATE", "growing", key, write).value
            check(key == "stream" or reply == (count if key == "list" else 1), "%s %d returned %r" % (write[0], count, reply))
            found = self.grid.request("QUERY", "growing", key, [size]).value
            check(found == count, "the %s has %r elements instead of %d" % (key, found, count))
        self.done += 1


class Jobs(OldClientWorker):
    """Always holds some leased jobs in each of several queues, so that every restart interrupts leases. Each job must
    arrive once and in order, and its receipt must stay valid."""

    QUEUES, HELD = 6, 18

    def __init__(self, deployment):
        super().__init__(deployment)
        self.held = collections.deque()
        self.queues = [self.grid.map("work").queue("queue:%d" % number, lease=HOUR) for number in range(self.QUEUES)]

    def acknowledge(self):
        job = self.held.popleft()
        check(job.extend() and job.ack(), "the lease of job %r was lost" % job.value)

    def step(self):
        queue = self.queues[self.done % self.QUEUES]
        value = b"%d" % self.done
        queue.push(value)
        job = queue.take(timeout=30)
        check(job and job.value == value, "expected job %d, but got %r" % (self.done, job and job.value))
        self.held.append(job)
        if len(self.held) > self.HELD:
            self.acknowledge()
        self.done += 1

    def stop(self):
        super().stop()
        while self.held:
            self.acknowledge()
        check(not any(map(len, self.queues)), "a job has returned to its queue")


class Watcher(OldClientWorker):
    """Follows the Counter through one watch that stays open. It must see every value exactly once."""

    def __init__(self, deployment):
        super().__init__(deployment)
        self.pause = 0
        self.watch = self.grid.map("counters").watch()

    def step(self):
        change = self.watch.poll(0.2)
        if change:
            check(int(change.value) == self.done + 1, "the watch went from %d to %r" % (self.done, change.value))
            self.done += 1


class SentinelWorker(Worker):
    """Uses redis-py, which asks the members for the master whenever it reconnects."""

    def __init__(self, deployment):
        super().__init__(deployment)
        options = {"username": deployment.user, "password": deployment.secret, "socket_timeout": 30}
        addresses = [(node.host, node.client_port) for node in deployment.nodes.values()]
        self.master = redis.sentinel.Sentinel(addresses, sentinel_kwargs=options, **options).master_for("mymaster")
        self.interruptions = 0

    def retry(self, command, *arguments, **options):
        """Repeats a command through an outage. Each interrupted attempt may have taken effect."""
        def attempt():
            try:
                return [command(*arguments, **options)]
            except (redis.ConnectionError, redis.TimeoutError, redis.ResponseError) as error:
                #  Newer releases of redis-py move the code of some errors from the text to an attribute.
                is_outage = str(error).startswith(OUTAGE_ERRORS) or getattr(error, "status_code", None) in OUTAGE_ERRORS
                if isinstance(error, redis.ResponseError) and not is_outage:
                    raise
                self.interruptions += 1
                return None
        return wait("the master answers", attempt, 60)[0]


class SentinelCounter(SentinelWorker):
    """Every acknowledged increment must count once, and every interrupted one at most once."""

    value = 0

    def step(self):
        before = self.interruptions
        value = self.retry(self.master.incr, "sentinel counter")
        check(1 <= value - self.value <= 1 + self.interruptions - before, "the counter went from %d to %d" % (self.value, value))
        self.value = value
        self.done += 1


class ConsumerGroups(SentinelWorker):
    """Always has pending entries in each of several streams. A group must deliver each entry once, and keep it pending
    until it is acknowledged."""

    STREAMS, PENDING = 6, 2

    def __init__(self, deployment):
        super().__init__(deployment)
        self.pending = {"events:%d" % number: [] for number in range(self.STREAMS)}
        for key in self.pending:
            self.master.xgroup_create(key, "workers", mkstream=True)

    def add(self, key, entry_id):
        """The explicit ID makes a retry harmless."""
        before = self.interruptions
        try:
            self.retry(self.master.xadd, key, {"n": self.done}, entry_id)
        except redis.ResponseError as error:
            check(self.interruptions > before and "equal or smaller" in str(error), "XADD: %s" % error)

    def read(self, key, start):
        streams = self.retry(self.master.xreadgroup, "workers", "ann", {key: start})
        return [entry_id for _, entries in streams for entry_id, _ in entries]

    def step(self):
        key, entry_id = "events:%d" % (self.done % self.STREAMS), b"%d-1" % self.done
        pending = self.pending[key]
        self.add(key, entry_id)
        before = self.interruptions
        new = self.read(key, ">")
        check(new == [entry_id] or (not new and self.interruptions > before), "%s delivered %r for %r" % (key, new, entry_id))
        pending.append(entry_id)
        if len(pending) > self.PENDING:
            self.retry(self.master.xack, key, "workers", pending.pop(0))
        found = self.read(key, "0")
        check(found == pending, "%s has the pending entries %r instead of %r" % (key, found, pending))
        self.done += 1


class DelayedJobs(OldClientWorker):
    """Each job is delayed, fails twice and becomes a dead letter. Other jobs stay delayed through the whole upgrade."""

    QUEUES, DELAY = 6, 0.05

    def __init__(self, deployment):
        super().__init__(deployment)
        self.queues = [self.grid.map("work").queue("delayed:%d" % number, lease=HOUR, max_attempts=2)
                       for number in range(self.QUEUES)]

    def step(self):
        queue, value = self.queues[self.done % self.QUEUES], b"%d" % self.done
        queue.push(b"not due", delay=HOUR)
        queue.push(value, delay=self.DELAY)
        for attempt in 1, 2:
            job = queue.take(timeout=30)
            found = job and (job.value, job.attempts)
            check(found == (value, attempt), "expected attempt %d of job %d, but got %r" % (attempt, self.done, found))
            check(job.release(delay=self.DELAY), "the lease of job %d was lost" % self.done)
        rounds, counts = self.done // self.QUEUES + 1, queue.stats()
        check(counts == (0, 0, rounds, rounds), "after %d rounds, the queue has %r" % (rounds, counts))
        self.done += 1


class Orders(OldClientWorker):
    """Several of these change the same keys in different partitions. Each transaction must take effect once and as a whole."""

    def step(self) -> None:
        def order(transaction: Any) -> list[int]:
            shop = transaction.map("shop")
            counts = [int(shop.get(key) or 0) for key in ("sold", "billed")]
            shop["sold"], shop["billed"] = ("%d" % (count + 1) for count in counts)
            shop.add(self.name)
            return counts

        sold, billed = self.grid.transact(order, timeout=60)
        self.done += 1
        own = int(self.grid.map("shop")[self.name])
        check(sold == billed and own == self.done, "order %d saw %d sold, %d billed and %d own" % (self.done, sold, billed, own))


class DeadLetters(OldClientWorker):
    """Each job fails with a reason, is requeued, and then succeeds."""

    def step(self) -> None:
        queue = self.grid.map("work").queue("failing:%d" % (self.done % 6), lease=HOUR, max_attempts=1)
        value, reason = b"%d" % self.done, "failure %d" % self.done
        queue.push(value)
        check(queue.take(timeout=30).release(reason=reason), "the lease of job %d was lost" % self.done)
        letters = self.grid.request("JOBS", "work", "failing:%d" % (self.done % 6), 0).value["dead_letters"]
        check([list(one) for one in letters] == [[value, reason]], "the dead letters are %r" % letters)
        check(queue.requeue_dead() == 1, "job %d was not requeued" % self.done)
        job = queue.take(timeout=30)
        check(job and job.value == value and job.ack(), "job %d did not return" % self.done)
        self.done += 1


class Registry(OldClientWorker):
    """Some entries are only renewed, some change, and some are abandoned. A table must report exactly those changes."""

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        services, self.changes = self.grid.map("services"), Queue()
        self.table = services.follow(on_change=self.changes.put)
        self.entries = []
        for number in range(2 * KEYS):
            self.entries.append(services.keep("worker/%d" % number, b"new", ttl=LEASE))
            self.expect("put", "worker/%d" % number, b"new")

    def expect(self, *wanted: str | bytes | None) -> None:
        change = self.changes.get(timeout=60)
        check((change.kind, change.key, change.value) == wanted, "the table reported %r instead of %r" % (change, wanted))

    def step(self) -> None:
        value = b"%d" % self.done
        self.entries[self.done % KEYS].set(value)
        self.expect("put", "worker/%d" % (self.done % KEYS), value)
        if self.done % 10 == 0:
            key = "abandoned/%d" % self.done
            self.grid.request("KEEP", "services", key, value, px=100)
            self.expect("put", key, value)
            self.expect("delete", key, None)
        self.done += 1

    def stop(self) -> None:
        super().stop()
        for number, entry in enumerate(self.entries):
            check(entry.wait_up(30), "worker/%d is down" % number)
            entry.close()
            self.expect("delete", "worker/%d" % number, None)


class HeldLocks(OldClientWorker):
    """Holds the same locks through the whole upgrade, and writes with their fences."""

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        self.locks = [self.grid.lock("held/%d" % number, lease=LEASE, renew=True) for number in range(KEYS)]
        for lock in self.locks:
            lock.acquire()

    def step(self) -> None:
        lock = self.locks[self.done % KEYS]
        lock.renew()
        self.done += 1
        check(self.grid.map("guarded").add("held", fence=lock.fence) == self.done, "a fenced write did not count once")

    def stop(self) -> None:
        super().stop()
        for lock in self.locks:
            lock.release()


class ContendedLock(OldClientWorker):
    """Two of these wait for one lock in turn. Each holder must get a greater token than the previous one."""

    def step(self) -> None:
        guarded = self.grid.map("guarded")
        with self.grid.lock("contended", lease=60) as lock:
            check(int(guarded.get("token") or 0) < lock.token, "the token %d is not the greatest" % lock.token)
            guarded.set("token", b"%d" % lock.token, fence=lock.fence)
        self.done += 1


class SupervisedService(OldClientWorker):
    """The old tool, and so the old C client, keeps an entry and holds a lock for a program that runs until its input ends."""

    def __init__(self, deployment: Deployment) -> None:
        super().__init__(deployment)
        tool = [os.path.join(deployment.old, "zgrid"), "-s", deployment.endpoints, "--key", deployment.key, "--map", "supervised"]
        self.process = subprocess.Popen([*tool, "lock", "service", "--lease", "%ds" % LEASE, "--",
                                         *tool, "keep", "service", "up", "--ttl", "%ds" % LEASE, "--", "cat"],
                                        stdin=subprocess.PIPE)
        wait("the service is registered", lambda: "service" in self.grid.map("supervised"), 30)
        self.version, self.started = self.grid.request("GET", "supervised", "service").version, time.monotonic()

    def step(self) -> None:
        check(self.process.poll() is None, "the tool has exited with status %s" % self.process.returncode)
        check(self.grid.request("GET", "supervised", "service").version == self.version, "the service's entry has lapsed")
        self.done += 1

    def stop(self) -> None:
        wait("the service outlives its first lease", lambda: time.monotonic() > self.started + LEASE + 1, 2 * LEASE)
        super().stop()
        self.process.communicate(timeout=30)
        check(self.process.returncode == 0 and "service" not in self.grid.map("supervised"), "the service did not end cleanly")


class OldHashes(Worker):
    """Writes to hashes that are still stored as strings, while the sweep converts them. No command may fail."""

    COUNT = 200
    SCRIPT = "return redis.call('HINCRBY', KEYS[1], 'n', 1)"

    def __init__(self, deployment: Deployment, node: Node) -> None:
        super().__init__(deployment)
        self.keys = [b"counted:%s:%d" % (node.name.encode(), number) for number in range(self.COUNT)]
        self.wire, self.pause = deployment.redis(node), 0
        with deployment.peer() as peer:
            peer.batch([("PUT", "default", key, Hashes.LOOKALIKE.removesuffix(b"v") + b"7") for key in self.keys])

    def value(self, number: int) -> int:
        return 7 + 3 * len(range(number, self.done, self.COUNT))

    def step(self) -> None:
        """Adds 3 in one pipeline: directly, in a transaction across partitions, and in a script."""
        key, before = self.keys[self.done % self.COUNT], self.value(self.done % self.COUNT)
        commands = [("HINCRBY", key, "n", 1), ("HGET", key, "n"), ("MULTI",), ("HINCRBY", key, "n", 1),
                    ("HEXISTS", Hashes.KEYS[self.done % len(Hashes.KEYS)], "n"), ("EXEC",), ("EVAL", self.SCRIPT, 1, key)]
        self.wire.send(b"".join(request(*command) for command in commands))
        replies = [plain(self.wire.reply()) for _ in commands]
        check(replies == [before + 1, b"%d" % (before + 1), b"OK", b"QUEUED", b"QUEUED", [before + 2, 1], before + 3],
              "%r was %d, and the replies are %r" % (key, before, replies))
        self.done += 1

    def stop(self) -> None:
        super().stop()
        found = [self.wire.value("HGET", key, "n") for key in self.keys]
        check(found == [b"%d" % self.value(number) for number in range(self.COUNT)], "the sweep has undone a write")
        self.wire.close()


#  The Counter and its Watcher are started separately.
WORKERS = (Collections, Jobs, Transfers, SentinelCounter, ConsumerGroups, DelayedJobs, Orders, Orders, DeadLetters, Registry,
           HeldLocks, ContendedLock, ContendedLock, SupervisedService)
