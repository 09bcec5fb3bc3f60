#!/usr/bin/python3 -B
"""check_client_close: every client and the tool end their sessions when they close, and never wait for a server to do so.

Each client's program takes a lock, writes to two partitions and reads from a third. If it can fork, a child closes the inherited
handle. It then prints "ready", and closes its client when it reads a line.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import importlib.util
import os
import subprocess
import sys
import tempfile

from client_builds import CLIENTS, build_go, build_java
from clients import Sealed
from cluster import BUILD, PATIENCE, check, main, say, stand_still, wait
from secured import SecuredSite
from toolchains import NODE

TIMEOUT = "timeout=3600"  # A client that waited for a reply would outlast the test.
ENDED_BY_EACH = 3  # The main session ends in two partitions, and the session for locks in one.


def commands(folder):
    yield "C", [os.path.join(BUILD, "tests", "system", "closer")]
    if importlib.util.find_spec("msgpack"):
        python = [sys.executable, "-B", os.path.join(CLIENTS, "python", "tests", "closer.py")]
        yield "Python", python
        yield "asyncio", [*python, "asyncio"]
    if NODE.installed:
        yield "Node.js", ["node", os.path.join(CLIENTS, "node", "test", "closer.js")]
    if go := build_go(folder):
        yield "Go", ["env", "CLOSER=yes", *go, "-test.run=^TestCloser$"]
    if java := build_java():
        yield "Java", [*java, "zgrid.Closer"]


@contextlib.contextmanager
def open_client(name, command, url):
    """Runs a client's program, which closes its client at the end of the block."""
    with subprocess.Popen([*command, url], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as program:
        try:
            line = program.stdout.readline()
            check(line == "ready\n", "the %s program prints %r" % (name, line))
            yield
            output = program.communicate("\n", 10 * PATIENCE)[0]
            check(program.returncode == 0, "the %s client fails to close: %s" % (name, output))
        finally:
            program.kill()


def check_sessions_end(clients):
    def ended():
        return sum(node.ask(20, "STATS").value["sessions_ended"] for node in site.living)

    with SecuredSite() as site:
        site.serve()
        site.tool("put", "a", "1")
        wait("the tool ends its session", lambda: ended() == 1, 20)
        for name, command in clients.items():
            before = ended()
            with open_client(name, command, site.url(options="&" + TIMEOUT)):
                check(ended() == before, "a session ended while the %s client was open" % name)
            wait("the %s client ends its sessions" % name, lambda total=before + ENDED_BY_EACH: ended() == total, 20)
            say("the %s client has ended its sessions" % name)


def check_close(clients, what, fault):
    server = Sealed([os.path.join(BUILD, "zgridd")], None)
    try:
        with contextlib.ExitStack() as stack:
            for name, command in clients.items():
                stack.enter_context(open_client(name, command, server.endpoint.replace("tcp", "zgrid") + "/?" + TIMEOUT))
            fault(server)
    finally:
        server.kill()
    say("all clients close with " + what)


def scenario():
    with tempfile.TemporaryDirectory() as folder:
        clients = dict(commands(folder))
        check_close(clients, "a frozen server", lambda server: stand_still(server.process.pid))
        check_close(clients, "a dead server", lambda server: server.process.kill())
        check_sessions_end(clients)


main("clients that close", scenario, 180)
