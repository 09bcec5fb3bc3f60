#!/usr/bin/python3 -B
"""check_exports: a dump has every unfinished job and says what it omits; tools and diagnostic commands do not use the keys
that they read; and the jobs of a queue follow it through Redis commands, within and between partitions.

SPDX-License-Identifier: MPL-2.0
"""
import itertools
import json
import os
import socket
import subprocess
import threading
import time

from cluster import BUILD, PATIENCE, check, main, wait, zgp
from storage import Disk

ROUTES = (lambda words: [words], lambda words: [b"MULTI", words, b"EXEC"],
          lambda words: [b"EVAL \"return redis.call(unpack(ARGV))\" 0 " + words])


class Server:
    def __init__(self, disk, peer, connection):
        self.node, self.directory, self.peer = disk.node, disk.disk, peer
        self.connection, self.replies = connection, connection.makefile("rb")

    def tool(self, *words, text=None, code=0):
        done = subprocess.run([os.path.join(BUILD, "zgrid"), "--server", self.node.endpoint, "--timeout", "20s", *words],
                              input=text, text=True, capture_output=True, check=False)
        check(done.returncode == code, "%r exits with %d: %s" % (words, done.returncode, done.stderr))
        return done

    def read(self):
        line = self.replies.readline().rstrip()
        check(not line.startswith(b"-"), line)
        if line.startswith(b"*"):
            return [self.read() for _ in range(int(line[1:]))]
        return self.replies.read(int(line[1:]) + 2)[:-2] if line.startswith(b"$") and line != b"$-1" else line

    def redis(self, *commands):
        self.connection.sendall(b"".join(command + b"\r\n" for command in commands))
        return [self.read() for _ in commands]

    def fill(self, name, key, ready):
        """Makes a queue with two leased jobs, the ready ones, and a delayed one."""
        self.peer.ask("UPDATE", name, key, ["RPUSH", "first", "second", *ready], {"queue": True})
        self.peer.ask("UPDATE", name, key, ["RPUSH", "later"], {"queue": True, "delay": 3600000})
        for _ in range(2):
            check(self.peer.ask("TAKE", name, key, None, {"ex": 3600}).status == zgp.OK, "cannot take a job")

    def expect(self, name, key, ready, leased, delayed):
        counts = self.peer.ask("JOBS", name, key).value
        found = [job.decode() for job in self.peer.ask("QUERY", name, key, ["LRANGE", "0", "-1"]).value]
        check((found, counts["leased"], counts["delayed"]) == (ready, leased, delayed), "%r has %r" % (key, counts))


def dumps_all_jobs(server):
    queues = {b"small": ["third"], b"busy": [], b"large": ["%030d" % number for number in range(11000)]}
    for key, ready in queues.items():
        server.fill("jobs", key, ready)
    dump = server.tool("--map", "jobs", "dump").stdout
    check(sum(len(json.loads(line)["elements"]) for line in dump.splitlines()) == 11010, "jobs are missing or repeated")
    for lines in dump.splitlines(), sorted(dump.splitlines(), key=lambda line: "zgrid-delayed" not in line):
        server.tool("--map", "loaded", "load", "-", text="\n".join(lines))
        for key, ready in queues.items():
            server.expect("loaded", key, ["first", "second", *ready], 0, 1)
    commands = server.tool("--map", "jobs", "dump", "--format", "resp").stdout
    check(commands.count("\nlater\n") == commands.count("\nfirst\n") == 3 and "zgrid-delayed" not in commands, "Redis lacks jobs")
    for key in b"a", b"b", b"c", b"d":  # These queues have no key at all
        server.peer.ask("UPDATE", "taken", key, ["RPUSH", "job"], {"queue": True})
        server.peer.ask("TAKE", "taken", key, None, {"ex": 3600})
    check(len(server.tool("--map", "taken", "dump").stdout.splitlines()) == 4, "a queue without ready jobs is missing")
    check("left out" in server.tool("--map", "taken", "dump", "--format", "csv", code=6).stderr, "CSV omits a queue silently")


def url_of(server, path=""):
    return "redis://%s:%d%s" % (server.node.host, server.node.client_port, path)


