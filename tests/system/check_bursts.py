#!/usr/bin/python3 -B
"""check_bursts: many clients that connect or log in together are all served, and the expensive work is done only once.

The server is suspended while the clients send, so that everything reaches it at the same moment.

SPDX-License-Identifier: MPL-2.0
"""
import base64
import contextlib
import ctypes
import ctypes.util
import os
import resource
import selectors
import signal
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Iterator

from cluster import BUILD, check, stand_still, wait

HOST = "127.0.0.1"
TIMEOUT = 120
HANDSHAKE_SECONDS = 3
USERS = 1000
CLIENTS = 100  # Their handshakes need twice the memory that the test allows for unauthenticated clients
OK = b"+OK\r\n"
ZMTP_SIGNATURE = b"\xff" + bytes(8) + b"\x7f"
SODIUM = ctypes.CDLL(ctypes.util.find_library("sodium"))


def cheap_hash(password: str) -> str:
    """An Argon2id hash with the lowest cost, because the tests count checks instead of timing them."""
    text = ctypes.create_string_buffer(128)
    failed = SODIUM.crypto_pwhash_str(text, password.encode(), ctypes.c_ulonglong(len(password)), ctypes.c_ulonglong(1),
                                      ctypes.c_size_t(8192))
    check(not failed, "libsodium cannot hash a password")
    return text.value.decode()


def tool(*words: str) -> str:
    return subprocess.run([BUILD + "/zgrid", *words], stdout=subprocess.PIPE, text=True, timeout=TIMEOUT, check=True).stdout


class Server:
    """A node with three routers, and with all ports for clients."""

    def __init__(self, directory: str, *settings: str) -> None:
        self.admin = directory + "/admin.key"
        words = [BUILD + "/zgridd", "--client", f"tcp://{HOST}:0"]
        for setting in (f"node.keys={directory}/keys", "node.routers=3", f"gateway.endpoint=tcp://{HOST}:*",
                        f"http.endpoint=tcp://{HOST}:*", f"log.file={directory}/log", *settings):
            words += ["--set", setting]
        self.process = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
        assert self.process.stdout
        self.endpoints = dict(word.split("=", 1) for word in self.process.stdout.readline().split()[1:])

    def close(self) -> None:
        self.process.terminate()
        check(self.process.wait(TIMEOUT) == 0, "the server did not exit cleanly")

    def connect(self, name: str = "client") -> socket.socket:
        return socket.create_connection((HOST, int(self.endpoints[name].rsplit(":", 1)[1])), TIMEOUT)

    def tool(self, *words: str) -> str:
        return tool("-s", self.endpoints["client"], "--key", self.admin, *words)

    def count(self, name: str) -> int:
        rows = (line.split() for line in self.tool("stats", "process").splitlines())
        return next(int(row[1]) for row in rows if row[:1] == [name])

    @contextlib.contextmanager
    def suspended(self) -> Iterator[None]:
        stand_still(self.process.pid)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)


class TlsClient:
    """A TLS client whose every message is sent by the test."""

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE

    link: socket.socket

    def __init__(self) -> None:
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = self.context.wrap_bio(self.incoming, self.outgoing)
        self.has_asked = False
        with contextlib.suppress(ssl.SSLWantReadError):
            self.tls.do_handshake()
        self.hello = self.outgoing.read()

    def begin(self, link: socket.socket, size: int | None = None) -> None:
        """Sends its first message, or the beginning of it."""
        self.link = link
        link.sendall(self.hello[:size])

    def step(self, request: bytes) -> bytes:
        """Handles one message of the server. Returns the reply to the request once it is there."""
        data, reply = self.link.recv(65536), b""
        if not data:
            raise ConnectionResetError
        self.incoming.write(data)
        with contextlib.suppress(ssl.SSLWantReadError):
            if not self.has_asked:
                self.tls.do_handshake()
                self.tls.write(request)
                self.has_asked = True
            reply = self.tls.read()
        if self.outgoing.pending:
            self.link.sendall(self.outgoing.read())
        return reply


