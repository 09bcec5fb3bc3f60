"""check_tables: whole commits, sync, rows, owned tables and claims, in both front ends.

Usage: check_tables.py ZGRIDD. tests/system/check_client_tables.py tests what all clients share.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import pickle
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Dict, List, Tuple
from unittest import mock

from check_background import run, succeeds_in_child, until
from check_service import PATIENCE, ServerCase, wait, zgrid
from zgrid._contents import Contents
from zgrid._drafts import CommitDraft
from zgrid._outbox import COMMIT_ROWS, PIECE_ROWS, SLACK, Outbox
from zgrid.codecs import CODECS


def numbers(count: int) -> Dict[str, int]:
    return {str(number): number for number in range(count)}


def summary(changes: List[zgrid.Change]) -> List[Tuple[Any, ...]]:
    return [(one.kind, one.key, one.field, "rows" if isinstance(one.value, zgrid.Rows) else one.value) for one in changes]


class Drafts(unittest.TestCase):
    """Sequences of changes that a server sends only with the right timing."""

    def setUp(self) -> None:
        self.contents = Contents(CODECS["json"], True, 2, 100)

    def commit(self, *records: List[Any], snapshot: bool = False) -> List[Tuple[Any, ...]]:
        draft, before = CommitDraft(self.contents, snapshot), self.contents.deep_copy()
        for record in records:
            draft.add(record)
        changes = summary([change for change in draft.differences() if change])
        self.errors = [(error.key, error.field) for error in draft.new_errors()]
        self.assertEqual(self.contents.deep_copy(), before)
        self.contents.publish(draft.publish)
        return changes

    @staticmethod
    def rows(*words: Any, reset: bool = False, loading: bool = False) -> List[Any]:
        return ["rows", b"h", {"reset": reset, "owned": True, "loading": loading, "rows": list(words)}, 1, -1, ""]

    def test_a_reset_in_pieces_reports_only_differences(self) -> None:
        for snapshot in False, True:
            self.commit(self.rows(b"a", b"1", b"b", b"2", b"c", b"3", reset=True, loading=True))
            changes = self.commit(self.rows(b"a", b"9"), self.rows(b"b", b"7", reset=True),
                                  self.rows(b"a", b"1", b"d", b"4"), self.rows(b"d", None), snapshot=snapshot)
            self.assertEqual(changes, [("delete", "h", "c", None), ("put", "h", "b", 7), ("put", "h", None, "rows")])
            self.assertEqual((self.contents.value("h"), self.contents.size), ({"a": 1, "b": 7}, 5))

    def test_a_key_changes_its_type(self) -> None:
        put, delete = ["put", b"h", b"5", 1, -1, ""], ["expire", b"h", None, 1, -1, ""]
        self.commit(put)
        view = [("put", "h", None, "rows"), ("put", "h", "a", 1)]
        self.assertEqual(self.commit(self.rows(b"a", b"1")), view)
        rows = self.contents.value("h")
        self.assertEqual(self.commit(delete, self.rows(b"a", b"1")), [("delete", "h", None, None), *view])
        self.assertEqual(rows, {"a": 1})
        self.assertEqual(self.commit(self.rows(b"b", b"2"), put), [("put", "h", None, 5)])
        self.assertEqual((rows, self.commit(snapshot=True), self.contents.size), ({}, [("delete", "h", None, None)], 0))

    def test_entries_are_reported_with_their_version_and_ttl(self) -> None:
        for snapshot, value in (True, 1), (False, 2):
            draft = CommitDraft(self.contents, snapshot)
            draft.add(["put", b"k", b"%d" % value, 7, 1500, ""])
            self.assertEqual(list(filter(None, draft.differences())), [("put", "k", value, 7, 1.5)])
            self.contents.publish(draft.publish)

    def test_a_bad_row_is_left_out_and_reported_once(self) -> None:
        self.commit(self.rows(b"a", b"1", b"b", b"2"))
        self.assertEqual((self.commit(self.rows(b"a", b"{")), self.errors), ([("delete", "h", "a", None)], [("h", "a")]))
        self.assertEqual((self.commit(self.rows(b"a", b"{", b"b", b"2"), snapshot=True), self.errors), ([], []))
        self.assertEqual((self.commit(self.rows(b"a", None)), self.contents.value("h")), ([], {"b": 2}))

    def test_rows_count_only_toward_max_bytes(self) -> None:
        self.commit(self.rows(b"a", b"1", b"b", b"2", b"c", b"3"))
        self.assertRaisesRegex(zgrid.TableTooLarge, "max_bytes", self.commit, self.rows(b"d", b"1" * 100))

    def test_a_child_finishes_the_commit_that_a_fork_has_interrupted(self) -> None:
        def child() -> None:
            self.contents.forked()
            self.assertEqual(self.contents.shallow_copy(), {"a": 1, "b": 2})

        def change() -> None:
            self.contents.values["a"] = 1
            if threading.current_thread() is writer:
                halfway.set()
                release.wait(PATIENCE)
            self.contents.values["b"] = 2
        halfway, release = threading.Event(), threading.Event()
        writer = threading.Thread(target=self.contents.publish, args=(change,))
        writer.start()
        self.assertTrue(halfway.wait(PATIENCE) and succeeds_in_child(child))
        release.set()
        writer.join()

    def test_a_change_still_has_five_elements(self) -> None:
        draft = CommitDraft(self.contents, False)
        draft.add(self.rows(b"a", b"1"))
        whole, row = filter(None, draft.differences())
        self.assertEqual((len(whole), whole.field, isinstance(row, zgrid.Change)), (5, None, True))
        self.assertEqual(pickle.loads(pickle.dumps(row._replace(value=2))).field, "a")


class Outboxes(unittest.TestCase):
    def setUp(self) -> None:
        self.outbox = Outbox()
        self.outbox.acknowledge(self.outbox.take(False))

    def test_a_failed_request_joins_later_updates(self) -> None:
        first = self.outbox.update({"a": b"1", "b": b"1"}, [])
        lost = self.outbox.take(False)
        self.outbox.update({"c": b"2"}, ["a"])
        self.outbox.put_back(lost)
        batch = self.outbox.take(False)
        self.assertEqual((batch.rows, batch.loading, self.outbox.is_stored(first, True, True)),
                         ({"a": None, "b": b"1", "c": b"2"}, False, False))

    def test_an_update_passes_a_load_in_one_piece(self) -> None:
        load = self.outbox.load(dict.fromkeys(numbers(3 * PIECE_ROWS), b""))
        update = self.outbox.update({"new" + field: b"" for field in numbers(2 * PIECE_ROWS)}, [])
        batch = self.outbox.take(False)
        self.outbox.acknowledge(batch)
        self.assertEqual((len(batch.rows), batch.loading), (3 * PIECE_ROWS, True))
        self.assertEqual((self.outbox.is_stored(update, True, True), self.outbox.is_stored(load, False, True)), (True, False))

    def test_too_many_updates_are_marked_as_loading(self) -> None:
        self.outbox.update(dict.fromkeys(numbers(COMMIT_ROWS), b""), [])
        self.outbox.update({"more": b""}, [])
        self.assertEqual([self.outbox.take(False).loading for _ in range(2)], [True, False])

    def test_a_row_that_is_loaded_again_is_not_removed(self) -> None:
        self.outbox.update({}, ["a", "b"])
        self.outbox.load({"a": b"1"})
        self.assertEqual([self.outbox.take(is_full).rows for is_full in (True, False)], [{"b": None}, {"a": b"1"}])

    def test_only_whole_removals_go_ahead(self) -> None:
        swap = self.outbox.update({"new": b"1"}, ["swapped"])
        self.assertFalse(self.outbox.can_free_memory())
        removal = self.outbox.update({}, ["a", "b"])
        batch = self.outbox.take(True)
        self.outbox.acknowledge(batch)
        self.assertEqual((batch.rows, batch.loading), ({"a": None, "b": None}, False))
        self.assertEqual((self.outbox.is_stored(removal, True, False), self.outbox.is_stored(swap, True, True)), (True, False))
        self.outbox.update({}, ["c", "d"])
        self.outbox.update({"c": b"2"}, [])
        self.assertFalse(self.outbox.can_free_memory())

    def test_pending_removals_are_limited(self) -> None:
        self.outbox.update({"kept": b"1"}, numbers(SLACK + 2))
        batch = self.outbox.take(False)
        self.assertEqual((batch.reset, batch.rows), (True, {"kept": b"1"}))


class Commits(ServerCase):
    def test_callbacks_and_other_threads_see_whole_transactions(self) -> None:
        def on_commit(changes: List[zgrid.Change]) -> None:
            sizes.append(len(changes))
            states.append(set(table.values()))

        def read() -> None:
            while not done.is_set():
                for first, second in (keys[0], keys[-1]), (keys[-1], keys[0]):
                    self.assertLessEqual(table.get(first, 0), table.get(second, 0))
        config, keys, done = self.grid.map("config"), ["{db}%d" % number for number in range(200)], threading.Event()
        sizes: List[int] = []
        states: List[Any] = []
        self.addCleanup(sys.setswitchinterval, sys.getswitchinterval())
        sys.setswitchinterval(1e-5)
        with config.follow(on_change=lambda _: states.append(set(table.values())), on_commit=on_commit) as table:
            self.assertTrue(table.sync(PATIENCE))
            with ThreadPoolExecutor() as pool:
                reader = pool.submit(read)
                try:
                    for number in range(1, 21):
                        self.grid.commit(put=[(config, key, number) for key in keys])
                        self.assertTrue(table.sync(PATIENCE))
                finally:
                    done.set()
                reader.result()
        self.assertEqual((sizes, max(map(len, states))), ([len(keys)] * 20, 1))

    def test_sync_has_the_latest_write_and_ends_a_waiting_request(self) -> None:
        config = self.grid.map("config")
        with mock.patch("zgrid._tables.WAIT", 30), mock.patch("zgrid._tables.STALE_AFTER", 100), config.follow() as table:
            for number in range(50):
                config["a"] = number
                self.assertEqual((table.sync(PATIENCE), table["a"]), (True, number))
            wait("a waiting request", lambda: table._state.watch.request.record[4]["wait"], PATIENCE)
            self.assertEqual((table.sync(PATIENCE), table.error), (True, None))
            with self.paused():
                self.assertFalse(table.sync(0.05))
        self.assertRaises(zgrid.Closed, table.sync)

    def test_sync_returns_although_the_backlog_never_fits_into_one_reply(self) -> None:
        def rewrite(changes: List[zgrid.Change]) -> None:
            self.grid.commit(put=[(config, change.key, "%01000d" % change.version) for change in changes])
        config = self.grid.map("config")
        with config.follow(on_commit=rewrite) as table:
            self.assertTrue(table.sync(PATIENCE))
            for tag in "abcdefgh":
                self.grid.commit(put=[(config, "{%s}%d" % (tag, number), "x" * 1000) for number in range(500)])
            self.assertEqual((table.sync(PATIENCE), len(table)), (True, 4000))

    def test_sync_in_a_callback_raises(self) -> None:
        config = self.grid.map("config")
        with self.assertLogs("zgrid") as logs, config.follow(on_commit=lambda _: table.sync()) as table:
            config["a"] = 1
            self.assertTrue(table.sync(PATIENCE))
        self.assertIn("would wait forever", logs.output[0])


class Claims(ServerCase):
    def test_if_free_displaces_nobody(self) -> None:
        names, errors = self.grid.map("names"), []
        with names.keep("a", 1, if_free=True) as first, names.own("b", if_free=True) as table:
            self.assertTrue(first.wait_up(PATIENCE) and table.wait_up(PATIENCE))
            for key in "a", "b":
                for late in (names.keep(key, 2, if_free=True, on_error=errors.append),
                             names.own(key, if_free=True, on_error=errors.append)):
                    self.assertRaises(zgrid.NameTaken, late.wait_up, PATIENCE)
                    self.assertRaises(zgrid.Fenced, getattr, late, "fence")
                    self.assertEqual(late.state, "replaced")
                    late.close()
            self.assertEqual((first.set(3), table.update(row=1), names["a"]), (True, True, 3))
        wait("the reports", lambda: len(errors) == 4, PATIENCE)

    def test_workers_get_different_names(self) -> None:
        ranks, names, calls = self.grid.map("ranks"), list(numbers(8)), []
        with ThreadPoolExecutor(8) as pool:
            entries = list(pool.map(lambda value: ranks.claim(names, value), range(8)))
        self.assertEqual(ranks.get_many(names), {entry.key: value for value, entry in enumerate(entries)})
        self.assertRaisesRegex(zgrid.NameTaken, "all 8", ranks.claim, names, 0, on_state=calls.append, on_error=calls.append)
        entries[3].close()
        successor = ranks.claim(iter(names), 0, on_state=calls.append)
        self.assertEqual((successor.key, successor.token > entries[3].token), (entries[3].key, True))
        wait("the only callback", lambda: calls == ["up"], PATIENCE)

    def test_a_fence_ends_with_its_entry(self) -> None:
        data = self.grid.map("data")
        entry = self.grid.map("ranks").claim(["a"], 1)
        self.grid.transact(lambda tx: tx.map("data").set("x", 1), fence=entry.fence)
        entry.close()
        self.assertRaises(zgrid.Fenced, data.set, "x", 2, fence=entry.fence)
        self.assertEqual(data["x"], 1)

    def test_a_claim_that_is_given_up_takes_no_name(self) -> None:
        ranks = self.grid.map("ranks")
        with self.paused():
            self.assertRaises(zgrid.Timeout, ranks.claim, ["a"], 1, ttl=600, timeout=0.05)
        wait("the end of the claim", lambda: not self.grid._runtime.scheduler.works, PATIENCE)
        self.assertEqual(len(ranks), 0)

    def test_bad_input(self) -> None:
        ranks = self.grid.map("ranks")
        self.assertRaises(TypeError, ranks.claim, "abc", 1)
        self.assertRaises(TypeError, ranks.claim, range(3), 1)
        self.assertRaises(ValueError, ranks.claim, [], 1)
        self.assertRaises(ValueError, ranks.own, "a", ttl=0)


class OwnedTables(ServerCase):
    def test_an_owner_and_a_follower(self) -> None:
        index, commits = self.grid.map("index"), []
        with index.follow("worker/", rows=True, on_commit=lambda changes: commits.append(summary(changes))) as workers:
            with index.own("worker/7", ttl=60) as mine:
                self.assertTrue(mine.update({"a": 1, b"\xff": [2]}, c=3) and workers.sync(PATIENCE))
                rows, copy = workers["worker/7"], workers.copy()
                self.assertEqual((rows[b"\xff"], rows.owned, rows.loading, rows), ([2], True, False, mine))
                commits.clear()
                del mine["a"]
                self.assertTrue(workers.sync(PATIENCE) and mine.commit(put={"d": 4}, delete=["c", "missing"]))
                self.assertRaises(KeyError, mine.__delitem__, "a")
                self.assertRaises(zgrid.Refused, index.hash("worker/7").set, "a", 5)
                self.assertEqual((workers.sync(PATIENCE), len(rows), len(copy["worker/7"])), (True, 2, 3))
            self.assertEqual((workers.sync(PATIENCE), len(workers), len(rows)), (True, 0, 0))
        self.assertEqual(commits, [[("delete", "worker/7", "a", None)],
                                   [("delete", "worker/7", "c", None), ("put", "worker/7", "d", 4)],
                                   [("delete", "worker/7", None, None)]])
        self.assertRaises(zgrid.Closed, mine.update, a=1)

    def test_the_rest_of_a_mutable_mapping(self) -> None:
        index = self.grid.map("index")
        with index.own("w") as mine:
            mine["a"], mine["b"] = 1, 2
            self.assertEqual((mine.setdefault("c", 3), mine.popitem(), mine.pop("a")), (3, ("c", 3), 1))
            self.assertEqual((dict(mine), index.hash("w").get_all()), ({"b": 2}, {"b": 2}))
            self.assertEqual((mine.clear(), len(index.hash("w")), "w" in index), (True, 0, True))
            self.assertRaises(KeyError, mine.popitem)

    def test_a_rejected_call_changes_nothing(self) -> None:
        with self.grid.map("index", codec="bytes").own("w") as mine:
            self.assertRaisesRegex(zgrid.UpdateTooLarge, "load", mine.update, dict.fromkeys(numbers(COMMIT_ROWS + 1), b""))
            self.assertRaises(zgrid.UpdateTooLarge, mine.update, a=bytes(5 << 20), b=bytes(5 << 20))
            self.assertRaises(zgrid.UpdateTooLarge, mine.load, {"a": b"", "b": bytes(8 << 20)})
            self.assertRaises(zgrid.CodecError, mine.load, {"a": b"", "b": 5})
            self.assertRaises(TypeError, mine.update, {"a": b"", 5: b""})
            self.assertRaises(TypeError, mine.commit, delete="ab")
            self.assertEqual(len(mine), 0)
            self.assertTrue(mine.update(dict.fromkeys(numbers(COMMIT_ROWS), b"")) and mine.update(a=bytes((8 << 20) - 1)))

    def test_rows_return_after_a_restart(self) -> None:
        index, rows, states = self.grid.map("index"), numbers(5000), []
        with index.own("w", ttl=3, on_state=states.append) as mine, index.follow(rows=True, max_entries=1) as table:
            self.assertTrue(mine.wait_up(PATIENCE))
            mine.load(rows)
            self.kill()
            wait("the outage", lambda: mine.state == "down", PATIENCE)
            self.assertFalse(mine.commit(put={"new": 1}, delete=["7"]))
            self.start()
            self.assertTrue(mine.wait_up(PATIENCE))
            wait("the rows", lambda: table.sync(PATIENCE) and table.get("w") == mine and not table["w"].loading, PATIENCE)
            self.assertEqual((len(mine), mine["new"], states[:2]), (5000, 1, ["up", "down"]))

    def test_concurrent_updates_stay_whole(self) -> None:
        def write(name: str) -> None:
            for number in range(30):
                self.assertTrue(mine.update({name + "a": number, name + "b": -number}))
        index, totals = self.grid.map("index"), set()
        with index.own("w", ttl=60) as mine:
            table = index.follow(rows=True, on_commit=lambda _: totals.update(sum(rows.values()) for rows in table.values()))
            with ThreadPoolExecutor(4) as pool:
                list(pool.map(write, "wxyz"))
            self.assertEqual((table.sync(PATIENCE), table["w"], totals), (True, mine, {0}))

    def test_a_dismissed_owner_cannot_write(self) -> None:
        index = self.grid.map("index")
        with index.own("w", on_error=id) as mine:
            mine["a"] = 1
            del index["w"]
            self.assertRaises(zgrid.Replaced, mine.update, b=2)
            self.assertEqual((mine.state, len(index)), ("replaced", 0))

    def test_rows_resume_their_table_in_a_forked_child(self) -> None:
        def child() -> None:
            self.assertRaises(zgrid.Closed, mine.update, a=2)
            index.hash("settings").set("a", 2)
            with mock.patch("zgrid._tables.RESUME_TIME", PATIENCE):
                self.assertEqual(settings["a"], 2)
        index = self.grid.map("index")
        index.hash("settings").set("a", 1)
        with index.own("w") as mine, index.follow(rows=True) as table:
            table.sync(PATIENCE)
            settings = table["settings"]
            self.assertTrue(succeeds_in_child(child) and not settings.owned)


class SmallValues(ServerCase):
    settings = "--set", "limits.value_max=4096"

    def test_requests_shrink_and_only_the_large_row_is_dropped(self) -> None:
        index, errors = self.grid.map("index"), []
        with index.own("w", ttl=60, on_error=errors.append) as mine:
            self.assertTrue(mine.load(numbers(3000)))
            for field in "large", "long" * 2000:
                self.assertRaisesRegex(zgrid.Refused, "dropped", mine.update, {field: "x" * 5000, "small": 1})
                self.assertTrue(mine.wait_up(PATIENCE))
                self.assertEqual((len(mine), len(index.hash("w")), mine.error.status), (3001, 3001, zgrid.errors.TOOBIG))
            self.assertEqual((mine.update(small=2), mine.error), (True, None))
        wait("the report", lambda: errors, PATIENCE)


class SmallMemory(ServerCase):
    settings = "--set", "memory.limit=32MiB"

    def test_removals_make_room_for_pending_rows(self) -> None:
        index = self.grid.map("index", codec="bytes")
        with index.own("w", ttl=60, on_error=id) as mine:
            last = next(field for field in numbers(1000) if not mine.update({field: bytes(1 << 18)}))
            self.assertEqual((mine.state, type(mine.error)), ("up", zgrid.Full))
            mine.commit(delete=[field for field in mine if field != last])
            self.assertTrue(mine.wait_up(PATIENCE))
            self.assertEqual((list(index.hash("w").keys()), mine.error), ([last], None))


class Asyncio(ServerCase):
    def test_an_owner_a_follower_and_a_claim(self) -> None:
        async def main() -> None:
            commits: "asyncio.Queue[List[zgrid.Change]]" = asyncio.Queue()
            async with zgrid.aio.Grid(self.url, codec="json", timeout=PATIENCE) as grid:
                index = grid.map("index")
                async with index.own("worker/7", ttl=60) as mine:
                    self.assertTrue(await mine.update(a=1, b=2))
                    async with index.follow("worker/", rows=True, on_commit=commits.put) as workers:
                        self.assertEqual(len(await commits.get()), 3)
                        del mine["a"]
                        mine["c"] = 3
                        self.assertTrue(await mine.wait_up() and await workers.sync())
                        self.assertEqual((workers["worker/7"], len(await commits.get())), ({"b": 2, "c": 3}, 2))
                        self.assertTrue(await mine.clear() and await workers.sync() and not workers["worker/7"])
                    async with await index.claim(["worker/7", "worker/8"], 1) as me:
                        await index.set("x", me.key, fence=me.fence)
            self.assertEqual(dict(self.grid.map("index")), {"x": "worker/8"})
        run(main())

    def test_other_tasks_run_during_a_load_and_its_callbacks(self) -> None:
        async def main() -> None:
            def rows() -> Any:
                for row in numbers(3000).items():
                    encoded_at.add(ticks[0])
                    yield row

            async def tick() -> None:
                while True:
                    await asyncio.sleep(0)
                    ticks[0] += 1
            ticks, encoded_at, called_at, ticker = [0], set(), set(), asyncio.create_task(tick())
            async with zgrid.aio.Grid(self.url, codec="json", timeout=PATIENCE) as grid, grid.map("index").own("w") as mine:
                self.assertTrue(await mine.load(rows()))
                table = grid.map("index").follow(rows=True, on_change=lambda _: called_at.add(ticks[0]))
                await until(lambda: not table.stale)
            ticker.cancel()
            self.assertGreater(min(len(encoded_at), len(called_at)), 1)
        with mock.patch("zgrid._bulk.TURN", 0.0001):
            run(main())


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
