#!/usr/bin/python3 -B
"""check_reload: SIGHUP and `zgrid reload` apply changed memory limits and log levels, report other changes, and
reopen the log file.

SPDX-License-Identifier: MPL-2.0
"""
import http.client
import json
import os
import signal
import socket
import subprocess
import tempfile

import zmq

from cluster import BUILD, check, main, wait, zgp


class Server:
    """A standalone server with two storage actors. A flag overrides memory.entries."""

    def __init__(self, directory, text):
        self.file, self.log_file = os.path.join(directory, "zgrid.conf"), os.path.join(directory, "log")
        self.write(text)
        with open(self.log_file, "w", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                [os.path.join(BUILD, "zgridd"), "-c", self.file, "--client", "tcp://127.0.0.1:0", "--set",
                 "storage.actors=2", "--set", "http.endpoint=tcp://127.0.0.1:0", "--set", "memory.entries=1000000"],
                stdout=subprocess.PIPE, stderr=log, text=True)
        self.words = dict(word.split("=") for word in self.process.stdout.readline().split()[1:])

    def write(self, text):
        with open(self.file, "w", encoding="utf-8") as file:
            file.write(text)

    def log(self):
        with open(self.log_file, encoding="utf-8") as log:
            return log.read()

    def tool(self, *words, text=None):
        return subprocess.run([os.path.join(BUILD, "zgrid"), "-s", self.words["client"], *words], input=text, text=True,
                              capture_output=True, check=False)

    def reload(self, text):
        """Returns the outcome of each changed setting."""
        self.write(text)
        done = self.tool("--json", "reload")
        check(done.returncode == 0, done.stderr)
        return json.loads(done.stdout)["settings"][self.words["name"]]

    def fits(self, prefix, megabytes):
        lines = "".join("%s%d\t%s\n" % (prefix, at, "v" * 10000) for at in range(100 * megabytes))
        return self.tool("load", "-", "--allow-eviction", text=lines).returncode == 0

    def metric(self, name):
        connection = http.client.HTTPConnection(self.words["http"].partition("//")[2])
        connection.request("GET", "/metrics")
        lines = connection.getresponse().read().decode().splitlines()
        connection.close()
        return next((int(line.split()[1]) for line in lines if line.startswith(name + " ")), None)

    def maxmemory(self):
        with socket.create_connection(("127.0.0.1", int(self.words["client"].rpartition(":")[2]))) as link:
            link.sendall(b"CONFIG GET maxmemory\r\nQUIT\r\n")
            return int(link.makefile().read().split()[4])


def answers_large_requests(server):
    with zmq.Context() as context, zgp.Peer(context, server.words["client"], 30) as peer:
        reply = peer.ask("PUT", "default", b"large", bytes(2_000_000))
        check(reply.status == zgp.NOMEM, "a large write above memory.process gets %r" % (reply,))
        replies = peer.batch([("DEL", "default", b"%0200d" % number) for number in range(4000)])
        check({reply.status for reply in replies} <= {zgp.OK, zgp.NOTFOUND}, "a large deletion is refused")


def limits(server):
    check(not server.fits("a", 3), "the first limit holds")
    check(server.reload("memory\n    limit = 8MiB\n") == {"memory.limit": "applied"}, "the outcome")
    check(server.fits("a", 3) and not server.fits("b", 8), "the higher limit holds")
    check(server.metric("zgrid_memory_limit_bytes") == server.maxmemory() == 8 << 20, "the new limit is reported")
    server.reload("")
    check(server.fits("b", 8) and server.metric("zgrid_memory_limit_bytes") is None, "a removed limit is gone")
    entries = server.metric("zgrid_entries")
    server.reload("memory\n    limit = 2MiB\n")
    check(not server.fits("c", 1) and server.metric("zgrid_entries") == entries, "a lower limit only rejects writes")
    server.reload("memory\n    limit = 2MiB\n    policy = s3fifo\n")
    wait("entries are evicted", lambda: server.metric("zgrid_used_bytes") <= 2 << 20, 30)
    check(server.metric("zgrid_entries") > 100 and server.fits("c", 3), "the new policy makes room")
    server.reload("memory\n    process = 8MiB\n")
    wait("memory.process is enforced", lambda: "memory.process exceeded" in server.log(), 30)
    answers_large_requests(server)
    server.write("memory\n    limit = 512\n")
    done = server.tool("reload")
    check(done.returncode == 1 and "memory.limit is only 512 bytes" in done.stderr and server.maxmemory() != 512,
          "a limit without a unit is not applied: " + done.stderr)
    server.reload("")
    check(server.fits("d", 3), "memory.process is gone")


def other_changes(server):
    text = "node\n    name = renamed\ngateway\n    map = other\nmemory\n    entries = 5\ncluster\n    copies = 4\n"
    for _ in range(2):
        outcomes = server.reload(text)
        check(outcomes == {"node.name": "restart", "gateway.map": "restart", "memory.entries": "overridden",
                           "cluster.copies": "bootstrap"}, outcomes)
    check("node.name: needs a restart" in server.tool("reload").stdout, "the tool explains the outcome")
    check(server.fits("e", 1), "these changes have no effect")


def broken_files(server):
    for text, reason in ("lg\n", "zgrid.conf:3"), ("cluster\n    voters = 2\n", "cluster.voters"), (None, "No such"):
        if text:
            server.write("memory\n    limit = 1MiB\n" + text)
        else:
            os.remove(server.file)
        done = server.tool("reload")
        check(done.returncode == 1 and reason in done.stderr, done.stderr)
        check(server.maxmemory() == 0, "a broken file changes nothing")


def hang_up(server):
    server.write("log\n    level = warning\nlimits\n    maps = 7\n")
    before = len(server.log())
    server.process.send_signal(signal.SIGHUP)
    wait("the warning", lambda: "limits.maps" in server.log()[before:], 30)
    since = server.log()[before:]
    check("needs a restart" in since and "reread" not in since, "only warnings are logged: " + since)


def rotate_log(server):
    os.rename(server.log_file, server.log_file + ".1")
    check(server.tool("reload").returncode == 0 and "reread" in server.log(), "the new file has the result of the reload")
    os.rename(server.log_file, server.log_file + ".2")
    os.mkdir(server.log_file)
    server.write("log\n    file = %s\nmemory\n    limit = 8MiB\n" % server.log_file)
    done = server.tool("reload")
    check(done.returncode == 1 and "keeps writing to its old log file" in done.stderr, done.stderr)
    os.rmdir(server.log_file)
    os.rename(server.log_file + ".2", server.log_file)
    check(server.maxmemory() == 8 << 20 and "memory.limit" in server.log(), "the settings apply, and the old file has them")


def play():
    for text, parts in (("memory\n    limit = 2MiB\n", (limits, other_changes, broken_files, hang_up)),
                        ("log\n    file = {}/log\n", (rotate_log,))):
        with tempfile.TemporaryDirectory(prefix="zgrid-reload-") as directory:
            server = Server(directory, text.format(directory))
            try:
                for part in parts:
                    part(server)
            finally:
                server.process.terminate()
                status = server.process.wait()
            check(status == 0, server.log())


if __name__ == "__main__":
    main("reload", play)
