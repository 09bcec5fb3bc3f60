#!/usr/bin/python3 -B
"""check_backup_collections: collections and leased jobs survive a backup that is taken while a queue is busy, whether the
whole cluster is restored into another number of partitions or one map is restored by ordinary writes.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import shutil
import subprocess
import tempfile
import threading

import sample_collections as samples
from cluster import BUILD, SOURCE, Cluster, check, main, wait, zgp
from sample_collections import MAP, ask

HOUR_MS = 3600000
BACKLOG, BATCH = 3000, 20
KEYS = len(samples.WRITES) + 2  # With `busy` and `timed`. The only job of `queue` is leased


def tool(cluster, *words):
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.living[0].endpoint, "--json", *words],
                          capture_output=True, text=True, timeout=120, check=False)
    check(done.returncode == 0, "zgrid %s ends with %d: %s" % (" ".join(words), done.returncode, done.stderr))
    return json.loads(done.stdout)


def connect(cluster):
    return zgp.Peer(cluster.context, cluster.living[0].endpoint, 20)


def job(number):
    return (b"%d" % number).ljust(600 if number % 5 == 0 else 100)


class BusyQueue(threading.Thread):
    """Pushes numbered jobs, and takes and acknowledges them in order, so the unacknowledged ones are always consecutive."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.stopped, self.pushed = cluster, False, BACKLOG

    def run(self):
        with connect(self.cluster) as peer:
            taken = []
            while not self.stopped:
                requests = [("UPDATE", MAP, b"busy", ["RPUSH", job(self.pushed + at)]) for at in range(BATCH)]
                requests += [("ACK", MAP, b"busy", reply.value[0]) for reply in taken]
                taken = peer.batch([("TAKE", MAP, b"busy", None, {"px": HOUR_MS})] * BATCH + requests)[:BATCH]
                self.pushed += BATCH


def check_restored(peer, least):
    samples.verify(peer)
    jobs = ask(peer, "QUERY", b"busy", "LRANGE", "0", "-1")
    first = int(jobs[0])
    check(len(jobs) >= least and jobs == [job(first + at) for at in range(len(jobs))], "the busy queue has lost jobs")
    check(0 < peer.ask("TTL", MAP, b"timed").value <= HOUR_MS and peer.ask("TTL", MAP, b"hash").value == -1, "wrong TTLs")


def restore_map(cluster, peer, directory):
    """Leased jobs return to their queues, and --merge leaves existing collections alone."""
    peer.ask("DESTROY", MAP)
    check(tool(cluster, "--map", MAP, "restore", directory)["entries"] == KEYS + 1, "a wrong number of keys was restored")
    check_restored(peer, BACKLOG)
    ask(peer, "UPDATE", b"small", "HSET", "a", "newer")
    ask(peer, "UPDATE", b"hash", "HSET", "7", "newer")
    peer.ask("DEL", MAP, b"list")
    merged = tool(cluster, "--map", MAP, "restore", directory, "--merge")
    check((merged["entries"], merged["kept"]) == (1, KEYS), str(merged))
    check([ask(peer, "QUERY", b"small", "HGET", "a"), ask(peer, "QUERY", b"hash", "HGET", "7"),
           ask(peer, "QUERY", b"list", "LLEN"), peer.ask("SIZE", MAP).value] == [b"newer", b"newer", 1001, KEYS + 1], "--merge")


def restore_replaced_queue(cluster, peer, directory):
    """A leased job must not return to a queue that has been replaced by a string."""
    peer.batch([("UPDATE", "replaced", b"key", ["RPUSH", "job"]), ("TAKE", "replaced", b"key", None, {"px": HOUR_MS}),
                ("PUT", "replaced", b"key", b"text")])
    tool(cluster, "--map", "replaced", "backup", directory, "--fast")
    peer.ask("DESTROY", "replaced")
    tool(cluster, "--map", "replaced", "restore", directory)
    check(peer.ask("GET", "replaced", b"key").value == b"text", "a leased job has displaced a string")


def back_up(whole, one_map):
    with Cluster(copies=2, partitions=12) as cluster:
        cluster.up(3)
        with connect(cluster) as peer:
            receipt = samples.fill(peer, HOUR_MS)
            ask(peer, "UPDATE", b"busy", "RPUSH", *map(job, range(BACKLOG)))
            ask(peer, "UPDATE", b"timed", "RPUSH", *samples.ITEMS)
            peer.ask("PEXPIRE", MAP, b"timed", HOUR_MS)
            busy = BusyQueue(cluster)
            busy.start()
            wait("the queue is busy", lambda: busy.pushed > BACKLOG + BATCH, 20)
            for words in ("backup", whole), ("--map", MAP, "backup", one_map):
                saved = tool(cluster, *words, "--verify", "--fast")
                check(saved["consistent"] and saved["entries"] == KEYS, str(saved))
            check(busy.is_alive(), "the queue has failed")
            busy.stopped = True
            busy.join()
            cluster.admin("map", MAP, "ttl", str(2 * HOUR_MS))  # Restored collections must not get it
            for directory in whole, one_map:
                restore_map(cluster, peer, directory)
            restore_replaced_queue(cluster, peer, one_map + "-replaced")
        return receipt


def restore_whole(directory, receipt):
    with Cluster(copies=2, partitions=7) as cluster:
        cluster.up(2)
        check(tool(cluster, "restore", directory)["entries"] == KEYS, "a wrong number of keys was restored")
        with connect(cluster) as peer:
            check(peer.ask("ACK", MAP, b"queue", receipt, {"release": True}).status == zgp.OK, "the lease is lost")
            check_restored(peer, BACKLOG - BATCH)


def restore_fixture(place):
    """Its lease and its list `expired` have long expired, and the nodes are larger than limits.value_max."""
    shutil.unpack_archive(os.path.join(SOURCE, "tests", "system", "backup-format-3.tar.gz"), place)
    for sets in {}, {"limits.value_max": 1000}:
        with Cluster(copies=1, partitions=5, sets=sets) as cluster:
            cluster.up(1)
            tool(cluster, "restore", os.path.join(place, "backup"))
            with connect(cluster) as peer:
                if not sets:
                    samples.verify(peer)
                wait("the leased job is back", lambda: ask(peer, "QUERY", b"queue", "LLEN"), 20)
                samples.remove(peer, cluster.living[0].endpoint)


def restore_trimmed_sorted_set(directory):
    """Its index has stale items, which must not count as members."""
    with Cluster(copies=1, partitions=3) as cluster, connect(cluster.up(1)) as peer:
        ask(peer, "UPDATE", b"trimmed", "ZADD", *(str(number // 2) for number in range(60000)))
        ask(peer, "UPDATE", b"trimmed", "ZREMRANGEBYRANK", "0", "14999")
        tool(cluster, "backup", directory, "--fast")
        peer.ask("DESTROY", MAP)
        tool(cluster, "--map", MAP, "restore", directory)
        check([ask(peer, "QUERY", b"trimmed", *words) for words in (["ZCARD"], ["ZRANK", "5"], ["ZRANK", "15005"])]
              == [15000, None, 5], "the trimmed sorted set differs")


def scenario():
    with tempfile.TemporaryDirectory(prefix="zgrid-backup-") as place:
        whole = os.path.join(place, "whole")
        restore_whole(whole, back_up(whole, os.path.join(place, "map")))
        restore_fixture(place)
        restore_trimmed_sorted_set(os.path.join(place, "trimmed"))


main("backups with collections", scenario)
