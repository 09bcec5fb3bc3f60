"""check_service: production queues, typed collections, and the situations in clients/cases.json, in both front ends.

Usage: check_service.py ZGRIDD. Each check gets its own server.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import contextlib
import os
import signal
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Callable, Iterator, Sequence
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "..", "..", "tests", "system")]
import zgrid  # noqa: E402
import zgrid.aio  # noqa: E402
from cluster import free_ports, stand_still, wait  # noqa: E402

PATIENCE = 20


class ServerCase(unittest.TestCase):
    program = sys.argv[1]
    settings: Sequence[str] = ()

    def setUp(self) -> None:
        self.url = "tcp://127.0.0.1:%d" % free_ports("127.0.0.1", 1)[0]
        self.start()
        self.addCleanup(self.kill)
        self.grid = self.connect()

    def start(self) -> None:
        self.server = subprocess.Popen([self.program, "--client", self.url, "--set", "storage.actors=1", "--set",
                                        "log.level=error", "--set", "storage.path=", *self.settings], stdout=subprocess.PIPE)
        self.assertIn(b"client=", self.server.stdout.readline())

    def kill(self) -> None:
        self.server.kill()
        self.server.communicate()

    def connect(self, timeout: float = PATIENCE) -> zgrid.Grid:
        grid = zgrid.connect(self.url, codec="json", timeout=timeout)
        self.addCleanup(grid.close)
        return grid

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        stand_still(self.server.pid)
        try:
            yield
        finally:
            self.server.send_signal(signal.SIGCONT)

    def assert_untouched(self, queue: str) -> None:
        job = self.grid.queue(queue).take(timeout=PATIENCE)
        self.assertEqual(job and job.attempts, 1)


class Queues(ServerCase):
    def test_example(self) -> None:
        grid, sent = self.grid, []

        def place(tx: zgrid.Transaction) -> None:
            tx.map("orders")["17"] = {"total": 5}
            tx.queue("emails").push("17")
        with grid.election("shop") as leader:
            grid.transact(place, fence=leader.token)
        jobs = grid.queue("emails", max_attempts=5)
        jobs.push("reminder", delay=3600)
        for job in jobs:
            with job:
                sent.append((job.value, job.attempts))
            break
        self.assertEqual((sent, jobs.stats(), grid.map("orders")["17"]), ([("17", 1)], (0, 0, 1, 0), {"total": 5}))
        scores = grid.map("game").sorted_set("scores")
        scores.add("ann", 42)
        self.assertEqual(scores.range(0, 9, reverse=True), [("ann", 42.0)])

    def test_retries_and_dead_letters(self) -> None:
        for name in "plain", "{tag}ged", "open{":
            jobs = self.grid.map("work").queue(name, max_attempts=2)
            jobs.push("bad", "good")
            self.assertTrue(jobs.take().release(delay=0.05))
            self.assertEqual(jobs.take().value, "good")
            job = jobs.take(timeout=PATIENCE)
            self.assertEqual((job.value, job.attempts, job.release(), jobs.stats()), ("bad", 2, True, (0, 1, 0, 1)))
            self.assertEqual(jobs.dead.take(timeout=0).value, "bad")

    def test_acknowledgment(self) -> None:
        jobs, results = self.grid.queue("jobs"), self.grid.map("other").queue("results")
        jobs.push(1)

        def finish(tx: zgrid.Transaction) -> None:
            tx.queue(results).push("discarded")
            tx.map("other").delete("results")
            tx.map("other").queue("results").push(job.value)
            tx.queue(results).push(2, delay=600)
            tx.ack(job)
        with jobs.take() as job:
            self.grid.transact(finish)
            self.assertTrue(job._state.settled)
        self.assertRaises(zgrid.LeaseLost, self.grid.transact, finish)
        self.assertEqual((jobs.stats(), results.stats()), ((0, 0, 0, 0), (1, 0, 1, 0)))

    def test_bad_input(self) -> None:
        jobs = self.grid.queue("jobs")
        for delay in -1, float("nan"), float("inf"):
            self.assertRaises(ValueError, jobs.push, 1, delay=delay)
        for limit in 0, 1.5:
            self.assertRaises(ValueError, self.grid.queue, "jobs", max_attempts=limit)
        self.assertRaises(ValueError, lambda: self.grid.queue("a}").dead)
        self.assertRaises(TypeError, self.grid.transact, lambda tx: tx.ack("receipt"))
        self.assertEqual(jobs.stats(), (0, 0, 0, 0))


class Collections(ServerCase):
    def test_hash(self) -> None:
        user = self.grid.map("m", ttl=600).hash("ann")
        user["tags"] = ["a"]
        self.assertEqual((user.set("tags", 1, if_absent=True), user.set_many({"x": None}), user.add("n"), user.add("n", 0.5)),
                         (False, 1, 1, 1.5))
        self.assertEqual([user.get_all(), dict(user.items()), dict(user)], [{"tags": ["a"], "x": None, "n": 1.5}] * 3)
        self.assertEqual((user.get_many(["x", "y"]), user.delete("x", "y"), "x" in user, len(user)), ({"x": None}, 1, False, 2))
        self.assertEqual(user.command("hstrlen", "n"), 3)
        self.assertRaises(KeyError, lambda: user["x"])
        self.assertGreater(self.grid.map("m").ttl("ann"), 500)
        self.assertRaisesRegex(zgrid.Refused, "WRONGTYPE", self.grid.map("m").list("ann").append, 1)

    def test_list(self) -> None:
        items = self.grid.map("m").list("k")
        self.assertEqual((items.append(*range(1, 2500)), items.append_left(0), list(items)), (2499, 2500, list(range(2500))))
        items.trim(0, 4)
        items[1] = "x"
        self.assertEqual((items.pop(), items.pop_left(), items.find(3), items.remove(2), items[-1], items.range()),
                         (4, 0, 2, 1, 3, ["x", 3]))
        self.assertRaises(zgrid.Refused, items.set, 9, 1)
        self.assertRaises(IndexError, lambda: items[9])

    def test_set(self) -> None:
        tags = self.grid.map("m").set("k")
        self.assertEqual((tags.add(*range(2500)), sorted(tags)), (2500, list(range(2500))))
        self.assertEqual((tags.remove(*range(1, 2600)), 0 in tags, tags.members(), tags.sample(5), tags.pop(), tags.pop()),
                         (2499, True, [0], [0], 0, None))
        self.assertRaises(TypeError, self.grid.map("m").set, "k", ttl=5)

    def test_sorted_set(self) -> None:
        scores = self.grid.map("m").sorted_set("k")
        for score, name in enumerate("abcde"):
            self.assertTrue(scores.add(name, score))
        self.assertEqual((scores.increment("e", 0.5), scores.score("z"), scores.rank("e", reverse=True), scores.count(1, 2)),
                         (4.5, None, 0, 2))
        self.assertEqual(scores.range_by_score(1, float("inf"), reverse=True, limit=2), [("e", 4.5), ("d", 3)])
        self.assertEqual((scores.pop_min(), scores.pop_max(), scores.remove("b"), scores.remove_by_score(2, 2), list(scores)),
                         ([("a", 0)], [("e", 4.5)], 1, 1, [("d", 3)]))
        self.assertRaises(zgrid.Refused, scores.add, "x", float("nan"))


class Lifetime(ServerCase):
    def on_alarm(self, handler: Callable[..., Any]) -> None:
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, handler))
        signal.setitimer(signal.ITIMER_REAL, 0.3)

    def test_close(self) -> None:
        other = self.connect()
        other.lock("plain", lease=600).acquire()
        other.lock("renewing", lease=600, renew=True).acquire()
        other.election("e", lease=600).campaign()
        jobs = other.queue("jobs", lease=600)
        jobs.push("seen", "unseen")
        seen = jobs.take()
        with ThreadPoolExecutor(4) as pool, self.paused():
            write = pool.submit(other.map("m").set, "k", 1)
            waits = [pool.submit(jobs.take), pool.submit(other.lock("late", lease=600).acquire)]
            wait("three requests", lambda: len(other._sockets.machine.unfinished()) == 3, PATIENCE)
            closing = pool.submit(other.close)
            for call in waits:
                self.assertRaises(zgrid.Closed, call.result, PATIENCE)
        self.assertEqual((write.result(), closing.result(), self.grid.leader("e")), (True, None, None))
        self.grid.election("e", wait=0).campaign()
        for name in "renewing", "late":
            self.grid.lock(name, wait=0).acquire()
        self.assertRaises(zgrid.Locked, self.grid.lock("plain", wait=0).acquire)
        self.assertTrue(self.grid.queue("jobs").ack(seen.receipt))
        self.assert_untouched("jobs")

    def test_close_in_signal_handler(self) -> None:
        other = self.connect()
        other.election("e", lease=600).campaign()
        self.on_alarm(lambda *_: other.close())
        self.assertRaises(zgrid.Closed, other.queue("empty").take)
        self.grid.election("e", wait=0).campaign()

    def test_interrupted_take(self) -> None:
        other = self.connect()
        for value in 1, 2:
            other.map("m")["warm"] = value
        other.queue("jobs").push(1)
        with self.paused():
            self.on_alarm(signal.default_int_handler)
            self.assertRaises(KeyboardInterrupt, other.queue("jobs", lease=600).take)
        wait("the release", other._sockets.machine.is_idle, PATIENCE)
        self.assert_untouched("jobs")

    def test_fork(self) -> None:
        self.grid.queue("jobs").push(1)
        with contextlib.ExitStack() as stack:
            for hold in self.grid.election("e", lease=600), self.grid.lock("plain"), self.grid.queue("jobs").take():
                stack.enter_context(hold)
            child, status = os.fork(), 1
            if not child:
                try:
                    stack.close()
                    self.grid.close()
                    status = 0
                finally:
                    os._exit(status)
            self.assertEqual((os.waitpid(child, 0)[1], self.grid.queue("jobs").stats().leased), (0, 1))
            self.assertRaises(zgrid.Locked, self.grid.election("e", wait=0).campaign)
            self.assertRaises(zgrid.Locked, self.grid.lock("plain", wait=0).acquire)

    def test_outage(self) -> None:
        other = self.connect(timeout=2)
        other.election("e", lease=600).campaign()
        with self.paused():
            start = time.monotonic()
            self.assertRaises(zgrid.Error, self.grid.transact, lambda tx: tx.map("m").get("k"), timeout=0.5)
            self.assertRaises(zgrid.Error, self.grid.map("m").get_or_load, "k", int, timeout=0.5)
            other.close()
            self.assertLess(time.monotonic() - start, PATIENCE / 2)

    def test_fences(self) -> None:
        data = self.grid.map("m")
        self.assertTrue(data.set("k", 0, fence=None))
        with self.grid.lock("job") as lock:
            stale = lock.token
        with lock:
            data.set("k", 1, fence=lock.token)
        for error, fence in (zgrid.Fenced, stale), (zgrid.LockLost, lock.token):
            self.assertRaises(error, data.set, "k", 2, fence=fence)
            self.assertRaises(error, self.grid.commit, put=[(data, "k", 2)], fence=fence)
            self.assertRaises(error, self.grid.transact, lambda tx: tx.map(data).delete("k"), fence=fence)
        self.assertEqual((lock.token, data.add("k")), (None, 2))


class WatchesAndLoads(ServerCase):
    def test_restart(self) -> None:
        changes, leaders = self.grid.map("m").watch(), self.grid.observe("e")
        self.assertIsNone(next(leaders))
        self.kill()
        self.start()
        self.assertRaises(zgrid.CursorExpired, changes.poll, PATIENCE)
        with self.grid.election("e", identity="new"):
            self.assertEqual(next(leaders).identity, "new")

    def test_quiet_prefix(self) -> None:
        data = self.grid.map("m")
        changes = data.watch(prefix="quiet", snapshot=True)
        self.assertEqual((changes.poll(), changes.in_snapshot), (None, False))
        before = changes.cursor
        wait("a newer cursor", lambda: data.add("busy") and not changes.poll(0) and changes.cursor != before, PATIENCE)

    def test_cursor_size(self) -> None:
        self.grid.map("m").set_many({"user:%d" % number: 1 for number in range(3000)})
        changes = self.grid.map("m").watch(snapshot=True)
        self.assertLess(max(len(changes.cursor) for _ in zip(range(3000), changes)), 8192)

    def test_delete_during_load(self) -> None:
        data = self.grid.map("m")
        self.assertEqual(data.get_or_load("k", lambda: data.delete("k") or "stale"), "stale")
        self.assertNotIn("k", data)

    def test_slow_load_blocks_only_its_key(self) -> None:
        data, done = self.grid.map("m"), threading.Event()
        with ThreadPoolExecutor(1) as pool:
            slow = pool.submit(data.get_or_load, "slow", lambda: done.wait(PATIENCE))
            wait("the load", lambda: self.grid._runtime.loads, PATIENCE)
            data.get_or_load("fast", done.set)
            self.assertTrue(slow.result())


class Asyncio(ServerCase, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.aio = await zgrid.aio.connect(self.url, codec="json", timeout=PATIENCE)
        self.addAsyncCleanup(self.aio.close)

    async def test_example(self) -> None:
        jobs, game = self.aio.queue("emails", max_attempts=1), self.aio.map("game")

        async def place(tx: zgrid.aio.Transaction) -> None:
            await tx.map("orders").set("17", 5)
            await asyncio.create_task(tx.queue("emails").push("17"))
            tx.queue("emails").push("18")  # A forgotten await must not lose the job.
        async with self.aio.election("shop") as leader:
            await self.aio.transact(place, fence=leader.token)
        await jobs.push("reminder", delay=3600)
        async with await jobs.take() as job:
            await self.aio.transact(lambda tx: tx.ack(job))
        await (await jobs.take()).release(delay=30)
        self.assertEqual((await jobs.stats(), (await jobs.dead.take()).value), ((0, 0, 1, 1), "18"))
        views = game.sorted_set("z"), await game.set("s"), game.list("l"), game.hash("h")
        await asyncio.gather(views[0].add("ann", 42), views[1].add(1), views[2].append(2), views[3].set("f", 3))
        self.assertEqual([item for view in views async for item in view], [("ann", 42.0), 1, 2, "f"])

    async def test_order(self) -> None:
        def push(number: int) -> Any:
            if number < 300 and number % 3 == 0:
                return self.aio.transact(lambda tx: tx.queue("jobs").push(number))
            return self.aio.queue("jobs").push(number)
        await asyncio.gather(*map(push, range(3000)))
        self.assertEqual(self.grid.map("default").list("jobs").range(), list(range(3000)))

    async def test_order_with_a_fence(self) -> None:
        data = self.aio.map("fenced order")
        async with self.aio.lock("fenced order") as lock:
            calls = (data.set, 1), (data.delete,), (data.set, 2), (data.add, 1), (data.get,), (data.set, 10), (data.get,)
            results = await asyncio.gather(*(call("k", *value, fence=lock.fence) for call, *value in calls))
        self.assertEqual(results, [True, True, True, 3, 3, True, 10])

    async def test_later_calls_wait_for_a_fenced_write(self) -> None:
        data = self.aio.map("m", near=600)
        async with self.aio.lock("l", lease=600) as lock:
            for call, values, options, result, stored in ((data.add, [2], {}, 3, 3), (data.delete, [], {}, True, None),
                                                          (data.set, [5], {"if_present": True}, True, 5),
                                                          (data.set, [6], {}, True, 6)):
                await data.set("k", 1)
                await data.get("k")  # This fills the near cache.
                results = await asyncio.gather(call("k", *values, **options, fence=lock.fence), data.get("k"), data.set("k", 9),
                                               self.aio.commit(put=[("m", "k", 10)]), data.get("k"))
                self.assertEqual(results, [result, stored, True, True, 10])
            sums = await asyncio.gather(*(data.add("n", fence=lock.fence) if at % 3 else data.add("n") for at in range(60)))
            self.assertEqual(sums, list(range(1, 61)))

    async def test_a_cancelled_fenced_write_frees_its_key(self) -> None:
        data = self.aio.map("m")
        async with self.aio.lock("l", lease=600) as lock:
            for step in range(20):
                calls = [asyncio.ensure_future(data.add("k", fence=lock.fence)) for _ in range(2)]
                later = asyncio.ensure_future(data.set("k", 0))
                for _ in range(step // 2):
                    await asyncio.sleep(0)
                calls.pop(step % 2).cancel()
                await asyncio.gather(*calls, later)
                self.assertIsNone(self.aio._runtime.streams.machine.gate)

    async def test_calls_behind_a_fenced_write_end_on_timeout_and_close(self) -> None:
        data, fence = self.aio.map("m"), zgrid.Fence("locks", "l", 1)
        await data.set("k", 0)  # This opens the connection, so that a write is sent unless it is held back.
        with self.paused():
            calls = asyncio.gather(data.add("k", fence=fence), data.add("k", fence=fence), return_exceptions=True)
            await asyncio.sleep(0)
            for options in {}, {"fence": fence}:
                with self.assertRaises(zgrid.Timeout):
                    await data.with_timeout(0.02).add("k", **options)
            later, closing = asyncio.ensure_future(data.add("k", 7)), asyncio.ensure_future(self.aio.close())
            await asyncio.sleep(0)
        await closing
        self.assertEqual(([type(fault) for fault in await calls], await later), ([zgrid.Closed] * 2, 7))

    async def test_set_is_mocked_as_async(self) -> None:
        data = self.aio.map("m")
        for fake in (mock.create_autospec(zgrid.aio.Map, instance=True), mock.Mock(spec=data)):
            await fake.set("k", 1)
            fake.set.assert_awaited_once_with("k", 1)
        with mock.patch.object(data, "set", return_value=False):
            self.assertFalse(await data.set("k", 1))

    async def test_cancellation_at_any_step(self) -> None:
        for steps in range(1, 30):
            name = "round %d" % steps
            await self.aio.queue(name).push(1)
            election = self.aio.election(name, lease=600)
            take, campaign = map(asyncio.create_task, (self.aio.queue(name, lease=600).take(), election.campaign()))
            for _ in range(steps):
                time.sleep(0.0005)
                await asyncio.sleep(0)
            cancelled = take.cancel(), campaign.cancel()
            if cancelled[0]:
                self.assertEqual((await self.aio.queue(name).take(timeout=PATIENCE)).attempts, 1)
            if cancelled[1]:
                await self.aio.election(name, wait=PATIENCE).campaign()

    async def test_close(self) -> None:
        await self.aio.election("e", lease=600).campaign()
        await self.aio.queue("jobs").push(1)
        take = asyncio.create_task(self.aio.queue("jobs", lease=600).take())
        writes = asyncio.gather(*[self.aio.map("m").add("n") for _ in range(1000)])
        for _ in range(2):
            await asyncio.sleep(0)
        await self.aio.close()
        self.assertEqual(await writes, list(range(1, 1001)))
        self.assertIsInstance(take.exception(), zgrid.Closed)
        self.grid.election("e", wait=0).campaign()
        self.assert_untouched("jobs")

    async def test_fork(self) -> None:
        async with self.aio.election("e", lease=600) as leader:
            child, status = os.fork(), 1
            if not child:
                try:
                    await leader.resign()
                    await self.aio.close()
                    status = 0
                finally:
                    os._exit(status)
            self.assertEqual((os.waitpid(child, 0)[1], (await self.aio.leader("e")).token), (0, leader.token))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
