"""check_kept: kept entries and followed tables, in both front ends.

Usage: check_kept.py ZGRIDD. Each check gets its own server.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import os
import sys
import threading
import unittest
from typing import Any, List

from check_service import PATIENCE, ServerCase, wait, zgrid


class KeptEntries(ServerCase):
    def test_renewal_new_value_and_close(self) -> None:
        services, states = self.grid.map("services", ttl=0.01), []
        with services.keep("a", {"port": 1}, ttl=60, on_state=states.append) as me:
            self.assertTrue(me.wait_up(PATIENCE))
            self.assertEqual((services["a"], services.ttl("a")), ({"port": 1}, None))
            self.assertTrue(me.set(2))
            self.assertEqual(services["a"], 2)
        self.assertNotIn("a", services)
        self.assertRaises(zgrid.Closed, me.set, 3)
        wait("the callbacks", lambda: states == ["up", "closed"], PATIENCE)

    def test_a_newer_owner_replaces_the_older_one(self) -> None:
        services, errors = self.grid.map("services"), []
        with services.keep("a", "old", ttl=0.3, on_error=errors.append) as old:
            old.wait_up()
            new = services.keep("a", "new")
            wait("the replacement", lambda: old.state == "replaced" and errors, PATIENCE)
            self.assertRaises(zgrid.Replaced, old.wait_up)
            self.assertRaises(zgrid.Replaced, old.set, "again")
        self.assertEqual((new.wait_up(PATIENCE), services["a"]), (True, "new"))

    def test_start_and_outage_without_a_server(self) -> None:
        self.kill()
        services = self.grid.map("services")
        me = services.keep("a", 1, ttl=0.5)
        self.assertEqual((me.state, me.wait_up(0.01)), ("down", False))
        self.start()
        self.assertTrue(me.wait_up(PATIENCE))
        self.kill()
        wait("the outage", lambda: me.state == "down", PATIENCE)
        self.assertFalse(me.set(2))
        self.start()
        wait("the new value", lambda: services.get("a") == 2, PATIENCE)

    def test_many_entries_are_removed_with_their_client(self) -> None:
        other = self.connect()
        entries = [other.map("services").keep(str(number), number, ttl=60) for number in range(500)]
        self.assertTrue(all(entry.wait_up(PATIENCE) for entry in entries))
        wait("few threads", lambda: threading.active_count() < 20, PATIENCE)
        other.map("services").keep("in flight", 0, ttl=60)
        other.close()
        self.assertEqual((len(self.grid.map("services")), entries[0].state), (0, "closed"))
        self.assertRaises(zgrid.Closed, other.map("services").keep, "late", 0)

    def test_a_forked_child_does_nothing(self) -> None:
        services = self.grid.map("services")
        me, table = services.keep("a", 1, ttl=60), services.follow()
        self.assertTrue(me.wait_up(PATIENCE) and table.wait_synced(PATIENCE))
        child = os.fork()
        if not child:
            try:
                me.close()
                self.grid.close()
            finally:
                os._exit(0 if table.stale and me.state == "closed" else 1)
        self.assertEqual((os.waitpid(child, 0)[1], services["a"], me.state), (0, 1, "up"))

    def test_bad_input(self) -> None:
        services = self.grid.map("services")
        for ttl in 0, 0.09, 3601, float("nan"):
            self.assertRaises(ValueError, services.keep, "a", 1, ttl=ttl)
        self.assertRaises(zgrid.CodecError, services.keep, "a", object())
        self.assertRaises(TypeError, services.keep, 5, 1)
        self.assertRaises(TypeError, services.follow, on_change="print")
        self.assertRaises(TypeError, services.follow, on_change=asyncio.sleep)
        self.assertRaises(ValueError, services.follow, max_entries=0)
        self.assertEqual(len(services), 0)


class SmallServer(ServerCase):
    settings = "--set", "limits.value_max=1024", "--set", "memory.history=65536"

    def test_an_expired_cursor(self) -> None:
        config, changes, release = self.grid.map("config"), [], threading.Event()

        def on_change(change: zgrid.Change) -> None:
            changes.append(change.value)
            release.wait(3 * PATIENCE)
        config["a"] = "first"
        table = config.follow(on_change=on_change)
        wait("the snapshot", lambda: changes, PATIENCE)
        for number in range(300):
            config["a"] = "%1000d" % number
        config["a"] = "last"
        release.set()
        self.assertEqual((table.wait_synced(PATIENCE), changes), (True, ["first", "last"]))

    def test_a_rejected_value_leaves_the_old_one(self) -> None:
        services, errors = self.grid.map("services"), []
        me = services.keep("a", 1, on_error=errors.append)
        me.wait_up()
        self.assertRaises(zgrid.Refused, me.set, "x" * 5000)
        self.assertEqual((me.state, services["a"], me.error.status), ("up", 1, zgrid.errors.TOOBIG))
        self.assertEqual((me.set(2), services["a"]), (True, 2))
        self.assertRaises(zgrid.Refused, services.keep("b", "x" * 5000, on_error=errors.append).wait_up, PATIENCE)
        wait("both errors", lambda: len(errors) == 2, PATIENCE)


class Tables(ServerCase):
    def follow(self, **options: Any) -> zgrid.Table:
        self.changes: List[Any] = []
        self.errors: List[Any] = []
        return self.grid.map("config").follow(prefix="db.", on_change=lambda change: self.changes.append(change[:3]),
                                              on_error=self.errors.append, **options)

    def test_only_differences_are_reported(self) -> None:
        config = self.grid.map("config")
        config.update({"db.a": 1, "other": 2})
        with self.follow() as table:
            self.assertEqual((table.wait_synced(PATIENCE), table.stale, dict(table)), (True, False, {"db.a": 1}))
            for value in 1, 2, 2:
                config["db.a"] = value
            del config["db.a"]
            wait("three changes", lambda: len(self.changes) >= 3, PATIENCE)
        self.assertEqual(self.changes, [("put", "db.a", 1), ("put", "db.a", 2), ("delete", "db.a", None)])
        self.assertRaises(zgrid.Closed, table.wait_synced)

    def test_bad_values_are_named_and_left_out(self) -> None:
        config = self.grid.map("config")
        config["db.a"] = 1
        config.list("db.list").append(1)
        table, watch = self.follow(), config.watch()
        table.wait_synced()
        self.grid.map("config", codec="text")["db.a"] = "not JSON"
        config["db.b"] = 2
        wait("the changes", lambda: table == {"db.b": 2} and len(self.errors) == 2, PATIENCE)
        self.assertEqual([error.key for error in self.errors], ["db.list", "db.a"])
        self.assertIn(("delete", "db.a", None), self.changes)
        with watch, self.assertRaisesRegex(zgrid.CodecError, "db.a") as caught:
            list(watch)
        self.assertEqual(caught.exception.key, "db.a")

    def test_a_failing_callback_does_not_end_it(self) -> None:
        config = self.grid.map("config")
        config.update(a=1, b=2)
        with self.assertLogs("zgrid"), config.follow(on_change=lambda _: 1 / 0) as table:
            self.assertEqual((table.wait_synced(PATIENCE), len(table)), (True, 2))

    def test_a_frozen_server_and_a_foreign_cursor(self) -> None:
        config = self.grid.map("config")
        config.update({"db.same": 1, "db.changed": 1, "db.gone": 1})
        held, release = threading.Event(), threading.Event()
        changes = []

        def on_change(change: zgrid.Change) -> None:
            if change.key == "db.hold" and change.kind == "put":
                held.set()
                release.wait(3 * PATIENCE)
            elif held.is_set():
                changes.append(change[:3])
        table = config.follow(on_change=on_change)
        table.wait_synced()
        with self.paused():
            wait("staleness", lambda: table.stale, PATIENCE)
            self.assertEqual(len(table), 3)
        self.assertTrue(table.wait_synced(PATIENCE))
        config["db.hold"] = 1
        self.assertTrue(held.wait(PATIENCE))  # The table must not see the new server before it has its entries.
        self.kill()
        self.start()
        self.connect().map("config").update({"db.same": 1, "db.changed": 2})
        release.set()
        wait("the new snapshot", lambda: len(changes) >= 3 and not table.stale, PATIENCE)
        self.assertEqual(sorted(changes), [("delete", "db.gone", None), ("delete", "db.hold", None), ("put", "db.changed", 2)])

    def test_start_without_a_server(self) -> None:
        self.kill()
        table = self.follow()
        self.assertEqual((table.stale, table.wait_synced(0.01)), (True, False))
        self.start()
        self.assertTrue(table.wait_synced(PATIENCE))

    def test_a_table_that_is_never_idle_is_synced(self) -> None:
        config = self.grid.map("config")
        config.add("count")
        with config.follow(on_change=lambda _: config.add("count")) as table:
            self.assertTrue(table.wait_synced(PATIENCE))

    def test_limits(self) -> None:
        config = self.grid.map("config")
        config["db.a"] = "a long value"
        self.assertRaisesRegex(zgrid.TableTooLarge, "max_bytes", self.follow(max_bytes=10).wait_synced, PATIENCE)
        table = self.follow(max_entries=1)
        table.wait_synced()
        config["db.b"] = 2
        wait("the limit", lambda: isinstance(table.error, zgrid.TableTooLarge) and table.stale, PATIENCE)
        self.assertEqual(list(table), ["db.a"])


class Asyncio(ServerCase):
    def test_lapse_restoration_and_close(self) -> None:
        async def main() -> None:
            changes: "asyncio.Queue[zgrid.Change]" = asyncio.Queue()
            async with zgrid.aio.Grid(self.url, codec="json", timeout=PATIENCE) as grid:
                services = grid.map("services")
                async with services.follow(prefix="w/", on_change=changes.put) as table:
                    self.assertTrue(await table.wait_synced(PATIENCE))
                    async with services.keep("w/1", 1, ttl=0.3) as me:
                        self.assertTrue(await me.wait_up(PATIENCE))
                        wait("the lapse", lambda: "w/1" not in self.grid.map("services"), PATIENCE)  # This blocks the loop.
                        self.assertEqual(me.state, "down")
                        self.assertEqual([(await changes.get()).kind for _ in range(3)], ["put", "delete", "put"])
                    self.assertEqual((await changes.get()).kind, "delete")
                await services.keep("w/2", 2, ttl=60).wait_up()
            self.assertEqual(len(self.grid.map("services")), 0)
        asyncio.run(asyncio.wait_for(main(), 3 * PATIENCE))

    def test_a_callback_closes_the_client(self) -> None:
        async def main() -> None:
            grid, closed = zgrid.aio.Grid(self.url, timeout=PATIENCE), asyncio.Event()

            async def on_change(_: zgrid.Change) -> None:
                await grid.close()
                closed.set()
            grid.map("services").follow(on_change=on_change)
            grid.map("services").keep("a", b"1", ttl=60)
            await closed.wait()
        asyncio.run(asyncio.wait_for(main(), 3 * PATIENCE))
        self.assertEqual(len(self.grid.map("services")), 0)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
