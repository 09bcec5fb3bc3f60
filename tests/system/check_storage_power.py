#!/usr/bin/python3 -B
"""check_storage_power: as check_storage_kill, but after each end any part of what no sync has covered is taken away, as a
power failure does. With storage.sync second, only the end may be missing, and no more than a second of it. A transaction
across partitions takes one sync, and is kept or lost as a whole.

SPDX-License-Identifier: MPL-2.0
"""
import socket
import threading
import time

from cluster import PATIENCE, check, main, rounds, say, wait, zgp
from storage import Disk, need_power, play

BATCH = 50
MAP = "default"  # That of database 0
KEYS = 6  # Of one transaction
SCRIPT = "for _, key in ipairs(KEYS) do redis.call('SET', key, ARGV[1]) end"
#  Each sets all keys to a number. None stands for a native transaction.
FORMS = {"MSET": lambda keys, number: ["MSET " + " ".join("%s %d" % (key, number) for key in keys)],
         "MULTI": lambda keys, number: ["MULTI", *("SET %s %d" % (key, number) for key in keys), "EXEC"],
         "script": lambda keys, number: ['EVAL "%s" %d %s %d' % (SCRIPT, len(keys), " ".join(keys), number)],
         "TRANSACT": None}


def fill(disk, first, seconds):
    """Writes keys in order; when each batch was acknowledged."""
    told = []
    with zgp.Peer(disk.context, disk.node.endpoint, 10) as peer:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            replies = peer.batch([("PUT", "m", b"%d" % number, b"x") for number in range(first, first + BATCH)])
            check(all(reply.status == zgp.OK for reply in replies), "a write was refused")
            first += BATCH
            told.append((time.monotonic(), first))
    return told


def there(disk, count):
    """How many are there from the first one on; behind them none may be."""
    with zgp.Peer(disk.context, disk.node.endpoint, 10) as peer:
        found = []
        for first in range(0, count, 1000):
            found += [reply.status == zgp.OK for reply in peer.batch(
                [("GET", "m", b"%d" % number) for number in range(first, min(first + 1000, count))])]
    kept = found.index(False) if False in found else count
    check(not any(found[kept:]), "something is missing in the middle: %d of %d" % (kept, count))
    return kept


def only_the_end():
    #  One storage actor: its entries are in the log as they were written
    with Disk(sync="second", power=True, sets={"storage.log_bytes": "1MiB", "storage.actors": 1}) as disk:
        disk.begin()
        told = fill(disk, 0, 2.5)
        disk.node.kill()
        killed = time.monotonic()
        lost = disk.power.cut()
        disk.begin()
        kept = there(disk, told[-1][1])
        sure = max(count for when, count in told if when < killed - 1.5)
        say("%d of %d are there, %d had to be; %d bytes were not synced" % (kept, told[-1][1], sure, lost))
        check(kept >= sure, "what was older than a second is missing")
        #  Stopped in order, it loses nothing
        count = fill(disk, kept, 0.3)[-1][1]
        check(disk.node.leave() == 0, "SIGTERM")
        disk.power.cut()
        disk.begin()
        check(there(disk, count) == count, "a node that was stopped in order has lost something")


class Writer:
    """Counts up in several keys at once."""

    def __init__(self, disk, form, name):
        self.disk, self.form, self.acknowledged = disk, form, 0
        self.keys = ["%s-%s-%d" % (form, name, number) for number in range(KEYS)]

    def natively(self, count):
        with zgp.Peer(self.disk.context, self.disk.node.endpoint, 20 * PATIENCE) as peer:
            for _ in range(count):
                records = [[at + 1, "PUT", MAP, key.encode(), b"%d" % (self.acknowledged + 1)]
                           for at, key in enumerate(self.keys)]
                peer.send(zgp.body([self.acknowledged + 1, "TRANSACT", None, None, [[], records]]))
                while self.acknowledged + 1 not in peer.replies:
                    if not peer.take(0.1) and not self.disk.node.alive:
                        return
                if peer.replies.pop(self.acknowledged + 1).status != zgp.OK:
                    return
                self.acknowledged += 1

    def write(self, count):
        """Stops at the first failure."""
        if not FORMS[self.form]:
            return self.natively(count)
        try:
            with socket.create_connection((self.disk.node.host, self.disk.node.client_port), 20 * PATIENCE) as link:
                replies = link.makefile("rb")
                for _ in range(count):
                    link.sendall("".join(line + "\r\n" for line in FORMS[self.form](self.keys, self.acknowledged + 1)).encode())
                    lines = [replies.readline() for _ in range(2 * KEYS + 2 if self.form == "MULTI" else 1)]
                    if not all(line and not line.startswith(b"-") for line in lines):
                        return
                    self.acknowledged += 1
        except ConnectionError:
            pass

    def check_whole(self):
        with zgp.Peer(self.disk.context, self.disk.node.endpoint, 20 * PATIENCE) as peer:
            def read():  # Keys stay locked until a resolver has ended the transactions that were interrupted
                replies = peer.batch([("GET", MAP, key.encode()) for key in self.keys])
                is_unlocked = all(reply.status in (zgp.OK, zgp.NOTFOUND) for reply in replies)
                return is_unlocked and [int(reply.value or 0) for reply in replies]
            found = wait("unlocked keys", read, 30)
        check(len(set(found)) == 1 and found[0] - self.acknowledged in (0, 1),
              "%s: found %r, and %d were acknowledged" % (self.form, found, self.acknowledged))
        self.acknowledged = found[0]


def one_sync():
    """With one storage actor, the parts cannot reach the journal just before and after a sync begins."""
    with Disk(sets={"storage.actors": 1}) as disk:
        disk.begin()
        for form in FORMS:
            writer, counts = Writer(disk, form, "alone"), []
            for _ in range(10):  # A stall of the machine can cost further syncs, so the best round counts
                before = disk.node.ask(op="STATS").value["journal_syncs"]
                writer.write(20)
                counts.append((disk.node.ask(op="STATS").value["journal_syncs"] - before) / 20)
            say("%s takes %.2f syncs" % (form, min(counts)))
            check(writer.acknowledged == 200 and 1 <= min(counts) < 1.5, "%s: %r syncs" % (form, counts))


def whole_transactions():
    with Disk(power=True, sets={"storage.log_bytes": "1MiB", "storage.actors": 3, "node.routers": 2}) as disk:
        writers = [Writer(disk, form, name) for form in FORMS for name in "ab"]
        disk.begin()
        for _ in range(rounds(4)):
            #  Under load there is always a sync in progress, but a single writer leaves its steps unsynced for longer.
            active = disk.dice.sample(writers, disk.dice.choice((1, len(writers))))
            goals = [(writer, writer.acknowledged + 5) for writer in active]
            threads = [threading.Thread(target=writer.write, args=(10**9,), daemon=True) for writer, _ in goals]
            for thread in threads:
                thread.start()
            wait("commits", lambda goals=goals: all(writer.acknowledged >= goal for writer, goal in goals), 30)
            time.sleep(disk.dice.random() / 4)
            disk.node.kill()
            for thread in threads:
                thread.join()
            disk.power.cut()
            disk.begin()
            for writer in writers:
                writer.check_whole()


def scenario():
    need_power()
    one_sync()
    whole_transactions()
    only_the_end()
    with Disk(power=True, sets={"storage.log_bytes": "1MiB"}) as disk:
        report = play(disk, rounds(8), disk.power.cut)
    return "%d operations, slowest %.0f ms" % (report["operations"], report["slowest_ms"])


main("power failures of a node alone", scenario)
