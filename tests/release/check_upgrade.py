#!/usr/bin/python3 -B
"""check_upgrade: a cluster of the previous release, with persistence, authentication and several routers, is upgraded member
by member under load, and loses nothing. A member can go back until `zgrid upgrade finish`, and is rejected afterward. The
programs and clients of each release work with the other's servers.

SPDX-License-Identifier: MPL-2.0
"""
import base64
import json
import os
import subprocess
import tempfile

from releases import PREVIOUS, build_previous, current_level, run
import samples
from deployment import NAMES, Deployment, compare, fill
from samples import SAMPLES, Source
from stored_fixtures import HASHES, read_fixtures
from upgrade_workers import WORKERS, Counter, OldHashes, Watcher, Worker
from cluster import BUILD, Cluster, check, main, say, wait
from storage import STORAGE_VERSION

OLD = build_previous()
STORED = [name for name in SAMPLES if name != "Hashes"]  # Those come from a dump, so that they are stored as strings


def try_tool(tools, endpoint):
    """Runs the most common commands."""
    def zgrid(*words, **more):
        return run(tools, "zgrid", "-s", endpoint, "--map", "m", *words, **more)
    zgrid("put", "k", "v")
    check(zgrid("get", "k") == b"v\n", "get")
    check(zgrid("incr", "n", "5") == b"5\n", "incr")
    zgrid("del", "k")
    zgrid("get", "k", code=1)
    zgrid("lock", "job", "--", "true")
    zgrid("load", "-", data=b"".join(b"key%d\tvalue %d\n" % (at, at) for at in range(300)))
    check(int(zgrid("size")) >= 300, "size")
    check(len(zgrid("scan").splitlines()) >= 300, "scan")
    zgrid("ready")
    check(b"UP" in zgrid("members"), "members")
    check(b"partition" in zgrid("status").lower(), "status")
    run(tools, "zgrid-bench", "-s", endpoint, "--seconds", "1")


def try_programs():
    """Each tool works with the other release's server, a dump loads, and an old program runs with the new library."""
    with Cluster(copies=1) as cluster:
        cluster.add("old", "new")
        cluster.nodes["old"].program = OLD
        for node in cluster.nodes.values():
            node.start().ready()
        old, new = cluster.nodes["old"].endpoint, cluster.nodes["new"].endpoint
        try_tool(OLD, new)
        try_tool(BUILD, old)
        dump = run(OLD, "zgrid", "-s", old, "--map", "m", "dump")
        run(BUILD, "zgrid", "-s", new, "--map", "copy", "load", "-", data=dump)
        copy = run(BUILD, "zgrid", "-s", new, "--map", "copy", "dump")
        check(sorted(copy.splitlines()) == sorted(dump.splitlines()) and len(dump) > 3000, "the dump has changed")
        check(len(run(BUILD, "zgrid", "-s", old, "--map", "m", "dump")) == len(dump), "the tool cannot dump an old server")
        run(OLD, "zgrid", "-s", old, "queue", "push", "jobs", "job")
        run(OLD, "zgrid", "-s", old, "queue", "take", "jobs", "--lease", "1h")
        run(BUILD, "zgrid", "-s", old, "dump", code=6)
        listed = run(BUILD, "zgrid", "-s", new, "import", old.replace("tcp", "redis"), code=6)
        check(b"jobs\tthe leased jobs" in listed, f"an import does not say which jobs it lacks: {listed!r}")
        marked = json.dumps({"key": "k", "type": "string", "value64": base64.b64encode(HASHES.LOOKALIKE).decode()})
        done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", old, "load", "-"], input=marked, text=True,
                              capture_output=True, timeout=60, check=False)
        check(done.returncode != 0 and "mistaken for a hash" in done.stderr, f"an old server got a marked string: {done}")
        run(os.path.join(OLD, ".libs"), "zgrid-bench", "--embedded", "--seconds", "1",
            env={"LD_LIBRARY_PATH": os.path.join(os.path.abspath(BUILD), ".libs")})
        check(PREVIOUS.encode() in run(BUILD, "zgrid", "-s", old, "members"), "the tool does not show an old server's release")
    say("the tools, the library and the dump are compatible")


