#!/usr/bin/python3 -B
"""check_churn: subscriptions and connections that come and go leave nothing behind, even while a member does not answer.

SPDX-License-Identifier: MPL-2.0
"""
import itertools
import resource
import socket

import zmq

from check_subscribers import HOST, Sub, command, server, words_of
from cluster import PATIENCE, SANITIZED, check, main, say, wait, zgp
from secured import SecuredSite

TIMEOUT = 60 * PATIENCE
BATCH = 2000
SOFT_BACKLOG = 16384
TABLE_CLIENTS = 4096
HELLO = [1, "HELLO", None, None, None, {"views": True}]
GET = [2, "GET", "cached", b"key", None, {"track": True}]
NAMES = (b"replies-to-the-worker-with-the-number:%d" % number for number in itertools.count())


class Redis:
    """Counts the lines of replies instead of parsing them, which is much faster."""

    def __init__(self, host, port):
        self.link = socket.create_connection((host, port), TIMEOUT)
        self.file = self.link.makefile("rb")

    def call(self, *words, lines=1):
        self.link.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
        return self.read(lines)

    def read(self, lines):
        return [self.file.readline() for _ in range(lines)][-1].strip()

    def churn(self, prefix):
        """Inside MULTI, the commands do not wait for the other members to confirm them."""
        names = list(itertools.islice(NAMES, BATCH))
        for verb, count in (b"SUBSCRIBE", BATCH), (b"UNSUBSCRIBE", 0):
            self.call(b"MULTI")
            check(self.call(prefix + verb, *names) == b"+QUEUED", "the command is not queued")
            check(self.call(b"EXEC", lines=1 + 6 * BATCH) == b":%d" % count, "wrong number of subscriptions")


def log_in(site, node):
    client, key = Redis(node.host, node.client_port), words_of(site.admin_key)
    check(client.call(b"AUTH", key["user"].encode(), key["secret"].encode()) == b"+OK", "cannot log in")
    return client


def log_in_resp3(site, node):
    client = log_in(site, node)
    client.link.sendall(b"HELLO 3\r\nPING\r\n")
    wait("the reply to HELLO", lambda: client.read(1) == b"+PONG", 60)
    return client


def stats(node):
    return node.ask(TIMEOUT, "STATS").value


def resident_mb(node):
    with open("/proc/%d/status" % node.process.pid, encoding="ascii") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith("VmRSS")) // 1024


def check_bounds(node):
    found = stats(node)
    backlog = found["pubsub_queued_changes"] + found["pubsub_unconfirmed_changes"]
    check(backlog < 3 * SOFT_BACKLOG, "the backlog has %d changes" % backlog)
    check(found["pubsub_idle_topics"] < 30000, "%d unused channels are remembered" % found["pubsub_idle_topics"])


def churn_natively(site, node):
    with site.context.socket(zmq.SUB) as subscriber:
        subscriber.sndhwm = 0
        subscriber.connect(node.endpoint)
        subscriber.subscribe(b"sready\0")
        check(subscriber.poll(TIMEOUT * 1000), "the native subscriber cannot connect")
        subscriber.recv_multipart()
        site.nodes["n3"].pause()
        for name in itertools.islice(NAMES, 2 * SOFT_BACKLOG):
            subscriber.subscribe(b"c%s\0" % name)
            subscriber.unsubscribe(b"c%s\0" % name)
        subscriber.subscribe(b"sdone\0")
        wait("the native subscriber's confirmation", lambda: check_bounds(node) or subscriber.poll(0), 120)


def subscriptions():
    with SecuredSite() as site:
        site.serve()
        node, _, silent = site.nodes.values()
        listener, client = log_in(site, node), log_in_resp3(site, node)
        churn_natively(site, node)
        silent.kill()
        #  The crash would count as a gap for a subscription that was made before the failover.
        wait("the failover", lambda: all(row[2] != silent.name for row in node.state()["table"]), 30)
        listener.call(b"SUBSCRIBE", b"news", lines=6)
        sizes = []
        for prefix in (b"", b"P") * 40:
            client.churn(prefix)
            check_bounds(node)
            sizes.append(resident_mb(node))
        say("resident MB: %s" % sizes[::8])
        check(SANITIZED or sizes[-1] - max(sizes[:30]) < 20, "the member keeps growing")
        check(stats(node)["pubsub_reconnects"], "the queue for the absent member was never discarded")
        site.begin("n3").ready(60)
        publisher = log_in(site, silent)
        #  An earlier message would be lost, which disconnects the subscriber.
        wait("the returning member knows the subscriber",
             lambda: publisher.call(b"PUBSUB", b"NUMSUB", b"news", lines=4) == b":1", 60)
        check(publisher.call(b"PUBLISH", b"news", b"hi") == b":1", "the subscriber is not counted")
        check(listener.read(7) == b"hi", "the message was not delivered")


