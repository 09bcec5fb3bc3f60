#!/usr/bin/python3 -B
"""check_upgrade_all: the other ways to upgrade from the previous release: a standalone node, backups in both directions, a
cluster without persistence, and a mirror. Clients also get the same errors from a mixed cluster as from an old one.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import subprocess
import tempfile
from collections.abc import Iterator

from releases import PREVIOUS, Error, build_previous, current_level, run
import samples
from deployment import NAMES, Deployment, compare, fill
from fixture_servers import Servers
from samples import HOUR, SAMPLES, Hashes, Source
from cluster import BUILD, Cluster, check, main, say, wait

OLD = build_previous()
VALUE_MAX = 100000
TAGS = range(24)  # Enough for every member to be the primary of some
BIG = "x" * (VALUE_MAX * 2 // 3)
CORRUPT_COUNTER = b"HYLL\x01\x00\x00\x00" + b"\x00" * 7 + b"\x80" + b"\x7f\xff" * 3
SETUP = (("SET", "big", BIG), ("SET", "text", "text"), ("SET", "corrupt", CORRUPT_COUNTER),
         ("HSET", "hash", "field", str(2 ** 63 - 1)), ("ZADD", "scores", "inf", "member"))
FAILURES = ((("APPEND", "big", BIG), "ERR string exceeds"), (("PFADD", "text", "a"), "WRONGTYPE Key is not"),
            (("PFADD", "corrupt", "a"), "INVALIDOBJ"), (("PFADD", "hash", "a"), "WRONGTYPE Operation"),
            (("XPENDING", "stream", "missing"), "NOGROUP"), (("HINCRBY", "hash", "field", "1"), "ERR increment"),
            (("ZINCRBY", "scores", "-inf", "member"), "ERR resulting score"))


def try_standalone(scratch: str) -> None:
    """The data directory of a crashed node, and backups by both tools."""
    backups = {program: os.path.join(scratch, "backup-" + name) for program, name in ((OLD, "old"), (BUILD, "new"))}
    with Deployment(OLD, scratch, NAMES[:1]) as node:
        node.launch(OLD, "n1")
        expected = fill(node)
        with node.store(OLD) as store:
            samples.fill(store, SAMPLES)
        node.tool(OLD, "backup", backups[OLD], "--fast")
        node.tool(BUILD, "upgrade", "finish", code=1)  # The server has not been restarted yet
        for program, when in (BUILD, "after the upgrade"), (OLD, "after a downgrade"), (BUILD, "after the second upgrade"):
            node.crash_all()
            node.launch(program, "n1")
            compare(node, expected, when)
        node.tool(BUILD, "backup", backups[BUILD], "--fast")
        node.tool(BUILD, "upgrade", "finish")
        with node.store(BUILD) as store:
            samples.verify(store, SAMPLES)
        node.check_old_release_refuses("n1")
    #  A backup that was taken before `zgrid upgrade finish` is also a way back to the old release
    for tool, server, writer in (BUILD, BUILD, OLD), (OLD, BUILD, OLD), (OLD, OLD, BUILD):
        with Deployment(OLD, scratch, NAMES[:1]) as node:
            node.launch(server, "n1")
            node.tool(tool, "restore", backups[writer])
            compare(node, expected, "after a restore")
            with node.store(tool, Source.BACKUP) as store:
                samples.verify(store, SAMPLES)


def try_without_persistence() -> None:
    """Each member hands its data over before it stops, so partitions migrate between the releases in both directions."""
    with Cluster(profile="lan") as cluster:
        cluster.add(*NAMES)
        for name, node in cluster.nodes.items():
            node.program = OLD
            cluster.start(name, "--set", "cluster.expect=3")
        for node in cluster.nodes.values():
            node.ready()
        cluster.wait_safe(3)
        load, entries = cluster.load("--think", "20"), cluster.entries("--entries", "2000", "--rate", "50")
        for name, program in ("n1", BUILD), ("n2", BUILD), ("n1", OLD), ("n1", BUILD), ("n3", BUILD):
            check(cluster.nodes[name].leave() == 0, "%s does not leave" % name)
            cluster.nodes[name].program = program
            cluster.start(name, "--set", "cluster.expect=3").ready()
            cluster.wait_safe(3)
        tool = BUILD, "zgrid", "-s", cluster.nodes["n2"].endpoint
        wait("`zgrid check` mentions the last step",
             lambda: b"format level %d" % current_level() in run(*tool, "check", "--json"), 20)
        run(*tool, "upgrade", "finish")
        cluster.wait_settled(3)
        check(run(*tool, "check") == b"healthy\n", "the cluster is not healthy")
        load.finish(failures=0.02)
        entries.finish()


def try_mirror(scratch: str) -> None:
    """The old tool begins the copy, and the new one finishes it after the source's upgrade. Leased jobs must reach the target."""
    with Servers(os.path.join(scratch, "source"), program=OLD) as source, Servers(None) as target:
        source.serve()
        target.serve()
        mirror, jobs = ["mirror", target.endpoints.replace("tcp", "zgrid"), "work"], [b"first", b"2" * 900000, b"ready"]
        with source.store() as store, target.store() as copy:
            store.ask("UPDATE", b"jobs", ["RPUSH", *jobs], "work")
            for _ in range(2):
                store.ask("TAKE", b"jobs", map="work", ex=HOUR)
            with subprocess.Popen([os.path.join(OLD, "zgrid"), "-s", source.endpoints, *mirror]) as process:
                try:
                    wait("the queue is copied", lambda: copy.peer.ask("QUERY", "work", b"jobs", ["LLEN"]).value == 1, 60)
                finally:
                    process.terminate()
            source.kill_all()
            source.program = BUILD
            source.serve()
            source.zgrid("upgrade", "finish")
            source.zgrid(*mirror, "--finish")
            found = copy.ask("QUERY", b"jobs", ["LRANGE", "0", "-1"], "work").value
            check(found == jobs, "the target has the jobs %.300r" % found)


