#!/usr/bin/python3 -B
"""check_redis_migration: `zgrid import` exits with 0 only if the application will find what it had, and `zgrid dump
--format resp` leads back to Redis. The target has three members with persistence and authentication. Field TTLs are
tested if valkey-server 9 or later is installed.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import threading

import servers
from imports import Tool, collections, contents, send_all
from job_queues import JobSite
from servers import BUILD, Redis, check, say, wait
from wire import Error, Wire

VALKEY = shutil.which("valkey-server")
FUNCTION = "#!lua name=billing\nredis.register_function('charge', function() return 1 end)"


class Target:
    def __init__(self, site):
        self.site, node = site, site.nodes["n1"]
        self.address = (node.host, node.client_port)
        self.words = ("-s", site.endpoints, "--key", site.admin_key)

    def start(self, source, *flags, **environment):
        url = source if isinstance(source, str) else "redis://%s:%d" % source.address
        return Tool(*self.words, "import", url, *flags, **environment)

    def size(self, name):
        return int(self.site.tool("--map", name, "size"))

    @contextlib.contextmanager
    def wire(self):
        with Wire(self.address) as wire:
            wire.value("AUTH", "jobs", self.site.password)
            yield wire


def encode(value):
    if isinstance(value, Error):
        return b"-%s\r\n" % value.encode()
    if isinstance(value, list):
        return b"*%d\r\n" % len(value) + b"".join(map(encode, value))
    return b":%d\r\n" % value if isinstance(value, int) else b"$%d\r\n%s\r\n" % (len(value), value.encode())


@contextlib.contextmanager
def mock(answers):
    """A server whose replies are functions of the port and the arguments, by command. It yields its port."""
    def serve():
        with contextlib.suppress(OSError), listener.accept()[0] as connection, connection.makefile("rb") as file:
            while line := file.readline():
                name, *words = (file.read(int(file.readline()[1:]) + 2)[:-2].decode() for _ in range(int(line[1:])))
                answer = answers.get(name, lambda *_: Error("ERR unknown command"))
                connection.sendall(encode("PONG" if name == "PING" else answer(port, *words)))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        for _ in range(2):
            threading.Thread(target=serve, daemon=True).start()
        yield port


def mock_redis(keys, scan=None):
    return mock({"INFO": lambda *_: "redis_version:7.0.0\r\nrole:master\r\ndb0:keys=10,expires=0\r\n",
                 "SCAN": scan or (lambda *_: ["0", keys]), "PTTL": lambda *_: -1,
                 "MGET": lambda _, *names: ["value"] * len(names)})


def mock_olric(tables, uncounted=0):
    """Scans these tables of 100 bytes as Olric 0.7 does, which skips the table after a gap in their numbers."""
    def scan(_, _partition, _name, cursor, *__):
        number, *later = (number for number in tables if number >= int(cursor) // 100)
        following = 0 if not later else number + 1 if later[0] == number + 1 else later[0] + 1
        return [str(100 * following), tables[number]]

    stats = {"length": sum(map(len, tables.values())) + uncounted, "num_tables": 2, "slab_info": {"allocated": 200}}
    return mock({"CLUSTER.ROUTINGTABLE": lambda port: [[0, ["127.0.0.1:%d" % port], []]], "DM.SCAN": scan,
                 "STATS": lambda _: json.dumps({"partitions": {"0": {"dmaps": {"olric": stats}}}}),
                 "DM.GET": lambda *_: "\0" * 28 + "\1x"})


def compares_counts(target):
    for name, keys in ("short", list("abcdefg")), ("repeated", list("abcdefgabc")):
        with mock_redis(keys) as port:
            done = target.start("redis://127.0.0.1:%d" % port, "--map", name).ends(6, None, "do not switch it off")
            check(done.lines[-1]["missing"] == 3 and "counts 10 keys" in done.listed("missing")[""], done.lines)
    tables = {2: ["a", "b"], 3: ["c"], 7: ["d"], 9: ["e"], 12: ["f"]}
    with mock_olric(tables) as port:
        check(target.start("olric://127.0.0.1:%d" % port).ends(0).lines[-1]["verified"] == 6, "a table is skipped or repeated")
    with mock_olric(tables, uncounted=1) as port:
        check(target.start("olric://127.0.0.1:%d" % port).ends(6).lines[-1]["missing"] == 1, "Olric's count is ignored")


def is_linked(wire):
    return b"master_link_status:up" in wire.value("INFO", "replication")


def distrusts_replicas(target):
    with Redis("--repl-diskless-sync-delay", "0") as primary, Wire(primary.address) as writer, Redis() as replica, \
            Wire(replica.address) as reader:
        send_all(writer, [("SET", "key:%d" % number, number) for number in range(100)])
        with target.start(primary, "--map", "primary", "--follow") as tool:
            tool.until_following()
            reader.value("REPLICAOF", *primary.address)  # The primary gets a new replication ID, which is harmless
            wait("a linked replica", lambda: is_linked(reader), 30)
            tool.stop()

        target.start(replica, "--map", "replica").ends(2, "MALFORMED", "--allow-replica", "Nothing was changed")
        with target.start(replica, "--map", "replica", "--follow", "--allow-replica") as tool:
            tool.until_following()
            #  The import sees only the outcome: a working link, and a flush
            servers.cluster.stand_still(tool.process.pid)
            primary.process.kill()
            primary.process.wait()
            wait("a lost link", lambda: not is_linked(reader), 30)
            target.start(replica, "--map", "stale").ends(3, "UNAVAILABLE", "link to its primary is down", "Nothing was changed")
            with Redis("--repl-diskless-sync-delay", "0", address=primary.address):
                wait("an empty replica", lambda: is_linked(reader) and reader.value("DBSIZE") == 0, 30)
                tool.process.send_signal(signal.SIGCONT)
                tool.ends(6, "UNAVAILABLE", "new replication ID", "was kept")
        check(target.size("replica") == 100, "the copy was deleted")


def lists_incompatibilities(target):
    with Redis("--databases", "32", "--notify-keyspace-events", "Ex", program=VALKEY) as redis, Wire(redis.address) as source:
        send_all(source, [("FUNCTION", "LOAD", FUNCTION), ("GEOADD", "cities", "12.5", "41.9", "Rome"), ("SAVE",),
                          *(("HSET", "user:%d" % number, "name", "ann") for number in range(300)),
                          *(("HSET", "wide", number, 1) for number in range(2000)),
                          ("SELECT", 20), ("SET", "far", 1), ("SET", "k" * 70000, 1), ("SELECT", 0)])
        expected = {"billing", ""}
        if not isinstance(source.value("HEXPIRE", "wide", 600, "FIELDS", 1, 1234), Error):
            source.value("HEXPIRE", "user:7", 600, "FIELDS", 1, "name")
            expected |= {"wide", "user:7"}
        done = target.start(redis, "--check").ends(6, None, "administrative commands", "save", "notify-keyspace-events")
        found = done.listed("incompatible")
        check(set(found) - {"hexpire"} == expected | {"geoadd", "function|load"} and "at least 21" in found[""], found)
        check(len(done.listed("skipped")) == 1 and done.lines[-1]["checked"] == 304, done.lines[-1])
        check(target.size("default") == target.size("default:20") == 0, "--check has copied keys")
        check(set(target.start(redis).ends(6).listed("incompatible")) == expected, "the import lists the same, except commands")
        with target.start(redis, "--follow") as tool:
            tool.until_following()
            check("billing" in tool.errors, "--follow warns only at its end")
            check(set(tool.stop(6).listed("incompatible")) == expected, "--follow lists each problem once")


def install_redis_server(directory):
    """Debian's redis-tools has the server, but under the name of its checker."""
    os.symlink(shutil.which("redis-server") or shutil.which("redis-check-rdb"), directory + "/redis-server")


