"""stackexchange_replay: stands in for StackExchange.Redis, which the tests cannot install. It sends the probes with which
version 2 of that library classifies a server, and checks the replies. It has none of the library's reconnection logic.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
from typing import Any

import steps
from wire import Closed, Error, Wire, plain

SENTINEL_PROBES = ("SENTINEL MASTERS", "INFO replication", "INFO server", "PING")
SERVER_PROBES = ("CLIENT SETNAME replay", "CLIENT SETINFO lib-name SE.Redis", "CLIENT ID", "CONFIG GET replica-read-only",
                 "CONFIG GET databases", "SENTINEL MASTERS", "INFO replication", "INFO server", "CLUSTER NODES",
                 "GET __Booksleeve_TieBreak", "ECHO replay")
connection: Wire | None = None


def probe(wire: Wire, commands: tuple[str, ...]) -> dict[str, Any]:
    """Sends the commands as one pipeline."""
    wire.send("".join(f"{command}\r\n" for command in commands).encode())
    return {command: plain(wire.reply()) for command in commands}


def find_master() -> tuple[str, int]:
    for address in steps.ADDRESSES:
        with contextlib.suppress(OSError, Closed), Wire(address, 5) as wire:
            replies = probe(wire, SENTINEL_PROBES)
            assert isinstance(replies["SENTINEL MASTERS"], list) and b"_mode:sentinel" in replies["INFO server"], replies
            if master := wire.value("SENTINEL", "get-master-addr-by-name", steps.MASTER):
                return master[0].decode(), int(master[1])
    raise ConnectionError("no Sentinel names a master")


def connect() -> Wire:
    wire = Wire(find_master() if steps.MASTER else steps.ADDRESSES[0], 5)
    replies = probe(wire, SERVER_PROBES)
    rejected = {command for command, reply in replies.items() if isinstance(reply, Error)}
    #  If either of these two is answered, the library takes the server for a Sentinel or a cluster.
    assert rejected == {"SENTINEL MASTERS", "CLUSTER NODES"}, f"rejected: {sorted(rejected)}"
    assert b"role:master" in replies["INFO replication"] and b"_mode:standalone" in replies["INFO server"], "not a master"
    return wire


def execute(*words: str) -> Any:
    """Keeps the connection only if the command succeeds."""
    global connection
    wire, connection = connection or connect(), None
    reply = wire.value(*words)
    assert not isinstance(reply, Error), reply
    connection = wire
    return reply


steps.run(lambda pairs: execute("MSET", *itertools.chain(*pairs.items())), lambda keys: execute("MGET", *keys))
