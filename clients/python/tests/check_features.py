"""check_features: watches, transactions, renewing locks, elections, loaders and queues, in both front ends.

Usage: check_features.py URL OTHER_URL, as started by tests/system/check_client_features.py. The checks use separate maps
and run at the same time, because most of them wait for leases.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import contextlib
import inspect
import itertools
import logging
import os
import queue
import subprocess
import sys
import threading
import time
import traceback
import types
from concurrent.futures import ThreadPoolExecutor
from unittest import TestCase

HOME = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
sys.path.insert(0, HOME)
import zgrid  # noqa: E402
import zgrid.aio  # noqa: E402

URL, OTHER_URL = sys.argv[1] + "&codec=json", sys.argv[2]
PATIENCE = 60
expect = TestCase()
same, raises = expect.assertEqual, expect.assertRaisesRegex
pool = ThreadPoolExecutor(64)


def wait_for(condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end, "the condition never held"
        time.sleep(0.01)


def cut_off(machine):
    """From now on, the client's requests and their replies vanish, but its connections stay open."""
    machine.ask_one = machine.receive = lambda *_: None
    machine._post = lambda link, *_: link.out.append(b"\x04\x07\x04PING\0\0")  # A ZMTP command, which changes nothing


def waits(machine):
    """How many WAIT requests are in flight."""
    return sum(request.record[0] == "WAIT" and request.sent_at > 0 for request in list(machine.polls.values()))


def fail(*_):
    raise ZeroDivisionError("from the program")


def check_watch(grid):
    users = grid.map("users")
    users.update({"eu:ann": 1, "eu:bob": 2, "us:eve": 3})
    seen = []

    def apply(change):
        seen.append((change.kind, change.key, change.value))
        if len(seen) == 2:
            users["us:eve"] = 4
            del users["eu:ann"]
        elif len(seen) == 3:
            changes.close()
    index = types.SimpleNamespace(apply=apply)

    with users.watch(prefix="eu:", snapshot=True) as changes:
        for change in changes:
            index.apply(change); saved = changes.cursor  # noqa: E702

    same(sorted(seen), [("delete", "eu:ann", None), ("put", "eu:ann", 1), ("put", "eu:bob", 2)])
    users.set("eu:cy", 5, ttl=0.2)
    with users.watch(cursor=saved) as changes:
        put, expired = next(changes), next(changes)
        same((put[:3], expired[:3]), (("put", "eu:cy", 5), ("expire", "eu:cy", None)))
        assert 0 < put.ttl <= 0.2 and not changes.in_snapshot
        same((changes.poll(0), changes.poll(0.05)), (None, None))
        grid.map("users", codec="text").set("eu:bad", "not JSON")
        users["eu:bad"] = 6
        with raises(zgrid.CodecError, "json"):
            next(changes)
        same(next(changes).value, 6)
        reader = pool.submit(list, changes)
        wait_for(lambda: grid._sockets.machine.polls)
    same(reader.result(PATIENCE), [])
    with raises(zgrid.Closed, "watch"):
        changes.poll(0)


def check_closed_watch(_):
    def is_listed():
        return any(row["map"] == "py closed" for row in other.request("STATS", value="watchers").value["rows"])
    with zgrid.connect(OTHER_URL, timeout=PATIENCE) as other:  # The cluster's user may not monitor.
        with other.map("py closed").watch():
            assert is_listed()
        wait_for(lambda: not is_listed())
        for start in other.map("py closed").watch, lambda: other.observe("leader", map="py closed"):
            dropped = start()
            assert is_listed()
            del dropped
            wait_for(lambda: not is_listed())


def check_watch_closed_at_exit(_):
    programs = ["""
def changes():
    with zgrid.connect(sys.argv[1]).map("py exit").watch():
        yield
suspended = changes()
next(suspended)
""", """
async def main():
    async with (await zgrid.aio.connect(sys.argv[1])).map("py exit").watch():
        pass
asyncio.new_event_loop().run_until_complete(main())
"""]
    for program in programs:
        done = subprocess.run([sys.executable, "-B", "-c", "import asyncio, sys, zgrid.aio" + program, URL], cwd=HOME,
                              capture_output=True, timeout=PATIENCE, check=False)
        same((done.returncode, done.stderr), (0, b""))


