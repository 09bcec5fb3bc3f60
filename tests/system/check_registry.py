#!/usr/bin/python3 -B
"""check_registry: the system of doc/discovery.md, with workers in five languages, on three persistent members with
authentication. Workers and members are killed and frozen. The test sees what a user sees: the broker's output, and the
replies that the example client prints.

SPDX-License-Identifier: MPL-2.0
"""
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from client_builds import CLIENTS, QUICK_START, build_java
from cluster import BUILD, PATIENCE, SOURCE, check, free_ports, main, say, stand_still, wait, zmq
from guides import read_blocks
from secured import SecuredSite
from toolchains import GO, JAVA, NODE

EXAMPLES = pathlib.Path(SOURCE).resolve() / "examples" / "registry"
PROGRAMS = pathlib.Path(BUILD).resolve() / "examples" / "registry"
BINDINGS = pathlib.Path(os.environ.get("ZEROMQ_CLIENTS") or os.path.join(BUILD, "zeromq-clients")).resolve()
TTL = 5
#  The server's own tests check the exact time of a lapse. This limit also allows for a failover on a busy machine.
LEAVE_SECONDS = 3 * TTL


def check_listings():
    listings = {block.marks["file"]: block.text for block in read_blocks("doc/discovery.md") if "file" in block.marks}
    check(sorted(listings) == ["broker.c", "client.py", "worker.py"], "the guide lists %s" % sorted(listings))
    for name, text in listings.items():
        check(text == (EXAMPLES / name).read_text().split("\n", 2)[2], "the guide's %s differs from the example" % name)


def check_late_reply() -> None:
    """The reply to the first attempt arrives during the second, which is lost. The client must try again, although
    signals keep interrupting its wait."""
    with zmq.Context() as context, context.socket(zmq.ROUTER) as broker, tempfile.TemporaryDirectory() as directory:
        library = directory + "/frequent_signals.so"
        subprocess.run(["cc", "-shared", "-fPIC", os.path.join(SOURCE, "tests/system/frequent_signals.c"), "-o", library],
                       check=True)
        broker.linger = 0
        endpoint = "tcp://127.0.0.1:%d" % broker.bind_to_random_port("tcp://127.0.0.1")

        def receive() -> list[bytes]:
            check(broker.poll(30000), "the client has stopped sending")
            return broker.recv_multipart()

        with subprocess.Popen([sys.executable, "-B", EXAMPLES / "client.py", endpoint, "Ann"], stdout=subprocess.PIPE,
                              env=dict(os.environ, LD_PRELOAD=library)) as client:
            try:
                first, second = receive(), receive()
                check(first[0] != second[0], "the client resends on a connection that may still hold the first copy")
                broker.send_multipart([*first[:-1], b"late"])
                broker.send_multipart(receive())
                while client.poll() is None:
                    if broker.poll(50):
                        broker.send_multipart(receive())
                check(client.stdout.read() == b"Ann\n", "the client has not printed the reply")
            finally:
                client.kill()


def build_workers(directory):
    """The command of each language's worker. As in the other tests, Go is left out unless it is recent enough."""
    NODE.require()
    JAVA.require()
    commands = {"C": [PROGRAMS / "worker"], "Python": [sys.executable, "-B", EXAMPLES / "worker.py"]}
    if (BINDINGS / "node").exists():
        (directory / "node_modules").mkdir()
        (directory / "node_modules" / "zgrid").symlink_to(os.path.join(CLIENTS, "node"))
        (directory / "node_modules" / "zeromq").symlink_to(BINDINGS / "node" / "node_modules" / "zeromq")
        commands["Node.js"] = ["node", shutil.copy(EXAMPLES / "worker.mjs", directory)]
    java = (BINDINGS / "java").exists() and build_java()
    if java:
        path = "%s:%s/java/*:%s" % (java[-1], BINDINGS, directory)
        subprocess.run(["javac", *("-J" + option for option in QUICK_START), "-Xlint:all,-path", "-Werror", "-cp", path,
                        "-d", directory, EXAMPLES / "Worker.java"], check=True)
        commands["Java"] = [*java[:-1], path, "Worker"]
    if GO.installed and (BINDINGS / "go_client").exists():
        #  tests/interop/zeromq/install.sh has downloaded the same modules.
        environment = {"HOME": str(BINDINGS), **os.environ, "GOFLAGS": "-mod=readonly -buildvcs=false", "GOPROXY": "off",
                       "GOTOOLCHAIN": "local", "GOWORK": "off"}
        for words in (["vet"], ["build", "-o", directory / "worker"]):
            subprocess.run(["go", *words, "."], cwd=EXAMPLES / "go", env=environment, check=True)
        commands["Go"] = [directory / "worker"]
    if not {"Node.js", "Java"} <= set(commands):
        print("tests/interop/zeromq/install.sh has not installed the ZeroMQ bindings")
        sys.exit(1 if os.environ.get("REDIS_REQUIRED") == "yes" else 77)
    return commands


