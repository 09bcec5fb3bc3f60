#!/usr/bin/python3 -B
"""check_one_port: ZeroMQ clients, Redis clients, HTTP and strangers at the port of node.client, on plain sockets.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import random
import re
import socket
import subprocess
import sys
import time

try:
    import msgpack
except ImportError:
    print("python3-msgpack is not installed")
    sys.exit(77)

BUILD = os.environ.get("ZGRID_BUILD", ".")
SILENT = 1000
GREETING = b"\xff" + bytes(8) + b"\x7f\x03\x00NULL" + bytes(48)
READY = b"\x04\x1c\x05READY\x0bSocket-Type\0\0\0\x06DEALER"
PAGE = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"
HTTP = ("--set", "http.endpoint=tcp://127.0.0.1:*")


def start(*flags):
    """A server; its process and port."""
    server = subprocess.Popen([BUILD + "/zgridd", "--client", "tcp://127.0.0.1:*", "--set", "log.level=error", *flags],
                              stdout=subprocess.PIPE, text=True)
    return server, int(server.stdout.readline().split("client=tcp://127.0.0.1:")[1].split()[0])


def connect(port, first=b""):
    link = socket.create_connection(("127.0.0.1", port), 20)
    link.sendall(first)
    return link


def read(link, size):
    """So many bytes; fewer if the connection ends."""
    got = b""
    while len(got) < size:
        some = link.recv(size - len(got))
        if not some:
            break
        got += some
    return got


def redis(link, command, reply):
    link.sendall(command)
    got = read(link, len(reply))
    assert got == reply, (command, got)


def zmtp_ping(port):
    """A PING of zgrid's protocol, in a message of ZeroMQ. Returns how long it took."""
    began = time.monotonic()
    with connect(port, GREETING + READY) as link:
        assert read(link, 64 + 30)[:1] == b"\xff"
        body = b"ZG\x01\x92\x01\xa4PING"
        link.sendall(bytes([0, len(body)]) + body)
        head = read(link, 2)
        assert read(link, head[1])[:6] == b"ZG\x01\x95\x01\x00"
    return time.monotonic() - began


def tool(port, *words):
    return subprocess.run([BUILD + "/zgrid", "--server", "tcp://127.0.0.1:%d" % port, "--json", *words],
                          capture_output=True, text=True)


def clients(port):
    return {row["client"]: row for row in json.loads(tool(port, "clients").stdout)["rows"]}


def drain(link):
    """Reads until the connection ends."""
    try:
        while link.recv(1 << 20):
            pass
    except ConnectionResetError:
        pass


def check_disconnect(port):
    """Each connection is in `zgrid clients`, and an operator closes it by its number there."""
    ping = GREETING + READY + b"\x00\x0aZG\x01\x92\x01\xa4PING"
    subscribe = GREETING + b"\x04\x19\x05READY\x0bSocket-Type\0\0\0\x03SUB" + b"\x00\x02\x01c"
    storage = int(re.search(r"127.0.0.1:(\d+)", tool(port, "routes").stdout).group(1))
    for door, at, first, messages in (("redis", port, b"PING\r\nPING\r\n", 2), ("http", port, PAGE, 1),
                                      ("pubsub", port, subscribe, 1), ("storage", storage, ping, 1),
                                      ("storage", storage, GREETING + READY, 0), ("router", port, ping, 1)):
        before, until, rows = clients(port), time.monotonic() + 20, []
        with connect(at, first) as link:
            assert read(link, 1)
            while not rows:  # The tool's own connections have sent more bytes, in HELLO and STATS
                assert time.monotonic() < until, (door, clients(port))
                rows = [row for client, row in clients(port).items()
                        if client not in before and row["door"].startswith(door) and row["messages"] == messages
                        and row["bytes_in"] <= (10 if first.startswith(GREETING + READY) else len(first))
                        and row["address"] == "127.0.0.1" and (messages or door != "router")]
            assert len(rows) == 1, rows
            assert tool(port, "disconnect", rows[0]["client"]).returncode == 0
            drain(link)
            assert tool(port, "disconnect", rows[0]["client"]).returncode == 1
    assert tool(port, "disconnect", "no number").returncode == 1