def check_bad_watches(grid):
    users = grid.map("bad watches")
    with zgrid.connect(OTHER_URL, timeout=PATIENCE) as other:
        foreign = other.map(users.name).watch().cursor
    for cursor, status in (("garbled", "MALFORMED"), (foreign, "CLUSTER_MISMATCH"),
                           (grid.map("another").watch().cursor, "MALFORMED")):
        with raises(zgrid.InvalidCursor, status):
            users.watch(cursor=cursor)
    with raises(zgrid.Refused, "NOT_IN_AP_MODE"):
        grid.map("loose").watch()
    with raises(ValueError, "prefix"):
        users.watch("a", prefix="b")
    with raises(TypeError, "cursor"):
        users.watch(cursor=5)


def check_expired_cursor(grid):
    """It uses the other server, because filling the history would disturb the other checks."""
    with zgrid.connect(OTHER_URL, timeout=PATIENCE) as other, other.observe("{a}", map="flood") as leaders:
        flood = other.map("flood")
        changes = flood.watch()
        same(next(leaders), None)
        flood["{a}"] = "5 missed"
        flood["{a}"] = "7 current"
        for _ in range(70):
            flood["{a} filler"] = bytes(1 << 20)
        with raises(zgrid.CursorExpired, "snapshot"):
            next(changes)
        same(next(leaders), (7, "current"))


def check_transactions(grid):
    bank = grid.map("accounts", near=60)
    bank.update(ann=100, bob=0)
    same(bank["ann"], 100)

    def transfer(tx):
        accounts = tx.map("accounts")
        accounts["ann"] -= 3; accounts["bob"] += 3  # noqa: E702
    grid.transact(transfer)

    same(bank["ann"], 97)
    transfers = [pool.submit(grid.transact, transfer) for _ in range(9)]
    same(grid.transact(lambda tx: sum(tx.map(bank).get_many(["ann", "bob", "eve"]).values())), 100)
    for one in transfers:
        one.result()
    same(bank.get_many(["ann", "bob"]), {"ann": 70, "bob": 30})

    def edit(tx):
        accounts = tx.map(bank)
        del accounts["bob"]
        accounts.set("eve", 1, ttl=1000)
        accounts.set("eve", 2, keep_ttl=True)
        assert "bob" not in accounts and accounts["eve"] == 2
        return accounts
    with raises(zgrid.Closed, "ended"):
        grid.transact(edit).set("late", 1)
    assert dict(bank.items()) == {"ann": 70, "eve": 2} and bank.ttl("eve") > 900

    writes = {"put": [("audit", "last", "ann", 1000)], "delete": [(bank, "eve")]}
    version = bank.entry("ann").version
    assert not grid.commit(expect=[(bank, "ann", version), (bank, "eve", 0)], **writes) and "eve" in bank
    assert grid.commit(expect=[(bank, "ann", version), (bank, "bob", 0)], **writes) and "eve" not in bank
    assert grid.map("audit").ttl("last") > 900


def check_bad_transactions(grid):
    data = grid.map("bad transactions")
    with raises(ZeroDivisionError, "from the program"):
        grid.transact(lambda tx: (tx.map(data).set("a", 1), fail()))
    with raises(KeyError, "missing"):
        grid.transact(lambda tx: tx.map(data)["missing"])
    with raises(zgrid.Refused, "TOOBIG"):
        grid.commit(put=[(data, str(number), 1) for number in range(10001)])
    with raises(zgrid.Refused, "NOT_IN_AP_MODE"):
        grid.commit(put=[(data, "a", 1), ("loose", "a", 1)])
    with raises(TypeError, "aio"):
        grid.transact(asyncio.sleep)
    with raises(zgrid.Conflict, "nothing was changed"):
        grid.transact(lambda tx: (tx.map(data).set("a", tx.map(data).get("n")), data.add("n")), timeout=3)
    same(list(data), ["n"])


def check_election(grid):
    jobs, job = grid.map("jobs"), "backup"
    with grid.observe("scheduler") as leaders:
        same((next(leaders), grid.leader("scheduler")), (None, None))

        with grid.election("scheduler") as leader:
            jobs.set("next", job, fence=leader.token)

            first = leader.token
            same(next(leaders), (first, leader.identity))
            same(grid.map("elections", codec="text")["scheduler"], "%d %s" % (first, leader.identity))
            with raises(zgrid.Locked, "scheduler"):
                grid.election("scheduler", wait=0).campaign()
        assert next(leaders) is None and not leader.lost.is_set()
        with grid.election("scheduler", identity="second one", lease=3) as leader:
            same(next(leaders), (leader.token, "second one"))
            del grid.map("elections")["scheduler"]
            same((next(leaders), next(leaders)), (None, (leader.token, "second one")))  # A renewal restores the entry.
            jobs.get("next", fence=leader.token)
    with raises(zgrid.Fenced, "next"):
        jobs.set("next", job, fence=first)