def reads_rdb_files(target):
    with Redis() as redis, Wire(redis.address) as source, tempfile.TemporaryDirectory() as scratch, \
            tempfile.TemporaryDirectory() as programs:
        def run(path, *flags, **environment):
            return target.start(path, "--map", "file", *flags, **{"TMPDIR": scratch, "PATH": programs, **environment})

        def variant(content):
            with open(rdb + ".bad", "wb") as file:
                file.write(content)
            return file.name

        send_all(source, [*collections("", 3), ("SELECT", 5), ("SET", "a", 1), ("SAVE",)])
        rdb = os.path.join(redis.folder, "dump.rdb")
        with open(rdb, "rb") as file:
            original = file.read()
        run(rdb).ends(1, "NOTFOUND", "install the server that wrote the file")
        install_redis_server(programs)
        os.symlink(shutil.which("false"), programs + "/valkey-server")  # The next program gets its turn
        check(run(rdb, ZGRID_IMPORT_PASSWORD="unused").ends(0).lines[-1]["verified"] == 7, "the keys of the file")
        check((target.size("file"), target.size("file:5")) == (6, 1), "the databases of the file")
        run(rdb, "--follow").ends(2, "MALFORMED", "remove --follow")
        run(variant(b"key,value\nann,admin\n")).ends(2, "MALFORMED", "not an RDB file")
        run(variant(original + b"*2\r\n$3\r\nDEL\r\n$1\r\na\r\n")).ends(2, "MALFORMED", "append-only")
        run(variant(b"REDIS0999" + original[9:])).ends(5, "WRONGTYPE", "version 999")
        check(not os.listdir(scratch), "a temporary directory remains")

        #  The directory is removed only after the server has ended
        os.remove(programs + "/valkey-server")
        with open(programs + "/valkey-server", "w", encoding="ascii") as file:
            file.write("#!/bin/sh\n: > %s/started\nexec %s 600\n" % (programs, shutil.which("sleep")))
        os.chmod(file.name, 0o700)
        with run(rdb) as tool:
            tool.until("the server runs", lambda: os.path.exists(programs + "/started"))
            check([entry.stat().st_mode & 0o777 for entry in os.scandir(scratch)] == [0o700], "the directory is not private")
        wait("the cleanup after SIGKILL", lambda: not os.listdir(scratch), 30)


