#!/usr/bin/python3 -B
"""check_cluster_keys: a cluster with node.keys: members and users with a key are served, by their rights, and nobody else is.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time

import zmq
from zmq.utils import z85

from cluster import BUILD, PATIENCE, Cluster, check, say, wait
import zgp

DENIED = 5  # Exit code of the tool


def tool(*words, code=0):
    """Runs zgrid; what it printed."""
    done = subprocess.run([os.path.join(BUILD, "zgrid"), *words], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          stdin=subprocess.DEVNULL, text=True, timeout=60, check=False)
    check(done.returncode == code, "zgrid %s: %d, %s" % (" ".join(words), done.returncode, done.stdout))
    return done.stdout


def context_of(file, secret=None):
    """A context whose sockets show the key of a file, or another one to the same server."""
    with open(file, encoding="ascii") as lines:
        fields = dict(line.split(None, 1) for line in lines if line.strip() and not line.startswith("#"))
    secret = secret or z85.encode(bytes.fromhex(fields["secret"].strip()))
    context = zmq.Context()
    context.setsockopt(zmq.CURVE_SERVERKEY, z85.encode(bytes.fromhex(fields["server"].strip())))
    context.setsockopt(zmq.CURVE_PUBLICKEY, zmq.curve_public(secret))
    context.setsockopt(zmq.CURVE_SECRETKEY, secret)
    return context


def is_served(context, endpoint, seconds):
    with zgp.Peer(context, endpoint, seconds) as peer:
        try:
            return peer.ask("HELLO").status == zgp.OK
        except zgp.Failure:
            return False


def listening(node):
    """All its TCP ports on the address that others know it by."""
    wanted = "%08X" % int.from_bytes(socket.inet_aton(node.host), "little")
    own, folder = set(), "/proc/%d/fd/" % node.process.pid
    for name in os.listdir(folder):
        with contextlib.suppress(OSError):
            own.add(os.readlink(folder + name))
    with open("/proc/%d/net/tcp" % node.process.pid, encoding="ascii") as lines:
        rows = [line.split() for line in list(lines)[1:]]
    return [int(row[1].split(":")[1], 16) for row in rows
            if row[3] == "0A" and row[1].split(":")[0] == wanted and "socket:[%s]" % row[9] in own]


def is_admitted(context, node, port):
    """True if a port admits the key of a context."""
    socket_of = context.socket(zmq.DEALER)
    monitor = socket_of.get_monitor_socket()
    socket_of.connect("tcp://%s:%d" % (node.host, port))
    event = 0
    while event not in (zmq.EVENT_HANDSHAKE_SUCCEEDED, zmq.EVENT_HANDSHAKE_FAILED_AUTH, zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL,
                        zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL, zmq.EVENT_DISCONNECTED):
        check(monitor.poll(20000), "port %d does not answer" % port)
        event = struct.unpack("=hi", monitor.recv_multipart()[0])[0]
    socket_of.disable_monitor()
    monitor.close()
    socket_of.close(linger=0)
    return event == zmq.EVENT_HANDSHAKE_SUCCEEDED


def check_ports(cluster, reader):
    """A user's key opens the ports that clients are told, and those between members not; a foreign key opens none."""
    user, stranger = context_of(reader), context_of(reader, zmq.curve_keypair()[1])
    told = {int(port) for port in re.findall(r":(\d+)", repr(cluster.living[0].ask(op="ROUTES").value))}
    for node in cluster.living:
        ports = listening(node)
        admitted = {port for port in ports if is_admitted(user, node, port)}
        check(node.client_port in admitted and admitted <= told, "a user's key opens %s" % (admitted - told))
        check(node.port in ports and len(admitted) <= len(ports) - 4, "ports between members: %s" % ports)
        check(not any(is_admitted(stranger, node, port) for port in ports), "a foreign key opens a port")
    user.destroy(linger=0)
    stranger.destroy(linger=0)


def log_of(node):
    with open(node.log, encoding="utf-8") as file:
        return file.read()


