#!/usr/bin/python3 -B
"""check_client_tables: owned tables, whole commits, sync and claims in all clients, on three members with persistence,
authentication and three routers each. Every client owns rows and follows those of all the others.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import random
import sys
import tempfile
import threading
import time
from typing import Dict, Iterator, List, Tuple

from client_builds import CLIENTS
from cluster import PATIENCE, Failed, check, main, say, wait, zgp
from registrants import Registrants, commands
from secured import SecuredSite

sys.path.insert(0, os.path.join(CLIENTS, "python"))
import zgrid  # noqa: E402

WAIT_MS = 30_000 * PATIENCE
TTL_MS = 15_000 * PATIENCE       # It outlasts a failover on a busy machine.
SHORT_TTL_MS = 5000 * PATIENCE   # For owners that are killed
LOADED = 2500                    # Rows, which take three pieces
ACCOUNTS, BALANCE = ["bank/account%d" % number for number in range(12)], 100


class Clients(Registrants):
    """Each command goes to all programs, with the client's name in place of NAME."""

    def run(self, line: str) -> Dict[str, List[str]]:
        self.send(line)
        answers = self.answers()
        check(all(answers.values()), "a registrant has ended during `%s`: %s" % (line, answers))
        return answers

    def deviations(self, line: str, wanted: object) -> Dict[str, List[str]]:
        return {name: words for name, words in self.run(line).items() if " ".join(words) != str(wanted).replace("NAME", name)}

    def demand(self, line: str, wanted: object = 0) -> None:
        others = self.deviations(line, wanted)
        check(not others, "`%s` should be answered with `%s`, but got %s" % (line, wanted, others))

    def wait_for(self, line: str, wanted: object) -> None:
        with contextlib.suppress(Failed):
            wait(line, lambda: not self.deviations(line, wanted), 30)
        self.demand(line, wanted)

    def sync(self) -> None:
        self.demand("sync %d" % WAIT_MS)

    def follow(self, map_name: str, prefix: str) -> None:
        self.demand("follow %s %s" % (map_name, prefix))
        self.sync()

    def own(self, key: str, ttl: int, if_free: bool = False, status: int = 0) -> None:
        self.demand("own index %s %d %d" % (key, ttl, if_free))
        self.demand("wait owned %d" % WAIT_MS, status)

    def counts(self) -> Dict[str, Tuple[int, int]]:
        """The numbers of commits and changes that each client's on_commit has seen."""
        return {name: (int(words[0]), int(words[1])) for name, words in self.run("counts").items()}

    def expect_changes(self, before: Dict[str, Tuple[int, int]], changes: int, most_commits: int) -> Dict[str, Tuple[int, int]]:
        """Callbacks may run after sync has returned, so this waits for them. Returns the new counts."""
        with contextlib.suppress(Failed):
            wait("callbacks", lambda: all(now[1] >= before[name][1] + changes for name, now in self.counts().items()), 30)
        counts = self.counts()
        added = {name: (now[0] - before[name][0], now[1] - before[name][1]) for name, now in counts.items()}
        check(all(commits <= most_commits and seen == changes for commits, seen in added.values()),
              "wanted %d changes in at most %d commits, but the commits and changes are %s" % (changes, most_commits, added))
        return counts


def check_killed_owners(clients: Clients, owners: Clients) -> None:
    count = len(owners.programs)
    owners.own("killed/NAME", SHORT_TTL_MS)
    owners.demand("load %d 10" % LOADED)
    clients.follow("index", "killed/")
    for name in owners.programs:
        clients.demand("rows killed/" + name, "%d 0" % LOADED)
    counts = clients.expect_changes(dict.fromkeys(clients.programs, (0, 0)), count * (1 + LOADED), 1)
    say("a late follower gets all rows in one commit")
    for program in owners.programs.values():
        program.kill()
    for name in owners.programs:
        clients.wait_for("rows killed/" + name, "-")
    clients.expect_changes(counts, count, count)
    say("a killed owner's rows vanish as one change")


def expect_all_rows(clients: Clients) -> None:
    clients.sync()
    for name in clients.programs:
        clients.demand("rows workers/" + name, "%d 0" % (LOADED + 2))
        for field, value in ("client", name), ("port", 2), ("spare", "-"), ("row%d" % (LOADED - 1), "x" * 10):
            clients.demand("row workers/%s %s" % (name, field), value)


def check_rows(clients: Clients, index: zgrid.Map) -> None:
    count = len(clients.programs)
    clients.follow("index", "workers/")
    counts = clients.counts()
    clients.own("workers/NAME", TTL_MS)
    clients.sync()
    for name in clients.programs:
        clients.demand("rows workers/" + name, "0 0")
    counts = clients.expect_changes(counts, count, count)
    clients.demand("update client=NAME port=1 spare=1")
    counts = clients.expect_changes(counts, 3 * count, count)
    clients.demand("update client=NAME port=2 -spare")
    counts = clients.expect_changes(counts, 2 * count, 2 * count)
    say("an update is one commit, and only its differences are reported")

    index.hash("workers/settings").set_many({"a": "1", "b": "2"})
    clients.sync()
    clients.demand("rows workers/settings", "2 0")
    clients.expect_changes(counts, 3, 1)
    index["workers/settings"] = "plain"
    clients.sync()
    clients.demand("rows workers/settings", "-")
    clients.demand("value workers/settings", "plain")
    say("ordinary hashes are followed too")

    clients.demand("load %d 10" % LOADED)
    expect_all_rows(clients)
    say("all clients see each other's rows")


