#!/usr/bin/python3 -B
"""check_redis_sentinel_mode: the settings of sentinel mode, what anonymous clients can reach, a change of mode by a
rolling restart, and the adoption of an existing number of partitions.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import subprocess

import servers
from sentinel_mode import NAME, ModeSite, info_fields, pairs
from servers import check, wait
from wire import Error, Wire, plain


def zgridd(*flags):
    done = subprocess.run([os.path.join(servers.BUILD, "zgridd"), *flags, "--print-config"], capture_output=True, text=True,
                          check=False)
    settings, section = {}, ""
    for indent, name, value in re.findall(r'^( *)(\w+)(?: = "?(.*?)"?)?$', done.stdout, re.M):
        section = section if indent else name
        settings["%s.%s" % (section, name)] = value
    return settings, done.stderr


def check_settings():
    names = ("gateway.mode", "gateway.sentinel_names", "node.client", "gateway.endpoint", "cluster.partitions", "cluster.copies")
    for flags, wanted in (
            ([], "sentinel jobs tcp://127.0.0.1:26379 tcp://127.0.0.1:6379 1 3"),
            (["--client", "tcp://127.0.0.9:5000"], "sentinel jobs tcp://127.0.0.9:5000 tcp://127.0.0.9:6379 1 3"),
            (["--set", "gateway.endpoint=tcp://127.0.0.1:7000", "--set", "cluster.partitions=271"],
             "sentinel jobs tcp://127.0.0.1:26379 tcp://127.0.0.1:7000 271 3")):
        settings, errors = zgridd(*flags, "--sentinel", "jobs")
        check(" ".join(settings.get(name, "") for name in names) == wanted, "%s: %s %s" % (flags, settings, errors))
    for setting, phrase in (("gateway.sentinel_names=cache,jobs", "share their keys"), ("gateway.shared=false", "requires"),
                            ("gateway.redirect=always", "no cluster support"), ("node.client=tcp://127.0.0.1:6379", "differ")):
        check(phrase in zgridd("--sentinel", "jobs", "--set", setting)[1], "%s is not refused" % setting)


def check_anonymous(site):
    sentinel, server = site.sentinels["n1"], site.servers["n1"]
    with Wire(sentinel) as stranger, Wire(sentinel) as listener, Wire(server) as intruder, site.connect(server) as client:
        check(stranger.value("ROLE") == [b"sentinel", [NAME.encode()]], "ROLE needs a password")
        check(info_fields(stranger.value("INFO", "all"))["master0"].endswith("slaves=2,sentinels=3"), "INFO names no master")
        check(b"Keyspace" not in stranger.value("INFO", "everything", "keyspace"), "a stranger sees the databases")
        for command in ("GET secret", "KEYS *", "CLIENT LIST", "ACL LIST", "PUBLISH +switch-master forged", "EVAL 1 0"):
            check(isinstance(stranger.value(*command.split()), Error), "a stranger may run " + command)
        for command in ("PING", "INFO", "ROLE", "SUBSCRIBE +switch-master"):
            check(intruder.value(*command.split()).startswith("NOAUTH"), "the server port allows " + command)
        patterns = ["*", "__key*", *("event%d" % number for number in range(100))]
        listener.value("PSUBSCRIBE", *patterns)
        check([plain(listener.reply())[2] for _ in patterns[1:]][-1] == len(patterns), "subscriptions are missing")
        for channel in "news", "+switch-master":
            check(client.value("PUBLISH", channel, "secret") == 0, "a client of the Sentinel counts as a subscriber")
        check(listener.value("PING") == [b"pong", b""], "a client of the Sentinel has received a message")
    with site.connect(sentinel) as user:
        user.send(b"SET a 1\r\n" * 10 + b"*3\r\n$5\r\nLPUSH\r\n$1\r\nb\r\n$1\r\n1\r\n" * 10)
        check(all(isinstance(plain(user.reply()), Error) for _ in range(20)), "a pipeline reaches the data")


def check_info_without_monitor(site):
    master = site.servers[site.master()]
    with site.connect(master) as user, site.connect(master, admin=True) as admin:
        user.value("SET", "key", "value")
        fields = info_fields(user.value("INFO", "all"))
        check(int(fields["used_memory"]) > 0 and fields["db0"].startswith("keys=1,") and fields["maxmemory_policy"],
              "INFO lacks what libraries read: %s" % fields)
        check("keyspace_hits" not in fields and "keyspace_hits" in info_fields(admin.value("INFO")),
              "statistics do not depend on the permission")


def check_waitaof(site):
    def answer(*numbers):
        with site.connect(site.servers["n1"]) as client:
            return client.value("WAITAOF", *numbers)

    check(answer(1, 2, 0) == [1, 2], "WAITAOF answers %r" % answer(1, 2, 0))
    site.end("n3")
    site.begin("n3", "--set", "storage.sync=second").ready()
    site.wait_settled(3)
    check("storage.sync" in answer(0, 2, 0) and answer(0, 0, 0) == [0, 0], "WAITAOF vouches for a replica that does not sync")


def check_dead_master(site):
    """The frozen member keeps the cluster from suspecting the master, so only the broken connection can tell."""
    master = site.master()
    asked, frozen = (name for name in site.names if name != master)
    with site.connect(site.sentinels[asked]) as wire:
        check(pairs(wire.value("SENTINEL", "MASTER", NAME))["flags"] == "master", "a healthy master is flagged")
        site.nodes[frozen].pause()
        site.end(master)
        reply = wait("the flag", lambda: (one := wire.value("SENTINEL", "MASTER", NAME)) and (
            isinstance(one, Error) or pairs(one)["flags"] != "master") and one, 10)
    check(not isinstance(reply, Error) and pairs(reply)["flags"] == "master,disconnected", "the dead master is %r" % reply)
    site.nodes[frozen].resume()


def check_starting(site):
    """A member that starts alone has no quorum, and so cannot name a master."""
    site.end(*site.names)
    site.begin("n1")
    servers.answers(site.servers["n1"])
    with Wire(site.sentinels["n1"]) as wire, site.connect(site.servers["n1"]) as server:
        wire.send(b"SENTINEL REPLICAS mymaster\r\n")
        check(wire.is_closed() == b"", "it answers before it knows the master")
        check(server.value("ROLE")[0] == b"slave", "it claims to be the master")
    with Wire(site.sentinels["n1"], 30 * servers.PATIENCE) as silent:
        check(silent.is_closed() == b"", "a client that reconnects without asking again is not sent away")


def change_mode():
    with ModeSite({"cluster.partitions": 7, "cluster.copies": 2, "cluster.lease": 5000, "cluster.detection": 5000}) as site:
        site.mode = "default"
        site.serve()
        with site.connect(site.servers["n1"]) as client:
            client.value("MSET", *(word for number in range(100) for word in ("key%d" % number, number)))
        position = site.flags.index("cluster.partitions=7")
        del site.flags[position - 1:position + 1]
        site.mode = "sentinel"
        for name in site.names:
            check(site.nodes[name].leave() == 0, "%s does not stop cleanly" % name)
            site.begin(name).ready(90)
            check("adopting the existing number" in site.said(name), "%s has not adopted the partitions" % name)
            site.wait_settled(3)
            with site.connect(site.servers[wait("a master", site.master, 30)]) as client:
                check(client.value("DBSIZE") == 100, "keys are missing after the restart of " + name)
        with site.connect(site.servers[site.master()]) as client:
            replicas = int(info_fields(client.value("INFO", "replication"))["connected_slaves"])
            check(replicas == client.value("WAIT", 1, 0) == 1, "with two copies, %d replicas are listed" % replicas)
        check_dead_master(site)
        site.begin_all()
        site.add("n4")
        site.servers["n4"] = (site.nodes["n4"].host, servers.cluster.free_ports(site.nodes["n4"].host, 1)[0])
        check(site.begin("n4").ready(90) and site.wait_safe(4)["partitions"] == 7, "a new member does not adopt the number")


def scenario():
    check_settings()
    with ModeSite({"gateway.sentinel_anonymous": "true"}) as site:
        site.serve()
        check_anonymous(site)
        check_info_without_monitor(site)
        check_waitaof(site)
        check_starting(site)
    change_mode()


servers.cluster.main("sentinel mode", scenario)