def check_other_cluster(cluster, folder):
    """A node with the keys of another cluster never joins."""
    other = os.path.join(folder, "other")
    tool("keys", "new", other, "--members", "127.0.0.1", "--key", os.path.join(folder, "other.key"))
    said = tool("-s", cluster.endpoints, "--key", os.path.join(folder, "other.key"), "get", "k", code=DENIED)
    check("another key than the key file names" in said, said)
    with Cluster(copies=1) as plain:
        plain.add("n1")
        plain.start("n1")
        plain.nodes["n1"].ready()
        said = tool("-s", plain.endpoints, "--key", os.path.join(folder, "other.key"), "get", "k", code=DENIED)
        check("the server has no keys" in said, said)
    cluster.add("n4")
    cluster.start("n4", "--set", "node.keys=" + other)
    check(not cluster.nodes["n4"].ready(3, wanted=False) and cluster.nodes["n4"].alive, "a node of another cluster is served")
    check(len(cluster.state(cluster.nodes["n1"])["members"]) == 3, "it has joined")
    wait("it says why", lambda: "node.keys must be the same" in log_of(cluster.nodes["n4"]), 20)
    wait("a member says it, too", lambda: any("refused a client without a key" in log_of(node) for node in cluster.living), 20)
    cluster.nodes["n4"].kill()
    del cluster.nodes["n4"]


def check_rights(cluster, admin, reader):
    server = ("-s", cluster.endpoints)
    tool(*server, "--key", admin, "put", "k", "v")
    check(tool(*server, "--key", reader, "get", "k") == "v\n", "the reader reads")
    said = tool(*server, "--key", reader, "put", "k", "w", code=DENIED)
    check("user reader may not write map default" in said, said)
    tool(*server, "--key", reader, "drain", "n1", code=DENIED)
    check(tool(*server, "--key", admin, "get", "k") == "v\n", "nothing has changed")
    check("--key" in tool(*server, "get", "k", code=DENIED), "who has no key is told so")


def check_contexts(cluster, reader, config):
    """The tool finds its key: default.key, which names the servers, or that of a context."""
    os.makedirs(os.path.join(config, "zgrid"))
    with open(reader, encoding="ascii") as file:
        lines = [line for line in file if not line.startswith("endpoints")]
    standard = os.open(os.path.join(config, "zgrid", "default.key"), os.O_CREAT | os.O_WRONLY, 0o600)
    with open(standard, "w", encoding="ascii") as file:
        file.writelines(lines + ["endpoints %s\n" % cluster.endpoints])
    check(tool("get", "k") == "v\n", "default.key is found")
    tool("-s", cluster.endpoints, "--key", reader, "context", "add", "prod")
    os.remove(os.path.join(config, "zgrid", "default.key"))
    check(tool("get", "k") == "v\n", "the context's key is found")


def check_strangers(cluster, admin):
    """At each port for clients: a key that nobody knows, and none."""
    stranger, plain = context_of(admin, zmq.curve_keypair()[1]), zmq.Context()
    for node in cluster.living:
        check(not is_served(stranger, node.endpoint, 0.5), "a stranger is served")
        check(not is_served(plain, node.endpoint, 0.5), "who shows no key is served")
        with socket.create_connection((node.host, node.client_port), 20) as link:
            link.sendall(b"PING\r\n")
            check(link.recv(100).startswith(b"-NOAUTH"), "Redis clients are served without a key")
    stranger.destroy(linger=0)
    plain.destroy(linger=0)


def check_forbidden(cluster, reader):
    """A user who subscribes to what he may not hear is disconnected; the changes of a map that he may read are his."""
    context, node = context_of(reader), cluster.living[0]
    listener = context.socket(zmq.SUB)
    monitor = listener.get_monitor_socket(zmq.EVENT_DISCONNECTED | zmq.EVENT_HANDSHAKE_SUCCEEDED)
    listener.connect(next(end for end in node.ask(op="ROUTES").value["pubsub"] if node.host in end))
    listener.setsockopt(zmq.SUBSCRIBE, b"czgrid.events.default\0")
    check(monitor.poll(20000), "no handshake of a subscriber")
    monitor.recv_multipart()
    check(not monitor.poll(500), "who may read a map may not hear of its changes")
    listener.setsockopt(zmq.SUBSCRIBE, b"cnews\0")
    check(monitor.poll(5000), "a user without the right stays subscribed")
    listener.disable_monitor()
    monitor.close()
    context.destroy(linger=0)


