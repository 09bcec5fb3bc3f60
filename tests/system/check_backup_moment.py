#!/usr/bin/python3 -B
"""check_backup_moment: backups that are made during bank transfers restore to one moment, with the right total. That
holds while members are killed, join and drain, and on standalone nodes with several storage actors.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import random
import subprocess
import sys
import tempfile
import threading
import types

from cluster import BUILD, SOURCE, Cluster, check, main, rounds, say, wait, zgp
from storage import Disk, Site

sys.path.insert(0, os.path.join(SOURCE, "tests", "redis"))
from wire import Closed, Wire, request  # noqa: E402

ACCOUNTS = ["account%d" % number for number in range(20)]
STEPS = ["step%d" % number for number in range(12)]


class Writers:
    """Transfers money with MULTI and TRANSACT. Another client advances each of STEPS in turn, without transactions."""

    def __init__(self, cluster):
        nodes = cluster.living
        self.addresses = [(node.host, node.client_port) for node in nodes]
        self.stopped, self.transfers, self.steps = False, 0, 0
        self.threads = [threading.Thread(target=self.run, args=(work,)) for work in (self.transfer,) * 3 + (self.step,)]
        self.threads.append(threading.Thread(target=self.transact, args=(cluster.context, nodes[0].endpoint)))
        self.native = 0

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopped = True
        for thread in self.threads:
            thread.join()

    def run(self, work):
        while not self.stopped:
            with contextlib.suppress(OSError, Closed), Wire(random.choice(self.addresses), 30) as link:
                while not self.stopped:
                    work(link)

    def transfer(self, link):
        payer, payee = random.sample(ACCOUNTS, 2)
        amount = random.randint(1, 1000)
        commands = ("MULTI",), ("DECRBY", payer, amount), ("INCRBY", payee, amount), ("EXEC",)
        link.send(b"".join(request(*words) for words in commands))
        done = [link.reply() for _ in commands][-1][0] == b"*"
        self.transfers += done

    def transact(self, context, endpoint):
        with zgp.Peer(context, endpoint, 60) as peer:
            while not self.stopped:
                keys = [key.encode() for key in random.sample(ACCOUNTS, 2)]
                found = peer.batch([("GET", "default", key, None, {"watch": True}) for key in keys])
                if any(reply.status not in (zgp.OK, zgp.NOTFOUND) for reply in found):
                    continue
                conditions = [["default", key, reply.version] for key, reply in zip(keys, found)]
                writes = [[1, "PUT", "default", key, b"%d" % (int(reply.value or 0) + amount)]
                          for key, reply, amount in zip(keys, found, (-7, 7))]
                self.native += peer.ask("TRANSACT", None, None, [conditions, writes]).status == zgp.OK

    def step(self, link):
        """The counter is the value's length, so that a write can be repeated or arrive late without harm."""
        key, before = STEPS[self.steps % len(STEPS)], self.steps // len(STEPS)
        if link.value("SETRANGE", key, before, "x") == before + 1:
            self.steps += 1

    def progress(self):
        before = self.transfers, self.native, self.steps
        wait("the writers make progress",
             lambda: all(now > then for now, then in zip((self.transfers, self.native, self.steps), before)), 60)


def zgrid(cluster, *words):
    return subprocess.Popen([os.path.join(BUILD, "zgrid"), "--server", cluster.endpoints, "--json", *words],
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def result(process):
    out, err = process.communicate(timeout=200)
    check(process.returncode == 0, "%s ends with %d: %s%s" % (process.args[4:], process.returncode, out, err))
    return json.loads(out) if out else None


def back_up(cluster, writers, directory, fault=None):
    """Returns what is needed to check the backup. The fault strikes after the first partition has been read."""
    writers.progress()
    steps = writers.steps
    process = zgrid(cluster, "backup", directory, *([] if fault else ["--fast"]))
    if fault:
        wait("the backup is under way", lambda: process.poll() is not None or any(
            os.path.exists(os.path.join(directory + ".unfinished", name)) for name in ("part-00001.snapshot", "part-00001")), 60)
        fault()
    return directory, steps, result(process)


def verify(backups):
    with Cluster(copies=1, partitions=7) as target:
        target.up(1)
        for directory, acknowledged, summary in backups:
            restored = result(zgrid(target, "restore", directory))
            with zgp.Peer(target.context, target.endpoints, 20) as peer:
                balances = [int(peer.ask("GET", "default", key.encode()).value or 0) for key in ACCOUNTS]
                steps = [len(peer.ask("GET", "default", key.encode()).value or "") for key in STEPS]
                peer.ask("DESTROY", "default")
            name = os.path.basename(directory)
            check(any(balances) and sum(balances) == 0, "%s: the total is %d: %r" % (name, sum(balances), balances))
            check(steps == sorted(steps, reverse=True) and steps[0] - steps[-1] <= 1,
                  "%s has a write but lacks an earlier one: %r" % (name, steps))
            check(sum(steps) >= acknowledged, "%s lacks writes that were acknowledged before it began" % name)
            for said in summary, restored:
                check(said["consistent"] and "warning" not in said, "%s: %r" % (name, said))


def in_cluster(scratch):
    with Site() as site:
        site.begin_all()
        site.wait_safe(3)
        site.add("n4")

        def join_and_drain():
            site.begin("n4").ready()
            site.admin("drain", "n3")

        with Writers(site) as writers:
            backups = [back_up(site, writers, os.path.join(scratch, "calm%d" % number)) for number in range(rounds(2))]
            backups.append(back_up(site, writers, os.path.join(scratch, "kill"), site.nodes["n2"].kill))
            site.begin("n2").ready()
            backups.append(back_up(site, writers, os.path.join(scratch, "moves"), join_and_drain))
            #  A drained node still serves clients, although it has left the cluster.
            wait("the drained member has left", lambda: (site.nodes["n3"].state(10) or {}).get("state") == "LEFT", 60)
            departed = types.SimpleNamespace(endpoints=site.nodes["n3"].endpoint)
            backups.append(back_up(departed, writers, os.path.join(scratch, "departed")))
            site.admin("map", "settings", "min_sync", "2")
            check(not result(zgrid(departed, "upgrade"))["can_finish"], "a drained node asks to finish an upgrade")
            wait("a drained node shows the settings of maps",
                 lambda: result(zgrid(departed, "map", "show", "settings"))[0]["min_sync"] == 2, 30)
            say("%d transfers with MULTI and %d with TRANSACT" % (writers.transfers, writers.native))
    return backups


def standalone(scratch, sync):
    with Disk(sync=sync or "second", sets={"storage.actors": 3}) as disk:
        disk.node.start("--set", "node.peer=", *(("--data-dir", disk.data) if sync else ()))
        disk.node.ready()
        with Writers(disk) as writers:
            return [back_up(disk, writers, os.path.join(scratch, "standalone-%s-%d" % (sync, number)))
                    for number in range(rounds(2))]


def scenario():
    with tempfile.TemporaryDirectory(prefix="zgrid-backup-") as scratch:
        backups = in_cluster(scratch) + standalone(scratch, None)
        persistent = standalone(scratch, "second") + standalone(scratch, "always")
        verify(backups)
        verify(persistent)
        return "%d backups" % len(backups + persistent)


main("backups are one moment", scenario)
