#!/usr/bin/python3 -B
"""check_operations: the examples in the guides for operators work as written (guides.py), one page after another, on a
cluster of three machines with persistence and authentication, and on a spare machine (machines.py).

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import re
import shutil
import signal

import msgpack
import zmq

from check_cluster_keys import context_of
from cluster import SOURCE, check, say, wait
from guides import CLUSTER_PAGES, read_blocks
from machines import machines_main, play_block


def check_ports(machine):
    """The table in the deployment guide lists every port that other machines can reach."""
    with open(os.path.join(SOURCE, "doc", "deploying.md"), encoding="utf-8") as manual:
        rows = re.findall(r"^\| (\d{4}[^|]*)\|", manual.read(), re.M)
    known = {int(port) for row in rows for port in re.findall(r"\d{4}", row)}
    known |= {int(row.split()[0]) + more for row in rows if "and up" in row for more in range(64)}
    open_ports = {int(port) for port in re.findall(r"LISTEN +\d+ +\d+ +(?!127\.)\S+:(\d+) ", machine.run("ss -ltn"))}
    check(open_ports and open_ports <= known, "ports that the guide does not list: %s" % (open_ports - known))


def check_names(machine):
    """A member keeps its name when it restarts."""
    def names():
        return sorted(member["name"] for member in json.loads(machine.run("ssh 10.77.1.2 zgrid --json members")))
    before = names()
    machine.run("systemctl restart zgridd\nuntil ssh 10.77.1.2 zgrid safe; do sleep 0.2; done")
    check(names() == before and len(set(before)) == 3, "members were named %s, and are now %s" % (before, names()))


def check_key_modes(machine):
    """After all rotations, the service can still read the secrets, and other users cannot."""
    modes = machine.run("cd /etc/zgrid/keys && stat -c '%G %a' cluster.key users tls.key")
    check(modes == "zgrid 640\n" * 3, "modes of the keys: " + modes)


def check_slow_client(machine):
    """A client that requests a lot and reads nothing can be found as the troubleshooting guide says."""
    machine.run("head -c 1000000 /dev/zero | zgrid put large -\n")
    key = os.path.join(machine.folder, ".config", "zgrid", "default.key")
    with context_of(key) as context, context.socket(zmq.DEALER) as lazy:
        lazy.setsockopt(zmq.LINGER, 0)
        lazy.setsockopt(zmq.RCVHWM, 1)
        lazy.connect("tcp://%s:3320" % machine.address)
        for number in range(1, 101):
            lazy.send(b"ZG\x01" + msgpack.packb([number, "GET", "default", "large"]))
        wait("the client that does not read is seen", lambda: re.search(
            r"^\d+ +[1-9]\d* +%s:3320 " % re.escape(machine.address), machine.run("ss -tn state established"), re.M), 20)


def crash(machines):
    for machine in machines:
        os.kill(machine.pid(), signal.SIGKILL)
    for machine in machines:
        wait("%s is off" % machine.name, lambda: "dead" in machine.run("systemctl status zgridd || true"), 20)


def check_orders(machine):
    check(machine.run("zgrid --map orders get 1") == "apple\n", "an entry was lost")
    check(int(machine.run("zgrid --map orders ttl 2")) > 3000000, "a TTL was lost")


def prepare(machines, heading):
    """Causes the situation that a section of the operations guide deals with."""
    if heading == "Replacing a machine":
        crash(machines[2:3])
        machines[2].run("rm -r /var/lib/zgrid/*")
    elif heading == "Replacing the first machine":
        crash(machines[:1])
        machines[0].run("rm -r /var/lib/zgrid/* /etc/zgrid/* .config/zgrid")
    elif heading == "Restore":
        machines[0].run("zgrid --map orders put 1 mistake")
    elif heading == "Recovering from a power failure":
        crash(machines[:3])
        for machine in machines[:3]:
            machine.run("systemctl start --no-block zgridd")


def play(machines, _):
    first = machines[0]
    for machine in machines:
        machine.install_package()
    prepared = set()
    for page in CLUSTER_PAGES:
        for block in read_blocks(page):
            if block.heading not in prepared:
                if page == "doc/operations.md":
                    check_orders(first)
                    prepare(machines, block.heading)
                prepared.add(block.heading)
                say("%s: %s" % (page, block.heading))
            if "promtool" in block.text and not shutil.which("promtool"):
                say("%s: skipped, because promtool is not installed" % block.place)
            else:
                play_block(machines, block)
        if page == "doc/deploying.md":
            check_names(machines[2])
            first.run("zgrid --map orders put 1 apple\nzgrid --map orders put 2 pear --ttl 1h\n")
    check({"Replacing a machine", "Replacing the first machine", "Restore", "Recovering from a power failure"} <= prepared,
          "a section was renamed")
    check_orders(first)
    check_ports(machines[1])
    check_key_modes(machines[1])
    check_slow_client(first)


if __name__ == "__main__":
    machines_main("the guides for operators", play, network=True, count=4)
