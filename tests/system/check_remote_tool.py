#!/usr/bin/python3 -B
"""check_remote_tool: the zgrid tool works through one distant port, with the permissions of its user. No command visits
the partitions one by one, and an interrupted backup or restore can be rerun.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import re
import signal
import socket

from check_cluster_keys import context_of, tool
from cluster import check, main, say, wait, zgp
from forwarded import ForwardedPort, need_namespaces
from secured import HOSTS, SecuredSite

PARTITIONS = 271


class Remote:
    def __init__(self, site):
        self.site, self.counts = site, {}
        self.port = ForwardedPort(site.path("port"), site.nodes["n1"])

    def run(self, line, key=None, code=0):
        status, output = self.port.run("--key", key or self.site.admin_key, *line.split())
        check(status == code, "zgrid %s: %d, %s" % (line, status, output))
        check(self.port.round_trips < PARTITIONS, "zgrid %s: %d round trips" % (line, self.port.round_trips))
        self.counts[line.replace(self.site.disks, "")] = self.port.round_trips
        return output

    def expect(self, line, pattern):
        output = self.run(line)
        check(re.search(pattern, output, re.M) and "not responding" not in output, "zgrid %s: %s" % (line, output))

    def interrupt(self, line, round_trip):
        """Returns false if the command finished first."""
        status, output = self.port.run("--key", self.site.admin_key, *line.split(), kill_after=round_trip)
        check(status in (0, -signal.SIGKILL), "zgrid %s: %d, %s" % (line, status, output))
        return status != 0


def add_user(site, name, *permissions):
    key = site.path(name + ".key")
    tool("keys", "user", name, *permissions, "--dir", site.keys, "--members", HOSTS, "--key", key)
    return key


def reaches_every_member(remote):
    remote.run("put key value")
    check(sorted(json.loads(remote.run("stats --all --json"))["nodes"]) == remote.site.names, "statistics are missing")
    pids = {name: tree["pid"] for name, tree in json.loads(remote.run("stats --all process --json"))["nodes"].items()}
    check(pids == {name: node.process.pid for name, node in remote.site.nodes.items()}, "the wrong member answered: %s" % pids)
    for line, pattern in {"stats --node n3": "^entries ", "slow": "TOOK|no command", "storage": "^n3 ", "top --once": "^n3 ",
                          "clients": "n1", "hot": "key", "big": "key", "latency": "PUT", "queues": "no queues",
                          "map list": r"\b1\b.* default$", "upgrade": "^n3 ", "reload": "^n3 "}.items():
        remote.expect(line, pattern)
    check("no client with that ID" in remote.run("disconnect 999999 --node n2", code=1), "disconnect was not relayed")


def relayed(site, key, *request):
    context = context_of(key)
    try:
        with zgp.Peer(context, site.nodes["n1"].endpoint, 30) as peer:
            return peer.ask(*request)
    finally:
        context.destroy(linger=0)


def keeps_permissions(site, remote):
    watcher = add_user(site, "watcher", "monitor")
    reader = add_user(site, "reader", "monitor", "read:*")
    remote.run("reload")
    for key, request, status in ((site.app_key, ("STATS", "", None, "@n2"), zgp.DENIED),
                                 (watcher, ("STATS", "", None, "@n2"), zgp.OK),
                                 (watcher, ("ADMIN", "", None, ["@n2", "reload"]), zgp.DENIED),
                                 (site.admin_key, ("ADMIN", "", None, ["@n2", "set", "copies", "1"]), zgp.MALFORMED),
                                 (site.admin_key, ("STATS", "", None, "@n9"), zgp.NOTFOUND)):
        reply = relayed(site, key, *request)
        check(reply.status == status, "%s: %s" % (request, reply))
    check(re.search(r"audit.*user=admin.*ADMIN @n2 reload", site.said("n1")), "the audit log lacks the relayed reload")

    def slow_log(key):
        with open(site.admin_key, encoding="ascii") as file:
            secret = re.search(r"^secret +(\w+)", file.read(), re.M).group(1)
        with socket.create_connection((site.nodes["n2"].host, site.nodes["n2"].client_port), 60) as connection:
            connection.sendall(b"AUTH admin %s\r\n" % secret.encode() + b"SET key private-value\r\n" * 20 + b"QUIT\r\n")
            check(connection.makefile("rb").read() == b"+OK\r\n" * 22, "the Redis commands failed")
        return remote.run("slow --node n2 --count 100", key=key)
    wait("arguments in the slow log for a user who may read them", lambda: "private-value" in slow_log(reader), 60)
    output = slow_log(watcher)
    check("(hidden)" in output and "private-value" not in output and "SET key" not in output,
          "a user who may not read sees data: " + output)

    late = add_user(site, "late", "admin", "monitor")
    with zgp.Peer(site.context, site.nodes["n1"].endpoint, 30) as peer:
        check(peer.ask("ADMIN", "", None, ["reload"]).status == zgp.OK, "n1 did not reload its users")
    reply = relayed(site, late, "ADMIN", "", None, ["@n2", "reload"])
    check(reply.status == zgp.DENIED, "n2 obeys a user whom it does not know: %s" % (reply,))


def copies_in_few_round_trips(site, remote):
    site.tool("destroy", "--yes")
    rows = site.path("rows.tsv")
    with open(rows, "w", encoding="ascii") as file:
        file.writelines("key%d\t%d\n" % (number, number) for number in range(2000))
    remote.run("put key value")
    remote.expect("backup " + site.path("one"), "^zgrid: 1 entries")
    remote.run("destroy --yes")
    remote.run("map create scores --mode ap")
    remote.run("--map scores put player 1")
    for line, pattern in {"load " + rows: "2000 entries", "size": "^2000$", "scan": "^key1999$", "scan --values": "^key1999",
                          "dump": "key1999", "verify": "%d equal" % PARTITIONS, "check": "", "safe": "", "partitions": " 270 ",
                          "rebalance --dry-run": "moves", "backup --fast --verify " + site.path("all"): "2001 entries"}.items():
        remote.expect(line, pattern)
    remote.run("destroy --yes")
    remote.expect("--map default restore " + site.path("all"), "restored 2000 entries")
    empty(site)
    remote.expect("restore " + site.path("all"), "restored 2001 entries")


def empty(site):
    for name in "default", "scores":
        site.tool("--map", name, "destroy", "--yes")


def reruns_after_interruptions(site, remote):
    """The restore is killed early, and each rerun is killed a little later than the one before."""
    line = "restore " + site.path("all")
    empty(site)
    round_trip = 15
    while remote.interrupt(line, round_trip):
        if "being restored" not in json.dumps(site.newest()) and site.tool("size").strip() == "2000":
            check("is complete" in remote.run(line, code=5), "the rerun does not say that the restore has finished")
            break
        round_trip += 7
    check(site.tool("size").strip() == "2000", "entries are missing after the reruns")
    line = "backup --fast " + site.path("again")
    check(remote.interrupt(line, 20), "the backup was not interrupted")
    status, output = remote.port.run("--key", site.admin_key, *line.split())
    check(status == 0 and "2001 entries" in output, "the rerun of the backup: " + output)


def backs_up_uneven_partitions(site, remote):
    """Partitions that are far larger than the others do not fit into their groups, and are read again."""
    with zgp.Peer(site.context, site.nodes["n1"].endpoint, 60) as peer:
        for number in range(4):
            check(peer.ask("PUT", "default", b"large%d" % number, os.urandom(1 << 20)).status == zgp.OK, "a large value")
    before = sorted(site.tool("dump").splitlines())
    remote.expect("backup --fast --verify " + site.path("uneven"), "2005 entries")
    empty(site)
    site.tool("restore", site.path("uneven"))
    check([line for line in sorted(site.tool("dump").splitlines()) if line.startswith("{")]
          == [line for line in before if line.startswith("{")], "the restored entries differ")


def play():
    need_namespaces()
    with SecuredSite(sets={"cluster.partitions": PARTITIONS, "stats.slow": 1, "storage.sync": "no"}) as site:
        site.serve()
        remote = Remote(site)
        reaches_every_member(remote)
        keeps_permissions(site, remote)
        copies_in_few_round_trips(site, remote)
        say("round trips: %s" % remote.counts)
        reruns_after_interruptions(site, remote)
        backs_up_uneven_partitions(site, remote)
        return "a backup of one key takes %d round trips" % remote.counts["backup /one"]


if __name__ == "__main__":
    main("check_remote_tool", play)
