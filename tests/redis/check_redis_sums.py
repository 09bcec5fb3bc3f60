#!/usr/bin/python3 -B
"""check_redis_sums: clients of a cluster that ask each member for its keys get every key once; all others get the whole
map from any member.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import ssl
import tempfile

import scripts
import servers
from servers import BUILD, HERE, Grid, check, run, say
from toolchains import NODE
from wire import Wire

KEYS = {b"key:%d" % number for number in range(1000)}


def scanned(wire):
    cursor, found = b"0", []
    while True:
        cursor, keys = wire.value("SCAN", cursor, "COUNT", 100)
        found += keys
        if cursor == b"0":
            return found


def same(wires, times, what):
    """Every key so many times over all members, by each of the three commands."""
    for name, lists in (("SCAN", [scanned(wire) for wire in wires]), ("KEYS", [wire.value("KEYS", "*") for wire in wires])):
        every = [key for keys in lists for key in keys]
        check(set(every) == KEYS and len(every) == times * len(KEYS), "%s, %s: %d keys" % (what, name, len(every)))
    size = sum(wire.value("DBSIZE") for wire in wires)
    check(size == times * len(KEYS), "%s, DBSIZE: %d" % (what, size))


def roles(wire, count):
    """Each member has one role."""
    masters, replicas = set(), set()
    for _, _, master, *others in wire.value("CLUSTER", "SLOTS"):
        masters.add(master[2])
        replicas.update(node[2] for node in others)
    check(len(masters) == count and not masters & replicas, "CLUSTER SLOTS: roles")
    for shard in wire.value("CLUSTER", "SHARDS"):
        check([node[9] for node in shard[3]] == [b"master"] + [b"replica"] * (3 - count), "CLUSTER SHARDS: roles")


def redis_py(address, **options):
    try:
        import redis
    except ImportError:
        return
    client = redis.RedisCluster(*address, **options)
    found = list(client.scan_iter(count=100))
    check(set(found) == KEYS and len(found) == len(KEYS), "redis-py reads %d keys" % len(found))
    check(client.dbsize(target_nodes="primaries") == len(KEYS), "redis-py counts")


def node_js(address):
    """What its clients find with their default options; those that are installed."""
    if not NODE.installed:
        return
    for library in "ioredis", "redis":
        modules = os.path.join(os.environ.get("REDIS_CLIENTS") or os.path.join(BUILD, "redis-clients"), "node_modules")
        if not os.path.isdir(os.path.join(modules, library)):
            check(os.environ.get("REDIS_REQUIRED") != "yes", "%s is not installed (make redis-clients)" % library)
            continue
        text = run(["node", os.path.join(HERE, "node", "sums_script.js"), library, "%s:%d" % address],
                   env=dict(os.environ, NODE_PATH=os.path.abspath(modules)))
        check(set(json.loads(text).values()) == {len(KEYS)}, "%s: %s" % (library, text))
        say("%s reads every key once" % library)


def go_redis(address):
    try:
        script = scripts.of_go()
    except SystemExit:
        return
    text = run(script.words("cluster", [address], "sums"))
    check(text.split() == [str(len(KEYS))] * 3, "go-redis: %s" % text)
    say("go-redis reads every key once")


def three(mode):
    """mode: of gateway.redirect, with a gateway.endpoint; "default": neither is set."""
    default = mode == "default"
    sets = {} if default else {"gateway.redirect": mode}
    with Grid(copies=2, sets=sets, shared=default) as grid, contextlib.ExitStack() as stack:
        grid.up(3)
        grid.wait_safe(3)
        with Wire(grid.address) as wire:
            masters = {(master[0].decode(), master[1]) for _, _, master, *_ in wire.value("CLUSTER", "SLOTS")}
            members = {member[0].decode() for member in wire.value("CLUSTER.MEMBERS")}
        check(default or masters <= set(grid.addresses.values()), "cluster clients are sent to %s" % masters)
        check(members == {"%s:%d" % address for address in grid.addresses.values()}, "Olric's are sent to %s" % members)
        wires = [stack.enter_context(Wire(address)) for address in masters]
        for key in KEYS:
            for wire in wires:
                if wire.value("SET", key, 1) == b"OK":
                    break
        same(wires, 1, "redirect=%s" % mode)
        roles(wires[0], 1 if mode == "auto" else 3)
        if mode == "auto":
            same([stack.enter_context(Wire(address)) for address in grid.addresses.values()], 3, "plain clients")
            redis_py(grid.address, read_from_replicas=True)
        redis_py(grid.address)
        node_js(grid.address)
        go_redis(grid.address)
        if mode != "always":
            plain = [stack.enter_context(Wire((node.host, node.client_port))) for node in grid.nodes.values()]
            same(plain, 3, "plain clients beside them")
            check(plain[0].value("MGET", *KEYS) == [b"1"] * len(KEYS), "plain clients are not redirected")


def with_keys():
    """The port of cluster clients asks for a user, and speaks TLS, as the other one does."""
    with tempfile.TemporaryDirectory() as folder:
        keys, key = os.path.join(folder, "keys"), os.path.join(folder, "admin.key")
        run([BUILD + "/zgrid", "keys", "new", keys, "--members", "127.0.3.1", "--key", key])
        run([BUILD + "/zgrid", "keys", "user", "app", "read:default", "--dir", keys, "--members", "127.0.3.1",
             "--key", key + ".app"])
        with open(key + ".app", encoding="ascii") as file:
            secret = dict(line.split() for line in file)["secret"]
        with servers.one_node(shared=True, **{"node.keys": keys}) as grid:
            grid.add("n1")
            check(grid.start("n1", "--set", "cluster.bootstrap=true").ready(), "no member")
            with Wire(grid.address) as wire:
                wire.value("AUTH", "app", secret)
                host, port = wire.value("CLUSTER", "SLOTS")[0][2][:2]
            check(port != grid.address[1], "cluster clients have no port of their own")
            with Wire((host, port)) as wire:
                certificate = os.path.join(keys, "tls.crt")
                if os.path.exists(certificate):  # Built with TLS
                    context = ssl.create_default_context(cafile=certificate)
                    wire.socket = context.wrap_socket(wire.socket, server_hostname=host.decode())
                check(wire.value("DBSIZE").startswith("NOAUTH"), "a stranger is served")
                check(wire.value("AUTH", "app", secret) == b"OK" and wire.value("DBSIZE") == 0, "a user is not served")


def scenario():
    with_keys()
    three("default")
    three("auto")
    three("always")
    three("endpoint")
    return "every key once"


servers.cluster.main("redis sums", scenario)
