#!/usr/bin/python3 -B
"""check_cluster_sick: one of three members has a bad network in some way, and then dies with its disk. Every key must be
writable through each healthy member while it is sick, including those of its own transactions, and no acknowledged
write may be lost. The members use persistence and authentication.

KINDS selects the kinds of sickness ("all", or names with spaces between them), and ROUNDS repeats each of them.
STRICT=1 applies the promised 10 seconds, which needs a machine that does nothing else.

SPDX-License-Identifier: MPL-2.0
"""
import net

net.enter()

import os  # noqa: E402
import random  # noqa: E402
import shutil  # noqa: E402
import sys  # noqa: E402
import tempfile  # noqa: E402
import threading  # noqa: E402
import time  # noqa: E402

import zmq  # noqa: E402

from cluster import PATIENCE, STRICT, Cluster, check, main, rounds, say, wait, zgp  # noqa: E402
from sick_network import AuthenticatedNet, client_context, firewall, new_keys  # noqa: E402

PARTITIONS = 24
CONTROL, REPLICATION, REQUESTS, MIGRATION = "3321", "3400-3403", "3410-3413", "3420"
WRITABLE_WITHIN = 10 if STRICT else 40 * PATIENCE

#  Firewall rules on the sick member's machine, and the finding that `zgrid check` must have. {peer} is one of the other
#  members, and {members} both.
KINDS = {
    "replication-in": (["in tcp dport %s drop" % REPLICATION], "quarantined"),
    "replication-out": (["out tcp dport %s drop" % REPLICATION], "quarantined"),
    "requests-in": (["in tcp dport %s drop" % REQUESTS], "quarantined"),
    "requests-out": (["out tcp dport 3320 drop", "out tcp dport %s drop" % REQUESTS], "unreached"),
    "migration-in": (["in tcp dport %s drop" % MIGRATION], None),
    "control-in": (["in tcp dport %s drop" % CONTROL], None),
    "control-out": (["out tcp dport %s drop" % CONTROL], None),
    "large-packets": (["in ip saddr {members} tcp dport %s meta length > 1000 drop" % REPLICATION], None),
    "lossy": (["in ip saddr {members} numgen random mod 100 < 40 drop"], None),
    "one-way": (["in ip saddr {members} drop"], None),
    "one-link": (["in ip saddr {peer} drop", "out ip daddr {peer} drop"], "replication link"),
}


def keys_by_partition():
    found = {}
    for number in range(100 * PARTITIONS):
        found.setdefault(zgp.partition_of(b"k%d" % number, PARTITIONS), b"k%d" % number)
    return list(found.values())


class Writer(threading.Thread):
    """Writes a new entry to every partition, again and again, through one member."""

    def __init__(self, cluster, node):
        super().__init__(daemon=True)
        self.cluster, self.member, self.endpoint = cluster, node.name.encode(), node.endpoint
        self.acknowledged, self.longest_gap, self.stopping = {}, 0, threading.Event()
        self.begun_at = dict.fromkeys(keys_by_partition(), 0)  # Of the last acknowledged write
        self.written_at = dict.fromkeys(self.begun_at, time.monotonic())
        self.start()

    def run(self):
        poller, peers, number = zmq.Poller(), {}, 0
        socket = self.cluster.context.socket(zmq.DEALER)
        socket.linger = 0
        socket.sndhwm = 0  # Otherwise sending blocks forever once enough requests are queued for a dead member
        socket.connect(self.endpoint)
        poller.register(socket, zmq.POLLIN)
        send_at = 0
        while not self.stopping.is_set():
            if time.monotonic() >= send_at:
                send_at = time.monotonic() + 0.25
                for tag in self.begun_at:
                    number += 1
                    key, value = b"{%s}%s-%d" % (tag, self.member, number), os.urandom(8).hex().encode() * 80
                    peers[number] = (tag, key, value, time.monotonic())
                    socket.send(zgp.SIGNATURE + zgp.msgpack.packb([number, "PUT", "default", key, value, {"deadline": 2000}]))
            if poller.poll(50):
                unpacker = zgp.msgpack.Unpacker()
                unpacker.feed(socket.recv()[len(zgp.SIGNATURE):])
                for reply in unpacker:
                    if reply[1] == zgp.OK:
                        self.note(*peers.pop(reply[0]))
        socket.close()

    def note(self, tag, key, value, begun_at):
        self.acknowledged[key] = value
        self.longest_gap = max(self.longest_gap, time.monotonic() - self.written_at[tag])
        self.written_at[tag], self.begun_at[tag] = time.monotonic(), max(begun_at, self.begun_at[tag])

    def has_written_all_since(self, moment):
        return min(self.begun_at.values()) > moment

    def stop(self):
        self.stopping.set()
        self.join()