def start_old_directory(servers: Servers) -> None:
    """Leaves the current release running at the previous format level."""
    servers.program = OLD
    servers.serve()
    servers.kill_all()
    servers.program = BUILD
    servers.serve()


@contextlib.contextmanager
def mirroring(source: Servers, target: Servers) -> Iterator[list[str]]:
    """Runs a mirror of the default map, and yields its command."""
    words = ["mirror", target.endpoints.replace("tcp", "zgrid"), "default"]
    with subprocess.Popen([os.path.join(BUILD, "zgrid"), "-s", source.endpoints, *words]) as process:
        try:
            yield words
        finally:
            process.terminate()


def try_mirror_to_old_level(scratch: str) -> None:
    """Such a target accepts stray writes, which must not survive the switch-over. It would also take some strings for hashes."""
    with Servers(None) as source, Servers(os.path.join(scratch, "old-target")) as target:
        source.serve()
        start_old_directory(target)
        with source.wire() as origin, target.wire() as copy:
            origin.value("SET", "limit", 500)
            with mirroring(source, target) as mirror:
                wait("the copy is complete", lambda: copy.value("GET", "limit") == b"500"
                     and not copy.value("DM.GET", "zgrid.mirror", "default").startswith(b"copying"), 60)
            copy.value("MSET", "limit", 1, "stray", 1)
            source.zgrid(*mirror, "--finish", code=1)
            origin.value("SET", "lookalike", Hashes.LOOKALIKE)
            source.zgrid(*mirror, code=5)
            target.zgrid("upgrade", "finish")
            source.zgrid(*mirror, "--finish")
            found = copy.value("MGET", "limit", "stray", "lookalike")
            check(found == [b"500", None, Hashes.LOOKALIKE], "the target has %r" % found)


def try_mirror_of_old_hashes(scratch: str) -> None:
    """They arrive as hashes, in the first copy and as changes, while the source is upgraded."""
    with Servers(os.path.join(scratch, "old-source")) as source, Servers(None) as target:
        start_old_directory(source)
        target.serve()
        with source.wire() as origin, source.store() as native, target.wire() as copy:
            def await_hash(key: str, *fields: bytes) -> None:
                wait(key + " arrives as a hash", lambda: copy.value("HMGET", key, "n", "added") == list(fields), 60)

            native.ask("PUT", b"first", Hashes.LOOKALIKE, ex=HOUR)
            check(origin.value("HGET", "first", "n") == b"v", "the source has no old hash")
            with mirroring(source, target) as mirror:
                await_hash("first", b"v", None)
                native.ask("PUT", b"second", Hashes.LOOKALIKE)
                await_hash("second", b"v", None)
                origin.value("HSET", "second", "added", "1")
                await_hash("second", b"v", b"1")
                source.zgrid("upgrade", "finish")
                origin.value("SET", "string", Hashes.LOOKALIKE)
                source.zgrid(*mirror, "--finish")
            await_hash("first", b"v", None)
            check(copy.value("TTL", "first") > 0, "the hash has lost its TTL")
            check(copy.value("GET", "string") == Hashes.LOOKALIKE, "a string has become a hash")


def send(wire, tag, words):
    return wire.value(words[0], "{%d}%s" % (tag, words[1]), *words[2:])


def create_group(wire, tag):
    return wire.value("XGROUP", "CREATE", "{%d}stream" % tag, "group", "$", "MKSTREAM")


def redis_errors(deployment, node):
    errors = []
    with deployment.redis(node) as wire:
        for tag in TAGS:
            replies = [(send(wire, tag, words), start) for words, start in FAILURES] + [(create_group(wire, tag), "BUSYGROUP")]
            for reply, start in replies:
                check(isinstance(reply, Error) and reply.startswith(start), "%s: %r is not %r" % (node.name, reply, start))
                errors.append(reply)
    return errors


def native_errors(deployment):
    with deployment.peer() as peer:
        return peer.batch([("PUT", "plain", b"%d" % tag, (BIG + BIG).encode()) for tag in TAGS])


def observe(deployment):
    return ([redis_errors(deployment, node) for node in deployment.living],
            [(reply.status, reply.meta["error"]) for reply in native_errors(deployment)])


def has_primaries(deployment: Deployment, name: str) -> bool:
    return any(deployment.primary(b"%d" % tag).name == name for tag in TAGS)


def try_errors(scratch: str) -> None:
    with Deployment(OLD, scratch, NAMES, {"limits.value_max": str(VALUE_MAX)}) as deployment:
        deployment.launch(OLD, *NAMES)
        with deployment.redis(deployment.living[0]) as wire:
            for tag in TAGS:
                replies = [send(wire, tag, words) for words in SETUP] + [create_group(wire, tag)]
                check(not any(isinstance(reply, Error) for reply in replies), "cannot store the keys: %s" % replies)
        expected = observe(deployment)
        deployment.relaunch(BUILD, NAMES[1], crash=False)
        wait("members of both releases are primaries", lambda: has_primaries(deployment, NAMES[1]), 60)
        check(observe(deployment) == expected, "the errors of a mixed cluster differ from those of the old release")


def scenario() -> None:
    try_without_persistence()
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch:
        for step in try_standalone, try_mirror, try_mirror_to_old_level, try_mirror_of_old_hashes, try_errors:
            step(scratch)
            say(step.__name__)


main("other upgrades from release " + PREVIOUS, scenario, 600)
