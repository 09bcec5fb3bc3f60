"""every_write: a workload with every kind of write, which remembers what was acknowledged and verifies it later.

    with EveryWrite(site) as writes:    # A Cluster, Site or SecuredSite that is serving
        writes.write(3)                 # Three writes by every writer, which must all succeed
        with writes.running():          # Writes continue in the background, and may fail
            site.nodes["n1"].kill()
            writes.await_progress()
        writes.verify()

Each writer has its own keys in the map `default`, and adds a new number to them with every write. The stored numbers
therefore show whether a write was lost, executed twice, executed in part, or executed although it was refused.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import itertools
import ssl
import threading
import time

from cluster import PATIENCE, Failed, check, wait, zgp
from progress_clients import Closed, Error, Wire, plain, request, zgrid

ACKNOWLEDGED, REFUSED, UNKNOWN = "acknowledged", "refused", "unknown"
LEASE = 3600  # Locks and jobs stay held until the end of any test.
PAUSE = 0.1


class NotExecuted(Exception):
    """A Redis command was certainly not executed."""


class InDoubt(Exception):
    """A Redis command may have been executed."""


ERRORS = (NotExecuted, InDoubt, zgrid.Error)


class Writer:
    """Subclasses define `write`, and also `read` unless their keys are strings of numbers."""
    key_count = 1

    def __init__(self, workload, index):
        self.workload, self.grid, self.turn = workload, workload.grid, index
        self.name = "%s%s%d" % (workload.prefix, type(self).__name__, index)
        self.keys = [workload.next_key(self.name) for _ in range(self.key_count)]
        self.outcomes = []  # By the number of the write
        self.last_error = self.wire = None

    def write(self, number):
        raise NotImplementedError

    def read(self):
        """Returns the stored numbers as one list for each key, all from the same moment."""
        values = self.multi(*(["GET", key] for key in self.keys))
        return [[int(word) for word in (value or b"").split()] for value in values]

    def disconnect(self):
        if self.wire:
            self.wire.close()
        self.wire = None

    def redis(self, *commands):
        """Returns the last reply. After any error, the next call goes to another member."""
        try:
            self.wire = self.wire or self.workload.connect(self.turn)
            self.wire.send(b"".join(request(*command) for command in commands))
            reply = [plain(self.wire.reply()) for _ in commands][-1]
        except (OSError, Closed) as error:
            reply = Error("%s %r" % ("MAYBE" if self.wire else "cannot connect:", error))
        errors = [one for one in (reply if isinstance(reply, list) else [reply]) if isinstance(one, Error)]
        if not errors:
            return reply
        self.disconnect()
        self.turn += 1
        raise (InDoubt if errors[0].startswith("MAYBE") else NotExecuted)(errors[0])

    def multi(self, *commands):
        return self.redis(["MULTI"], *commands, ["EXEC"])

    def attempt(self):
        """Makes one write, and returns its outcome."""
        number = len(self.outcomes)
        self.outcomes.append(UNKNOWN)
        try:
            self.write(number)
            self.outcomes[number] = ACKNOWLEDGED
        except ERRORS as error:
            self.last_error = repr(error)
            self.outcomes[number] = UNKNOWN if isinstance(error, (InDoubt, zgrid.Maybe)) else REFUSED
        return self.outcomes[number]

    def numbers(self, outcome):
        return [number for number, one in enumerate(self.outcomes) if one == outcome]

    def write_until_acknowledged(self, deadline):
        while self.attempt() != ACKNOWLEDGED:
            check(time.monotonic() < deadline, "%s cannot be written: %s" % (self.keys, self.last_error))
            time.sleep(PAUSE)

    def read_until_answered(self, deadline):
        while True:
            try:
                return self.read()
            except ERRORS as error:
                check(time.monotonic() < deadline, "%s cannot be read: %r" % (self.keys, error))
                time.sleep(PAUSE)

    def verify(self, deadline, may_lose):
        stored, *others = self.read_until_answered(deadline)
        check(all(other == stored for other in others), "%s has torn writes: %s" % (self.keys, [stored, *others]))
        check(len(set(stored)) == len(stored), "%s has a write twice: %s" % (self.keys, stored))
        refused = set(stored) & set(self.numbers(REFUSED))
        check(not refused, "%s has the refused writes %s; the last error was %s" % (self.keys, refused, self.last_error))
        acknowledged = [number for number in stored if self.outcomes[number] == ACKNOWLEDGED]
        check(acknowledged == sorted(acknowledged), "%s has writes out of order: %s" % (self.keys, stored))
        lost = sorted(set(self.numbers(ACKNOWLEDGED)) - set(stored))
        check(may_lose or not lost, "%s has lost the acknowledged writes %s" % (self.keys, lost))
        for number in lost:
            self.outcomes[number] = UNKNOWN
        self.write_until_acknowledged(deadline)
        return len(lost)


class Plain(Writer):
    def write(self, number):
        self.redis(["APPEND", self.keys[0], "%d " % number])


class Collection(Writer):
    """The elements are padded, so that the list soon needs several nodes."""

    def write(self, number):
        self.redis(["RPUSH", self.keys[0], "%1000d" % number])

    def read(self):
        return [[int(element) for element in self.redis(["LRANGE", self.keys[0], 0, -1])]]


class Script(Writer):
    """With one key, the script runs at the primary."""

    def write(self, number):
        script = "for _, key in ipairs(KEYS) do redis.call('APPEND', key, ARGV[1]) end"
        self.redis(["EVAL", script, len(self.keys), *self.keys, "%d " % number])


class SpreadScript(Script):
    key_count = 2


class Multi(Writer):
    key_count = 2

    def write(self, number):
        self.multi(*(["APPEND", key, "%d " % number] for key in self.keys))


class Transaction(Writer):
    """With one key, a native transaction is a single step."""

    def write(self, number):
        def append(transaction):
            entries = transaction.map("default")
            for key in self.keys:
                entries[key] = "%s%d " % (entries.get(key) or "", number)
        self.grid.transact(append, timeout=self.workload.timeout)


class SpreadTransaction(Transaction):
    key_count = 2


class Queue(Collection):
    def write(self, number):
        self.grid.queue(self.keys[0]).push(str(number))


class Worker(Writer):
    """Takes jobs and never acknowledges them. A write is stored for as long as its lease can be extended."""

    def __init__(self, workload, index):
        super().__init__(workload, index)
        self.queue, self.jobs = self.grid.queue(self.keys[0], lease=LEASE), {}
        self.has_job = False

    def write(self, number):
        if not self.has_job:
            self.queue.push("job")
        self.has_job = False
        job = self.queue.take(timeout=0)
        if not job:
            raise NotExecuted("the queue is empty")
        self.jobs[number] = job
        #  With a job in stock, the first request of the next write is the take.
        with contextlib.suppress(zgrid.Error):
            self.queue.push("job")
            self.has_job = True

    def read(self):
        return [[number for number, job in self.jobs.items() if job.extend(LEASE)]]


class Lock(Writer):
    """Acquires a new lock in the same partition each time. A write is stored for as long as its lock can be renewed."""

    def __init__(self, workload, index):
        super().__init__(workload, index)
        self.locks, self.token = {}, 0

    def write(self, number):
        lock = self.grid.lock("{%s}%d" % (self.keys[0], number), lease=LEASE, wait=0, map="default")
        token = lock.acquire()
        check(token > self.token, "%s got the fencing token %d after %d" % (self.keys, token, self.token))
        self.locks[number], self.token = lock, token

    def read(self):
        held = []
        for number, lock in self.locks.items():
            with contextlib.suppress(zgrid.LockLost):
                lock.renew()
                held.append(number)
        return [held]


class Put(Writer):
    """An AP map cannot append, so each write gets a new key in the same partition."""

    def key(self, number):
        return "{%s}%d" % (self.keys[0], number)

    def write(self, number):
        self.redis(["SET", self.key(number), number])

    def is_stored(self, number):
        return self.redis(["GET", self.key(number)]) == b"%d" % number

    def read(self):
        return [list(filter(self.is_stored, range(len(self.outcomes))))]


class NativePut(Put):
    def write(self, number):
        self.grid.map("default")[self.key(number)] = str(number)


class Expire(Put):
    def write(self, number):
        super().write(number)
        if not self.redis(["EXPIRE", self.key(number), LEASE]):
            raise NotExecuted("this replica does not have the key yet")

    def is_stored(self, number):
        return self.redis(["TTL", self.key(number)]) > 0


class Delete(Put):
    """Deletes the key that the previous write created, which the other replica therefore has too."""

    def write(self, number):
        super().write(number + 1)
        self.redis(["DEL", self.key(number)])

    def is_stored(self, number):
        return self.outcomes[number] == ACKNOWLEDGED and not super().is_stored(number)


KINDS = (Plain, Collection, Script, SpreadScript, Multi, Transaction, SpreadTransaction, Queue, Worker, Lock)
AP_KINDS = (Put, NativePut, Expire, Delete)


class EveryWrite:
    """Has `width` writers of each kind. They connect to the members named in `through`, or to all. Several workloads on one
    cluster need different prefixes."""

    def __init__(self, site, *, width=3, through=(), kinds=KINDS, prefix="", timeout=10):
        self.prefix, self.timeout = prefix, timeout * PATIENCE
        names = list(through or site.nodes)
        self.addresses = [(site.nodes[name].host, site.nodes[name].client_port) for name in names]
        self.login, url = None, "zgrid://%s/" % ",".join("%s:%d" % address for address in self.addresses)
        if hasattr(site, "app_key"):
            self.tls = ssl.create_default_context(cafile=site.keys + "/tls.crt")
            with open(site.app_key, encoding="ascii") as file:
                self.login, url = dict(line.split() for line in file if not line.startswith("#")), site.url(*names)
        self.grid = zgrid.connect(url, codec="text", timeout=self.timeout)
        table = wait("a view", site.newest, 20)["table"]
        primaries = dict.fromkeys(row[2] for row in table)
        self.partitions = len(table)
        self.places = itertools.cycle([itertools.cycle([row[0] for row in table if row[2] == name]) for name in primaries])
        self.writers = [kind(self, index) for kind in kinds for index in range(width)]
        #  Each writer keeps its thread, because a lock belongs to the thread that acquired it.
        self.threads = [concurrent.futures.ThreadPoolExecutor(1) for _ in self.writers]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.grid.close()
        for writer, thread in zip(self.writers, self.threads):
            thread.shutdown(wait=False)
            writer.disconnect()

    def next_key(self, name):
        """Consecutive keys have different primaries, so each kind of write reaches every member."""
        partition = next(next(self.places))
        keys = ("%s:%d:%d" % (name, partition, number) for number in itertools.count())
        return next(key for key in keys if zgp.partition_of(key.encode(), self.partitions) == partition)

    def connect(self, turn):
        host, port = self.addresses[turn % len(self.addresses)]
        wire = Wire((host, port), self.timeout)
        if self.login:
            wire.socket = self.tls.wrap_socket(wire.socket, server_hostname=host)
        if self.login and wire.value("AUTH", self.login["user"], self.login["secret"]) != b"OK":
            wire.close()
            raise Closed
        return wire

    def _start(self, work):
        return [thread.submit(work, writer) for writer, thread in zip(self.writers, self.threads)]

    @staticmethod
    def _finish(futures):
        failures = [str(future.exception()) for future in futures if isinstance(future.exception(), Failed)]
        check(not failures, "\n  ".join(failures))
        return [future.result() for future in futures]

    def attempt(self):
        """All writers try one write at the same time. Returns a dictionary of the outcomes by writer."""
        return dict(zip(self.writers, self.each(Writer.attempt)))

    def each(self, work):
        """Calls work(writer) for all writers at the same time, and returns the results."""
        return self._finish(self._start(work))

    def write(self, count=1, seconds=60):
        """Returns once every writer has had that many more writes acknowledged."""
        deadline = time.monotonic() + seconds * PATIENCE
        for _ in range(count):
            self.each(lambda writer: writer.write_until_acknowledged(deadline))

    @contextlib.contextmanager
    def running(self, pause=PAUSE):
        """Writes in the background. Only await_progress may be called meanwhile."""
        stopping = threading.Event()

        def loop(writer):
            while not stopping.is_set():
                stopping.wait(pause if writer.attempt() == ACKNOWLEDGED else PAUSE)

        futures = self._start(loop)
        try:
            yield self
        finally:
            stopping.set()
            self._finish(futures)

    def await_progress(self, seconds=60):
        """Waits until every writer has started another write in the background and had it acknowledged."""
        starts = {writer: len(writer.outcomes) for writer in self.writers}

        def stuck():
            return {writer.name: writer.last_error for writer, start in starts.items()
                    if ACKNOWLEDGED not in writer.outcomes[start:]}

        try:
            wait("every writer makes progress", lambda: not stuck(), seconds)
        except Failed as failure:
            raise Failed("%s: %s" % (failure, stuck())) from None

    def verify(self, seconds=60, may_lose=False):
        """Checks the stored data, and that every key can be written within that time. With `may_lose`, acknowledged writes
        may be missing as a whole, and their number is returned."""
        deadline = time.monotonic() + seconds * PATIENCE
        return sum(self.each(lambda writer: writer.verify(deadline, may_lose)))
