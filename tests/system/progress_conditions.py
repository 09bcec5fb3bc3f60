"""progress_conditions: the ordinary troubles under which the workload must continue.

To add one, subclass Condition and list it in CONDITIONS. A condition that affects one member affects `site.victim`, which
the clients use first and which is the primary of their queues. The kill, if there is one, hits `site.bystander`.

SPDX-License-Identifier: MPL-2.0
"""
import os
import signal
import subprocess
import sys
import threading
import time

from cluster import check, wait
from progress_clients import SETBACKS, Redis
from progress_remote import CONNECTIONS
from progress_workload import Cache, Election, NativeQueue, Part, RedisQueue

MEMORY_LIMIT = 12 << 20
NO_QUORUM = r"no quorum.*recover"


class Condition:
    name = ""
    #  If the kill leaves no automatic remedy: what `zgrid check` must say instead, with the cause and the remedy
    diagnosis_after_kill = None

    def __init__(self, site, workload):
        self.site, self.workload = site, workload

    def begin(self):
        """Returns once the condition holds."""

    def obstacles(self):
        """What else has to make progress, as lines like those of Workload.obstacles."""
        return []

    def end(self):
        """Does what an operator would do to end the condition."""

    def close(self):
        """Releases resources, even after a failure."""

    def missing_replicas(self):
        health = (self.site.state(self.site.witness) or {}).get("health")
        return [] if health and not health["under_replicated"] else ["replicas are not rebuilt: %s" % health]


class Healthy(Condition):
    name = "healthy"

    def obstacles(self):
        return self.missing_replicas()


class Full(Condition):
    """The cache has filled the memory of every member."""
    name = "full"

    def begin(self):
        self.site.admin("map", Cache.MAP, "max_bytes", "0")
        with self.site.access.native() as grid:
            cache, batches = grid.map(Cache.MAP), iter(range(1 << 20))

            def fill():
                batch = next(batches)
                try:
                    cache.set_many({"fill%d.%d" % (batch, at): "f" * 8000 for at in range(200)})
                except SETBACKS:
                    return False
                return all(self.is_full(node) for node in self.site.nodes.values())
            wait("the memory of every member is full", fill, 60)

    @staticmethod
    def is_full(node):
        reply = node.ask(5, "STATS")
        return reply and reply.status == 0 and reply.value["used_bytes"] + reply.value["index_bytes"] > 0.95 * MEMORY_LIMIT

    def obstacles(self):
        return self.missing_replicas()


