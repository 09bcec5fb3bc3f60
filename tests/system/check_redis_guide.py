#!/usr/bin/python3 -B
"""check_redis_guide: the production steps of doc/sentinel.md move a Redis server's data to three machines, and the
application then survives the loss of the master. check_guides.py runs the examples of that page that need one machine.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import re
import shutil
import signal
import sys
from typing import Any

from cluster import check, wait
from guides import install_python, read_blocks
from machines import Machine, machines_main, play_block

REDIS = shutil.which("redis-server") or shutil.which("redis-check-rdb")  # Debian's redis-tools has only the second name.
READ_BACK = """
master = sentinel.master_for("mymaster")
assert master.get("imported") == b"yes" and master.ttl("imported") > 0 and master.client_list()
"""


def start_redis(machine: Machine) -> None:
    machine.shell.run(f"(exec -a redis-server {REDIS} --protected-mode no --save '') > redis.log &\n"
                      "until redis-cli set imported yes ex 3600; do sleep 0.1; done\n")


def check_ports(machine: Machine) -> None:
    """Every port that other machines can reach is in the guide's table."""
    listed = {6379, 26379, 9320, 3321, 3330, 3331, 3332, *range(3400, 3464), *range(3500, 3564)}
    found = {int(port) for port in re.findall(r"LISTEN +\d+ +\d+ +(?!127\.)\S+:(\d+) ", machine.run("ss -ltn"))}
    check({6379, 26379} <= found <= listed, f"the member listens on {found}")


def check_failover(machines: list[Machine], program: str) -> None:
    first = machines[0]
    members = json.loads(first.run("zgrid --json members"))
    name, = [member["name"] for member in members if member["master"]]
    master, = [machine for machine in machines if name.startswith(machine.name + "-")]
    os.kill(master.pid(), signal.SIGKILL)
    run = "python3 " + first.shell.save("application.py", program + READ_BACK)
    wait("the application works again", lambda: "works" in first.shell.run(f"if {run}; then echo works; fi"), 30)
    master.run("test -e /var/lib/zgrid-state/joined")


def play(machines: list[Machine], _: Any) -> None:
    for machine in machines[:3]:
        machine.install_package()
    start_redis(machines[3])
    install_python(os.path.join(machines[0].folder, "bin"))
    blocks = [block for block in read_blocks("doc/sentinel.md") if "on" in block.marks]
    for block in blocks:
        play_block(machines, block)
    partitions = json.loads(machines[0].run("zgrid --json partitions"))
    check(len(partitions) == 1, f"the cluster has {len(partitions)} partitions")
    wait("all three members hold the data",
         lambda: len(json.loads(machines[0].run("zgrid --json partitions"))[0]["copies"]) == 3, 30)
    machines[0].run("systemctl start zgrid-backup\nls /var/backups/zgrid/*/manifest")
    check_ports(machines[1])
    check_failover(machines[:3], next(block.text for block in blocks if block.language == "python"))


if __name__ == "__main__":
    if not REDIS:
        print("the guide needs redis-tools")
        sys.exit(77)
    machines_main("the guide for Redis applications", play, network=True, count=4)
