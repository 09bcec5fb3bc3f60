"""fixture_servers: a standalone node or a cluster on the data directories of a fixture.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import signal
from collections.abc import Iterator, Mapping

from releases import Wire, format_version, run
from samples import Source, Store
from cluster import BUILD, Cluster, Node, zgp

MEMBERS = "n1", "n2", "n3"
PARTITIONS = 8


class Servers(Cluster):
    """`path` is the data directory of a single node, or else the parent of the members' directories. Without it, nothing is
    stored. `names` is empty for a standalone node."""

    def __init__(self, path: str | None, names: tuple[str, ...] = (), settings: Mapping[str, object] = {}, *,
                 program: str = BUILD, network: str = "127.0.3", partitions: int = PARTITIONS) -> None:
        defaults = {"storage.actors": 2, "node.routers": 1, "storage.log_bytes": "1048576"}
        super().__init__(copies=2 if names[1:] else 1, partitions=partitions, profile="wan" if names[1:] else "lan",
                         sets={**defaults, **settings})
        self.is_standalone, self.program = not names, program
        for number, name in enumerate(names or ["n1"], 1):
            self.nodes[name] = Node(self, name, f"{network}.{number}")
        self.paths = {name: os.path.join(path, name) if names[1:] else path for name in self.nodes} if path else {}
        self.first = self.nodes["n1"]

    def launch(self, name: str, *flags: str, program: str | None = None) -> Node:
        """Starts a node without waiting for it."""
        node = self.nodes[name]
        node.program = program or self.program
        flags += ("--set", "storage.path=" + self.paths[name]) if self.paths else ()
        if self.is_standalone:
            return node.start("--set", "node.peer=", *flags)
        if len(self.nodes) == 1:
            return node.start(*flags)
        return self.start(name, "--set", f"cluster.expect={len(self.nodes)}", *flags)

    def launch_all(self, *flags: str) -> None:
        for name in self.nodes:
            self.launch(name, *flags)

    def wait_ready(self) -> None:
        for node in self.nodes.values():
            node.ready(150)
        if len(self.nodes) > 1:
            self.wait_safe(len(self.nodes), 90)

    def serve(self, *flags: str) -> None:
        self.launch_all(*flags)
        self.wait_ready()

    def kill_all(self) -> None:
        running = [node for node in self.nodes.values() if node.alive]
        for node in running:
            node.send(signal.SIGKILL)
        for node in running:
            node.kill()

    def zgrid(self, *words: str, **options) -> bytes:
        return run(self.program, "zgrid", "-s", self.endpoints, *words, **options)

    def versions(self) -> set[int]:
        """The storage versions of the data directories."""
        return {format_version(path, "folder") for path in self.paths.values()}

    def peer(self) -> zgp.Peer:
        return zgp.Peer(self.context, self.first.endpoint, 60)

    def wire(self, node: Node | None = None) -> Wire:
        node = node or self.first
        return Wire((node.host, node.client_port), 60)

    @contextlib.contextmanager
    def store(self, source: Source = Source.DIRECTORY) -> Iterator[Store]:
        with self.peer() as peer, self.wire() as wire:
            wire.value("PING")  # The server closes a connection that stays silent at first
            yield Store(peer, wire, self.zgrid, source)
