"""churn: a mixed load in which everything comes and goes under fresh names, beside data and clients that stay. Every result is
checked. A round leaves no data behind, so whatever a server keeps afterwards is overhead. Used by year.py and bench/endurance.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import os
import random
import shutil
import sys

from cluster import SOURCE, check, wait, zgp

sys.path.insert(0, os.path.join(os.path.abspath(SOURCE), "clients", "python"))
import zgrid  # noqa: E402

try:
    import plain_redis
except ImportError:
    print("python3-redis is not installed")
    sys.exit(77)

TIMEOUT = 60
ABANDONED_SESSIONS = 100
HISTORY_BYTES = 65536
ARCHIVE = {"record-%d" % number: random.Random(number).randbytes(100).hex() for number in range(100)}
ARCHIVE_MAPS = ["archive-%d" % number for number in range(20)]
#  HTTP is off by default. Once it is on, the client port serves /metrics too. A watched map's history grows up to its limit by
#  design, so the limit is one that the load soon reaches.
SETTINGS = {"http.endpoint": "tcp://127.0.0.1:0", "memory.history": HISTORY_BYTES, "storage.ap_grace": "10m"}


def expect(what, found, wanted):
    check(found == wanted, "%s: expected %.200r, found %.200r" % (what, wanted, found))


def credentials(site):
    """Returns the administrator's user name and secret."""
    with open(site.admin_key, encoding="ascii") as file:
        fields = dict(line.split(None, 1) for line in file if line.strip() and not line.startswith("#"))
    return fields["user"].strip(), fields["secret"].strip()


def restart_member(site, name):
    site.end(name)
    site.begin(name).ready(TIMEOUT)
    site.wait_settled(len(site.names))


def add_and_remove_member(site, name):
    """A new member joins, takes its share of the data, and is drained."""
    site.add(name)
    node = site.nodes[name]
    node.where = site.nodes["n1"].where
    site.start(name, "--data-dir", site.path(name)).ready(TIMEOUT)
    site.wait_settled(len(site.names) + 1, 2 * TIMEOUT)
    site.tool("drain", name)
    expect("the exit status of a drained member", node.leave(), 0)
    del site.nodes[name]
    shutil.rmtree(site.path(name))
    site.wait_settled(len(site.names), 2 * TIMEOUT)


