"""deployment: a cluster with persistence and authentication whose members switch between releases, and the data that
it must keep.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import functools
import importlib
import os
import sys
import tempfile
from collections.abc import Iterator

from releases import Wire, current_level, file_states, format_version, run
from samples import Source, Store
from check_cluster_keys import context_of
from cluster import Cluster, check, say, zgp
from storage import STORAGE_VERSION

NAMES = ("n1", "n2", "n3")
ENTRIES = 600


class Deployment(Cluster):
    """Members with authentication, each with a data directory that outlives its process. `old` is the directory of
    the previous release."""

    def __init__(self, old, scratch, names, sets=()):
        self.old = old
        self.scratch = tempfile.mkdtemp(dir=scratch)
        self.keys, self.key = os.path.join(self.scratch, "keys"), os.path.join(self.scratch, "admin.key")
        run(self.old, "zgrid", "keys", "new", self.keys, "--members", "127.0.3.1,127.0.3.2,127.0.3.3", "--key", self.key)
        with open(self.key, encoding="ascii") as file:
            fields = dict(line.split() for line in file)
        self.user, self.secret = fields["user"], fields["secret"]
        super().__init__(copies=min(2, len(names)), partitions=16, sets={"node.keys": self.keys, **dict(sets)},
                         context=context_of(self.key), profile="lan")
        self.size = len(names)
        self.add(*names)

    def relaunch(self, program, name, *, crash):
        """Stops or kills a member, and starts it with the programs of a release."""
        if crash:
            self.nodes[name].kill()
        else:
            check(self.nodes[name].leave() == 0, "%s does not stop cleanly" % name)
        self.launch(program, name)
        say("%s runs the %s release" % (name, "old" if program == self.old else "new"))

    def launch(self, program, *names, flags=()):
        """Starts members with the programs of a release. A single node runs standalone."""
        for name in names:
            node, path = self.nodes[name], os.path.join(self.scratch, name)
            node.program = program
            if self.size == 1:
                node.start("--set", "node.peer=", "--data-dir", path)
            else:
                self.start(name, "--set", "cluster.expect=%d" % self.size, "--data-dir", path, *flags)
        for name in names:
            self.nodes[name].ready()
        if self.size > 1:
            self.wait_safe(self.size)

    def crash_all(self):
        for node in self.living:
            node.kill()

    def tool(self, program, *words, **more):
        return run(program, "zgrid", "-s", self.endpoints, "--key", self.key, *words, **more)

    def peer(self):
        return zgp.Peer(self.context, self.living[0].endpoint, 20)

    def redis(self, node):
        wire = Wire((node.host, node.client_port), 30)
        wire.value("AUTH", self.user, self.secret)
        return wire

    @contextlib.contextmanager
    def store(self, program: str, source: Source = Source.DIRECTORY) -> Iterator[Store]:
        """The store runs the tool in `program`."""
        with self.peer() as peer, self.redis(self.living[0]) as wire:
            yield Store(peer, wire, functools.partial(self.tool, program), source, is_recent=True)

    def old_client(self):
        """Connects over TLS with the Python client of the old release."""
        sys.path.insert(0, os.path.join(self.old, "clients", "python"))
        return importlib.import_module("zgrid").connect("zgrids://%s:%s@%s/?ca=%s/tls.crt" % (
            self.user, self.secret, self.endpoints.replace("tcp://", ""), self.keys), timeout=30)

    def formats(self):
        """The storage versions of the data directories."""
        return {format_version(self.scratch, node.name, "folder") for node in self.living}

    def check_old_release_cannot_join(self):
        self.add("late")
        late = self.nodes["late"]
        late.program = self.old
        self.start("late")
        check(not late.ready(20, wanted=False), "an old node has joined a cluster of a later format level")
        with open(late.log, encoding="utf-8") as log:
            check("format level %d" % current_level() in log.read(), "the old node does not say why it was rejected")

    def check_old_release_refuses(self, name):
        """It must say why, and leave the directory as it is."""
        node, path = self.nodes[name], os.path.join(self.scratch, name)
        node.kill()
        before, node.program = file_states(path), self.old
        node.start("--data-dir", path, *(("--set", "node.peer=") if self.size == 1 else ()))
        check(not node.ready(20, wanted=False) and node.leave() != 0, "the old release has opened a newer directory")
        with open(node.log, encoding="utf-8") as log:
            check("written by a later release (format %d" % STORAGE_VERSION in log.read(),
                  "the old release does not say why it stops")
        check(file_states(path) == before, "the old release has changed the directory")


def fill(deployment):
    """Stores every kind of state, and returns what `contents` must report from then on."""
    deployment.tool(deployment.old, "map", "create", "loose", "--mode", "ap")
    with deployment.peer() as peer:
        requests = [("PUT", "plain", b"k%d" % number, bytes([number % 256]) * (200000 if number == 1 else number))
                    for number in range(ENTRIES)]
        requests += [("PUT", "loose", b"k%d" % number, b"%d" % number) for number in range(20)]
        requests += [("PUT", "plain", b"timed", b"v", {"ex": 3600}), ("PUT", "plain", b"k2", b"overwritten"),
                     ("DEL", "plain", b"k3"), ("INCR", "plain", b"counter"), ("TRYLOCK", "plain", b"lock", None, {"ex": 3600})]
        replies = peer.batch(requests)
        check(all(reply.status == zgp.OK for reply in replies), "the data cannot be stored")
    expected = contents(deployment)
    check(expected["size"] == ENTRIES + 1 and expected["timed"] and expected["locked"], "the data is incomplete")
    return expected


def contents(deployment):
    with deployment.peer() as peer:
        keys = [b"k%d" % number for number in range(ENTRIES)] + [b"timed", b"counter"]
        return {"plain": [(reply.status, reply.value, reply.version if reply.status == zgp.OK else None)
                          for reply in peer.batch([("GET", "plain", key) for key in keys])],
                "loose": [reply.value for reply in peer.batch([("GET", "loose", key) for key in keys[:20]])],
                "mode": peer.ask("INCR", "loose", b"counter").status,
                "size": peer.ask("SIZE", "plain").value,
                "timed": 3000000 < peer.ask("TTL", "plain", b"timed").value <= 3600000,
                "locked": peer.ask("TRYLOCK", "plain", b"lock").status == zgp.LOCKED}


def compare(deployment, expected, when):
    found = contents(deployment)
    for name, wanted in expected.items():
        pairs = zip(found[name], wanted) if isinstance(wanted, list) else [(found[name], wanted)]
        differences = ["%.80r instead of %.80r" % pair for pair in pairs if pair[0] != pair[1]]
        check(found[name] == wanted, "%s, '%s' has %d differences: %s" % (when, name, len(differences), differences[:3]))
    say("%s, the data is unchanged" % when)