class Bank(threading.Thread):
    """Moves money between accounts in different partitions, until it is stopped."""

    def __init__(self, grid: zgrid.Grid) -> None:
        super().__init__(daemon=True)
        self.grid, self.transfers, self.stopped = grid, 0, threading.Event()

    def run(self) -> None:
        def transfer(tx: zgrid.Transaction) -> None:
            for account, amount in zip(random.sample(ACCOUNTS, 3), (-3, 1, 2)):
                tx.map("bank").add(account, amount)
        while not self.stopped.wait(0.002):
            with contextlib.suppress(zgrid.Maybe, zgrid.Timeout, zgrid.Unavailable, zgrid.Conflict):
                self.grid.transact(transfer)
                self.transfers += 1

    def wait_for_transfers(self, count: int) -> None:
        goal = self.transfers + count
        wait("%d transfers" % count, lambda: self.transfers >= goal, 60)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        self.start()
        try:
            yield
        finally:
            self.stopped.set()
            self.join()


def check_bank(site: SecuredSite, clients: Clients, grid: zgrid.Grid) -> None:
    def check_sync() -> None:
        for _ in range(10):
            mark = accounts.add("bank/mark")
            clients.sync()
            clients.demand("value bank/mark", mark)

    accounts, bank = grid.map("bank"), Bank(grid)
    grid.commit(put=[(accounts, account, str(BALANCE)) for account in ACCOUNTS])
    with bank.running():
        bank.wait_for_transfers(10)
        clients.follow("bank", "bank/")
        before = clients.counts()
        bank.wait_for_transfers(100)
        check_sync()
        say("sync returns under constant writes, and has the latest one")
        site.serving()[0].kill()
        bank.wait_for_transfers(100)
        check_sync()
        site.begin_all()
        site.wait_safe(len(site.names))
        check_sync()
    clients.sync()
    for account, balance in accounts.get_many(ACCOUNTS).items():
        clients.demand("value " + account, balance)
    for name, (commits, _, *totals) in clients.run("counts").items():
        check(totals == [str(BALANCE * len(ACCOUNTS))], "the %s client has seen the totals %s" % (name, totals))
        check(int(commits) >= before[name][0] + 10, "the %s client has seen only %s commits" % (name, commits))
    say("the total was the same through %d transfers and a member's kill and return" % bank.transfers)


def check_flush(clients: Clients, index: zgrid.Map, admin: zgp.Peer) -> None:
    clients.follow("index", "workers/")
    expect_all_rows(clients)
    say("the owned tables have survived the kill")
    check(admin.ask("DESTROY", "index").status == zgp.OK, "the map cannot be flushed")
    wait("the owners have reloaded their tables",
         lambda: all(len(index.hash("workers/" + name)) == LOADED + 2 for name in clients.programs), 30)
    clients.demand("wait owned %d" % WAIT_MS)
    expect_all_rows(clients)
    clients.demand("value workers/settings", "-")
    say("owners put their rows back after a flush")


def check_dismissal(clients: Clients, index: zgrid.Map) -> None:
    for name in clients.programs:
        index["workers/" + name] = "dismissed"
    clients.demand("update port=3", zgp.REPLACED)
    shown = clients.run("show owned")
    check(all(words[:2] == ["down", str(zgp.REPLACED)] for words in shown.values()), "dismissed owners show %s" % shown)
    clients.demand("disown")
    clients.own("workers/NAME", TTL_MS, if_free=True, status=zgp.EXISTS)
    clients.demand("disown")
    clients.sync()
    clients.demand("rows workers/NAME", "-")
    clients.demand("value workers/NAME", "dismissed")
    say("a dismissed owner cannot write, and if_free displaces nobody")

    index.delete_many(["workers/" + name for name in clients.programs])
    clients.own("workers/NAME", TTL_MS, if_free=True)
    clients.demand("update port=4")
    clients.sync()
    clients.demand("rows workers/NAME", "1 0")
    clients.demand("disown")
    clients.wait_for("rows workers/NAME", "-")
    check(not list(index), "closed tables have left %s" % list(index))
    say("closing a table removes it")


