#!/usr/bin/python3 -B
"""check_network_names: three members with persistence and authentication know each other by name. One name has only an
IPv6 address, and one has a first address where no member listens. The cluster survives a member's death while the name
server is silent, and finds the member again at a new address while the name server is slow. The tool keeps its timeout.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import time

import sandbox
from cluster import BUILD, PATIENCE, check, main, rounds, say, wait
from storage import Site

ZGRID = os.path.join(BUILD, "zgrid")
KEYS = ["key%d" % number for number in range(8)]
DETECTION = 16


class Grid:
    def __init__(self, site):
        self.site, self.nodes = site, list(site.nodes.values())
        self.keys, self.key = site.path("keys"), site.path("admin.key")
        self.nodes[1].host = "[::1]"
        self.names = sandbox.NameServer({"n1.test": ["127.0.9.9", self.nodes[0].host], "n2.test": ["::1"],
                                         "n3.test": [self.nodes[2].host]})
        subprocess.run([ZGRID, "keys", "new", self.keys, "--members", "n1.test,n2.test,n3.test", "--key", self.key],
                       check=True, stdout=subprocess.DEVNULL)

    def start(self, node):
        seeds = ",".join("tcp://%s.test:%d" % (other.name, other.port) for other in self.nodes)
        node.start("--seeds", seeds, "--expect", "3", "--data-dir", self.site.path(node.name), "--set", "node.keys=" + self.keys,
                   "--set", "node.advertise=%s.test" % node.name)

    def command(self, node, *words):
        return [ZGRID, "-s", "tcp://%s:%d" % (node.host, node.client_port), "--key", self.key, *words]

    def succeeds(self, node, *words):
        return subprocess.run(self.command(node, *words), capture_output=True, check=False).returncode == 0

    def accepts_writes(self, node):
        return all(self.succeeds(node, "put", key, "value") for key in KEYS)

    def suspicions(self):
        return sum(self.site.said(node.name).count("member suspect") for node in self.nodes[:2])

    def delivers(self, sender, receiver):
        command = self.command(receiver, "subscribe", "news", "--count", "1", "--wait", "%ds" % (5 * PATIENCE))
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as subscriber:
            while subscriber.poll() is None:
                self.succeeds(sender, "publish", "news", "hello")
            return "hello" in subscriber.stdout.read()

    def wait_for_service(self):
        for node in self.nodes:
            node.ready()
        for at, node in enumerate(self.nodes):
            #  A member whose name takes over 3 s to resolve may be quarantined, for twice the detection time.
            wait("%s is safe" % node.name, lambda node=node: self.succeeds(node, "safe"), 2 * DETECTION + 30)
            wait("%s accepts writes" % node.name, lambda node=node: self.accepts_writes(node), 10)
            wait("%s publishes" % node.name, lambda at=at: self.delivers(self.nodes[at], self.nodes[at - 1]), 10)


def check_tool_timeout(grid):
    began = time.monotonic()
    done = subprocess.run([ZGRID, "-s", "tcp://n1.test:%d" % grid.nodes[0].client_port, "--timeout", "500ms", "get", "key0"],
                          capture_output=True, text=True, check=False)
    check(done.returncode and "name server" in done.stderr, "the tool does not blame the name server: " + done.stderr)
    check(time.monotonic() < began + 4 * PATIENCE, "the tool has waited for the name server")  # Which takes 10 s


def scenario():
    #  Failure detection is so slow that only a refused connection can get a member suspected in time.
    #  Primaries then still wait a quarter of that for a suspected backup.
    with Site(sets={"storage.actors": 1, "cluster.detection": "%ds" % DETECTION}, profile="lan") as site:
        grid = Grid(site)
        for node in grid.nodes:
            grid.start(node)
        grid.wait_for_service()
        victim = grid.nodes[2]
        for number in range(rounds(1)):
            grid.names.delay = None
            before = grid.suspicions()
            victim.kill()
            wait("n3 is suspected", lambda before=before: grid.suspicions() > before, 8)
            for node in grid.nodes[:2]:
                wait("%s accepts writes" % node.name, lambda node=node: grid.accepts_writes(node), 40)
            say("the survivors work without a name server")
            check_tool_timeout(grid)
            victim.host = "127.0.4.%d" % (number % 250 + 1)
            grid.names.records["n3.test"], grid.names.delay = [victim.host], 1.2
            grid.start(victim)
            victim.ready()
            grid.names.delay = 0
            grid.wait_for_service()
            say("n3 is back at %s" % victim.host)


sandbox.enter()
main("members with host names", scenario)
