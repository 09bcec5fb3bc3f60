#!/usr/bin/python3 -B
"""check_removal_warnings: a command that removes data says where and how much. If its input is doubtful, it fails and
changes nothing.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import pty
import re
import signal
import subprocess

from cluster import Node, check, main
from storage import Disk
from tool_runs import ZGRID, command, fill, redis_url, refuses, run, size, start

COUNTDOWN = "Press Ctrl-C"


def on_terminal(node: Node, *words: str, cancel: bool = False) -> str:
    """Returns what the terminal shows."""
    ours, theirs = pty.openpty()
    shown = ""
    with subprocess.Popen(command(node, *words), stdin=theirs, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        with contextlib.suppress(OSError):  # A terminal without a writer reports an error instead of its end
            while more := os.read(ours, 65536):
                shown += more.decode()
                if cancel and COUNTDOWN in shown:
                    process.send_signal(signal.SIGINT)
                    cancel = False
    os.close(ours)
    return shown


def warns(node: Node, pattern: str, *words: str) -> None:
    done = run(node, *words)
    check(re.search('in cluster "prod" at \\S+, ' + pattern, done.stderr), "%r says: %s" % (words, done.stderr))
    check(COUNTDOWN not in done.stderr and "warning" not in done.stdout, "%r prints: %s" % (words, done.stdout + done.stderr))


def settings(node: Node) -> None:
    for name, pairs, pattern in [
        ("a", "idle 3600ms", "idle 3.6 seconds will delete about 200 of the 200 entries of map a"),
        ("b", "idle 1h", "idle 1 hour will delete about 0 of the 200 entries"),
        ("c", "ttl 3600ms", "ttl 3.6 seconds will apply to new writes"),
        ("d", "max_bytes 512B policy lru", r"max_bytes 512 bytes will evict about 19\d of the 200 entries"),
        ("e", "max_entries 50", "max_entries 50 is too small for the 200 entries of map e; none will be evicted"),
        ("e", "policy s3fifo", "max_entries 50 will evict about 150 of the 200 entries"),
    ]:
        fill(node, name, 200)
        warns(node, pattern, "map", "set", name, *pairs.split(), "--yes")
    for words in ("empty", "idle", "1ms"), ("b", "idle", "2h"), ("b", "max_bytes", "1G"):
        check(run(node, "map", "set", *words).stderr == "", "%r causes a warning" % (words,))


def kept_entries(node: Node) -> None:
    """Idle timeouts and eviction spare kept entries, so their warnings must not count them."""
    for name, ordinary, pairs, expected in [
        ("only-idle", 0, "idle 3600ms", "will delete about 0 of the 2 entries"),
        ("mixed-idle", 200, "idle 3600ms", "will delete about 200 of the 202 entries"),
        ("only-limit", 0, "max_entries 1 policy lru", "none will be evicted"),
        ("mixed-limit", 200, "max_entries 1 policy lru", "will evict about 200 of the 202 entries"),
    ]:
        if ordinary:
            fill(node, name, ordinary)
        change = command(node, "map", "set", name, *pairs.split(), "--yes")
        inner = command(node, "--map", name, "keep", "second", "here", "--", *change)
        warning = run(node, "--map", name, "keep", "first", "here", "--", *inner).stderr
        check(expected in warning, "map set %s says: %s" % (pairs, warning))


def empty_variable(disk: Disk) -> None:
    environment = {**os.environ, "XDG_CONFIG_HOME": disk.disk, "ZGRID_SERVER": ""}
    subprocess.run([ZGRID, "--server", disk.node.endpoint, "context", "add", "live"], env=environment, check=True)
    fill(disk.node, "default", 200)
    unset = {name: value for name, value in environment.items() if name != "ZGRID_SERVER"}
    for variable in "ZGRID_SERVER", "ZGRID_KEY":
        for words in (ZGRID, "destroy", "--yes"), (ZGRID, "del", "key0"):
            done = subprocess.run(words, env={**unset, variable: ""}, capture_output=True, text=True, check=False)
            check(done.returncode == 2 and variable + " is set but empty" in done.stderr, done)
    done = subprocess.run([ZGRID, "--context", "live", "destroy", "--yes"], env=environment, capture_output=True, text=True,
                          check=True)
    check('cluster "prod"' in done.stderr and "all 200 entries of map default" in done.stderr and done.stdout == "200\n", done)


def replacements(node: Node, source: Node) -> None:
    fill(source, "default", 10)
    for caller, words in ((node, ("import", redis_url(source), "--replace")),
                          (source, ("mirror", node.endpoint, "default", "--replace", "--finish"))):
        fill(node, "default", 200)
        shown = on_terminal(caller, *words, cancel=True)
        check(COUNTDOWN in shown and size(node, "default") == 200, "%r cannot be cancelled: %s" % (words, shown))
        warns(caller, r"\S+ will delete about 190 of the 200 entries of map default", *words)
        check(size(node, "default") == 10, "%r does not proceed" % (words,))


def doubts(node: Node) -> None:
    fill(node, "f", 200)
    before = run(node, "map", "show", "f").stdout
    for line in ("map set f idle 30", "map set f ttl 3600 --yes", "map set f max_bytes 512", "--map f expire k 30",
                 "--map f put k v --ttl 30", "--map f incr n --initial-ttl 60", "--map f trylock k --lease 30",
                 "--map f lease k 1 30", "--map f queue push q job --delay 30", "--map f keep k v --ttl 5 -- true"):
        refuses(node, "has no unit", *line.split(), code=2)
    refuses(node, "more than once", "--map", "other", "destroy", "--yes", "--map", "f", code=2)
    refuses(node, "--map has no effect", "--map", "other", "map", "set", "f", "ttl", "1h", code=2)
    for pairs in "idle 30s", "max_entries 5 policy lru":
        check("rerun with --yes" in run(node, "map", "set", "f", *pairs.split(), code=2).stderr, pairs)
    check(run(node, "map", "show", "f").stdout == before and size(node, "f") == 200, "a rejected command has changed the map")
    run(node, "map", "set", "f", "ttl", "0", "max_bytes", "4294967296", "max_entries", "190", "policy", "lru")


def scenario() -> None:
    with Disk(sync="no", sets={"cluster.name": "prod"}) as disk, Disk(sync="no") as source:
        node = start(disk)
        settings(node)
        kept_entries(node)
        empty_variable(disk)
        replacements(node, start(source))
        doubts(node)


main("warnings before data is removed", scenario, 120)
