#!/usr/bin/python3 -B
"""check_transact: TRANSACT happens exactly once while members are killed (kill -9), although every request is sent twice.
The Redis gateway is off, so the routers have to resolve abandoned transactions themselves.

SPDX-License-Identifier: MPL-2.0
"""
import random
import threading
import time

import zmq
from cluster import check, main, rounds, wait
from storage import Disk, Site
from zgp import BUSY, MAYBE, MISMATCH, OK, TIMEOUT, TRYAGAIN, UNAVAILABLE, Peer, body, partition_of

MAP = "counts"
NO_GATEWAY = {"gateway.shared": "false"}
WORKERS = 6


class Worker(threading.Thread):
    """Adds 1 to its own two keys and to a key that it shares with another worker, and counts its commits."""

    def __init__(self, cluster, number):
        super().__init__(daemon=True)
        self.context, self.endpoints = cluster.context, [node.endpoint for node in cluster.nodes.values()]
        self.keys = [b"left%d" % number, b"right%d" % number, b"shared%d" % (number // 2)]
        self.commits, self.last_id, self.stopping, self.error, self.peers = 0, 0, False, None, []

    def ask(self, conditions, records, session=None):
        """Sends the request on two connections, and again until one has a final reply, which both must agree on."""
        self.last_id += 1
        options = {"session": session, "ack": self.last_id, "deadline": 1000}
        shaped = [[at + 1, record[0], MAP, *record[1:]] for at, record in enumerate(records)]
        request = body([self.last_id, "TRANSACT", None, None, [conditions, shaped], options])
        while True:
            waiting, final, end = random.sample(self.peers, 2 if session else 1), [], time.monotonic() + 0.3
            for peer in waiting:
                peer.send(request)
            while waiting and time.monotonic() < end:
                zmq.select([peer.socket for peer in waiting], [], [], 0.05)
                for peer in list(waiting):
                    peer.replies.clear()
                    reply = peer.take(0) and peer.replies.get(self.last_id)
                    if reply:
                        waiting.remove(peer)
                        final += [] if reply.status in (BUSY, MAYBE, TIMEOUT, TRYAGAIN, UNAVAILABLE) else [reply]
            if final:
                check({reply.status for reply in final} in ({OK}, {MISMATCH}), "the attempts got %r" % (final,))
                return final[0]
            time.sleep(0.01)

    def read(self):
        found = self.ask([], [["GET", key, None, {"watch": True}] for key in self.keys]).value
        counts = [int(reply[2] or 0) for reply in found]
        check(counts[:2] == [self.commits] * 2, "%r after %d commits" % (counts, self.commits))
        return counts, [[MAP, key, reply[3]] for key, reply in zip(self.keys, found)]

    def run(self):
        try:
            self.peers = [Peer(self.context, endpoint) for endpoint in self.endpoints * 2]
            session = self.peers[0].ask("HELLO").value["session"]
            while True:
                stopping = self.stopping
                counts, conditions = self.read()
                if stopping:
                    break
                writes = [["PUT", key, b"%d" % (count + 1)] for key, count in zip(self.keys, counts)]
                self.commits += self.ask(conditions, writes, session).status == OK
        except Exception as error:
            self.error = error
        finally:
            for peer in self.peers:
                peer.close()


def await_progress(workers):
    goals = [(worker, worker.commits + 3) for worker in workers]
    wait("commits of all workers", lambda: all(worker.error or worker.commits >= goal for worker, goal in goals), 90)
    for worker in workers:
        check(not worker.error, repr(worker.error))


def survive(cluster, crash):
    workers = [Worker(cluster, number) for number in range(WORKERS)]
    for worker in workers:
        worker.start()
    await_progress(workers)
    for _ in range(rounds(1)):
        crash(workers)
        await_progress(workers)
    for worker in workers:
        worker.stopping = True
    for worker in workers:
        worker.join()
        check(not worker.error, repr(worker.error))
    with Peer(cluster.context, workers[0].endpoints[0], 30) as peer:
        for one, other in zip(workers[::2], workers[1::2]):
            total = wait("the shared key", lambda key=one.keys[2]: peer.ask("GET", MAP, key).value, 30)
            check(int(total) == one.commits + other.commits, "%r is not %d + %d" % (total, one.commits, other.commits))
    return sum(worker.commits for worker in workers)


def check_key_events(site):
    """The subscription takes effect a little later, so the transaction is repeated until both events have come."""
    site.admin("map", "shown", "events", "put")
    writes = [[1, "PUT", "shown", b"a", b"1"], [2, "PUT", "shown", b"b", b"1"]]
    frames = []
    with Peer(site.context, site.living[0].endpoint, 30) as peer, site.context.socket(zmq.SUB) as subscriber:
        subscriber.linger = 0
        subscriber.connect(site.living[1].endpoint)
        subscriber.subscribe(b"czgrid.events.shown\0")

        def both_came():
            peer.ask("TRANSACT", None, None, [[], writes])
            while subscriber.poll(20):
                frames.extend(subscriber.recv_multipart())
            return all(b'"key":"%s"' % key in b"".join(frames) for key in (b"a", b"b"))

        wait("the key events of a transaction", both_came, 30)


def check_quiet_reads(site):
    """A member learns from its own replicas that keys are quiet, so it reads them in one round the first time."""
    def probes():
        tables = [node.ask(10, "STATS", "operations").value for node in site.living]
        return sum(row["records"] for table in tables for row in table["rows"] if row["op"] == "PROBE")

    def takes_one_round():
        reader, writer = site.living[:2]
        table = site.newest()["table"]
        held = {partition_of(key, len(table)): key for key in (b"%d" % number for number in range(100))}
        keys = [key for partition, key in held.items() if reader.name in table[partition][3]]
        with Peer(site.context, writer.endpoint, 30) as writing, Peer(site.context, reader.endpoint, 30) as reading:
            for name in "quiet", "busy":  # The second writes tell the backups that the first are committed
                writing.batch([("PUT", name, key, b"1") for key in keys])
            before = probes()
            reply = reading.ask("TRANSACT", None, None, [[], [[1, "GET", "quiet", key] for key in keys]])
        return reply.status == OK and probes() - before == len(keys)

    wait("a read in one round", takes_one_round, 30)  # A migration or a resent request spoils a try


def scenario():
    def kill_member(workers):
        name = random.choice(site.names)
        site.end(name)
        await_progress(workers)
        site.begin(name).ready()

    def restart(_):
        disk.node.kill()
        disk.begin()

    with Site(sets=NO_GATEWAY, profile="lan") as site:
        site.begin_all()
        site.wait_safe(3)
        check_key_events(site)
        check_quiet_reads(site)
        commits = survive(site, kill_member)
    with Disk(sets=NO_GATEWAY) as disk:
        disk.begin()
        commits += survive(disk, restart)
    return "%d commits" % commits


main("transactions under kill -9", scenario)
