#!/usr/bin/python3 -B
"""check_client_cut_off: all five clients keep their entries alive through another member when theirs is cut off.

The member still answers the clients' probes. Its lease is so long that it does not call itself isolated during the test, and
nobody takes over its partitions. A client has less than a second to spare, so a loaded machine can make an entry lapse, and
such a client gets further attempts. The scenarios in clients/cases.json check the exact timing on a simulated clock.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import subprocess
import sys
import tempfile
import time

import net

net.enter()
if os.environ.get("CUTS") != "namespaces":
    print("this test needs network namespaces, because proxies do not block forwarded requests")
    sys.exit(77)

from registrants import Registrants, commands  # noqa: E402
from cluster import PATIENCE, Failed, main, say, wait, zgp  # noqa: E402
from secured import SecuredSite  # noqa: E402

TTL_SECONDS = 3  # The registrants' TTL
ATTEMPTS = 6
SETTINGS = {"cluster.lease": 60000, "cluster.detection": 60000}


def block_storage_endpoints(node):
    """Acts as a firewall that lets clients reach only the public endpoint, so that they depend on their router."""
    subprocess.run(["ip", "rule", "add", "iif", "lo", "to", node.host, "ipproto", "tcp", "dport",
                    "%d-65534" % (node.client_port + 1), "prohibit"], check=True)


def lapsed_entries(site, peer, prefix, installed):
    """Starts these clients on n1, cuts that member off, and returns the clients whose entries did not survive."""
    def versions():
        return {name: peer.ask("GET", "services", prefix + name).version for name in installed}

    with contextlib.ExitStack() as stack:
        clients = Registrants()
        clients.start(stack, installed, site.url("n1"))
        clients.ask("open services %sNAME" % prefix)
        clients.expect("entries are up", is_up=True)
        before = versions()
        site.net.cut(["n1"], ["n2", "n3"])
        stack.callback(site.net.heal)
        #  A client is up for one TTL after it has sent a successful renewal, so after this time only a new one counts.
        expired_at = time.monotonic() + TTL_SECONDS
        wait("one TTL has passed", lambda: time.monotonic() > expired_at, 2 * TTL_SECONDS)
        late = clients.others(is_up=True)
        after = versions()
        return {name: command for name, command in installed.items() if name in late or after[name] != before[name]}


def scenario():
    with contextlib.ExitStack() as stack:
        left = dict(commands(stack.enter_context(tempfile.TemporaryDirectory())))
        site = stack.enter_context(SecuredSite(SETTINGS, copies=1, net=stack.enter_context(net.Net())))
        site.serve()
        primary = site.nodes["n2"]
        tag = next(tag for tag in zgp.tag_for_each_partition(site.partitions) if site.primary(tag) is primary)
        block_storage_endpoints(primary)
        peer = stack.enter_context(zgp.Peer(site.context, primary.endpoint, 20 * PATIENCE))
        for attempt in range(ATTEMPTS):
            if not (left := lapsed_entries(site, peer, "%s/%d/" % (tag.decode(), attempt), left)):
                return
            say("these entries lapsed: %s" % ", ".join(left))
        raise Failed("these clients lost their entries in every attempt: %s" % ", ".join(left))


main("kept entries when their member is cut off", scenario, 240)
