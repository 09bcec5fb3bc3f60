#!/usr/bin/python3 -B
"""check_redis_tls: ioredis and go-redis as a user inside TLS. They verify the certificate for their member's address with
a copy from before a renewal, and keep their connections when the certificate authority is replaced.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import shutil
import subprocess
import tempfile

import scripts
import servers
from servers import Cluster, check
from check_cluster_keys import context_of, tool

MEMBERS = ("--members", "a.example,127.0.3.1,192.0.2.7")


def play(clients, node, keys, secret, admin):
    trusted = shutil.copy(os.path.join(keys, "tls.crt"), os.path.dirname(keys))
    environment = {"REDIS_PASSWORD": secret, "REDIS_CERTIFICATES": trusted}
    tool("keys", "tls", keys, *MEMBERS)
    tool("-s", node.endpoint, "--key", admin, "reload")
    with contextlib.ExitStack() as stack:
        running = []
        for client in clients:
            running.append(stack.enter_context(subprocess.Popen(
                client.words("one", [(node.host, node.client_port)], "tls"), env={**client.environment, **environment},
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)))
            stack.callback(running[-1].kill)
            said = running[-1].stdout.readline()
            check(said == "connected\n", "%s: %s" % (client.command, said))
        tool("keys", "ca", keys, "--replace", "--key", admin)
        shutil.copy(os.path.join(keys, "tls.crt"), trusted)
        tool("keys", "tls", keys, *MEMBERS)
        tool("-s", node.endpoint, "--key", admin, "reload")
        for process in running:
            said = process.communicate("\n")[0]
            check(said == "done\n" and process.returncode == 0, "%s: %s" % (process.args, said))


def scenario():
    clients = [scripts.of_node("ioredis", "tls_script.js"), scripts.of_go()]
    with tempfile.TemporaryDirectory() as folder:
        keys, admin, app = (os.path.join(folder, name) for name in ("keys", "admin.key", "app.key"))
        tool("keys", "new", keys, *MEMBERS, "--key", admin)
        if not os.path.exists(os.path.join(keys, "tls.crt")):
            servers.absent("OpenSSL")
        tool("keys", "user", "app", "read,write:default", "monitor", "--dir", keys, *MEMBERS, "--key", app)
        with open(app, encoding="ascii") as file:
            secret = dict(line.split() for line in file)["secret"]
        with Cluster(copies=1, sets={"node.keys": keys}, context=context_of(admin)) as cluster:
            cluster.add("n1")
            node = cluster.start("n1", "--set", "cluster.bootstrap=yes")
            node.ready()
            play(clients, node, keys, secret, admin)


servers.cluster.main("ioredis and go-redis inside TLS", scenario)
