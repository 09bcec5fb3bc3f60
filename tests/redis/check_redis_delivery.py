#!/usr/bin/python3 -B
"""check_redis_delivery: a blocking pop removes its job only if the reply arrives, over TCP, TLS and a Unix socket.

SPDX-License-Identifier: MPL-2.0
"""
import functools
import os
import socket
import ssl
import tempfile

import servers
from servers import Cluster, Wire, check, wait
import sandbox
from check_cluster_keys import context_of, tool

LEASE_MS = 1000
MEMBERS = ("--members", "127.0.3.1")
LARGER_THAN_A_RECEIVE_BUFFER = b"x" * (1 << 20)


class Client(Wire):
    """A connection that is logged in. `address` is a path for a Unix socket."""

    def __init__(self, address, secret, certificate=None):
        self.have, self.at = b"", 0
        self.socket = socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET)
        self.patience(30 * servers.PATIENCE)
        self.socket.connect(address)
        if certificate:
            self.socket = ssl.create_default_context(cafile=certificate).wrap_socket(self.socket, server_hostname=address[0])
        check(self.value("AUTH", "app", secret) == b"OK", "cannot log in")


def block(connect, control):
    worker = connect()
    worker.send(b"BLPOP jobs 0\r\n")
    wait("the worker blocks", lambda: b"blocked_clients:1" in control.value("INFO", "clients"), 10)
    return worker


def check_job_returns(control, job, cause):
    check(control.value("BLPOP", "jobs", 20 * servers.PATIENCE) == [b"jobs", job], "the job was lost after " + cause)


def check_silent_machine(connect, control):
    with block(connect, control) as worker:
        sandbox.filter_packets("tcp dport %d drop" % worker.socket.getsockname()[1])
        control.value("RPUSH", "jobs", "silent")
        wait("the job is taken", lambda: control.value("LLEN", "jobs") == 0, 10)
        check_job_returns(control, b"silent", "its worker's machine fell silent")
        sandbox.filter_packets()


def check_reset(connect, control, job):
    """The worker dies after the first byte of the reply."""
    with block(connect, control) as worker:
        control.value("RPUSH", "jobs", job)
        worker.socket.recv(1)
    check_job_returns(control, job, "a reset")


def check_arrival(connect, control):
    """The member closes the connection before the worker's delayed acknowledgement would have been sent."""
    with connect() as worker:
        control.value("RPUSH", "jobs", "done")
        worker.send(b"BLPOP jobs 0\r\nQUIT\r\n")
        check(worker.is_closed().endswith(b"done\r\n+OK\r\n"), "the worker did not get its job")
    check(control.value("BLPOP", "jobs", str(2.5 * LEASE_MS / 1000)) is None, "a job that had arrived came back")


def scenario():
    with tempfile.TemporaryDirectory() as folder:
        keys, admin, app, path = (os.path.join(folder, name) for name in ("keys", "admin.key", "app.key", "socket"))
        tool("keys", "new", keys, *MEMBERS, "--key", admin)
        certificate = os.path.join(keys, "tls.crt")
        if not os.path.exists(certificate):
            servers.absent("OpenSSL")
        tool("keys", "user", "app", "read,write:default", "monitor", "--dir", keys, *MEMBERS, "--key", app)
        with open(app, encoding="ascii") as file:
            secret = dict(line.split() for line in file)["secret"]
        with Cluster(copies=1, sets={"node.keys": keys, "gateway.pop_lease": LEASE_MS}, context=context_of(admin)) as cluster:
            cluster.add("n1")
            address = cluster.nodes["n1"].host, cluster.nodes["n1"].client_port
            cluster.start("n1", "--set", "cluster.bootstrap=yes", "--client", "ipc://" + path,
                          "--set", "gateway.endpoint=tcp://%s:%d" % address).ready()
            with Client(address, secret) as control:
                for name, target, trusted in ("TCP", address, None), ("TLS", address, certificate), ("Unix", path, None):
                    servers.say(name)
                    connect = functools.partial(Client, target, secret, trusted)
                    if target is address:
                        check_silent_machine(connect, control)
                    check_reset(connect, control, LARGER_THAN_A_RECEIVE_BUFFER if target is address else b"small")
                    check_arrival(connect, control)


sandbox.enter()
servers.cluster.main("delivery of popped jobs", scenario)
