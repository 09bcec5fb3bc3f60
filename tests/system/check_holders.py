#!/usr/bin/python3 -B
"""check_holders: zgrid locks, kept, lapses and revoke, by every route and through the failures of a cluster.
ENTRIES sets the length of the long list.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import socket
import time
from collections.abc import Iterator
from typing import Any

from check_cluster_keys import context_of, tool
from cluster import check, main, say, wait, zgp
from secured import HOSTS, SecuredSite
from storage import Disk

ENTRIES = int(os.environ.get("ENTRIES", "5000"))
FORGED = {"px": 3600000, "origin": "admin 192.0.2.1"}
KEYS = list(zgp.tag_for_each_partition(6))
Rows = dict[str, dict[str, Any]]


def expect(reply: Any, status: int = zgp.OK) -> Any:
    check(reply.status == status, "expected status %d: %r" % (status, reply))
    return reply.value


def by_key(output: str) -> Rows:
    return {row["key"]: row for row in json.loads(output.splitlines()[-1])["rows"]}


@contextlib.contextmanager
def connect(key_file: str, endpoint: str) -> Iterator[Any]:
    with context_of(key_file) as context, zgp.Peer(context, endpoint, 30) as peer:
        yield peer


def storage_endpoints(peer: Any) -> set[str]:
    return set(peer.ask("ROUTES").value["endpoints"])


def redis(endpoint: str, *commands: str) -> None:
    host, port = endpoint.removeprefix("tcp://").rsplit(":", 1)
    with socket.create_connection((host, int(port)), 30, ("127.0.0.9", 0)) as line, line.makefile("rb") as replies:
        for command in commands:
            line.sendall(command.encode() + b"\r\n")
            reply = replies.readline()
            check(reply[:1] in (b"+", b"$"), "%s: %r" % (command.split()[0], reply))


def check_standalone() -> None:
    with Disk() as disk:
        disk.begin("--set", "storage.actors=3", "--set", "stats.sampling=0")

        def rows(*words: str) -> Rows:
            return by_key(tool("-s", disk.node.endpoint, "--json", *words))

        with zgp.Peer(disk.context, disk.node.endpoint, 60) as peer:
            token = expect(peer.ask("TRYLOCK", "default", b"quick", None, FORGED))
            expect(peer.ask("LOCK", "default", b"patient", None, FORGED))
            redis(disk.node.endpoint, "DM.LOCK default redis 1")
            for first in range(0, ENTRIES, 500):
                peer.batch([("KEEP", "workers", b"%d" % number, b"", FORGED) for number in range(first, first + 500)])
            expect(peer.ask("REVOKE", "default", b"quick"))
            stats = peer.stats()
            check((stats["locks_held"], stats["lock_revoked"]) == (3, 1), "the locks are miscounted")
            wait("the entries are counted", lambda: peer.stats()["kept_entries"] == ENTRIES, 30)
        with open(disk.node.log, encoding="utf-8") as log:
            check("REVOKE default quick" in log.read(), "the revocation is not logged")
        disk.node.leave()
        disk.begin()
        started = time.monotonic()
        kept, locks = rows("kept"), rows("locks")
        say("listed %d entries in %.1f s" % (len(kept), time.monotonic() - started))
        check(len(kept) == ENTRIES and len(locks) == 3, "rows are missing")
        check(locks["redis"]["address"].startswith("127.0.0.9"), "the Redis client is %s" % locks["redis"])
        check(all(row["address"].startswith("127.") and not row["user"] for row in [*kept.values(), *locks.values()]),
              "a client has chosen its origin: %s" % locks)
        check(list(rows("locks", "pat")) == ["patient"] and not rows("locks", "--map", "other"), "a filter has no effect")
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            expect(peer.ask("LEASE", "default", b"quick", token), zgp.NOSUCHLOCK)


def take_by_every_route(site: SecuredSite) -> dict[bytes, int]:
    """Returns the tokens of the locks that went through a router."""
    with connect(site.app_key, site.nodes["n1"].endpoint) as peer:
        tokens = {key: expect(peer.ask("TRYLOCK", "jobs", key, None, FORGED)) for key in KEYS}
        for key in KEYS:
            expect(peer.ask("KEEP", "jobs", key, b"", FORGED))
        endpoints = storage_endpoints(peer)
    for endpoint in endpoints:
        with connect(site.app_key, endpoint) as peer:
            peer.batch([("LOCK", "open", b"direct", None, FORGED), ("KEEP", "open", b"direct", b"", FORGED)])
    with open(site.app_key, encoding="ascii") as file:
        secret = next(line.split()[1] for line in file if line.startswith("secret"))
    for node in site.nodes.values():
        redis(node.endpoint, "AUTH app " + secret, "DM.LOCK jobs {redis}%s 5" % node.name)
    return tokens


def check_waiter(site: SecuredSite) -> None:
    with connect(site.admin_key, site.nodes["n1"].endpoint) as admin, connect(site.app_key, site.nodes["n2"].endpoint) as app:
        token = expect(admin.ask("TRYLOCK", "jobs", b"handed", None, FORGED))
        request = app.request("LOCK", "jobs", b"handed", None, dict(FORGED, wait=60000))
        app.send(zgp.body(request))
        wait("the waiter is listed", lambda: "app@127." in site.tool("locks", "handed"), 30)
        check("admin@127." in site.tool("--map", "jobs", "revoke", "handed"), "revoke does not name the holder")
        expect(admin.ask("UNLOCK", "jobs", b"handed", token))
        expect(app.wait([request[0]])[0])
        expect(app.ask("REVOKE", "jobs", b"handed"), zgp.DENIED)
    check(by_key(site.tool("--json", "lapses"))["handed"]["cause"] == "revoked", "the lapse is not listed")


def check_permissions(site: SecuredSite) -> None:
    key_file, router = site.path("viewer.key"), site.nodes["n1"].endpoint
    for table, allowed in (("locks", {b"direct"}), ("kept", {b"direct"}), ("lapses", set())):
        listed = by_key(tool("-s", router, "--key", key_file, "--json", table))
        check({key.encode() for key in listed} == allowed, "the viewer sees %s" % listed)
        with connect(key_file, router) as peer:
            pages = [peer.ask("STATS", "admin", None, table + suffix, {"relayed": True}) for suffix in ("", "@n2", "@n3")]
            endpoints = storage_endpoints(peer)
        for endpoint in endpoints:
            with connect(key_file, endpoint) as peer:
                pages.append(peer.ask("STATS", "admin", None, table, {"relayed": True}))
        check({row["key"] for page in pages for row in expect(page)["rows"]} == allowed, "STATS shows %s" % pages)


def holdings(site: SecuredSite) -> set[tuple[Any, ...]]:
    wait("all partitions are served", lambda: not any(site.state(node)["health"]["unavailable"] for node in site.living), 60)
    return {(table, key, row["user"], row["address"], row["acquired_at"], row.get("state"))
            for table in ("locks", "kept") for key, row in by_key(site.tool("--json", table)).items()}


def check_cluster() -> None:
    with SecuredSite(sets={"cluster.partitions": 6}) as site:
        tool("keys", "user", "viewer", "monitor", "read:open", "--dir", site.keys, "--members", HOSTS,
             "--key", site.path("viewer.key"))
        site.serve()
        tokens = take_by_every_route(site)
        check_waiter(site)
        check_permissions(site)
        with connect(site.admin_key, site.nodes["n1"].endpoint) as peer:
            output = repr([peer.ask("REVOKE", "jobs", key) for key in KEYS]) + site.tool("--json", "locks")
        check(not any(str(token) in output for token in tokens.values()), "a token is shown")
        audit = [line for name in site.names for line in site.said(name).splitlines() if "REVOKE jobs {" in line]
        check(len(audit) == len(KEYS) and all("user=admin" in line for line in audit), "the audit log has %s" % audit)
        before = holdings(site)
        check(len(before) == 2 * len(KEYS) + 6 and all(row[2] == "app" and row[3].startswith("127.") for row in before),
              "wrong holders: %s" % before)

        site.end("n2")
        wait("the failover", lambda: all(row[2] != "n2" for row in site.newest()["table"]), 60)
        with connect(site.app_key, site.nodes["n1"].endpoint) as peer:
            for key, token in tokens.items():
                expect(peer.ask("LEASE", "jobs", key, token), zgp.NOSUCHLOCK)
                expect(peer.ask("TRYLOCK", "jobs", key), zgp.LOCKED)
        site.serve()
        check(holdings(site) == before, "a failover has changed the lists")
        site.end(*site.names)
        site.serve()
        check(holdings(site) == before, "a restart has changed the lists")
        site.add("n4")
        site.begin("n4")
        site.nodes["n4"].ready()
        site.wait_settled(4)
        check(any(row[2] == "n4" for row in site.newest()["table"]), "no partition has moved")
        check(holdings(site) == before, "a migration has changed the lists")


def scenario() -> None:
    check_standalone()
    check_cluster()


if __name__ == "__main__":
    main("holders of locks and kept entries", scenario)
