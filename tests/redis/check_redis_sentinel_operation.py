#!/usr/bin/python3 -B
"""check_redis_sentinel_operation: a healthy start and join are quiet, the tool names the master, a join or a replica's
restart leaves the master alone, and only the subscribers that have lost messages are disconnected.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import pty
import re
import select
import subprocess

import servers
from sentinel_mode import ModeSite
from servers import check, wait
from wire import plain, request

#  The long lease lets a paused member keep its quorum, and with it the subscribers that have lost nothing.
SETTINGS = {"pubsub.queue_bytes": 1 << 20, "cluster.lease": 30000, "cluster.detection": 30000, "cluster.partitions": 61,
            "cluster.copies": 2}


def start_one_by_one(site):
    """The second member probes the first, and both have to wait for the third."""
    for name in "n1", "n2":
        site.begin(name)
        wait(name + " waits", lambda name=name: "waiting for a cluster" in site.said(name), 30)
    site.begin("n3")
    for node in site.nodes.values():
        node.ready()
    site.wait_settled(3)


def join(site):
    master = site.master()
    site.add("n4")
    host = site.nodes["n4"].host
    site.servers["n4"] = (host, servers.cluster.free_ports(host, 1)[0])
    site.begin("n4").ready(90)
    wait("a replica has moved", lambda: any("dropped a surplus replica" in site.said(name) for name in site.nodes), 60)
    site.wait_settled(4)
    check(site.master() == master, "a join has moved the master")


def check_logs(site):
    for name in site.nodes:
        warnings = re.findall(r"warning (?:rejected|partitions|waiting .* seconds=\d\b).*", site.said(name))
        check(not warnings, "%s: %s" % (name, warnings))


def status_on_terminal(site):
    ours, theirs = pty.openpty()
    subprocess.run([os.path.join(servers.BUILD, "zgrid"), "--server", site.endpoints, "--key", site.admin_key, "status"],
                   stdout=theirs, check=True)
    os.close(theirs)
    with open(ours, encoding="utf-8") as terminal:
        return [terminal.readline().split() for _ in range(2)]


def check_tool(site):
    master = site.master()
    line = ["master", master, "at", "tcp://%s:%d" % site.servers[master]]
    health, second = status_on_terminal(site)
    check(health[0] == "health" and second == line, "the status opens with %s and %s" % (health, second))
    piped = site.tool("status").splitlines()
    check(piped[0].startswith("cluster") and piped[-1].split() == line, "the status in a pipe is %s" % piped)
    roles = {row.split()[0]: row.split()[-1] for row in site.tool("members").splitlines()[1:]}
    check(roles == {name: "master" if name == master else "replica" for name in site.nodes}, "the roles are %s" % roles)
    members = json.loads(site.tool("--json", "members"))
    check([member["name"] for member in members if member["master"]] == [master], "the members are %s" % members)


def check_overflow(site):
    master = site.master()
    replica = next(name for name in site.nodes if name != master)
    with contextlib.ExitStack() as stack:
        publisher, victim, bystander = (stack.enter_context(site.connect(site.servers[name]))
                                        for name in (master, replica, replica))
        victim.value("SUBSCRIBE", "flood")
        bystander.value("SUBSCRIBE", "calm")
        site.nodes[replica].pause()
        for _ in range(24):
            publisher.value("PUBLISH", "flood", b"x" * (1 << 20))
        site.nodes[replica].resume()
        check(victim.is_closed().count(b"flood") < 24, "no message was lost")
        publisher.value("PUBLISH", "calm", "hello")
        check(plain(bystander.reply()) == [b"message", b"calm", b"hello"], "the other subscriber was disturbed")


def check_publisher_ends(site, is_planned):
    """Only a planned stop proves that the member's last messages have arrived."""
    master = site.master()
    replica = next(name for name in site.nodes if name != master)
    with site.connect(site.servers[master]) as subscriber:
        subscriber.value("SUBSCRIBE", "last")
        for _ in range(2):
            with site.connect(site.servers[replica]) as publisher:
                publisher.value("PUBLISH", "last", "words")
            check(plain(subscriber.reply()) == [b"message", b"last", b"words"], "the subscriber was disturbed")
            (site.nodes[replica].leave if is_planned else site.nodes[replica].kill)()
            site.begin(replica).ready(90)
            if not is_planned:
                subscriber.is_closed()
                return


def check_first_publisher(site):
    """A replica must not acknowledge messages whose loss the paused member would not notice."""
    master = site.master()
    replica, paused = [name for name in site.nodes if name != master][:2]
    site.nodes[replica].leave()
    site.begin(replica).ready(90)
    site.wait_settled(4)
    check(site.master() == master, "a replica's restart has moved the master")
    with site.connect(site.servers[replica]) as publisher:
        publisher.value("PING")
        site.nodes[paused].pause()
        publisher.send(request("PUBLISH", "first", "words"))
        is_early = select.select([publisher.socket], [], [], 0.5)[0]
        site.nodes[paused].resume()
        check(not is_early, "the first message was acknowledged before all members knew of its publisher")
        check(plain(publisher.reply()) == 0, "the first message was not acknowledged")


def dropped_subscribers(site):
    return sum(node.ask(10, "STATS").value["gateway_subscribers_dropped"] for node in site.living)


def scenario():
    with ModeSite(SETTINGS) as site:
        start_one_by_one(site)
        with contextlib.ExitStack() as stack:
            for name in site.nodes:
                stack.enter_context(site.connect(site.servers[name])).value("PSUBSCRIBE", "*")
                with site.connect(site.servers[name]) as publisher:
                    publisher.value("PUBLISH", "news", "hello")
            join(site)
        check(dropped_subscribers(site) == 0, "a join has disconnected subscribers")
        check_logs(site)
        check_tool(site)
        check_overflow(site)
        check(dropped_subscribers(site) == 1, "the disconnect was not counted")
        check_publisher_ends(site, is_planned=True)
        check_publisher_ends(site, is_planned=False)
        check_first_publisher(site)


servers.cluster.main("operating sentinel mode", scenario)
