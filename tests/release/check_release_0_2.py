#!/usr/bin/python3 -B
"""check_release_0_2: what was written for or by release 0.2 keeps working: its tools, programs, Python client, dumps, data
directories and backups. A cluster with persistence and authentication is upgraded member by member under load, with one
rollback and one crash on the way, and loses nothing.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import shutil
import subprocess
import tempfile

from releases import build, current_level, try_programs
from deployment import NAMES, Counter, Deployment, Transfers, Worker, compare, fill
from cluster import BUILD, SOURCE, check, main, say, wait, zgp
from storage import STORAGE_VERSION
from wire import Error, plain, request

OLD = build("0.2")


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
        with Deployment(OLD, scratch, names, {"storage.sync": "always"}) as deployment:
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
        with Deployment(OLD, scratch, NAMES[:1]) as deployment:
            deployment.launch(BUILD, "n1")
            deployment.tool(tool, "restore", source)
            compare(deployment, expected, "after a restore with the %s tool" % ("old" if tool == OLD else "new"))
            if tool == BUILD:
                deployment.tool(BUILD, "backup", newer, "--fast")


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
    with Deployment(OLD, scratch, NAMES) as cluster:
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
            cluster.relaunch(program, name, crash=name == "n2")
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
        cluster.check_old_release_cannot_join()
        cluster.check_old_release_refuses("n3")


def scenario():
    check(b"0.2.0" in try_programs(OLD), "the new tool does not show the version of an old server")
    say("the tools, the library and the dump are compatible")
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch:
        try_files(scratch)
        try_rolling_upgrade(scratch)


main("compatibility with release 0.2", scenario, 400)
