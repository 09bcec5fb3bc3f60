#!/usr/bin/python3 -B
"""check_zeromq: clients with zeromq.js, JeroMQ and go-zeromq (tests/interop/zeromq), at a server that is restarted, and at
one with keys. install.sh there installs them, as `make interop` does; ZEROMQ_CLIENTS tells where.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import sys
import tempfile

from cluster import BUILD, SOURCE, Cluster, check, main, say
from toolchains import GO, JAVA, NODE

FOLDER = os.path.abspath(os.environ.get("ZEROMQ_CLIENTS") or os.path.join(BUILD, "zeromq-clients"))
PROGRAMS = os.path.join(os.path.abspath(SOURCE), "tests", "interop", "zeromq")
JARS = os.path.join(FOLDER, "java")


def commands():
    """Those that are installed, by the names of their libraries."""
    if NODE.installed and os.path.exists(os.path.join(FOLDER, "node")):
        yield "zeromq.js", ["node", os.path.join(PROGRAMS, "node", "client.js")]
    if JAVA.installed and os.path.exists(JARS):
        yield "JeroMQ", ["java", "-cp", JARS + "/*", os.path.join(PROGRAMS, "java", "Client.java")]
    if GO.installed and os.path.exists(os.path.join(FOLDER, "go_client")):
        yield "go-zeromq", [os.path.join(FOLDER, "go_client")]


def play(name, command, node, flags):
    """One after the other: a client that is lost shows as such."""
    with subprocess.Popen([*command, node.endpoint, *flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          env=dict(os.environ, NODE_PATH=os.path.join(FOLDER, "node", "node_modules"))) as client:
        try:
            check(client.stdout.readline() == "restart\n", "%s fails" % name)
            node.kill()
            node.start().ready()
            said = client.communicate("\n")[0]
            check(client.returncode == 0 and said == "done\n", "%s fails after a restart" % name)
        finally:
            client.kill()
    say(name + (" with keys" if flags else ""))


def options(folder):
    """Makes keys; what sockets need to show one."""
    def tool(*words):
        return subprocess.run([os.path.join(BUILD, "zgrid"), "keys", *words], check=True, stdout=subprocess.PIPE,
                              text=True).stdout
    key = os.path.join(folder, "admin.key")
    tool("new", os.path.join(folder, "keys"), "--members", "127.0.0.1", "--key", key)
    return [line.split()[1] for line in tool("show", key, "--z85").splitlines()]


def scenario():
    clients = dict(commands())
    if not (NODE.installed or JAVA.installed or GO.installed):
        sys.exit(77)
    if not clients:
        print("tests/interop/zeromq/install.sh has not installed the clients")
        sys.exit(1 if os.environ.get("REDIS_REQUIRED") == "yes" else 77)
    with tempfile.TemporaryDirectory() as folder:
        for flags, settings in ([], {}), (options(folder), {"node.keys": os.path.join(folder, "keys")}):
            with Cluster(copies=1, voters=1, sets=settings) as cluster:
                cluster.add("n1")
                node = cluster.start("n1")
                node.ready()
                for name, command in clients.items():
                    #  go-zeromq has no CURVE
                    if not flags or name != "go-zeromq":
                        play(name, command, node, flags)
    return ", ".join(clients)


main("other libraries of ZeroMQ", scenario, 120)
