#!/usr/bin/python3 -B
"""check_redis_outage: a failover disconnects no Redis client. A member that has lost its quorum disconnects them and closes
its Redis-only port, and takes them back when the quorum returns.

SPDX-License-Identifier: MPL-2.0
"""
import socket

import servers
from servers import Wire, check, wait
from secured import SecuredSite
from wire import plain

PATIENCE = 30 * servers.PATIENCE


def log_in(site, address):
    with open(site.app_key, encoding="ascii") as file:
        secret = dict(line.split() for line in file)["secret"]
    wire = Wire(address, PATIENCE)
    check(wire.value("AUTH", "app", secret) == b"OK", "cannot log in")
    return wire


def is_listening(address):
    try:
        socket.create_connection(address, PATIENCE).close()
    except ConnectionRefusedError:
        return False
    return True


def check_failover(site, member, victim, address):
    with log_in(site, address) as worker, log_in(site, address) as producer:
        worker.send(b"BRPOP jobs 0\r\n")
        victim.kill()
        wait("all partitions fail over", lambda: producer.value("DBSIZE") == 0, 30)
        check(producer.value("LPUSH", "jobs", "first") == 1, "%s does not serve after the failover" % member.name)
        check(plain(worker.reply()) == [b"jobs", b"first"], "the worker did not get its job")


def check_outage(site, member, last_peer, address):
    with log_in(site, address) as worker, log_in(site, address) as idle:
        worker.send(b"BRPOP jobs 0\r\n")
        last_peer.kill()
        check(worker.is_closed() == b"", "the blocked worker got a reply")
        wait("the Redis-only port refuses connections", lambda: not is_listening(address), 10)
        idle.send(b"GET k\r\n")
        check(idle.is_closed().startswith(b"-CLUSTERDOWN"), "an idle client was not sent away")
    with log_in(site, (member.host, member.client_port)) as operator:
        check(b"cluster_state:fail" in operator.value("CLUSTER", "INFO"), "the client port does not report the outage")


def scenario():
    with SecuredSite(sets={"node.routers": 2}) as site:
        ports = {name: servers.cluster.free_ports(node.host, 1)[0] for name, node in site.nodes.items()}
        for name, node in site.nodes.items():
            site.begin(name, "--set", "gateway.endpoint=tcp://%s:%d" % (node.host, ports[name]))
        site.begin_all()
        site.wait_safe(3)
        coordinator = site.coordinator()
        member, last_peer = (node for node in site.living if node is not coordinator)
        address = member.host, ports[member.name]
        check_failover(site, member, coordinator, address)
        check_outage(site, member, last_peer, address)
        site.begin_all()
        wait("the Redis-only port accepts connections again", lambda: is_listening(address), 30)
        with log_in(site, address) as client:
            wait("a write succeeds", lambda: client.value("SET", "k", "v") == b"OK", 30)


servers.cluster.main("Redis clients of a member without a quorum", scenario)
