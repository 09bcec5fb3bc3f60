#!/usr/bin/python3 -B
"""check_client_too_old: the Python, Node.js, Go and Java clients send no request to a server whose format level is too low,
because it would ignore the options that it does not know. They say so without waiting for their timeout.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

import zmq
from client_builds import CLIENTS, build_go, build_java
from cluster import PATIENCE, check, main, say, wait, zgp
from toolchains import NODE

LEVEL_MIN = 7
HELLO = {"protocol": 1, "cluster": "0123456789abcdef", "epoch": 1, "era": 1, "session": bytes(16), "partitions": 1,
         "window": [8192, 1 << 22], "batch": 1024, "frame": 1 << 27}


def programs(folder: str) -> Iterator[tuple[str, list[str]]]:
    """Each of these programs connects and takes a lock."""
    python = [sys.executable, "-B", os.path.join(CLIENTS, "python", "tests", "closer.py")]
    yield "Python", python
    yield "asyncio", [*python, "asyncio"]
    if NODE.installed:
        yield "Node.js", ["node", os.path.join(CLIENTS, "node", "test", "closer.js")]
    if go := build_go(folder):
        yield "Go", ["env", "CLOSER=yes", *go, "-test.run=^TestCloser$"]
    if java := build_java():
        yield "Java", [*java, "zgrid.Closer"]


def check_program(name: str, command: list[str], hello: dict[str, Any]) -> None:
    with zmq.Context() as context, context.socket(zmq.ROUTER) as server, tempfile.TemporaryFile("w+") as log:
        server.linger = 0
        url = "zgrid://127.0.0.1:%d/?timeout=3600" % server.bind_to_random_port("tcp://127.0.0.1")

        def has_exited() -> bool:
            while server.poll(50):
                peer, *_, body = server.recv_multipart()
                for number, operation, *_ in zgp.records_of(body):
                    check(operation == "HELLO", f"the {name} client sends {operation}")
                    server.send_multipart([peer, zgp.body([number, zgp.OK, hello, 0, None])])
            return program.poll() is not None

        with subprocess.Popen([*command, url], stdin=subprocess.DEVNULL, stdout=log, stderr=log) as program:
            try:
                wait(f"the {name} client gives up", has_exited, 30 * PATIENCE)
            finally:
                program.kill()
        log.seek(0)
        output = log.read()
    check(program.returncode and all(part in output for part in ("too old for this client", "zgrid upgrade finish", "(BADOP)")),
          f"the {name} client prints {output}")


def scenario() -> None:
    with tempfile.TemporaryDirectory() as folder:
        for name, command in programs(folder):
            for hello in HELLO, {**HELLO, "level": LEVEL_MIN - 1}:
                check_program(name, command, hello)
            say(f"the {name} client rejects the server")


main("clients and a server that is too old", scenario, 180)
