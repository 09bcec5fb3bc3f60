#!/usr/bin/python3 -B
"""check_network_clients: all five clients connect although the name server is slow. Then the name server stops, and a
firewall forgets every connection. Near caches must stop serving within 2 s, and requests and idle subscriptions must work
again within 30 s. They also work through one forwarded port. A client whose language is not installed is left out.

SPDX-License-Identifier: MPL-2.0
"""
import os
import queue
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import net
import sandbox
from client_builds import CLIENTS, build_go, build_java
from cluster import BUILD, PATIENCE, Cluster, Failed, check, main, say, wait
from toolchains import NODE

HOST = "server.zgrid.test"


def build_clients():
    """The command and the user number of each client. Odd users of the Python program use asyncio."""
    python = [sys.executable, "-B", os.path.join(CLIENTS, "python", "tests", "check_history.py")]
    programs = {"C": ([os.path.join(BUILD, "tests", "system", "c_client")], 0), "Python": (python, 0), "asyncio": (python, 1)}
    if NODE.installed:
        programs["Node.js"] = ["node", os.path.join(CLIENTS, "node", "test", "history.js")], 0
    if go := build_go(os.path.abspath(BUILD)):
        programs["Go"] = [*go, "-test.run", "^TestHistory$"], 0
    if java := build_java():
        programs["Java"] = [*java, "zgrid.History"], 0
    return programs


class Client:
    def __init__(self, name, command, user):
        self.name, self.user, self.answers = name, user, queue.Queue()
        self.process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        for line in self.process.stdout:
            self.answers.put(line.split()[1:])
        self.answers.put(["exited"])

    def ask(self, operation, key, value=0):
        print(self.user, operation, key, value, 0, file=self.process.stdin, flush=True)
        try:
            return self.answers.get(timeout=30 * PATIENCE)
        except queue.Empty:
            raise Failed("%s does not answer to %s" % (self.name, operation)) from None

    def stop(self):
        self.process.kill()
        self.process.wait()

    def connect(self):
        check(self.ask("put", self.name, 1)[0] == "ok", "%s cannot write" % self.name)
        check(self.ask("hear", self.name, 1) == ["ok", "1"], "%s cannot subscribe" % self.name)

    def fill_cache(self):
        check(self.ask("near", "key") == ["ok", "1"], "%s cannot read" % self.name)

    def recover(self, cut_at):
        check(self.ask("near", "key") != ["ok", "1"], "%s serves a stale copy" % self.name)
        wait("%s writes again" % self.name, lambda: self.ask("put", self.name, 2)[0] == "ok", 30)
        check(self.ask("hear", self.name, 2) == ["ok", "2"], "%s has lost its subscription" % self.name)
        check(self.ask("near", "key") == ["ok", "2"], "%s does not read the new value" % self.name)
        check(time.monotonic() < cut_at + 30 * PATIENCE, "%s took too long" % self.name)
        say("%s has recovered after %.1f s" % (self.name, time.monotonic() - cut_at))


def behind_nat(programs):
    """Only the client port of a standalone server is forwarded, and it has another number outside."""
    with Cluster(sets={"node.advertise": "127.0.9.1"}) as cluster, ThreadPoolExecutor(len(programs)) as pool:
        cluster.add("n1")
        node = cluster.nodes["n1"]
        node.start().ready()
        net.forward(("127.0.9.1", 7000), (node.host, node.client_port))
        clients = [Client(name, [*command, "tcp://127.0.9.1:7000"], user) for name, (command, user) in programs.items()]
        try:
            list(pool.map(Client.connect, clients))
        finally:
            for client in clients:
                client.stop()
    say("all work through one forwarded port")


def scenario():
    programs, clients = build_clients(), []
    behind_nat(programs)
    with Cluster(sets={"node.advertise": HOST}) as cluster, ThreadPoolExecutor(len(programs)) as pool:
        cluster.add("n1")
        node = cluster.nodes["n1"]
        names = sandbox.NameServer({HOST: [node.host]})
        node.start().ready()

        def put(value):
            subprocess.run([os.path.join(BUILD, "zgrid"), "-s", "tcp://%s:%d" % (node.host, node.client_port), "--map", "near",
                            "put", "key", value], check=True, stdout=subprocess.DEVNULL)
        put("1")
        names.delay = 1.2  # Longer than any client waits for one attempt to connect
        try:
            endpoint = "tcp://%s:%d" % (HOST, node.client_port)
            clients = [Client(name, [*command, endpoint], user) for name, (command, user) in programs.items()]
            list(pool.map(Client.connect, clients))
            list(pool.map(Client.fill_cache, clients))
            say("all are connected")
            names.delay = None
            sandbox.forget(sandbox.connections())
            cut_at = time.monotonic()
            put("2")
            time.sleep(2)  # Stale reads are allowed for this long
            list(pool.map(lambda client: client.recover(cut_at), clients))
        finally:
            for client in clients:
                client.stop()
    return ", ".join(programs)


sandbox.enter()
main("clients with a slow name server and dead connections", scenario)
