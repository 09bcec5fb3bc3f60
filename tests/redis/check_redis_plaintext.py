#!/usr/bin/python3 -B
"""check_redis_plaintext: with gateway.plaintext, an application that sends only `AUTH password` works from another host,
while the other protocols stay protected.

The test runs in its own network namespace, where it can give the members addresses that are not loopback addresses.

SPDX-License-Identifier: MPL-2.0
"""
import http.client
import os
import subprocess
import sys

import servers
from wire import Error, Wire
import net
from cluster import Node, check, main, wait
from operated import OperatedSite

PASSWORD = "the old requirepass"
ZGRID = os.path.join(servers.BUILD, "zgrid")


class RemoteSite(OperatedSite):
    def add(self, *names):
        for number, name in enumerate(names, 1):
            host = "10.82.0.%d" % number
            subprocess.run(["ip", "address", "add", host, "dev", "lo"], check=True)
            self.nodes[name] = Node(self, name, host)

    def start(self, name, *flags):
        return super().start(name, "--set", "http.endpoint=tcp://%s:8080" % self.nodes[name].host, *flags)


def expect_error(reply, start):
    check(isinstance(reply, Error) and start in str(reply), "expected %s, but got %r" % (start, reply))


def run_anonymously(endpoint, *words):
    return subprocess.run([ZGRID, "-s", endpoint, "--timeout", "2s", *words], capture_output=True, text=True, timeout=60,
                          check=False)


def try_application(site):
    node = site.nodes["n1"]
    with Wire((node.host, node.client_port), 30) as sentinel:
        host, port = wait("a master", lambda: sentinel.value("SENTINEL", "get-master-addr-by-name", "mymaster"), 60)
        check(sentinel.value("AUTH", PASSWORD) == b"OK", "the Sentinel rejects the password")
    with Wire((host.decode(), int(port)), 30) as master:
        expect_error(master.value("GET", "session"), "NOAUTH")
        expect_error(master.value("AUTH", "another password"), "WRONGPASS")
        check(master.value("AUTH", PASSWORD) == b"OK", "the master rejects the password")
        check(master.value("SET", "session", "private") == b"OK", "cannot write")
        check(b"role:master" in master.value("INFO", "replication"), "INFO does not show a master")
    with Wire((host.decode(), int(port)), 30) as master:
        master.value("HELLO", "2", "AUTH", "default", PASSWORD)
        check(master.value("GET", "session") == b"private", "HELLO does not log in")


def try_other_protocols(site):
    node = site.nodes["n1"]
    done = run_anonymously(node.endpoint, "get", "session")
    check(done.returncode != 0 and "private" not in done.stdout, "the native protocol needs no key")
    check(site.tool("n1", "get", "session") == (0, "private\n"), "the administrator cannot read")
    connection = http.client.HTTPConnection(node.host, 8080, timeout=30)
    connection.request("GET", "/metrics")
    check(b"must use TLS" in connection.getresponse().read(), "HTTP works without TLS")
    connection.close()
    check("password" not in site.tool("n1", "check")[1], "check warns about a safe setup")


def try_without_the_setting(site):
    node = site.nodes["n3"]
    node.leave()
    site.begin("n3", "--set", "gateway.plaintext=false").ready(60)
    with Wire((node.host, node.client_port), 30) as sentinel:
        expect_error(sentinel.value("AUTH", PASSWORD), "must use TLS")


def scenario():
    settings = {"gateway.mode": "sentinel", "gateway.plaintext": "true", "gateway.sentinel_anonymous": "true"}
    with RemoteSite(sets=settings) as site:
        subprocess.run([ZGRID, "keys", "user", "default", "read,write,publish,subscribe:*", "monitor", "--password",
                        "--dir", site.path("keys")], input=PASSWORD + "\n", text=True, timeout=60, check=True)
        site.begin_all()
        try_application(site)
        try_other_protocols(site)
        try_without_the_setting(site)


net.enter()
if os.environ.get("CUTS") != "namespaces":
    print("this test needs a network namespace")
    sys.exit(77)
main("Redis logins without TLS", scenario)
