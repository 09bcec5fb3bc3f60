"""sites: the servers under test. These are three zgrid members, or three Redis or Valkey servers with a Sentinel each.

Both kinds sync every write, suspect a server after one second, and reach each other only through proxies. They listen on
loopback without authentication. With authentication, zgridd hides its sockets from /proc, which the proxies need to read.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import glob
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from typing import Any

from cluster import LEASE_MS, PURE_ACTORS, SANITIZED, SOURCE, Failed, check, stand_still, wait
from cuts import SLOW_ROUND_TRIP_SECONDS, CuttableNetwork
from distant import PEER_PROXY, PROXY_OFFSET
from matrix_sites import OpenDeployment, OpenValkey, OpenZgrid

#  Each run has its own loopback addresses. The usual ports could still be taken by a Redis that listens on all addresses.
DATA_PORT, SENTINEL_PORT = 14400, 14401
CLIENT_PORT = SENTINEL_PORT  # In sentinel mode, a zgrid member's client port is its Sentinel.
STORAGE_ACTORS = 2
HEALTH_POLL_SECONDS = 0.3  # Each poll fetches the partition table of every member.
RECOVERY_SECONDS = 300  # With many partitions, this includes rebalancing.


class Servers(OpenDeployment):  # type: ignore[misc]
    """What the check needs from either kind. A subclass adds `title`, `configuration`, `pids` and `client_commands`."""
    is_sentinel = True
    data_port, sentinel_port = DATA_PORT, SENTINEL_PORT
    advertised_port = DATA_PORT + PROXY_OFFSET

    def redis_arguments(self) -> list[str]:
        return [str(SENTINEL_PORT if self.is_sentinel else 0), str(self.data_port), *self.net.hosts.values()]

    def redis_command(self) -> list[str]:
        return [sys.executable, "-B", os.path.join(os.path.dirname(__file__), "redis_client.py"), *self.redis_arguments()]

    def successor(self, primary: str, witness: str) -> str | None:
        """Returns the server that has taken over from `primary` according to `witness`, if any has."""
        self.witness = witness
        name: str | None = self.primary_name()
        return None if name == primary else name

    def wait_until_healthy(self) -> None:
        def poll() -> bool:
            time.sleep(HEALTH_POLL_SECONDS)
            return bool(self.is_healthy())
        wait("all three servers are up and in sync", poll, RECOVERY_SECONDS)

    def logs(self) -> list[str]:
        return glob.glob(os.path.join(glob.escape(self.folder), "*.log"))

    def inflict(self, kind: str, names: list[str], send_writes: Callable[[], None]) -> None:
        """Slows the network down for a moment, so that the fault hits after writes have arrived and before their replies do."""
        self.net.identify_members({member: self.pids(member) for member in self.names})
        with self.net.slowed():
            send_writes()
            time.sleep(0.6 * SLOW_ROUND_TRIP_SECONDS)
            for name in names:
                self._hit(kind, name)

    def _hit(self, kind: str, name: str) -> None:
        if kind == "kill":
            self.kill(name)
        elif kind == "pause":
            for pid in self.pids(name):
                stand_still(pid)
        else:
            self.net.cut(name)

    def repair(self, kind: str, name: str) -> None:
        if kind == "kill":
            self.begin(name)
        elif kind == "pause":
            for pid in self.pids(name):
                os.kill(pid, signal.SIGCONT)
        else:
            self.net.heal()


class ZgridServers(Servers, OpenZgrid):  # type: ignore[misc]
    def __init__(self, sentinel: bool, partitions: int | None) -> None:
        super().__init__(CuttableNetwork(), "sentinel")
        self.is_sentinel = sentinel
        #  The fixture's settings are for tests. Here, zgridd's defaults apply, but the proxies must know the number of actors.
        settings = [f"storage.actors={STORAGE_ACTORS}"]
        if partitions:
            settings.append(f"cluster.partitions={partitions}")
        if SANITIZED:
            settings += [f"cluster.lease={LEASE_MS}", f"cluster.detection={LEASE_MS}"]
        if PURE_ACTORS:
            settings.append("storage.borrow=false")
        self.flags = [word for setting in settings for word in ("--set", setting)]
        if sentinel:
            self.flags += ["--sentinel", "mymaster"]
            self.configuration = "sentinel mode"
        else:
            self.data_port = CLIENT_PORT
            self.configuration = "default mode" if partitions else "the default configuration"
        for node in self.nodes.values():
            node.client_port = CLIENT_PORT
        self.client_endpoints = {name: f"tcp://{host}:{CLIENT_PORT}" for name, host in self.net.hosts.items()}
        self.url = "zgrid://" + ",".join(f"{host}:{CLIENT_PORT}" for host in self.net.hosts.values())

    def __exit__(self, *exception: object) -> None:
        try:
            super().__exit__(*exception)
        finally:
            self.net.close()

    def serve(self) -> None:
        for node in self.nodes.values():
            self.net.open_proxies(node, STORAGE_ACTORS)
        super().serve()
        state = wait("a view", self.newest, RECOVERY_SECONDS)
        partitions = state["partitions"]
        self.title = f"three zgrid members with {partitions} partition{'s' * (partitions > 1)} and {state['copies_now']} replicas"

    def state(self, node: Any) -> Any:
        """Asks the member directly. It advertises a proxy, which is slow to admit a new connection during a cut."""
        if node.endpoint:
            node.endpoint = self.client_endpoints[node.name]
        return super().state(node)

    def primary_name(self) -> str | None:
        """Without a Sentinel to ask, this is the member that is the primary of the most partitions."""
        if self.is_sentinel:
            name: str | None = super().primary_name()
            return name
        state = self.newest()
        return collections.Counter(row[2] for row in state["table"]).most_common(1)[0][0] if state else None

    def successor(self, primary: str, witness: str) -> str | None:
        if self.is_sentinel:
            return super().successor(primary, witness)
        state = self.state(self.nodes[witness])
        primaries = collections.Counter(row[2] for row in state["table"]) if state else None
        return primaries.most_common(1)[0][0] if primaries and primary not in primaries else None

    def seeds(self, without: Any = None) -> list[str]:
        #  Without the proxy, a member that is cut off could still reach its seeds.
        peers = [f"tcp://{node.host}:{PEER_PROXY}" for node in self.nodes.values() if node is not without]
        return ["--set", "cluster.seeds=" + ",".join(peers)]

    def begin(self, name: str) -> None:
        gateway = ["--set", f"gateway.endpoint=tcp://{self.nodes[name].host}:{DATA_PORT}"] if self.is_sentinel else []
        self.start(name, "--expect", "3", "--data-dir", self.path(name), *gateway)

    def pids(self, name: str) -> list[int]:
        return [self.nodes[name].process.pid]

    def is_healthy(self) -> bool:
        for name, node in self.nodes.items():
            check(node.alive, f"{name} has exited unexpectedly")
        return bool(super().is_healthy())

    def show_logs(self) -> None:
        """The logs are saved with the history instead."""

    def client_commands(self) -> list[tuple[str, list[str]]]:
        native = [sys.executable, "-B", os.path.join(SOURCE, "clients/python/tests/check_history.py"), self.url, "default"]
        return [("native", native), ("Redis", self.redis_command())]


class SentinelServers(Servers, OpenValkey):  # type: ignore[misc]
    def __init__(self, program: str) -> None:
        version = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=30, check=False).stdout
        found = re.match(r"(\w+) server v=(\S+)", version)
        if not found:
            raise Failed(f"{program} is not a redis-server or valkey-server")
        self.title = f"three {found[1]} {found[2]} servers with a Sentinel each"
        self.configuration = "appendfsync always"
        super().__init__(CuttableNetwork(), "sentinel", program)
        self.callback(self.net.close)

    def serve(self) -> None:
        for name in self.names:
            self._configure(name)
            self.begin(name)
            self.callback(self.kill, name)
        self.wait_until_healthy()

    def _write_configuration(self, name: str, shared: list[str], server: list[str], sentinel: list[str]) -> None:
        host = self.net.hosts[name]
        server += [f"replica-announce-ip {host}", f"replica-announce-port {self.net.open_proxy(host, DATA_PORT)}",
                   f"logfile {self.path(name)}.log"]
        sentinel += [f"sentinel announce-ip {host}", f"sentinel announce-port {self.net.open_proxy(host, SENTINEL_PORT)}",
                     f"logfile {self.path(name)}-sentinel.log"]
        super()._write_configuration(name, [*shared, f"bind {host}"], server, sentinel)

    def pids(self, name: str) -> list[int]:
        return [process.pid for process in self.processes[name]]

    def is_healthy(self) -> bool:
        for name, processes in self.processes.items():
            check(all(process.poll() is None for process in processes), f"{name} has exited unexpectedly")
        return bool(super().is_healthy())

    def client_commands(self) -> list[tuple[str, list[str]]]:
        return [("Redis", self.redis_command())] * 2
