#!/usr/bin/python3 -B
"""check_confine: three members with keys, TLS, storage, scripts, HTTP and log files work under the SystemCallFilter of the
unit, and make no call that it refuses.

SPDX-License-Identifier: MPL-2.0
"""
import base64
import ctypes
import glob
import os
import shutil
import signal
import socket
import ssl
import sys
import tempfile
import urllib.request

from cluster import SANITIZED, SOURCE, Cluster, check, free_ports, main, say, wait
from check_cluster_keys import context_of, log_of, tool
from check_tls import ask

LIMIT = [sys.executable, "-B", os.path.join(SOURCE, "tests", "system", "confine.py"),
         os.path.join(SOURCE, "packaging", "zgridd.service.in")]
NAMES = ("n1", "n2", "n3")


def need_filter():
    """Skips the test where calls cannot be limited, or are not the program's own."""
    missing = None
    if SANITIZED:
        missing = "sanitizers make calls that the unit refuses"
    elif not shutil.which("systemd-analyze"):
        missing = "systemd-analyze, which knows systemd's groups of calls, is not installed"
    try:
        ctypes.CDLL("libseccomp.so.2")
    except OSError:
        missing = "libseccomp is not installed"
    if missing:
        print(missing)
        sys.exit(77)


def start(cluster, folder, name):
    """A member that does all that the unit lets it do."""
    node = cluster.nodes[name]
    files = [word for kind, place in (("storage.path", name), ("log.file", name + ".log"))
             for word in ("--set", "%s=%s" % (kind, os.path.join(folder, place)))]
    cluster.start(name, "--set", "gateway.endpoint=tcp://%s:%d" % (node.host, node.redis),
                  "--set", "http.endpoint=tcp://%s:%d" % (node.host, node.http), *files)


def use(node, keys, secret):
    """A script over TLS, and HTTPS."""
    context = ssl.create_default_context(cafile=os.path.join(keys, "tls.crt"))
    with context.wrap_socket(socket.create_connection((node.host, node.redis), 20), server_hostname=node.host) as link:
        ask(link, b"AUTH app " + secret.encode(), b"+OK\r\n")
        ask(link, b"EVAL \"redis.log(3, 'said by a script') return redis.call('SET', KEYS[1], 'v')\" 1 k", b"+OK\r\n")
    user = base64.b64encode(("app:" + secret).encode()).decode()
    request = urllib.request.Request("https://%s:%d/metrics" % (node.host, node.http), headers={"Authorization": "Basic " + user})
    with urllib.request.urlopen(request, context=context, timeout=20) as answer:
        check(b"zgrid_safe" in answer.read(), "/metrics")


def play_in(folder):
    keys, admin, app = (os.path.join(folder, name) for name in ("keys", "admin.key", "app.key"))
    with Cluster(sets={"node.keys": keys, "cluster.expect": 3}) as cluster:
        cluster.add(*NAMES)
        hosts = ",".join(node.host for node in cluster.nodes.values())
        tool("keys", "new", keys, "--members", hosts, "--key", admin)
        tool("keys", "user", "app", "read,write:default", "monitor", "--dir", keys, "--members", hosts, "--key", app)
        cluster.context.destroy()
        cluster.context = context_of(admin)
        with open(app, encoding="ascii") as file:
            secret = dict(line.split() for line in file)["secret"]
        for node in cluster.nodes.values():
            node.where, (node.redis, node.http) = LIMIT, free_ports(node.host, 2)
            start(cluster, folder, node.name)
        for node in cluster.nodes.values():
            node.ready()
        cluster.wait_safe(3)
        load = cluster.load(key=admin)
        for node in cluster.nodes.values():
            use(node, keys, secret)
        say("three members under the filter")
        #  As logrotate does
        log = os.path.join(folder, "n1.log")
        os.rename(log, log + ".1")
        cluster.nodes["n1"].send(signal.SIGHUP)
        wait("the log is opened anew", lambda: os.path.exists(log), 20)
        tool("-s", cluster.endpoints, "--key", admin, "reload")
        tool("-s", cluster.endpoints, "--key", admin, "backup", os.path.join(folder, "backup"), "--fast")
        for end in ("kill", "leave"):
            check(not getattr(cluster.nodes["n3"], end)(), "n3 does not end well")
            start(cluster, folder, "n3")
            cluster.nodes["n3"].ready()
            cluster.wait_safe(3)
        load.finish(None)
        say("one of them was killed, stopped, and began again from its disk")
        for name in NAMES:
            check(cluster.nodes[name].leave() == 0, "%s does not end well" % name)
        refused = {line for node in cluster.nodes.values() for line in log_of(node).splitlines() if "confine: " in line}
        check(not refused, "the unit refuses what zgridd needs: %s" % ", ".join(sorted(refused)))


def play():
    need_filter()
    with tempfile.TemporaryDirectory(prefix="zgrid-confine-") as folder:
        try:
            play_in(folder)
        except Exception:
            for path in glob.glob(os.path.join(folder, "*.log")):
                with open(path, encoding="utf-8", errors="replace") as file:
                    print("==== %s\n%s" % (path, file.read()[-4000:]))
            raise


if __name__ == "__main__":
    main("confine", play)