def check_removed(cluster, keys, reader):
    """A user who is removed is disconnected, although nothing is asked; a mistake in the file changes nothing."""
    node, path = cluster.living[0], os.path.join(keys, "users")
    context = context_of(reader)
    socket_of = context.socket(zmq.DEALER)
    monitor = socket_of.get_monitor_socket(zmq.EVENT_DISCONNECTED | zmq.EVENT_HANDSHAKE_SUCCEEDED)
    socket_of.connect(node.endpoint)
    check(monitor.poll(20000), "no handshake")
    monitor.recv_multipart()
    #  One who only listens, and never says anything again
    listener = context.socket(zmq.SUB)
    silent = listener.get_monitor_socket(zmq.EVENT_DISCONNECTED | zmq.EVENT_HANDSHAKE_SUCCEEDED)
    listener.connect(next(end for end in node.ask(op="ROUTES").value["pubsub"] if node.host in end))
    listener.setsockopt(zmq.SUBSCRIBE, b"s0\0")
    check(silent.poll(20000), "no handshake of a subscriber")
    silent.recv_multipart()
    with open(path, encoding="utf-8") as file:
        users = file.readlines()

    def write(lines):
        with open(path, "w", encoding="utf-8") as file:
            file.writelines(lines)
        node.send(signal.SIGHUP)

    write(users + ["reader key=12 read:*\n"])
    wait("the mistake is told", lambda: "keys and users stay as they were" in log_of(node), 20)
    check(not monitor.poll(700), "a mistake disconnects a user")
    write([line for line in users if not line.startswith("reader")])
    removed = time.monotonic()
    check(monitor.poll(20000) and silent.poll(20000), "a user who was removed stays connected")
    check(time.monotonic() - removed < 2 * PATIENCE, "a user who was removed stays connected for long")
    silent.close()
    listener.disable_monitor()
    monitor.close()
    socket_of.disable_monitor()
    context.destroy(linger=0)


def main():
    with tempfile.TemporaryDirectory() as folder:
        keys, admin, reader = (os.path.join(folder, name) for name in ("keys", "admin.key", "reader.key"))
        os.environ["XDG_CONFIG_HOME"] = os.path.join(folder, "config")
        tool("keys", "new", keys, "--members", "127.0.0.1", "--key", admin)
        tool("keys", "user", "reader", "read:*", "--folder", keys, "--members", "127.0.0.1", "--key", reader)
        with Cluster(copies=2, sets={"node.keys": keys}, context=context_of(admin)) as cluster:
            cluster.add("n1", "n2", "n3")
            cluster.start("n1", "--set", "cluster.expect=3")
            #  Longer than a port may take to answer: those of storage actors do so when there is a cluster
            check(not cluster.nodes["n1"].ready(4, wanted=False) and cluster.nodes["n1"].alive, "a member waits for others")
            for name in ("n2", "n3"):
                cluster.start(name, "--set", "cluster.expect=3")
            for node in cluster.nodes.values():
                node.ready()
            cluster.wait_safe(3)
            say("three members with keys")
            check_rights(cluster, admin, reader)
            say("rights")
            check_contexts(cluster, reader, os.environ["XDG_CONFIG_HOME"])
            say("contexts")
            check_strangers(cluster, admin)
            check_ports(cluster, reader)
            say("strangers")
            check_other_cluster(cluster, folder)
            say("another cluster")
            check_forbidden(cluster, reader)
            say("a forbidden channel")
            check_removed(cluster, keys, reader)
            say("a removed user")


if __name__ == "__main__":
    sys.exit(main())
