#!/usr/bin/python3 -B
"""check_client_java: the Java client of clients/java, compiled with javac alone: its state machine, a service's life
on one server, and a cluster that another member joins before one is killed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import signal
import subprocess
import tempfile

from client_builds import CLIENTS, build_java
from clients import Sealed, play, run
from cluster import BUILD, check, main, stand_still
from toolchains import JAVA


def run_service(java: list[str], folder: str) -> None:
    """Runs zgrid.Lifecycle against a standalone server, which it pauses, resumes, restarts and replaces on request."""
    server = Sealed([os.path.join(BUILD, "zgridd"), "--set", "cluster.name=orders"], folder)

    def replace(name: str) -> None:
        server.command[-1] = "cluster.name=" + name
        server.restart()

    actions = {"pause": lambda: stand_still(server.process.pid), "restart": server.restart,
               "resume": lambda: server.process.send_signal(signal.SIGCONT),
               "become staging": lambda: replace("staging"), "become orders": lambda: replace("orders")}
    with subprocess.Popen([*java, "zgrid.Lifecycle", server.endpoint], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as program:
        try:
            for line in program.stdout:
                if action := actions.get(line.strip()):
                    action()
                    print(file=program.stdin, flush=True)
                else:
                    print(line, end="", flush=True)
            check(program.wait() == 0, "zgrid.Lifecycle failed")
        finally:
            program.kill()
            server.kill()


def scenario():
    with tempfile.TemporaryDirectory() as folder:
        java = build_java()
        run([*java, "zgrid.KeyOrderTest"])
        run_service(java, folder)
        return play([*java, "zgrid.CasesTest", os.path.join(CLIENTS, "cases.json")], [*java, "zgrid.Server"],
                    [*java, "zgrid.Kill"], [*java, "zgrid.History"])


JAVA.require()
main("the Java client", scenario, 300)