def check_renewal(grid):
    with grid.lock("renewed", lease=3, renew=True) as lock:
        with raises(zgrid.Locked, "renewed"):
            grid.lock("renewed", wait=3.5).acquire()
        assert not lock.lost.is_set()
    lock.acquire()
    grid.request("UNLOCK", "locks", "renewed", lock.token)
    assert lock.lost.wait(PATIENCE)
    with raises(zgrid.LockLost, "lost"):
        lock.release()
    lock.acquire()
    assert not lock.lost.is_set()
    grid.close()
    assert lock.lost.is_set()


def check_lost_lock(grid):
    """A renewal may take over a third of the lease. If all fail, the holder still has the rest of its lease to stop."""
    lock, began = grid.lock("lost", lease=6, renew=True), time.monotonic()
    lock.acquire()
    scheduler, sent = grid._runtime.scheduler, {}
    send = scheduler.send

    def fail_renewals(work, request):
        sent[request.record[0]] = time.monotonic() - began, request.timeout
        flight = send(work, request)
        if request.record[0] == "LEASE":
            raise zgrid.Unavailable("from the test")
        return flight
    scheduler.send = fail_renewals
    wait_for(lambda: "UNLOCK" in sent)
    assert lock.lost.is_set() and sent["UNLOCK"][0] >= 6 and sent["LEASE"][1] > 4, sent


def check_holder_cut_off(grid):
    states = []
    with zgrid.connect(URL, on_state=states.append) as holder, holder.election("cut", lease=4) as old:
        cut_off(holder._sockets.machine)
        cut_off(holder._runtime.scheduler.machine)
        holder._sockets.timeout = 0.5  # This limits how long closing waits.
        with grid.election("cut", lease=3) as new:  # This one has waited for longer than its own lease.
            assert old.lost.is_set() and not new.lost.is_set() and new.token > old.token
        wait_for(lambda: states[-1] == "disconnected")
        with raises((zgrid.Timeout, zgrid.Unavailable), "GET"):
            holder.map("cut").with_timeout(0.05).get("key")
    wait_for(lambda: states[-1] == "closed")


def check_loader(grid):
    cache, calls = grid.map("pages"), []

    def render():
        calls.append(1)
        wait_for(lambda: grid._runtime.loads and other._runtime.loads)
        return "<html>"

    with zgrid.connect(URL) as other:
        rivals = [pool.submit(one.map("pages").get_or_load, "home", render, ttl=60) for one in (grid, other, other)]

        page = cache.get_or_load("home", render, ttl=60)

        same(([page] + [rival.result() for rival in rivals], calls), (["<html>"] * 4, [1]))
    assert 0 < cache.ttl("home") <= 60
    with raises(ZeroDivisionError, "from the program"):
        cache.get_or_load("about", fail)
    same(cache.get_or_load("about", lambda key: key.upper()), "ABOUT")
    same(cache.get_or_load("raced", lambda: cache.set("raced", "newer")), "newer")
    same((cache.get_or_load("none", lambda: None), cache.get_or_load("none", fail)), (None, None))
    with cache.lock("zgrid.load:slow"), raises(zgrid.Timeout, "still loading"):
        cache.get_or_load("slow", fail, timeout=3)  # The first read must fit into this time too.


def check_loader_timeout(grid):
    slow = grid.map("slow")
    with slow.lock("zgrid.load:key", lease=600):
        try:
            slow.with_timeout(0.2).get_or_load("key", fail)
        except zgrid.Timeout as fault:
            assert "after 60 s" not in str(fault), "the map's timeout does not limit the wait"


def check_loader_dies(grid):
    program = "import os, sys, zgrid; zgrid.connect(sys.argv[1]).map('dying').get_or_load('key', lambda: os._exit(7))"
    same(subprocess.run([sys.executable, "-B", "-c", program, URL], cwd=HOME, check=False).returncode, 7)
    same(grid.map("dying").get_or_load("key", lambda: "mine"), "mine")


