"""level_4_workers: the samples and clients of a rolling upgrade that need format level 4. Sentinel clients count and read
through consumer groups, and workers run delayed jobs.

SPDX-License-Identifier: MPL-2.0
"""
import sys

try:
    import redis.sentinel
except ImportError:
    print("python3-redis is not installed")
    sys.exit(77)

from deployment import Worker
from upgrades import HOUR, Samples
import level_4_samples
from cluster import check, wait

OUTAGE_ERRORS = ("MAYBE", "TIMEOUT", "UNAVAILABLE", "TRYAGAIN", "CLUSTERDOWN")


class Level4Samples(Samples):
    def __init__(self, deployment):
        super().__init__(deployment)
        with deployment.peer() as peer, deployment.redis(deployment.living[0]) as wire:
            level_4_samples.fill(peer, wire)

    def verify(self, deployment):
        super().verify(deployment)
        with deployment.peer() as peer, deployment.redis(deployment.living[0]) as wire:
            level_4_samples.verify(peer, wire)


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


class DelayedJobs(Worker):
    """Each job is delayed, fails twice and becomes a dead letter. Other jobs stay delayed through the whole upgrade."""

    QUEUES, DELAY = 6, 0.05

    def __init__(self, deployment):
        super().__init__(deployment)
        self.grid = deployment.old_client()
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

    def finish(self):
        super().finish()
        self.grid.close()


LEVEL_4_WORKERS = SentinelCounter, ConsumerGroups, DelayedJobs
