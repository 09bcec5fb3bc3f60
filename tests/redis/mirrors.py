"""mirrors: two nodes, and `zgrid mirror` between them.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import signal
import subprocess
import sys
import urllib.request

import servers
from imports import Tool, dump, send_all
from servers import check
from wire import Wire

sys.path.insert(0, os.path.join(servers.cluster.SOURCE, "clients", "python"))
import zgrid  # noqa: E402


class Side:
    """A node with a data directory and its own credentials."""

    def __init__(self, directory, name, permissions, *flags):
        self.keys, self.admin, self.key = (os.path.join(directory, name + end) for end in ("-keys", "-admin.key", ".key"))
        self.endpoint = "127.0.0.1:%d" % servers.cluster.free_ports("127.0.0.1", 1)[0]
        for words in ("new", self.keys, "--key", self.admin), \
                ("user", "mirror", *permissions, "--dir", self.keys, "--key", self.key):
            Tool("keys", *words, "--members", "127.0.0.1", XDG_CONFIG_HOME=directory).ends(0)
        with open(self.admin, encoding="ascii") as file:
            self.login = dict(line.split() for line in file)
        self.flags = ["--client", "tcp://" + self.endpoint, "--set", "node.keys=" + self.keys, "--set", "storage.actors=1",
                      "--set", "cluster.partitions=8", "--set", "log.level=error", *flags]
        self.url = "zgrids://%s/?key=%s&ca=%s/tls.crt" % (self.endpoint, self.admin, self.keys)
        self.data, self.process = os.path.join(directory, name + "-data"), None

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.kill()

    def start(self):
        self.process = subprocess.Popen([os.path.join(servers.BUILD, "zgridd"), "--data-dir", self.data, *self.flags],
                                        stdout=subprocess.PIPE)
        check(self.process.stdout.readline().startswith(b"ready"), "the node does not start")

    def kill(self):
        self.process.kill()
        self.process.communicate()

    def restart_empty(self):
        self.kill()
        self.data += "-new"
        self.start()

    def connect(self):
        host, port = self.endpoint.split(":")
        wire = Wire((host, int(port)), 60)
        send_all(wire, [("AUTH", self.login["user"], self.login["secret"])])
        return wire

    def send(self, commands):
        with self.connect() as wire:
            return send_all(wire, commands)

    def tool(self, *words):
        return Tool("-s", self.endpoint, "--key", self.admin, *words).ends(0)

    def lose(self, name, key):
        """Removes a key from a mirrored map, as eviction would."""
        with zgrid.connect(self.url) as grid:
            grid.request("DEL", name, key.encode(), mirror=True)

    def entries(self, name="default"):
        return dump(name, "-s", self.endpoint, "--key", self.admin)


class Mirror(Tool):
    def __init__(self, source, target, *words):
        self.source, self.target = source, target
        self.address = "127.0.0.1:%d" % servers.cluster.free_ports("127.0.0.1", 1)[0]
        super().__init__("-s", source.endpoint, "--key", source.key, "--timeout", "20s", "mirror",
                         "zgrid://%s/?key=%s" % (target.endpoint, target.key), "--metrics", self.address, *words)

    def metric(self, name):
        """The value for the map `default`, or None if the mirror does not serve it yet."""
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open("http://%s/metrics" % self.address) as page:
                return float(re.search(r'^zgrid_mirror_%s\{map="default"\} (.*)$' % name, page.read().decode(), re.M)[1])
        except OSError:
            return None

    @contextlib.contextmanager
    def paused(self):
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)

    def converges(self, what, name="default"):
        self.until(what, lambda: self.target.entries(name) == self.source.entries(name))
        self.until("the lag is gone", lambda: self.metric("lag_seconds") == 0)
