#!/usr/bin/python3 -B
"""check_copied_maps: queues stay queues when `zgrid dump`, `load` and `mirror` copy them into a map with a default TTL, and
`zgrid restore --map` applies the backup's settings to a map that only a tracking client has declared.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import socket
import subprocess

from cluster import BUILD, PATIENCE, check, main, wait, zgp
from storage import Disk

HOUR_MS = 3600000
QUEUES = {b"small": ["job"], b"large": ["%0100d" % number for number in range(12000)]}


def command(disk, *words):
    return [os.path.join(BUILD, "zgrid"), "--server", disk.node.endpoint, "--timeout", "20s", *words]


def tool(disk, *words, text=None):
    done = subprocess.run(command(disk, *words), input=text, text=True, capture_output=True, check=False)
    check(done.returncode == 0, "%r fails: %s" % (words, done.stderr))
    return done


def connect(disk):
    return zgp.Peer(disk.context, disk.node.endpoint, 20 * PATIENCE)


def is_queue(peer, name, key):
    return peer.ask("QUERY", name, key, ["ISQUEUE"]).value == 1


def check_copies(peer, name):
    for key, jobs in QUEUES.items():
        check(peer.ask("QUERY", name, key, ["LLEN"]).value == len(jobs), "%r is incomplete in %s" % (key, name))
        check(peer.ask("TTL", name, key).value == -1, "%r has a TTL in %s" % (key, name))
        check(is_queue(peer, name, key), "%r is not a queue in %s" % (key, name))
    check(0 < peer.ask("TTL", name, b"timed").value <= HOUR_MS // 2, "an explicit TTL is lost in " + name)
    check(not is_queue(peer, name, b"plain"), "an ordinary list has become a queue in " + name)


def dump_and_load(source, peer):
    marked = tool(source, "--map", "jobs", "dump")
    check(not marked.stderr, "a needless warning: " + marked.stderr)
    source.admin("map", "loaded", "ttl", str(HOUR_MS))
    tool(source, "--map", "loaded", "load", "-", text=marked.stdout)
    check_copies(peer, "loaded")
    check(peer.ask("TTL", "loaded", b"plain").value > 0, "an ordinary list lacks the default TTL")
    for fields in '"type":"set","queue":true', '"type":"list","queue":1':
        done = subprocess.run(command(source, "load", "-"), input='{"key":"k","elements":["a"],%s}\n' % fields, text=True,
                              capture_output=True, check=False)
        check(done.returncode and "queue must be" in done.stderr, "%s: %s" % (fields, done.stderr))


def mirror(source, target):
    target.admin("map", "jobs", "ttl", str(HOUR_MS))
    with connect(target) as peer, subprocess.Popen(command(source, "mirror", target.node.endpoint, "jobs")) as process:
        try:
            keys = [*QUEUES, b"timed", b"plain"]
            wait("the lists arrive", lambda: all(peer.ask("EXISTS", "jobs", key).status == zgp.OK for key in keys), 30)
            check_copies(peer, "jobs")
            tool(source, "--map", "jobs", "queue", "push", "plain", "job")
            wait("a list that becomes a queue does so in the target too", lambda: is_queue(peer, "jobs", b"plain"), 30)
        finally:
            process.terminate()


def job_entries(peer, name):
    """Returns the keys under which a mirror's target stores the leases of a map, and the record that it has them all."""
    keys, cursor = [], None
    while cursor != 0:
        page = peer.ask("SCAN", "zgrid.mirror", None, None, {"count": 1000, "cursor": cursor or 0})
        keys, cursor = keys + page.value, page.meta["cursor"]
    return [key for key in keys if key.startswith(b"\xff") and not key.startswith(b"\xffgrup") and name in key]


def finish_copy_without_leases(source, target):
    """An older tool's copy may lack the source's leases. It is not read-only either, so `mirror --finish` repeats it."""
    with connect(source) as origin, connect(target) as peer:
        tool(source, "--map", "leased", "queue", "push", "jobs", "taken", "ready")
        check(origin.ask("TAKE", "leased", b"jobs", None, {"ex": 3600}).status == zgp.OK, "cannot take a job")
        words = "mirror", target.node.endpoint, "leased"
        with subprocess.Popen(command(source, *words)) as process:
            try:
                wait("the queue arrives", lambda: peer.ask("QUERY", "leased", b"jobs", ["LLEN"]).value == 1, 30)
                wait("the lease arrives", lambda: len(job_entries(peer, b"leased")) == 2, 30)
            finally:
                process.terminate()
        for key in job_entries(peer, b"leased"):
            peer.ask("DEL", "zgrid.mirror", key)
        target.admin("map", "leased", "mirrored", "off")
        tool(source, *words, "--finish")
        check(peer.ask("QUERY", "leased", b"jobs", ["LRANGE", "0", "-1"]).value == [b"taken", b"ready"], "a job is lost")


def restore_tracked(source, target):
    backup = os.path.join(source.disk, "backup")
    for name in "default", "created":
        source.admin("map", name, "ttl", str(HOUR_MS))
    tool(source, "backup", backup, "--fast")
    tool(target, "map", "create", "created")
    with socket.create_connection((target.node.host, target.node.client_port), 20 * PATIENCE) as client:
        client.sendall(b"CLIENT TRACKING ON\r\n")
        check(client.makefile("rb").readline() == b"+OK\r\n", "tracking is refused")
        for name, ttl in ("default", HOUR_MS), ("created", 0):
            tool(target, "--map", name, "restore", backup)
            found = {one["name"]: one["ttl"] for one in json.loads(tool(target, "--json", "map", "list").stdout)}
            check(found[name] == ttl, "after restoring %s, the default TTLs are %r" % (name, found))


def scenario():
    with Disk(sync="no") as source, Disk(sync="no") as target:
        for disk in source, target:
            disk.node.start("--data-dir", disk.data).ready()
        with connect(source) as peer:
            for key, jobs in {**QUEUES, b"timed": ["job"]}.items():
                tool(source, "--map", "jobs", "queue", "push", key.decode(), text="\n".join(jobs))
            peer.ask("PEXPIRE", "jobs", b"timed", HOUR_MS // 2)
            peer.ask("UPDATE", "jobs", b"plain", ["RPUSH", "cached"])
            restore_tracked(source, target)
            dump_and_load(source, peer)
        mirror(source, target)
        finish_copy_without_leases(source, target)


main("copies of queues and map settings", scenario, 120)