def elements(server, name):
    lines = [json.loads(line) for line in server.tool("--map", name, "dump").stdout.splitlines()]
    found = {}
    for line in lines:
        check(line.get("part", 1) > 1 or line["key"] not in found, line["key"] + " is printed twice")
        found.setdefault(line["key"], []).extend(line["elements"])
    return found


def copies_leases_of_all_kinds(server):
    """Database 7 has only leases, and so no key."""
    def take(key, command, name="default:6", **options):
        check(server.peer.ask("TAKE", name, key, command, {"ex": 3600, **options}).status == zgp.OK, "cannot take from %r" % key)

    many = ["%030d" % number for number in range(3000)]
    for key, words in ((b"plain", ["RPUSH", *"abcdef"]), (b"long", ["RPUSH", *many]), (b"native", ["RPUSH", "a", "b"]),
                       (b"ranked", ["ZADD", "1", "a", "2.5", "b", "3", "c", "inf", "d"]),
                       (b"taken", ["ZADD", "1", "a", "2", "b"]),
                       (b"wide", ["ZADD", *(word for number, job in enumerate(many) for word in (str(number), job))])):
        server.peer.ask("UPDATE", "default:6", key, words)
    for command in "LPOP", "RPOP", "LPOP", "RPOP":
        take(b"plain", command, plain=True)
    take(b"long", "RPOP", plain=True)
    take(b"native", None)
    for command in "ZPOPMIN", "ZPOPMIN", "ZPOPMAX":
        take(b"ranked", command)
    server.peer.ask("UPDATE", "default:6", b"ranked", ["ZADD", "9", "a"])
    take(b"taken", "ZPOPMIN")
    take(b"taken", "ZPOPMAX")
    take(b"wide", "ZPOPMAX")
    lone = {"lone%d" % number: ["job"] for number in range(300)}
    for key in lone:
        server.peer.ask("UPDATE", "default:7", key.encode(), ["RPUSH", "job"])
        take(key.encode(), "LPOP", "default:7", plain=True)
    wanted = {"plain": list("abcdef"), "long": many, "native": ["a", "b"], "taken": [["a", "1"], ["b", "2"]],
              "ranked": [["a", "9"], ["b", "2.5"], ["c", "3"], ["d", "inf"]],
              "wide": [[job, str(number)] for number, job in enumerate(many)]}
    server.tool("--map", "copy", "import", url_of(server))
    server.tool("--map", "copy", "import", url_of(server), "--replace")
    for name in "default", "copy":
        found = elements(server, name + ":6")
        found.update((key, sorted(found[key])) for key in ("ranked", "taken", "wide"))
        check(found == wanted, "%s has %.2000r" % (name, found))
        check(elements(server, name + ":7") == lone, name + " lacks the keys that have only leases")
    check([server.peer.ask("QUERY", "copy:6", key, ["ISQUEUE"]).value for key in (b"native", b"plain")] == [1, 0], "the marks")
    server.peer.batch([("PUT", "default:7", b"text%d" % number, b"x") for number in range(300)])
    for count in 1, 7:
        keys, cursor = [], None
        while cursor != 0:
            page = server.peer.ask("SCAN", "default:7", None, None, {"type": "withleased", "count": count, "cursor": cursor or 0})
            keys, cursor = keys + page.value, page.meta["cursor"]
        check(len(keys) == len(set(keys)) == 600, "pages of %d have %d keys" % (count, len(keys)))
    server.peer.ask("UPDATE", "default:6", b"taken", ["SADD", "other"])
    check("another type" in server.tool("--map", "default:6", "dump", code=6).stderr, "a dump omits displaced jobs")
    check("another type" in server.tool("--map", "copy", "import", url_of(server, "/6"), code=6).stdout, "so does an import")
    for name in "default:6", "default:7":
        server.peer.ask("DESTROY", name)


