"""progress_workload: the applications that the progress test runs side by side.

To add one, subclass Part and list it in PARTS. Its `step` does one round of work from end to end, and raises Setback (or an
error of the client library) if that did not succeed. It calls `check` for anything that must never happen.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import itertools
import random
import threading
import time
import traceback

from cluster import PATIENCE, check
from progress_clients import SETBACKS, Redis, Setback, zgrid

ROUNDS = 3  # A part progresses if this many rounds in a row have succeeded,
ROUND_SECONDS = 2 * PATIENCE  # and each took at most this long
PAUSE = 0.1
LEASE = 5 * PATIENCE


class Part:
    """Runs `step` in a loop, and each function in `helpers` in a loop of its own."""
    name = ""

    def __init__(self, site):
        self.site = site
        self.grid = site.access.native()
        self.connections, self.helpers = [], []
        self.rounds = collections.deque(maxlen=ROUNDS)  # The start, duration and error of the latest ones
        self.violation = None
        self.stopping = threading.Event()
        self.threads = []

    def redis(self):
        self.connections.append(Redis(self.site.access))
        return self.connections[-1]

    def step(self):
        raise NotImplementedError

    def backlog(self):
        """Describes acknowledged work that has not been done, or returns None."""
        return None

    def start(self):
        self.threads = [threading.Thread(target=self._loop, args=(work,), daemon=True) for work in [self._round, *self.helpers]]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        self.grid.close()
        for connection in self.connections:
            connection.interrupt()

    def _loop(self, work):
        while not self.stopping.is_set():
            try:
                work()
            except SETBACKS:
                self.stopping.wait(PAUSE)
            except Exception:
                self.violation = self.violation or traceback.format_exc()
                return

    def _round(self):
        start, problem = time.monotonic(), None
        try:
            self.step()
        except SETBACKS as error:
            problem = "%s: %s" % (type(error).__name__, error)
        self.rounds.append((start, time.monotonic() - start, problem))
        self.stopping.wait(PAUSE)

    def obstacle(self, since):
        """Says why the part has not made progress after that moment, or returns None if it has."""
        rounds = list(self.rounds)
        for _, seconds, problem in reversed(rounds):
            if problem or seconds > ROUND_SECONDS:
                return problem or "a round took %.1f s" % seconds
        if len(rounds) < ROUNDS or rounds[0][0] < since or time.monotonic() - rounds[-1][0] > 2 * ROUND_SECONDS:
            return "a round does not end"
        return self.backlog()

    def await_that(self, what, condition):
        end = time.monotonic() + ROUND_SECONDS
        while not condition():
            if time.monotonic() > end or self.stopping.wait(0.01):
                raise Setback(what)


class Cache(Part):
    """Writes new entries to every partition, so that the map keeps evicting."""
    name = "cache"
    MAP, VALUE = "cache", "v" * 2000

    def __init__(self, site):
        super().__init__(site)
        self.map, self.numbers = self.grid.map(self.MAP), itertools.count()
        self.tags = site.key_per_partition("tag")

    def step(self):
        number = next(self.numbers)
        keys = ["{%s}%d" % (tag, number) for tag in self.tags]
        self.map.set_many(dict.fromkeys(keys, self.VALUE))
        found = self.map.get_many(keys)
        check(set(found.values()) <= {self.VALUE}, "the cache returns a wrong value")
        if len(found) < len(keys) / 2:
            raise Setback("new entries are evicted immediately")


class JobQueue(Part):
    """A producer and a worker. Every job whose push was acknowledged must reach a worker."""

    def __init__(self, site):
        super().__init__(site)
        self.key = site.key_on_victim(self.name.replace(" ", "-"))
        self.numbers, self.waiting, self.done = itertools.count(), {}, set()
        self.helpers = [self.work]

    def push(self, job):
        raise NotImplementedError

    def work(self):
        """Takes one job, and adds it to `done`."""
        raise NotImplementedError

    def step(self):
        job = "job%d" % next(self.numbers)
        self.push(job)
        self.waiting[job] = time.monotonic()
        self.await_that("no worker gets the new job", lambda: job in self.done)

    def backlog(self):
        late = [job for job, since in list(self.waiting.items())
                if job not in self.done and time.monotonic() - since > ROUND_SECONDS]
        return "%d jobs have not reached a worker: %s" % (len(late), " ".join(late[:5])) if late else None


class RedisQueue(JobQueue):
    name = "Redis queue"

    def __init__(self, site):
        super().__init__(site)
        self.producer, self.worker = self.redis(), self.redis()

    def push(self, job):
        self.producer("LPUSH", self.key, job)

    def work(self):
        if popped := self.worker("BRPOP", self.key, 2):
            self.done.add(popped[1].decode())


class NativeQueue(JobQueue):
    name = "native queue"

    def __init__(self, site):
        super().__init__(site)
        self.queue = self.grid.queue(self.key, lease=LEASE)

    def push(self, job):
        self.queue.push(job)

    def work(self):
        if job := self.queue.take():
            self.done.add(job.value)
            job.ack()


class Transactions(Part):
    """Moves money between accounts in all partitions, through both protocols. The total never changes."""
    name = "transactions"

    def __init__(self, site):
        super().__init__(site)
        self.accounts, self.client = site.key_per_partition("account"), self.redis()

    def step(self):
        source, target = random.sample(self.accounts, 2)

        def transfer(transaction):
            accounts = transaction.map("default")
            accounts[source] = str(int(accounts.get(source) or 0) - 1)
            accounts[target] = str(int(accounts.get(target) or 0) + 1)

        self.client.pipeline(["MULTI"], ["DECRBY", source, 5], ["INCRBY", target, 5], ["EXEC"])
        self.grid.transact(transfer, timeout=LEASE)
        balances = self.client.pipeline(["MULTI"], ["MGET", *self.accounts], ["EXEC"])[-1]
        if not balances or not isinstance(balances[0], list):
            raise Setback("EXEC answers %r" % balances)
        check(sum(int(balance or 0) for balance in balances[0]) == 0, "a transaction is torn: %s" % balances)


class Watch(Part):
    """Writes a counter to every partition, and waits until one long-lived watch has reported it everywhere."""
    name = "watch"

    def __init__(self, site):
        super().__init__(site)
        self.map, self.numbers = self.grid.map("watched"), itertools.count(1)
        self.seen = dict.fromkeys(site.key_per_partition("counter"), 0)
        self.changes = None
        self.helpers = [self.follow]

    def follow(self):
        self.changes = self.changes or self.map.watch(snapshot=True)
        try:
            if change := self.changes.poll(1):
                self.seen[change.key] = max(self.seen[change.key], int(change.value))
        except zgrid.CursorExpired:
            self.changes = None

    def step(self):
        number = next(self.numbers)
        self.map.set_many(dict.fromkeys(self.seen, str(number)))
        self.await_that("the watch does not report a write", lambda: min(self.seen.values()) >= number)


class Election(Part):
    """Becomes the leader, writes with the fencing token, and resigns."""
    name = "election"

    def __init__(self, site):
        super().__init__(site)
        self.key, self.token = site.key_on_victim("election"), 0

    def step(self):
        with self.grid.election(self.key, lease=LEASE, wait=LEASE) as leader:
            check(leader.token > self.token, "the fencing token %d follows %d" % (leader.token, self.token))
            self.token = leader.token
            self.grid.map("decisions").set(self.key, "made", fence=leader.token)


PARTS = [Cache, RedisQueue, NativeQueue, Transactions, Watch, Election]


class Workload:
    """All parts, for `with`. `workload[Cache]` is one of them."""

    def __init__(self, site):
        self.parts = {kind: kind(site) for kind in PARTS}

    def __getitem__(self, kind):
        return self.parts[kind]

    def __enter__(self):
        for part in self.parts.values():
            part.start()
        return self

    def __exit__(self, *_):
        for part in self.parts.values():
            part.stop()

    def obstacles(self, since):
        """Returns a line for each part that has not made progress after that moment."""
        for part in self.parts.values():
            check(not part.violation, "%s: %s" % (part.name, part.violation))
        return ["%s: %s" % (part.name, why) for part in self.parts.values() if (why := part.obstacle(since))]