class System:
    """A broker and its workers. `departures` has the keys that may leave the broker's table, and no others may."""

    def __init__(self, site, commands):
        self.site, self.commands = site, commands
        self.endpoint = "tcp://127.0.0.1:%d" % free_ports("127.0.0.1", 1)[0]
        self.broker, self.processes, self.workers, self.departures = None, [], {}, []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
            process.wait()

    def start(self, name, command):
        environment = dict(os.environ, ZGRID_SERVER=self.site.url(), PYTHONPATH=os.path.join(CLIENTS, "python"))
        with open(os.path.join(self.site.folder, name + ".log"), "a", encoding="utf-8") as log:
            self.processes.append(subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment))
        return self.processes[-1]

    def start_broker(self):
        """A new broker starts with an empty log, because its table is rebuilt from that."""
        pathlib.Path(self.site.folder, "broker.log").write_text("")
        self.departures.clear()
        self.broker = self.start("broker", [PROGRAMS / "broker", self.endpoint])

    def start_workers(self, *languages):
        for language in languages:
            self.workers[language] = self.start(language, self.commands[language])

    def output(self, name):
        return [line.split() for line in pathlib.Path(self.site.folder, name + ".log").read_text().split("\n")[:-1]]

    def table(self):
        """The broker's workers, from key to language. Fails if a worker has left that should not have."""
        table, allowed = {}, list(self.departures)
        for event, *words in self.output("broker"):
            if event == "SET" and words[0].startswith("worker/"):
                table[words[0]] = words[1]
            elif event == "DEL" and words[0].startswith("worker/"):
                check(words[0] in allowed, "the live %s worker has left" % table[words[0]])
                allowed.remove(words[0])
                del table[words[0]]
        return table

    def stale_tables(self):
        """How many of the broker's two tables are stale. Each alternates between SYNCED and STALE."""
        events = [words[0] for words in self.output("broker")]
        return 2 + events.count("STALE") - events.count("SYNCED")

    def stop(self, language, number):
        """Sends a worker a signal after which it has to leave, and returns its key."""
        key, = (key for key, value in self.table().items() if value == language)
        self.departures.append(key)
        if number == signal.SIGSTOP:
            stand_still(self.workers[language].pid)
        else:
            self.workers[language].send_signal(number)
            self.workers[language].wait(30 * PATIENCE)
        return key

    def ask(self, *names):
        client = subprocess.run([sys.executable, "-B", EXAMPLES / "client.py", self.endpoint, *names],
                                stdout=subprocess.PIPE, text=True, check=False)
        check(client.returncode == 0, "a request was not answered")
        return client.stdout.splitlines()

    def answering(self):
        """The languages that answer a series of requests. Every request must get its own reply."""
        names = ["n%d" % number for number in range(len(self.commands))]
        greetings, languages = zip(*(reply.split(", from ") for reply in self.ask(*names)))
        check(list(greetings) == ["Hello " + name for name in names], "wrong replies: %s" % (greetings,))
        return set(languages)

    def expect(self, languages, seconds=LEAVE_SECONDS):
        wait("the broker knows exactly %s" % sorted(languages), lambda: sorted(self.table().values()) == sorted(languages),
             seconds)
        wait("exactly %s answer" % sorted(languages), lambda: self.answering() == set(languages), 30)

    def configure(self, *words):
        """Changes the limit, and waits until the broker has seen the change."""
        def changes():
            return sum(line[1:2] == ["broker/limit"] for line in self.output("broker"))
        before = changes()
        self.site.tool("--map", "config", words[0], "broker/limit", *words[1:])
        wait("the broker sees its configuration change", lambda: changes() > before, 30)

    def accepts(self, size):
        return self.ask("x" * size) != ["Too long"]


def check_configuration(system):
    check(system.accepts(1000) and not system.accepts(1001), "the default limit does not apply")
    system.configure("put", "10")
    system.configure("put", "20 bytes")
    check(system.accepts(10) and not system.accepts(11), "the last valid limit does not apply")
    system.configure("del")
    check(system.accepts(1000), "the default limit is not restored")