def copies_busy_queues(server):
    """Each key has one job, which is leased and returned all the time."""
    kinds = {b"native": (["RPUSH", "job"], "LPOP", {}), b"plain": (["RPUSH", "job"], "RPOP", {"plain": True}),
             b"ranked": (["ZADD", "1", "job"], "ZPOPMIN", {})}
    done = threading.Event()

    def work():
        while not done.is_set():
            taken = {key: server.peer.ask("TAKE", "default:8", key, *how).value for key, (_, *how) in kinds.items()}
            for key, (receipt, *_) in taken.items():
                server.peer.ask("ACK", "default:8", key, receipt, {"release": True})

    for key, (words, *_) in kinds.items():
        server.peer.ask("UPDATE", "default:8", key, words)
    worker = threading.Thread(target=work)
    worker.start()
    try:
        for number in range(10):
            server.tool("--map", "busy%d" % number, "import", url_of(server, "/8"))
            for name in "default:8", "busy%d" % number:
                found = elements(server, name)
                check(found == {"native": ["job"], "plain": ["job"], "ranked": [["job", "1"]]}, "%s has %r" % (name, found))
    finally:
        done.set()
        worker.join()


def loads_only_whole_resp_entries(server: Server) -> None:
    def load(*lines: str, cut: int = 0, code: int = 0) -> dict[str, object]:
        text = "".join("*%d\r\n" % len(line.split()) + "".join("$%d\r\n%s\r\n" % (len(word), word) for word in line.split())
                       for line in lines)
        server.tool("--map", "resp", "load", "-", text=text[:len(text) - cut], code=code)
        found = {}
        for line in map(json.loads, server.tool("--map", "resp", "dump").stdout.splitlines()):
            found[line["key"]] = line["value"] if "value" in line else found.get(line["key"], 0) + len(line["elements"])
        server.peer.ask("DESTROY", "resp")
        return found

    large = ["DEL list"] + ["RPUSH list " + " ".join(["x" * 1000] * 600)] * 5
    check(load(*large, "SET a 1") == {"list": 3000, "a": "1"}, "a collection in several parts")
    check(load(*large, "DEL list", "SET a 1") == {"a": "1"} and not load(*large, "DEL list"), "a withdrawn collection")
    check(load(*large, "DEL list", "RPUSH list x") == {"list": 1}, "a collection that starts over")
    check(load("SET a 1", *large, cut=9, code=6) == {"a": "1"}, "a truncated collection")
    check(not load("SET a 1", "PEXPIREAT a 99999999999999", cut=9, code=6), "a string without its TTL")
    for foreign in "INCR b", "RPUSH b x", "DEL b", "SET b 1 EX 5":
        check(load("SET a 1", foreign, code=6) == {"a": "1"}, foreign)


def fails_after_evictions(server):
    lines = "".join('{"key":"%d","value":"x"}\n' % number for number in range(5000))
    backup = os.path.join(server.directory, "cache")
    server.tool("--map", "cache", "load", "-", text=lines)
    server.tool("--map", "cache", "backup", backup, "--fast")
    server.tool("map", "set", "cache", "max_entries", "500", "policy", "lru", "--yes")
    server.tool("--map", "cache", "destroy", "--yes")
    check("--allow-eviction" in server.tool("--map", "cache", "restore", backup, code=5).stderr, "no advice")
    check(server.peer.ask("SIZE", "cache").value == 0, "a rejected restore has stored entries")
    check("were evicted" in server.tool("--map", "cache", "restore", backup, "--allow-eviction").stderr, "no warning")
    check("--allow-eviction" in server.tool("--map", "cache", "load", "-", text=lines, code=6).stderr, "no advice")
    server.tool("--map", "cache", "load", "-", "--allow-eviction", text=lines)
    server.tool("--map", "cache", "destroy", "--yes")
    server.tool("--map", "cache", "load", "-", text='{"key":"fits","value":"x"}')


def names_what_it_omits(server):
    rows = [word for number in range(150) for word in ("row%d" % number, "value")]
    reply = server.peer.ask("OWN", "tables", b"table", rows, {"ex": 60, "reset": True, "instance": 1, "step": 1})
    check(reply.status == zgp.OK, "cannot own a table: %r" % (reply,))
    for words in ["dump"], ["backup", os.path.join(server.directory, "backup"), "--fast"]:
        check("left out 1 kept" in server.tool("--map", "tables", *words).stderr, words[0] + " omits a table silently")
    check("--count 150" in server.tool("--map", "tables", "get", "table").stderr, "no advice")
    check(len(server.tool("--map", "tables", "get", "table", "--count", "150").stdout.splitlines()) == 150, "rows are missing")


