#!/usr/bin/python3 -B
"""check_cluster_keys: a cluster with node.keys: members and users with a key are served, by their rights, and nobody else is.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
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

from cluster import BUILD, PATIENCE, SOURCE, Cluster, check, say, wait
import zgp

DENIED = 5  # Exit code of the tool
RIGHTS = {"read": "read:default", "write": "write:default", "lock": "lock:*", "publish": "publish:*", "subscribe": "subscribe:*",
          "monitor": "monitor"}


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


def listening(node, host=None):
    """All its TCP ports on the address that others know it by, or on another one."""
    wanted = "%08X" % int.from_bytes(socket.inet_aton(host or node.host), "little")
    own, folder = set(), "/proc/%d/fd/" % node.process.pid
    for name in os.listdir(folder):
        with contextlib.suppress(OSError):
            own.add(os.readlink(folder + name))
    with open("/proc/%d/net/tcp" % node.process.pid, encoding="ascii") as lines:
        rows = [line.split() for line in list(lines)[1:]]
    return [int(row[1].split(":")[1], 16) for row in rows
            if row[3] == "0A" and row[1].split(":")[0] == wanted and "socket:[%s]" % row[9] in own]


def addresses_of(node):
    """Where it listens, behind its relay too."""
    return {"%s:%d" % (host, port) for host in (node.host, "127.0.0.1") for port in listening(node, host)}


def admitted(contexts, addresses):
    """For each context the addresses that admit it, with any type of socket: a port refuses one of the wrong type whatever
    its key. All are tried at once, because a port for members lets a stranger wait for three seconds."""
    ends = (zmq.EVENT_HANDSHAKE_SUCCEEDED | zmq.EVENT_HANDSHAKE_FAILED_AUTH | zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL
            | zmq.EVENT_HANDSHAKE_FAILED_NO_DETAIL | zmq.EVENT_DISCONNECTED)
    found, tries = [set() for _ in contexts], []
    for (context, ports), address, kind in itertools.product(zip(contexts, found), addresses, (zmq.DEALER, zmq.PUSH, zmq.SUB)):
        one = context.socket(kind)
        one.reconnect_ivl = -1
        tries.append((one, one.get_monitor_socket(ends, "inproc://try-%d" % next(admitted.numbers)), ports, address))
        one.connect("tcp://" + address)
    for one, monitor, ports, address in tries:
        check(monitor.poll(20000 * PATIENCE), "%s does not answer" % address)
        if struct.unpack("=hi", monitor.recv_multipart()[0])[0] == zmq.EVENT_HANDSHAKE_SUCCEEDED:
            ports.add(address)
        one.disable_monitor()
        monitor.close()
        one.close(linger=0)
    return found


admitted.numbers = itertools.count()


def member_context(keys, client):
    """A context whose sockets show the key of members that the folder has now."""
    with open(os.path.join(keys, "cluster.key"), encoding="ascii") as lines:
        return context_of(client, z85.encode(bytes.fromhex(dict(line.split() for line in lines)["member"])))


def check_ports(cluster, keys, reader):
    """The key of members opens all ports; a user's those that clients are told; a foreign key, NULL and PLAIN none."""
    node, plain = cluster.living[0], zmq.Context()
    with open(reader, encoding="ascii") as lines:
        plain.setsockopt(zmq.PLAIN_PASSWORD, dict(line.split() for line in lines)["secret"].encode())
    plain.setsockopt(zmq.PLAIN_USERNAME, b"reader")
    contexts = {"members": member_context(keys, reader), "a user": context_of(reader), "NULL": zmq.Context(), "PLAIN": plain,
                "a foreign key": context_of(reader, zmq.curve_keypair()[1])}
    addresses = addresses_of(node)
    opened = dict(zip(contexts, admitted(contexts.values(), addresses)))
    for context in contexts.values():
        context.destroy(linger=0)
    told = addresses & set(re.findall(r"tcp://([\d.:]+)", repr(node.ask(op="ROUTES").value)))
    check(opened.pop("members") == addresses and len(addresses - told) >= 4, "ports between members: %s" % addresses)
    user = opened.pop("a user")
    check(node.endpoint[6:] in user and user <= told, "a user's key opens %s" % (user - told))
    check(not any(opened.values()), "strangers are let in: %s" % opened)


def log_of(node):
    with open(node.log, encoding="utf-8") as file:
        return file.read()


