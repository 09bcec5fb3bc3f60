#!/usr/bin/python3 -B
"""check_large_evictions: large writes to a full cache succeed on every route while a small writer keeps taking the room.
They keep their place in a pipeline, and the cache returns to its limit. check_large_writes counts the evictions per turn.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import itertools
import socket
import threading
from collections.abc import Iterator

from cluster import PATIENCE, Cluster, Node, check, main, say, wait, zgp
from secured import SecuredSite

LIMIT = 8 << 20
#  Each storage actor evicts its own entries, so its share must hold several large values, or it evicts one at once.
CLUSTER_LIMIT = 24 << 20
LARGE = b"x" * (1 << 20)  # Takes the place of about 8,000 small entries
SETTINGS = {"memory.limit": LIMIT, "memory.policy": "lru", "gateway.deadline": "60s"}
OK, QUEUED = b"+OK", b"+QUEUED"
NUMBERS = itertools.count()
Command = tuple[bytes, ...]


class Client:
    """A Redis connection for commands whose replies are single lines."""

    def __init__(self, node: Node, login: list[Command]) -> None:
        self.link = socket.create_connection((node.host, node.client_port), 60 * PATIENCE)
        self.replies = self.link.makefile("rb")
        self.expect(login, [OK] * len(login))

    def close(self) -> None:
        self.replies.close()
        self.link.close()

    def ask(self, commands: list[Command], lines: int) -> list[bytes]:
        self.link.sendall(b"".join(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
                                   for words in commands))
        return [self.replies.readline().rstrip() for _ in range(lines)]

    def expect(self, commands: list[Command], wanted: list[bytes]) -> None:
        replies = self.ask(commands, len(wanted))
        check(replies == wanted, "expected %r, got %r" % (wanted[:20], replies[:20]))

    def write_small(self, count: int) -> None:
        self.expect([(b"SET", b"small %d" % next(NUMBERS), b"v" * 80) for _ in range(count)], [OK] * count)


@contextlib.contextmanager
def small_writer(client: Client) -> Iterator[None]:
    is_over = threading.Event()

    def write() -> None:
        while not is_over.is_set():
            client.write_small(10)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            is_over.set()
        writer.result()


def write_by_redis(client: Client) -> None:
    routes: list[tuple[list[Command], list[bytes]]] = [
        ([(b"SET", b"key", LARGE)], [OK]),
        ([(b"MULTI",), (b"SET", b"key", LARGE), (b"SET", b"other", b"1"), (b"EXEC",)], [OK, QUEUED, QUEUED, b"*2", OK, OK]),
        ([(b"EVAL", b"return redis.call('SET', KEYS[1], ARGV[1])", b"1", b"key", LARGE)], [OK]),
        ([(b"SETRANGE", b"key", b"%d" % (len(LARGE) - 1), b"x")], [b":%d" % len(LARGE)]),
        ([(b"HSET", b"key", b"field", LARGE)], [b":1"])]
    commands: list[Command] = []
    wanted: list[bytes] = []
    for number, (route, replies) in enumerate(routes):
        key = b"large %d" % number
        #  If EXISTS overtook a write that was sent back, it would not find the key.
        commands += [tuple(key if word == b"key" else word for word in words) for words in route] + [(b"EXISTS", key)]
        wanted += [*replies, b":1"]
    client.expect(commands, wanted)


def exercise(cluster: Cluster, limit: int, login: list[Command]) -> None:
    def held(node: Node) -> int:
        stats = node.ask(10, "STATS").value
        return int(stats["used_bytes"] + stats["index_bytes"])

    node = cluster.living[0]
    with contextlib.closing(Client(node, login)) as client, contextlib.closing(Client(node, login)) as other:
        while not node.ask(10, "STATS").value["evicted"]:
            client.write_small(4000)
        with small_writer(other), zgp.Peer(cluster.context, node.endpoint, 60 * PATIENCE) as peer:
            write_by_redis(client)
            wait("the native write succeeds", lambda: peer.ask("PUT", "default", b"native", LARGE).status == zgp.OK, 60)
            wait("the limit holds again", lambda: max(map(held, cluster.living)) < limit * 1.02, 60)
    check(not any(node.ask(10, "STATS").value["nomem"] for node in cluster.living), "a write was rejected")


def scenario() -> None:
    for routers in 1, 3:
        with Cluster(sets={**SETTINGS, "node.routers": routers, "storage.actors": 2}) as cluster:
            cluster.add("n1")
            cluster.nodes["n1"].start().ready()
            exercise(cluster, LIMIT, [])
        say("standalone, node.routers=%d" % routers)
    with SecuredSite(sets={**SETTINGS, "memory.limit": CLUSTER_LIMIT, "storage.log_bytes": "64MiB", "storage.actors": 4}) as site:
        site.serve()
        with open(site.app_key, encoding="ascii") as file:
            secret = dict(line.split() for line in file)["secret"]
        exercise(site, CLUSTER_LIMIT, [(b"AUTH", b"app", secret.encode())])


if __name__ == "__main__":
    main("check_large_evictions", scenario)