def reads_without_using(server):
    server.tool("map", "set", "default", "idle", "1h")
    server.redis(b"SET text value", b"HSET hash field value", b"RPUSH list job", b"XADD stream 1-1 a b",
                 b"XGROUP CREATE stream group 0")
    keys = b"text", b"hash", b"list", b"stream"
    wait("the keys are idle", lambda: all(server.peer.ask("IDLE", "default", key).value >= 2500 for key in keys), 60)
    start = time.monotonic()
    for line in ("queue length list", "queue stats list", "queues", "dump", "scan --values", "size", "ttl text", "owner text",
                 "big", "hot", "get text --no-touch", "get hash --no-touch", "get stream --no-touch", "watch text --count 1",
                 "watch hash --count 1", "backup --fast " + os.path.join(server.directory, "idle")):
        server.tool(*line.split())
    server.tool("--map", "imported", "import", url_of(server, "/0"))
    commands = [command + b" " + key for key in keys for command in (
        b"TYPE", b"EXISTS", b"TTL", b"EXPIRETIME", b"OBJECT ENCODING", b"OBJECT IDLETIME", b"OBJECT REFCOUNT", b"MEMORY USAGE")]
    commands += b"XINFO STREAM stream", b"XINFO GROUPS stream", b"XINFO CONSUMERS stream group"
    for command, route in itertools.product(commands, ROUTES[:2]):
        server.redis(*route(command))
    server.redis(*commands, b"SCAN 0 TYPE hash", b"KEYS *", b"RANDOMKEY", b"DBSIZE", b"CLIENT NO-TOUCH ON")
    server.redis(*[b"GET text", b"MGET text text", b"HGETALL hash"] * 20, b"CLIENT NO-TOUCH OFF")
    elapsed = 1000 * (time.monotonic() - start)
    for key in keys:
        check(server.peer.ask("IDLE", "default", key).value >= 1250 + elapsed, "%r has been used" % key)
    before = server.peer.ask("IDLE", "default", b"text").value
    server.tool("get", "text")
    check(server.peer.ask("IDLE", "default", b"text").value < before, "a script's read does not keep its session alive")


def follows_redis_commands(server):
    for number, route in enumerate(ROUTES):
        for ready in ["third"], ["%0300d" % job for job in range(1000)]:
            first, second = b"one%d" % number, b"two%d" % number
            near = b"{%s}near" % second
            server.fill("default", first, ready)
            server.fill("default", second, ["replaced"])
            server.redis(*route(b"COPY %s %s REPLACE" % (first, second)))
            server.expect("default", first, ready, 2, 1)
            server.expect("default", second, ["first", "second", *ready], 0, 1)
            server.redis(*route(b"RENAME %s %s" % (first, second)))
            server.expect("default", first, [], 0, 0)
            server.expect("default", second, ["first", "second", *ready], 0, 1)
            server.peer.ask("TAKE", "default", second, None, {"ex": 3600})
            server.redis(*route(b"RENAME %s %s" % (second, near)))
            server.expect("default", second, [], 0, 0)
            server.expect("default", near, ["first", "second", *ready], 0, 1)
            server.fill("default", first, ready)
            server.redis(b"MULTI", b"RENAME %s %s" % (first, near), b"RENAME %s %s" % (near, first), b"EXEC")
            server.expect("default", first, ["first", "second", *ready], 0, 1)
            server.redis(*route(b"SET %s text" % first), *route(b"DEL " + first))
            server.fill("default", first, [])
            server.redis(*route(b"DEL %s %s" % (first, near)))
            for key in first, near:
                server.expect("default", key, [], 0, 0)