class Churn(contextlib.ExitStack):
    """The load on a SecuredSite. Its long-lived connections go to n1, which must stay up.

    Unused fences, including those of elections, are kept for hours, and histories for days. A shorter run passes
    `reuse_after`, the number of rounds after which their names repeat."""

    def __init__(self, site, reuse_after=sys.maxsize):
        super().__init__()
        self.site, self.reuse_after, self.rounds, self.visits = site, reuse_after, 0, 0
        self.highest = collections.Counter()
        self.grid = self.enter_context(self.connect("n1"))
        self.redis = self.enter_context(self.connect_redis("n1"))
        self.subscriber = self.enter_context(self.redis.pubsub())
        self.news = self.enter_context(contextlib.closing(self.grid.subscribe("news")))
        site.tool("map", "set", "cache", "max_entries", "600", "policy", "lru", "--yes")
        site.tool("map", "set", "logins", "idle", "7d")
        site.tool("map", "create", "available", "--mode", "ap")
        for name in ARCHIVE_MAPS:
            self.grid.map(name).set_many(ARCHIVE)
            self.grid.map(name).set("contract", "valid", ttl=10 * 365 * 86400)
        self.grid.map("logins").set("regular", "here")
        self.grid.map("bank").update(left="100", right="0")
        self.stale_token = self.write_fenced("deed", "deed")
        self.status = self.enter_context(self.grid.map("status").watch())

    def connect(self, name):
        return zgrid.connect(self.site.url(name), key=self.site.admin_key, codec="text", timeout=TIMEOUT)

    def connect_redis(self, name):
        node, (user, secret) = self.site.nodes[name], credentials(self.site)
        return plain_redis.connect(node.host, node.client_port, username=user, password=secret, socket_timeout=TIMEOUT,
                                   decode_responses=True)

    def run_round(self):
        self.rounds += 1
        member = self.site.names[self.rounds % len(self.site.names)]
        for step in (self.clients, self.locks, self.fences, self.elections, self.queues, self.channels, self.maps,
                     self.caches, self.loaders, self.scripts, self.watches, self.transactions):
            number = self.rounds % self.reuse_after if step in (self.fences, self.elections, self.watches) else self.rounds
            step("%s-%06d" % (step.__name__, number), member)
        self.keep_alive()

    def keep_alive(self):
        """Uses what would otherwise rightly expire."""
        expect("an entry that is never idle for long", self.grid.map("logins").get("regular"), "here")
        status = os.urandom(500).hex()
        self.grid.map("status").set("latest", status)
        change = self.status.poll(TIMEOUT)
        expect("the long-lived watch", change and change.value, status)
        self.expect_increase("version", change.version)

    def check_lasting_data(self):
        for name in ARCHIVE_MAPS:
            expect(name, self.grid.map(name).get_many([*ARCHIVE, "contract"]), dict(ARCHIVE, contract="valid"))
        expect("the visit counter", self.grid.map("counters").get("visits"), str(self.visits))
        self.expect_fenced("deed", self.stale_token)

    def expect_increase(self, what, number):
        check(number > self.highest[what], "%s %d follows %d" % (what, number, self.highest[what]))
        self.highest[what] = number

    def expect_fenced(self, key, token):
        with contextlib.suppress(zgrid.Fenced):
            self.grid.map("orders").set(key, "stale", fence=token)
        expect("an entry after a write with a stale token", self.grid.map("orders").get(key), "current")

    def write_fenced(self, lock_name, key):
        """Writes as the second holder of a lock, and returns the token of the first."""
        with self.grid.lock(lock_name, lease=TIMEOUT) as lock:
            stale = lock.token
        with self.grid.lock(lock_name, lease=TIMEOUT) as lock:
            self.grid.map("orders").set(key, "current", fence=lock.token)
        return stale

    def clients(self, name, member):
        """One client closes properly, and many vanish after one write, which they send twice."""
        with self.connect(member) as grid:
            self.visits += 1
            expect("a new client's increment", grid.map("counters").add("visits"), self.visits)
        with zgp.Peer(self.site.context, self.site.nodes[member].endpoint, TIMEOUT) as peer:
            writes = [peer.request("INCR", "counters", "visits", 1, {"session": reply.value["session"], "ack": 1})
                      for reply in peer.batch([("HELLO",)] * ABANDONED_SESSIONS)]
            for _ in range(2):
                replies = peer.raw(zgp.body(*writes), *(write[0] for write in writes))
                expect("the statuses of one-shot clients", {reply.status for reply in replies}, {zgp.OK})
                expect("their results", sorted(reply.value - self.visits for reply in replies),
                       list(range(1, len(writes) + 1)))
        self.visits += len(writes)

    def locks(self, name, member):
        with self.grid.lock("lasting", lease=TIMEOUT) as lock:
            self.expect_increase("token", lock.token)
        abandoned = self.grid.lock(name, lease=0.02).acquire()
        with self.grid.lock(name, lease=TIMEOUT, wait=TIMEOUT) as lock:
            check(lock.token > abandoned, "token %d follows %d" % (lock.token, abandoned))
            lock.renew()
            with contextlib.suppress(zgrid.Locked):
                expect("a second holder's token", self.grid.lock(name, wait=0).acquire(), None)

    def fences(self, name, member):
        self.expect_fenced(name, self.write_fenced(name, name))
        expect("deleting a fenced entry", self.grid.map("orders").delete(name), True)

    def elections(self, name, member):
        with self.grid.election(name, identity=member, lease=TIMEOUT), contextlib.closing(self.grid.observe(name)) as leaders:
            expect("the observed leader", next(leaders).identity, member)
        expect("the leader after it resigned", self.grid.leader(name), None)

    def queues(self, name, member):
        for key in (name, "lasting"):
            queue = self.grid.queue(key, lease=TIMEOUT, max_attempts=2)
            queue.push("first", "second")
            for job in [queue.take(timeout=TIMEOUT) for _ in range(2)]:
                job.release()
            first, second = queue.take(timeout=TIMEOUT), queue.take(timeout=TIMEOUT)
            expect("returned jobs", (first.value, first.ack(), second.value, second.release()), ("first", True, "second", True))
            queue.push("delayed", delay=0.01)
            for source, value in ((queue.dead, "second"), (queue, "delayed")):
                job = source.take(timeout=TIMEOUT)
                expect("a job", job and (job.value, job.ack()), (value, True))
        self.redis.xgroup_create(name, name, mkstream=True)
        entry = self.redis.xadd(name, {"job": name})
        expect("a stream", self.redis.xreadgroup(name, name, {name: ">"}), [[name, [(entry, {"job": name})]]])
        self.redis.delete(name)

    def channels(self, name, member):
        def receive(count):
            return [wait("a message", lambda: self.subscriber.get_message(timeout=1), TIMEOUT) for _ in range(count)]
        names = ["%s.%d" % (name, number) for number in range(20)]
        with contextlib.closing(self.grid.subscribe(name + ".*")) as pattern:
            self.subscriber.subscribe(*names)
            receive(len(names))
            self.redis.publish(names[0], name)
            expect("a Redis subscriber", receive(1)[0]["data"], name)
            expect("a pattern subscriber", pattern.get(TIMEOUT), (names[0], name))
        self.subscriber.unsubscribe(*names)
        receive(len(names))

        def is_delivered():
            self.grid.publish("news", name)
            return ("news", name) in iter(lambda: self.news.get(1), None)
        #  Messages are lost while the subscriber replaces a member that has gone.
        wait("the long-lived subscriber gets a message", is_delivered, TIMEOUT)

    def maps(self, name, member):
        """Maps become empty through deletion, destruction and expiry."""
        values = {"%s-%d" % (name, number): name for number in range(20)}
        deleted, destroyed, expired = (self.grid.map("%s-%d" % (name, number)) for number in range(3))
        for entries in (deleted, self.grid.map("available")):
            entries.set_many(values)
            expect("deleted entries", entries.delete_many(values), len(values))
        destroyed.set_many(values)
        expect("a new map", destroyed.get_many(values), values)
        destroyed.sorted_set("scores").add(name, 1)
        destroyed.clear()
        expect("the size of a destroyed map", destroyed.size(), 0)
        expired.set_many(values, ttl=5)

    def caches(self, name, member):
        self.grid.map("cache").set_many({"%s-%03d" % (name, number): name for number in range(400)}, ttl=TIMEOUT)
        with self.connect(member) as grid:
            pages = grid.map("pages", near=TIMEOUT)
            pages.set(name, name, ttl=TIMEOUT)
            expect("a value for the near cache", pages.get(name), name)
            expect("a missing value", pages.get(name + "-missing"), None)

    def loaders(self, name, member):
        expect("a loaded value", self.grid.map("pages").get_or_load(name, lambda: name), name)
        expect("the value that the loader stored", self.grid.map("pages").pop(name), name)

    def scripts(self, name, member):
        with self.connect_redis(member) as client:
            script = client.register_script("redis.call('SET', KEYS[1], '%s') return redis.call('GETDEL', KEYS[1])" % name)
            expect("a script", script([name]), name)
            client.script_flush()
            client.connection_pool.disconnect()

    def watches(self, name, member):
        entries = self.grid.map(name)
        with entries.watch() as watch:
            entries.set(name, name)
            expect("a watched write", watch.poll(TIMEOUT).value, name)
            cursor = watch.cursor
        entries.delete(name)
        with entries.watch(cursor=cursor) as watch:
            expect("a resumed watch", watch.poll(TIMEOUT).kind, "delete")

    def transactions(self, name, member):
        def swap(transaction):
            bank = transaction.map("bank")
            bank["left"], bank["right"] = bank["right"], bank["left"]
            return bank["left"]
        expect("a transaction", self.grid.transact(swap, timeout=TIMEOUT), "0" if self.rounds % 2 else "100")