def finish(clients: list[TlsClient], request: bytes = b"PING\r\n", expected: bytes = b"-NOAUTH") -> int:
    """Returns the number of clients that were disconnected before they got a reply."""
    disconnected = 0
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client.link, selectors.EVENT_READ, client)
        while selector.get_map():
            events = selector.select(TIMEOUT)
            check(events, "handshakes make no progress")
            for key, _ in events:
                try:
                    reply = key.data.step(request)
                    if not reply:
                        continue
                    check(reply.startswith(expected), reply)
                except ConnectionError:
                    disconnected += 1
                selector.unregister(key.fileobj)
                key.data.link.close()
    return disconnected


def check_tls_burst(server: Server) -> None:
    """The clients wait until there is memory for their handshakes.

    On a loaded machine this process may really miss a deadline, so such clients try again."""
    for port in "client", "redis":
        left = CLIENTS
        while left:
            clients = [TlsClient() for _ in range(left)]
            with server.suspended():
                for client in clients:
                    client.begin(server.connect(port))
            left = finish(clients)
            check(left < len(clients), "no client got in")
    check(server.count("guests_refused") == 0, "clients were refused for lack of memory")


def check_idle_clients(server: Server) -> None:
    """A client that has not logged in holds memory only for the input that the server has yet to process.

    These clients would exceed the limit if each kept a whole read buffer."""
    for port, request in ("client", b"PING\r\n"), ("redis", b"PING\r\nAUTH app"):
        with contextlib.ExitStack() as stack:
            for number in range(2 * CLIENTS):
                client = TlsClient()
                client.begin(stack.enter_context(server.connect(port)))
                reply = b""
                with contextlib.suppress(ConnectionError):
                    while not reply:
                        reply = client.step(request)
                check(reply.startswith(b"-NOAUTH"), f"client {number} at the {port} port got {reply!r}")
        wait("the clients are gone", lambda: server.count("guest_bytes") < 10000, 30)
    check(server.count("guests_refused") == 0, "idle clients have used up the memory")


def check_hangups(server: Server) -> None:
    """The server reads from a connection to learn that it has ended, but closes it only at the end of the turn.

    If the read buffers were kept until then, clients that leave together would exceed the limit."""
    for port, request in ("redis", b"PING\r\n"), ("client", ZMTP_SIGNATURE):
        with contextlib.ExitStack() as stack:
            for _ in range(6 * CLIENTS):
                link = stack.enter_context(server.connect(port))
                link.sendall(request)
                check(link.recv(100), f"a client at the {port} port got no reply")
            with server.suspended():
                stack.close()
        wait("the clients are gone", lambda: server.count("guest_bytes") < 10000, 30)
        check(server.count("guests_refused") == 0, f"clients that hung up at the {port} port have used up the memory")


def check_suspension(server: Server) -> None:
    """The time in which the server does not run is not the client's."""
    wait("earlier clients are gone", lambda: server.count("guest_bytes") < 10000, 30)
    clients = {port: TlsClient() for port in ("client", "redis", "http")}
    for port, client in clients.items():
        client.begin(server.connect(port), 10)
    wait("the handshakes have begun", lambda: server.count("guest_bytes") > 120000, 30)
    with server.suspended():
        for client in clients.values():
            client.link.sendall(client.hello[10:])
        time.sleep(HANDSHAKE_SECONDS + 0.2)
    disconnected = finish([clients["http"]], b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n", b"HTTP/1.1 200")
    disconnected += finish([clients["client"], clients["redis"]])
    check(disconnected == 0, "the server has counted its own time")


def check_abandoned(server: Server) -> None:
    """A client that has given up gets no signature."""
    client = TlsClient()
    with server.suspended():
        client.begin(server.connect())
        client.link.shutdown(socket.SHUT_WR)
    with client.link, contextlib.suppress(ConnectionResetError):
        check(client.link.recv(1) == b"", "the server has answered")


def check_stalled(server: Server) -> None:
    """Incomplete first messages that would fill the memory twice do not keep a client out."""
    with contextlib.ExitStack() as stack:
        for _ in range(CLIENTS):
            stack.enter_context(server.connect()).sendall(b"\x16\x03\x01\x02\x00\x01")
        client = TlsClient()
        client.begin(server.connect())
        check(finish([client]) == 0, "the client was kept out")
    check(server.count("guests_refused") == 0, "clients were refused")


def log_in(server: Server, logins: list[tuple[str, str]], port: str = "client") -> list[bytes]:
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(server.connect(port)) for _ in logins]
        with server.suspended():
            for link, (name, password) in zip(links, logins):
                link.sendall(f"AUTH {name} {password}\r\n".encode())
        return [link.recv(200) for link in links]