def overwrites_jobs_only_if_asked(server):
    """The destination is a queue without a key, because all its jobs are leased or delayed."""
    large = ["%0300d" % job for job in range(1000)]
    cases = [(b"RENAMENX %s %s", ["new"], ["new"], 2, 1), (b"COPY %s %s", ["new"], ["new"], 2, 1),
             (b"RENAMENX %s %s", large, large, 2, 1), (b"RENAME %s %s", large, large, 0, 0),
             (b"RENAMENX %s %s", "text", [], 2, 1), (b"COPY %s %s", "text", [], 2, 1), (b"MSETNX %s 1 %s 1", None, [], 2, 1),
             (b"SORT %s ALPHA STORE %s", None, [], 0, 0), (b"SORT %s ALPHA STORE %s", ["new"], ["new"], 0, 0)]
    for number, (route, tag) in enumerate(itertools.product(ROUTES, (b"", b"{t}"))):
        for at, (command, value, *expected) in enumerate(cases):
            source, queue = (b"%s%s%d-%d" % (tag, name, number, at) for name in (b"source", b"queue"))
            server.fill("default", queue, [])
            if value == "text":
                server.redis(b"SET %s text" % source)
            elif value:
                server.peer.ask("UPDATE", "default", source, ["RPUSH", *value])
            server.redis(*route(command % (source, queue)))
            if value == "text" or command.startswith(b"MSETNX"):  # The string hides the queue
                check(server.redis(b"GETDEL " + queue)[0], "%r has stored nothing" % command)
            server.expect("default", queue, *expected)
        source, queue = b"%sfull%d" % (tag, number), b"%sbusy%d" % (tag, number)
        server.fill("default", source, ["third"])
        server.fill("default", queue, [])
        server.redis(*route(b"RENAMENX %s %s" % (source, queue)), *route(b"COPY %s %s" % (source, queue)))
        server.expect("default", source, ["third"], 2, 1)
        server.expect("default", queue, [], 2, 1)
        server.redis(*route(b"SUNIONSTORE %s %snone" % (queue, tag)))
        server.expect("default", queue, [], 0, 0)


def script(text, *keys):
    """`c` calls a command. The empty loop makes the script too long to run in place, so it works on copies of its keys."""
    start = b"local c, q, r, s = redis.call, unpack(KEYS) for _ = 1, 1e6 do end"
    return b'EVAL "%s %s" %d %s' % (start, text, len(keys), b" ".join(keys))


def follows_long_scripts(server):
    server.fill("default", b"late", [])
    server.redis(script(b"for n = 1, 10001 do c('SET', r, n) end c('DEL', q)", b"late", b"filler"))
    server.expect("default", b"late", [], 0, 0)
    server.fill("default", b"lasting", ["third"])
    for change, names in (b"c('EXPIRE', q, 7200)", (b"lasting", b"expiring")), (b"c('PERSIST', q)", (b"expiring", b"lasting")):
        server.redis(script(change + b" c('RENAME', q, r)", *names))
        ttl = int(server.redis(b"TTL {%s}.zgrid-delayed" % names[1])[0][1:])
        check(ttl > 0 if b"EXPIRE" in change else ttl == -1, "the delayed jobs of %r have the TTL %d" % (names[1], ttl))


def follows_refilled_queues(server):
    """A list that takes the key of a queue without ready jobs has that queue's other jobs."""
    moved, fresh = (["first", "second", "new"], 0, 1), (["new"], 0, 0)
    cases = [(["third"], b"c('LPOP', q) c('RPUSH', q, 'new')", moved), ([], b"c('RPUSH', q, 'new')", moved),
             ([], b"c('EXPIRE', q, 0) c('RPUSH', q, 'new')", moved), ([], b"c('RPUSH', s, 'new') c('RENAMENX', s, q)", moved),
             ([], b"c('RPUSH', q, 'new') c('RENAME', q, s) c('RENAME', s, q)", moved),
             (b"SETNX %s text", b"c('GETDEL', q) c('RPUSH', q, 'new')", moved),
             (b"SADD %s member", b"c('SPOP', q) c('RPUSH', q, 'new')", moved),
             ([], b"c('DEL', q) c('RPUSH', q, 'new')", fresh), ([], b"c('RPUSH', s, 'new') c('RENAME', s, q)", fresh),
             ([], b"c('RPUSH', s, 'new') c('SORT', s, 'ALPHA', 'STORE', q)", fresh),
             ([], b"c('SADD', s, 'x') c('RENAME', s, q) c('SPOP', q) c('RPUSH', q, 'new')", fresh)]
    for tag, (at, (before, steps, expected)) in itertools.product((b"", b"{t}"), enumerate(cases)):
        keys = [b"%s%s%d" % (tag, name, at) for name in (b"refilled", b"renamed", b"spare")]
        server.fill("default", keys[0], [] if isinstance(before, bytes) else before)
        if isinstance(before, bytes):
            server.redis(before % keys[0])
        server.redis(script(steps + b" c('RENAME', q, r)", *keys))
        server.expect("default", keys[0], [], 0, 0)
        server.expect("default", keys[1], *expected)
        check(expected == fresh or server.peer.ask("QUERY", "default", keys[1], ["ISQUEUE"]).value, "%r is no queue" % keys[1])
    for number, (route, tag) in enumerate(itertools.product(ROUTES, (b"", b"{t}"))):  # No lease marks these lists as queues
        queue, renamed = (b"%s%s%d" % (tag, name, number) for name in (b"delayed", b"delayed-elsewhere"))
        server.peer.ask("UPDATE", "default", queue, ["RPUSH", "later"], {"queue": True, "delay": 3600000})
        server.redis(b"RPUSH %s new" % queue, *route(b"RENAME %s %s" % (queue, renamed)))
        server.expect("default", queue, [], 0, 0)
        server.expect("default", renamed, ["new"], 0, 1)