def check_other_cluster(cluster, folder):
    """A node with the keys of another cluster never joins."""
    other = os.path.join(folder, "other")
    tool("keys", "new", other, "--members", "127.0.0.1", "--key", os.path.join(folder, "other.key"))
    said = tool("-s", cluster.endpoints, "--key", os.path.join(folder, "other.key"), "get", "k", code=DENIED)
    check("does not match the one in the key file" in said, said)
    with Cluster(copies=1) as plain:
        plain.add("n1")
        plain.start("n1")
        plain.nodes["n1"].ready()
        said = tool("-s", plain.endpoints, "--key", os.path.join(folder, "other.key"), "get", "k", code=DENIED)
        check("authentication is off on the server" in said, said)
    cluster.add("n4")
    cluster.start("n4", "--set", "node.keys=" + other)
    check(not cluster.nodes["n4"].ready(3, wanted=False) and cluster.nodes["n4"].alive, "a node of another cluster is served")
    check(len(cluster.state(cluster.nodes["n1"])["members"]) == 3, "it has joined")
    wait("it says why", lambda: "node.keys must have the same contents" in log_of(cluster.nodes["n4"]), 20)
    wait("a member says it, too",
         lambda: any("rejected an unauthenticated client" in log_of(node) for node in cluster.living), 20)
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


def check_audit(cluster, admin):
    """The member that receives an action logs it once, and the members that it forwards to do not."""
    def lines():
        return [(node.name, line.split(" ", 4)[4]) for node in cluster.living for line in log_of(node).splitlines()
                if " audit " in line and "audited" in line]
    expected = 'user=admin address=127.0.0.1 via=native action="DESTROY audited"'
    first = cluster.living[0]
    with zgp.Peer(cluster.context, first.endpoint, 20) as peer:
        check(peer.ask("DESTROY", "audited").status == zgp.OK, "DESTROY")
    check(lines() == [(first.name, expected)], lines())
    tool("-s", cluster.endpoints, "--key", admin, "--map", "audited", "destroy", "--yes")  # One request per partition
    check({line for _, line in lines()} == {expected} and 2 <= len(lines()) <= 10, lines())


def check_large(cluster):
    """Large frames are sealed in another way than small ones; ZeroMQ's own CURVE agrees with both."""
    value = os.urandom(300001)
    with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as peer:
        check(peer.ask("PUT", "large", "k", value).status == zgp.OK, "PUT")
        check(peer.ask("GET", "large", "k").value == value, "a large value has changed")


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


def operations():
    """Names and rights, of the operations that need any."""
    with open(os.path.join(SOURCE, "src", "core", "protocol", "op.def"), encoding="utf-8") as file:
        rows = re.findall(r"^OP \((\w+), \d+, (\w+), \d, \d, \w+, \w+, (\w+),", file.read(), re.MULTILINE)
    check(len(rows) > 40, "op.def cannot be read")
    return [(name, scope, {"read", "write"} if right == "BOTH" else {right.lower()}) for name, scope, right in rows
            if right != "NONE"]


def make_lacking(folder, keys):
    """For each right the key file of a user who has all others but admin."""
    files = {right: os.path.join(folder, "no-%s.key" % right) for right in (*RIGHTS, "admin")}
    for lacks, file in files.items():
        words = [word for right, word in RIGHTS.items() if right != lacks]
        tool("keys", "user", "no-" + lacks, *words, "read,write:own", "--dir", keys, "--members", "127.0.0.1", "--key", file)
    return files


