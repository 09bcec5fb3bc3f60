#!/usr/bin/python3 -B
"""check_strangers: at every port of a member with keys: 200 strangers who send 60 MB each, and 1,000 who say nothing. Others
are served meanwhile, and memory stays within 100 MB. No secret is shown anywhere.

SPDX-License-Identifier: MPL-2.0
"""
import os
import resource
import socket
import subprocess
import tempfile
import threading
import time

from cluster import BUILD, PATIENCE, SANITIZED, Cluster, check, main, say
from check_cluster_keys import context_of, listening, tool
import zgp

MB = 1 << 20
GREETING = b"\xff" + bytes(7) + b"\x01\x7f\x03\x00CURVE".ljust(56, b"\0")


def memory(node):
    with open("/proc/%d/status" % node.process.pid, encoding="ascii") as lines:
        return next(int(line.split()[1]) for line in lines if line.startswith("VmRSS")) * 1024


def connect(node, port, count):
    links = [socket.create_connection((node.host, port), 20) for _ in range(count)]
    for link in links:
        link.setblocking(False)
    return links


def flood(node, port, seconds=6):
    """The most memory that the member takes meanwhile."""
    links, most = connect(node, port, 200), 0
    left = {link: 60 * MB for link in links}
    for at, link in enumerate(links):
        frame = 60 if at % 2 else 3  # Some ports take no larger ones from anybody
        link.send(GREETING + b"\x06" + (frame * MB).to_bytes(8, "big"))
    chunk, end = bytes(1 << 18), time.monotonic() + seconds
    while left and time.monotonic() < end:
        busy = False
        for link in list(left):
            try:
                left[link] -= link.send(chunk)
                busy = True
            except BlockingIOError:
                continue
            except OSError:
                left[link] = 0
            if left[link] <= 0:
                del left[link]
        most = max(most, memory(node))
        if not busy:
            time.sleep(0.01)
    for link in links:
        link.close()
    return most


class Others(threading.Thread):
    """A user who goes on asking; the longest that one answer took."""

    def __init__(self, context, endpoint):
        super().__init__()
        self.context, self.endpoint, self.over, self.longest, self.count = context, endpoint, False, 0, 0
        self.start()

    def run(self):
        with zgp.Peer(self.context, self.endpoint, 20) as peer:
            while not self.over:
                begin = time.monotonic()
                if peer.ask("GET", "default", "k").status != zgp.NOTFOUND:
                    self.longest = 99
                self.longest = max(self.longest, time.monotonic() - begin)
                self.count += 1

    def finish(self):
        self.over = True
        self.join()
        check(self.count and self.longest < 1 * PATIENCE, "a user waits for strangers: %g s" % self.longest)


def check_strangers(node, context):
    ports, before = listening(node), memory(node)
    check(len(ports) > 5, "ports: %s" % ports)
    for port in ports:
        others = Others(context, node.endpoint)
        most = flood(node, port)
        others.finish()
        more = (most - before) / MB
        say("port %d: %.1f MB more, the longest answer to others took %.0f ms" % (port, more, others.longest * 1e3))
        check(SANITIZED or more < 100, "port %d takes %.1f MB of strangers" % (port, more))
    for port in node.client_port, node.port:
        silent = connect(node, port, 1000)
        others = Others(context, node.endpoint)
        time.sleep(0.5)
        others.finish()
        check(SANITIZED or memory(node) - before < 100 * MB, "silent strangers take memory at port %d" % port)
        for link in silent:
            link.close()


def check_secrets(node, keys, admin):
    """Neither in the log, nor in the settings as printed, nor where others see the process."""
    secrets = []
    for path in os.path.join(keys, "cluster.key"), admin:
        with open(path, encoding="ascii") as file:
            fields = [line.split() for line in file if line.strip()]
        secrets += [value for name, value in fields if name in (("secret",) if path == admin else ("server", "member"))]
    check(len(secrets) >= 3, "secrets")
    with socket.create_connection((node.host, node.client_port), 20) as link:
        lines = ("AUTH admin SECRET", "AUTH nobody SECRET", "AUTH SECRET", "HELLO 2 AUTH admin SECRET", "HELLO 2 AUTH SECRET",
                 "KEYS *", "SLOWLOG GET 100", "CLIENT LIST", "CONFIG GET *", "ACL LIST", "ACL GETUSER admin", "QUIT", "")
        link.sendall("\r\n".join(lines).replace("SECRET", secrets[-1]).encode())
        said = b""
        while True:
            some = link.recv(65536)
            if not some:
                break
            said += some
    check(said.startswith(b"+OK"), said[:100])
    texts = {"answers of Redis": said.decode(errors="replace")}
    for name in node.log, "/proc/%d/cmdline" % node.process.pid, "/proc/%d/environ" % node.process.pid:
        with open(name, encoding="utf-8", errors="replace") as file:
            texts[name] = file.read()
    texts["the slow records"] = tool("-s", node.endpoint, "--key", admin, "slow")
    check("KEYS" in texts["the slow records"], "nothing is slow: %s" % texts["the slow records"])
    texts["--print-config"] = subprocess.run([BUILD + "/zgridd", "--set", "node.keys=" + keys, "--print-config"],
                                             stdout=subprocess.PIPE, text=True, timeout=60, check=True).stdout
    with open("/proc/%d/limits" % node.process.pid, encoding="ascii") as lines:
        check(any(line.split()[:6] == ["Max", "core", "file", "size", "0", "0"] for line in lines), "it may leave a core dump")
    for where, text in texts.items():
        for secret in secrets:
            check(secret not in text, "a secret is in %s" % where)


def scenario():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory() as folder:
        keys, admin = os.path.join(folder, "keys"), os.path.join(folder, "admin.key")
        tool("keys", "new", keys, "--members", "127.0.0.1", "--key", admin)
        with Cluster(copies=1, sets={"node.keys": keys, "stats.slow": 1}, context=context_of(admin)) as cluster:
            cluster.add("n1")
            node = cluster.start("n1", "--set", "cluster.bootstrap=yes")
            node.ready()
            check_strangers(node, cluster.context)
            check_secrets(node, keys, admin)


if __name__ == "__main__":
    main("check_strangers", scenario, 240)
