"""rolling: restarts members one at a time, as a supervisor with a readiness probe does, while Redis clients work.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import threading
import time
import urllib.request

import servers
from secured import SecuredSite
from servers import check, log_in, say, wait
from wire import Closed, Error


class RollingSite(SecuredSite):
    def __init__(self, sets=(), **options):
        super().__init__(sets, **options)
        self.http = {name: "%s:%d" % (node.host, servers.cluster.free_ports(node.host, 1)[0])
                     for name, node in self.nodes.items()}

    def begin(self, name, *flags):
        return super().begin(name, "--set", "http.endpoint=tcp://" + self.http[name], *flags)

    def probe(self, name, path="caughtupz"):
        try:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open("http://%s/%s" % (self.http[name], path), timeout=10):
                return True
        except OSError:
            return False

    def restart(self, name):
        began = time.monotonic()
        check(self.nodes[name].leave(120) == 0, name + " fails to stop")
        check("other members have taken over" in self.said(name), name + " has not handed over its work")
        stopped = time.monotonic()
        self.begin(name).ready(600)
        wait(name + " to catch up", lambda: self.probe(name), 600)
        say("%s stopped in %.1f s, and caught up in %.1f s" % (name, stopped - began, time.monotonic() - stopped))


class RedisClient(threading.Thread):
    """Sends writes and a transaction across partitions to one member, and reconnects when that is back."""

    def __init__(self, site, name, pause=0.0):
        super().__init__(daemon=True)
        self.site, self.node, self.pause = site, site.nodes[name], pause
        self.finishing, self.outcomes = threading.Event(), collections.Counter()
        self.start()

    def work(self, client):
        while not self.finishing.wait(self.pause):
            key = "redis:%d" % (self.outcomes["ok"] % 1000)
            for command in ("INCR", key), ("MSET", key + ":a", 1, key + ":b", 2):
                reply = client.value(*command)
                self.outcomes[reply[:60] if isinstance(reply, Error) else "ok"] += 1

    def run(self):
        while not self.finishing.wait(0.05):
            if not self.node.endpoint:
                continue
            try:
                client = log_in(self.site, self.node)
            except (OSError, Closed):
                continue
            with client:
                try:
                    self.work(client)
                except (OSError, Closed):
                    self.outcomes["disconnected"] += 1

    def finish(self):
        self.finishing.set()
        self.join()
        return self.outcomes
