#!/usr/bin/python3 -B
"""check_redis_mirror_standby: a mirror's target rejects other writers, and has each transaction whole or not at all, however
the mirror ends.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import random
import tempfile
import threading
import time

import servers
from imports import Tool
from mirrors import Mirror, Side, zgrid
from servers import check, say
from wire import request

ACCOUNTS = [b"account:%d" % number for number in range(12)]
PARTS = 900


def promote(target, *words):
    return Tool("-s", target.endpoint, "--key", target.admin, "promote", *words)


def state_keys(target):
    with zgrid.connect(target.url) as grid:
        return [key if isinstance(key, bytes) else key.encode(errors="surrogateescape")
                for key in grid.map("zgrid.mirror", codec="bytes").keys()]


def is_following(mirror):
    return any(line["stage"] == "following" for line in mirror.lines)


def is_rejected(call, *arguments, **options):
    try:
        outcome = call(*arguments, **options)
    except zgrid.Error as error:
        outcome = error
    return "read-only mirror" in str(outcome)


def rejects_redis_writers(target):
    script = "redis.call('SET', KEYS[1], 1) redis.call('SET', KEYS[2], 1)"
    attempts = [[words] for words in (
        ("SET", "limit", 1), ("DEL", "limit"), ("EXPIRE", "limit", 9), ("MSET", "a", 1, "b", 2), ("RENAME", "limit", "x"),
        ("BLPOP", "list", 1), ("FLUSHDB",), ("EVAL", script, 2, "{a}1", "{a}2"), ("EVAL", script, 2, "a", "b"))]
    attempts += [[("MULTI",), ("INCR", "a"), ("INCR", "b"), ("EXEC",)], [("GET", "limit"), ("INCR", "a"), ("LPOP", "list")]]
    with target.connect() as wire:
        for commands in attempts:
            wire.send(b"".join(request(*words) for words in commands))
            replies = [wire.reply() for _ in commands]
            check("READONLY" in str(replies[-1]), "%r gets %r" % (commands, replies))
        replies = [wire.value(*words) for words in (("SELECT", 1), ("SET", "other", 1), ("FLUSHALL",), ("GETDEL", "other"))]
        check("READONLY" in str(replies[2]) and replies[3] == b"1", "a refused FLUSHALL has emptied a database: %r" % replies)
    check(target.send([("EVAL", "return redis.call('GET', KEYS[1])", 1, "limit")]) == [b"500"], "a script cannot read")


def rejects_other_writers(source, target):
    source.send([("SET", "limit", 500), ("RPUSH", "list", "job")])
    with Mirror(source, target, "default") as mirror:
        mirror.converges("the map arrives")
        mirror.stop()
    target.tool("map", "reset", "default")
    target.kill()
    target.start()
    rejects_redis_writers(target)
    with zgrid.connect(target.url) as grid:
        grid.request("PUT", "other", b"limit", b"1")
        for words, options in ((("PUT", "default", b"new", b"1"), {}), (("TAKE", "default", b"list"), {"ex": 9}),
                               (("DESTROY", "default"), {}), (("KEEP", "default", b"limit", b"1"), {"ex": 9}),
                               (("COPY", "other", b"limit", b"limit"), {"into": "default"})):
            check(is_rejected(grid.request, *words, **options), "%r is accepted" % (words,))
        check(is_rejected(grid.transact, lambda tx: [tx.map(name).add(key, 1) for name in ("other", "default") for key in "ab"]),
              "a transaction is accepted")
        check(len(target.entries("other")) == 1, "a part of the transaction was executed")
        grid.request("UNKEEP", "default", b"worker", grid.request("KEEP", "default", b"worker", b"1", ex=9).value)
        grid.request("TRYLOCK", "default", b"limit", ex=1)
    check(target.entries() == source.entries(), "the target has changed")
    Tool("-s", target.endpoint, "--key", target.key, "destroy", "--yes").ends(5, "DENIED", "administer")
    check(not [key for key in state_keys(target) if b"gone" in key], "a rejected destroy counts as a loss")
    target.tool("destroy", "--yes")
    promote(target).ends(1, "MISMATCH", "`zgrid destroy` has deleted")
    target.tool("--map", "zgrid.mirror", "del", "default")
    promote(target).ends(1, "MISMATCH", "--accept-data-loss")
    Mirror(source, target, "default", "--finish").ends(0)
    check(target.send([("INCR", "limit")]) == [501], "the promoted map is not writable")


class Bank:
    """Transfers take money from strings in one map, add it to hashes in a second, and log it in a list in a third."""

    def __init__(self, name, padding):
        self.maps = self.cash, self.loans, self.log = [name + end for end in ("-cash", "-loans", "-log")]
        self.padding, self.stopped = padding, threading.Event()

    def transfer(self, tx):
        for account in random.sample(ACCOUNTS, 3):
            tx.map(self.cash).add(account, -1)
        for account in random.sample(ACCOUNTS, 3):
            tx.map(self.loans).hash(account).add("sum", 1)
        tx.map(self.log, codec="bytes").list("log").append(b"x" * self.padding)

    def work(self, url):
        with zgrid.connect(url) as grid:
            while not self.stopped.is_set():
                grid.transact(self.transfer)

    @contextlib.contextmanager
    def running(self, url):
        threads = [threading.Thread(target=self.work, args=(url,)) for _ in range(2)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self.stopped.set()
            for thread in threads:
                thread.join()

    def count(self, grid):
        return grid.request("QUERY", self.log, b"log", ["LLEN"]).value

    def check_balance(self, grid):
        cash = sum(int(value) for value in grid.map(self.cash, codec="bytes").get_many(ACCOUNTS).values())
        loans = sum(int(grid.request("QUERY", self.loans, account, ["HGET", "sum"]).value or 0) for account in ACCOUNTS)
        check(-cash == loans == 3 * self.count(grid), "cash %d, loans %d, transfers %d" % (cash, loans, self.count(grid)))


def follow(mirror, bank, grid):
    mirror.until("the first copy is complete", lambda: is_following(mirror))
    before = bank.count(grid)
    mirror.until("transfers arrive", lambda: bank.count(grid) > before + random.randrange(5, 20))


def keeps_transactions_whole(source, target):
    """The second mirror replays changes from an older cursor, and has to read the collections while they change."""
    bank = Bank("small", 1)
    with zgrid.connect(target.url) as grid:
        with bank.running(source.url):
            for _ in range(2):
                with Mirror(source, target, *bank.maps) as mirror:
                    follow(mirror, bank, grid)
        target.tool("map", "set", bank.cash, "max_entries", "2", "policy", "lru", "--yes")
        promote(target, *bank.maps).ends(1, "MISMATCH", "would evict keys")
        Tool("-s", target.endpoint, "--key", target.key, "promote", *bank.maps).ends(5, "DENIED", bank.cash, "monitor")
        target.tool("map", "set", bank.cash, "max_entries", "0")
        promote(target, bank.cash, bank.log).ends(1, "MISMATCH", "together with map " + bank.loans)
        Tool("-s", target.endpoint, "--key", target.key, "promote", *bank.maps).ends(0)
        bank.check_balance(grid)


def notices_a_map_that_was_left_behind(source, target):
    with zgrid.connect(source.url) as origin, zgrid.connect(target.url) as grid:
        for count, maps in (b"1", ["ahead", "behind"]), (b"2", ["ahead"]):
            origin.transact(lambda tx: [tx.map(name).add("count", 1) for name in ("ahead", "behind")])
            with Mirror(source, target, *maps) as mirror:
                mirror.until("the change arrives", lambda: is_following(mirror) and grid.map("ahead").get("count") == count)
                mirror.stop()
    promote(target, "ahead", "behind").ends(1, "MISMATCH", "continued without map behind")
    promote(target, "ahead").ends(0)
    promote(target, "behind", "--accept-data-loss").ends(6, None, "a later mirror omitted it")


def keeps_the_expiry_of_leased_jobs(source, target):
    with zgrid.connect(source.url) as origin, zgrid.connect(target.url) as grid, Mirror(source, target, "jobs") as mirror:
        mirror.until("the first copy is complete", lambda: is_following(mirror))
        for name, ttls in ("expired", [100]), ("persistent", [600000, None]), ("expiring", [600000]):
            queue = origin.map("jobs", codec="json").queue(name, lease=600)
            queue.push(*range(6))
            check(all(queue.take(timeout=0) for _ in range(5)), "the jobs are taken")
            for ttl in ttls:
                origin.request("PEXPIRE" if ttl else "PERSIST", "jobs", name.encode(), ttl)
        queue.take(timeout=0)
        time.sleep(0.2)
        result = Mirror(source, target, "jobs", "--finish").ends(0).lines[-1]
        check(result["returned_jobs"] == 11, result)
        copy = grid.map("jobs", codec="json")
        check("expired" not in copy, "the jobs of an expired queue have returned")
        check(0 < copy.ttl("expiring") <= 600 and not copy.ttl("persistent"), "the TTLs of the queues")
        jobs = [copy.queue("expiring").take(timeout=0).value for _ in range(6)]
        check(jobs == list(range(6)), jobs)


@contextlib.contextmanager
def creating_maps(source, per_map):
    """Each transaction counts in the map `total`, and in a map that is replaced after `per_map` transactions."""
    def write():
        with zgrid.connect(source.url) as origin:
            for number in itertools.takewhile(lambda _: not stopped.wait(0.02), range(PARTS * per_map)):
                origin.transact(lambda tx: [tx.map(name).add("count", 1) for name in ("total", "part%d" % (number // per_map))])
    stopped, writer = threading.Event(), threading.Thread(target=write)
    writer.start()
    try:
        yield writer
    finally:
        stopped.set()
        writer.join()


@contextlib.contextmanager
def mirroring_all_maps(source, target):
    source.send([("DM.PUT", "total", "count", 0)])
    with zgrid.connect(target.url) as grid, Mirror(source, target) as mirror:
        mirror.until("the first copy is complete", lambda: is_following(mirror))
        yield mirror, grid


def check_whole_and_writable(grid):
    parts = sum(int(grid.map("part%d" % number).get("count", 0)) for number in range(PARTS))
    check(parts == int(grid.map("total")["count"]), "the new maps have parts of transactions")
    check("mirrored" not in grid.request("HELLO", "default").value, "a map is still read-only")


def stays_whole_while_maps_are_created(source, target):
    with mirroring_all_maps(source, target) as (mirror, grid):
        with creating_maps(source, 20):
            mirror.until("a second map joins", lambda: "part1" in grid.map("zgrid.mirror", codec="bytes"))
            mirror.process.kill()
        promote(target).ends(0)
        check_whole_and_writable(grid)


def advances_and_is_promoted_while_maps_are_created(source, target):
    with mirroring_all_maps(source, target) as (mirror, grid):
        with creating_maps(source, 5) as writer:
            for _ in range(2):
                before = grid.map("total")["count"]
                mirror.until("an existing map advances", lambda: grid.map("total")["count"] != before)
            check(writer.is_alive(), "the mirror has waited until no more maps were created")
            promote(target).ends(0)
            mirror.ends(0)
        check_whole_and_writable(grid)


def adds_no_map_after_a_promotion(source, target):
    with mirroring_all_maps(source, target) as (mirror, grid):
        with mirror.paused():
            source.send([("DM.PUT", "part0", "count", 1), ("DM.PUT", "total", "count", 1)])
            promote(target).ends(0)
        mirror.ends(0)
        check_whole_and_writable(grid)


def writes_a_small_batch_at_once(source, target):
    bank = Bank("refused", 1)
    with zgrid.connect(source.url) as origin, zgrid.connect(target.url) as grid, Mirror(source, target, *bank.maps) as mirror:
        mirror.until("the first copy is complete", lambda: is_following(mirror))
        origin.transact(bank.transfer)
        mirror.until("a transfer arrives", lambda: bank.count(grid))
        target.tool("map", "set", bank.log, "max_bytes", "1B", "--yes")
        origin.transact(bank.transfer)
        mirror.until("the target refuses a write", lambda: "Retrying" in mirror.errors)
        bank.check_balance(grid)


def completes_a_journal(source, target):
    """The target refuses the middle of a batch that is too large for a transaction, and then the mirror is killed."""
    bank = Bank("large", 4000)
    with zgrid.connect(source.url) as origin, zgrid.connect(target.url) as grid:
        origin.transact(bank.transfer)
        with Mirror(source, target, *bank.maps) as mirror:
            mirror.until("the first copy is complete", lambda: is_following(mirror))
            target.tool("map", "set", bank.log, "max_bytes", "300000B", "--yes")
            with mirror.paused():
                for _ in range(150):
                    origin.transact(bank.transfer)
            # After a long pause, the mirror first reports that it has lost its locks
            mirror.until("the target refuses a write", lambda: "memory limits" in mirror.errors)
        check(bank.count(grid) < 151 and any(b"jrnl" in key for key in state_keys(target)), "no journal was interrupted")
        promote(target, *bank.maps).ends(5, "NOMEM", bank.log)
        target.tool("map", "set", bank.log, "max_bytes", "0")
        promote(target, *bank.maps).ends(0)
        bank.check_balance(grid)
        check(not [key for key in grid.map("zgrid.mirror", codec="bytes").keys() if "jrnl" in key], "a journal is left")


def run(*tests):
    with tempfile.TemporaryDirectory() as directory, Side(directory, "source", ["read:*", "monitor"]) as source, \
            Side(directory, "target", ["read,write:*", "lock:zgrid.mirror"], "--set", "limits.value_max=100000") as target:
        for test in tests:
            say(test.__name__)
            test(source, target)


def scenario():
    # A test that mirrors all maps needs empty nodes
    run(adds_no_map_after_a_promotion)
    run(advances_and_is_promoted_while_maps_are_created)
    run(stays_whole_while_maps_are_created, rejects_other_writers, keeps_transactions_whole, notices_a_map_that_was_left_behind,
        keeps_the_expiry_of_leased_jobs, writes_a_small_batch_at_once, completes_a_journal)


servers.cluster.main("mirror_standby", scenario)
