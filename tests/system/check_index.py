#!/usr/bin/python3 -B
"""check_index: the system of doc/owned-tables.md, on three persistent members with authentication. A router that restarts
is right with its first reply, and a killed worker's rows leave in one change. BLOCKS sets the number of rows per worker.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import pathlib
import subprocess
import sys
import time

from cluster import PATIENCE, SOURCE, check, free_ports, main, say, wait, zmq
from guides import read_blocks
from secured import SecuredSite

EXAMPLES = pathlib.Path(SOURCE).resolve() / "examples" / "index"
BLOCKS = int(os.environ.get("BLOCKS", "12000"))  # More than one commit can hold


class System(contextlib.ExitStack):
    def __init__(self, site: SecuredSite) -> None:
        super().__init__()
        self.site = site
        self.endpoint = "tcp://127.0.0.1:%d" % free_ports("127.0.0.1", 1)[0]
        self.context = self.enter_context(zmq.Context())

    def start(self, name: str, program: str, *words: str) -> "subprocess.Popen[bytes]":
        environment = dict(os.environ, ZGRID_SERVER=self.site.url(), PYTHONPATH=os.path.join(SOURCE, "clients", "python"))
        with open(os.path.join(self.site.folder, name + ".log"), "w", encoding="utf-8") as log:
            process = self.enter_context(subprocess.Popen([sys.executable, "-B", EXAMPLES / program, *words], env=environment,
                                                          stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.callback(process.kill)
        return process

    def lines(self, name: str, start: str) -> list[str]:
        text = pathlib.Path(self.site.folder, name + ".log").read_text()
        return [line for line in text.split("\n")[:-1] if line.startswith(start)]

    def start_worker(self, name: str) -> "subprocess.Popen[bytes]":
        worker = self.start(name, "worker.py", name, *(f"{name}{number}" for number in range(BLOCKS)))
        wait(f"{name} is ready", lambda: self.lines(name, f"{name} is ready"), 60)
        return worker

    def expect(self, block: str, reply: str) -> None:
        with self.context.socket(zmq.REQ) as socket:
            socket.linger, socket.reconnect_ivl = 0, 10
            socket.connect(self.endpoint)
            socket.send_string(block)
            check(socket.poll(60000 * PATIENCE), f"no reply for {block}")
            received = socket.recv_string()
        check(received == f"{block}: {reply}", f"expected '{reply}', but got '{received}'")


def check_listings() -> None:
    listings = {block.marks["file"]: block.text for block in read_blocks("doc/owned-tables.md") if "file" in block.marks}
    check(sorted(listings) == ["client.py", "router.py", "worker.py"], "the guide lists %s" % sorted(listings))
    for name, text in listings.items():
        check(text == (EXAMPLES / name).read_text().split("\n", 2)[2], "the guide's %s differs from the example" % name)


def scenario() -> str:
    check_listings()
    with SecuredSite(profile="lan") as site, System(site) as system:
        site.serve()
        east = system.start_worker("east")
        system.start_worker("west")
        seconds = []
        for _ in range(3):
            began = time.monotonic()
            router = system.start("router", "router.py", system.endpoint)
            system.expect(f"east{BLOCKS - 1}", "hit on east")
            seconds.append("%.2f" % (time.monotonic() - began))
            system.expect("west0", "hit on west")
            router.kill()
            router.wait()
        system.start("router", "router.py", system.endpoint)
        system.expect("east0", "hit on east")
        say("every new router is right with its first reply")

        wait("the router reports both workers", lambda: len(system.lines("router", "put")) >= 2, 30)
        member = site.primary(system.lines("router", "put")[0].split()[1].encode())
        east.kill()
        member.kill()
        wait("the killed worker leaves", lambda: system.lines("router", "delete"), 60)
        system.expect("west1", "hit on west")
        system.expect("east1", "miss on west")
        system.expect("east1", "hit on west")
        removals = system.lines("router", "delete")
        check(len(removals) == 1 and removals[0].endswith(" changes: 1"), f"the router has seen {removals}")
        return f"with {2 * BLOCKS} rows, new routers replied after {', '.join(seconds)} s"


main("an index of owned tables", scenario)