def check_counters(grid):
    hits = grid.map("hits", ttl=5000).with_timeout(PATIENCE)
    same((hits.add("a", initial_ttl=100), hits.add("a", initial_ttl=1000)), (1, 2))
    assert hits.ttl("a") <= 100
    with raises(ValueError, "initial_ttl"):
        hits.add("a", ttl=1, initial_ttl=1)
    with raises(ValueError, "timeout"):
        hits.with_timeout(0)


def check_queue(grid):
    jobs = grid.queue("emails", lease=600)
    same((jobs.take(timeout=0), jobs.take(timeout=0.05), jobs.push()), (None, None, 0))
    same((jobs.push({"to": "ann"}, None), len(jobs), grid.request("QUERY", "default", "emails", ["LLEN"]).value), (2, 2, 2))
    job = jobs.take()
    same((job.value, len(jobs), job.extend(), job.release(), job.ack()), ({"to": "ann"}, 1, True, True, False))
    with raises(ZeroDivisionError, "from the program"), jobs.take() as job:
        fail()
    seen = []
    for job in jobs:
        with job:
            seen.append(job.value)
            if len(seen) == 2:
                jobs.close()
    same((seen, job.release(), len(jobs)), ([{"to": "ann"}, None], False, 0))
    with raises(zgrid.Closed, "queue"):
        jobs.take()
    with raises(TypeError, "LPOS"):
        "job" in jobs


def check_leases(grid):
    jobs = grid.map("leases").queue("jobs", lease=600)
    jobs.push("slow")
    first = jobs.take(lease=0.05)
    second = jobs.take(timeout=PATIENCE)
    same((second.value, first.ack(), first.extend(), first.release()), ("slow", False, False, False))
    assert second.extend(0.05)
    third = jobs.take(timeout=PATIENCE)
    with zgrid.connect(URL) as other:
        remote = other.map("leases").with_timeout(PATIENCE).queue("jobs")
        same((remote.extend(third.receipt, 600), remote.take(timeout=0), remote.ack(third.receipt)), (True, None, True))
    assert not third.ack()


def check_waiting_take(grid):
    jobs = grid.map("waiting").queue("jobs")
    takers = [pool.submit(jobs.take) for _ in range(2)]
    wait_for(lambda: waits(grid._sockets.machine) == 2)
    jobs.push(1, 2)
    same(sorted(taker.result(PATIENCE).value for taker in takers), [1, 2])
    for closing in "queue", "client":
        jobs = grid.map("waiting").queue("empty")
        taker = pool.submit(jobs.take)
        wait_for(lambda: waits(grid._sockets.machine))
        (jobs if closing == "queue" else grid).close()
        with raises(zgrid.Closed, closing):
            taker.result(PATIENCE)


def check_bad_queues(grid):
    data = grid.map("bad queues")
    jobs, data["text"] = data.queue("jobs"), 1
    grid.map(data.name, codec="text").queue("jobs").push("not JSON")
    job = jobs.take(lease=600)
    with raises(zgrid.CodecError, "json"):
        job.value
    assert job.ack()
    for error, text, call in ((zgrid.Refused, "WRONGTYPE", data.queue("text").take),
                              (zgrid.Refused, "WRONGTYPE", lambda: data.queue("text").push(1)),
                              (zgrid.Refused, "NOT_IN_AP_MODE", grid.map("loose").queue("jobs").take),
                              (zgrid.Refused, "MALFORMED", lambda: jobs.ack("garbled")),
                              (zgrid.CodecError, "json", lambda: jobs.push(1, object())),
                              (TypeError, "receipt", lambda: jobs.ack(job)),
                              (ValueError, "lease", lambda: jobs.take(lease=0)),
                              (ValueError, "lease", lambda: job.extend(0)),
                              (ValueError, "timeout", lambda: jobs.take(timeout=-1))):
        with raises(error, text):
            call()
    same(len(jobs), 0)


def check_collections(grid):
    data = grid.map("collections", near=60)
    data["text"] = 1
    with data.watch("jobs") as changes:
        same(data.get("jobs"), None)
        data.queue("jobs").push(1)
        same(dict(data.items()), {"text": 1, "jobs": None})
        with raises(zgrid.Refused, "WRONGTYPE"):
            data.get("jobs")
        same(data.watch("jobs", snapshot=True).poll()[:3], ("collection", "jobs", "list"))
        del data["jobs"]
        same([next(changes)[:3] for _ in range(2)], [("collection", "jobs", "list"), ("delete", "jobs", None)])


