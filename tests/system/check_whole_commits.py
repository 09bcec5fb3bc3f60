#!/usr/bin/python3 -B
"""check_whole_commits: followers with plain sockets see only whole transactions, and keep up with owners that load tables.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import random
import sys
import threading
from typing import Any, Callable, Iterator, Optional

from cluster import Node, check, main, say, wait, zgp
from storage import Site

try:
    import plain_redis
    import redis
except ImportError:
    print("python3-redis is not installed")
    sys.exit(77)

MAP = "default"
ACCOUNTS = [b"bank/%d" % number for number in range(40)]
RETRYABLE = (zgp.MAYBE, zgp.TRYAGAIN, zgp.BUSY, zgp.UNAVAILABLE, zgp.TIMEOUT)
TRANSFER = "redis.call('DECRBY', KEYS[1], ARGV[1]) return redis.call('INCRBY', KEYS[2], ARGV[1])"
PIECE, ROWS = 1000, 20000


class Worker(threading.Thread):
    """Calls step() in a loop, at a random member that is replaced after each failure."""

    def __init__(self, site: Site) -> None:
        super().__init__(daemon=True)
        self.site, self.stopping, self.steps = site, threading.Event(), 0
        self.failure: Optional[BaseException] = None

    def step(self, node: Node, peer: zgp.Peer) -> bool:
        raise NotImplementedError

    def run(self) -> None:
        try:
            while not self.stopping.wait(0.01):
                node = random.choice(list(self.site.nodes.values()))
                endpoint = node.endpoint
                if not endpoint:
                    continue
                with zgp.Peer(self.site.context, endpoint, 3) as peer, contextlib.suppress(zgp.Failure, redis.RedisError):
                    while not self.stopping.is_set() and self.step(node, peer):
                        self.steps += 1
        except Exception as failure:  # The main thread reports it
            self.failure = failure

    def wait_until(self, what: str, condition: Callable[[], bool]) -> None:
        wait(what, lambda: self.failure or condition(), 90)
        check(not self.failure, "%s: %r" % (what, self.failure))

    def progresses(self, what: str, steps: int = 10) -> None:
        target = self.steps + steps
        self.wait_until(what, lambda: self.steps >= target)


@contextlib.contextmanager
def running(*workers: Worker) -> Iterator[None]:
    for worker in workers:
        worker.start()
    try:
        yield
    finally:
        for worker in workers:
            worker.stopping.set()
        for worker in workers:
            worker.join()
    for worker in workers:
        check(not worker.failure, repr(worker.failure))


class Teller(Worker):
    """Moves money with TRANSACT, MULTI or a script. It does not matter whether a transfer happens."""

    def __init__(self, site: Site, kind: str) -> None:
        super().__init__(site)
        self.kind = kind
        self.clients: dict[str, Any] = {}

    def step(self, node: Node, peer: zgp.Peer) -> bool:
        (source, target), amount = random.sample(ACCOUNTS, 2), random.randrange(1, 100)
        if self.kind == "TRANSACT":
            records = [[1, "DECR", MAP, source, amount], [2, "INCR", MAP, target, amount]]
            peer.batch([("TRANSACT", None, None, [[], records]), ("INCR", MAP, random.choice(ACCOUNTS), 0)])
            return not self.stopping.wait(0.005)
        client = self.clients.setdefault(node.name, plain_redis.connect(node.host, node.client_port, socket_timeout=3))
        if self.kind == "MULTI":
            client.pipeline().decrby(source, amount).incrby(target, amount).execute()
        else:
            client.eval(TRANSFER, 2, source, target, amount)
        return not self.stopping.wait(0.005)


class Follower(Worker):
    """The client of protocol.md. It calls `judge` after each commit, and moves to another member now and then."""

    def __init__(self, site: Site, prefix: bytes, judge: Callable[["Follower"], None], moves: float, **options: Any) -> None:
        super().__init__(site)
        self.prefix, self.judge, self.moves = prefix, judge, moves
        self.options = dict(options, prefix=True, snapshot=True)
        self.cursor: Optional[str] = None
        self.pending: list[Any] = []
        self.copy: dict[bytes, Any] = {}
        self.loading: dict[bytes, bool] = {}
        self.commits = self.expiries = self.wanted_sync = self.synced = 0
        self.lock = threading.Lock()

    def step(self, node: Node, peer: zgp.Peer) -> bool:
        sync = self.wanted_sync if self.wanted_sync != self.synced else 0
        options = dict(self.options, wait=0, sync=sync) if sync else dict(self.options, wait=200)
        reply = peer.ask("CHANGES", MAP, self.prefix, self.cursor, options)
        if reply.status == zgp.CURSOR_EXPIRED:
            self.cursor, self.pending = None, []
            self.expiries += 1
        if reply.status == zgp.CURSOR_EXPIRED or reply.status in RETRYABLE:
            return False
        check(reply.status == zgp.OK, "CHANGES: %r" % (reply,))
        self.cursor, changes, state = reply.value
        for start, end in zip([0] + state["ends"], state["ends"]):
            self.commit(self.pending + changes[start:end], state.get("completes", False))
            self.pending = []
        self.pending += changes[max(state["ends"], default=0):]
        if sync and not state["more"] and (not changes or state.get("reachable")):
            self.synced = sync
        return random.random() >= self.moves

    def commit(self, changes: list[Any], is_snapshot: bool) -> None:
        with self.lock:
            if is_snapshot:
                self.copy = {}
            for kind, key, value, *_ in changes:
                if kind == "rows":
                    if value["reset"] or not isinstance(self.copy.get(key), dict):
                        self.copy[key] = {}
                    self.copy[key].update(zip(value["rows"][::2], value["rows"][1::2]))
                    self.loading[key] = value["loading"]
                elif kind == "put":
                    self.copy[key] = value
                else:
                    self.copy.pop(key, None)
            self.judge(self)
            self.commits += 1

    def sync(self, what: str) -> None:
        self.wanted_sync = random.randrange(1, 2**53)
        self.wait_until("a sync " + what, lambda: self.synced == self.wanted_sync)


def judge_total(follower: Follower) -> None:
    total = sum(int(value) for value in follower.copy.values())
    check(total == 0, "a follower sees a total of %d" % total)


def check_own_write(site: Site, follower: Follower, what: str) -> None:
    key = b"bank/new%d" % random.randrange(2**32)
    with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
        wait("a write " + what, lambda: peer.ask("PUT", MAP, key, b"0").status == zgp.OK, 60)
    follower.sync(what)
    with follower.lock:
        check(key in follower.copy, "a sync %s misses an earlier write" % what)


@contextlib.contextmanager
def bank(site: Site) -> Iterator[Callable[[str], None]]:
    """Runs tellers and followers, and yields a function that checks that all of them get on."""
    tellers = [Teller(site, kind) for kind in ("TRANSACT", "MULTI", "script")]
    followers = [Follower(site, b"bank/", judge_total, 0, commits=True), Follower(site, b"bank/", judge_total, 0, commits=True),
                 Follower(site, b"bank/", judge_total, 0.2, rows=True, count=20)]

    def goes_on(what: str) -> None:
        for teller in tellers:
            teller.progresses("%s %s" % (teller.kind, what))
        for follower in followers:
            check_own_write(site, follower, what)
        say("%s: %s commits" % (what, [follower.commits for follower in followers]))

    with running(*followers):
        with running(*tellers):
            yield goes_on
        with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
            stored = [reply.value for reply in peer.batch([("GET", MAP, key) for key in ACCOUNTS])]
        for follower in followers:
            follower.sync("at the end")
            check([follower.copy.get(key) for key in ACCOUNTS] == stored, "a follower's copy differs from the map")
            check(follower.commits > 20, "a follower got only %d commits" % follower.commits)


def check_large_transaction(site: Site) -> None:
    """It is executed in slices, and is larger than what a router holds back."""
    keys, node = [b"large/%d" % number for number in range(20000)], site.living[0]

    def judge(follower: Follower) -> None:
        check(len(follower.copy) in (0, len(keys)), "a follower has %d keys of a transaction" % len(follower.copy))

    follower = Follower(site, b"large/", judge, 0.1, commits=True)
    with running(follower):
        follower.sync("before a large transaction")
        client = plain_redis.connect(node.host, node.client_port, socket_timeout=60)
        client.eval("for _, key in ipairs(KEYS) do redis.call('SET', key, string.rep('v', 900)) end", len(keys), *keys)
        follower.sync("after a large transaction")
        check(len(follower.copy) == len(keys), "the large transaction is missing")


class Loader(Worker):
    """Loads its table again and again. All rows of a load have its number as their value."""

    def __init__(self, site: Site, key: bytes) -> None:
        super().__init__(site)
        self.key, self.numbers, self.loaded = key, itertools.count(1), 0
        self.options: dict[str, Any] = {"px": 3600000, "instance": random.randrange(1, 2**53), "reset": True}

    def step(self, node: Node, peer: zgp.Peer) -> bool:
        value = b"%040d" % (self.loaded + 1)
        for first in range(0, ROWS, PIECE):
            rows = [word for number in range(first, first + PIECE) for word in (b"%d" % number, value)]
            options = dict(self.options, step=next(self.numbers), loading=first + PIECE < ROWS)
            reply = peer.ask("OWN", MAP, self.key, rows, options)
            if reply.status in RETRYABLE:
                return False
            check(reply.status == zgp.OK, "OWN: %r" % (reply,))
            self.options.update(owner=reply.value, stored=reply.version, reset=False)
        self.loaded += 1
        return True


def judge_tables(follower: Follower) -> None:
    for key, rows in follower.copy.items():
        check(follower.loading[key] or (len(rows) == ROWS and len(set(rows.values())) == 1),
              "%r is not loading, but is not one whole load either" % key)


def check_loads(site: Site) -> None:
    """Each load is larger than memory.history, and two of the tables share a partition."""
    loaders = [Loader(site, key) for key in (b"worker/1", b"worker/2", b"worker/{3}a", b"worker/{3}b")]
    early, late = (Follower(site, b"worker/", judge_tables, 0, rows=True, count=3) for _ in range(2))
    outside = Follower(site, b"bank/", judge_total, 0, rows=True)
    with running(early, outside):
        with running(*loaders):
            for loader in loaders:
                loader.progresses("the first loads", 1)
            with running(late):
                for follower in early, late, early, late:
                    loaded = {loader.key: loader.loaded for loader in loaders}
                    follower.sync("while owners load")
                    with follower.lock:
                        for key, number in loaded.items():
                            rows = follower.copy[key]
                            check(len(rows) == ROWS and int(min(rows.values())) >= number, "a sync misses a load of %r" % key)
            check_own_write(site, outside, "beside the loads")
        early.sync("after the loads")
        check(not any(early.loading.values()), "a table is still loading")
    check(early.expiries + late.expiries + outside.expiries == 0, "the loads have expired a cursor")
    say("%d loads, %d commits" % (sum(loader.loaded for loader in loaders), early.commits))


def check_large_rows(site: Site) -> None:
    """A hash with few rows is stored unsorted. It must still arrive in pieces, even if it becomes sorted meanwhile."""
    node, options = site.nodes["n1"], {"snapshot": True, "rows": True}
    client = plain_redis.connect(node.host, node.client_port, socket_timeout=60)
    for key, added in (b"unsorted", 0), (b"growing", 500):
        rows = {b"large%d" % number: b"%d" % number * 700_000 for number in range(8)} | {b"small": b"1"}
        client.hset(key, mapping=rows)
        cursor, state, copy = None, {}, {}
        with zgp.Peer(site.context, node.endpoint, 60) as peer:
            while not state.get("completes"):
                reply = peer.ask("CHANGES", MAP, key, cursor, options)
                check(reply.status == zgp.OK, "CHANGES: %r" % (reply,))
                cursor, changes, state = reply.value
                words = [word for change in changes for word in change[2]["rows"]]
                check(sum(map(len, words)) < 3_000_000, "one reply has %d large rows" % (len(words) // 2))
                if words and not copy and added:
                    rows.update(more := {b"%d" % number: b"1" for number in range(added)})
                    client.hset(key, mapping=more)
                copy.update(zip(words[::2], words[1::2]))
        check(copy == rows, "the snapshot of %r has %d of %d rows" % (key, len(copy), len(rows)))


def check_standalone() -> None:
    """Without persistence, MULTI and scripts run in place, without intents."""
    with Site(members=1, sets={"storage.actors": 3}) as site:
        site.nodes["n1"].start("--set", "node.peer=").ready()
        with bank(site) as goes_on:
            for _ in range(3):
                goes_on("on a standalone node")
        check_large_rows(site)


def check_cluster() -> None:
    with Site(profile="lan", sets={"storage.log_bytes": "64MiB"}) as site:
        site.begin_all()
        site.wait_safe(3)
        check_large_transaction(site)
        with bank(site) as goes_on:
            goes_on("at the start")
            site.end("n1")
            goes_on("after a kill")
            site.begin("n1").ready()
            site.wait_safe(3)
            site.nodes["n2"].pause()
            wait("the failover", lambda: all(row[2] != "n2" for row in site.newest([site.nodes["n1"]])["table"]), 60)
            site.nodes["n2"].resume()
            goes_on("after a pause")
            site.add("n4")
            site.start("n4", "--data-dir", site.path("n4")).ready()
            site.wait_safe(4)
            goes_on("after a join")
            site.end("n1", "n2", "n3", "n4")
            site.start("n4", "--data-dir", site.path("n4"))
            site.begin_all()
            goes_on("after a restart of all members")


def scenario() -> None:
    check_standalone()
    with Site(profile="lan", sets={"memory.history": "512KiB", "storage.log_bytes": "64MiB"}) as site:
        site.begin_all()
        site.wait_safe(3)
        check_loads(site)
    check_cluster()


if __name__ == "__main__":
    main("whole commits", scenario, 400)
