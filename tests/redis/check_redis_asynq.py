#!/usr/bin/python3 -B
"""check_redis_asynq: the Go job queue asynq with its default settings (recipes/asynq), on one node and on three members
with persistence and authentication. `make interop` builds it. With the argument "redis", it runs against redis-server.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import sys

import servers
from servers import BUILD, check, run
from check_cluster_keys import tool
from secured import HOSTS, SecuredSite
from toolchains import GO

FOLDER = os.path.abspath(os.environ.get("REDIS_RECIPES") or os.path.join(BUILD, "redis-recipes"))
PROGRAM = os.path.join(FOLDER, "asynq_recipes")


def play(kind, address, **environment):
    output = run([PROGRAM, kind, "%s:%d" % address], env=dict(os.environ, **environment))
    #  asynq's background loops only log their failures
    problems = [line for line in re.findall(r" (?:WARN|ERROR): .*", output) if "Retry exhausted" not in line]
    check(not problems, "asynq logs %s" % problems)


def scenario():
    if sys.argv[1:] == ["redis"]:
        with servers.Redis() as redis:
            return play("one", redis.address)
    with servers.one_node(shared=True) as grid:
        play("one", grid.up().address)
    with SecuredSite() as site:
        key = site.path("asynq.key")
        tool("keys", "user", "asynq", "read,write:default", "publish,subscribe:asynq:*", "--dir", site.keys,
             "--members", HOSTS, "--key", key)
        with open(key, encoding="ascii") as file:
            secret = dict(line.split() for line in file)["secret"]
        site.serve()
        owner = site.primary(b"{default}")
        other = next(node for node in site.living if node is not owner)
        for kind in ("one", "cluster"):
            play(kind, (other.host, other.client_port), REDIS_PASSWORD=secret,
                 REDIS_CERTIFICATES=os.path.join(site.keys, "tls.crt"))
    return "plain, unique, scheduled, retried and archived tasks"


GO.require()
if not os.path.exists(PROGRAM):
    print("asynq is not installed; tests/redis/recipes/install.sh builds it")
    sys.exit(77)
servers.cluster.main("asynq", scenario)
