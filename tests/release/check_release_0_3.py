#!/usr/bin/python3 -B
"""check_release_0_3: what was written for or by release 0.3 keeps working: its tools, programs, Python client, dumps, data
directories and backups. A cluster is upgraded member by member while clients change collections, hold leased jobs and
follow a watch. A member can return to release 0.3 until `zgrid upgrade finish`, and is rejected afterwards.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import tempfile

from releases import build, run, try_programs
from deployment import NAMES, Deployment
from upgrades import HOUR, try_rolling_upgrade, try_standalone
from cluster import BUILD, Cluster, check, main, say, wait, zgp

OLD = build("0.3")


def try_switch_over(scratch, copier, upgrades):
    """Jobs that were leased under the old release reach the target. `copier` is the build whose mirror begins the copy
    before any upgrade, or None if the copy begins only afterward."""
    with Deployment(OLD, scratch, NAMES[:1], {"storage.sync": "always"}) as source, Cluster(copies=1) as target:
        reader = os.path.join(source.scratch, "reader.key")
        run(OLD, "zgrid", "keys", "user", "reader", "read:*", "monitor", "--dir", source.keys, "--members", "127.0.3.1",
            "--key", reader)
        source.launch(OLD, "n1")
        target.add("new")
        new = target.nodes["new"]
        new.start().ready()

        def mirror(program, key):
            return [os.path.join(program, "zgrid"), "-s", source.endpoints, "--key", key, "mirror",
                    new.endpoint.replace("tcp", "zgrid")]

        def finish(key, *phrases):
            done = subprocess.run([*mirror(BUILD, key), "--finish"], capture_output=True, text=True, timeout=60, check=False)
            check(bool(done.returncode) == bool(phrases) and all(phrase in done.stderr for phrase in phrases), done)

        jobs = {b"jobs": [b"first", b"2" * 900000, b"ready"], b"all-leased": [b"only"]}
        with source.peer() as old, zgp.Peer(target.context, new.endpoint, 20) as peer:
            for key, values in jobs.items():
                old.ask("UPDATE", "work", key, ["RPUSH", *values])
            old.ask("UPDATE", "work", b"ranked", ["ZADD", "1", "job"])
            for key in b"jobs", b"jobs", b"all-leased":
                check(old.ask("TAKE", "work", key, None, {"ex": HOUR}).status == zgp.OK, "TAKE")
            check(old.ask("TAKE", "work", b"ranked", "ZPOPMIN", {"ex": HOUR}).status == zgp.OK, "TAKE")
            if copier == BUILD:
                finish(reader, "has not taken over", "admin permission")
            elif copier:
                with subprocess.Popen([*mirror(OLD, reader), "work"]) as process:
                    try:
                        wait("the old mirror saves its cursor", lambda: peer.ask("GET", "zgrid.mirror", b"work").value, 60)
                    finally:
                        process.terminate()
            if upgrades:
                source.crash_all()
                source.launch(BUILD, "n1")
                source.tool(BUILD, "upgrade", "finish")
            else:
                promote = [os.path.join(BUILD, "zgrid"), "-s", new.endpoint, "promote"]
                done = subprocess.run(promote, capture_output=True, text=True, timeout=60, check=False)
                check(done.returncode == 6 and "below format level 4" in done.stderr, done)
                check(peer.ask("DEL", "zgrid.mirror", b"work").status == zgp.OK, "the map can be mirrored again")
            for _ in range(2):
                finish(source.key if copier else reader)
                found = {key: peer.ask("QUERY", "work", key, ["LRANGE", "0", "-1"]).value for key in jobs}
                check(found == jobs, "the target's jobs: %.300r" % found)
                check(peer.ask("QUERY", "work", b"ranked", ["ZSCORE", "job"]).value == 1, "the job from a sorted set")


def scenario():
    check(b"0.3.0" in try_programs(OLD), "the new tool does not show the version of an old server")
    say("the tools, the library and the dump are compatible")
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch:
        try_standalone(OLD, scratch)
        for copier, upgrades in (BUILD, False), (BUILD, True), (OLD, True), (None, True):
            try_switch_over(scratch, copier, upgrades)
        return "steps during the upgrade: " + try_rolling_upgrade(OLD, scratch)


main("compatibility with release 0.3", scenario, 400)
