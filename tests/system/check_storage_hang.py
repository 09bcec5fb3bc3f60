#!/usr/bin/python3 -B
"""check_storage_hang: a hung disk and deleted files are noticed and reported. A cluster continues without the member whose
disk hangs, and takes it back when the disk responds again.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import glob
import http.client
import json
import os
import pathlib
import shutil
import socket
import subprocess
import time

from cluster import BUILD, check, free_ports, main, rounds, say, wait, zgp
from storage import Disk, Site, need_power

FAILOVER = 15  # Seconds within which all keys must be writable again


def tool(node, *words):
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", node.endpoint, *words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=60, check=False)
    return done.returncode, done.stdout


def put(cluster, node, key, value=b"1", deadline=1000):
    with zgp.Peer(cluster.context, node.endpoint, 30) as peer:
        return peer.ask("PUT", "m", key, value, {"deadline": deadline})


def start_with_http(disk):
    """Starts a standalone node. Returns a function that fetches a page: its status and text."""
    address = "%s:%d" % (disk.node.host, free_ports(disk.node.host, 1)[0])
    disk.begin("--set", "http.endpoint=tcp://" + address)

    def fetch(path):
        connection = http.client.HTTPConnection(address, timeout=20)
        try:
            connection.request("GET", path)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()
    return fetch


def metric(fetch, name):
    return next(float(line.split()[1]) for line in fetch("/metrics")[1].splitlines() if line.startswith(name + " "))


def expect_report(node, fetch, words):
    wait("`zgrid check` says: " + words, lambda: words in tool(node, "check")[1], 20)
    check(tool(node, "check")[0] != 0, "`zgrid check` exits with 0")
    code, text = tool(node, "safe")
    check(code != 0 and words in text, "`zgrid safe`: " + text)
    status, text = fetch("/readyz")
    check(status == 503 and words in text, "/readyz: %d %s" % (status, text))


def standalone_hang():
    with Disk(power=True) as disk:
        fetch = start_with_http(disk)
        check(put(disk, disk.node, b"before", deadline=20000).status == zgp.OK, "PUT")
        disk.power.fault("hung")
        check(put(disk, disk.node, b"during").status != zgp.OK, "a write was acknowledged without a sync")
        expect_report(disk.node, fetch, "does not respond")
        check(metric(fetch, "zgrid_storage_pending_seconds") >= 5, "the age of the pending sync")
        wait("writes are rejected with the cause", lambda: "does not respond" in repr(put(disk, disk.node, b"during")), 10)
        check(tool(disk.node, "--map", "m", "get", "before")[0] == 0, "reads are not served")
        disk.power.fault("")
        wait("it recovers", lambda: put(disk, disk.node, b"after").status == zgp.OK and fetch("/readyz")[0] == 200, 20)
        wait("it is healthy", lambda: tool(disk.node, "check")[0] == 0, 20)


def deleted(pattern):
    """Deletes the newest log file, all snapshots, or the whole directory if the pattern is empty."""
    with Disk(sets={"storage.log_bytes": "1MiB"}) as disk:
        fetch = start_with_http(disk)
        for _ in range(12):
            check(put(disk, disk.node, b"large", b"x" * 100000, 20000).status == zgp.OK, "PUT")
        wait("a snapshot", lambda: metric(fetch, "zgrid_storage_snapshot_bytes") > 0, 20)
        names = sorted(glob.glob(os.path.join(disk.data, pattern)))
        if pattern:
            for name in names[-1:] if pattern == "log-*" else names:
                pathlib.Path(name).unlink(missing_ok=True)  # The node may have replaced a snapshot meanwhile
        else:
            shutil.rmtree(disk.data, ignore_errors=True)
        expect_report(disk.node, fetch, "has lost the data directory or one of its files")
        check(metric(fetch, "zgrid_storage_missing") == 1, "the metric")
        wait("writes are rejected", lambda: put(disk, disk.node, b"after").status == zgp.UNAVAILABLE, 10)
        code, text = tool(disk.node, "backup", os.path.join(disk.disk, "backup"))
        check(code == 0, "the data cannot be saved: " + text)
        if pattern:
            disk.node.kill()
            disk.node.start("--set", "node.peer=", "--data-dir", disk.data)
            check(not disk.node.ready(wanted=False), "it starts without %s as if nothing were missing" % pattern)


def standalone():
    for pattern in ("", "log-*", "part-*"):
        deleted(pattern)


def write_all(site, node, value):
    """Writes a key in every partition. Returns when each write has been acknowledged."""
    keys = {zgp.partition_of(b"%d" % number, site.partitions): b"%d" % number for number in range(1000)}
    with concurrent.futures.ThreadPoolExecutor(len(keys)) as pool:
        list(pool.map(lambda key: wait("a write", lambda: put(site, node, key, value).status == zgp.OK, 60), keys.values()))
    return list(keys.values())


def member_hang(site, number):
    """The coordinator is the harder case, because its own votes wait for the disk."""
    coordinator = site.coordinator()
    sick = coordinator if number % 2 == 0 else next(node for node in site.living if node is not coordinator)
    healthy = next(node for node in site.living if node is not sick)
    value = b"round %d" % number
    site.powers[sick.name].fault("hung")
    began = time.monotonic()
    keys = write_all(site, healthy, value)
    took = time.monotonic() - began
    say("the disk of %s hangs: all partitions were written after %.1f s" % (sick.name, took))
    check(took < FAILOVER, "writes resumed after %.1f s" % took)
    for node in (sick, healthy):
        code, text = tool(node, "check")
        check(code != 0 and sick.name in text and "does not respond" in text, "`zgrid check` at %s: %s" % (node.name, text))
    check(not sick.state(10)["ready"], "the member claims to be ready")
    check(all(member["status"] == "UP" for member in site.newest()["members"]), "its heartbeats have stopped")
    site.powers[sick.name].fault("")
    wait("the member is a primary again", lambda: any(row[2] == sick.name for row in site.newest()["table"]), 90)
    site.wait_safe(3)
    with zgp.Peer(site.context, sick.endpoint, 30) as peer:
        check(all(peer.ask("GET", "m", key).value == value for key in keys), "an acknowledged write is missing")
    return took


def pipeline_outruns_the_disk():
    """The waves of a pipeline wait for each other's execution, not for each other's syncs."""
    commands = 60

    def send(prefix):
        command = b"*3\r\n$3\r\nSET\r\n$3\r\n%s%02d\r\n$1\r\nv\r\n"
        client.sendall(b"".join(command % (prefix, number) for number in range(commands)))

    def receive():
        check(replies.read(5 * commands) == b"+OK\r\n" * commands, "a SET has failed")

    def counter(name):
        return json.loads(tool(disk.node, "--json", "stats")[1])[name]

    def commands_overlap():
        """They do not until the node has found out that no transaction was left unfinished at its last stop."""
        before = counter("journal_syncs")
        send(b"a")
        receive()
        return counter("journal_syncs") - before < commands

    with Disk(power=True, sets={"node.routers": 3, "storage.actors": 6, "storage.borrow": "false"}) as disk:
        disk.begin()
        host, _, port = disk.node.endpoint.removeprefix("tcp://").rpartition(":")
        with socket.create_connection((host, int(port)), 30) as client, client.makefile("rb") as replies:
            wait("commands overlap", commands_overlap, 30)
            disk.power.fault("hung")
            send(b"b")
            wait("all commands are executed", lambda: counter("entries") == 2 * commands, 20)
            disk.power.fault("")
            receive()


def slow_voter():
    """The only voter is elected although its votes take longer than the beacon waits for them."""
    with Site(1, 1, power=True, profile="lan") as site:
        site.begin_all()
        site.nodes["n1"].kill()
        site.powers["n1"].fault("crawling")
        site.begin("n1").ready(60)
        check(put(site, site.nodes["n1"], b"key", deadline=20000).status == zgp.OK, "a slow disk takes no writes")
        check("not responded" not in site.said("n1"), "a slow disk counts as hung")


def scenario():
    need_power()
    parts = standalone_hang, standalone, slow_voter, pipeline_outruns_the_disk
    with concurrent.futures.ThreadPoolExecutor() as pool, Site(power=True, profile="lan") as site:
        others = [pool.submit(part) for part in parts]  # They mostly wait
        site.begin_all()
        site.wait_safe(3)
        slowest = max(member_hang(site, number) for number in range(rounds(1)))
        for other in others:
            other.result()
    return "writes resumed within %.1f s" % slowest


main("hung disks and deleted files", scenario)
