#!/usr/bin/python3
"""client: a safe client on a plain ZeroMQ socket, as explained in doc/reference/protocol-tutorial.md.

Usage: client.py ENDPOINT[,ENDPOINT...] [-]
With "-", it sends each line of its input, OPERATION MAP KEY [VALUE], instead of running a demonstration.
For authentication, set ZGRID_CURVE=$(zgrid keys show --z85). Debian packages: python3-zmq python3-msgpack

SPDX-License-Identifier: MPL-2.0
"""
import io
import os
import sys
import time
from typing import Any

import msgpack
import zmq


class Client:
    MAYBE, TIMEOUT, SESSION_EXPIRED = 9, 14, 15  # Statuses 10 to 15 mean "not executed, try again".

    def __init__(self, *endpoints: str) -> None:
        self.endpoints, self.last_id, self.session = list(endpoints), 0, None
        self.curve = os.environ.get("ZGRID_CURVE", "")
        self.connect()

    def connect(self) -> None:
        """Moves to the next member. A new socket has no queued requests or late replies, and retries a rejected key."""
        self.socket: Any = zmq.Context.instance().socket(zmq.DEALER)
        self.socket.set(zmq.IMMEDIATE, 1)  # Never queue a request for a member that is not connected.
        self.socket.set(zmq.LINGER, 0)
        for option, key in map(str.split, self.curve.splitlines()):
            self.socket.set(getattr(zmq, option.removeprefix("ZMQ_")), key.encode())
        self.endpoints.append(self.endpoints.pop(0))
        self.socket.connect(self.endpoints[-1])

    def request(self, op: str, map: Any = None, key: Any = None, value: Any = None, **options: Any) -> list[Any]:
        """Returns [status, value, version, meta]. Every attempt has the same ID, so a write is applied only once."""
        number = self.last_id = self.last_id + 1
        start, in_doubt = time.monotonic(), False
        while (waited := time.monotonic() - start) < 20:
            if not self.session and op != "HELLO":
                self.session = self.request("HELLO")[1]["session"]
            options.update(session=self.session, ack=number, announce=True)
            reply = self.attempt(number, b"ZG\x01" + msgpack.packb([number, op, map, key, value, options]), waited)
            if not self.MAYBE <= reply[0] <= self.SESSION_EXPIRED:
                return reply
            in_doubt |= reply[0] == self.MAYBE
            if reply[0] == self.SESSION_EXPIRED:
                self.session = None
                if in_doubt:
                    break  # A new session would not recognize an attempt that was executed in the old one.
            with self.socket:  # This closes the old socket.
                self.connect()
            time.sleep(0.05)
        raise TimeoutError("the request got no result; if it was a write, it may have been applied")

    def attempt(self, number: int, body: bytes, waited: float) -> list[Any]:
        """Sends a request once. Each attempt gets more time, and so does a large message, in case the link is slow."""
        try:
            self.wait(zmq.POLLOUT, 0.25 + waited / 4)
            self.socket.send(body, zmq.DONTWAIT)
        except zmq.Again:
            return [self.TIMEOUT]
        size = len(body)
        while self.wait(zmq.POLLIN, 0.5 + waited + min(size / 500_000, 15)):
            reply = next(msgpack.Unpacker(io.BytesIO(self.socket.recv()[3:])))
            if reply[1] != "LARGE":
                return list(reply[1:5]) if reply[0] == number else [self.MAYBE]
            size = reply[2]  # The server has announced a large reply.
        return [self.MAYBE]

    def wait(self, event: int, seconds: float) -> bool:
        """Keeps its own deadline, because a signal can end PyZMQ's poll up to a second early."""
        deadline = time.monotonic() + seconds
        while (left := deadline - time.monotonic()) > 0:
            if self.socket.poll(1000 * left + 1, event):
                return True
        return False


def main(endpoints: str = "tcp://127.0.0.1:3320", source: str = "") -> None:
    client = Client(*endpoints.split(","))
    if source == "-":
        for line in filter(str.strip, sys.stdin):
            status, value, _, _ = client.request(*line.split())
            text = value.decode(errors="replace") if isinstance(value, bytes) else value
            print(f"status {status}" + ("" if value is None else f" value {text}"), flush=True)
        return
    for number in range(1000):
        client.request("PUT", "python", f"key {number}", str(number * number))
    print("sum", sum(int(client.request("GET", "python", f"key {number}")[1]) for number in range(1000)))
    print("none", client.request("GET", "python", "no such key")[1] is None)


if __name__ == "__main__":
    main(*sys.argv[1:])
