"""registrant: the Python client's part in tests/system/registrants.py, which describes its commands.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import sys
import threading
from typing import Any, Callable, Dict, List, Set, Tuple

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import zgrid  # noqa: E402


def status_of(error):
    return (error.status or 0) if error else 0


def outcome(call: Callable[[], bool]) -> Tuple[int]:
    try:
        return (0 if call() else zgrid.errors.TIMEOUT,)
    except zgrid.Error as error:
        return (status_of(error),)


def throw(_: object) -> None:
    raise SystemExit("from a callback")


class Commands:
    """Each public method is a command."""

    def __init__(self, grid: zgrid.Grid) -> None:
        self.grid, self.table_key, self.leader = grid, "", None
        self.work: Dict[str, Any] = {}
        self.commits = self.changes = 0
        self.totals: Set[int] = set()

    def start(self, kind: str, name: str, key: str, milliseconds: str, callbacks: str) -> Tuple[int]:
        data, seconds = self.grid.map(name), int(milliseconds) / 1000
        on_event = throw if callbacks == "throw" else None
        on_error = (lambda error: sys.stderr.write("%s: %s\n" % (key, error))) if callbacks == "print" else on_event
        if kind == "entry":
            self.work[kind] = data.keep(key, "here", seconds, on_state=on_event, on_error=on_error)
        elif kind == "table":
            self.work[kind], self.table_key = data.follow(key, on_event, on_error=on_error), key
        elif kind == "observer":
            self.work[kind] = self.grid.observe(key, map=name)
            threading.Thread(target=self._observe, daemon=True).start()
        elif kind == "lock":
            self.work[kind] = data.lock(key, lease=seconds, renew=True)
            self.work[kind].acquire()
        else:
            self.work[kind] = data.queue(key, lease=seconds, renew=True).take()
        return (0,)

    def _observe(self) -> None:
        with contextlib.suppress(zgrid.Closed):
            for leader in self.work["observer"]:
                self.leader = leader and leader.identity

    def wait(self, kind: str, milliseconds: str) -> Tuple[int]:
        wait = self.work[kind].wait_synced if kind == "table" else self.work[kind].wait_up
        return outcome(lambda: wait(int(milliseconds) / 1000))

    def show(self, kind: str) -> Tuple[object, ...]:
        work, value = self.work[kind], None
        if kind in ("entry", "owned"):
            is_up = work.state == "up"
        elif kind == "table":
            is_up, value = not work.stale, work.get(self.table_key)
        elif kind == "observer":
            is_up, value = self.leader and not work.error, self.leader
        else:
            is_up = not work.lost.is_set()
        error = work.error
        return "up" if is_up else "down", status_of(error), value or "-", error or ""

    def upload(self, name: str, key: str, count: str, size: str) -> Tuple[int]:
        def write() -> None:
            with contextlib.suppress(zgrid.Error):
                self.grid.map(name).set_many({key + str(number): "x" * int(size) for number in range(int(count))})
        threading.Thread(target=write, daemon=True).start()
        return (0,)

    def own(self, name: str, key: str, milliseconds: str, if_free: str) -> Tuple[int]:
        self.work["owned"] = self.grid.map(name).own(key, int(milliseconds) / 1000, if_free=if_free == "1")
        return (0,)

    def update(self, *words: str) -> Tuple[int]:
        put = dict(word.split("=", 1) for word in words if word[0] != "-")
        return outcome(lambda: self.work["owned"].commit(put=put, delete=[word[1:] for word in words if word[0] == "-"]))

    def load(self, count: str, size: str) -> Tuple[int]:
        return outcome(lambda: self.work["owned"].load(("row%d" % number, "x" * int(size)) for number in range(int(count))))

    def disown(self) -> Tuple[int]:
        return self._close("owned")

    def _close(self, kind: str) -> Tuple[int]:
        if kind in self.work:
            self.work.pop(kind).close()
        return (0,)

    def follow(self, name: str, prefix: str) -> Tuple[int]:
        def on_commit(changes: List[zgrid.Change]) -> None:
            is_known.wait()
            if balances := [int(value) for key, value in table.items() if "account" in key]:
                self.totals.add(sum(balances))
            self.commits, self.changes = self.commits + 1, self.changes + len(changes)
        self._close("followed")
        self.commits, self.changes, self.totals, is_known = 0, 0, set(), threading.Event()
        table = self.work["followed"] = self.grid.map(name).follow(prefix, rows=True, on_commit=on_commit)
        is_known.set()
        return (0,)

    def sync(self, milliseconds: str) -> Tuple[int]:
        return outcome(lambda: self.work["followed"].sync(int(milliseconds) / 1000))

    def value(self, key: str) -> Tuple[str]:
        value = self.work["followed"].get(key)
        return (value if isinstance(value, str) else "-",)

    def rows(self, key: str) -> Tuple[object, ...]:
        rows = self.work["followed"].copy().get(key)
        return (len(rows), int(rows.loading)) if isinstance(rows, zgrid.Rows) else ("-",)

    def row(self, key: str, field: str) -> Tuple[str]:
        rows = self.work["followed"].get(key)
        return (rows.get(field, "-") if isinstance(rows, zgrid.Rows) else "-",)

    def counts(self) -> Tuple[int, ...]:
        return (self.commits, self.changes, *sorted(self.totals))

    def claim(self, name: str, milliseconds: str, *names: str) -> Tuple[object, ...]:
        self._close("claim")
        try:
            entry = self.work["claim"] = self.grid.map(name).claim(names, "here", int(milliseconds) / 1000)
        except zgrid.Error as error:
            return status_of(error), "-", 0
        return 0, entry.key, entry.token

    def fenced(self, name: str, key: str, value: str) -> Tuple[int]:
        return outcome(lambda: self.grid.commit(put=[(name, key, value)], fence=self.work["claim"].fence))


with zgrid.Grid(sys.argv[1], codec="text") as grid, contextlib.ExitStack() as handles:
    commands = Commands(grid)
    for line in sys.stdin:
        command, *words = line.split()
        if command in vars(Commands):
            print(*getattr(commands, command)(*words), flush=True)
            continue
        if command == "open":
            handles.close()
            changes = []
            kept = handles.enter_context(grid.map(words[0]).keep(words[1], "here", ttl=3, on_error=lambda error: None))
            table = handles.enter_context(grid.map(words[0]).follow("config/", changes.append, on_error=lambda error: None,
                                                                    max_entries=100))
        print("up" if kept.state == "up" else "down", status_of(kept.error), "stale" if table.stale else "synced",
              status_of(table.error), len(changes), *("%s=%s" % entry for entry in table.items()), flush=True)
