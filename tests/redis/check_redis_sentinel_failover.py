#!/usr/bin/python3 -B
"""check_redis_sentinel_failover: SENTINEL FAILOVER and `zgrid failover` move the master, but only for an administrator.

SPDX-License-Identifier: MPL-2.0
"""
import servers
from sentinel_mode import NAME, ModeSite
from servers import check, say, wait
from wire import Error, Wire


def fail_over(site, member, name=NAME, admin=True):
    with site.connect(site.sentinels[member], admin) as sentinel:
        return sentinel.value("SENTINEL", "FAILOVER", name)


def check_error(reply, start):
    check(isinstance(reply, Error) and reply.startswith(start), "%r instead of %r" % (reply, start))


def reject_others(site):
    master = site.master()
    with Wire(site.sentinels["n1"], 30 * servers.PATIENCE) as anonymous:
        check(isinstance(anonymous.value("SENTINEL", "MASTERS"), list), "an anonymous client cannot look")
        check_error(anonymous.value("SENTINEL", "FAILOVER", NAME), "NOAUTH")
    check_error(fail_over(site, "n1", admin=False), "NOPERM")
    check_error(fail_over(site, "n1", "other"), "ERR No such master with that name")
    check(site.master() == master, "a rejected command has moved the master")


def move_through_each_sentinel(site):
    for member in site.names:
        former = site.master()
        with site.connect(site.servers[former]) as client:
            check(client.value("SET", "last", member) == b"OK", "a write fails")
        site.wait_safe(3)
        reply = fail_over(site, member)
        check(reply == b"OK", "%s replies %r" % (member, reply))
        wait("another master", lambda: site.master() not in (former, None), 30)
        site.wait_safe(3)
        with site.connect(site.servers[site.master()]) as client:
            check(client.value("GET", "last") == member.encode(), "the new master lacks a write")
        check(sum("audit" in line and "failover" in line.lower() for line in site.said(member).splitlines()) == 1,
              member + " has not audited the command once")


def move_with_the_tool(site):
    heir = next(name for name in site.names if name != site.master())
    site.tool("failover", heir)
    wait(heir + " to be the master", lambda: site.master() == heir, 30)


def lack_a_replica(site):
    site.tool("set", "copies", "1")
    wait("a single replica", lambda: all(len(site.state(node)["table"][0][3]) == 1 for node in site.living), 30)
    check_error(fail_over(site, "n1"), "NOGOODSLAVE No suitable replica to promote")


def scenario():
    with ModeSite({"gateway.sentinel_anonymous": "true"}) as site:
        site.serve()
        for step in reject_others, move_through_each_sentinel, move_with_the_tool, lack_a_replica:
            say(step.__name__)
            step(site)


servers.cluster.main("sentinel failover", scenario)
