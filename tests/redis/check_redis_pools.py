#!/usr/bin/python3 -B
"""check_redis_pools: with authentication, a connection that stays silent beyond the handshake timeout still
works on both ports, with and without TLS. One that has begun a handshake is closed.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import ssl
import tempfile

import servers
from check_cluster_keys import context_of, tool
from servers import PATIENCE, Cluster, Wire, check

TLS_RECORD_START = b"\x16\x03\x01"


def check_pool(addresses: list, certificate: str, login: dict) -> None:
    context = ssl.create_default_context(cafile=certificate)
    with contextlib.ExitStack() as stack:
        def connect() -> list:
            return [stack.enter_context(Wire(address, 30 * PATIENCE)) for address in addresses]

        def encrypt(wires: list) -> list:
            for wire in wires:
                wire.socket = context.wrap_socket(wire.socket, server_hostname="localhost")
            return wires

        plain, encrypted, encrypted_later, unfinished = connect(), encrypt(connect()), connect(), connect()
        for wire in unfinished:
            wire.send(TLS_RECORD_START)
        for wire in unfinished:  # Their timeouts end after those of the others
            wire.is_closed()
        for wire in plain + encrypted + encrypt(encrypted_later):
            check(wire.value("GET", "key").startswith("NOAUTH"), "a silent client needs no login")
            check(wire.value("AUTH", login["user"], login["secret"]) == b"OK", "cannot log in")


def scenario() -> None:
    with tempfile.TemporaryDirectory() as folder:
        keys, admin = os.path.join(folder, "keys"), os.path.join(folder, "admin.key")
        os.environ["XDG_CONFIG_HOME"] = os.path.join(folder, "config")
        tool("keys", "new", keys, "--members", "127.0.3.1", "--key", admin)
        if not os.path.exists(os.path.join(keys, "tls.crt")):
            servers.absent("OpenSSL")
        with open(admin, encoding="ascii") as file:
            login = dict(line.split() for line in file)
        with Cluster(copies=1, sets={"node.keys": keys}, context=context_of(admin)) as cluster:
            cluster.add("n1")
            host = cluster.nodes["n1"].host
            gateway = (host, servers.cluster.free_ports(host, 1)[0])
            node = cluster.start("n1", "--set", "cluster.bootstrap=yes",
                                 "--set", "gateway.endpoint=tcp://%s:%d" % gateway)
            node.ready()
            check_pool([(host, node.client_port), gateway], os.path.join(keys, "tls.crt"), login)


servers.cluster.main("connection pools", scenario)
