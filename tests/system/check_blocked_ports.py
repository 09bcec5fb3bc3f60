#!/usr/bin/python3 -B
"""check_blocked_ports: a firewall on one of three members blocks one port, inbound or outbound, on an idle or a busy
cluster. `zgrid check` must name the port and the member within 30 seconds, and the log must say it once, and once more
when the port works again. The members use persistence and authentication.

Each cell of this matrix has its own process, network and cluster, so that cells can run side by side. Arguments such as
pubsub-in-idle select cells. check_blocked_ports_all.py runs all of them.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import time

import net
from cluster import BUILD, PATIENCE, Cluster, check, main, say, wait, zgp
from sick_network import AuthenticatedNet, client_context, firewall, new_keys

#  Of the two ranges, only the second port is blocked.
PORTS = {"control": ("node.peer", 3321), "client": ("node.client", 3320), "migration": ("cluster.move_endpoint", 3420),
         "pubsub": ("pubsub.mesh_endpoint", 3430), "replication": ("node.storage_peer", 3401),
         "requests": ("storage.endpoint", 3411)}
MATRIX = ["%s-%s-%s" % (port, way, load) for load in ("idle", "busy") for port in PORTS for way in ("in", "out")]
HARMLESS = ["pause", "restart", "congestion"]
SELECTION = ["pubsub-in-idle", "migration-out-idle", "control-in-idle", "replication-out-busy"]
BLOCKED, REACHABLE = "cannot connect to a port of a member", "a port of a member is reachable again"
FOUND_WITHIN, ROUND, SIDE_BY_SIDE = 30, 10, 7


@contextlib.contextmanager
def traffic(cluster, node, size=100):
    """Writes to all partitions and publishes through one member, whatever the replies are."""
    stopping = threading.Event()

    def run():
        with zgp.Peer(cluster.context, node.endpoint) as peer:
            while not stopping.wait(0.1):
                records = [[peer.fresh(), "PUT", "default", b"k%d" % key, os.urandom(size), {"deadline": 1000}]
                           for key in range(30)]
                peer.send(zgp.body(*records, [peer.fresh(), "PUBLISH", None, b"news", b"hello"]))
                while peer.socket.poll(0):
                    peer.socket.recv_multipart()

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stopping.set()
        thread.join()


def logged(cluster, event):
    """Returns who has logged the event about whom, with the port and the setting."""
    found = []
    for node in cluster.nodes.values():
        with open(node.log, encoding="utf-8") as log:
            for fields in (dict(re.findall(r'(\w+)=("[^"]*"|\S+)', line)) for line in log if event in line):
                found.append((node.name, fields["member"], fields["port"], fields["setting"]))
    return sorted(found)


def run_check(node, admin):
    time.sleep(0.4)  # The cells share the processors
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", node.endpoint, "--key", admin, "check"],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return done.returncode, " ".join(done.stdout.split())


def block(cluster, admin, cell):
    name, way, load = cell.split("-")
    setting, port = PORTS[name]
    victim, *others = cluster.nodes.values()
    members = "{ %s }" % ", ".join(node.host for node in others)
    pairs = [(other, victim) if way == "in" else (victim, other) for other in others]
    expected = sorted((source.name, target.name, str(port), setting) for source, target in pairs)
    #  A member that cannot reach the control ports of the others cannot tell them why.
    asked = victim if (name, way) == ("control", "out") else others[1]
    sentence = re.compile(r"member %s cannot connect to [^;]*port %d \(%s\) of member %s"
                          % (pairs[0][0].name, port, setting, pairs[0][1].name))

    def is_named():
        status, text = run_check(asked, admin)
        return status == 1 and sentence.search(text)

    with traffic(cluster, others[0]) if load == "busy" else contextlib.nullcontext():
        firewall(victim, ["%s ip %s %s tcp dport %d drop" % (way, "saddr" if way == "in" else "daddr", members, port)])
        began = time.monotonic()
        wait("check names the port", is_named, FOUND_WITHIN)
        took = time.monotonic() - began
        wait("both pairs of members log it", lambda: len(logged(cluster, BLOCKED)) >= 2, FOUND_WITHIN)
        if os.environ.get("HOLD"):
            time.sleep(ROUND + 5)
            wait("check still names the port", is_named, 5)
        if name in ("client", "migration", "pubsub"):
            check("quarantined" not in run_check(asked, admin)[1], "a member is quarantined")
        firewall(victim, [])
        wait("the log says that the port works", lambda: len(logged(cluster, REACHABLE)) >= 2, FOUND_WITHIN)
    wait("check says healthy", lambda: run_check(asked, admin)[0] == 0, 90)
    for event in BLOCKED, REACHABLE:
        check(logged(cluster, event) == expected, "'%s' was logged for %s" % (event, logged(cluster, event)))
    return "found after %.1f s" % took


def disturb(cluster, start, kind):
    """Each disturbance lasts longer than it takes to find a blocked port."""
    victim, other, _ = cluster.nodes.values()
    if kind == "pause":
        victim.pause()
        time.sleep(FOUND_WITHIN)
        victim.resume()
    elif kind == "restart":
        victim.leave()
        time.sleep(FOUND_WITHIN)
        start(victim.name).ready()
    else:
        shape = ["tc", "qdisc", "add", "dev", "m1", "root", "tbf", "rate", "5mbit", "burst", "16kb", "latency", "300ms"]
        subprocess.run(shape, check=True)
        with traffic(cluster, other, 8000):
            time.sleep(FOUND_WITHIN + ROUND)
        subprocess.run(["tc", "qdisc", "delete", "dev", "m1", "root"], check=True)
    cluster.wait_safe(3, 90)
    check(not logged(cluster, BLOCKED), "false findings: %s" % logged(cluster, BLOCKED))
    return "no finding"


def play(cell):
    with tempfile.TemporaryDirectory() as directory:
        keys, admin = new_keys(directory)
        sets = {"node.keys": keys, "storage.actors": 2, "storage.log_bytes": 8 << 20}
        with AuthenticatedNet() as network, Cluster(partitions=6, sets=sets, net=network, context=client_context(admin),
                                                    profile=os.environ.get("PROFILE", "wan")) as cluster:
            def start(name):
                return cluster.start(name, "--set", "cluster.expect=3", "--data-dir", os.path.join(directory, name))

            cluster.add("n1", "n2", "n3")
            for node in [start(name) for name in cluster.nodes]:
                node.ready()
            cluster.wait_settled(3)
            result = disturb(cluster, start, cell) if cell in HARMLESS else block(cluster, admin, cell)
            print("result: " + result)


def play_apart(cell, hold):
    environment = dict(os.environ, CELL=cell, HOLD="1" if hold else "")
    del environment["CUTS"]  # So that it enters a separate network namespace
    done = subprocess.run([sys.executable, "-B", os.path.abspath(__file__)], env=environment, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=300 * PATIENCE, check=False)
    say("%s: %s" % (cell, done.stdout.partition("result: ")[2].strip() if done.returncode == 0 else done.stdout))
    return done.returncode == 0


def ports_main(cells, hold):
    """With `hold`, each firewall stays for another round after it was found."""
    net.enter()
    if os.environ.get("CUTS") != "namespaces" or not all(map(shutil.which, ("nft", "tc"))):
        print("this test needs network namespaces, tc and nftables")
        sys.exit(77)
    if os.environ.get("CELL"):
        play(os.environ["CELL"])
        return

    def scenario():
        with concurrent.futures.ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
            passed = list(pool.map(lambda cell: play_apart(cell, hold), cells))
        check(all(passed), "these cells have failed: " + " ".join(cell for cell, ok in zip(cells, passed) if not ok))
        return "%d cells" % len(cells)

    main("blocked ports", scenario, 240 + 30 * len(cells))


if __name__ == "__main__":
    ports_main(sys.argv[1:] or SELECTION, hold=False)
