"""check_workers: fences, collections in transactions, fairness, job renewal, dead letters, deadlines and cluster names.

Usage: check_workers.py ZGRIDD. Each check gets its own server.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import os
import pickle
import signal
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from functools import partial
from typing import Any
from unittest import mock

from check_service import PATIENCE, ServerCase, wait, zgrid

LEASE = 2.0  # Long enough to be renewed on a slow machine


class Fences(ServerCase):
    def test_example(self) -> None:
        grid = self.connect()
        grid.queue("results").push(*({"player": "ann", "points": points} for points in (3, 4)))

        def serve() -> None:
            with grid.election("shop") as leader:
                jobs = grid.queue("results", max_attempts=5, renew=True)
                for job in jobs:
                    def record(tx):
                        tx.map("game").sorted_set("scores").increment(job.value["player"], job.value["points"])
                        tx.map("game").add("played")
                        tx.ack(job)
                    grid.transact(record, fence=leader.fence)
        with ThreadPoolExecutor(1) as pool, grid:
            service = pool.submit(serve)
            wait("both jobs", lambda: self.grid.map("game").get("played") == 2 or service.done(), PATIENCE)
        self.assertEqual((service.result(), self.grid.map("game").sorted_set("scores").range()), (None, [("ann", 7)]))

    def test_two_leaders_share_a_queue(self) -> None:
        with self.grid.election("shop", lease=600) as shop, self.grid.election("billing", lease=600) as billing:
            for leader in shop, billing, shop:
                self.grid.transact(lambda tx: tx.queue("emails").push(1), fence=leader.fence)
        self.assertEqual(len(self.grid.queue("emails")), 3)

    def test_every_call_checks_the_fence(self) -> None:
        grid, data = self.grid, self.grid.map("m")
        calls = [partial(data.get, "k", 0), partial(data.set, "k", 1, if_present=True), partial(data.set, "k", 1),
                 partial(data.set, "k", 9, if_absent=True), partial(data.add, "k", 2), partial(data.add, "k", 0.5),
                 partial(data.get, "k"), partial(data.delete, "k"), partial(data.delete, "k"),
                 partial(grid.transact, lambda tx: 5), grid.commit, partial(grid.commit, put=[(data, "k", 7)])]
        with grid.lock("job", lease=600) as lock:
            fence = pickle.loads(pickle.dumps(lock.fence))
            self.assertEqual(fence, zgrid.Fence("locks", b"job", lock.token))
            self.assertEqual([call(fence=fence) for call in calls],
                             [0, False, True, False, 3, 3.5, 3.5, True, False, 5, True, True])
            self.assertRaisesRegex(TypeError, "transaction", data.pop, "k", fence=fence)
        for call in calls:
            self.assertRaises(zgrid.Fenced, call, fence=fence)
        self.assertRaises(zgrid.LockLost, lambda: lock.fence)
        self.assertRaises(TypeError, grid.commit, fence=lock)
        self.assertRaises(TypeError, zgrid.Fence, "locks", "job", None)
        self.assertRaises(ValueError, zgrid.Fence, "locks", "job", 0)
        self.assertEqual(data["k"], 7)


class Transactions(ServerCase):
    def test_reads_see_earlier_writes(self) -> None:
        data = self.grid.map("m", ttl=600)
        data.list("l").append(1, 2)
        data["n"] = 10

        def contents(view: Any) -> Any:
            return (view["n"], view["new"], view.hash("h").get_all(), list(view.list("l")), list(view.set("s")),
                    list(view.sorted_set("z")), "l" in view, "gone" in view)

        def change(tx: zgrid.Transaction) -> Any:
            view = tx.map(data)
            fields, items, tags, scores = view.hash("h"), view.list("l"), view.set("s"), view.sorted_set("z")
            results = [view.add("n", 5), view.set("n", view["n"] * 2), view.add("n", -1),
                       view.add("new", 0.5, initial=1, initial_ttl=60),
                       fields.set_many({"a": 1, "b": 2}), fields.set("a", 9, if_absent=True), fields.add("a"), fields.delete("b"),
                       items.append(3, 4, 5), items.append_left(0), items.trim(0, 4), items.remove(2), items.set(1, "x"),
                       tags.add(1, 2), tags.add(), tags.remove(2), scores.command("ZADD", 1, '"a"', 2, '"b"', 3, '"c"'),
                       scores.add("d", 4), scores.increment("d", 2), scores.remove("b"), scores.remove_by_score(3, 3),
                       view.set("gone").add(1), view.set("gone").clear()]
            self.assertEqual((set(results), items.pop(), items.pop_left(), scores.pop_min()), ({None}, 4, 0, [("a", 1)]))
            return contents(view)
        expected = 29, 1.5, {"a": 2}, ["x", 3], [1], [("d", 6)], True, False
        self.assertEqual((self.grid.transact(change), contents(data), self.grid.transact(lambda tx: contents(tx.map(data)))),
                         (expected,) * 3)
        self.assertTrue(data.ttl("new") <= 60 < data.ttl("z"))

    def test_a_failing_write_changes_nothing(self) -> None:
        data = self.grid.map("m")
        data.update(text="x", big=2**63 - 1)
        for error, write in ((zgrid.Refused, lambda view: view.add("text")), (zgrid.Refused, lambda view: view.add("big")),
                             (zgrid.Refused, lambda view: view.set("text").add(1)),
                             (zgrid.Refused, lambda view: view.list("text").pop()),
                             (zgrid.Refused, lambda view: view.list("l").set(3, 1)),
                             (zgrid.Refused, lambda view: view.sorted_set("z").add(1, float("nan"))),
                             (TypeError, lambda view: view.add("n", "1")), (ValueError, lambda view: view.add("n", 2**64))):
            self.assertRaises(error, self.grid.transact, lambda tx, write=write: (tx.map(data).add("n"), write(tx.map(data))))
        self.assertEqual(dict(data), {"text": "x", "big": 2**63 - 1})

    def test_only_reads_conflict(self) -> None:
        for reads, expected_runs in (0, 1), (1, 2), (2, 2):
            key, runs = "k%d" % reads, []

            def count(tx: zgrid.Transaction) -> None:
                items = tx.map("m").list(key)
                runs.append(reads and len(items))
                if len(runs) == 1:
                    self.grid.map("m").list(key).append("other")
                if reads == 2:
                    self.assertEqual(len(items), runs[-1])
                items.append("own")
            self.grid.transact(count)
            self.assertEqual((len(runs), self.grid.map("m").list(key).range()), (expected_runs, ["other", "own"]))

    def test_a_slow_transaction_gets_its_turn(self) -> None:
        def increment(seconds: float, tx: zgrid.Transaction) -> None:
            value = tx.map("m").get("hot", 0)
            time.sleep(seconds)
            tx.map("m")["hot"] = value + 1

        def repeat(write: Any) -> int:
            count = 0
            while not done.is_set():
                write()
                count += 1
            return count
        total = 0
        for other in self.grid, self.connect():
            done = threading.Event()
            writes = [partial(other.transact, partial(increment, 0)), partial(other.map("m").add, "hot"),
                      partial(other.transact, lambda tx: tx.map("m").add("hot"))]
            with ThreadPoolExecutor(len(writes)) as pool:
                counts = pool.map(repeat, writes)
                try:
                    self.grid.transact(partial(increment, 0.2))
                finally:
                    done.set()
            total += sum(counts) + 1
        self.assertEqual(self.grid.map("m")["hot"], total)


class Jobs(ServerCase):
    def test_renewal_lasts_only_while_a_job_is_worked_on(self) -> None:
        kept, left = (self.grid.queue(name, lease=LEASE, renew=True) for name in ("kept", "left"))
        kept.push(*range(50))
        left.push("dropped", "failed")
        jobs = [kept.take() for _ in range(50)]
        self.assertLess(threading.active_count(), 25)
        left.take()
        with self.assertRaises(ZeroDivisionError):
            for failed in left:
                raise ZeroDivisionError
        wait("the return of both jobs", lambda: len(left) == 2, PATIENCE)
        self.assertTrue(failed.lost.is_set())
        self.assertRaises(ValueError, jobs[0].extend, 60)
        self.assertTrue(jobs[0].ack() and kept.ack(jobs[1].receipt) and jobs[2].release())
        self.grid.transact(lambda tx: [tx.ack(job) for job in jobs[3:]])
        self.assertFalse(self.grid._runtime.leases or any(job.lost.is_set() for job in jobs))

    def test_lost(self) -> None:
        jobs = self.grid.queue("jobs", lease=LEASE, renew=True)
        jobs.push(1, 2)
        job = jobs.take()
        self.connect().queue("jobs").ack(job.receipt)
        self.assertTrue(job.lost.wait(PATIENCE))
        with jobs.take(lease=0.5) as job, self.paused():
            self.assertTrue(job.lost.wait(PATIENCE))
        self.assertEqual(jobs.take(timeout=PATIENCE).value, 2)

    def test_take_times_out_if_jobs_arrive_after_their_lease(self) -> None:
        jobs = self.grid.queue("jobs", lease=0.5, renew=True)
        jobs.push(1)
        prepare = jobs._state._prepare

        async def arrive_late(*arguments: Any) -> Any:
            wait("the return of the job", lambda: len(jobs) == 1, PATIENCE)
            return await prepare(*arguments)

        with mock.patch.object(jobs._state, "_prepare", arrive_late), self.assertRaisesRegex(zgrid.Timeout, "longer lease"):
            jobs.take(timeout=0.2, deadline=PATIENCE)

    def test_dead_letters(self) -> None:
        jobs = self.grid.queue("jobs", max_attempts=1)
        self.grid.queue("jobs", codec="text").push("{", "1", "2")
        with self.assertRaises(KeyError), next(iter(jobs)) as job:
            self.assertEqual((job.value, job.reason), (1, None))
            raise KeyError("player")
        job = jobs.take()
        self.assertRaises(TypeError, job.release, reason=5)
        job.release(reason="€" * 1000)
        dead = [jobs.dead.take() for _ in range(3)]
        self.assertRegex(dead[0].reason, "^CodecError: ")
        self.assertEqual([job.reason for job in dead[1:]], ["KeyError: 'player'", "€" * 341])
        dead[1].release()
        jobs.dead.push(*range(5000))
        self.assertRaises(ValueError, jobs.requeue_dead, -1)
        self.assertEqual([jobs.requeue_dead(count) for count in (0, 2, None, None)], [0, 2, 4999, 0])
        job = jobs.take()
        self.assertEqual((job.value, job.attempts, job.reason), (1, 1, None))

    def test_sigterm_ends_the_loop_and_releases_its_job(self) -> None:
        self.addCleanup(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, lambda *_: other.close()))
        self.grid.queue("jobs").push(1)
        for renew in False, True:
            other = self.connect()
            jobs = other.queue("jobs", lease=600, renew=renew)
            for job in jobs:
                with job:
                    signal.raise_signal(signal.SIGTERM)
                    other.transact(lambda tx: tx.ack(job))
            self.assertEqual(self.grid.queue("jobs").stats(), (1, 0, 0, 0))
            self.assertRaises(zgrid.Closed, next, iter(jobs))

    def test_a_forked_child_has_lost_everything(self) -> None:
        jobs = self.grid.queue("jobs", lease=600, renew=True)
        jobs.push(1)
        with self.grid.lock("l", lease=600, renew=True) as lock, self.grid.election("e", lease=600) as leader, jobs.take() as job:
            events = [lock.lost, leader.lost, job.lost]
            if not (child := os.fork()):
                self.grid.close()
                os._exit(not all(event.is_set() for event in events))
            self.assertEqual((os.waitpid(child, 0)[1], jobs.stats().leased), (0, 1))
            self.assertFalse(any(event.is_set() for event in events))


class Durations(ServerCase):
    def test_deadline_on_a_frozen_server(self) -> None:
        grid = self.connect(timeout=3600)  # A call that waited for this timeout would outlast the test.
        grid.queue("jobs").push(1)
        grid.lock("warm").acquire()
        with self.paused():
            self.assertRaises(zgrid.Timeout, grid.queue("jobs", lease=600).take, deadline=0.2)
            self.assertRaises(zgrid.Timeout, grid.lock("l", lease=600, deadline=0.2).acquire)
            self.assertRaises(zgrid.Timeout, grid.election("e", lease=600, wait=0.1, deadline=0.2).campaign)
        wait("the releases", grid._sockets.machine.is_idle, PATIENCE)
        self.assert_untouched("jobs")
        self.grid.lock("l", wait=PATIENCE).acquire()
        self.grid.election("e", wait=PATIENCE).campaign()
        self.assertRaises(ValueError, grid.lock, "l", deadline=0)

    def test_timedelta(self) -> None:
        hour, zero = timedelta(hours=1), timedelta()
        grid = self.connect(timeout=hour)
        data = grid.map("m", ttl=hour, near=hour).with_timeout(hour)
        data.set("k", 1, ttl=hour)
        data.add("n", initial_ttl=hour)
        data.expire("k", 2 * hour)
        grid.commit(put=[(data, "c", 1, hour)], timeout=hour)
        grid.transact(lambda tx: (tx.map("m", ttl=hour).set("t", 1), tx.queue("jobs").push(1, delay=hour)), timeout=hour)
        self.assertEqual((data["k"], data.get_or_load("l", int, ttl=hour, timeout=hour), round(data.ttl("k") / 3600)), (1, 0, 2))
        with grid.lock("l", lease=hour, wait=zero, renew=True, deadline=hour) as lock, grid.election("e", lease=hour, wait=hour):
            lock.renew(hour)
        jobs = grid.queue("jobs", lease=hour)
        jobs.push(1, delay=zero)
        job = jobs.take(lease=hour, timeout=zero, deadline=hour)
        self.assertTrue(job.extend(hour) and job.release(delay=hour))
        with data.watch() as changes, grid.subscribe("news") as news:
            self.assertEqual((changes.poll(zero), news.get(zero)), (None, None))
        self.assertRaises(ValueError, data.set, "k", 1, ttl=-hour)


class ClusterNames(ServerCase):
    settings = ["--set", "cluster.name=orders"]

    def replace_server(self, name: str) -> None:
        self.kill()
        self.settings = ["--set", "cluster.name=" + name]
        self.start()

    def test_expected_name(self) -> None:
        zgrid.connect(self.url + "?cluster=orders", timeout=PATIENCE).close()
        self.assertRaisesRegex(zgrid.ClusterMismatch, "'staging'.*'orders'", zgrid.connect, self.url, cluster="staging",
                               timeout=3600)
        self.assertRaises(ValueError, zgrid.connect, self.url, cluster="")

    def test_a_client_stays_with_its_cluster(self) -> None:
        def is_refused(call: Any) -> bool:
            with self.assertRaises((zgrid.Unavailable, zgrid.Timeout)) as caught:
                call()
            return isinstance(caught.exception, zgrid.ClusterMismatch)
        self.grid.map("m")["k"] = "orders"
        data = self.grid.map("m").with_timeout(0.3)
        self.replace_server("staging")
        foreign = self.connect().map("m")
        foreign["k"] = "staging"
        with self.assertLogs("zgrid"):
            for call in partial(data.get, "k"), partial(data.set, "k", 1), data.clear:
                wait("the typed error", partial(is_refused, call), PATIENCE)
        self.assertEqual(foreign["k"], "staging")
        self.replace_server("orders")
        self.assertEqual(self.grid.map("m").add("k"), 1)

    def test_a_subscriber_verifies_its_member(self) -> None:
        async def subscribe(name: str, timeout: float) -> None:
            async with zgrid.aio.Grid(self.url, cluster=name, timeout=timeout) as grid, grid.subscribe("news"):
                pass

        def subscribe_blocking(name: str, timeout: float) -> None:
            with zgrid.Grid(self.url, cluster=name, timeout=timeout) as grid, grid.subscribe("news"):
                pass
        #  The client's own cluster still lists an address that this server has taken over.
        with mock.patch("zgrid._topics.Attempts.next_round", return_value=([], lambda _: [(self.url, PATIENCE)])):
            for call in subscribe_blocking, lambda *arguments: asyncio.run(subscribe(*arguments)):
                call("orders", PATIENCE)
                self.assertRaises(zgrid.Unavailable, call, "staging", 0.3)


class Asyncio(ServerCase, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.aio = await zgrid.aio.connect(self.url, codec="json", timeout=PATIENCE)
        self.addAsyncCleanup(self.aio.close)

    async def test_worker(self) -> None:
        async def record(tx: zgrid.aio.Transaction) -> Any:
            game = tx.map("game")
            await game.sorted_set("scores").increment(job.value, 7)
            game.list("l").append(1, 2)  # A forgotten await must not lose the write.
            await game.add("played")
            await tx.ack(job)
            return await asyncio.gather(game.list("l").pop(), game.list("l").pop(), game.sorted_set("scores").score("ann"))
        jobs = self.aio.queue("results", lease=LEASE, max_attempts=5, renew=True)
        await jobs.push("ann", "clock")
        async with self.aio.election("shop", lease=600) as leader:
            async for job in jobs:
                await self.aio.queue("results").take(lease=LEASE)
                await jobs.take(lease=600)  # The second job returns when a lease without renewal has ended.
                self.assertEqual(await self.aio.transact(record, fence=leader.fence), [2, 1, 7])
                self.assertEqual((job.lost.is_set(), await self.aio.map("game").add("played", fence=leader.fence)), (False, 2))
                await self.aio.close()
        self.assertEqual(self.grid.queue("results").stats(), (1, 0, 0, 0))

    async def test_a_slow_transaction_gets_its_turn(self) -> None:
        async def increment(seconds: float, tx: zgrid.aio.Transaction) -> None:
            value = await tx.map("m").get("hot", 0)
            await asyncio.sleep(seconds)
            await tx.map("m").set("hot", value + 1)
        slow, total = asyncio.create_task(self.aio.transact(partial(increment, 0.2))), 1
        while not slow.done():
            total += len(await asyncio.gather(self.aio.map("m").add("hot"), self.aio.map("m").add("hot"),
                                              self.aio.transact(partial(increment, 0))))
        self.assertEqual((await slow, await self.aio.map("m").get("hot")), (None, total))

    async def test_combined_commits_keep_their_order_and_fail_separately(self) -> None:
        async def place(number: int, tx: zgrid.aio.Transaction) -> None:
            await tx.map("orders").add(str(number))
            await tx.queue("emails").push(number)
        orders = self.aio.map("orders", near=600)
        await orders.set("300", "not a number")
        self.assertIsNone(await orders.get("5"))
        async with self.aio.lock("l", lease=600) as lock:
            calls = [self.aio.transact(partial(place, number), fence=lock.fence) for number in range(320)]
            results = await asyncio.gather(*calls, return_exceptions=True)
        self.assertIsInstance(results.pop(300), zgrid.Refused)
        self.assertEqual((set(results), await orders.get("5"), await orders.get("299")), ({None}, 1, 1))
        self.assertEqual(self.grid.map("default").list("emails").range(), [*range(300), *range(301, 320)])

    async def test_a_retried_read_sees_no_later_write(self) -> None:
        """The server rejects the reads whose replies do not fit into one message, and executes the next message."""
        data, keys = self.aio.map("m", codec="bytes"), [str(number) for number in range(256)]
        await data.set_many(dict.fromkeys(keys, bytes(50000)))
        values, _ = await asyncio.gather(data.get_many(keys), data.delete_many(keys))
        self.assertEqual(len(values), len(keys))

    async def test_deadline_on_a_frozen_server(self) -> None:
        async with zgrid.aio.connect(self.url, timeout=3600) as grid:
            with self.paused():
                for call in partial(grid.queue("jobs").take, deadline=0.2), grid.lock("l", deadline=0.2).acquire:
                    with self.assertRaises(zgrid.Timeout):
                        await call()


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
