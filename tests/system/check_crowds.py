#!/usr/bin/python3 -B
"""check_crowds: single requests that arrive together from many ZeroMQ clients are executed as one batch.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile

try:
    import msgpack
except ImportError:
    print("python3-msgpack is not installed")
    sys.exit(77)

BUILD = os.environ.get("ZGRID_BUILD", ".")
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x00NULL" + bytes(48)
READY = b"\x04\x1c\x05READY\x0bSocket-Type\0\0\0\x06DEALER"
SIGNATURE = b"ZG\x01"
CLIENTS = 70  # More than one batch takes


def message(*records):
    body = SIGNATURE + b"".join(msgpack.packb(record) for record in records)
    return b"\x02" + len(body).to_bytes(8, "big") + body


class Dealer:
    """It uses a plain socket, because libzmq does not tell when a message has been written."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), 30)
        self.input = self.socket.makefile("rb")
        self.socket.sendall(GREETING + READY)
        self.input.read(len(GREETING))
        self.frame()
        self.ask("PING")

    def frame(self):
        flags = self.input.read(1)[0]
        return self.input.read(int.from_bytes(self.input.read(8 if flags & 2 else 1), "big"))

    def reply(self):
        """Returns the ID, status and value of a message with exactly one reply."""
        body = self.frame()
        assert body.startswith(SIGNATURE), body[:20]
        return msgpack.unpackb(body[len(SIGNATURE):])[:3]

    def ask(self, *request):
        self.socket.sendall(message([1, *request]))
        _, status, value = self.reply()
        assert status == 0, (request[0], status)
        return value


class Node:
    def __init__(self, process):
        self.process = process
        self.endpoint = process.stdout.readline().split("client=")[1].split()[0]
        self.dealers = [Dealer(int(self.endpoint.rsplit(":", 1)[1])) for _ in range(CLIENTS)]

    def send_together(self, make):
        """The server is stopped meanwhile, so it finds all messages in one turn."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitpid(self.process.pid, os.WUNTRACED)
        for number, dealer in enumerate(self.dealers):
            dealer.socket.sendall(make(number))
        self.process.send_signal(signal.SIGCONT)

    def table(self, name):
        output = subprocess.check_output([BUILD + "/zgrid", "--server", self.endpoint, "--json", "stats", name])
        return json.loads(output)["rows"]


@contextlib.contextmanager
def running(*settings):
    settings = ("log.level=error", "node.routers=1", "storage.actors=2", *settings)
    flags = [word for setting in settings for word in ("--set", setting)]
    process = subprocess.Popen([BUILD + "/zgridd", "--client", "tcp://127.0.0.1:*", *flags], stdout=subprocess.PIPE, text=True)
    try:
        yield Node(process)
    finally:
        process.send_signal(signal.SIGCONT)
        process.terminate()
        assert process.wait() == 0


def key(number):
    return b"key%d" % number


def each_client_gets_its_own_reply(node):
    """All clients use the same request ID. Some send other kinds of messages, which interrupt the batch."""
    def write(number):
        increment = [7, "INCR", "map", key(number), number]
        return message(increment) + (message([8, "INCR", "map", key(number), 1000]) if number % 20 == 19 else b"")

    node.send_together(write)
    for number, dealer in enumerate(node.dealers):
        assert dealer.reply() == [7, 0, number]
        assert number % 20 != 19 or dealer.reply() == [8, 0, number + 1000]
    node.send_together(lambda number: message([7, "PING"] if number % 20 == 19 else [7, "GET", "map", key(number)]))
    for number, dealer in enumerate(node.dealers):
        reply = dealer.reply()
        assert reply[:2] == [7, 0] and (number % 20 == 19 or reply[2] == b"%d" % number), (number, reply)


def large_replies_exceed_the_window(node):
    values = [bytes([number]) * 100_000 for number in range(CLIENTS)]
    for number, value in enumerate(values):
        node.dealers[0].ask("PUT", "large", key(number), value)
    node.send_together(lambda number: message([7, "GET", "large", key(number)]))
    for dealer, value in zip(node.dealers, values):
        assert dealer.reply() == [7, 0, value]


def a_request_before_an_oversized_frame_is_answered(node):
    oversized = b"\x02" + (1 << 40).to_bytes(8, "big")
    node.send_together(lambda number: message([7, "INCR", "last", key(number), 1]) + (oversized if number % 10 == 5 else b""))
    for dealer in node.dealers:
        assert dealer.reply() == [7, 0, 1]


def statistics_name_the_right_clients(node):
    """The size of each client's value tells which one it is."""
    def write(number):
        return message([7, "PUT", "map", key(number), bytes(300 + number)])

    node.send_together(write)
    for dealer in node.dealers:
        assert dealer.reply()[:2] == [7, 0]
    clients = sorted((row for row in node.table("clients") if row["bytes_in"] > 300), key=lambda row: row["bytes_in"])
    assert [row["records"] for row in clients] == [2] * CLIENTS, clients
    assert all(15 < row["bytes_out"] < 50 for row in clients), clients
    groups = [row for row in node.table("slow") if row["op"] == "PUT" and row["group"] > 1]
    assert groups, "no requests were executed together"
    for row in groups:
        assert row["client"] == clients[int(row["key"].removeprefix("key"))]["client"], row


with running("limits.window_bytes=262144") as node:
    each_client_gets_its_own_reply(node)
    large_replies_exceed_the_window(node)
    a_request_before_an_oversized_frame_is_answered(node)
with tempfile.TemporaryDirectory() as directory, running(f"storage.path={directory}", "storage.sync=always") as node:
    each_client_gets_its_own_reply(node)
with running("stats.slow=1") as node:
    statistics_name_the_right_clients(node)