def check_operations(cluster, lacking):
    """Each operation without each of its rights: at the owner of the key, at members that would forward it, at storage
    endpoints, and inside EXEC."""
    ends = {node.endpoint for node in cluster.living} | set(cluster.living[0].ask(op="ROUTES").value["endpoints"])
    check(len(ends) > 3, "no storage endpoints: %s" % ends)
    with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as admin:
        state = [("GET", "default", "k"), ("SIZE", "default"), ("SIZE", "own")]
        check(admin.ask("PUT", "own", "k", "v").status == zgp.OK, "PUT")
        before = [reply[1:4] for reply in admin.batch(state)]
        for lacks, file in lacking.items():
            needing = [(name, scope) for name, scope, rights in operations() if lacks in rights]
            values = dict.fromkeys(("PREVIEW", "PROBE"), [[], [[1, "GET", "default", "k"]]])
            requests = [(name, "default", "k", values.get(name, "1")) for name, _ in needing]
            requests += [("EXEC", "own", "k", [[], [[1, "DEL", "own", "k"], [2, name, "default", "k", "1"]]])
                         for name, scope in needing if scope == "KEY" and name not in values]
            requests += [(name, "own", "k", "{k}2", {"into": "default"}) for name in ("COPY", "RENAME") if lacks == "write"]
            with context_of(file) as context:
                for end in ends if requests else []:
                    with zgp.Peer(context, end, 20) as peer:
                        for request, reply in zip(requests, peer.batch(requests)):
                            check(reply.status == zgp.DENIED and "user no-%s may not " % lacks in reply.meta["error"],
                                  "%r without %s at %s: %r" % (request, lacks, end, reply))
        check(before == [reply[1:4] for reply in admin.batch(state)], "a refused request has changed something")
        check(admin.ask("TRYLOCK", "default", "k", None, {"px": 1}).status == zgp.OK, "a refused request has taken a lock")


def check_sessions(cluster, admin, other):
    """A session lets its owner ask for an answer again. Who counts from his own does not arrive at it."""
    end = cluster.living[0].endpoint
    with context_of(admin) as first, context_of(other) as second, zgp.Peer(first, end, 20) as owner, \
            zgp.Peer(second, end, 20) as guesser:
        check(owner.ask("PUT", "private", "s", "carrot").status == zgp.OK, "PUT")
        session, own = (peer.ask("HELLO").value["session"] for peer in (owner, guesser))

        def ask(peer, name, under):
            return peer.raw(zgp.body([99, "GETPUT", name, "s", "turnip", {"session": under}]), 99)[0].value
        answer = ask(owner, "private", session)
        check(answer in ("carrot", b"carrot") and ask(owner, "private", session) == answer, "the answer is not recorded")
        for place, step in itertools.product(range(len(own)), (-3, -2, -1, 1, 2, 3)):
            guess = (int.from_bytes(own, "big") + (step << 8 * place)) % (1 << 8 * len(own))
            check(ask(guesser, "own", guess.to_bytes(len(own), "big")) != answer, "another user's answer is given")
        check(sum(one != two for one, two in zip(session, own)) > 5, "sessions are alike: %r, %r" % (session, own))


class Connection:
    """A socket of a user, and what becomes of its connection."""

    def __init__(self, context, endpoint, kind=zmq.DEALER):
        self.peer = zgp.Peer(context, "inproc://nowhere", 20, kind)
        self.peer.socket.disconnect("inproc://nowhere")
        self.monitor = self.peer.socket.get_monitor_socket(zmq.EVENT_DISCONNECTED | zmq.EVENT_HANDSHAKE_SUCCEEDED)
        self.peer.socket.connect(endpoint)
        self.name = "%s at %s" % (kind, endpoint)
        check(self.monitor.poll(20000), "no handshake of " + self.name)
        self.monitor.recv_multipart()

    def close(self):
        self.peer.socket.disable_monitor()
        self.monitor.close()
        self.peer.close()


def connect_everywhere(cluster, context):
    """At each member one that has views and one that holds a lock; at each storage endpoint one; and subscribers, who
    never send anything again."""
    routes, connections = cluster.living[0].ask(op="ROUTES").value, []
    for node in cluster.living:
        connections += [Connection(context, node.endpoint) for _ in range(2)]
        check(connections[-2].peer.ask("HELLO", None, None, None, {"views": True}).status == zgp.OK, "HELLO")
        check(connections[-1].peer.ask("LOCK", "default", node.name, None, {"ex": 60}).status == zgp.OK, "LOCK")
    connections += [Connection(context, end) for end in routes["endpoints"]]
    for end in [node.endpoint for node in cluster.living] + routes["pubsub"]:
        connections.append(Connection(context, end, zmq.SUB))
        connections[-1].peer.socket.setsockopt(zmq.SUBSCRIBE, b"s%d\0" % len(connections))
        check(connections[-1].peer.receive(), "no answer to a subscriber's token")
    return connections