def reads_append_only_files(target):
    with Redis() as redis, Wire(redis.address) as source, tempfile.TemporaryDirectory() as scratch, \
            tempfile.TemporaryDirectory() as programs:
        def run(path, *flags):
            return target.start(path, "--map", "aof", *flags, TMPDIR=scratch, PATH=programs)

        install_redis_server(programs)
        send_all(source, [("SET", "old", 1), ("SET", "gone", 1), ("CONFIG", "SET", "appendfsync", "always", "appendonly", "yes")])
        idle = b"aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0"
        wait("the base is written", lambda: idle in source.value("INFO", "persistence"), 30)
        send_all(source, [("SAVE",), ("SET", "new", 2), ("RPUSH", "list", "a"), ("DEL", "gone")])
        folder = os.path.join(redis.folder, "appendonlydir")
        base, increment, manifest = (os.path.join(folder, name) for name in sorted(os.listdir(folder)))
        for path in folder, base, manifest:
            check(run(path).ends(0).lines[-1]["verified"] == 3, "the keys of " + path)
        rdb, single = (os.path.join(redis.folder, name) for name in ("dump.rdb", "cache.aof"))
        run(rdb).ends(2, "MALFORMED", "appendonlydir may have writes", "Nothing was changed")
        for path in base, increment:
            os.utime(path, (0, 0))
        run(rdb, "--check").ends(0)
        shutil.copy(increment, single)
        run(rdb).ends(2, "MALFORMED", "cache.aof may have writes")
        run(shutil.copy(base, os.path.join(redis.folder, "renamed.rdb"))).ends(2, "MALFORMED", "only one part")
        later = shutil.copy(increment, os.path.join(folder, "appendonly.aof.99.incr.aof"))
        run(folder).ends(2, "MALFORMED", "does not list")
        os.remove(later)
        os.truncate(increment, os.path.getsize(increment) - 3)
        run(base).ends(5, "WRONGTYPE", "cannot load")
        os.remove(increment)
        run(base).ends(2, "MALFORMED", "part of the append-only file")
        check(not os.listdir(scratch), "a temporary directory remains")


def explains_interruptions(target):
    reached, released = threading.Event(), threading.Event()

    def scan(*_):
        reached.set()
        released.wait(60)
        return ["0", []]

    with mock_redis([], scan) as port, target.start("redis://127.0.0.1:%d" % port, "--map", "stopped") as tool:
        tool.until("the copy has begun", reached.is_set)
        tool.process.send_signal(signal.SIGTERM)
        tool.ends(-signal.SIGTERM, "PARTIAL", "The copy is incomplete", "Run this command again")
        released.set()
    with Redis() as redis, target.start(redis, "--map", "stopped", "--follow") as tool:
        tool.until_following()
        redis.process.send_signal(signal.SIGSTOP)  # The import cannot finish, so the second signal ends it
        servers.cluster.stand_still(tool.process.pid)
        for number in signal.SIGINT, signal.SIGTERM, signal.SIGCONT:
            tool.process.send_signal(number)
        check(tool.process.wait(60) < 0 and "may lack the latest changes" in tool.errors, tool.errors)


