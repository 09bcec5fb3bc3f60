#!/usr/bin/python3 -B
"""check_starting: a member that replays its data directory, or waits for a quorum or a cluster, answers on every
interface and says what it is waiting for. Partitions on a late member's disk are not reported as lost.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import fcntl
import glob
import http.client
import json
import os
import signal
import socket
import subprocess

from cluster import BUILD, PATIENCE, Cluster, check, free_ports, main, wait, zgp
from storage import Disk, Site


def address(node):
    return "tcp://%s:%d" % (node.host, node.client_port)


def http_flags(node):
    """The pages are then served at the client port too."""
    return ["--set", "http.endpoint=tcp://%s:%d" % (node.host, free_ports(node.host, 1)[0])]


def tool(node, *words):
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", address(node), "--timeout", "%ds" % PATIENCE, *words],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    return done.returncode, done.stdout


def page(node, path):
    with contextlib.closing(http.client.HTTPConnection(node.host, node.client_port, timeout=30)) as connection:
        connection.request("GET", path, headers={"Host": "localhost"})
        answer = connection.getresponse()
        return answer.status, answer.read().decode()


class Redis:
    def __init__(self, node):
        self.link = socket.create_connection((node.host, node.client_port), 30)
        self.file = self.link.makefile("rb")

    def __call__(self, line):
        self.link.sendall(line.encode() + b"\r\n")
        reply = self.file.readline().decode().rstrip()
        return self.file.read(int(reply[1:]) + 2).decode()[:-2] if reply[0] == "$" and reply != "$-1" else reply

    def close(self):
        self.file.close()
        self.link.close()


def ask(node, *request):
    with zgp.Peer(node.cluster.context, address(node), 30) as peer:
        return peer.ask(*request)


def says_everywhere(node, finding, reason):
    """Checks each interface, and returns a Redis connection that is still open."""
    wait("CLUSTER gives the reason", lambda: reason in ask(node, "CLUSTER").value["findings"][0]["text"], 30)
    state = ask(node, "CLUSTER").value
    check(state["findings"][0]["name"] == finding and not state["ready"] and not state["safe"], "CLUSTER: %s" % state)
    for request in ("HELLO",), ("STATS",), ("GET", "m", b"k"):
        reply = ask(node, *request)
        check(reply.status == zgp.TRYAGAIN and reason in reply.meta["error"], "%s: %s" % (request, reply))
    for path, status in ("/healthz", 200), ("/readyz", 503), ("/safez", 503):
        answer = page(node, path)
        check(answer[0] == status and reason in answer[1], "%s: %s" % (path, answer))
    status, text = page(node, "/metrics")
    check(status == 200 and "\nzgrid_ready 0\n" in text and 'zgrid_findings{name="%s"} 1' % finding in text, text)
    check("\nzgrid_entries " not in text, "the number of entries is not known yet")
    code, text = tool(node, "check", "--json")
    check(code == 1 and reason in json.loads(text)["findings"][0], "zgrid check: %d %s" % (code, text))
    code, text = tool(node, "get", "k")
    check(code == 3 and reason in text, "zgrid get: %d %s" % (code, text))
    redis = Redis(node)
    for line in "PING", "GET k", "SET k v", "WATCH k", "PUBLISH c m", "SLOWLOG GET", "CLUSTER SLOTS":
        reply = redis(line)
        check(reply.startswith("-LOADING ") and reason in reply, "%s: %s" % (line, reply))
    check("loading:1\r\nloading_reason:this member is" in redis("INFO"), "INFO does not say that it is loading")
    check(redis("CLIENT SETNAME early") == "+OK", "a client cannot set up its connection")
    return redis


def serves(redis):
    """The connection that was opened early works now."""
    wait("SET succeeds", lambda: redis("SET k v") == "+OK", 30)
    check(redis("GET k") == "v" and "loading:0" in redis("INFO persistence"), "it still seems to be loading")
    redis.close()


def replays():
    """A lease on a file blocks every open() of it, so the replay stops at the first snapshot."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    with Disk(sync="second", sets={"storage.log_bytes": "1MiB"}) as disk:
        disk.begin()
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            for number in range(600):
                check(peer.ask("PUT", "m", b"%d" % (number % 100), bytes(10000)).status == zgp.OK, "PUT")
        snapshots = os.path.join(disk.data, "part-*")
        wait("there are snapshots", lambda: len(glob.glob(snapshots)) > 2, 30)
        disk.node.leave()
        with contextlib.ExitStack() as leases:
            for name in glob.glob(snapshots):
                fcntl.fcntl(leases.enter_context(open(name, "rb")), fcntl.F_SETLEASE, fcntl.F_WRLCK)
            disk.node.start("--set", "node.peer=", "--data-dir", disk.data, *http_flags(disk.node))
            redis = says_everywhere(disk.node, "replaying", "replaying its data directory")
        disk.node.ready()
        serves(redis)
        check(ask(disk.node, "GET", "m", b"99").value == bytes(10000), "an entry is missing after the replay")


def waits_for_a_cluster():
    with Cluster() as cluster:
        cluster.add("n1", "n2", "n3")
        node = cluster.start("n1", "--expect", "3", *http_flags(cluster.nodes["n1"]))
        says_everywhere(node, "waiting for cluster", "waiting for a cluster").close()


def waits_for_a_quorum():
    """With one replica of each partition, those of the last member are unavailable until it returns."""
    with Site(copies=1, profile="lan") as site:
        site.begin_all()
        site.wait_safe(3)
        site.end(*site.names)
        node = site.begin("n1", *http_flags(site.nodes["n1"]))
        redis = says_everywhere(node, "waiting for quorum", "waiting for a quorum: 1 of 3 voters are back; missing: n")
        site.begin("n2").ready()
        node.ready()
        wait("the log names the partitions that wait",
             lambda: "are waiting for members that have them on disk" in site.said("n1") + site.said("n2"), 30)
        code, text = tool(node, "check")
        check(code == 1 and "unavailable until a member that has them on disk returns" in text, text)
        site.begin("n3").ready()
        serves(redis)
        for said in text, site.said("n1"), site.said("n2"):
            check("lost" not in said and "none on disk" not in said, "nothing was lost, but: " + said)


def keeps_details_from_anonymous_clients():
    """With authentication, only users learn the names and addresses of the missing voters."""
    with Site(profile="lan") as site:
        keys, admin = site.path("keys"), site.path("admin.key")
        subprocess.run([os.path.join(BUILD, "zgrid"), "keys", "new", keys, "--members", "127.0.0.1", "--key", admin],
                       capture_output=True, timeout=60, check=True)
        site.flags += ["--set", "node.keys=" + keys]
        site.begin_all()
        site.end(*site.names)
        node = site.begin("n1", *http_flags(site.nodes["n1"]))
        wait("a user learns what is missing", lambda: "missing: n" in tool(node, "check", "--key", admin)[1], 30)
        for path, status in ("/healthz", 200), ("/readyz", 503):
            answer = page(node, path)
            check(answer[0] == status and answer[1].endswith("is waiting for a quorum\n"), "%s: %s" % (path, answer))
        with contextlib.closing(Redis(node)) as redis:
            check(redis("GET k").startswith("-NOAUTH"), "an anonymous Redis client is not asked to authenticate")


def scenario():
    replays()
    waits_for_a_cluster()
    waits_for_a_quorum()
    keeps_details_from_anonymous_clients()


main("starting", scenario)
