#!/usr/bin/python3 -B
"""check_redis_rolling_restart: a planned stop costs clients nothing but a reconnection, and never the last replica.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import signal
import socket
import threading

import servers
from rolling import RedisClient, RollingSite
from servers import check, log_in, say, wait

KEYS = 64
VALUE_BYTES = 600000  # Two values exceed the log that a partition keeps for a missing replica
KEEPS_QUORUM = servers.cluster.KEEPS_QUORUM
WAITS_FOR_LEARNER = "still serving until another member has caught up"


class MigrationGate:
    """A proxy for a member's migration port, which passes nothing on until it is opened."""

    def __init__(self, host):
        self.target = (host, servers.cluster.free_ports(host, 1)[0])
        self.listener = socket.create_server((host, 0))
        self.flags = ("--set", "cluster.move_endpoint=tcp://%s:%d" % self.target,
                      "--set", "node.advertise_ports=%d=%d" % (self.target[1], self.listener.getsockname()[1]))

    def open(self):
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while True:
            caller, _ = self.listener.accept()
            try:
                member = socket.create_connection(self.target)
            except OSError:
                caller.close()
                continue
            for ends in (caller, member), (member, caller):
                threading.Thread(target=self._copy, args=ends, daemon=True).start()

    @staticmethod
    def _copy(source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def restart_under_load(site):
    load = site.load(key=site.admin_key)
    clients = [RedisClient(site, name) for name in site.names]
    for name in site.names:
        site.restart(name)
    load.finish(failures=0)
    for outcomes in map(RedisClient.finish, clients):
        say("Redis client: %s" % dict(outcomes))
        check(set(outcomes) == {"ok", "disconnected"} and outcomes["disconnected"] == 1, "a Redis client was disturbed")
    for name in site.names:
        check("have a new primary" not in site.said(name), "a stop caused a failover")


def stop_too_early(site):
    """Returns once n2 is waiting for n1, which cannot catch up until the returned gate is opened."""
    site.wait_safe(3, 60)
    site.nodes["n1"].leave()
    with log_in(site, site.nodes["n3"]) as client:
        for key in range(KEYS):
            check(client.value("SET", key, site.dice.randbytes(VALUE_BYTES)) == b"OK", "a write fails without n1")
    gate = MigrationGate(site.nodes["n1"].host)
    warnings = site.said("n2").count(WAITS_FOR_LEARNER)
    site.begin("n1", *gate.flags).ready()
    check(not site.probe("n1"), "n1 claims to have caught up")
    site.nodes["n2"].send(signal.SIGTERM)
    wait("n2 to say why it waits", lambda: site.said("n2").count(WAITS_FOR_LEARNER) > warnings, 30)
    return gate


def wait_for_the_learner(site):
    stop_too_early(site).open()
    check(site.nodes["n2"].process.wait(120) == 0, "n2 fails to stop")
    with log_in(site, site.nodes["n3"]) as client:
        check([client.value("STRLEN", key) for key in range(KEYS)] == [VALUE_BYTES] * KEYS, "keys are unavailable without n2")
    site.begin("n2").ready()


def interrupt_the_wait(site):
    gate = stop_too_early(site)
    check(site.nodes["n2"].leave(30) == 0 and "the wait was interrupted" in site.said("n2"), "a second signal has no effect")
    site.begin("n2").ready()
    gate.open()
    site.wait_safe(3, 60)


def stop_while_one_is_down(site):
    """Returns once n2 is waiting for n1, which has crashed."""
    site.wait_safe(3, 60)
    warnings = site.said("n2").count(KEEPS_QUORUM)
    site.nodes["n1"].kill()
    site.nodes["n2"].send(signal.SIGTERM)
    wait("n2 to say why it waits", lambda: site.said("n2").count(KEEPS_QUORUM) > warnings, 30)


def wait_for_the_failed_voter(site):
    stop_while_one_is_down(site)
    for name in "n2", "n3":
        with log_in(site, site.nodes[name]) as client:
            wait("a write through " + name, lambda: client.value("SET", "quorum", name) == b"OK", 30)
    check(site.nodes["n2"].alive, "n2 has not waited")
    site.begin("n1").ready()
    check(site.nodes["n2"].process.wait(120) == 0, "n2 fails to stop")
    with log_in(site, site.nodes["n3"]) as client:
        check(client.value("GET", "quorum") == b"n3", "the cluster does not work without n2")
    site.begin("n2").ready()


def interrupt_the_wait_for_the_voter(site):
    interruptions = site.said("n2").count("the wait was interrupted")
    stop_while_one_is_down(site)
    check(site.nodes["n2"].leave(30) == 0, "a second signal has no effect")
    check(site.said("n2").count("the wait was interrupted") > interruptions, "n2 has stopped for another reason")
    for node in [site.begin(name) for name in ("n1", "n2")]:
        node.ready()
    site.wait_safe(3, 60)


def stop_all(site):
    for node in site.living:
        node.send(signal.SIGTERM)
    for name, node in site.nodes.items():
        check(node.process.wait(60) == 0 and "stopping before" not in site.said(name), name + " waited for the others")


def scenario():
    with RollingSite(profile="lan") as site:
        site.serve()
        for step in (restart_under_load, wait_for_the_failed_voter, interrupt_the_wait_for_the_voter, wait_for_the_learner,
                     interrupt_the_wait, stop_all):
            say(step.__name__)
            step(site)


servers.cluster.main("rolling restart", scenario, 600)