def check_removed(cluster, keys, admin, user):
    """A user whose key is gone, even if another one has his name now, is disconnected everywhere, whatever he does."""
    path, context = os.path.join(keys, "users"), context_of(user)
    connections, writer = connect_everywhere(cluster, context), zgp.Peer(context, cluster.living[1].endpoint, 20)
    with open(user, encoding="ascii") as file:
        fields = dict(line.split() for line in file)
    links = [socket.create_connection((node.host, node.client_port), 20) for node in cluster.living]
    for link in links:
        link.sendall(("AUTH %(user)s %(secret)s\r\n" % fields).encode())
        check(link.recv(100) == b"+OK\r\n", "AUTH")
    with open(path, encoding="utf-8") as file:
        users = file.read()
    with open(path, "a", encoding="utf-8") as file:
        file.write("other key=12 read:*\n")
    cluster.living[0].send(signal.SIGHUP)
    wait("the mistake is reported", lambda: "keeping the previous keys and users" in log_of(cluster.living[0]), 20)
    with open(path, "w", encoding="utf-8") as file:
        file.write(re.sub(r"(?m)^(%s key=)\w+" % fields["user"], r"\g<1>" + os.urandom(32).hex(), users))
    check(writer.ask("INCR", "default", "count").status == zgp.OK, "INCR")
    check(not any(one.monitor.poll(0) for one in connections), "disconnected before the reload")

    def write():
        """A socket whose key was refused takes nothing any more, and would wait for ever."""
        with contextlib.suppress(zmq.Again):
            writer.socket.send(zgp.body(writer.request("INCR", "default", "count")), zmq.DONTWAIT)
    with subprocess.Popen([BUILD + "/zgrid", "-s", cluster.endpoints, "--key", admin, "reload"],
                          stdout=subprocess.DEVNULL) as reload:
        while reload.poll() is None:
            write()
            writer.receive(0.01)
    check(reload.returncode == 0, "reload")
    end = time.monotonic() + PATIENCE
    for one in connections:
        check(one.monitor.poll(max(0, end - time.monotonic()) * 1000), "%s is connected after a second" % one.name)
    for link in links:
        link.settimeout(max(0.001, end - time.monotonic()))
        with link, contextlib.suppress(ConnectionError):
            check(link.recv(1) == b"", "a Redis client stays connected")
    count = ("-s", cluster.endpoints, "--key", admin, "get", "count")
    before = tool(*count)
    write()
    check(not is_served(context, cluster.living[1].endpoint, 0.3) and tool(*count) == before, "he writes on")
    for one in connections:
        one.close()
    context.destroy(linger=0)


def main():
    with tempfile.TemporaryDirectory() as folder:
        keys, admin, reader = (os.path.join(folder, name) for name in ("keys", "admin.key", "reader.key"))
        os.environ["XDG_CONFIG_HOME"] = os.path.join(folder, "config")
        tool("keys", "new", keys, "--members", "127.0.0.1", "--key", admin)
        tool("keys", "user", "reader", "read:*", "--dir", keys, "--members", "127.0.0.1", "--key", reader)
        lacking = make_lacking(folder, keys)
        with Cluster(copies=2, sets={"node.keys": keys}, context=context_of(admin), profile="lan") as cluster:
            cluster.add("n1", "n2", "n3")
            cluster.start("n1", "--set", "cluster.expect=3")
            #  Longer than a port may take to answer: those of storage actors do so when there is a cluster
            check(not cluster.nodes["n1"].ready(4, wanted=False) and cluster.nodes["n1"].alive, "a member waits for others")
            for name in ("n2", "n3"):
                cluster.start(name, "--set", "cluster.expect=3")
            for node in cluster.nodes.values():
                node.ready()
            cluster.wait_safe(3)
            check(not any("handshake failed" in log_of(node) for node in cluster.living), "a clean start logs a failure")
            say("three members with keys")
            check_rights(cluster, admin, reader)
            check_operations(cluster, lacking)
            check_audit(cluster, admin)
            check_large(cluster)
            say("rights")
            check_sessions(cluster, admin, lacking["admin"])
            say("sessions")
            check_contexts(cluster, reader, os.environ["XDG_CONFIG_HOME"])
            say("contexts")
            check_strangers(cluster, admin)
            check_ports(cluster, keys, reader)
            say("strangers")
            check_other_cluster(cluster, folder)
            say("another cluster")
            check_forbidden(cluster, reader)
            say("a forbidden channel")
            check_removed(cluster, keys, admin, lacking["admin"])
            say("a removed user")


if __name__ == "__main__":
    sys.exit(main())