class Uneven(Condition):
    """One list holds half of all data. It starts on the same two members as two more lists, and the three do not fit there
    together. They fit into the cluster, but not into two members."""
    name = "uneven"
    diagnosis_after_kill = r"memory.*(add|raise)"
    SIZES = [int(MEMORY_LIMIT * share) for share in (0.5, 0.25, 0.25)]
    BATCH = ["e" * 2000] * 50

    def begin(self):
        self.grid = self.site.access.native()
        keys = self.site.keys_on_victim("backlog", len(self.SIZES))
        self.lists = [(self.grid.queue(key), size // len(self.BATCH[0])) for key, size in zip(keys, self.SIZES)]
        wait("the lists fill two members", lambda: self.grow(0.8) is None, 60)

    def grow(self, share):
        """Fills the lists to a share of their sizes. Returns what prevents that, or None."""
        try:
            for backlog, length in self.lists:
                while backlog.size() < length * share:
                    backlog.push(*self.BATCH)
        except SETBACKS as error:
            return "the lists cannot grow: %s" % error
        return None

    def obstacles(self):
        return [why] if (why := self.grow(1)) else []

    def end(self):
        """Deleting data must work even while the members are full."""
        def delete():
            try:
                self.grid.map("default").delete_many(self.site.keys_on_victim("backlog", len(self.SIZES)))
            except SETBACKS:
                return False
            return True
        wait("the lists are deleted", delete, 30)

    def close(self):
        self.grid.close()


class Backlog(Condition):
    """One script has to remove a backlog, and names more keys than fit into a log entry."""
    name = "backlog"
    JOBS = 40000
    CLEAN = """for _, id in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
        redis.call('DEL', 'job' .. id, 'a' .. id, 'b' .. id, 'c' .. id, 'd' .. id, 'e' .. id) end
        return redis.call('DEL', KEYS[1])"""

    def begin(self):
        self.redis = Redis(self.site.access)
        self.redis("MSET", *(word for job in range(self.JOBS) for word in ("job%d" % job, "")))
        self.redis("RPUSH", "finished", *range(self.JOBS))

    def obstacles(self):
        try:
            self.redis("EVAL", self.CLEAN, 1, "finished")
            left = self.redis("EXISTS", *("job%d" % job for job in range(0, self.JOBS, 100)))
        except SETBACKS as error:
            return ["the backlog is not removed: %s" % error]
        check(left == 0, "the backlog was removed in part")
        return []

    def close(self):
        self.redis.close()


class Mover(Part):
    name = "mover"

    def __init__(self, site, number):
        super().__init__(site)
        self.connection = self.redis()
        self.connection.turn = number

    def step(self):
        self.connection.pipeline(("RPOPLPUSH", "waiting", "active"), ("RPOPLPUSH", "active", "waiting"))


class Hot(Condition):
    """Fifty clients at all members move elements between the same two lists, and none of them may starve."""
    name = "hot"
    ELEMENTS = 100

    def begin(self):
        self.redis = Redis(self.site.access)
        self.redis("RPUSH", "waiting", *range(self.ELEMENTS))
        self.movers = [Mover(self.site, number) for number in range(50)]
        self.since = None
        for mover in self.movers:
            mover.start()

    def obstacles(self):
        self.since = self.since or time.monotonic()
        try:
            lists = self.redis.pipeline(["MULTI"], ["LRANGE", "waiting", 0, -1], ["LRANGE", "active", 0, -1], ["EXEC"])[-1]
        except SETBACKS as error:
            return ["the lists cannot be read: %s" % error]
        check(sorted(map(int, sum(lists, []))) == list(range(self.ELEMENTS)), "elements were lost or repeated")
        return [why for mover in self.movers if (why := mover.violation or mover.obstacle(self.since))]

    def close(self):
        self.redis.close()
        for mover in self.movers:
            mover.stop()


class Slow(Condition):
    """Each sync takes seconds, but not long enough to count as a hang."""
    name = "slow"
    diagnosis_after_kill = r"member n1 is (quarantined because it is )?slow.*check its disk"

    def begin(self):
        self.site.powers[self.site.victim.name].fault("throttled")

    def end(self):
        self.site.powers[self.site.victim.name].fault("")


class CutOff(Condition):
    """A member loses the other members, while its clients can still reach it."""
    name = "cut-off"
    diagnosis_after_kill = NO_QUORUM

    def begin(self):
        self.site.net.cut([self.site.victim.name], [self.site.bystander.name, self.site.witness.name])

    def end(self):
        self.site.net.heal()


class SilentClient(Condition):
    """A machine vanishes while it waits for Redis jobs, holds a native job, watches, and is the leader."""
    name = "silent-client"
    remote = None

    def begin(self):
        access, holding = self.site.access, threading.Event()
        keys = [self.workload[kind].key for kind in (RedisQueue, NativeQueue, Election)]
        program = os.path.join(os.path.dirname(os.path.abspath(__file__)), "progress_remote.py")
        self.remote = subprocess.Popen([*self.site.net.add("remote")[1], sys.executable, "-B", program, access.key_file,
                                        access.certificate, *keys, *access.addresses],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.received = []

        def listen():
            for line in self.remote.stdout:
                if line == "holding\n":
                    holding.set()
                else:
                    self.received.append(line)
                    self.workload[RedisQueue].done.add(line.strip())
        threading.Thread(target=listen, daemon=True).start()
        wait("the remote worker gets jobs", lambda: len(self.received) >= 2 * CONNECTIONS, 30)
        print(file=self.remote.stdin, flush=True)
        wait("the remote worker holds a job and the leadership", holding.is_set, 30)
        self.site.net.cut(["remote"], self.site.names)
        self.pushed = len(self.workload[RedisQueue].waiting)

    def obstacles(self):
        """Each dead connection must have had its turn at a job."""
        jobs = list(self.workload[RedisQueue].waiting)[self.pushed:][:2 * CONNECTIONS]
        done = len(self.workload[RedisQueue].done.intersection(jobs))
        return [] if done == 2 * CONNECTIONS else ["only %d of the first jobs after the silence are done" % done]

    def close(self):
        if self.remote:
            self.remote.kill()
            self.remote.wait()


class Restarting(Condition):
    """In between: all members reload their users, and one stops and starts again."""
    name = "restarting"
    #  A member leaves the in-sync sets when it stops, so the killed one may have had the only current replicas.
    diagnosis_after_kill = r"partition \d+ is waiting for n2; start"

    def begin(self):
        self.site.add_user("newcomer")
        for node in self.site.nodes.values():
            node.send(signal.SIGHUP)
        check(self.site.victim.leave() == 0, "the member does not stop cleanly")
        self.site.begin(self.site.victim.name)


class Loading(CutOff):
    """In between: a member has restarted and accepts clients, but does not become ready."""
    name = "loading"

    def begin(self):
        check(self.site.victim.leave() == 0, "the member does not stop cleanly")
        super().begin()
        self.site.begin(self.site.victim.name)


CONDITIONS = {kind.name: kind for kind in (Healthy, Full, Uneven, Backlog, Hot, Slow, CutOff, SilentClient, Restarting, Loading)}
