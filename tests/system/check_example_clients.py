#!/usr/bin/python3 -B
"""check_example_clients: the plain ZeroMQ clients in examples/ apply each write once and in order, while members are
killed, stopped, paused and starting. They also survive a rejected key, a slow link and frequent signals. A scripted server
supplies the replies that a cluster cannot be made to give on cue.
tests/interop/zeromq/install.sh builds the C++ and Rust clients in ZEROMQ_CLIENTS.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import os
import select
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable

from check_cluster_keys import tool
from cluster import BUILD, SOURCE, Cluster, check, free_ports, main, say, wait, zgp, zmq
from secured import SecuredSite

import msgpack

BUILT = os.environ.get("ZEROMQ_CLIENTS") or os.path.join(BUILD, "zeromq-clients")
COMMANDS = {
    "C": [os.path.join(BUILD, "examples/bare_zsock")],
    "C++": [os.path.join(BUILT, "cpp_client")],
    "Perl": ["perl", os.path.join(SOURCE, "examples/perl/client.pl")],
    "Python": [sys.executable, os.path.join(SOURCE, "examples/python/client.py")],
    "Ruby": ["/usr/bin/ruby", os.path.join(SOURCE, "examples/ruby/client.rb")],
    "Rust": [os.path.join(BUILT, "rust/target/debug/client")],
}
MAYBE, TRYAGAIN, TIMEOUT, SESSION_EXPIRED, DENIED = 9, 11, 14, 15, 21
KEYS = 8


class Program:
    """An example client that reads requests from its input. `key` is a key file, with its CZMQ certificate beside it."""

    def __init__(self, language, endpoints, key=None, **environment):
        command = [*COMMANDS[language], endpoints]
        if language == "C" and key:
            command.append(key + ".cert")
        if language in ("C", "Perl", "Python"):
            command.append("-")
        self.language = language
        environment["ZGRID_CURVE"] = tool("keys", "show", "--z85", key) if key else ""
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                        env=dict(os.environ, **environment))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def send(self, line):
        print(line, file=self.process.stdin, flush=True)

    def expect(self, reply):
        line = self.process.stdout.readline() or self.process.stderr.read()
        check(line.endswith(reply + "\n"), "%s printed %.300r instead of %.300r" % (self.language, line, reply))

    def expect_doubt(self):
        output, errors = self.process.communicate()
        check(self.process.returncode > 0 and not output and "may have been applied" in errors,
              "%s did not report that the result is unknown: %r" % (self.language, output + errors))


class Writer:
    """Appends consecutive numbers to a few keys. A repeated, lost or reordered write leaves a trace in the values."""

    def __init__(self, program, pool):
        self.program, self.count, self.stop = program, 0, threading.Event()
        self.values = {"%s/%d" % (program.language, index): "" for index in range(KEYS)}
        self.task = pool.submit(self.run)

    def run(self):
        while not self.stop.wait(0.02):
            key, text = list(self.values)[self.count % KEYS], "%d," % self.count
            self.values[key] += text
            self.program.send("APPEND log %s %s" % (key, text))
            self.program.expect("status 0 value %d" % len(self.values[key]))
            self.count += 1

    def has_reached(self, count):
        if self.task.done():
            self.task.result()
        return self.count >= count

    def verify(self):
        self.stop.set()
        self.task.result()
        for key, value in self.values.items():
            self.program.send("GET log " + key)
            self.program.expect("status 0 value " + value)
        self.program.send("PUBLISH log news hello")
        self.program.expect("status %d" % DENIED)
        self.program.process.communicate()
        check(self.program.process.returncode == 0, self.program.language + " failed at the end of its input")


def inject_faults(site, writers):
    """A client stays with one member until that fails, so the faults follow the clients from member to member."""
    def progress(what):
        goals = {writer: writer.count + KEYS for writer in writers}
        wait("all clients write " + what, lambda: all([writer.has_reached(goal) for writer, goal in goals.items()]), 60)
        say("all clients write " + what)

    def recover(node):
        if not node.alive:
            site.begin(node.name).ready()
        site.wait_safe(3)
        progress("with %s back" % node.name)

    endpoints, (first, second, third) = site.endpoints, site.nodes.values()
    progress("with all members up")
    first.kill()
    progress("after a kill")

    #  With an empty disk and no seed that answers, the member accepts connections but never finishes starting.
    peer, *seeds = ("tcp://%s:%d" % (first.host, port) for port in free_ports(first.host, 3))
    first.start("--data-dir", site.path("empty"), "--set", "node.peer=" + peer, "--seeds", ",".join(seeds), "--expect", "3")
    with zgp.Peer(site.context, "tcp://%s:%d" % (first.host, first.client_port), 30) as starting:
        check(starting.ask("HELLO").status == TRYAGAIN, "the member was expected to be still starting")
    for language in COMMANDS:
        with Program(language, endpoints, site.app_key) as newcomer:
            newcomer.send("INCR newcomers " + language)
            newcomer.expect("status 0 value 1")
    progress("while a member is starting")
    first.kill()
    recover(first)

    check(second.leave() == 0, "the planned stop failed")
    progress("after a planned stop")
    recover(second)

    third.pause()
    progress("while a member is paused")
    third.resume()
    recover(third)


def make_certificate(key: str) -> None:
    subprocess.run([os.path.join(BUILD, "examples/czmq_cert"), key, key + ".cert"], check=True)


def check_rejected_key(site: SecuredSite) -> None:
    """The clients start before the member has reloaded its users. Each reaches it through a relay that sees the rejection."""
    key, node = site.path("late.key"), site.living[0]
    tool("keys", "user", "late", "read,write:*", "--dir", site.keys, "--members", node.host, "--key", key)
    make_certificate(key)
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(SlowLink(node.host, node.client_port)) for _ in COMMANDS]
        programs = [stack.enter_context(Program(language, link.endpoint, key)) for language, link in zip(COMMANDS, links)]
        for program in programs:
            program.send("INCR late " + program.language)
        wait("all clients are rejected", lambda: all(link.has_rejected for link in links), 30)
        site.tool("reload")
        for program in programs:
            program.expect("status 0 value 1")
    say("all clients recover from a rejected key")


def check_failover():
    with SecuredSite(profile="lan") as site, concurrent.futures.ThreadPoolExecutor(len(COMMANDS)) as pool, \
            contextlib.ExitStack() as stack:
        site.begin_all()
        site.wait_settled(3)
        check_rejected_key(site)
        make_certificate(site.app_key)
        writers = [Writer(stack.enter_context(Program(language, site.endpoints, site.app_key)), pool) for language in COMMANDS]
        inject_faults(site, writers)
        for writer in writers:
            writer.verify()
        return sum(writer.count for writer in writers)


class SlowLink(socketserver.ThreadingTCPServer):
    """A relay whose connections share 1 MB/s. It counts the bytes that it carries."""

    daemon_threads = True

    def __init__(self, host: str, port: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.target, self.endpoint = (host, port), "tcp://%s:%d" % self.server_address
        self.carried, self.has_rejected, self.busy = 0, False, threading.Lock()
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def finish_request(self, near: socket.socket, _: object) -> None:
        with contextlib.suppress(OSError), socket.create_connection(self.target) as far:
            while data := (source := select.select([near, far], [], [])[0][0]).recv(65536):
                with self.busy:
                    self.carried += len(data)
                    time.sleep(len(data) / 1e6)
                (far if source is near else near).sendall(data)
                self.has_rejected |= b"\x05ERROR" in data


def check_slow_link(language: str, host: str, port: int) -> None:
    """The value takes longer to travel than the first timeout. The limit allows for a resend on a busy machine."""
    value = "x" * 700000
    with SlowLink(host, port) as link, Program(language, link.endpoint) as program:
        for request, reply in ("PUT large %s " + value, "status 0"), ("GET large %s", "status 0 value " + value):
            link.carried = 0
            for _ in range(3):
                program.send(request % language)
                program.expect(reply)
            copies = link.carried / len(value)
            check(copies < 4.1, "%s transferred %.1f copies for three %.3s requests" % (language, copies, request))


class Script:
    """A server that hands out numbered sessions, and leaves all other replies to the test."""

    def __init__(self, router):
        self.router, self.sender, self.sessions = router, None, 0

    def reply(self, *records):
        self.router.send_multipart([self.sender, b"ZG\x01" + b"".join(msgpack.packb([*record, 0, None]) for record in records)])

    def receive(self, key):
        """Returns the ID and the session of the next request for this key."""
        while True:
            check(self.router.poll(60000), "no request for %s arrived" % key)
            self.sender, body = self.router.recv_multipart()
            request = msgpack.unpackb(body[3:], raw=True)
            if request[1] == b"HELLO":
                self.sessions += 1
                self.reply([request[0], 0, {"session": b"\xff%015d" % self.sessions}])
            elif request[3] == key:
                check(request[5][b"ack"] == request[0], "a request does not acknowledge the earlier ones")
                return request[0], request[5][b"session"]

    def conclude(self, program: Program, key: bytes, record: list[object]) -> None:
        """Replies until the program prints or exits. On a busy machine, it may have left the connection of an attempt."""
        self.reply(record)
        sessions = self.sessions
        while not select.select([program.process.stdout], [], [], 0.01)[0]:
            if self.router.poll(0):
                self.receive(key)
                check(self.sessions == sessions, program.language + " resent a write that is in doubt in a new session")
                self.reply(record)


def check_replies(language, context):
    with context.socket(zmq.ROUTER) as router:
        router.linger = 0
        server = Script(router)
        with Program(language, "tcp://127.0.0.1:%d" % router.bind_to_random_port("tcp://127.0.0.1")) as program:
            #  An expired session is replaced if the write was certainly not executed.
            program.send("INCR map renewed")
            number, old = server.receive(b"renewed")
            server.reply([number, SESSION_EXPIRED, None])
            number, session = server.receive(b"renewed")
            if session == old:
                return False  # This test was too slow, so the client resent the write and is rightly in doubt.
            server.conclude(program, b"renewed", [number, 0, 1])
            program.expect("status 0 value 1")

            program.send("")  # Blank lines are skipped.
            program.send("INCR map rejected")
            attempt = server.receive(b"rejected")
            for status in range(MAYBE, TIMEOUT + 1):
                server.reply([attempt[0], status, None])
                check(server.receive(b"rejected") == attempt, "%s changed the request after status %d" % (language, status))
            server.reply([number, 0, 1])
            check(server.receive(b"rejected") == attempt, language + " changed the request after a reply to another one")
            server.conclude(program, b"rejected", [attempt[0], 0, 2])
            program.expect("status 0 value 2")

            #  The first attempt gets no reply, so it may have been executed.
            program.send("INCR map unknown")
            attempt = server.receive(b"unknown")
            check(server.receive(b"unknown") == attempt, language + " changed the request after a timeout")
            server.conclude(program, b"unknown", [attempt[0], SESSION_EXPIRED, None])
            program.expect_doubt()
            while router.poll(0):
                check(attempt[1] in router.recv_multipart()[1], language + " resent a write that is in doubt in a new session")
    return True


def check_signals(language: str, context: zmq.Context, library: str) -> None:
    """Signals must neither end a request, nor shorten its timeout, nor keep it from timing out."""
    with context.socket(zmq.ROUTER) as router:
        router.linger = 0
        server = Script(router)
        with Program(language, "tcp://127.0.0.1:%d" % router.bind_to_random_port("tcp://127.0.0.1"), LD_PRELOAD=library,
                     ASAN_OPTIONS="verify_asan_link_order=0") as program:
            for key in b"first", b"second":  # The first request's time includes the start of the program.
                #  PyZMQ 27 counts an interrupted poll in whole seconds, which shows only shortly before the next one.
                time.sleep((0.8 - time.monotonic()) % 1)
                start = time.monotonic()
                program.send("INCR map " + key.decode())
                attempt = server.receive(key)
                check(server.receive(key) == attempt, language + " changed the request after a signal")
                check(time.monotonic() - start > 0.45, language + " resent a request because of a signal")
                server.conclude(program, key, [attempt[0], 0, 1])
                program.expect("status 0 value 1")


def in_all_languages(test: Callable[..., None], *arguments: object) -> None:
    with concurrent.futures.ThreadPoolExecutor(len(COMMANDS)) as pool:
        list(pool.map(lambda language: test(language, *arguments), COMMANDS))


def scenario():
    with zmq.Context() as context, contextlib.ExitStack() as stack:
        #  These give up after 20 seconds, so they wait while the rest of the test runs.
        nowhere = "tcp://127.0.0.1:%d" % free_ports("127.0.0.1", 1)[0]
        stranded = [stack.enter_context(Program(language, nowhere)) for language in COMMANDS]
        for program in stranded:
            program.send("INCR map key")
        for language in COMMANDS:
            wait("a timely run of the scripted server", lambda: check_replies(language, context), 30)
        say("all clients handle rejections, late replies and expired sessions")
        library = os.path.join(stack.enter_context(tempfile.TemporaryDirectory()), "frequent_signals.so")
        subprocess.run(["cc", "-shared", "-fPIC", os.path.join(SOURCE, "tests/system/frequent_signals.c"), "-o", library],
                       check=True)
        in_all_languages(check_signals, context, library)
        with Cluster(copies=1) as cluster:
            cluster.add("n1")
            node = cluster.nodes["n1"]
            node.start("--set", "node.peer=").ready()
            in_all_languages(check_slow_link, node.host, node.client_port)
        say("all clients handle signals and a slow link")
        writes = check_failover()
        for program in stranded:
            program.expect_doubt()
    return "%d writes in %s" % (writes, ", ".join(COMMANDS))


def installed():
    probes = "perl -MZMQ::FFI -MData::MessagePack -e 1 && /usr/bin/ruby -r ffi-rzmq -r msgpack -e 1"
    return all(os.path.exists(COMMANDS[name][0]) for name in ("C++", "Rust")) and subprocess.call(probes, shell=True) == 0


if not installed():
    print("the example clients need the packages in ./runtests, and tests/interop/zeromq/install.sh must have built them")
    sys.exit(77)
main("the example clients", scenario)
