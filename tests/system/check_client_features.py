#!/usr/bin/python3 -B
"""check_client_features: watches, transactions, elections and loaders of the Python and Node.js clients, against three
members with persistence and authentication.

Each client's program gets the URL of one member and that of an unrelated server. It runs its checks, prints "kill" once
it is in the middle of a watch and a transaction, and continues when it reads a line that says the member is dead.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import importlib.util
import os
import shutil
import subprocess
import sys

from clients import sealed
from cluster import PATIENCE, SOURCE, check, main, say
from secured import SecuredSite

CLIENTS = os.path.join(os.path.abspath(SOURCE), "clients")


def commands():
    if importlib.util.find_spec("msgpack"):
        yield [sys.executable, "-B", os.path.join(CLIENTS, "python", "tests", "check_features.py")]
    if shutil.which("node") and int(subprocess.check_output(["node", "-p", "process.versions.node.split('.')[0]"])) >= 18:
        yield ["node", os.path.join(CLIENTS, "node", "test", "features.js")]


@contextlib.contextmanager
def running(command):
    with subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
        try:
            yield program
        finally:
            program.kill()


def scenario():
    with contextlib.ExitStack() as stack:
        site = stack.enter_context(SecuredSite())
        site.serve()
        site.admin("map", "loose", "mode", "ap")
        victim, other = site.nodes["n1"], stack.enter_context(sealed())
        url = site.url(victim.name, options="&timeout=%d" % (20 * PATIENCE))
        programs = [stack.enter_context(running([*command, url, other.url])) for command in commands()]
        if not programs:
            sys.exit(77)
        for program in programs:
            while (line := program.stdout.readline()) != "kill\n":
                check(line, "%s ended early" % program.args[-3])
                print(line, end="")
        say("kill -9 %s" % victim.name)
        victim.kill()
        for program in programs:
            print("killed", file=program.stdin, flush=True)
        for program in programs:
            print(program.communicate(timeout=90 * PATIENCE)[0], end="")
        check(all(program.returncode == 0 for program in programs), "a client's checks failed")


main("watches, transactions and elections in Python and Node.js", scenario, 120)
