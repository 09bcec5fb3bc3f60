"""redis_client: the program for a History (tests/system/clients.py) that uses the Redis protocol, with one connection per user.

    redis_client.py SENTINEL_PORT DATA_PORT HOST...

It follows the protocol for Sentinel clients: ask a Sentinel for the primary, confirm that with ROLE, and start over after any
error. If SENTINEL_PORT is 0, any host will do, and each new connection goes to the next one. It never repeats a command, because
Redis has no sessions that would make that safe.

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from wire import Closed, Error, Wire, plain, request

COMMAND_SECONDS, CONNECT_SECONDS, BACKOFF_SECONDS = 2.0, 0.5, 0.1
#  Every other user reconnects this often, like a short-lived process. Some clients then find a new primary while others still
#  use the old one, which is when stale reads show.
RECONNECT_SECONDS = 1.0
NOT_EXECUTED = ("BUSY", "CLUSTERDOWN", "LOADING", "MASTERDOWN", "MISCONF", "NOREPLICAS", "READONLY", "TIMEOUT", "TRYAGAIN",
                "UNAVAILABLE")
COMPARE_AND_SET = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end redis.call('SET', KEYS[1], ARGV[2]) return 1"


def command(op: str, key: str, value: str, expected: str) -> list[str]:
    return {"get": ["GET", key], "put": ["SET", key, value], "put_nx": ["SETNX", key, value], "del": ["DEL", key],
            "incr": ["INCRBY", key, value], "cas": ["EVAL", COMPARE_AND_SET, "1", key, expected, value]}[op]


def outcome(op: str, reply: Any) -> str:
    if op in ("get", "incr"):
        return "notfound" if reply is None else f"ok {int(reply)}"
    return "ok" if reply else {"put_nx": "exists", "del": "notfound", "cas": "mismatch"}[op]


def status_of(words: list[str], reply: Any) -> str:
    if not isinstance(reply, Error):
        return "ok"
    if not reply.startswith((*NOT_EXECUTED, "MAYBE")):
        print(f"unexpected reply to {' '.join(words[:2])}, recorded as in doubt: {reply}", file=sys.stderr)
    return "nothing" if reply.startswith(NOT_EXECUTED) else "maybe"


class User:
    def __init__(self, number: int, arguments: list[str]) -> None:
        sentinel_port, data_port, *self.hosts = arguments
        self.sentinel_port, self.data_port = int(sentinel_port), int(data_port)
        self.number = self.next_host = number
        self.wire: Any = None
        self.connected_at = 0.0

    def _connect_to_primary(self, sentinel_host: str) -> None:
        with Wire((sentinel_host, self.sentinel_port), CONNECT_SECONDS) as sentinel:
            address = sentinel.value("SENTINEL", "get-master-addr-by-name", "mymaster")
        if not isinstance(address, list):
            raise Closed
        #  The advertised port may belong to a proxy, which only the servers need.
        self.wire = Wire((address[0].decode(), self.data_port), CONNECT_SECONDS)
        if self.wire.value("ROLE")[0] != b"master":
            raise Closed

    def _connect(self) -> None:
        self.next_host += 1
        host = self.hosts[self.next_host % len(self.hosts)]
        if self.sentinel_port:
            self._connect_to_primary(host)
        else:
            self.wire = Wire((host, self.data_port), CONNECT_SECONDS)
        self.wire.patience(COMMAND_SECONDS)
        self.connected_at = time.monotonic()

    def disconnect(self) -> None:
        if self.wire:
            self.wire.close()
        self.wire = None

    def send(self, commands: list[list[str]]) -> list[tuple[str, Any]]:
        """Sends a pipeline. Returns the status of each command, which is ok, nothing or maybe, with its reply."""
        if self.number % 2 and time.monotonic() > self.connected_at + RECONNECT_SECONDS:
            self.disconnect()
        results: list[tuple[str, Any]] = []
        unanswered = "nothing"
        try:
            if not self.wire:
                self._connect()
            unanswered = "maybe"
            self.wire.send(b"".join(request(*words) for words in commands))
            for words in commands:
                reply = plain(self.wire.reply())
                results.append((status_of(words, reply), reply))
        except (OSError, Closed):
            results += [(unanswered, None)] * (len(commands) - len(results))
        if any(status != "ok" for status, _ in results):
            self.disconnect()
            time.sleep(BACKOFF_SECONDS)
        return results

    def execute(self, op: str, key: str, value: str, expected: str) -> str:
        status, reply = self.send([command(op, key, value, expected)])[0]
        return outcome(op, reply) if status == "ok" else status


def main() -> None:
    users: dict[str, User] = {}
    output = threading.Lock()

    def serve(user: str, *words: str) -> None:
        try:
            answer = users[user].execute(*words)
        except Exception as error:  # The pool would swallow it, and the check would wait for the answer.
            print(f"the Redis client failed on {' '.join(words)}: {error!r}", file=sys.stderr, flush=True)
            os._exit(1)
        with output:
            print(user, answer, flush=True)

    with ThreadPoolExecutor(16) as threads:
        for user, *words in map(str.split, sys.stdin):
            if user not in users:
                users[user] = User(int(user), sys.argv[1:])
            threads.submit(serve, user, *words)


if __name__ == "__main__":
    main()
