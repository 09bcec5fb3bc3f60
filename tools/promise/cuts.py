"""cuts: proxies that cut one member off from the others, while clients still reach all of them.

A cut holds back data in both directions and delivers it afterwards, as TCP does when packets are dropped for a while. Members
all connect from the same loopback address, so a proxy identifies the caller through /proc.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import atexit
import contextlib
import multiprocessing
import os
import signal
import socket
import sys
import types
from collections.abc import Awaitable, Callable, Iterator
from multiprocessing.connection import Connection
from typing import Any

from cluster import Failed
from distant import DelayedNetwork

ROUND_TRIP_SECONDS, SLOW_ROUND_TRIP_SECONDS = 0.002, 0.2
POLL_SECONDS = 0.05
CLIENT, CLOSED = "client", "closed"


def proc_address(host: str, port: int) -> str:
    return "%08X:%04X" % (int.from_bytes(socket.inet_aton(host), sys.byteorder), port)


def open_files(pid: int) -> Iterator[str]:
    with contextlib.suppress(FileNotFoundError):
        for descriptor in os.listdir(f"/proc/{pid}/fd"):
            with contextlib.suppress(FileNotFoundError):
                yield os.readlink(f"/proc/{pid}/fd/{descriptor}")


def socket_owners(pids: dict[str, list[int]]) -> dict[tuple[str, str], str]:
    """Maps the local and remote address of each open TCP socket to the name of a member, or to CLIENT."""
    with open("/proc/net/tcp", encoding="ascii") as table:
        rows = [line.split() for line in table.read().splitlines()[1:]]
    members = {file: name for name, processes in pids.items() for pid in processes for file in open_files(pid)}
    return {(row[1], row[2]): members.get(f"socket:[{row[9]}]", CLIENT) for row in rows if row[9] != "0"}


class Proxies(DelayedNetwork):  # type: ignore[misc]
    def __init__(self) -> None:
        super().__init__(ROUND_TRIP_SECONDS)
        self.isolated: str | None = None
        self.pids: dict[str, list[int]] = {}
        self.owners: dict[tuple[str, str], str] = {}
        self.lookup: asyncio.Future[None] | None = None

    def other_ports(self, node: Any) -> list[int]:
        #  Members use each other's client ports to get around a broken link.
        return [node.client_port]

    def identify_members(self, pids: dict[str, list[int]]) -> None:
        """`pids` has the processes of every member. This is slow, so it is done ahead of a cut."""
        self.pids = pids
        self._find_owners()

    def cut(self, name: str) -> None:
        self.isolated = name

    def set_round_trip(self, seconds: float) -> None:
        self.round_trip = seconds

    def heal(self) -> None:
        self.isolated = None

    def _find_owners(self) -> None:
        self.owners = socket_owners(self.pids)

    async def _identify(self, connection: tuple[str, str]) -> str:
        """Returns the owner of a socket, or CLOSED."""
        #  Reading /proc is slow, so it must not stop the other connections. A read can miss a socket, and one that is
        #  already in progress may be too early, so there are several attempts.
        for _ in range(3):
            if connection not in self.owners:
                if not self.lookup or self.lookup.done():
                    self.lookup = asyncio.get_running_loop().run_in_executor(None, self._find_owners)
                await self.lookup
        return self.owners.get(connection, CLOSED)

    def _blocks(self, source: str, target: str) -> bool:
        if not self.isolated or source in (CLIENT, target):
            return False
        return source == CLOSED or self.isolated in (source, target)

    def _gate(self, host: str, caller: asyncio.StreamWriter) -> Callable[[], Awaitable[None]]:
        target = next(name for name, address in self.hosts.items() if address == host)
        #  A connection that was reset at once has no peer address.
        peer = caller.get_extra_info("peername") or (host, 0)
        connection = proc_address(*peer), proc_address(*caller.get_extra_info("sockname"))
        source = ""

        async def wait_until_open() -> None:
            nonlocal source
            if self.isolated and not source:
                source = await self._identify(connection)
            while self._blocks(source, target):
                await asyncio.sleep(POLL_SECONDS)
        return wait_until_open


def run_proxies(pipe: Connection, parent_end: Connection) -> None:
    """Executes the parent's calls, and exits when the parent closes the pipe or dies."""
    parent_end.close()
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, signal.SIG_IGN)
    proxies = Proxies()
    with contextlib.suppress(EOFError, ConnectionError):
        while True:
            method, arguments = pipe.recv()
            try:
                reply = getattr(proxies, method)(*arguments)
            except OSError as error:
                reply = error
            pipe.send(reply)
    os._exit(0)


class CuttableNetwork:
    """Runs the proxies in their own process. If they shared the interpreter's lock with the clients, a busy machine would
    delay the members' messages for longer than their leases. Create it before starting any thread."""

    def __init__(self) -> None:
        self.hosts: dict[str, str] = {}
        self.pipe, child_end = multiprocessing.Pipe()
        self.process = multiprocessing.get_context("fork").Process(target=run_proxies, args=(child_end, self.pipe))
        self.process.start()
        atexit.register(self.close)  # Otherwise, an early failure would make Python wait for the child forever.
        child_end.close()

    def _call(self, method: str, *arguments: object) -> Any:
        try:
            self.pipe.send((method, arguments))
            reply = self.pipe.recv()
        except (EOFError, ConnectionError) as error:
            raise Failed("the proxies have exited unexpectedly") from error
        if isinstance(reply, OSError):
            raise reply
        return reply

    def add(self, name: str) -> tuple[str, list[str]]:
        self.hosts[name], prefix = self._call("add", name)
        return self.hosts[name], prefix

    def address(self, name: str) -> str:
        return self.hosts[name]

    def flags(self, name: str) -> list[str]:
        return list(self._call("flags", name))

    def started(self, name: str, pid: int) -> None:
        pass

    def open_proxy(self, host: str, port: int) -> int:
        return int(self._call("open_proxy", host, port))

    def open_proxies(self, node: Any, actors: int) -> None:
        addresses = types.SimpleNamespace(name=node.name, host=node.host, port=node.port, client_port=node.client_port)
        self._call("open_proxies", addresses, actors)

    def identify_members(self, pids: dict[str, list[int]]) -> None:
        self._call("identify_members", pids)

    def cut(self, name: str) -> None:
        self._call("cut", name)

    def heal(self) -> None:
        self._call("heal")

    @contextlib.contextmanager
    def slowed(self) -> Iterator[None]:
        self._call("set_round_trip", SLOW_ROUND_TRIP_SECONDS)
        yield
        self._call("set_round_trip", ROUND_TRIP_SECONDS)

    def close(self) -> None:
        self.pipe.close()
        self.process.join()