def wait_for_progress(workers: list[Worker]) -> None:
    """All steps count from now, so this takes only as long as the slowest worker."""
    for worker, done in [(worker, worker.done) for worker in workers]:
        worker.progress(done)


def try_mixed_cluster(cluster: Deployment) -> None:
    """Only n1 runs the old release."""
    finish = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", cluster.nodes["n2"].endpoint, "--key", cluster.key, "upgrade",
                             "finish"], stderr=subprocess.PIPE, check=False)
    check(finish.returncode and b"n1" in finish.stderr, "an old member must block the upgrade: %s" % finish.stderr)
    report = json.loads(cluster.tool(BUILD, "--json", "backup", os.path.join(cluster.scratch, "mixed"), "--fast", "--verify"))
    check(report["consistent"], "the backup of a mixed cluster is not consistent: %r" % report)


def replace_members(cluster: Deployment, workers: list[Worker]) -> None:
    """Upgrades all members, one of them after a crash, and then takes one back to the old release for a while."""
    level, formats = cluster.newest()["level"], cluster.formats()
    for name, program in ("n1", BUILD), ("n2", BUILD), ("n3", BUILD), ("n1", OLD), ("n1", BUILD):
        cluster.relaunch(program, name, crash=name == "n2")
        wait_for_progress(workers)
        if program == OLD:
            try_mixed_cluster(cluster)
    check(cluster.newest()["level"] == level, "the format level was raised without `zgrid upgrade finish`")
    check(cluster.formats() == formats, "the storage version was raised without `zgrid upgrade finish`")


def finish_upgrade(cluster: Deployment) -> None:
    writers = [OldHashes(cluster, node) for node in cluster.living]
    for writer in writers:
        writer.start()
    cluster.tool(BUILD, "upgrade", "finish")
    wait("the new format level", lambda: cluster.newest()["level"] == current_level(), 20)
    for writer in writers:
        writer.finish()
    cluster.wait_safe(len(NAMES))
    wait("every data directory has the new version", lambda: cluster.formats() == {STORAGE_VERSION}, 20)


def try_rolling_upgrade(scratch: str) -> str:
    with Deployment(OLD, scratch, NAMES) as cluster:
        cluster.launch(OLD, *NAMES)
        expected = fill(cluster)
        with cluster.store(OLD) as store, read_fixtures()["0.2/default.jsonl"].unpack() as hashes:
            samples.fill(store, STORED)
            store.zgrid("load", hashes)
        load = cluster.load("--think", "20", key=cluster.key)
        watcher, counter = Watcher(cluster), Counter(cluster)
        workers = [watcher, counter, *(kind(cluster) for kind in WORKERS)]
        for worker in workers:
            worker.start()
        wait_for_progress(workers)
        replace_members(cluster, workers)
        finish_upgrade(cluster)
        wait_for_progress(workers)
        for worker in workers[1:]:
            worker.finish(waits=False)
        wait("the watch has caught up", lambda: watcher.failure or watcher.done == counter.done, 30)
        watcher.finish(waits=False)
        load.finish(failures=0)

        #  The data directories now mix records of both format levels
        cluster.crash_all()
        cluster.launch(BUILD, *NAMES)
        compare(cluster, expected, "after the rolling upgrade")
        with cluster.store(BUILD) as store:
            samples.verify(store, STORED)
        with cluster.store(BUILD, Source.DUMP) as store:
            HASHES.verify_converted(store)
        cluster.check_old_release_cannot_join()
        cluster.check_old_release_refuses("n3")
    return ", ".join("%s %d" % (type(worker).__name__, worker.done) for worker in workers)


def scenario() -> str:
    try_programs()
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch:
        return "steps during the upgrade: " + try_rolling_upgrade(scratch)


main("upgrade from release " + PREVIOUS, scenario, 400)
