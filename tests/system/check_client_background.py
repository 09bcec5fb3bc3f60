#!/usr/bin/python3 -B
"""check_client_background [ID...]: plays the `background` cases of clients/cases.json against all five clients. They test the
contract in doc/dev/client-design.md. Each case gets a new server and new programs.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio
import collections
import contextlib
import json
import pathlib
import re
import shutil
import sys
import tempfile
import time

from check_cluster_keys import context_of, tool
from client_builds import CLIENTS
from cluster import PATIENCE, Failed, check, main, say, wait, zgp
from distant import DelayedNetwork
from registrants import Registrants, commands
from storage import Disk

State = collections.namedtuple("State", "is_up status value reason")
CLIENT_PORT, STORAGE_PORT = 14000, 14100


def name_of(kind, client="NAME"):
    """Returns the map and key of a piece of work. Both contain the kind, so that a log line about it can be recognized."""
    return "the-" + kind, "the-%s/%s" % (kind, client)


class StallingNetwork(DelayedNetwork):
    """Connections that are opened while `is_stalling` is set deliver nothing."""

    is_stalling = False

    def _gate(self, host, caller):
        async def stall():
            while self.is_stalling:
                await asyncio.sleep(0.1)
        return stall if self.is_stalling else super()._gate(host, caller)

    def close(self):
        self.is_stalling = False
        super().close()


class Player:
    """Each public method is a step. `kinds` lists kinds of work, separated by spaces."""

    def __init__(self, stack, installed):
        self.net = stack.enter_context(contextlib.closing(StallingNetwork(0)))
        self.server = stack.enter_context(Disk(sets={"storage.actors": 1}))
        self.root, self.node = pathlib.Path(self.server.disk), self.server.node
        self.node.host, self.node.client_port = self.net.add("n1")[0], CLIENT_PORT
        self.proxies = {port: self.net.open_proxy(self.node.host, port) for port in (CLIENT_PORT, STORAGE_PORT)}
        self.clients, self.names, self.generation, self.versions = Registrants(), list(installed), 0, None
        self.credentials("revert")
        self.credentials("distribute")
        self.correct_users = (self.secrets / "keys/users").read_text()
        self.serve()
        self._publish()
        for name in self.names:
            check(self._ask("UPDATE", *name_of("job", name), ["RPUSH", "work"], {"queue": True}).status == zgp.OK, "no job")
        url = "zgrids://%s:%d/?key=%s/app.key&ca=%s/tls.crt" % (self.node.host, self.proxies[CLIENT_PORT], self.root, self.root)
        self.clients.start(stack, installed, url, self.server.folder)

    def _ask(self, *request):
        with zgp.Peer(self.server.context, self.node.endpoint, 20 * PATIENCE) as peer:
            return peer.ask(*request)

    def _publish(self):
        """Gives every table a new value and every election a new leader, and returns it."""
        self.generation += 1
        value = "v%d" % self.generation
        for name in self.names:
            for kind, text in ("table", value), ("observer", "%d %s" % (self.generation, value)):
                check(self._ask("PUT", *name_of(kind, name), text).status == zgp.OK, "a write fails")
        return value

    def _command(self, line, status=zgp.OK):
        self.clients.send(line)
        answers = self.clients.answers()
        check(all(words == [str(status)] for words in answers.values()), "'%s' is answered with %s" % (line, answers))

    def _read_states(self, kind):
        answers = self.clients.answers()
        check(all(len(words) >= 3 for words in answers.values()), "'show %s' is answered with %s" % (kind, answers))
        return {(name, kind): State(words[0] == "up", int(words[1]), words[2], " ".join(words[3:]))
                for name, words in answers.items()}

    def _failing(self, kinds, condition):
        states = {}
        for kind in kinds.split():
            self.clients.send("show " + kind)
            states.update(self._read_states(kind))
        return {work: state for work, state in states.items() if not condition(state)}

    @staticmethod
    def _await_none(what, find):
        try:
            wait(what, lambda: not find(), 30)
        except Failed as failure:
            raise Failed("%s, except for %s" % (failure, find())) from None

    def _entry_versions(self):
        replies = {name: self._ask("GET", *name_of("entry", name)) for name in self.names}
        return {name: reply.version for name, reply in replies.items() if reply.value == b"here"}

    # What the operator does

    def serve(self):
        self.server.context.destroy(linger=0)
        self.server.context = context_of(self.secrets / "admin.key")
        self.server.begin("--set", "node.keys=%s/keys" % self.secrets,
                          "--set", "storage.endpoint=tcp://%s:%d" % (self.node.host, STORAGE_PORT),
                          "--set", "node.advertise_ports=" + ",".join("%d=%d" % pair for pair in self.proxies.items()))
        self.node.endpoint = "tcp://%s:%d" % (self.node.host, CLIENT_PORT)

    def kill(self):
        self.node.kill()

    def erase(self):
        shutil.rmtree(self.server.data)

    def flush(self):
        for kind in "entry", "table", "observer":
            check(self._ask("DESTROY", name_of(kind)[0]).status == zgp.OK, "DESTROY fails")

    def users(self, version):
        text = self.correct_users
        versions = {"correct": text, "typo": text.replace(":the-*", ":teh-*"), "missing": re.sub(r"(?m)^app .*\n", "", text)}
        (self.secrets / "keys/users").write_text(versions[version])
        tool("--server", self.node.endpoint, "--key", str(self.secrets / "admin.key"), "reload")

    def credentials(self, action):
        """`replace` and `revert` choose the credentials for the server's next start. The others change the clients' files."""
        if action == "damage":
            (self.root / "app.key").unlink()
            (self.root / "tls.crt").write_text("-----BEGIN CERTIFICATE-----\nMIIB")
        elif action == "distribute":
            for name in "app.key", "keys/tls.crt":
                shutil.copy(self.secrets / name, self.root)
        else:
            self.secrets = self.root / {"revert": "first", "replace": "second"}[action]
            if not self.secrets.exists():
                self._create_credentials()

    def _create_credentials(self):
        self.secrets.mkdir()
        keys, options = str(self.secrets / "keys"), ["--members", self.node.host, "--key"]
        tool("keys", "new", keys, *options, str(self.secrets / "admin.key"))
        tool("keys", "user", "app", "read,write,lock:the-*", "--dir", keys, *options, str(self.secrets / "app.key"))
        if not (self.secrets / "keys/tls.crt").exists():
            print("zgrid was built without TLS")
            sys.exit(77)

    def bandwidth(self, per_client):
        self.net.bandwidth = per_client * len(self.names)

    def stall_new_connections(self):
        self.net.is_stalling = True

    # What the programs do

    def start(self, kinds, milliseconds, callbacks):
        for kind in kinds.split():
            self._command("start %s %s %s %d %s" % (kind, *name_of(kind), milliseconds, callbacks))

    def wait(self, status, milliseconds):
        for kind in "entry", "table":
            self._command("wait %s %d" % (kind, milliseconds), getattr(zgp, status))

    def upload(self, count, size):
        self._command("upload the-upload NAME %d %d" % (count, size))
        wait("the upload has begun", lambda: sum(self.net.traffic.values()) > self.net.bandwidth, 30)

    def pause(self, kinds, milliseconds):
        """The programs resume with old replies in their sockets, and are asked for their states before any timer can fire.
        The server is frozen by then, so they cannot have fresh evidence."""
        kinds = kinds.split()
        with self.clients.frozen():
            time.sleep(milliseconds / 1000)
            self.node.pause()
            for kind in kinds:
                self.clients.send("show " + kind)
        mistaken = [work for kind in kinds for work, state in self._read_states(kind).items() if state.is_up]
        check(not mistaken, "these are up without evidence: %s" % mistaken)
        self.wait("TIMEOUT", 300)
        self.node.resume()

    # What must hold

    def up(self, kinds):
        self._await_none("all are up", lambda: self._failing(kinds, lambda state: state.is_up and not state.reason))
        self.versions = self.versions or self._entry_versions()

    def down(self, kinds, status, reason):
        def matches(state):
            has_status = status is None or state.status == getattr(zgp, status)
            return not state.is_up and has_status and re.search(reason, state.reason, re.IGNORECASE)
        self._await_none("all are down with the reason", lambda: self._failing(kinds, matches))

    def current(self):
        """The server has every entry, and tables and observers see a new write."""
        value = self._publish()
        self._await_none("all are registered", lambda: set(self.names) - set(self._entry_versions()))
        self._await_none("all see " + value, lambda: self._failing("table observer", lambda state: state.value == value))

    def unbroken(self, milliseconds):
        """After this time, no lease has ended since the work was first up."""
        time.sleep(milliseconds / 1000)
        check(self._entry_versions() == self.versions, "entries have lapsed: %s, %s" % (self.versions, self._entry_versions()))
        lost = self._failing("entry lock job", lambda state: state.is_up)
        check(not lost, "these are lost: %s" % lost)

    def released(self):
        """Another client can have the locks and jobs."""
        for name in self.names:
            wait("the lock of %s is free" % name,
                 lambda: self._ask("LOCK", *name_of("lock", name), None, {"wait": 0}).status == zgp.OK, 30)
            wait("the job of %s is back" % name, lambda: self._ask("QUERY", *name_of("job", name), ["LLEN"]).value == 1, 30)

    def reported(self, kinds, least, most):
        """Counts the lines that the error callback or the client's log has written about each piece of work."""
        def outside():
            logs = {name: pathlib.Path(self.server.folder, name + ".log").read_text().splitlines() for name in self.names}
            counts = {(name, kind): sum(name_of(kind)[0] in line for line in lines)
                      for name, lines in logs.items() for kind in kinds.split()}
            return {work: count for work, count in counts.items() if not least <= count <= most}
        self._await_none("all have %d to %d reports" % (least, most), outside)


def scenario():
    cases = {case["id"]: case for case in json.loads(pathlib.Path(CLIENTS, "cases.json").read_text("utf-8"))["background"]}
    with tempfile.TemporaryDirectory() as folder:
        installed = dict(commands(folder))
        for name in sys.argv[1:] or cases:
            chosen = {client: command for client, command in installed.items() if client not in cases[name].get("except", ())}
            with contextlib.ExitStack() as stack:
                player = Player(stack, chosen)
                for step, *arguments in cases[name]["steps"]:
                    say("%s: %s %s" % (name, step, arguments))
                    getattr(player, step)(*arguments)


if __name__ == "__main__":
    main("the contract for background work", scenario, 600)
