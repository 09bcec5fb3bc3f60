#!/usr/bin/python3 -B
"""check_redis_import: `zgrid import` copies real Redis servers and clusters, follows their changes, and reports bad
sources. Olric is represented by a zgrid gateway, and also by real servers if `make interop` has built them.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import select
import signal
import socket
import subprocess
import tempfile
import threading

import servers
from imports import Tool, collections, contents, dump, send_all, start_import
from servers import BUILD, Redis, check, say, wait
from wire import Wire

OLRIC = os.path.join(os.environ.get("REDIS_RECIPES", os.path.join(BUILD, "redis-recipes")), "olric_server")
SECRET = "hush-hush"
VALUE_MAX = 500000


def url_of(server, path="", login="", scheme="redis"):
    return "%s://%s%s:%d%s" % (scheme, login, *server.address, path)


def entries(grid, name):
    return dump(name, "-s", grid.endpoints)


def fill(wire, count, prefix="key"):
    send_all(wire, (("SET", "%s:%d" % (prefix, number), number) for number in range(count)))
    return {"%s:%d" % (prefix, number): (str(number), False) for number in range(count)}


def copies_types_databases_and_ttls(grid, target):
    with Redis() as redis, Wire(redis.address) as source:
        fill(source, 3000)
        send_all(source, [
            ("SET", b"\0\xff\r\n", bytes(range(256))), ("SET", "", ""), ("SET", "session", "s", "EX", 5000),
            ("SET", "far", "f", "EX", 10 ** 12), ("SET", "large", "x" * VALUE_MAX),
            ("HSET", "hash", "b", "2", "a", "1"), ("EXPIRE", "hash", 5000),
            ("SELECT", 3), ("SET", "other", "3"), ("SELECT", 0)])
        summary = start_import(grid, url_of(redis)).ends(0).lines[-1]
        check((summary["copied"], summary["verified"], summary["maps"]) == (3007, 3007, 2), "summary: %s" % summary)
        check(target.value("DBSIZE") == 3006, "database 0 goes into the gateway's map")
        check(target.value("MGET", b"\0\xff\r\n", "", "key:2999") == [bytes(range(256)), b"", b"2999"], "the values")
        check(target.value("HGET", "hash", "b") == b"2", "the gateway can read a copied hash")
        for key in "session", "hash":
            check(4000 < target.value("TTL", key) <= 5000, "the TTL of " + key)
        check(target.value("TTL", "far") > 10 ** 9 and target.value("TTL", "key:0") == -1, "long and absent TTLs")
        check(entries(grid, "app:3") == {"other": ("3", False)}, "database 3 has its own map")

        send_all(source, [("XGROUP", "CREATE", "stream", "workers", 0, "MKSTREAM"),
                          ("SET", "huge", "x" * (VALUE_MAX + 1)), ("SET", "k" * 70000, 1),
                          ("HSET", "wide", "field", "x" * (VALUE_MAX + 1)), ("DEL", "key:0")])
        again = start_import(grid, url_of(redis)).ends(6)
        skipped = again.listed("skipped")
        check(len(skipped) == 3 and "value_max" in skipped["huge"]
              and "key_max" in skipped["k" * 70000] and "value_max" in skipped["wide"], "skipped: %s" % skipped.values())
        check(not again.listed("different") and target.value("EXISTS", "key:0"), "other keys in the target stay")
        check(target.value("XINFO", "GROUPS", "stream") and not target.value("EXISTS", "wide"), "the wrong keys are copied")
        start_import(grid, url_of(redis), "--replace").ends(6)
        check(not target.value("EXISTS", "key:0"), "--replace deletes the keys that the source lacks")

        grid.admin("map", "timed", "ttl", "3600000")
        start_import(grid, url_of(redis, "/3"), "--map", "timed").ends(0)
        check(entries(grid, "timed") == {"other": ("3", False)}, "a map's default TTL is not applied")


def copies_collections(grid, target):
    with Redis() as redis, Wire(redis.address) as source:
        send_all(source, [*collections("small:", 3), *collections("}large:", 11000)])
        send_all(target, [("SET", "}large:list", "old"), ("SADD", "small:set", "old"), ("SADD", "}large:set", "old")])
        before = target.value("DBSIZE")
        check(start_import(grid, url_of(redis)).ends(0).lines[-1]["verified"] == 12, "all collections are verified")
        check(target.value("DBSIZE") == before + 9, "no temporary key remains")
        for prefix in "small:", "}large:":
            check(contents(target, prefix) == contents(source, prefix), "the elements and TTLs of " + prefix)
        #  The large list exceeds the target's limits.value_max, so verification has to shrink its pages
        send_all(source, [("FLUSHALL",), ("RPUSH", "small", 1), ("RPUSH", "large", *["x" * 1000] * 600)])
        start_import(grid, url_of(redis), "--map", "timed", "--replace").ends(0)
        check([timed for _, timed in entries(grid, "timed").values()] == [False] * 2, "a map's default TTL is not applied")
        grid.admin("map", "loose", "mode", "ap")
        check("AP map" in start_import(grid, url_of(redis), "--map", "loose").ends(6).listed("skipped")["large"], "AP maps")


def replaces_safely(grid):
    with Redis() as redis, Wire(redis.address) as source:
        def run(*flags):
            return start_import(grid, url_of(redis), "--map", "safe", *flags)

        def text(*flags):
            return subprocess.run([os.path.join(BUILD, "zgrid"), "-s", grid.endpoints, "--map", "safe", "import",
                                   url_of(redis), *flags], capture_output=True, text=True, timeout=90, check=False).stderr

        run("--replace").ends(0)
        send_all(source, [("SET", "a", 1), ("SET", "b", 1), ("SELECT", 15), ("SET", "stale", 1)])
        run().ends(0)
        send_all(source, [("FLUSHALL",), ("SELECT", 0)])
        for flags in ["--replace"], ["--follow"], ["--follow", "--replace"]:
            run(*flags).ends(1, "EXISTS", "the source is empty", "--map safe destroy", "Nothing was changed")
        check(len(entries(grid, "safe")) == 2, "an empty source does not erase the copy")

        source.value("SET", "a", 2)
        errors = text("--follow")
        check("has 1 key that" in errors and "(null)" not in errors, errors)
        summary = start_import(grid, url_of(redis, "/0"), "--map", "safe", "--replace").ends(0).lines[-1]
        check(summary["deleted"] == 1 and entries(grid, "safe:15"), "only the named database is replaced: %s" % summary)
        errors = text("--replace")
        check("copied 1 key into 2 maps" in errors and "1 deleted" in errors, errors)
        check(not entries(grid, "safe:15"), "the map of an empty database is emptied")


def notices_evictions(grid):
    grid.admin("map", "small", "max_entries", "100", "policy", "lru")
    with Redis() as redis, Wire(redis.address) as source:
        fill(source, 500)
        done = start_import(grid, url_of(redis), "--map", "small").ends(6, None, "evicted")
        check(set(done.listed("different").values()) == {"missing from the target"}, "verification lists lost keys")


@contextlib.contextmanager
def impostor(reply):
    """A server that answers its first client with these bytes."""
    def serve():
        with contextlib.suppress(OSError), listener.accept()[0] as connection:
            while connection.recv(4096):
                connection.sendall(reply)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield "redis://:%s@127.0.0.1:%d" % (SECRET, listener.getsockname()[1])


def rejects_bad_sources(grid):
    def refused(url, code, status, phrase, *flags):
        errors = start_import(grid, url, "--map", "bad", *flags).ends(code, status, phrase, "Nothing was changed").errors
        check("hush" not in errors, "the password is shown: " + errors)

    refused("http://:%s@host" % SECRET, 2, "MALFORMED", "redis://")
    refused("redis://127.0.0.1:%d" % servers.cluster.free_ports("127.0.0.1", 1)[0], 3, "UNAVAILABLE", "cannot connect")
    with impostor(b"HTTP/1.1 400 Bad Request\r\n\r\n") as url:
        refused(url, 5, "WRONGTYPE", "not a Redis")
    with impostor(b"-ERR unknown command 'AUTH', with args beginning with: '%s'\r\n" % SECRET.encode()) as url:
        refused(url, 5, "DENIED", "password")
    with impostor(b"") as url:
        refused(url + "?timeout=0.1", 3, "TIMEOUT", "did not answer")
    with Redis("--requirepass", SECRET) as redis, Wire(redis.address) as source:
        rights = ("~*", "+@read", "+@connection", "+info", "+cluster|slots")
        send_all(source, [("AUTH", SECRET), ("SET", "key", "value"), ("ACL", "SETUSER", "ann", "on", ">" + SECRET, *rights)])
        login = "ann:%s@" % SECRET
        refused(url_of(redis), 5, "DENIED", "requires a password")
        refused(url_of(redis, login=":hush-wrong@"), 5, "DENIED", "rejected the user name or password")
        refused(url_of(redis, "/99", login), 2, "MALFORMED", "database number")
        refused(url_of(redis, "", login, "olric"), 5, "BADOP", "use redis://")
        refused(url_of(redis, "", login), 5, "DENIED", "+subscribe", "--follow")
        check(entries(grid, "bad") == {}, "a failed check changes nothing")
        start_import(grid, url_of(redis), "--map", "bad", ZGRID_IMPORT_PASSWORD=SECRET).ends(0)
        start_import(grid, url_of(redis, "", "ann@"), "--map", "bad", "--check", ZGRID_IMPORT_PASSWORD=SECRET).ends(0)
        start_import(grid, url_of(redis, "", SECRET + "@"), "--map", "bad", ZGRID_IMPORT_PASSWORD="other").ends(0)
        send_all(source, [("ACL", "SETUSER", "ann", "&__redis__:invalidate", "+subscribe")])
        with start_import(grid, url_of(redis, "", login), "--map", "bad", "--follow") as tool:
            tool.until_following()
            tool.stop()


@contextlib.contextmanager
def failing_proxy(redis, budget):
    """Forwards two connections, and closes each after this many bytes of replies."""
    def serve(left):
        with contextlib.suppress(OSError), listener.accept()[0] as client, socket.create_connection(redis.address) as server:
            while left > 0:
                ready = select.select([client, server], [], [])[0][0]
                data = ready.recv(min(left, 65536))
                (client if ready is server else server).sendall(data)
                left = left - len(data) * (ready is server) if data else 0
    with socket.create_server(("127.0.0.1", 0)) as listener:
        for _ in range(2):
            threading.Thread(target=serve, args=(budget,), daemon=True).start()
        yield "redis://127.0.0.1:%d" % listener.getsockname()[1]


def reports_a_source_that_goes_away(grid):
    with Redis() as redis, Wire(redis.address) as source:
        expected = fill(source, 6000)
        with failing_proxy(redis, 80000) as url:
            start_import(grid, url, "--map", "cut").ends(6, "UNAVAILABLE", "lost the connection", "run this command again")
        check(0 < len(entries(grid, "cut")) < 6000, "the source has gone away midway")
        start_import(grid, url_of(redis), "--map", "cut").ends(0)
        check(entries(grid, "cut") == expected, "a second run completes the copy")


def uses_tls(grid):
    with tempfile.TemporaryDirectory() as directory:
        key, certificate = os.path.join(directory, "key"), os.path.join(directory, "crt")
        servers.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", key, "-out", certificate,
                     "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1"])
        port = servers.cluster.free_ports("127.0.0.1", 1)[0]
        with Redis("--tls-port", str(port), "--tls-cert-file", certificate, "--tls-key-file", key,
                   "--tls-ca-cert-file", certificate) as redis, Wire(redis.address) as source:
            expected = fill(source, 3000)
            url = "rediss://127.0.0.1:%d" % port
            untrusted = start_import(grid, url, "--map", "tls")
            untrusted.process.wait()
            if "this build has no TLS" in untrusted.errors:
                return
            untrusted.ends(5, "DENIED", "not trusted")
            start_import(grid, "{0}?ca={1}&cert={1}&cert_key={2}".format(url, certificate, key), "--map", "tls").ends(0)
            check(entries(grid, "tls") == expected, "the keys arrive over TLS")


def follows_changes(grid):
    with Redis() as redis, Wire(redis.address) as source:
        def arrives(what, name, expected):
            tool.until(what, lambda: entries(grid, name) == expected)

        Tool("-s", grid.endpoints, "--map", "live", "put", "foreign", "1").ends(0)
        expected = fill(source, 2000)
        start_import(grid, url_of(redis), "--map", "live", "--follow").ends(1, "EXISTS", "--replace")
        check(len(entries(grid, "live")) == 1, "--follow deletes no foreign keys without --replace")
        with start_import(grid, url_of(redis), "--map", "live", "--follow", "--replace") as tool:
            while {"stage": "following"} not in tool.lines and tool.process.poll() is None:
                expected["key:7"] = (str(source.value("INCR", "key:7")), False)
            send_all(source, [("DEL", "key:1", "key:3"), ("EXPIRE", "key:2", 5000), ("LPUSH", "key:3", 1),
                              ("RENAME", "key:4", "renamed"), ("PEXPIRE", "key:5", 1),
                              ("SET", "key:6", 6, "EX", 5000), ("PERSIST", "key:6")])
            expected.update({"key:2": ("2", True), "renamed": expected.pop("key:4"),
                             "key:3": (("list", ["1"], None), False)})
            del expected["key:1"], expected["key:5"]
            arrives("writes, deletes and TTLs arrive", "live", expected)
            send_all(source, [*(("RPUSH", "key:3", number) for number in range(2, 2000)), ("LPOP", "key:3")])
            expected["key:3"] = (("list", [str(number) for number in range(2, 2000)], None), False)
            arrives("a large list arrives", "live", expected)
            send_all(source, [("SELECT", 1), ("SET", "key:0", "one"), ("SELECT", 0)])
            arrives("a new database arrives", "live:1", {"key:0": ("one", False)})
            send_all(source, [("FLUSHDB",), ("SET", "after", "flush")])
            arrives("a flush arrives", "live", {"after": ("flush", False)})
            source.value("SWAPDB", 0, 1)
            arrives("a swap arrives", "live", {"key:0": ("one", False)})
            send_all(source, [("MULTI",), ("CLIENT", "KILL", "TYPE", "pubsub"), ("DEL", "key:0"), ("SET", "a", 1), ("EXEC",)])
            arrives("changes that were not reported arrive", "live", {"a": ("1", False)})

            servers.cluster.stand_still(tool.process.pid)
            expected = {**fill(source, 5000, "last"), "a": ("1", False),
                        "set": (("set", sorted(map(str, range(900))), None), False)}
            source.value("SADD", "set", *range(900))
            tool.process.send_signal(signal.SIGTERM)
            tool.process.send_signal(signal.SIGCONT)
            check(tool.ends(0).lines[-1]["verified"] == 5003, "summary: %s" % tool.lines[-1])
            check(entries(grid, "live") == expected, "the changes before the signal are drained")

        with start_import(grid, url_of(redis), "--map", "live", "--follow") as tool:
            tool.until_following()
            redis.process.kill()
            tool.ends(6, "UNAVAILABLE", "lost the connection", "incomplete", "still has its data")
        check(entries(grid, "live") == expected, "the copy survives its source")


def copies_a_cluster(grid):
    with contextlib.ExitStack() as stack:
        buses = servers.cluster.free_ports("127.0.0.1", 2)
        nodes = [stack.enter_context(Redis("--cluster-enabled", "yes", "--cluster-port", str(bus))) for bus in buses]
        first, second = (stack.enter_context(Wire(node.address)) for node in nodes)
        send_all(first, [("CLUSTER", "ADDSLOTSRANGE", 0, 8191)])
        start_import(grid, url_of(nodes[0]), "--map", "shards").ends(3, "UNAVAILABLE", "slot 8192")
        send_all(second, [("CLUSTER", "ADDSLOTSRANGE", 8192, 16383), ("CLUSTER", "MEET", *nodes[0].address, buses[0])])
        wait("a cluster", lambda: all(b"state:ok" in wire.value("CLUSTER", "INFO") for wire in (first, second)), 60)
        expected = {**fill(first, 1000, "{b}"), **fill(second, 1000, "{a}")}
        start_import(grid, url_of(nodes[1]), "--map", "shards").ends(0)
        check(entries(grid, "shards") == expected, "all primaries are copied")
        first.value("CLUSTER", "SETSLOT", 1, "MIGRATING", second.value("CLUSTER", "MYID"))
        start_import(grid, url_of(nodes[1]), "--check").ends(3, "UNAVAILABLE", "migrating a slot")
        first.value("CLUSTER", "SETSLOT", 1, "STABLE")
        with start_import(grid, url_of(nodes[0]), "--map", "shards", "--follow") as tool:
            tool.until_following()
            send_all(first, [("DEL", "{b}:0")])
            send_all(second, [("SET", "{a}:0", "new", "EX", 5000)])
            del expected["{b}:0"]
            tool.until("both primaries are followed", lambda: entries(grid, "shards") == {**expected, "{a}:0": ("new", True)})
            send_all(first, [("CLUSTER", "SETSLOT", 0, "NODE", second.value("CLUSTER", "MYID"))])
            tool.ends(6, "UNAVAILABLE", "reshard")


def copies_dmaps(grid, address, prefix):
    with Wire(address) as source:
        send_all(source, (("DM.PUT", prefix + "users", "key:%d" % number, number) for number in range(2000)))
        send_all(source, [("DM.PUT", prefix + "sessions", "ann", "s", "EX", 5000)])
    url = "olric://%s:%d" % address
    start_import(grid, url, "--follow").ends(2, "MALFORMED", "without --follow")
    start_import(grid, url + "/typo").ends(1, "NOTFOUND", "no DMap")
    check(start_import(grid, url).ends(0).lines[-1]["verified"] == 2001, "all DMaps are copied")
    check(entries(grid, prefix + "users") == {"key:%d" % number: (str(number), False) for number in range(2000)}, "the values")
    start_import(grid, "%s/%ssessions" % (url, prefix), "--map", prefix + "renamed").ends(0)
    line, = Tool("-s", grid.endpoints, "--map", prefix + "renamed", "dump").ends(0).lines
    check(4000000 < line["ttl_ms"] <= 5000000, "the TTL: %s" % line)


def copies_compacted_olric(grid, *ports):
    """Compaction removes tables, and Olric's own scan then skips the table after each gap."""
    def scan(wire, partition):
        cursor, keys = wire.value("DM.SCAN", partition, "gaps", 0, "COUNT", 1000)
        while cursor != b"0":
            cursor, more = wire.value("DM.SCAN", partition, "gaps", cursor, "COUNT", 1000)
            keys += more
        return keys

    names = ["key:%d" % number for number in range(7000)]
    kept = {key for number, key in enumerate(names) if number // 1400 % 2 == 0}
    with Wire(("127.0.0.1", ports[0])) as first, Wire(("127.0.0.1", ports[1])) as second:
        send_all(first, (("DM.PUT", "gaps", key, "x" * 200) for key in names))
        send_all(first, (("DM.DEL", "gaps", key) for key in names if key not in kept))
        wait("Olric's scan misses keys",
             lambda: kept - {key.decode() for wire in (first, second) for at in range(23) for key in scan(wire, at)}, 30)
        #  Olric can keep a key that was deleted during a compaction
        kept = {key: ("x" * 200, False) for key in names if isinstance(first.value("DM.GET", "gaps", key), bytes)}

    def attempt():  # The compaction may still be moving keys, which the import must then report
        tool = start_import(grid, "olric://127.0.0.1:%d/gaps" % ports[0])
        return tool.process.wait() == 0
    wait("a complete import", attempt, 30)
    check(entries(grid, "gaps") == kept, "the copy differs from Olric")


def copies_real_olric(grid):
    ports = servers.cluster.free_ports("127.0.0.1", 4)
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as stack:
        for port, gossip, peers in (ports[0], ports[1], ""), (ports[2], ports[3], '"127.0.0.1:%d"' % ports[1]):
            path = os.path.join(directory, "%d.yaml" % port)
            with open(path, "w", encoding="ascii") as file:
                file.write("server: {bindAddr: 127.0.0.1, bindPort: %d, partitionCount: 23, replicaCount: 2, writeQuorum: 1,"
                           " readQuorum: 1, memberCountQuorum: 1}\nlogging: {level: ERROR, output: stderr}\n"
                           "memberlist: {environment: local, bindAddr: 127.0.0.1, bindPort: %d, peers: [%s],"
                           " joinRetryInterval: 100ms, maxJoinAttempts: 2}\n"
                           "dmaps: {triggerCompactionInterval: 100ms, engine: {name: kvstore, config: {tableSize: 4096}}}\n"
                           % (port, gossip, peers))
            process = stack.enter_context(subprocess.Popen([OLRIC, "-c", path], stderr=subprocess.DEVNULL))
            stack.callback(process.kill)
            servers.answers(("127.0.0.1", port))
        with Wire(("127.0.0.1", ports[2])) as wire:
            def settled():
                table = wire.value("CLUSTER.ROUTINGTABLE")
                return isinstance(table, list) and {len(row[1]) for row in table} == {1} \
                    and len({row[1][0] for row in table}) == 2
            wait("two Olric members", settled, 90)
        copies_dmaps(grid, ("127.0.0.1", ports[2]), "real-")
        copies_compacted_olric(grid, ports[0], ports[2])


def scenario():
    servers.need("openssl")
    with servers.one_node(**{"gateway.map": "app", "limits.value_max": VALUE_MAX}) as grid:
        grid.up()
        with Wire(grid.address) as target:
            copies_types_databases_and_ttls(grid, target)
            copies_collections(grid, target)
        for test in (replaces_safely, notices_evictions, rejects_bad_sources, reports_a_source_that_goes_away, uses_tls,
                     follows_changes, copies_a_cluster):
            say(test.__name__)
            test(grid)
        with servers.one_node(shared=True) as other:
            copies_dmaps(grid, other.up().address, "")
        if not os.path.exists(OLRIC):
            return "without a real Olric"
        copies_real_olric(grid)
        return "with a real Olric"


servers.cluster.main("redis import", scenario)