def groups(wire, key):
    """A stream's counters, groups, consumers and pending entries, without idle times."""
    info = wire.value("XINFO", "STREAM", key)
    found = [info[info.index(name) + 1] for name in (b"length", b"entries-added", b"max-deleted-entry-id")]
    for group in wire.value("XINFO", "GROUPS", key):
        found += [group[:10], [consumer[:4] for consumer in wire.value("XINFO", "CONSUMERS", key, group[1])],
                  [(*row[:2], row[2] >= 3600000, row[3]) for row in wire.value("XPENDING", key, group[1], "-", "+", 9999)]]
    return found


def goes_back_to_redis(target):
    with target.wire() as ours:
        send_all(ours, [
            ("FLUSHDB",), *collections("small:", 3), *collections("large:", 11000),
            ("SET", b"\0\xff\r\n", bytes(range(256))), ("SET", "", ""), ("SET", "session", "s", "EX", 5000),
            ("PFADD", "visitors", *range(50)), ("XGROUP", "CREATE", "unused", "g", 0, "MKSTREAM"),
            ("XGROUP", "CREATE", "large:stream", b"\xffg", 0), ("XGROUP", "CREATE", "large:stream", "late", "$"),
            ("XREADGROUP", "GROUP", b"\xffg", "ann", "COUNT", 700, "STREAMS", "large:stream", ">"),
            ("XACK", "large:stream", b"\xffg", "2-0"), ("XDEL", "large:stream", "2-0"),
            ("XCLAIM", "large:stream", b"\xffg", "bob", 0, "3-1", "IDLE", 3600000),
            ("XGROUP", "CREATECONSUMER", "large:stream", "late", "idle")])
        commands = subprocess.run([os.path.join(BUILD, "zgrid"), *target.words, "dump", "--format", "resp"], check=True,
                                  stdout=subprocess.PIPE).stdout
        for program in {None, VALKEY}:
            with Redis(program=program) as redis, Wire(redis.address) as theirs:
                send_all(theirs, [("SET", "large:list", "old"), ("SADD", "small:set", "old")])
                subprocess.run(["redis-cli", "-p", str(redis.address[1]), "--pipe"], input=commands, check=True)
                for prefix in "small:", "large:":
                    check(contents(theirs, prefix) == contents(ours, prefix), "the elements and TTLs of " + prefix)
                for key in "large:stream", "unused":
                    check(groups(theirs, key) == groups(ours, key), "the groups of " + key)
                reads = [("DBSIZE",), ("MGET", b"\0\xff\r\n", "", "session"), ("PFCOUNT", "visitors"), ("TTL", "")]
                check(send_all(theirs, reads) == send_all(ours, reads) and 4000 < theirs.value("TTL", "session") <= 5000,
                      "the strings")
        with target.wire() as copy, tempfile.NamedTemporaryFile() as file:
            file.write(commands)
            file.flush()
            Tool(*target.words, "--map", "default:9", "load", file.name).ends(0)
            copy.value("SELECT", 9)
            for prefix in "small:", "large:":
                check(contents(copy, prefix) == contents(ours, prefix), "`load` has changed " + prefix)
            check(all(groups(copy, key) == groups(ours, key) for key in ("large:stream", "unused")), "`load` has changed groups")
            check(send_all(copy, reads) == send_all(ours, reads), "`load` has changed the strings")


def counts_a_zgrid_source(target):
    url = "redis://%s%s:%d/0" % (target.site.login, *target.address)
    check(target.start(url, "--map", "again").ends(0).lines[-1]["verified"] == target.size("default"), "a zgrid source")


def scenario():
    servers.need("redis-cli")
    with JobSite() as site:
        site.serve()
        for test in (compares_counts, distrusts_replicas, lists_incompatibilities, reads_rdb_files, reads_append_only_files,
                     explains_interruptions, goes_back_to_redis, counts_a_zgrid_source):
            say(test.__name__)
            test(Target(site))
    return "with Valkey" if VALKEY else "without Valkey"


servers.cluster.main("redis migration", scenario)