class Dealer(Sub):
    """A native client on a plain socket, which is much cheaper to open than a ZeroMQ socket."""

    def __init__(self, endpoint, *requests):
        self.link = socket.create_connection((HOST, int(endpoint.rpartition(":")[2])), TIMEOUT)
        body = zgp.body(*requests)
        self.link.sendall((b"\xff" + bytes(8) + b"\x7f\x03\x00NULL").ljust(64, b"\0")
                          + command(b"READY", b"\x0bSocket-Type\0\0\0\x06DEALER") + bytes([0, len(body)]) + body)
        self.read(64)
        self.frame()
        self.frame()


def connections():
    with server("--set", "storage.actors=1", "--set", "node.routers=1") as words, zmq.Context() as context, \
            zgp.Peer(context, words["client"], TIMEOUT) as admin:
        storage = admin.ask("ROUTES").value["endpoints"][0]
        admin.ask("PUT", "cached", b"key", b"1")
        veterans = [Dealer(words["client"], HELLO), Dealer(storage, HELLO)]
        for _ in range(TABLE_CLIENTS):
            Dealer(words["client"], HELLO).link.close()
            Dealer(storage, HELLO, GET).link.close()
        wait("closed connections track no keys", lambda: admin.stats()["tracked"] == 0, 20)
        newcomer = Dealer(storage, GET)
        check(admin.stats()["tracked_clients"] == 1, "a new client cannot use its near cache")
        admin.ask("PUT", "cached", b"key", b"2")
        check(b"key" in newcomer.frame()[1], "the invalidation does not name the key")
        admin.ask("ADMIN", None, None, ["map", "cached", "max_entries", "10"])
        for veteran in veterans:
            check(b"VIEW" in veteran.frame()[1], "a long-lived client gets no new views")


def nearly_full(at_storage, request, gauge, finding):
    count = TABLE_CLIENTS - TABLE_CLIENTS // 5
    with server("--set", "storage.actors=1", "--set", "node.routers=1") as words, zmq.Context() as context, \
            zgp.Peer(context, words["client"], TIMEOUT) as admin:
        endpoint = admin.ask("ROUTES").value["endpoints"][0] if at_storage else words["client"]
        clients = [Dealer(endpoint, request) for _ in range(count)]
        wait("%s counts the clients" % gauge, lambda: admin.stats()[gauge] == count, 20)
        text = "%d of at most %d %s" % (count, TABLE_CLIENTS, finding)
        wait("the finding '%s'" % text, lambda: text in str(admin.ask("CLUSTER").value), 30)
        for client in clients:
            client.link.close()
        wait("%s returns to zero" % gauge, lambda: admin.stats()[gauge] == 0, 20)


def gateway_gauges():
    with server() as words, zmq.Context() as context, zgp.Peer(context, words["client"], TIMEOUT) as admin:
        client = Redis(HOST, int(words["client"].rpartition(":")[2]))
        for text in b"return 1", b"return 2", b"return 1":
            client.call(b"SCRIPT", b"LOAD", text, lines=2)
        wait("two cached scripts", lambda: admin.stats()["gateway_script_texts"] == 2, 20)
        wait("their size", lambda: admin.stats()["gateway_script_text_bytes"] == 16, 20)
        wait("two compiled scripts", lambda: admin.stats()["compiled_scripts"] == 2, 20)
        client.call(b"SCRIPT", b"FLUSH")
        wait("no cached scripts", lambda: admin.stats()["gateway_script_texts"] == 0, 20)
        client.call(b"SCRIPT", b"LOAD", b"return 3", lines=2)
        wait("only the new script is compiled", lambda: admin.stats()["compiled_scripts"] == 1, 20)
        client.call(b"CLIENT", b"TRACKING", b"ON")
        wait("a tracked key", lambda: client.call(b"GET", b"key") and admin.stats()["gateway_tracked_keys"] == 1, 20)
        client.call(b"SET", b"key", b"1")
        wait("no tracked keys", lambda: admin.stats()["gateway_tracked_keys"] == 0, 20)
        wait("a source of heartbeats", lambda: admin.stats()["gateway_event_sources"] == 1, 20)
        client.call(b"WATCH", b"list")
        wait("a watched missing key", lambda: admin.stats()["missing_keys"] == 1, 20)
        client.call(b"RPUSH", b"list", b"1")
        wait("a tracked list", lambda: admin.stats()["tracked_queues"] == 1, 20)
        wait("no missing keys", lambda: admin.stats()["missing_keys"] == 0, 20)


def scenario():
    connections()
    say("closed connections leave nothing behind")
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard_limit, 65536), hard_limit))
    for at_storage in False, True:
        nearly_full(at_storage, HELLO, "push_clients", "connections that receive pushes")
    nearly_full(True, GET, "tracked_clients", "near cache connections")
    gateway_gauges()
    say("gauges and findings show how full the tables are")
    subscriptions()


if __name__ == "__main__":
    main("churn", scenario)
