#!/usr/bin/python3 -B
"""check_release_0_2: what was written for or by release 0.2 keeps working: its tools, programs, Python client, dumps, data
directories and backups. A cluster with persistence and authentication is upgraded member by member under load, with one
rollback and one crash on the way, and loses nothing.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading

from releases import build, current_level, run, try_programs
from check_cluster_keys import context_of
from cluster import BUILD, SOURCE, Cluster, check, main, say, wait, zgp
from storage import STORAGE_VERSION

OLD = build("0.2")
sys.path[:0] = [os.path.join(OLD, "clients", "python"), os.path.join(SOURCE, "tests", "redis")]
import zgrid as old_client  # noqa: E402
from wire import Closed, Error, Wire, plain, request  # noqa: E402

NAMES = ("n1", "n2", "n3")
ENTRIES = 600
ACCOUNTS = ["account:%d" % number for number in range(8)]


class Deployment(Cluster):
    """Members with authentication, each with a data directory that outlives its process."""

    def __init__(self, scratch, names, sets=()):
        self.scratch = tempfile.mkdtemp(dir=scratch)
        self.keys, self.key = os.path.join(self.scratch, "keys"), os.path.join(self.scratch, "admin.key")
        run(OLD, "zgrid", "keys", "new", self.keys, "--members", "127.0.3.1,127.0.3.2,127.0.3.3", "--key", self.key)
        with open(self.key, encoding="ascii") as file:
            fields = dict(line.split() for line in file)
        self.user, self.secret = fields["user"], fields["secret"]
        super().__init__(copies=min(2, len(names)), partitions=16, sets={"node.keys": self.keys, **dict(sets)},
                         context=context_of(self.key), profile="lan")
        self.size = len(names)
        self.add(*names)

    def launch(self, program, *names):
        """Starts members with the programs of a release. A single node runs standalone."""
        for name in names:
            node, path = self.nodes[name], os.path.join(self.scratch, name)
            node.program = program
            if self.size == 1:
                node.start("--set", "node.peer=", "--path", path)
            else:
                self.start(name, "--set", "cluster.expect=%d" % self.size, "--path", path)
        for name in names:
            self.nodes[name].ready()
        if self.size > 1:
            self.wait_safe(self.size)

    def crash_all(self):
        for node in self.living:
            node.kill()

    def tool(self, program, *words, **more):
        return run(program, "zgrid", "-s", self.endpoints, "--key", self.key, *words, **more)

    def peer(self):
        return zgp.Peer(self.context, self.living[0].endpoint, 20)

    def redis(self, node):
        wire = Wire((node.host, node.client_port), 30)
        wire.value("AUTH", self.user, self.secret)
        return wire

    def formats(self):
        """The storage versions of the data directories."""
        def version(name):
            with open(os.path.join(self.scratch, name, "folder"), "rb") as file:
                return int.from_bytes(file.read(12)[10:], "little")
        return {version(node.name) for node in self.living}

    def check_old_release_refuses(self, name):
        """It must say why, and leave the directory as it is."""
        def files():
            return {one.name: (one.stat().st_size, one.stat().st_mtime_ns)
                    for one in os.scandir(os.path.join(self.scratch, name)) if one.name != "lock"}
        node = self.nodes[name]
        node.kill()
        before, node.program = files(), OLD
        node.start("--path", os.path.join(self.scratch, name), *(("--set", "node.peer=") if self.size == 1 else ()))
        check(not node.ready(20, wanted=False) and node.leave() != 0, "the old release has opened a newer directory")
        with open(node.log, encoding="utf-8") as log:
            check("written by a later release (format %d" % STORAGE_VERSION in log.read(),
                  "the old release does not say why it stops")
        check(files() == before, "the old release has changed the directory")


def fill(deployment):
    """Stores every kind of state, and returns what `contents` must report from then on."""
    deployment.tool(OLD, "map", "create", "loose", "--mode", "ap")
    with deployment.peer() as peer:
        requests = [("PUT", "plain", b"k%d" % number, bytes([number % 256]) * (200000 if number == 1 else number))
                    for number in range(ENTRIES)]
        requests += [("PUT", "loose", b"k%d" % number, b"%d" % number) for number in range(20)]
        requests += [("PUT", "plain", b"timed", b"v", {"ex": 3600}), ("PUT", "plain", b"k2", b"overwritten"),
                     ("DEL", "plain", b"k3"), ("INCR", "plain", b"counter"), ("TRYLOCK", "plain", b"lock", None, {"ex": 3600})]
        replies = peer.batch(requests)
        check(all(reply.status == zgp.OK for reply in replies), "the data cannot be stored")
    expected = contents(deployment)
    check(expected["size"] == ENTRIES + 1 and expected["timed"] and expected["locked"], "the data is incomplete")
    return expected


def contents(deployment):
    with deployment.peer() as peer:
        keys = [b"k%d" % number for number in range(ENTRIES)] + [b"timed", b"counter"]
        return {"plain": [(reply.status, reply.value, reply.version if reply.status == zgp.OK else None)
                          for reply in peer.batch([("GET", "plain", key) for key in keys])],
                "loose": [reply.value for reply in peer.batch([("GET", "loose", key) for key in keys[:20]])],
                "mode": peer.ask("INCR", "loose", b"counter").status,
                "size": peer.ask("SIZE", "plain").value,
                "timed": 3000000 < peer.ask("TTL", "plain", b"timed").value <= 3600000,
                "locked": peer.ask("TRYLOCK", "plain", b"lock").status == zgp.LOCKED}


def compare(deployment, expected, when):
    found = contents(deployment)
    for name, wanted in expected.items():
        pairs = zip(found[name], wanted) if isinstance(wanted, list) else [(found[name], wanted)]
        differences = ["%.80r instead of %.80r" % pair for pair in pairs if pair[0] != pair[1]]
        check(found[name] == wanted, "%s, '%s' has %d differences: %s" % (when, name, len(differences), differences[:3]))
    say("%s, the data is unchanged" % when)


def finish_standalone(deployment, scratch, expected):
    """A standalone node also keeps its level, and can return to the old release, until the upgrade is finished."""
    shutil.unpack_archive(os.path.join(SOURCE, "tests", "system", "backup-format-3.tar.gz"), scratch)
    collections, node = os.path.join(scratch, "backup"), deployment.nodes["n1"]
    for program, code, reason in (BUILD, 5, b"zgrid upgrade finish"), (OLD, 2, b"written by a later release"):
        words = ["--map", "jobs"] if program == BUILD else []
        done = subprocess.run([os.path.join(program, "zgrid"), "-s", node.endpoint, "--key", deployment.key, *words, "restore",
                               collections], stderr=subprocess.PIPE, check=False)
        check(done.returncode == code and reason in done.stderr, "restoring collections: %r" % (done,))
    for program in OLD, BUILD:
        deployment.crash_all()
        deployment.launch(program, "n1")
    compare(deployment, expected, "after a rollback")
    deployment.tool(BUILD, "upgrade", "finish")
    deployment.tool(BUILD, "--map", "jobs", "restore", collections)
    deployment.check_old_release_refuses("n1")


def try_files(scratch):
    """The data directories that crashed processes of the old release left behind, and its backup."""
    for names in NAMES[:1], NAMES:
        backup = os.path.join(scratch, "backup-%d" % len(names))
        with Deployment(scratch, names, {"storage.sync": "always"}) as deployment:
            deployment.launch(OLD, *names)
            expected = fill(deployment)
            deployment.tool(OLD, "backup", backup, "--fast")
            for when in "after the upgrade", "after another restart":
                deployment.crash_all()
                deployment.launch(BUILD, *names)
                compare(deployment, expected, "%d node(s) %s" % (len(names), when))
            if len(names) == 1:
                finish_standalone(deployment, scratch, expected)
    newer = os.path.join(scratch, "backup-new")
    for tool, source in (BUILD, backup), (OLD, backup), (OLD, newer):
        with Deployment(scratch, NAMES[:1]) as deployment:
            deployment.launch(BUILD, "n1")
            deployment.tool(tool, "restore", source)
            compare(deployment, expected, "after a restore with the %s tool" % ("old" if tool == OLD else "new"))
            if tool == BUILD:
                deployment.tool(BUILD, "backup", newer, "--fast")


class Worker(threading.Thread):
    """Calls `step` until it is stopped, and keeps the exception that ends it early."""

    def __init__(self, deployment):
        super().__init__(daemon=True)
        self.deployment, self.stopped, self.failure, self.done = deployment, threading.Event(), None, 0
        self.pause = 0.02

    def run(self):
        try:
            while not self.stopped.wait(self.pause):
                self.step()
        except Exception as failure:
            self.failure = failure

    def progress(self):
        """Waits for more successful steps, so that every mix of releases serves some."""
        wanted = self.done + 10
        wait("%s makes progress" % type(self).__name__, lambda: self.failure or self.done >= wanted, 60)
        check(not self.failure, "%s: %r" % (type(self).__name__, self.failure))

    def finish(self):
        self.progress()
        self.stopped.set()
        self.join()
        check(not self.failure, "%s: %r" % (type(self).__name__, self.failure))


class Counter(Worker):
    """The Python client of the old release counts over TLS. Each increment must succeed, and count once."""

    def __init__(self, deployment):
        super().__init__(deployment)
        self.grid = old_client.connect("zgrids://%s:%s@%s/?ca=%s/tls.crt" % (
            deployment.user, deployment.secret, deployment.endpoints.replace("tcp://", ""), deployment.keys), timeout=30)

    def step(self):
        value = self.grid.map("counters").add("steps")
        check(value == self.done + 1, "increment %d returned %d" % (self.done + 1, value))
        self.done += 1


class Transfers(Worker):
    """Redis transactions across partitions, through any member. The accounts must always add up to zero."""

    def transaction(self, *commands):
        """The replies, or None if the member is stopping or down."""
        node = random.choice(list(self.deployment.nodes.values()))
        with contextlib.suppress(OSError, Closed), Wire((node.host, node.client_port), 30) as wire:
            for command in ("AUTH", self.deployment.user, self.deployment.secret), ("MULTI",), *commands:
                if isinstance(wire.value(*command), Error):
                    return None
            replies = wire.value("EXEC")
            return replies if isinstance(replies, list) and not any(isinstance(one, Error) for one in replies) else None
        return None

    def step(self):
        source, target = random.sample(ACCOUNTS, 2)
        amount = random.randrange(1, 1000)
        moved = self.transaction(("DECRBY", source, amount), ("INCRBY", target, amount))
        balances = self.transaction(*[("GET", account) for account in ACCOUNTS])
        check(not balances or sum(int(one or 0) for one in balances) == 0, "a transaction is torn: %s" % balances)
        self.done += bool(moved and balances)


SCRIPT = "return redis.call('HINCRBY', KEYS[1], 'n', 1)"


def increment_hash(wire, key, before):
    """Adds 3 in one pipeline: directly, in a transaction across partitions, and in a script."""
    commands = [("HINCRBY", key, "n", 1), ("HGET", key, "n"), ("MULTI",), ("HINCRBY", key, "n", 1), ("HEXISTS", "idle", "n"),
                ("EXEC",), ("EVAL", SCRIPT, 1, key)]
    wire.send(b"".join(request(*command) for command in commands))
    replies = [plain(wire.reply()) for _ in commands]
    check(replies == [before + 1, b"%d" % (before + 1), b"OK", b"QUEUED", b"QUEUED", [before + 2, 1], before + 3],
          "%s was %d, and the replies are %r" % (key, before, replies))


def use_small_hashes(cluster):
    for node in cluster.living:
        with cluster.redis(node) as wire:
            increment_hash(wire, "shared", int(wire.value("HGET", "shared", "n")))
            refused = wire.value("LPUSH", "list", "job")
            check(isinstance(refused, Error) and (node.program == OLD or "zgrid upgrade finish" in refused), refused)


class Hashes(Worker):
    """Writes hashes through one member while the upgrade is finished. No command may fail."""

    def __init__(self, deployment, node):
        super().__init__(deployment)
        self.key, self.wire, self.pause = "hash:" + node.name, deployment.redis(node), 0

    def step(self):
        increment_hash(self.wire, self.key, 3 * self.done)
        check(isinstance(self.wire.value("HINCRBY", "contended", "n", 1), int), "a hash that others convert cannot be written")
        self.done += 1


def use_upgraded_hashes(cluster, workers):
    with cluster.redis(cluster.living[0]) as wire, cluster.peer() as peer:
        check(wire.value("HGET", "contended", "n") == b"%d" % sum(one.done for one in workers), "increments were lost")
        check([wire.value("TYPE", "idle"), wire.value("HGETALL", "idle")] == [b"hash", [b"n", b"0", b"by", b"0.2"]],
              "a hash of the old release cannot be read")
        check(peer.ask("GET", "default", b"idle").status == zgp.OK, "reading has converted a hash")
        check(wire.value("HSET", "idle", "large", "x" * 100000) == 1 and wire.value("HGET", "idle", "by") == b"0.2"
              and peer.ask("GET", "default", b"idle").status == zgp.WRONGTYPE, "the first write has not converted a hash")
        check(wire.value("LPUSH", "list", "job") == 1, "LPUSH fails after the upgrade")


def try_rolling_upgrade(scratch):
    with Deployment(scratch, NAMES) as cluster:
        cluster.launch(OLD, *NAMES)
        expected = fill(cluster)
        with cluster.redis(cluster.living[0]) as wire:
            check([wire.value("HSET", key, "n", 0, "by", "0.2") for key in ("idle", "shared")] == [2, 2], "HSET fails")
        load, workers = cluster.load("--think", "20", key=cluster.key), [Counter(cluster), Transfers(cluster)]
        for worker in workers:
            worker.start()
        for name, program in ("n1", BUILD), ("n1", OLD), ("n1", BUILD), ("n2", BUILD), ("n3", BUILD):
            for worker in workers:
                worker.progress()
            if name == "n3":
                finish = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.endpoints, "--key", cluster.key,
                                         "upgrade", "finish"], stderr=subprocess.PIPE, check=False)
                check(finish.returncode and b"n3" in finish.stderr, "an old member must block the upgrade: %s" % finish.stderr)
                mixed = json.loads(cluster.tool(BUILD, "--json", "backup", os.path.join(scratch, "mixed"), "--fast", "--verify"))
                check(not mixed["consistent"] and "not one moment" in mixed["warning"], "a backup at level 2: %r" % mixed)
            if name == "n2":
                cluster.nodes[name].kill()
            else:
                check(cluster.nodes[name].leave() == 0, "%s does not stop cleanly" % name)
            cluster.launch(program, name)
            say("%s runs the %s release" % (name, "old" if program == OLD else "new"))
            use_small_hashes(cluster)
        check(cluster.newest()["level"] == 2, "the format level was raised without `zgrid upgrade finish`")
        refused = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.endpoints, "--key", cluster.key, "--map", "plain",
                                  "load", "-"], input=b'{"key":"k0","type":"list","elements":["a"]}', capture_output=True,
                                 check=False)
        check(refused.returncode == 5 and b"zgrid upgrade finish" in refused.stderr, "a collection at level 2: %s" % refused)
        check(cluster.formats() == {3}, "the storage version was raised without `zgrid upgrade finish`")
        wait("every member knows that the others are upgraded", lambda: all(
            [member.get("level_known") for member in (cluster.state(node) or {}).get("members", ())] == [current_level()] * 3
            for node in cluster.living), 20)
        hashes = [Hashes(cluster, node) for node in cluster.living]
        for worker in hashes:
            worker.start()
            worker.progress()
        cluster.tool(BUILD, "upgrade", "finish")
        wait("the new format level", lambda: cluster.newest()["level"] == current_level(), 20)
        cluster.wait_safe(3)
        for worker in workers + hashes:
            worker.finish()
        use_upgraded_hashes(cluster, hashes)
        wait("every data directory has the new version", lambda: cluster.formats() == {STORAGE_VERSION}, 20)
        workers[0].grid.close()
        load.finish(failures=0)
        compare(cluster, expected, "after the rolling upgrade")
        cluster.add("late")
        late = cluster.nodes["late"]
        late.program = OLD
        cluster.start("late")
        check(not late.ready(20, wanted=False), "an old node has joined a cluster of a later format level")
        with open(late.log, encoding="utf-8") as log:
            check("format level %d" % current_level() in log.read(), "the old node does not say why it was rejected")
        cluster.check_old_release_refuses("n3")


def scenario():
    check(b"0.2.0" in try_programs(OLD), "the new tool does not show the version of an old server")
    say("the tools, the library and the dump are compatible")
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch:
        try_files(scratch)
        try_rolling_upgrade(scratch)


main("compatibility with release 0.2", scenario, 400)
