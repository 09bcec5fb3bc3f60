"""workload: the clients of one round, and the history that they record.

The native and Redis clients run the operations of the client tests on shared keys. Each set of keys is in use before, during and
after one fault. That keeps the number of operations in doubt on any key small, and Porcupine fast. These clients also write keys
that nobody changes again, so lost writes can be counted. With zgrid, further clients use what only zgrid has.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import functools
import itertools
import json
import math
import time
from collections.abc import Iterable, Iterator
from typing import Any

from client_group import ClientGroup
from clients import History  # type: ignore[attr-defined]  # mypy finds the directory clients/ instead.
from cluster import check, wait
from lock_clients import LockClients
from multi_key_clients import MultiKeyClients
from operation import Operation
from pinned_clients import PinnedClients
from registry_clients import RegistryClients
from sites import RECOVERY_SECONDS, Servers, ZgridServers
from transaction_clients import TransactionClients

#  Each round has its own range of keys. Shared keys are at the start of it, and each program has a part for write-once keys.
KEYS_PER_ROUND, KEYS_PER_PART = 10 ** 8, 10 ** 7
SHARED_KEYS = 32
WRITE_ONCE_INTERVAL = 5
EXTRA_PAUSE_SECONDS = 0.04  # This leaves the processors to the servers on a small machine.
KEYS_PER_BATCH = 200


class SharedKeys:
    """The keys that all clients currently use."""

    def __init__(self, first: int) -> None:
        self.first = first

    def names(self) -> list[str]:
        first = self.first
        return [f"h{first + number}" for number in range(SHARED_KEYS)]

    def replace(self) -> None:
        self.first += SHARED_KEYS


class Clients(History):  # type: ignore[misc]
    """The users of one client program."""
    USERS, KEYS, TURN = 4, SHARED_KEYS, math.inf

    def __init__(self, kind: str, command: list[str], seed: int, keys: SharedKeys, number: int) -> None:
        self.kind, self.keys, self.first_user = kind, keys, number * self.USERS
        self.unused_keys = itertools.count(keys.first + (number + 1) * KEYS_PER_PART)
        self.operations: list[Operation] = []
        self.written_once: dict[str, int] = {}
        self.requests, self.last_write = [0] * self.USERS, [0] * self.USERS
        #  On Ctrl-C, this process stops the program, which would otherwise print a traceback.
        super().__init__(["env", "--ignore-signal=INT", *command], seed=seed + self.first_user)

    def _ask(self, user: int, identity: int, op: str, key: int, value: int = 0, expected: int = 0) -> Any:
        time.sleep(EXTRA_PAUSE_SECONDS)
        self.requests[user] += 1
        if self.requests[user] % WRITE_ONCE_INTERVAL == 0:
            unused = next(self.unused_keys)
            if super()._ask(user, identity, "put", unused, value)[0] == "ok":
                self.written_once[f"h{unused}"] = value
        return super()._ask(user, identity, op, self.keys.first + key, value, expected)

    def _record(self, identity: int, op: str, key: int, value: int, expected: int, status: str, result: int,
                called: int, returned: int) -> None:
        user = identity % self.USERS
        self.operations.append(Operation(f"{self.first_user + user} ({self.kind})", op, f"h{key}", value, expected, status,
                                         result, called, returned))
        if status == "ok" and op != "get":
            self.last_write[user] = called

    def check_running(self) -> None:
        check(self.fault is None, f"a {self.kind} client has failed or hangs: {self.fault!r}")

    def has_progressed_since(self, moment: int) -> bool:
        self.check_running()
        return min(self.last_write) > moment


class Workload(contextlib.ExitStack):
    def __init__(self, servers: Servers, seed: int, round_number: int) -> None:
        super().__init__()
        self.servers = servers
        self.programs: list[Clients] = []
        self.final_reads: list[Operation] = []
        self.faults: list[dict[str, Any]] = []
        self.keys = SharedKeys(round_number * KEYS_PER_ROUND)
        self.pinned: PinnedClients | None = None
        self.multi_key: MultiKeyClients | None = None
        self.groups: list[ClientGroup] = []
        seed += 100 * round_number
        for number, (kind, command) in enumerate(servers.client_commands()):
            self.programs.append(Clients(kind, command, seed, self.keys, number))
            self.callback(self.programs[-1].end)
        if isinstance(servers, ZgridServers):
            self.pinned = PinnedClients(seed, round_number, servers.client_endpoints, self.keys.names)
            self.multi_key = MultiKeyClients(seed, servers.redis_arguments(), lambda: self.keys.first)
            self.groups = [self.pinned, self.multi_key, LockClients(seed, round_number, servers.url),
                           TransactionClients(seed, round_number, servers.url), RegistryClients(seed, round_number, servers.url)]
        for group in self.groups:
            group.start()
            self.callback(group.end)

    def clients(self) -> list[Clients | ClientGroup]:
        return [*self.programs, *self.groups]

    def before_fault(self, member: str) -> None:
        if self.pinned:
            self.pinned.before_fault(member)

    def during_fault(self, member: str) -> None:
        if self.pinned:
            self.pinned.during_fault(member)

    def after_fault(self, description: str, start: int) -> None:
        self.faults.append({"fault": description, "start": start, "end": time.monotonic_ns()})
        if self.pinned:
            self.pinned.after_fault()

    def operations(self) -> Iterator[Operation]:
        return itertools.chain(*(client.operations for client in self.clients()), self.final_reads)

    def completed(self) -> int:
        return sum(operation.completed for operation in self.operations())

    def _keys_across_faults(self) -> int:
        """Counts the keys that clients used both before a fault began and after it ended. The final reads do not count."""
        first: dict[str, int] = {}
        last: dict[str, int] = {}
        for operation in itertools.chain(*(client.operations for client in self.clients())):
            if operation.completed:
                first[operation.key] = min(operation.end, first.get(operation.key, operation.end))
                last[operation.key] = max(operation.start, last.get(operation.key, 0))
        return sum(any(first[key] < fault["start"] and last[key] > fault["end"] for fault in self.faults) for key in first)

    def counts(self) -> dict[str, int]:
        completed = [operation for operation in self.operations() if operation.completed]
        return {"operations": len(completed),
                "in_doubt": sum(operation.in_doubt for operation in self.operations()),
                "crossing_keys": self._keys_across_faults(),
                "retried_writes": self.pinned.retried_writes if self.pinned else 0,
                "grants": sum(operation.op == "lock" for operation in completed),
                "transactions": sum(operation.key.startswith("transactions") and operation.op != "txn_follow"
                                    for operation in completed),
                "multi_key": sum(operation.key.startswith("mset") for operation in completed),
                "pipelines": sum(operation.op == "get_steps" or (operation.op, operation.value) == ("step", 1)
                                 for operation in completed),
                "followed": sum(operation.client.startswith("follower") for operation in completed)}

    def wait_for_progress(self) -> None:
        """A cluster that rejects everything has a linearizable history too, so every client must make progress."""
        now = time.monotonic_ns()
        for client in self.clients():
            has_progressed = functools.partial(client.has_progressed_since, now)
            wait(f"the {client.kind} clients make progress", has_progressed, RECOVERY_SECONDS)

    def stop(self) -> None:
        for client in self.clients():
            client.stop()
            client.check_running()

    def _on_all_keys(self, command: str, further: Iterable[str] = ()) -> Iterator[tuple[list[str], Any, int]]:
        """Yields each batch of keys with its reply and the time when it was sent. The command must be safe to repeat."""
        def send(batch: list[str]) -> list[Any] | None:
            primary = self.servers.primary_name()
            reply = primary and self.servers.ask(self.servers.net.hosts[primary], self.servers.data_port, command, *batch)
            return [reply] if isinstance(reply, (list, int)) else None

        #  Locks, transactions and the registry are in other maps, and end with their own reads.
        clients = [client for client in self.clients() if isinstance(client, (Clients, PinnedClients))]
        keys = sorted({operation.key for client in clients for operation in client.operations}.union(further))
        for first in range(0, len(keys), KEYS_PER_BATCH):
            batch, start = keys[first:first + KEYS_PER_BATCH], time.monotonic_ns()
            yield batch, wait(f"the primary executes {command}", lambda: send(batch), RECOVERY_SECONDS)[0], start

    def read_back(self) -> tuple[int, int]:
        """Adds a last read of every key to the history. Returns how many write-once keys were acknowledged, and lost."""
        found: dict[str, int | None] = {}
        for keys, values, start in self._on_all_keys("MGET"):
            end = time.monotonic_ns()
            for key, value in zip(keys, values, strict=True):
                found[key] = None if value is None else int(value)
                self.final_reads.append(Operation("final read", "get", key, 0, 0, "notfound" if value is None else "ok",
                                                  found[key] or 0, start, end))
        acknowledged = [item for program in self.programs for item in program.written_once.items()]
        return len(acknowledged), sum(found[key] != value for key, value in acknowledged)

    def delete_keys(self) -> None:
        for _ in self._on_all_keys("DEL", self.multi_key.register_keys if self.multi_key else ()):
            pass

    def save(self, path: str) -> None:
        with open(path, "w", encoding="utf-8") as file:
            operations = sorted(self.operations(), key=lambda operation: operation.start)
            for line in itertools.chain(self.faults, map(Operation.as_json, operations)):
                print(json.dumps(line, separators=(",", ":")), file=file)