async def check_queue_aio(grid):
    jobs = grid.queue("aio emails", lease=600)

    async def waiting_take():
        task = asyncio.ensure_future(jobs.take())
        while not waits(grid._streams.machine):
            await asyncio.sleep(0.01)
        return task

    taker = await waiting_take()
    same(await jobs.push("a", "b"), 2)
    job = await taker
    same((job.value, await jobs.size(), await job.extend(), await job.release()), ("a", 1, True, True))
    with raises(ZeroDivisionError, "from the program"):
        async with await jobs.take():
            fail()
    await jobs.take(lease=0.05)
    seen = []
    async for job in jobs:
        async with job:
            seen.append(job.value)
        if len(seen) == 2:
            break
    same((sorted(seen), await job.ack(), await jobs.take(timeout=0.05)), (["a", "b"], False, None))
    taker = await waiting_take()
    taker.cancel()
    await asyncio.wait([taker])
    assert taker.cancelled() and not grid._streams.machine.polls
    for closing in "queue", "client":
        jobs = grid.queue("aio emails")
        taker = await waiting_take()
        await (jobs if closing == "queue" else grid).close()
        with raises(zgrid.Closed, closing):
            await taker


async def check_order_while_locked_aio(grid):
    """Another client's transactions lock the queue again and again, so the primary rejects some of the pipelined pushes."""
    jobs, pushes = grid.queue("contended"), []

    async def lock_queue(tx):
        await tx.queue("contended").push(-1)
        for key in "abcd":
            await tx.map("contenders").set(key, 1)

    async with zgrid.aio.connect(URL) as other:
        for _ in range(20):
            commit = asyncio.create_task(other.transact(lock_queue))
            for _ in range(10):
                for _ in range(10):
                    pushes.append(asyncio.create_task(jobs.push(len(pushes))))
                await asyncio.sleep(0.001)
            await commit
    await asyncio.gather(*pushes)
    same([value for value in await grid.map("default").list("contended").range() if value >= 0], list(range(len(pushes))))


async def check_examples_aio(grid):
    users = grid.map("aio users")
    await users.set("eu:ann", 1)
    async with users.watch(prefix="eu:", snapshot=True) as changes:
        async for change in changes:
            saved = changes.cursor
            break
        with contextlib.suppress(asyncio.TimeoutError):
            await asyncio.wait_for(changes.__anext__(), 0.05)

    async def transfer(tx):
        accounts = tx.map(users)
        await accounts.set("eu:ann", await accounts.get("eu:ann") + 1)
        await accounts.delete("nobody")
    await asyncio.gather(*[grid.transact(transfer) for _ in range(5)])
    changes = await users.watch(cursor=saved)
    same([change.value] + [(await changes.poll()).value for _ in range(5)], [1, 2, 3, 4, 5, 6])
    reader = asyncio.ensure_future(changes.poll())
    await asyncio.sleep(0)
    await changes.close()
    with raises(zgrid.Closed, "watch"):
        await reader
    assert await grid.commit(expect=[(users, "new", 0)], put=[(users, "new", 1)])
    with raises(zgrid.InvalidCursor, "MALFORMED"):
        await users.watch(cursor="garbled")

    async with grid.election("aio", identity="me") as leader, grid.observe("aio") as leaders:
        await users.with_timeout(PATIENCE).set("next", "job", fence=leader.token)
        same([await leaders.__anext__(), await grid.leader("aio")], [(leader.token, "me")] * 2)
        await leader.resign()
        same(await leaders.__anext__(), None)


async def check_loader_aio(grid):
    cache, calls, started = grid.map("aio pages"), [], asyncio.Event()

    async def render():
        calls.append(1)
        started.set()
        await asyncio.sleep(PATIENCE if len(calls) == 1 else 0)
        return 1 / (len(calls) - 2)

    loads = [asyncio.ensure_future(cache.get_or_load("home", render, ttl=60))]
    await started.wait()
    loads += [asyncio.ensure_future(cache.get_or_load("home", render)) for _ in range(20)]
    await asyncio.sleep(0)
    await cache.get("home")  # By now, the others have missed the key and are waiting.
    loads[0].cancel()
    results = await asyncio.gather(*loads, return_exceptions=True)
    same((len(calls), results.count(1), sum(isinstance(one, ZeroDivisionError) for one in results)), (2, 0, 20))


