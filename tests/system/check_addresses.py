#!/usr/bin/python3 -B
"""check_addresses: members that share one seed name form a cluster, and a machine that is not a seed joins it with the
same file. Members and clients that reach each other only through mapped ports can use every feature.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import signal
import socket
import subprocess
import tempfile

from cluster import BUILD, PATIENCE, check, say, wait
from machines import machines_main
from net import forward

ZGRID = os.path.join(BUILD, "zgrid")
CONFIG = """node
    insecure = true
    client = tcp://*:3320
    peer = tcp://*:3330
cluster
    seeds = tcp://members.test:3330
    expect = 2
    partitions = 8
storage
    actors = 1
"""
LISTENERS = ("node.client", "node.peer", "pubsub.endpoint", "pubsub.mesh_endpoint", "cluster.move_endpoint",
             "node.storage_peer", "storage.endpoint", "gateway.endpoint")


def shared_seed_name(machines):
    """The name grows as members start, as with service discovery. The last machine never appears in it."""
    for count, machine in enumerate(machines, 1):
        machine.install_package()
        listed = "".join("%s members.test\n" % other.address for other in machines[:min(count, 3)])
        machine.run("printf '%s' >> /etc/hosts\nprintf '%s' > /etc/zgrid/zgrid.conf\n"
                    "echo 'multi on' > /etc/host.conf\nsystemctl start --no-block zgridd\n" % (listed, CONFIG))

    def all_are_members():
        lines = machines[0].run("zgrid members || true").splitlines()
        return all(any(" UP " in line and machine.address in line for line in lines) for machine in machines)
    wait("each machine is a member under its own address", all_are_members, 60)
    for machine in machines:
        os.kill(machine.pid(), signal.SIGKILL)


def start(stack, *flags):
    process = stack.enter_context(subprocess.Popen([os.path.join(BUILD, "zgridd"), "--in-memory", "--set", "storage.actors=1",
                                                    *flags],
                                                   stdout=subprocess.PIPE, text=True))
    stack.callback(process.kill)
    check(process.stdout.readline().startswith("ready"), "the server starts")


def tool(*words):
    return subprocess.run([ZGRID, *words], capture_output=True, text=True, check=False)


def delivers(sender, receiver):
    with subprocess.Popen([ZGRID, *receiver, "subscribe", "news", "--count", "1", "--wait", "%ds" % (10 * PATIENCE)],
                          stdout=subprocess.PIPE, text=True) as subscriber:
        while subscriber.poll() is None:
            tool(*sender, "publish", "news", "hello")
        return "hello" in subscriber.stdout.read()


def mapped_ports(stack):
    """Both members listen on the same ports, and share one public address."""
    directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="zgrid-mapped-"))
    check(tool("keys", "new", directory + "/keys", "--key", directory + "/admin.key").returncode == 0, "keys")
    for host, public in ("127.0.2.1", 5000), ("127.0.2.2", 6000):
        flags = ["--seeds", "tcp://127.0.1.1:5001"] if public == 6000 else ["--bootstrap"]
        for at, setting in enumerate(LISTENERS):
            forward(("127.0.1.1", public + at), (host, 4000 + at))
            flags += ["--set", "%s=tcp://%s:%d" % (setting, host, 4000 + at)]
        start(stack, *flags, "--set", "node.advertise=127.0.1.1", "--set", "node.advertise_ports=4000-4007=%d" % public,
              "--set", "cluster.partitions=8", "--set", "node.keys=" + directory + "/keys")
    one, other = (("-s", "tcp://127.0.1.1:%d" % port, "--key", directory + "/admin.key") for port in (5000, 6000))
    wait("the partitions are replicated", lambda: tool(*one, "safe", "--orderly").returncode == 0, 60)
    for number in range(8):
        wait("a write", lambda key=str(number): tool(*one, "put", key, "value").returncode == 0, 30)
        check(tool(*other, "get", str(number)).stdout == "value\n", "a read through the other member")
    wait("a message crosses members", lambda: delivers(one, other), 30)
    with open(directory + "/admin.key", encoding="ascii") as file:
        secret = dict(line.split() for line in file if not line.startswith("#"))["secret"]
    with socket.create_connection(("127.0.1.1", 5007)) as link:
        link.sendall(b"AUTH admin %s\r\nCLUSTER NODES\r\nQUIT\r\n" % secret.encode())
        nodes = link.makefile().read()
    check("127.0.1.1:5007@" in nodes and "127.0.1.1:6007@" in nodes, "Redis clients get the public ports: " + nodes)


def play(machines, _):
    shared_seed_name(machines)
    say("one seed name")
    with contextlib.ExitStack() as stack:
        mapped_ports(stack)


if __name__ == "__main__":
    machines_main("addresses", play, network=True, count=4)