def check_frozen_workers(system):
    """A second C worker answers while all the others are frozen."""
    languages, before = list(system.commands), system.table()
    for language in languages:
        system.stop(language, signal.SIGSTOP)
    spare = system.start("spare", system.commands["C"])
    check(system.ask("Ann") == ["Hello Ann, from C"], "the only running worker does not answer")
    wait("the frozen workers leave", lambda: not before.keys() & system.table().keys(), LEAVE_SECONDS)
    system.departures += system.table()
    spare.terminate()
    check(spare.wait(30 * PATIENCE) == 0, "the C worker does not exit cleanly")
    for worker in system.workers.values():
        worker.send_signal(signal.SIGCONT)
    system.expect(languages)
    check(system.table() == before, "the workers have returned with other keys")


def check_member_failure(system, fail, recover, victim):
    """A worker dies together with a member. By the time that it has left, a worker that could not renew would have too."""
    site, languages = system.site, set(system.commands)
    node = site.primary(next(key for key, value in system.table().items() if value == victim).encode())
    system.stop(victim, signal.SIGKILL)
    fail(node)
    check(victim not in system.answering(), "a dead worker answers")
    system.expect(languages - {victim})
    system.configure("put", str(100 + len(system.departures)))  # A value that it has not had before
    recover(node)
    system.start_workers(victim)
    site.wait_safe(3)
    system.expect(languages, 60)


def check_outage(system):
    """All members are down for longer than the TTL. A worker that dies meanwhile leaves once they are back."""
    site, languages = system.site, set(system.commands)
    system.configure("put", "10")
    wait("both tables are synced", lambda: system.stale_tables() == 0, 30)
    site.end(*site.names)
    began = time.monotonic()
    system.stop("Python", signal.SIGKILL)
    while time.monotonic() - began < TTL + 1:
        check("Python" not in system.answering(), "a dead worker answers")
        time.sleep(0.5)
    wait("both tables are stale", lambda: system.stale_tables() == 2, 30)
    check(set(system.table().values()) == languages and not system.accepts(11), "the broker has forgotten something")
    site.begin_all()
    site.wait_safe(3)
    system.expect(languages - {"Python"})
    wait("both tables are synced again", lambda: system.stale_tables() == 0, 30)
    system.start_workers("Python")
    system.expect(languages, 60)


def terminate_after_burst(system):
    """The signal then often arrives just before the broker's loop goes to sleep."""
    with zmq.Context() as context, context.socket(zmq.DEALER) as client:
        client.linger, client.rcvtimeo = 0, 30000
        client.connect(system.endpoint)
        for _ in range(40):
            client.send_multipart([b"", b"x" * 2000])
        for _ in range(40):
            client.recv_multipart()
        client.close()
        system.broker.terminate()


def check_new_broker(system):
    for _ in range(10):
        terminate_after_burst(system)
        check(system.broker.wait(30 * PATIENCE) == 0, "the broker does not exit cleanly")
        system.start_broker()
        wait("the new broker loads both tables", lambda: system.stale_tables() == 0, 30)
    system.expect(system.commands)
    check(not system.accepts(11), "the new broker does not have the configuration")


def check_clean_exits(system):
    for language in system.commands:
        key = system.stop(language, signal.SIGTERM)
        system.site.tool("--map", "services", "get", key, code=1)
    wait("the broker's table is empty", lambda: not system.table(), LEAVE_SECONDS)


def scenario():
    check_listings()
    check_late_reply()
    with SecuredSite(profile="lan") as site:
        directory = pathlib.Path(site.path("workers"))
        directory.mkdir()
        with System(site, build_workers(directory)) as system:
            system.start_broker()
            system.start_workers(*system.commands)
            site.serve()
            system.expect(system.commands, 60)
            say("all workers answer")
            check_configuration(system)
            say("the broker follows its configuration")
            check_frozen_workers(system)
            say("frozen workers leave and return")
            check_member_failure(system, lambda node: node.kill(), lambda node: site.begin(node.name).ready(), "C")
            say("a member is killed")
            check_member_failure(system, lambda node: node.pause(), lambda node: node.resume(), "Node.js")
            say("a member is frozen")
            check_outage(system)
            say("all members are down")
            check_new_broker(system)
            check_clean_exits(system)
            return ", ".join(system.commands)


main("a ZeroMQ system with a registry", scenario, 400)
