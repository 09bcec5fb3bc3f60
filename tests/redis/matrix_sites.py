"""matrix_sites: the servers for library_matrix.py. They have persistence, but neither TLS nor passwords, so that a library
needs no option besides the addresses.

SPDX-License-Identifier: MPL-2.0
"""
import os

from net import Net
from sentinel_sites import DATA_PORT, SENTINEL_PORT, Deployment, Valkey
from servers import check, wait
from storage import Site
from wire import Wire


class OpenDeployment(Deployment):
    """The mode is `standalone` (one server), `single` (three members, of which clients know only n1) or `sentinel`.
    A subclass adds `stop`."""
    mode: str
    witness = "n1"  # The Sentinel that the test itself asks
    data_port = advertised_port = DATA_PORT

    def connect(self, host: str, port: int) -> Wire:
        return Wire((host, port), 30)

    def primary_address(self) -> tuple[str, int] | None:
        if self.mode != "sentinel":
            return self.net.hosts["n1"], DATA_PORT
        return super().primary_address(self.witness)

    def addresses(self, first: str) -> dict[str, str]:
        """Returns the environment of a program. The Sentinel of the server `first` is at the head of its list."""
        if self.mode != "sentinel":
            return {"ADDRESSES": "%s:%d" % self.primary_address()}
        hosts = sorted(self.net.hosts.values(), key=lambda host: host != self.net.hosts[first])
        return {"ADDRESSES": " ".join(f"{host}:{SENTINEL_PORT}" for host in hosts), "MASTER": "mymaster"}


class OpenZgrid(OpenDeployment, Site):
    def __init__(self, net: Net, mode: str) -> None:
        settings = {"gateway.mode": "sentinel" if mode == "sentinel" else "single"}
        if mode == "sentinel":
            settings |= {"gateway.sentinel_names": "mymaster", "gateway.endpoint": f"tcp://*:{DATA_PORT}",
                         "cluster.partitions": 1}
        super().__init__(1 if mode == "standalone" else 3, copies=3, sets=settings, profile="lan", net=net)
        self.mode = mode
        for node in self.nodes.values():
            node.client_port = SENTINEL_PORT if mode == "sentinel" else DATA_PORT

    def begin(self, name: str) -> None:
        if self.mode == "standalone":
            self.nodes[name].start("--set", "node.peer=", "--data-dir", self.path(name))
        else:
            super().begin(name)

    def serve(self) -> None:
        self.begin_all()
        wait("the servers are ready", self.is_healthy, 60)

    def kill(self, name: str) -> None:
        self.end(name)

    def stop(self, name: str) -> None:
        check(self.nodes[name].leave() == 0, f"{name} did not stop cleanly")

    def is_healthy(self) -> bool:
        ready = all(node.ready(0.01, wanted=False) for node in self.nodes.values())
        return ready and (self.mode == "standalone" or bool(self.settled(3, None, True)))


class OpenValkey(OpenDeployment, Valkey):
    """Valkey has nothing like the mode `single`, so one server stands in for that too."""

    def __init__(self, net: Net, mode: str, program: str) -> None:
        super().__init__(net, program)
        self.mode = mode
        if mode != "sentinel":
            self.names, self.roles = ["n1"], ["server"]

    def _configure(self, name: str) -> None:
        first = f"{self.net.hosts['n1']} {self.advertised_port}"
        server = [f"port {self.data_port}", "appendonly yes", "appendfsync always", "repl-diskless-sync-delay 0",
                  "" if name == "n1" else f"replicaof {first}"]
        sentinel = [f"port {self.sentinel_port}", f"sentinel monitor mymaster {first} 2",
                    "sentinel down-after-milliseconds mymaster 1000", "sentinel failover-timeout mymaster 5000"]
        self._write_configuration(name, ["protected-mode no", f"dir {self.path(name)}"], server, sentinel)

    def stop(self, name: str) -> None:
        for process in self.processes[name]:
            process.terminate()
        for process in self.processes[name]:
            process.wait()

    def is_healthy(self) -> bool:
        if self.mode != "sentinel":
            return self.ask(*self.primary_address(), "PING") == b"PONG"
        #  The master calls a replica online before that has loaded the data.
        reports = (self.ask(host, self.data_port, "INFO", "replication") or b"" for host in self.net.hosts.values())
        return super().is_healthy() and sum(b"master_link_status:up" in report for report in reports) == 2


def open_deployment(net: Net, mode: str) -> OpenZgrid | OpenValkey:
    valkey = os.environ.get("VALKEY")
    return OpenValkey(net, mode, valkey) if valkey else OpenZgrid(net, mode)