def follows_queues_behind_other_types(server):
    """Commands treat the jobs alike on every route, even if a string or a set has taken the queue's key."""
    def lua(steps):
        return b" ".join(b"redis.call('%s')" % step.replace(b" ", b"','") for step in steps)

    routes = (lambda steps: [[step] for step in steps], lambda steps: [steps], lambda steps: [[b"MULTI", *steps, b"EXEC"]],
              lambda steps: [[b'EVAL "%s" 0' % lua(steps)]], lambda steps: [[script(lua(steps))]])
    moved, fresh = (["first", "second", "new"], 0, 1), (["new"], 0, 0)
    cases = [(b"SETNX @ text", steps, fresh) for steps in (
        b"SET @ other,GETDEL @", b"GETSET @ other,GETDEL @", b"MSET @ 1 @spare 2,GETDEL @", b"SET @ other PXAT 1",
        b"EXPIRE @ 0", b"GETEX @ PXAT 1", b"SET @spare other,RENAME @spare @,GETDEL @")]
    cases += [(b"SADD @ member", b"SET @ other,GETDEL @", fresh), (b"SADD @ member", b"EXPIRE @ 0", fresh)]
    cases += [(b"SETNX @ text", steps, moved) for steps in (
        b"GETDEL @", b"SETNX @ other,GETDEL @", b"EXPIRE @ 100,GETDEL @", b"APPEND @ more,RENAME @ @spare")]
    for number, (route, (before, steps, expected)) in enumerate(itertools.product(routes, cases)):
        queue = b"behind%d" % number
        server.fill("default", queue, [])
        server.redis(before.replace(b"@", queue))
        for commands in route((steps + b",RPUSH @ new,RENAME @ @renamed").replace(b"@", queue).split(b",")):
            server.redis(*commands)
        server.expect("default", queue, [], 0, 0)
        server.expect("default", queue + b"renamed", *expected)


def renames_queues_over_other_types(server):
    for number, (route, before) in enumerate(itertools.product(ROUTES, (b"SET %s text", b"SADD %s member"))):
        queue, taken = b"mover%d" % number, b"occupied%d" % number
        server.fill("default", queue, ["third"])
        server.redis(before % taken, *route(b"RENAME %s %s" % (queue, taken)))
        server.expect("default", queue, [], 0, 0)
        server.expect("default", taken, ["first", "second", "third"], 0, 1)


def scenario():
    with Disk(sync="no") as disk:
        disk.node.start("--data-dir", disk.data).ready()
        with zgp.Peer(disk.context, disk.node.endpoint, 20 * PATIENCE) as peer, \
                socket.create_connection((disk.node.host, disk.node.client_port), 20 * PATIENCE) as connection:
            server = Server(disk, peer, connection)
            for test in (dumps_all_jobs, copies_leases_of_all_kinds, copies_busy_queues, loads_only_whole_resp_entries,
                         fails_after_evictions, names_what_it_omits, reads_without_using, follows_redis_commands,
                         overwrites_jobs_only_if_asked, follows_long_scripts, follows_refilled_queues,
                         follows_queues_behind_other_types, renames_queues_over_other_types):
                test(server)


main("exports and the jobs of queues", scenario, 120)
