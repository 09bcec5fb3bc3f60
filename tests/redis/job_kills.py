"""job_kills: sends numbered jobs through a queue while its servers are killed, and counts how often each job runs.

A queue has two workers and a producer, which keeps a backlog waiting. A job counts as acknowledged when the library's
call to enqueue it has returned. A worker that exits is started again, as a supervisor would do.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import itertools
import os
import pathlib
import tempfile
import threading
import time

import servers
from job_queues import JobSite, Program, redis_url
from servers import check, say, wait
from wire import Wire

MEMBERS = ("n1", "n2", "n3")  # Those of the two workers and of the producer
ALL = "all"
JOBS_PER_SECOND = 250  # The most that the workers of a queue can do


class Zgrid(JobSite):
    def __init__(self, sets=()):
        super().__init__(sets, profile="lan")

    def crash_and_recover(self, victim):
        """One member stays down until the others have taken over its partitions."""
        self.end(*(self.names if victim == ALL else [victim]))
        if victim != ALL:
            wait("a failover", lambda: (state := self.newest()) and all(row[2] != victim for row in state["table"]), 60)
        self.begin_all()
        self.wait_safe(len(self.names), 120)


class RedisPair(contextlib.ExitStack):
    """A redis-server and its replica. The replica takes over the port of the primary when that is killed."""

    def __init__(self, *flags):
        super().__init__()
        self.folder = self.enter_context(tempfile.TemporaryDirectory(prefix="zgrid-queues-"))
        self.address = ("127.0.0.1", servers.cluster.free_ports("127.0.0.1", 1)[0])
        self.flags = ("--save", "3600 1 300 100 60 10000", "--repl-diskless-sync-delay", "0", *flags)  # The default snapshots
        self.primary = self.replica = None

    def url_for(self, _library, _name):
        return redis_url(self.address)

    def serve(self):
        self.primary = self.enter_context(servers.Redis(*self.flags, address=self.address))
        self._add_replica()

    def _add_replica(self):
        self.replica = self.enter_context(servers.Redis(*self.flags, "--replicaof", *map(str, self.address)))
        with Wire(self.replica.address) as wire:
            wanted = (b"master_link_status:up", b"aof_rewrite_in_progress:0", b"aof_rewrite_scheduled:0")
            wait("a replica", lambda: all(map(wire.value("INFO").__contains__, wanted)), 60)
        #  The primary may hold its writes back for another second, until the replica first reports its offset
        with Wire(self.address) as wire:
            wire.value("SET", "replicated", "yes")
            wait("a replica in sync", lambda: wire.value("WAIT", 1, 100) == 1, 60)

    def crash_and_recover(self, victim):
        killed = (self.primary, self.replica) if victim == ALL else (self.primary,)
        for server in killed:
            server.process.kill()
        for server in killed:
            server.process.wait()
        if victim == ALL:
            self.primary = self.enter_context(servers.Redis(*self.flags, "--dir", self.primary.folder, address=self.address))
        else:
            with Wire(self.replica.address) as wire:
                check(wire.value("REPLICAOF", "NO", "ONE") == b"OK", "the replica is not promoted")
                check(wire.value("CONFIG", "SET", "port", self.address[1]) == b"OK", "the replica does not get the port")
            self.primary = self.replica
        self._add_replica()


def ranges(numbers):
    """Sorted numbers as text, such as "3 7-9"."""
    groups = ([number for _, number in group]
              for _, group in itertools.groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]))
    return " ".join(str(group[0]) if len(group) == 1 else "%d-%d" % (group[0], group[-1]) for group in groups)


class Traffic(contextlib.ExitStack):
    """The workers and the producer of one library."""

    def __init__(self, library, site, backlog):
        super().__init__()
        self.library, self.site, self.backlog = library, site, backlog
        self.acknowledged, self.newest_sent, self.refused, self.restarts = [], 0, 0, 0
        self.runs, self.newest_run, self.active_at = collections.Counter(), 0, time.monotonic()
        self.target = float("inf")  # The producer stops when this many jobs are acknowledged
        self.path = os.path.join(site.folder, "%s-runs" % library.name)
        self.file = self.enter_context(open(self.path, "a+", encoding="ascii"))
        self.workers = {name: self._start(library.worker, name) for name in MEMBERS[:2]}
        self.producer = self._start((*library.client, "produce"), MEMBERS[2], piped=True)
        self.thread = threading.Thread(target=self._produce, daemon=True)
        self.thread.start()

    def _start(self, command, name, piped=False):
        log = os.path.join(self.site.folder, "%s-at-%s.log" % (self.library.name, name))
        seconds = 2 * self.library.concurrency / JOBS_PER_SECOND
        return self.enter_context(Program(self.library, command, self.site.url_for(self.library, name), log, piped,
                                          JOBS_RUNS=self.path, JOBS_SECONDS=str(seconds)))

    def _produce(self):
        for number in itertools.count(1):
            self.newest_sent = number
            print(number, file=self.producer.process.stdin, flush=True)
            answer = self.producer.process.stdout.readline()
            if answer == "ok\n":
                self.acknowledged.append(number)
            else:
                self.refused += 1
            if not answer or len(self.acknowledged) >= self.target:
                return
            #  It slows down rather than stops, because the backlog may have been lost
            if answer != "ok\n" or number - self.newest_run > self.backlog:
                time.sleep(0.05)

    def poll(self):
        """Reads the new runs, maintains the backlog, and restarts workers. Returns the acknowledged jobs that have not run."""
        for line in self.file.readlines():
            self.runs[int(line)] += 1
            self.newest_run, self.active_at = max(self.newest_run, int(line)), time.monotonic()
        slow = pathlib.Path(self.path + ".slow")
        if self.thread.is_alive() and self.newest_sent - self.newest_run < self.backlog * 0.8:
            slow.touch()
        else:
            slow.unlink(missing_ok=True)
        for name, worker in self.workers.items():
            if not worker.alive:
                say("%s: the worker at %s has exited: %s" % (self.library.name, name, worker.last_error()))
                worker.end()
                self.workers[name] = self._start(self.library.worker, name)
                self.restarts += 1
        check(self.producer.alive, "the producer of %s has exited" % self.library.name)
        return [number for number in self.acknowledged[:] if number not in self.runs]

    def is_flowing(self, acknowledged, runs):
        self.poll()
        return len(self.acknowledged) >= acknowledged and len(self.runs) >= runs

    def is_finished(self, thorough):
        """A thorough run always waits for abandoned jobs, since those may be duplicates."""
        producing = self.thread.is_alive()
        waiting = self.poll()
        patience = self.library.recovery_seconds * servers.PATIENCE * (1 if thorough else 4)
        quiet = time.monotonic() - self.active_at > patience
        return not producing and (quiet or not (waiting or thorough))

    def report(self):
        lost = self.poll()
        return {"library": self.library.name, "acknowledged": len(self.acknowledged), "lost": len(lost),
                "duplicates": sum(self.runs.values()) - len(self.runs), "refused": self.refused,
                "worker restarts": self.restarts, "lost jobs": ranges(lost)}


def play(site, libraries, jobs, victims, thorough):
    """Kills the victims one after another, spread over at least this many jobs per library. Returns the reports."""
    site.serve()
    share = jobs // (len(victims) + 1)
    seconds = 200 + share  # For one share of the jobs, on a very busy machine
    with contextlib.ExitStack() as stack:
        queues = [stack.enter_context(Traffic(library, site, backlog=share // 4)) for library in libraries]
        for turn, victim in enumerate(victims, 1):
            #  The workers must be running jobs again before the next kill
            goals = [(queue, len(queue.runs) + share // 4) for queue in queues]
            wait("jobs run", lambda: all([queue.is_flowing(turn * share, runs) for queue, runs in goals]), seconds)
            for queue in queues:
                say("%s: kill -9 %s; job %d has run, and job %d is acknowledged" % (
                    queue.library.name, victim, queue.newest_run, queue.acknowledged[-1]))
            site.crash_and_recover(victim)
            for queue in queues:
                queue.poll()
        for queue in queues:
            queue.target = max(jobs, len(queue.acknowledged) + share // 4)
        wait("the last jobs", lambda: all([queue.is_finished(thorough) for queue in queues]), seconds)
        return [queue.report() for queue in queues]