async def check_holder_cut_off_aio(grid):
    states = []
    async with zgrid.aio.connect(URL, on_state=lambda state: (states.append(state), fail())) as holder:
        lock = holder.lock("aio cut", lease=3, renew=True)
        await lock.acquire()
        cut_off(holder._streams.machine)
        cut_off(holder._runtime.scheduler.machine)
        holder._streams.timeout = 0.5  # This limits how long closing waits.
        async with grid.lock("aio cut"):
            assert lock.lost.is_set()
        while states[-1] != "disconnected":  # The lease may end before the client gives up on its connection.
            await asyncio.sleep(0.05)
    same((states[0], states[-2:]), ("connected", ["disconnected", "closed"]))


def check_failover(grid):
    """Both front ends count in two keys and watch one of them, and workers wait for jobs, while their member is killed."""
    counters, killed, attempts, states = grid.map("failover"), threading.Event(), itertools.count(), queue.SimpleQueue()
    counters.update(a=0, b=0)

    def increment(tx):
        tx.map(counters)["a"] += 1
        tx.map(counters)["b"] += 1

    def interrupted(tx):
        value = tx.map(counters).get("other", 0)
        if not next(attempts):
            print("kill", flush=True)
            sys.stdin.readline()
            killed.set()
        tx.map(counters)["other"] = value + 1

    def count():
        for done in itertools.count(1):
            last = killed.is_set()
            grid.transact(increment, timeout=PATIENCE)
            if last:
                return done

    def until_deleted(changes):
        return [change.value for change in itertools.takewhile(lambda change: change.kind == "put", changes)]

    async def watch_aio(cursor):
        async with zgrid.aio.connect(URL) as other:
            values = []
            async for change in other.map("failover").watch(cursor=cursor):
                connected.set()
                if change.kind == "delete":
                    return values
                values.append(change.value)

    async def work_aio(keys):
        async with zgrid.aio.connect(URL) as other:
            machines.append(other._streams.machine)
            jobs = await asyncio.gather(*[other.map("failover").queue(key).take(lease=600) for key in keys])
            return [(job.value, await job.ack()) for job in jobs]

    def work(key):
        job = counters.queue(key).take(lease=600)
        return [(job.value, job.ack())]

    #  The queues are spread over the partitions, so some of them lose their primary.
    keys, machines = ["jobs %d" % number for number in range(16)], [grid._sockets.machine]
    workers = [pool.submit(work, key) for key in keys[:8]] + [pool.submit(asyncio.run, work_aio(keys[8:]))]
    wait_for(lambda: sum(map(waits, machines)) == len(keys))
    connected, watch = threading.Event(), counters.watch("a")
    with zgrid.connect(URL, on_state=lambda state: (states.put(state), fail())):
        watchers = [pool.submit(asyncio.run, watch_aio(watch.cursor)), pool.submit(until_deleted, watch)]
        counting = [pool.submit(count) for _ in range(2)]
        assert connected.wait(PATIENCE)
        grid.transact(interrupted)
        total = sum(one.result() for one in counting)
        same([states.get(timeout=PATIENCE) for _ in range(3)], ["connected", "disconnected", "connected"])
    same((counters.pop("a"), counters["b"], counters["other"]), (total, total, 1))
    same([one.result(PATIENCE) for one in watchers], [list(range(1, total + 1))] * 2)
    for key in keys:
        counters.queue(key).push(key)
    same([done for worker in workers for done in worker.result(PATIENCE)], [(key, True) for key in keys])


def run(check):
    """Returns whether the check has passed."""
    async def run_aio():
        async with zgrid.aio.connect(URL) as grid:
            await asyncio.wait_for(check(grid), PATIENCE)
    try:
        if inspect.iscoroutinefunction(check):
            asyncio.run(run_aio())
        else:
            with zgrid.connect(URL) as grid:
                check(grid)
        return True
    except Exception:
        print("FAILED: %s\n%s" % (check.__name__, traceback.format_exc()), flush=True)
        return False


def main():
    logging.getLogger("zgrid").disabled = True  # Some state callbacks fail on purpose.
    checks = [check for name, check in globals().items() if name.startswith("check_") and check is not check_failover]
    results = list(pool.map(run, checks))
    print("ready", flush=True)
    sys.stdin.readline()
    results.append(run(check_failover))
    print("Python: %d passed, %d failed" % (results.count(True), results.count(False)), flush=True)
    os._exit(0 if all(results) else 1)  # A failed check may have left threads behind.


if __name__ == "__main__":
    main()