class Transactions(threading.Thread):
    """Keeps many transactions across partitions in flight through one member, so that a fault interrupts some of them."""

    PAIRS = [(b"left%d" % number, b"right%d" % number) for number in range(200)]

    def __init__(self, cluster, node):
        super().__init__(daemon=True)
        self.cluster, self.endpoint, self.stopping, self.commits = cluster, node.endpoint, threading.Event(), 0
        self.start()

    def run(self):
        with zgp.Peer(self.cluster.context, self.endpoint) as peer:
            pairs = {}

            def send(pair):
                number = peer.fresh()
                pairs[number] = pair
                records = [[at + 1, "PUT", "default", key, b"%d" % number] for at, key in enumerate(pair)]
                peer.send(zgp.body([number, "TRANSACT", None, None, [[], records]]))

            for pair in self.PAIRS:
                send(pair)
            while not self.stopping.is_set():
                for reply in zgp.records_of(peer.socket.recv_multipart()[-1]) if peer.socket.poll(50) else ():
                    self.commits += reply[1] == zgp.OK
                    send(pairs.pop(reply[0]))

    def stop(self):
        self.stopping.set()
        self.join()

    def wait_until_unlocked(self, node):
        """Each pair must be readable, and have the values of one transaction. Needs the transactions to be stopped."""
        with zgp.Peer(self.cluster.context, node.endpoint, 10 * PATIENCE) as peer:
            def are_whole():
                replies = peer.batch([("GET", "default", key, None, {"deadline": 300}) for pair in self.PAIRS for key in pair])
                return (all(reply.status in (zgp.OK, zgp.NOTFOUND) for reply in replies)
                        and all(left.value == right.value for left, right in zip(replies[::2], replies[1::2])))
            wait("the keys of the sick member's transactions are unlocked", are_whole, 60)


def check_entries(cluster, node, entries):
    with zgp.Peer(cluster.context, node.endpoint, 10 * PATIENCE) as peer:
        for key, value in entries.items():
            reply = peer.ask("GET", "default", key)
            check(reply.status == zgp.OK and reply.value == value, "%r is lost: %r" % (key, reply))


def has_finding(cluster, node, name):
    return any(finding["name"] == name for finding in (cluster.state(node) or {"findings": []})["findings"])


def play(cluster, start, kind, victim_coordinates):
    """Returns the longest time for which a partition took no write through a healthy member."""
    rules, finding = KINDS[kind]
    coordinator = cluster.coordinator()
    victim = coordinator if victim_coordinates else next(node for node in cluster.living if node is not coordinator)
    healthy = [node for node in cluster.living if node is not victim]
    random.shuffle(healthy)
    writers = [Writer(cluster, node) for node in healthy]
    #  What the sick member acknowledges must survive it too
    last_words = Writer(cluster, victim)

    def wait_for_writes(what, moment):
        wait("all keys are written " + what, lambda: all(one.has_written_all_since(moment) for one in writers), 60)

    wait_for_writes("at first", time.monotonic())
    transactions = Transactions(cluster, victim)
    wait("transactions commit", lambda: transactions.commits > len(Transactions.PAIRS), 60)
    firewall(victim, [rule.format(peer=healthy[0].host, members="{ %s, %s }" % (healthy[0].host, healthy[1].host))
                      for rule in rules])
    sick_at = time.monotonic()
    transactions.stop()
    transactions.wait_until_unlocked(healthy[0])
    locked_for = time.monotonic() - sick_at
    wait_for_writes("while %s is sick" % victim.name, time.monotonic() + random.uniform(0, 3))
    if finding:
        wait("check reports '%s'" % finding, lambda: has_finding(cluster, healthy[1], finding), 20)
    victim.kill()
    wait_for_writes("after its death", time.monotonic())
    for writer in writers + [last_words]:
        writer.stop()
        check_entries(cluster, healthy[0], writer.acknowledged)
    firewall(victim, [])
    start(victim.name).ready()
    cluster.wait_safe(3)
    return max(locked_for, *(writer.longest_gap for writer in writers))


def scenario():
    kinds = os.environ.get("KINDS", "replication-in one-link requests-out").split()
    gaps = {kind: [] for kind in (KINDS if kinds == ["all"] else kinds)}
    with tempfile.TemporaryDirectory() as directory:
        keys, admin = new_keys(directory)
        sets = {"node.keys": keys, "storage.actors": 4}  # One for each port of REPLICATION and REQUESTS
        with AuthenticatedNet() as network, Cluster(partitions=PARTITIONS, sets=sets, net=network,
                                                    context=client_context(admin), profile="lan") as cluster:
            def start(name):
                shutil.rmtree(os.path.join(directory, name), ignore_errors=True)
                return cluster.start(name, "--set", "cluster.expect=3", "--data-dir", os.path.join(directory, name))

            cluster.add("n1", "n2", "n3")
            for node in [start(name) for name in cluster.nodes]:
                node.ready()
            cluster.wait_safe(3)
            for number in range(rounds(1)):
                for index, kind in enumerate(gaps):
                    victim_coordinates = (number + index) % 2 == 1
                    gap = play(cluster, start, kind, victim_coordinates)
                    say("%s, %s: %.1f s" % (kind, "coordinator" if victim_coordinates else "member", gap))
                    check(gap <= WRITABLE_WITHIN, "%s: a partition took no write for %.1f s" % (kind, gap))
                    gaps[kind].append(gap)
    return "longest time without writes: " + ", ".join("%s %.1f s" % (kind, max(gaps[kind])) for kind in gaps)


if os.environ.get("CUTS") != "namespaces" or not shutil.which("nft"):
    print("this test needs network namespaces and nftables")
    sys.exit(77)
main("a sick member", scenario, 240 + 30 * len(KINDS) * rounds(1))