def http_status(server: Server, name: str, password: str) -> int:
    with server.connect("http") as link:
        credentials = base64.b64encode(f"{name}:{password}".encode())
        link.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nAuthorization: Basic %s\r\n\r\n" % credentials)
        return int(link.recv(200).split()[1])


def check_logins(server: Server, users_file: str) -> None:
    def expect_checks(count: int, what: str) -> None:
        found = server.count("passwords_checked")
        check(found == count, f"{what}: {found} password checks instead of {count}")

    check(set(log_in(server, [("app", "sesame")] * 1000)) == {OK}, "a pool's logins were refused")
    expect_checks(1, "one password on all routers")
    logins = [(f"user{number}", f"password{number}") for number in range(USERS)]
    check(set(log_in(server, logins)) == {OK}, "logins of different users were refused")
    server.tool("reload")
    check(set(log_in(server, logins[::-1], "redis")) == {OK}, "repeated logins were refused")
    check(http_status(server, *logins[0]) == 200, "the login over HTTP was refused")
    expect_checks(1 + USERS, "each user twice")

    with open(users_file, encoding="utf-8") as file:
        lines = [line for line in file if not line.startswith(("user0 ", "user1 "))]
    with open(users_file, "w", encoding="utf-8") as file:
        file.writelines([*lines, f"user1 password={cheap_hash('changed')} monitor\n"])
    server.tool("reload")
    replies = log_in(server, [*logins[:3], ("user1", "changed")])
    check([reply[:10] for reply in replies] == [b"-WRONGPASS", b"-WRONGPASS", OK, OK], replies)
    check(http_status(server, *logins[0]) == http_status(server, *logins[1]) == 401, "HTTP accepts a revoked password")

    before = server.count("passwords_checked")
    replies = log_in(server, [("app", f"guess{number}") for number in range(500)])
    refused = sum(reply.startswith(b"-ERR too many password checks") for reply in replies)
    check(OK not in replies and refused > 250, f"only {refused} of 500 guesses were refused")
    expect_checks(before + 500 - refused, "guesses")


def main() -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], 20000),) * 2)
    with tempfile.TemporaryDirectory() as directory:
        keys = directory + "/keys"
        tool("keys", "new", keys, "--members", HOST, "--key", directory + "/admin.key")
        subprocess.run([BUILD + "/zgrid", "keys", "user", "app", "monitor", "--password", "--dir", keys], input="sesame\n",
                       text=True, stdout=subprocess.DEVNULL, check=True)
        with open(keys + "/users", "a", encoding="utf-8") as file:
            file.writelines(f"user{number} password={cheap_hash(f'password{number}')} monitor\n" for number in range(USERS))
        with contextlib.closing(Server(directory)) as server:
            check_logins(server, keys + "/users")
        if not os.path.exists(keys + "/tls.crt"):
            return
        with contextlib.closing(Server(directory, "limits.guest_bytes=2MiB")) as server:
            check_tls_burst(server)
            check_idle_clients(server)
            check_hangups(server)
            check_suspension(server)
            check_abandoned(server)
            check_stalled(server)


if __name__ == "__main__":
    main()
