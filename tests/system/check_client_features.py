#!/usr/bin/python3 -B
"""check_client_features: watches, transactions, elections and loaders of the Python, Node.js, Go and Java clients,
against three members with persistence and authentication.

Each client's program gets the URL of one member and that of an unrelated server. It runs its checks and prints
"ready". It then starts the failover check, and prints "kill" once it is in the middle of a watch and a transaction. After each
of these words it waits for a line, so that a fast program's failover check does not time out waiting for a slow program.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import importlib.util
import os
import subprocess
import sys
import tempfile

from client_builds import CLIENTS, build_go, build_java
from clients import sealed
from cluster import PATIENCE, check, main, say
from secured import SecuredSite
from toolchains import NODE


def commands(folder):
    if importlib.util.find_spec("msgpack"):
        yield [sys.executable, "-B", os.path.join(CLIENTS, "python", "tests", "check_features.py")]
    if NODE.installed:
        yield ["node", os.path.join(CLIENTS, "node", "test", "features.js")]
    if go := build_go(folder):
        yield [*go, "-test.run=^TestFeatures$"]
    if java := build_java():
        yield [*java, "zgrid.Features"]


@contextlib.contextmanager
def running(command):
    with subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
        try:
            yield program
        finally:
            program.kill()


def await_word(programs, word):
    for program in programs:
        while (line := program.stdout.readline()) != word + "\n":
            check(line, "%s ended early" % program.args[-3])
            print(line, end="")


def resume(programs):
    for program in programs:
        print("continue", file=program.stdin, flush=True)


def scenario():
    with contextlib.ExitStack() as stack:
        installed = list(commands(stack.enter_context(tempfile.TemporaryDirectory())))
        if not installed:
            sys.exit(77)
        site = stack.enter_context(SecuredSite(profile="lan"))
        site.serve()
        site.admin("map", "loose", "mode", "ap")
        victim, other = site.nodes["n1"], stack.enter_context(sealed("monitor"))
        url = site.url(victim.name, options="&timeout=%d" % (20 * PATIENCE))
        programs = [stack.enter_context(running([*command, url, other.url])) for command in installed]
        await_word(programs, "ready")
        resume(programs)
        await_word(programs, "kill")
        say("kill -9 %s" % victim.name)
        victim.kill()
        resume(programs)
        for program in programs:
            print(program.communicate(timeout=90 * PATIENCE)[0], end="")
        check(all(program.returncode == 0 for program in programs), "a client's checks failed")


#  The limit includes the first build of the Go and Java programs, which takes over a minute on a busy machine.
main("watches, transactions and elections of the clients", scenario, 300)
