#!/usr/bin/python3 -B
"""check_removal_warnings: a command that removes data says where and how much. It proceeds at once in a script, and after a
countdown on a terminal.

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
from tool_runs import ZGRID, command, fill, redis_url, run, size, start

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
        ("a", "idle 3600", "idle 3.6 seconds will delete about 200 of the 200 entries of map a"),
        ("b", "idle 1h", "idle 1 hour will delete about 0 of the 200 entries"),
        ("c", "ttl 3600", "ttl 3.6 seconds will apply to new writes"),
        ("d", "max_bytes 512 policy lru", r"max_bytes 512 bytes will evict about 19\d of the 200 entries"),
        ("e", "max_entries 50", "max_entries 50 is too small for the 200 entries of map e; none will be evicted"),
        ("e", "policy s3fifo", "max_entries 50 will evict about 150 of the 200 entries"),
    ]:
        fill(node, name, 200)
        warns(node, pattern, "map", "set", name, *pairs.split())
    for words in ("empty", "idle", "1"), ("b", "idle", "2h"), ("b", "max_bytes", "1G"):
        check(run(node, "map", "set", *words).stderr == "", "%r causes a warning" % (words,))


def kept_entries(node: Node) -> None:
    """Idle timeouts and eviction spare kept entries, so their warnings must not count them."""
    for name, ordinary, pairs, expected in [
        ("only-idle", 0, "idle 3600", "will delete about 0 of the 2 entries"),
        ("mixed-idle", 200, "idle 3600", "will delete about 200 of the 202 entries"),
        ("only-limit", 0, "max_entries 1 policy lru", "none will be evicted"),
        ("mixed-limit", 200, "max_entries 1 policy lru", "will evict about 200 of the 202 entries"),
    ]:
        if ordinary:
            fill(node, name, ordinary)
        inner = command(node, "--map", name, "keep", "second", "here", "--", *command(node, "map", "set", name, *pairs.split()))
        warning = run(node, "--map", name, "keep", "first", "here", "--", *inner).stderr
        check(expected in warning, "map set %s says: %s" % (pairs, warning))


def empty_variable(disk: Disk) -> None:
    environment = {**os.environ, "XDG_CONFIG_HOME": disk.disk, "ZGRID_SERVER": ""}
    subprocess.run([ZGRID, "--server", disk.node.endpoint, "context", "add", "live"], env=environment, check=True)
    fill(disk.node, "default", 200)
    done = subprocess.run([ZGRID, "destroy", "--yes"], env=environment, capture_output=True, text=True, check=True)
    check('ZGRID_SERVER is set but empty, so the current context "live"' in done.stderr and 'cluster "prod"' in done.stderr
          and "all 200 entries of map default" in done.stderr and done.stdout == "200\n", "destroy says: " + done.stderr)


def replacements(node: Node, source: Node) -> None:
    fill(source, "default", 10)
    for caller, words in ((node, ("import", redis_url(source), "--replace")),
                          (source, ("mirror", node.endpoint, "default", "--replace", "--finish"))):
        fill(node, "default", 200)
        shown = on_terminal(caller, *words, cancel=True)
        check(COUNTDOWN in shown and size(node, "default") == 200, "%r cannot be cancelled: %s" % (words, shown))
        warns(caller, r"\S+ will delete about 190 of the 200 entries of map default", *words)
        check(size(node, "default") == 10, "%r does not proceed" % (words,))


def countdown(node: Node) -> None:
    def limit() -> str:
        words = run(node, "map", "show", "f").stdout.split()
        return words[words.index("max_entries") + 1]
    fill(node, "f", 200)
    check(COUNTDOWN not in on_terminal(node, "map", "set", "f", "max_entries", "190", "policy", "lru"), "few entries count down")
    check(COUNTDOWN in on_terminal(node, "map", "set", "f", "max_entries", "5", cancel=True) and limit() == "190", "Ctrl-C fails")
    check(COUNTDOWN not in on_terminal(node, "map", "set", "f", "max_entries", "60", "--yes") and limit() == "60", "--yes fails")
    shown = on_terminal(node, "map", "set", "f", "max_entries", "1")
    check(shown.count(COUNTDOWN) == 10 and limit() == "1", "the command does not proceed after ten seconds: " + shown)


def scenario() -> None:
    with Disk(sync="no", sets={"cluster.name": "prod"}) as disk, Disk(sync="no") as source:
        node = start(disk)
        settings(node)
        kept_entries(node)
        empty_variable(disk)
        replacements(node, start(source))
        countdown(node)


main("warnings before data is removed", scenario, 120)
