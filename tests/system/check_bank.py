#!/usr/bin/python3 -B
"""check_bank: the five native clients and a Redis client move money between the same ten accounts, while members are
killed, join and drain. Every read and every restored backup has the right total, and every transfer happens once.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import importlib.util
import os
import random
import subprocess
import sys
import threading

from check_cluster_keys import tool
from client_builds import build_go, build_java
from cluster import BUILD, PATIENCE, SOURCE, Cluster, check, main, rounds, say, wait, zgp
from secured import SecuredSite
from toolchains import NODE

sys.path.insert(0, os.path.join(os.path.abspath(SOURCE), "tests", "redis"))
from wire import Closed, Error, Wire  # noqa: E402

CLIENTS = os.path.join(os.path.abspath(SOURCE), "clients")
ACCOUNTS = ["a%d" % number for number in range(10)]
BALANCE = 1000
TOTAL = BALANCE * len(ACCOUNTS)


def native_commands(folder):
    """The bank program of each client whose language is installed."""
    yield "c", [os.path.join(BUILD, "tests", "system", "bank")]
    if importlib.util.find_spec("msgpack"):
        yield "python", [sys.executable, "-B", os.path.join(CLIENTS, "python", "tests", "bank.py")]
    if NODE.installed:
        yield "node", ["node", os.path.join(CLIENTS, "node", "test", "bank.js")]
    if java := build_java():
        yield "java", [*java, "zgrid.Bank"]
    if go := build_go(folder):
        yield "go", [*go, "-test.run", "^TestBank$"]


class Teller:
    """Counts the outcomes of one client's transfers, and the totals that it has read."""

    def __init__(self, name):
        self.name, self.outcomes, self.totals = name, collections.Counter(), collections.Counter()
        self.thread = threading.Thread(target=self.run, daemon=True)
        self.thread.start()

    def progress(self):
        return min(self.outcomes["ok"] // 5, sum(self.totals.copy().values()))


class NativeTeller(Teller):
    def __init__(self, name, command):
        self.process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        super().__init__(name)

    def run(self):
        for line in self.process.stdout:
            if line.startswith("total "):
                self.totals[int(line.split()[1])] += 1
            else:
                self.outcomes[line.strip()] += 1

    def finish(self):
        self.process.stdin.close()
        check(self.process.wait(60 * PATIENCE) == 0, "the %s client failed" % self.name)
        self.thread.join()

    def end(self):
        self.process.kill()
        self.process.wait()


class RedisTeller(Teller):
    """Its counter is in the map of the accounts, because a Redis transaction uses one database."""

    def __init__(self, site):
        with open(site.app_key, encoding="ascii") as file:
            self.secret = dict(line.split() for line in file)["secret"]
        self.site, self.over = site, threading.Event()
        super().__init__("redis")

    def run(self):
        while not self.over.wait(0.05):
            node = random.choice(list(self.site.nodes.values()))
            with contextlib.suppress(OSError, Closed), Wire((node.host, node.client_port), 30 * PATIENCE) as wire:
                wire.value("AUTH", "app", self.secret)
                while not self.over.wait(0.01) and self.transfer(wire):
                    self.read_total(wire)

    def read_total(self, wire):
        """MGET alone does not read keys of different partitions at one moment."""
        reply = [wire.value(*command) for command in (["MULTI"], ["MGET", *ACCOUNTS], ["EXEC"])][-1]
        if isinstance(reply, list) and isinstance(reply[0], list):
            self.totals[sum(map(int, reply[0]))] += 1

    def transfer(self, wire):
        (source, target), amount = random.sample(ACCOUNTS, 2), random.randint(1, 9)
        queued = [wire.value(*command) for command in
                  (["MULTI"], ["DECRBY", source, amount], ["INCRBY", target, amount], ["INCR", self.name])]
        if any(isinstance(reply, Error) for reply in queued):
            return False
        self.outcomes["maybe"] += 1
        reply = wire.value("EXEC")
        if isinstance(reply, list):
            self.outcomes.update(maybe=-1, ok=1)
        return isinstance(reply, list)

    def finish(self):
        self.end()
        self.thread.join()

    def end(self):
        self.over.set()


def total_of(peer):
    replies = {name: peer.ask("GET", "accounts", name) for name in ACCOUNTS}
    for name, reply in replies.items():
        check(reply.value is not None, "GET %s has status %d, %s" % (name, reply.status, reply.meta))
    return sum(int(reply.value) for reply in replies.values())


def check_backup(path):
    with Cluster(copies=1, partitions=7) as target:
        target.up(1)
        tool("--server", target.endpoints, "restore", path)
        with zgp.Peer(target.context, target.living[0].endpoint, 20) as peer:
            total = total_of(peer)
    check(total == TOTAL, "the backup %s has a total of %d" % (os.path.basename(path), total))


def check_teller(teller, peer):
    say("%s: %s, %d totals" % (teller.name, dict(teller.outcomes), sum(teller.totals.values())))
    check(set(teller.totals) == {TOTAL}, "%s has read the totals %s" % (teller.name, dict(teller.totals)))
    applied = int(peer.ask("GET", "accounts" if teller.name == "redis" else "transfers", teller.name).value)
    least = teller.outcomes["ok"]
    check(least <= applied <= least + teller.outcomes["maybe"], "%d transfers of %s were applied" % (applied, teller.name))


def faults(site):
    """Yields when a fault has just begun, and lets the cluster recover when it is resumed."""
    for _ in range(rounds(1)):
        victim = site.nodes[random.choice(site.names)]
        victim.kill()
        yield "kill -9 " + victim.name
        site.begin(victim.name).ready()
        yield victim.name + " returns"
        site.wait_safe(3)
    site.add("n4")
    site.begin("n4").ready()
    yield "n4 joins"
    site.wait_safe(4)
    drain = threading.Thread(target=site.tool, args=("drain", "n1"))
    drain.start()
    yield "n1 drains"
    drain.join()
    site.wait_safe(3, among=[site.nodes[name] for name in ("n2", "n3", "n4")])


def scenario():
    with SecuredSite(sets={"gateway.map": "accounts"}, profile="lan") as site:
        os.mkdir(site.path("programs"))
        commands = list(native_commands(site.path("programs")))
        site.serve()
        for name in ACCOUNTS:
            site.tool("--map", "accounts", "put", name, str(BALANCE))
        tellers = [NativeTeller(name, [*command, site.url(), name]) for name, command in commands] + [RedisTeller(site)]
        site.loads += tellers

        def progress():
            for teller, before in [(teller, teller.progress()) for teller in tellers]:
                wait("transfers of " + teller.name, lambda teller=teller, before=before: teller.progress() > before + 1, 60)

        backups = []
        progress()
        for fault in faults(site):
            say(fault)
            backups.append(site.path("backup-%d" % len(backups)))
            site.tool("backup", backups[-1])
            progress()
        for teller in tellers:
            teller.finish()
        with zgp.Peer(site.context, site.nodes["n2"].endpoint, 20) as peer:
            check(total_of(peer) == TOTAL, "the total is wrong at the end")
            for teller in tellers:
                check_teller(teller, peer)
        for path in backups:
            check_backup(path)
        return "%d clients and %d backups have the right total" % (len(tellers), len(backups))


main("bank transfers", scenario, 240)
