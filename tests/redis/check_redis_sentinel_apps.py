#!/usr/bin/python3 -B
"""check_redis_sentinel_apps: libraries that use the members as Sentinels resume their work while their member is cut off or
dead, and lose no acknowledged write. Arguments select libraries, and PARTITIONS sets cluster.partitions (default: 1).
bench/sentinel measures the downtime.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import subprocess
import sys

import servers  # This puts tests/system on the path
import net
from guides import read_blocks
from sentinel_apps import FAILURES, LIBRARIES, Workload
from sentinel_sites import DATA_PORT, SecureNet, Zgrid


class Monitored(Zgrid):
    permissions = (*Zgrid.permissions, "monitor")  # For CLIENT LIST


def check_haproxy(site: Zgrid) -> None:
    """With the guide's configuration, a client that is blocked on a frozen member is disconnected, and can reconnect."""
    text = next(block.text for block in read_blocks("doc/sentinel.md") if block.language == "haproxy")
    text = re.sub(r"server (n\d) [\d.]+", lambda match: f"server {match[1]} {site.net.hosts[match[1]]}", text)
    with open(site.path("haproxy.cfg"), "w", encoding="ascii") as file:
        file.write(text.replace("default-server", "default-server check-ssl ca-file tls.crt"))
    address = "127.0.0.1", 6380
    with subprocess.Popen(["haproxy", "-db", "-f", file.name], cwd=site.keys) as proxy, contextlib.ExitStack() as stack:
        stack.callback(proxy.kill)
        servers.wait("a write through HAProxy", lambda: site.ask(*address, "SET", "proxied", "yes") == b"OK", 30)
        worker = stack.enter_context(site.connect(*address))
        worker.value("CLIENT", "SETNAME", "proxied")
        worker.send(b"BLPOP nothing 0\r\n")
        next(node for node in site.living if b"name=proxied" in site.ask(node.host, DATA_PORT, "CLIENT", "LIST")).pause()
        servers.check(worker.is_closed() == b"", "the blocked client got a reply")
        servers.wait("a read through HAProxy", lambda: site.ask(*address, "GET", "proxied") == b"yes", 60)


def scenario() -> str:
    servers.need("haproxy")
    libraries = []
    for name in sys.argv[1:] or LIBRARIES:
        if LIBRARIES[name].installed:
            libraries.append(LIBRARIES[name])
        elif LIBRARIES[name].has_toolchain:
            servers.absent(f"{name} (tests/redis/recipes/install.sh)")
        elif sys.argv[1:]:
            sys.exit(77)
        else:
            servers.say(f"{name} is left out")
    with SecureNet() as network, Monitored(network, int(os.environ.get("PARTITIONS", "1"))) as site, Workload(site) as workload:
        site.serve()
        workload.start(libraries)
        for failure in FAILURES:
            #  After a shorter cut, the old member may still acknowledge a job that Celery has dropped (doc/queues.md).
            for name, outcome in workload.endure(failure, 12 if failure == "cut" else 0).items():
                servers.say(f"{name}: {outcome}")
                servers.check(outcome.lost == 0, f"{name} lost {outcome.lost} acknowledged writes")
        if LIBRARIES["bullmq"] in libraries:
            servers.wait("the primary lists the BullMQ worker", lambda: (address := site.primary_address())
                         and b"name=bull:" in (site.ask(*address, "CLIENT", "LIST") or b""), 30)
        workload.close()
        check_haproxy(site)
    return f"{len(libraries)} libraries"


net.enter()
if os.environ.get("CUTS") != "namespaces":
    print("this test needs network namespaces")
    sys.exit(77)
servers.cluster.main("Sentinel applications", scenario, 600)