def check_claims(clients: Clients, ranks: zgrid.Map) -> None:
    def claim() -> Dict[str, int]:
        answers = clients.run("claim ranks %d taken %s spare" % (TTL_MS, " ".join(names)))
        check(sorted(words[:2] for words in answers.values()) == [["0", name] for name in names], "the claims are %s" % answers)
        return {name: int(token) for _, name, token in answers.values()}

    def expect_results(value: str) -> None:
        results = ranks.get_many(["result/" + name for name in clients.programs])
        check(list(results.values()) == [value] * len(names), "the fenced writes have left %s" % results)

    names = ["rank%d" % number for number in range(len(clients.programs))]
    ranks["taken"] = "other"
    first = claim()
    clients.demand("fenced ranks result/NAME first")
    ranks.delete_many(names)
    clients.demand("fenced ranks result/NAME late", zgp.FENCED)
    expect_results("first")
    second = claim()
    check(all(second[name] > first[name] for name in names), "the tokens %s are followed by %s" % (first, second))
    clients.demand("fenced ranks result/NAME second")
    expect_results("second")
    clients.demand("claim ranks %d taken" % TTL_MS, "%d - 0" % zgp.EXISTS)
    wait("closed claims are removed", lambda: ranks.get_many(["taken", *names]) == {"taken": "other"}, 30)
    say("each client claims another name, which fences its transactions")


def check_full_map(site: SecuredSite, clients: Clients, grid: zgrid.Grid) -> None:
    def expect(**rows: str) -> None:
        """A new follower and a running one must both show exactly these rows, and no load."""
        clients.sync()
        for name in clients.programs:
            check(grid.map("full").hash("{full}" + name).get_all() == rows, "the %s client has not stored %s" % (name, rows))
            clients.demand("rows {full}" + name, "%d 0" % len(rows))

    def is_full() -> bool:
        with contextlib.suppress(zgrid.Full):
            grid.map("full")["{full}probe"] = large
            del grid.map("full")["{full}probe"]
            return False
        return True

    def send(update: str) -> None:
        """The clients differ in how they report rows that are pending."""
        statuses = {int(words[0]) for words in clients.run("update " + update).values()}
        check(statuses <= {zgp.OK, zgp.TIMEOUT, zgp.NOMEM}, "an update of a full map has failed with %s" % statuses)

    large = "x" * 900
    clients.demand("own full {full}NAME %d 0" % TTL_MS)
    #  These programs have just started, and a cold JVM can take longer to connect than their short timeout allows.
    clients.demand("wait owned %d" % WAIT_MS)
    clients.demand("update swapped=1 removed=1 kept=1")
    clients.follow("full", "{full}")
    site.admin("map", "full", "max_bytes", "1")
    wait("the limit applies", is_full, 30)
    send("new=%s -swapped" % large)
    expect(swapped="1", removed="1", kept="1")
    send("-removed")
    clients.wait_for("rows {full}NAME", "2 0")
    expect(swapped="1", kept="1")
    site.admin("map", "full", "max_bytes", "0")
    clients.wait_for("wait owned 1000", 0)
    expect(new=large, kept="1")
    clients.demand("disown")
    say("on a full map an update waits as a whole, and a removal passes it")


def check_blocked_write(site: SecuredSite, clients: Clients) -> None:
    """Below min_sync, a write is retried for as long as it takes. That must not disturb renewals or tables."""
    site.admin("map", "blocked", "min_sync", "2")
    clients.demand("own blocked {tag}NAME %d 0" % SHORT_TTL_MS)
    clients.demand("wait owned %d" % WAIT_MS)
    clients.demand("start table blocked quiet/ 0 none")
    victim = site.primary(b"{tag}")
    victim.kill()
    wait("the failover", lambda: all(row[2] != victim.name for row in site.newest()["table"]), 60)
    for kind in "owned", "table":
        clients.wait_for("wait %s 1000" % kind, 0)
    clients.demand("update row=1", zgp.TIMEOUT)
    end = time.monotonic() + 12

    def has_stayed_up() -> bool:
        for kind in "owned", "table":
            down = {name: words for name, words in clients.run("show " + kind).items() if words[0] != "up"}
            check(not down, "`show %s` answers %s while a write is blocked" % (kind, down))
        return time.monotonic() >= end
    wait("two TTLs with a blocked write", has_stayed_up, 60)
    site.begin_all()
    clients.demand("wait owned %d" % WAIT_MS)
    say("owners and tables stay up while a write is blocked")


def scenario() -> str:
    with contextlib.ExitStack() as stack:
        installed = dict(commands(stack.enter_context(tempfile.TemporaryDirectory())))
        site = stack.enter_context(SecuredSite(profile="lan"))
        site.serve()
        clients, owners = Clients(), Clients()
        for group in clients, owners:
            group.start(stack, installed, site.url(options="&timeout=%d" % (15 * PATIENCE)))
        grid = stack.enter_context(zgrid.connect(site.url(), codec="text", timeout=20 * PATIENCE))
        check_killed_owners(clients, owners)
        check_rows(clients, grid.map("index"))
        check_bank(site, clients, grid)
        with zgp.Peer(site.context, site.living[0].endpoint, 20 * PATIENCE) as admin:
            check_flush(clients, grid.map("index"), admin)
        check_dismissal(clients, grid.map("index"))
        check_claims(clients, grid.map("ranks"))
        impatient = Clients()
        impatient.start(stack, installed, site.url(options="&timeout=%d" % (3 * PATIENCE)))
        check_full_map(site, impatient, grid)
        check_blocked_write(site, impatient)
    return ", ".join(installed)


if __name__ == "__main__":
    main("owned tables, whole commits and claims", scenario, 360)
