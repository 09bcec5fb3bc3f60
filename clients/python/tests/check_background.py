"""check_background: the parts of the contract for background work that are special to Python, such as threads, forks and tasks.

Usage: check_background.py ZGRIDD. tests/system/check_client_background.py tests what all clients share.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import errno
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import unittest
from typing import Any, Callable, Coroutine, List
from unittest import mock

from check_service import PATIENCE, ServerCase, wait, zgrid
from zgrid import _core


def run(main: Coroutine[Any, Any, None]) -> None:
    asyncio.run(asyncio.wait_for(main, 3 * PATIENCE))


async def until(condition: Callable[[], object]) -> None:
    while not condition():
        await asyncio.sleep(0.01)


def succeeds_in_child(function: Callable[[], None]) -> bool:
    if child := os.fork():
        return os.waitpid(child, 0)[1] == 0
    try:
        function()
        os._exit(0)
    except BaseException:
        traceback.print_exc()
        os._exit(1)


def without_threads() -> Any:
    return mock.patch.object(threading.Thread, "start", side_effect=RuntimeError("can't start new thread"))


class Shortages(ServerCase):
    def test_renewals_need_no_new_thread(self) -> None:
        services, states = self.grid.map("services"), []
        self.assertTrue(services.keep("first", 1).wait_up(PATIENCE))
        with without_threads(), self.assertLogs("zgrid"), self.grid.lock("l", lease=3, renew=True) as lock:
            me, renewal = services.keep("a", 1, on_state=states.append), lock._state.latest.renewal
            granted_at = renewal.sent_at
            wait("a renewal", lambda: me.state == "up" and renewal.sent_at > granted_at, PATIENCE)
        wait("the delayed callback", lambda: states == ["up"], PATIENCE)

    def test_work_that_cannot_start_raises_and_holds_nothing(self) -> None:
        services = self.grid.map("services")
        with without_threads():
            self.assertRaises(RuntimeError, services.keep, "a", 1)
            self.assertRaises(RuntimeError, services.follow)
            self.assertRaises(RuntimeError, self.grid.lock("l", renew=True).acquire)
        self.grid.lock("l", wait=0).acquire()
        self.assertEqual((services.keep("b", 1).wait_up(PATIENCE), list(services)), (True, ["b"]))

    def test_no_descriptors(self) -> None:
        errors: List[zgrid.Error] = []
        with zgrid.Grid(self.url) as grid:
            with mock.patch("socket.socketpair", side_effect=OSError(errno.EMFILE, "Too many open files")):
                me, table = grid.map("m").keep("a", "1", on_error=errors.append), grid.map("m").follow(on_error=errors.append)
                wait("both reports", lambda: len(errors) == 2, PATIENCE)
            self.assertTrue(me.wait_up(PATIENCE) and table.wait_synced(PATIENCE))
        self.assertEqual(["open files" in str(error) for error in errors], [True, True])


class Connections(ServerCase):
    def test_a_large_value_delays_no_renewal(self) -> None:
        services, large = self.grid.map("services"), "x" * 1_000_000
        me = services.keep("a", 1, ttl=3)
        self.assertTrue(me.wait_up(PATIENCE))
        with self.grid._sockets.lock:  # This stalls the program's connections.
            setter = threading.Thread(target=me.set, args=(large,))
            setter.start()
            wait("the upload", lambda: me._state.keeping, PATIENCE)
            began = time.monotonic()
            wait("a renewal", lambda: me._state.renewed_at > began, PATIENCE)
        setter.join()
        wait("the value", lambda: services["a"] == large, PATIENCE)

    def test_on_state_of_a_client_that_only_keeps(self) -> None:
        states: List[str] = []
        with zgrid.Grid(self.url, on_state=states.append) as grid, grid.map("services").keep("a", "1"):
            wait("the state", lambda: "connected" in states, PATIENCE)

    def test_an_asyncio_owner_returns_after_a_restart(self) -> None:
        async def main() -> None:
            async with zgrid.aio.Grid(self.url) as grid, grid.map("services").keep("a", "1", ttl=3600, on_state=id) as me:
                await me.wait_up()
                self.kill()
                self.start()
                await until(lambda: "a" in self.grid.map("services"))
        run(main())

    def test_a_saved_event_knows_of_a_loss_before_the_timer(self) -> None:
        async def main() -> None:
            async with zgrid.aio.Grid(self.url) as grid:
                lock = grid.lock("l", lease=0.5, renew=True)
                await lock.acquire()
                lost = lock.lost
                self.grid.lock("l").acquire()  # This blocks the loop until the lease has ended.
                self.assertTrue(lost.is_set())
                self.assertIsInstance(lock.error, zgrid.LockLost)
        with self.assertLogs("zgrid"):
            run(main())


class Forks(ServerCase):
    def test_every_thread_waits_for_a_resuming_table(self) -> None:
        def child() -> None:
            config["a"], values, new_watch = 2, [], type(table._state)._new_watch
            other = threading.Thread(target=lambda: values.append(table["a"]))

            def read_meanwhile(state: Any) -> Any:
                other.start()
                other.join(0.2)
                return new_watch(state)
            with mock.patch("zgrid._tables.RESUME_TIME", PATIENCE):
                with mock.patch("zgrid._tables.TableState._new_watch", read_meanwhile):
                    values.append(table["a"])
                other.join()
            self.assertEqual(values, [2, 2])
        config = self.grid.map("config")
        config["a"] = 1
        with config.follow() as table:
            self.assertTrue(table.wait_synced(PATIENCE))
            self.assertTrue(succeeds_in_child(child))

    def test_a_table_resumes_without_its_callbacks(self) -> None:
        def child() -> None:
            config["a"] = 2
            with mock.patch("zgrid._tables.RESUME_TIME", PATIENCE):
                self.assertEqual((table["a"], table.stale, len(changes)), (2, False, 1))
            self.assertRaises(zgrid.Closed, closed.wait_synced)
            table.close()
        config, changes = self.grid.map("config"), []
        config["a"] = 1
        table, closed = config.follow(on_change=changes.append), config.follow()
        closed.close()
        self.assertTrue(table.wait_synced(PATIENCE) and succeeds_in_child(child))
        wait("the parent's callback", lambda: len(changes) == 2, PATIENCE)

    def test_an_asyncio_table_resumes_in_the_loop_of_the_child(self) -> None:
        async def preload() -> zgrid.aio.Table:
            return zgrid.aio.Grid(self.url).map("config").follow()
        table = asyncio.run(preload())
        self.grid.map("config")["a"] = 1
        self.assertTrue(succeeds_in_child(lambda: run(until(lambda: "a" in table))))


class Cancellations(ServerCase):
    def test_in_a_callback(self) -> None:
        async def main() -> None:
            async def callback(argument: object) -> None:
                calls.append(argument)
                task = asyncio.create_task(asyncio.sleep(PATIENCE))
                task.cancel()
                await task
            calls: List[object] = []
            async with zgrid.aio.Grid(self.url) as grid, grid.map("m").follow(on_change=callback):
                async with grid.map("m").keep("a", "1", on_state=callback):
                    await until(lambda: len(calls) == 2)
                await until(lambda: len(logs.records) == 4)
        with self.assertLogs("zgrid") as logs:
            run(main())

    def test_of_all_tasks(self) -> None:
        async def main() -> None:
            others = asyncio.all_tasks()
            async with zgrid.aio.Grid(self.url) as grid, grid.map("m").follow() as table, grid.map("m").keep("a", "1") as me:
                self.assertTrue(await me.wait_up() and await table.wait_synced())
                with self.assertLogs("zgrid") as logs:
                    for task in asyncio.all_tasks() - others:
                        task.cancel()
                    await until(lambda: "cancelled" in str(logs.output))
                await me.set("2")
                await until(lambda: table.get("a") == b"2")
        run(main())


@mock.patch("zgrid._bulk.SLICE", 400)
class BulkCalls(ServerCase):
    rows = {str(number): number for number in range(1500)}

    def test_slices(self) -> None:
        data = self.grid.map("m", ttl=600)
        self.assertRaises(zgrid.CodecError, data.set_many, {**self.rows, "last": object()})
        self.assertEqual(len(data), 0)
        data.set_many(self.rows)
        self.assertGreater(data.ttl("1499"), 0)
        self.assertEqual((data.get_many([*self.rows, "missing"]), data.delete_many(iter(self.rows))), (self.rows, 1500))

    def test_large_values_are_sent_a_few_at_a_time(self) -> None:
        async def main() -> None:
            async with await zgrid.aio.connect(self.url, codec="json", timeout=PATIENCE) as grid:
                data = grid.map("m")
                self.assertEqual(await asyncio.gather(data.set_many(rows), data.get("9")), [None, rows["9"]])

        def ask(machine: Any, call: Any, now: float) -> None:
            if call.requests[0].record[0] == "PUT":
                sizes.append(len(call.requests))
            original(machine, call, now)

        rows, sizes, original = {str(number): "x" * 997 for number in range(10)}, [], _core.Machine.ask
        with mock.patch("zgrid._bulk.SLICE_BYTES", 4000), mock.patch.object(_core.Machine, "ask", ask):
            self.grid.map("blocking").set_many(rows)
            run(main())
        self.assertEqual(sizes, [4, 4, 2] * 2)
        self.assertEqual(self.grid.map("blocking").get_many(rows), rows)

    def test_a_rejected_key_does_not_stop_later_slices(self) -> None:
        data = self.grid.map("m")
        self.assertRaises(zgrid.Refused, data.set_many, {"k" * 100_000: 0, **self.rows})
        self.assertEqual(len(data), len(self.rows))

    def test_an_outage_stops_later_slices(self) -> None:
        data = self.grid.map("m").with_timeout(0.05)
        self.kill()
        with mock.patch.object(_core.Machine, "ask", autospec=True, side_effect=_core.Machine.ask) as ask:
            self.assertRaises((zgrid.Unavailable, zgrid.Timeout, zgrid.Maybe), data.set_many, self.rows)
        self.start()
        self.assertEqual(ask.call_count, 1)

    def test_each_reply_restarts_the_timeout(self) -> None:
        machine = _core.Machine(["tcp://a:1"], 5)
        requests, _ = self.grid.map("m")._plans.get_many(["a", "b", "c"], None)
        machine.ask(_core.Call(requests), 0)
        link = machine.router = _core.Link("tcp://a:1")
        for request in requests:
            request.link, request.state = link, _core.FLYING
        machine.now = 4
        machine._finish(requests[0], zgrid.errors.NOTFOUND, None, 0, None)
        machine.tick(8.9)
        self.assertEqual([request.status for request in requests[1:]], [-1, -1])
        machine.tick(9)
        self.assertEqual([request.state for request in requests], [_core.DONE] * 3)

    def test_other_tasks_run_but_keep_their_order(self) -> None:
        async def main() -> None:
            grid = await zgrid.aio.connect(self.url, codec="json", timeout=PATIENCE)
            data = grid.map("m")
            with mock.patch("zgrid._bulk.TURN", 0):
                calls = asyncio.gather(data.set_many(self.rows), data.add("1499"), grid.commit(put=[(data, "1498", 0)]))
                await asyncio.sleep(0)
                self.assertTrue(grid._streams.machine.is_idle())  # The values are still being encoded.
                await grid.close()
            self.assertEqual(await calls, [None, 1500, True])
        run(main())
        self.assertEqual(self.grid.map("m").get_many(["1497", "1498"]), {"1497": 1497, "1498": 0})


class Credentials(ServerCase):
    def connect(self, timeout: float = PATIENCE) -> Any:
        return None

    def replace_credentials(self, name: str) -> None:
        subprocess.run([self.tool, "keys", "new", name, "--members", "127.0.0.1", "--key", name + ".key"], cwd=self.root,
                       env=dict(os.environ, XDG_CONFIG_HOME=str(self.root)), check=True, capture_output=True)
        if not (self.root / name / "tls.crt").exists():
            self.skipTest("zgrid was built without TLS")
        shutil.copy(self.root / (name + ".key"), self.root / "app.key")
        self.kill()
        self.settings = "--set", "node.keys=%s" % (self.root / name)
        self.start()

    def test_a_late_certificate_and_new_files(self) -> None:
        async def main() -> None:
            errors: List[zgrid.Error] = []
            async with grid, grid.map("m").keep("a", "1", on_state=id, on_error=errors.append) as me:
                await until(lambda: errors)
                self.assertIn("certificate", str(errors[0]))
                shutil.copy(self.root / "first/tls.crt", self.root)
                await me.wait_up()
                async with grid.subscribe("news") as news:
                    self.replace_credentials("second")
                    with open(self.root / "tls.crt", "ab") as file:
                        file.write((self.root / "second/tls.crt").read_bytes())
                    while not await news.get(0.1):
                        await asyncio.gather(grid.publish("news", "again"), return_exceptions=True)
        directory, previous = tempfile.TemporaryDirectory(), os.getcwd()
        self.addCleanup(directory.cleanup)
        self.root, self.tool = pathlib.Path(directory.name), pathlib.Path(self.program).absolute().with_name("zgrid")
        self.replace_credentials("first")
        os.chdir(self.root)
        try:
            grid = zgrid.aio.Grid(self.url, key="app.key", timeout=PATIENCE)
        finally:
            os.chdir(previous)
        run(main())


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
