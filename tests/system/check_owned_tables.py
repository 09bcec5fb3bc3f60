#!/usr/bin/python3 -B
"""check_owned_tables: OWN, claims and their fences from a plain socket, on one node and through the failures of a cluster.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import random
import subprocess
import sys
import tempfile
import threading
from typing import Any, Optional

from cluster import BUILD, Node, check, main, say, wait, zgp
from storage import Disk, Site

try:
    import plain_redis
    import redis
except ImportError:
    print("python3-redis is not installed")
    sys.exit(77)

MAP = "default"
HOUR = 3600000
PIECE = 1000
REFUSAL = "only its owner can change"
TRANSIENT = (zgp.MAYBE, zgp.TRYAGAIN, zgp.BUSY, zgp.UNAVAILABLE, zgp.TIMEOUT)

Rows = dict[bytes, Any]


def expect(reply: zgp.Reply, status: int, what: str) -> zgp.Reply:
    check(reply.status == status, "%s: %r" % (what, reply))
    return reply


def numbered(count: int, size: int = 40) -> Rows:
    return {b"row%d" % number: (b"%d" % number).ljust(size, b".") for number in range(count)}


class Owner:
    """The owner of a table, without a session and without automatic renewals."""

    def __init__(self, peer: zgp.Peer, key: bytes, **options: Any) -> None:
        self.peer, self.key, self.token, self.step = peer, key, 0, 0
        self.options = dict({"px": HOUR, "instance": random.randrange(1, 2**53)}, **options)

    def request(self, rows: Rows, **options: Any) -> tuple[Any, ...]:
        self.step += 1
        return "OWN", MAP, self.key, [word for row in rows.items() for word in row], dict(self.options, step=self.step, **options)

    def send(self, rows: Rows, **options: Any) -> zgp.Reply:
        reply: zgp.Reply = self.peer.ask(*self.request(rows, **options))
        if reply.status == zgp.OK:
            self.token = reply.value
            self.options.update(owner=reply.value, stored=reply.version)
        return reply

    def load(self, rows: Rows) -> "Owner":
        items = list(rows.items())
        for at in range(0, max(len(items), 1), PIECE):
            expect(self.send(dict(items[at:at + PIECE]), reset=at == 0, loading=at + PIECE < len(items)), zgp.OK, "a piece")
        return self

    def renew(self) -> int:
        return int(self.peer.ask("RENEW", MAP, self.key, self.token, {"stored": self.options["stored"]}).status)


def read(peer: zgp.Peer, key: bytes) -> Optional[Rows]:
    reply = expect(peer.ask("QUERY", MAP, key, ["HGETALL"]), zgp.OK, "HGETALL")
    return dict(zip(reply.value[::2], reply.value[1::2])) if reply.version else None


def tool(node: Node, *words: str) -> str:
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "--server", node.endpoint, *words], capture_output=True, text=True,
                          timeout=60, check=False)
    check(done.returncode == 0, "zgrid %s: %s" % (" ".join(words), done.stderr))
    return done.stdout


def check_life(peer: zgp.Peer) -> None:
    key = b"life"
    cursor = peer.ask("CHANGES", MAP, key).value[0]
    owner = Owner(peer, key).load({})
    check(read(peer, key) == {} and peer.ask("EXISTS", MAP, key).value == b"hash", "a table without rows does not exist")
    expect(owner.send({b"a": b"1", b"b": b"2", b"absent": None}), zgp.OK, "an update")
    expect(owner.send({b"a": None, b"b": None}, px=300), zgp.OK, "removing all rows")
    wait("the table lapses", lambda: read(peer, key) is None, 10)
    check(owner.renew() == zgp.NOTFOUND, "RENEW does not report the lapse")
    expect(owner.send({b"a": b"1"}), zgp.NOTFOUND, "an update after the lapse")
    changes = peer.ask("CHANGES", MAP, key, cursor, {"elements": True}).value[1]
    seen = [(change[0], change[2] and (change[2]["owned"], change[2]["commands"])) for change in changes]
    check(seen == [("elements", (True, [])), ("elements", (True, [["HSET", b"a", b"1", b"b", b"2"], ["HDEL", b"absent"]])),
                   ("elements", (True, [["HDEL", b"a", b"b"]])), ("expire", None)], "a watcher sees %s" % seen)
    token, rows = owner.token, numbered(2500)
    check(owner.load(rows).token == token and read(peer, key) == rows, "the reload has failed")
    expect(peer.ask("UNKEEP", MAP, key, token), zgp.OK, "UNKEEP")
    check(read(peer, key) is None, "the rows have outlived their owner")


def check_native_writers(peer: zgp.Peer) -> None:
    rows = numbered(1500)
    owner = Owner(peer, b"{t}native").load(rows)
    packed = expect(peer.ask("QUERY", MAP, owner.key, ["PACK"]), zgp.OK, "PACK").value
    expect(peer.ask("UPDATE", MAP, b"forged", ["UNPACK", packed]), zgp.MALFORMED, "a table without an owner")
    edits = [("UPDATE", words) for words in (["HSET", "a", "1"], ["HDEL", "row1"], ["HINCRBY", "n", "1"], ["UNPACK", packed])]
    for op, value in edits + [("EXPIRE", 100), ("PEXPIREAT", 1), ("PERSIST", None), ("RENAME", b"{t}new"), ("COPY", b"{t}new")]:
        reply = expect(peer.ask(op, MAP, owner.key, value), zgp.WRONGTYPE, op)
        check(REFUSAL in reply.meta["error"], "%s is refused with %r" % (op, reply.meta))
        inner = peer.ask("EXEC", MAP, owner.key, [[], [[1, op, MAP, owner.key, value]]]).value[0]
        expect(zgp.reply_of(inner), zgp.WRONGTYPE, op + " in EXEC")
    for other in [b"{t}other"] + [b"other%d" % number for number in range(4)]:
        records = [[1, "PUT", MAP, other, b"x"], [2, "UPDATE", MAP, owner.key, ["HSET", "a", "1"]]]
        expect(peer.ask("TRANSACT", None, None, [[], records]), zgp.WRONGTYPE, "TRANSACT")
        expect(peer.ask("GET", MAP, other), zgp.NOTFOUND, "the other key of a refused transaction")
    check(owner.renew() == zgp.OK and read(peer, owner.key) == rows, "another client has changed the table")


def check_redis_writers(peer: zgp.Peer, client: Any) -> None:
    def in_multi(*words: str) -> None:
        pipeline = client.pipeline()
        pipeline.get("elsewhere").execute_command(*words)
        pipeline.execute()

    def in_pipeline(*words: str) -> None:
        pipeline = client.pipeline(transaction=False)
        pipeline.hlen(words[1]).execute_command(*words).execute_command(*words)
        pipeline.execute()

    def in_script(*words: str) -> None:
        client.eval("return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))", 2, words[1], "{t}new", words[0], *words[2:])

    def in_wide_script(*words: str) -> None:
        client.eval("redis.call('GET', KEYS[2]) return redis.call(ARGV[1], KEYS[1], unpack(ARGV, 2))", 3, words[1], "new",
                    "{t}new", words[0], *words[2:])

    for rows in {}, numbered(3), numbered(8000):
        owner = Owner(peer, b"{t}redis").load(rows)
        for command in ("HSET a 1", "HMSET a 1", "HSETNX a 1", "HDEL row1", "HINCRBY n 1", "HINCRBYFLOAT n 1", "EXPIRE 100",
                        "PEXPIRE 0", "PERSIST", "RENAME {t}new", "RENAME new", "RENAMENX new", "COPY {t}new", "COPY new"):
            name, *arguments = command.split()
            for route in client.execute_command, in_multi, in_pipeline, in_script, in_wide_script:
                if route is in_script and "new" in arguments:  # That script has not declared the key
                    continue
                try:
                    route(name, "{t}redis", *arguments)
                    error = "no error"
                except redis.ResponseError as refusal:
                    error = str(refusal)
                check(REFUSAL in error, "%s by %s gets: %s" % (command, route.__name__, error))
        check(client.hgetall(owner.key) == rows and client.hlen(owner.key) == len(rows), "Redis clients see other rows")
        check(client.type(owner.key) == b"hash" and client.ttl(owner.key) == -1, "the table is not a hash without a TTL")
        check(client.hscan(owner.key, count=10000)[1] == rows and len(client.hrandfield(owner.key, -2)) == 2 * bool(rows),
              "HSCAN or HRANDFIELD is wrong")
        check(owner.renew() == zgp.OK and not client.exists("new", "{t}new"), "a refused command has changed something")


def check_dismissals(peer: zgp.Peer, client: Any) -> None:
    key, plain = b"{t}dismissed", numbered(8000, 50)
    replacements = {"DEL": lambda: client.delete(key),
                    "SET": lambda: client.set(key, "x"),
                    "MULTI": lambda: client.pipeline().delete(key).hset(key, mapping=plain).execute(),
                    "COPY": lambda: peer.ask("COPY", MAP, b"{t}source", key),
                    "COPY in pieces": lambda: client.copy("source", key, replace=True),
                    "RENAME": lambda: client.rename("{t}source", key),
                    "UNKEEP": lambda: peer.ask("UNKEEP", MAP, key, "any"),
                    "KEEP": lambda: peer.ask("KEEP", MAP, key, b"x"),
                    "OWN": lambda: Owner(peer, key).load({})}
    for source in "source", "{t}source":
        client.hset(source, mapping=plain)
    for name, replace in replacements.items():
        owner = Owner(peer, key).load(numbered(1500))
        replace()
        statuses = [owner.renew(), owner.send({b"a": b"1"}).status, owner.send({}, reset=True).status]
        check(statuses == [zgp.REPLACED] * 3, "after %s, the owner gets %s" % (name, statuses))
        if name in ("MULTI", "COPY", "COPY in pieces", "RENAME"):
            check(client.hgetall(key) == plain and client.hset(key, "a", "1") == 1, "%s has not left an ordinary hash" % name)
    owner = Owner(peer, key).load(numbered(1500))
    client.flushdb()
    check(owner.renew() == zgp.NOTFOUND, "a flush is not a lapse")


def check_claims(peer: zgp.Peer) -> None:
    def write(token: int) -> list[int]:
        return [peer.ask("TRANSACT", None, None, [[], [[1, "HELD", MAP, b"rank", token], [2, "PUT", MAP, key, b"x"]]]).status
                for key in (b"{rank}work", b"work1", b"work2")]

    first, second = Owner(peer, b"rank", nx=True), Owner(peer, b"rank", nx=True)
    token = expect(peer.ask(*first.request({}, reset=True)), zgp.OK, "a claim whose reply is lost").value
    check(first.load({}).token == token, "the owner is not recognized after a lost reply")
    expect(second.send({}, reset=True), zgp.EXISTS, "a second claim")
    check(write(token) == [zgp.OK] * 3 and write(token + 1) == [zgp.FENCED] * 3, "the token does not fence transactions")
    expect(first.send({}, px=100), zgp.OK, "a short TTL")
    wait("the claim lapses", lambda: read(peer, b"rank") is None, 10)
    check(write(token) == [zgp.FENCED] * 3, "a lapsed claim still commits")
    check(first.load({}).token > token and write(token) == [zgp.FENCED] * 3, "the old token has come back")
    expect(peer.ask("DESTROY", MAP), zgp.OK, "DESTROY")
    second.load({})
    expect(first.send({}, reset=True), zgp.REPLACED, "a reload under a name that is taken")


def check_routes(node: Node, peer: zgp.Peer) -> None:
    client = plain_redis.connect(node.host, node.client_port, socket_timeout=30)
    check_life(peer)
    check_native_writers(peer)
    check_redis_writers(peer, client)
    check_dismissals(peer, client)
    check_claims(peer)


def check_largest_commit(peer: zgp.Peer) -> None:
    """The largest request fits even if each row is in another node, and watchers still get its rows."""
    owner = Owner(peer, b"large").load(numbered(60000, 450))
    cursor = peer.ask("CHANGES", MAP, owner.key).value[0]
    expect(owner.send(numbered(10000, 830)), zgp.OK, "the largest commit")
    check(peer.ask("CHANGES", MAP, owner.key, cursor, {"elements": True}).value[1][0][0] == "elements", "it has no note")
    expect(owner.send(numbered(10001)), zgp.TOOBIG, "too many rows")
    expect(owner.send({b"a": bytes(8 << 20)}), zgp.TOOBIG, "too many bytes")
    expect(peer.ask("UNKEEP", MAP, owner.key, owner.token), zgp.OK, "UNKEEP")
    wait("the nodes are freed", lambda: peer.ask("STATS").value["used_bytes"] < 100000, 60)


def check_standalone() -> None:
    with Disk(sync="no") as disk:
        disk.begin()
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            check_routes(disk.node, peer)
            check_largest_commit(peer)
            expect(Owner(peer, b"listed").send(numbered(7), reset=True, loading=True), zgp.OK, "a piece")
            check("7 (loading)" in tool(disk.node, "kept", "listed"), "zgrid kept does not show the rows")
            rows = json.loads(tool(disk.node, "kept", "rank", "--json"))["rows"]
            check([(row["type"], row["rows"]) for row in rows] == [("table", 0)], "zgrid kept lists %s" % rows)
    say("a standalone node passed")


def check_memory_limit(policy: str) -> None:
    """A table displaces cached entries but is never evicted itself, and a full node still lets rows be removed."""
    with Disk(sync="no", sets={"memory.limit": "8MiB", "memory.policy": policy}) as disk:
        disk.begin()
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            owner, pieces = Owner(peer, b"index").load(numbered(1000, 400)), 0
            if policy != "none":
                peer.batch([("PUT", MAP, b"%d" % number, bytes(20000)) for number in range(600)])

            def grow() -> bool:
                reply = owner.send({b"%d/%d" % (pieces, row): bytes(400) for row in range(200)})
                check(reply.status in (zgp.OK, zgp.NOMEM), "an update gets %r" % (reply,))
                return bool(reply.status == zgp.OK)

            while pieces < 40:  # A node that is busy evicting may refuse rows for a moment
                wait("the table displaces cached entries", grow, 10)
                pieces += 1
            while grow():
                pieces += 1
                check(pieces < 120, "the table has exceeded the limit")
            check(len(read(peer, owner.key) or ()) == 1000 + 200 * pieces, "rows were evicted")
            rest = (8 << 20) - 400 * 200 * pieces
            wait("no rows count as evictable", lambda: peer.ask("STATS").value["evictable_bytes"] < rest, 10)
            expect(owner.send(dict.fromkeys(numbered(1000))), zgp.OK, "removing rows on a full node")
            expect(owner.send({}, reset=True), zgp.OK, "removing all rows")
            wait("there is room again", lambda: owner.send(numbered(1000, 400)).status == zgp.OK, 30)


def check_cache_timeouts() -> None:
    with Disk(sync="no") as disk:
        disk.begin()
        disk.admin("map", MAP, "ttl", "300")
        disk.admin("map", MAP, "idle", "1000")
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            owner = Owner(peer, b"index").load(numbered(1500))
            peer.ask("PUT", MAP, b"cached", b"x", {"px": HOUR})
            wait("the other entry is idle", lambda: peer.ask("SIZE", MAP, None, None, {"skipkept": True}).value == 0, 30)
            check(owner.renew() == zgp.OK and read(peer, owner.key) == numbered(1500), "the table has timed out")


def size_of(directory: str) -> int:
    return sum(os.path.getsize(os.path.join(path, name)) for path, _, names in os.walk(directory) for name in names)


def check_copies() -> None:
    """Copies omit a table and its nodes, even while it changes. A saved value replaces a table, and a restore is a lapse."""
    plain = numbered(300)
    with Disk(sync="no") as source, Disk(sync="no") as target, tempfile.TemporaryDirectory() as directory:
        source.begin()
        target.begin()
        backup, dump = os.path.join(directory, "backup"), os.path.join(directory, "dump")
        with zgp.Peer(source.context, source.node.endpoint, 30) as old, zgp.Peer(target.context, target.node.endpoint, 30) as new:
            old.ask("UPDATE", MAP, b"config", ["HSET", *(word for row in plain.items() for word in row)])
            rows = {field: os.urandom(200) for field in numbered(5000)}
            busy = Owner(old, b"busy").load(rows)
            saving = threading.Thread(target=tool, args=(source.node, "backup", backup))
            saving.start()
            while saving.is_alive():
                busy.load(rows)
            saving.join()
            check(size_of(backup) < 200000, "the backup has %d bytes" % size_of(backup))
            with open(dump, "w", encoding="utf-8") as file:
                check(file.write(tool(source.node, "dump")) < 100000, "the dump has the table")
            for words in (("restore", backup), ("restore", backup, "--map", MAP), ("restore", backup, "--map", MAP, "--merge"),
                          ("load", dump), ("import", source.node.endpoint.replace("tcp", "redis"))):
                replaced, other = (Owner(new, key).load(numbered(1500)) for key in (b"config", b"other"))
                tool(target.node, *words)
                check(read(new, b"config") == plain and read(new, b"busy") is None, "%s has copied other rows" % (words,))
                check(replaced.renew() == zgp.REPLACED, "%s has not dismissed the owner" % (words,))
                is_whole = words == ("restore", backup)
                check(other.renew() == (zgp.NOTFOUND if is_whole else zgp.OK), "%s has the wrong effect on a table" % (words,))
                if is_whole:
                    check(new.ask("STATS").value["used_bytes"] < 100000, "the restore has brought nodes without a head")
            check_mirror(source.node, target.node, busy, new)
    say("dumps, backups and mirrors passed")


def check_mirror(source: Node, target: Node, busy: Owner, new: zgp.Peer) -> None:
    def catch_up(key: bytes) -> None:
        busy.peer.ask("PUT", MAP, key, b"x")
        wait("the mirror catches up", lambda: new.ask("GET", MAP, key).status == zgp.OK, 60)
        check(read(new, busy.key) is None, "the mirror has copied a table")

    command = [os.path.join(BUILD, "zgrid"), "--server", source.endpoint, "--map", MAP, "mirror", target.endpoint, "--replace"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as mirror:
        try:
            catch_up(b"{busy}1")
            expect(busy.load(numbered(1500)).send({b"a": b"1"}), zgp.OK, "an update")
            catch_up(b"{busy}2")
            check(read(new, b"other") == numbered(1500), "the mirror has removed a table of its target")
            Owner(busy.peer, b"config").load({b"a": b"1"})
            wait("the mirror removes the hash that a table has replaced", lambda: read(new, b"config") is None, 60)
        finally:
            mirror.terminate()


class Writer(threading.Thread):
    """Changes tables through any member, and sends unanswered rows again with the next step. No table may lapse."""

    def __init__(self, site: Site, owners: list[Owner], rows: Rows) -> None:
        super().__init__()
        self.site, self.owners, self.ends, self.fault, self.commits = site, owners, threading.Event(), "", 0
        self.rows = {owner.key: dict(rows) for owner in owners}

    def run(self) -> None:
        peers = [zgp.Peer(self.site.context, node.endpoint, 0.5) for node in self.site.living]
        pending: dict[bytes, Rows] = {owner.key: {} for owner in self.owners}
        while not self.fault and (not self.ends.wait(0.05) or any(pending.values())):
            for owner in self.owners:
                if not self.ends.is_set():
                    pending[owner.key][b"row%d" % random.randrange(3000)] = random.choice([None, b"%d" % owner.step])
                self.commit(owner, peers, pending[owner.key])
        for peer in peers:
            peer.close()

    def await_commits(self, count: int) -> None:
        wanted = self.commits + count
        wait("the owners write again", lambda: self.fault or self.commits >= wanted, 60)

    def commit(self, owner: Owner, peers: list[zgp.Peer], pending: Rows) -> None:
        owner.peer = peers[0]
        try:
            status = owner.send(pending, deadline=200).status
        except zgp.Failure:
            peers.append(peers.pop(0))
            return
        if status == zgp.OK:
            self.rows[owner.key].update(pending)
            self.commits += 1
            pending.clear()
        elif status not in TRANSIENT:
            self.fault = "%r gets status %d" % (owner.key, status)


def check_cluster() -> None:
    with Site(sets={"cluster.partitions": 6}, profile="lan") as site:
        site.begin_all()
        site.wait_settled(3)
        with zgp.Peer(site.context, site.nodes["n1"].endpoint, 30) as peer:
            check_routes(site.nodes["n1"], peer)
            owners = [Owner(peer, b"worker%d" % number).load(numbered(3000)) for number in range(6)]
            claim = Owner(peer, b"claim", nx=True)
            token = peer.ask(*claim.request({}, reset=True)).value
            for owner in owners:
                expect(owner.send({}, px=10000), zgp.OK, "a shorter TTL")
                owner.options["px"] = 10000
        writer = Writer(site, owners, numbered(3000))
        writer.start()
        try:
            for names in [[name] for name in site.names] + [site.names]:
                site.end(*names)
                if len(names) == 1:
                    wait("the failover", lambda: all(row[2] not in names for row in site.newest()["table"]), 60)
                site.begin_all()
                site.wait_settled(3)
                writer.await_commits(2 * len(owners))
        finally:
            writer.ends.set()
            writer.join()
        check(not writer.fault, writer.fault)
        with zgp.Peer(site.context, site.nodes["n1"].endpoint, 30) as peer:
            for key, rows in writer.rows.items():
                check(read(peer, key) == {field: value for field, value in rows.items() if value}, "%r has other rows" % key)
            claim.peer = peer
            check(claim.load({}).token == token, "the instance has not survived the failures")
            tool(site.nodes["n1"], "verify")
            wait("the tables lapse without their owners", lambda: all(read(peer, key) is None for key in writer.rows), 30)


def scenario() -> None:
    check_standalone()
    for policy in "lru", "none":
        check_memory_limit(policy)
    check_cache_timeouts()
    check_copies()
    check_cluster()


main("owned tables", scenario, 400)