def check_http(port):
    """Pages at the port of clients; what only looks like a request for one is a command."""
    with connect(port) as link:
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for byte in PAGE:
            link.sendall(bytes([byte]))
            zmtp_ping(port)  # The router has seen this byte alone
        assert read(link, 12) == b"HTTP/1.1 200"
    with connect(port) as link:
        redis(link, b"SET /healthz 1\r\nGET /healthz\r\n", b"+OK\r\n$1\r\n1\r\n")
    with connect(port, b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET /healthz 2\r\n") as page:
        assert read(page, 12) == b"HTTP/1.1 405"
    with connect(port) as link:
        redis(link, b"*2\r\n$3\r\nGET\r\n$8\r\n/healthz\r\n", b"$1\r\n1\r\n")
    with connect(port, b"GET /half") as link:
        assert read(link, 1) == b"", "half a line has the deadline of a handshake"


def check_one_bound(port):
    """Redis subscribers that do not read count towards limits.waiting_bytes, far below their own limits."""
    deaf = [connect(port) for _ in range(4)]
    for link in deaf:
        redis(link, b"SUBSCRIBE c\r\n", b"*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n")
    with connect(port) as link:
        for _ in range(250):  # 16 MB: well below gateway.pubsub_hard
            link.sendall(b"*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$65536\r\n" + bytes(65536) + b"\r\n")
            assert read(link, 4)[:1] == b":"
    for link in deaf:
        drain(link)
        link.close()
    assert json.loads(tool(port, "stats").stdout)["gateway_slow"] == len(deaf)


def check_protocols(port):
    with connect(port) as link:
        redis(link, b"SET a 1\r\n", b"+OK\r\n")
        redis(link, b"*2\r\n$3\r\nGET\r\n$1\r\na\r\n", b"$1\r\n1\r\n")
    zmtp_ping(port)
    with connect(port, b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET a 2\r\n") as page:
        assert read(page, 1) == b"", "a web page gets no answer"
    with connect(port) as link:
        redis(link, b"GET a\r\n", b"$1\r\n1\r\n")


def check_series(port):
    """Messages that arrive together are executed in order, and each has a reply of its own, also where large values,
    options or requests for other actors stand between them."""
    dice, model, wanted, sent = random.Random(1), {}, {}, []
    for number in range(1, 20001):
        key, kind = b"k%d" % dice.randrange(6), dice.random()
        if kind < 0.01:
            record, reply = [number, "SIZE", "m"], None
        elif kind < 0.02:  # Its options end with its message
            record, reply = [number, "WITH", None, None, None, {"deadline": 1}], "none"
        elif kind < 0.5:
            model[key] = b"%d" % number * (20000 if kind < 0.025 else 1)
            record, reply = [number, "PUT", "m", key, model[key]], (0, None)
        else:
            record, reply = [number, "GET", "m", key], (0, model[key]) if key in model else (1, None)
        if reply != "none":
            wanted[number] = reply
        body = b"ZG\x01" + msgpack.packb(record)
        sent.append(b"\x02" + len(body).to_bytes(8, "big") + body)
    with connect(port, GREETING + READY) as link, link.makefile("rb") as replies:
        assert replies.read(64 + 30)[:1] == b"\xff"
        for begin in range(0, len(sent), 100):
            link.sendall(b"".join(sent[begin:begin + 100]))
            while any(number in wanted for number in range(begin + 1, begin + 101)):
                size = int.from_bytes(replies.read(8 if replies.read(1)[0] & 2 else 1), "big")
                body = replies.read(size)[3:]
                if body:
                    number, status, value = msgpack.unpackb(body, raw=True)[:3]  # Refuses a second record
                    assert wanted.pop(number) in (None, (status, value)), (number, status)
        link.sendall(b"\x00\x0fZG\x01\x94\x01\xa3GET\xa1m\xa3key" * 2 + b"\x02" + (1 << 40).to_bytes(8, "big"))
        assert replies.read().count(b"ZG\x01") == 2, "what came before a frame that ends the connection is answered"


def check_oversized_frame(port):
    """A storage actor is still executing these large writes when the router sees the frame that ends the connection."""
    for _ in range(50):
        bodies = [b"ZG\x01" + msgpack.packb([number, "PUT", "m", b"k%d" % number, b"v" * 200000]) for number in (1, 2, 3)]
        with connect(port, GREETING + READY) as link, link.makefile("rb") as replies:
            assert replies.read(64 + 30)[:1] == b"\xff"
            link.sendall(b"".join(b"\x02" + len(body).to_bytes(8, "big") + body for body in bodies)
                         + b"\x02" + (1 << 40).to_bytes(8, "big"))
            assert replies.read().count(b"ZG\x01") == 3, "requests before an oversized frame are not answered"


def check_times(port):
    """A time that is given twice is the same time."""
    with connect(port) as link:
        redis(link, b"SET a 1\r\n", b"+OK\r\n")
        for at in range(1000):
            when = int(time.time() * 1000) + 100000 + at
            redis(link, b"PEXPIREAT a %d\r\n" % when, b":1\r\n")
            redis(link, b"PEXPIREAT a %d GT\r\n" % when, b":0\r\n")


def check_strangers(port):
    """They say nothing, half of something, or too much; others are served meanwhile."""
    strangers = [connect(port, b"\xff" * (at % 3)) for at in range(SILENT)]
    huge = connect(port, GREETING + READY + b"\x02" + (1 << 40).to_bytes(8, "big") + b"x")
    times = sorted(zmtp_ping(port) for _ in range(100))
    assert read(huge, 1000)[:1] == b"\xff" and read(huge, 1) == b"", "a frame of a terabyte ends the connection"
    print("%d silent connections: a new client is served within %.1f ms (median)" % (SILENT, times[50] * 1000))
    for at, link in enumerate(strangers):
        if at % 3:
            assert read(link, 1000)[:1] == b"\xff", "who began a greeting gets one"
        else:
            link.sendall(b"PING\r\n")  # It may be a pooled connection
            assert read(link, 1) in (b"+", b"-"), "a silent connection was closed"
        link.close()
    huge.close()


def main():
    for flags, check in ((), check_protocols), ((), check_times), (HTTP, check_disconnect), ((), check_strangers), \
                        ((), check_series), ((), check_oversized_frame), \
                        (HTTP, check_http), (("--set", "limits.waiting_bytes=1048576"), check_one_bound):
        server, port = start(*flags)
        try:
            check(port)
        finally:
            server.terminate()
            assert server.wait(60) == 0
    server, port = start("--set", "gateway.shared=false", *HTTP)
    with connect(port, PAGE) as link:
        assert read(link, 12) == b"HTTP/1.1 200"
    with connect(port, b"PING\r\n") as link:
        assert read(link, 1) == b"", "Redis clients are not wanted there"
    server.terminate()
    assert server.wait(60) == 0
    same = "tcp://127.0.0.1:%d" % port
    server, port = start("--in-memory", "--client", same, "--set", "http.endpoint=" + same)
    with connect(port, PAGE) as link:
        assert read(link, 12) == b"HTTP/1.1 200", "pages need no port of their own"
    server.terminate()
    return server.wait(60)


if __name__ == "__main__":
    sys.exit(main())
