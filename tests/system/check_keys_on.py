#!/usr/bin/python3 -B
"""check_keys_on: a running cluster gets keys by two rolling restarts, then new keys of members and of the server, all under
load.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from cluster import BUILD, Cluster, check, main, say, wait
from check_cluster_keys import addresses_of, admitted, context_of, is_served, listening, log_of, member_context, tool

NAMES = ("n1", "n2", "n3")
REFUSED = 5  # Exit code of the tool


def restart(cluster, name, *flags):
    """As an operator does: one member after the other, each when the cluster is safe."""
    cluster.wait_safe(3)
    check(cluster.nodes[name].leave() == 0, "%s does not end well" % name)
    cluster.start(name, *flags).ready()


def is_open(node, port):
    """Greets it as a client without a key; true if it answers in the same way."""
    with socket.create_connection((node.host, port), 20) as link:
        link.sendall(b"\xff" + bytes(7) + b"\x01\x7f\x03\x00NULL".ljust(56, b"\0"))
        said = b""
        while len(said) < 32:
            try:
                some = link.recv(4096)
            except ConnectionError:
                break
            if not some:
                break
            said += some
        return said[12:16] == b"NULL"


def turn_on(cluster, keys, admin):
    load = cluster.load()
    for name in NAMES:
        restart(cluster, name, "--set", "node.keys=" + keys, "--set", "node.keys_optional=yes")
        say("%s has keys, and serves others too" % name)
    cluster.wait_safe(3)
    check(is_served(cluster.context, cluster.nodes["n1"].endpoint, 5), "who shows no key is served until the second restart")
    load.finish(0)
    #  Clients get their keys between the two restarts
    load = cluster.load(key=admin)
    cluster.context = context_of(admin)
    for name in NAMES:
        restart(cluster, name, "--set", "node.keys=" + keys)
        say("%s serves those with a key alone" % name)
    cluster.wait_safe(3)
    load.finish(0)
    for node in cluster.living:
        ports = listening(node)
        check(len(ports) > 3, "ports of %s: %s" % (node.name, ports))
        for port in ports:
            check(not is_open(node, port), "%s lets others in at port %d" % (node.name, port))


def reload(cluster, admin):
    done = subprocess.run([BUILD + "/zgrid", "-s", cluster.endpoints, "--key", admin, "reload"], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    check(done.returncode == 0, "reload: %s" % done.stdout)


def refusals(cluster):
    return sum(log_of(node).count("rejected an unauthenticated client") for node in cluster.living)


def rotate(cluster, keys, admin):
    """A new key of members: the old one opens nothing afterwards."""
    thief = member_context(keys, admin)
    check(is_served(thief, cluster.nodes["n1"].endpoint, 5), "the key of members may do everything")
    before, refused = cluster.newest(), refusals(cluster)
    load = cluster.load(key=admin)
    tool("keys", "rotate", keys)
    reload(cluster, admin)
    check(refusals(cluster) == refused, "members have refused each other")
    cluster.wait_safe(3)
    after = cluster.newest()
    check(before["coordinator"] == after["coordinator"] and before["table"] == after["table"], "a member was replaced")
    check(admitted([thief], addresses_of(cluster.nodes["n1"])) == [set()], "the old key is still accepted")
    thief.destroy(linger=0)
    #  Members reach each other by the new key alone
    restart(cluster, "n2", "--set", "node.keys=" + keys)
    cluster.wait_safe(3)
    load.finish(0)


def step(cluster):
    """One reload at each member. They need each other between two of them, so that a step too early shows."""
    for node in cluster.living:
        node.send(signal.SIGHUP)
        time.sleep(0.5)


def rotate_and_lose(cluster, keys, admin):
    """The same step by step, and a member is killed between two of them."""
    refused, load = refusals(cluster), cluster.load(key=admin)
    tool("keys", "rotate", keys)
    step(cluster)
    check(refusals(cluster) == refused, "members have refused each other")
    cluster.nodes["n3"].kill()
    step(cluster)
    cluster.start("n3", "--set", "node.keys=" + keys).ready()
    cluster.wait_safe(3)
    reload(cluster, admin)
    cluster.wait_safe(3)
    load.finish(None)


def start_between(cluster, keys, admin):
    """A member that is started with a key which no other knows joins with the reload."""
    node = cluster.nodes["n2"]
    tool("keys", "rotate", keys)
    node.kill()
    wait("it is missed", lambda: any(one["status"] == "SUSPECT" for one in cluster.newest()["members"]), 20)
    cluster.start("n2", "--set", "node.keys=" + keys)
    said = tool("-s", cluster.nodes["n1"].endpoint, "--key", admin, "reload", code=1)
    check("member n2 is not responding" in said, said)
    node.ready()
    cluster.wait_safe(3)
    reload(cluster, admin)


def go_ahead(cluster, keys, admin):
    """A member that takes the new key long before the others is refused by them, and heard again once they have it."""
    first, *others = cluster.living
    refused = refusals(cluster)
    tool("keys", "rotate", keys)
    for nodes in [first], others:
        for _ in range(3):
            for node in nodes:
                node.send(signal.SIGHUP)
            time.sleep(0.7)
    check(refusals(cluster) > refused, "nobody was refused")
    check_published(cluster, admin)


def check_published(cluster, admin):
    """From one member to a subscriber at another one."""
    words = (BUILD + "/zgrid", "--key", admin, "-s")
    publish = [*words, cluster.living[1].endpoint, "publish", "news", "x"]
    subscribe = [*words, cluster.living[0].endpoint, "subscribe", "news", "--count", "1"]
    with subprocess.Popen(subscribe, stdout=subprocess.PIPE) as subscriber:
        try:
            wait("a message from another member",
                 lambda: subprocess.call(publish, stdout=subprocess.DEVNULL) == 0 and subscriber.poll() == 0, 20)
        finally:
            subscriber.kill()


def replace_server(cluster, keys, admin):
    """One rolling restart; clients with the old key and with the new one notice nothing."""
    old, flags = shutil.copy(admin, admin + ".old"), ("--set", "node.keys=" + keys)
    load = cluster.load(key=old)
    tool("keys", "server", "add", keys)
    check("already has two server keys" in tool("keys", "server", "add", keys, code=REFUSED), "a third key")
    for name in NAMES:
        restart(cluster, name, *flags)
    cluster.wait_safe(3)
    tool("keys", "server", "update", admin, "--dir", keys)
    node = cluster.nodes["n1"]
    addresses = {address for address in addresses_of(node) if address.startswith(node.host)}
    with member_context(keys, old) as before, member_context(keys, admin) as after:
        check(admitted([before, after], addresses) == [addresses] * 2, "a port serves with one key only")
    for key in old, admin:
        check_published(cluster, key)
    load.finish(0)
    cluster.context.destroy(linger=0)
    cluster.context, load = context_of(admin), cluster.load(key=admin)
    tool("keys", "server", "drop", keys)
    reload(cluster, admin)
    #  It serves with the new key alone, so the others must know it by that
    restart(cluster, "n1", *flags)
    cluster.wait_safe(3)
    load.finish(0)
    check_published(cluster, admin)
    with context_of(old) as before:
        check(admitted([before], addresses_of(node)) == [set()], "the old server key is in use")
    #  Without the restart, members would connect by a key that none of them serves with
    tool("keys", "server", "add", keys)
    tool("keys", "server", "drop", keys)
    said = tool("-s", cluster.endpoints, "--key", admin, "reload", code=1)
    check(said.count("the first server key was added after this member started") == 3, said)
    cluster.wait_safe(3)


def scenario():
    with tempfile.TemporaryDirectory() as folder:
        keys, admin = (os.path.join(folder, name) for name in ("keys", "admin.key"))
        os.environ["XDG_CONFIG_HOME"] = os.path.join(folder, "config")
        tool("keys", "new", keys, "--members", "127.0.0.1", "--key", admin)
        with Cluster(copies=2, profile="lan") as cluster:
            cluster.up(3)
            turn_on(cluster, keys, admin)
            say("keys are on")
            rotate(cluster, keys, admin)
            rotate_and_lose(cluster, keys, admin)
            start_between(cluster, keys, admin)
            go_ahead(cluster, keys, admin)
            say("new keys of members")
            replace_server(cluster, keys, admin)
            wait("all members answer", lambda: len(cluster.living) == 3, 5)


if __name__ == "__main__":
    main("check_keys_on", scenario, 300)
