#!/usr/bin/python3 -B
"""check_storage_space: a full disk can be emptied, the files shrink with the data, and the replay at the start stays within
the memory limit.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import os
import socket
import zlib

from cluster import check, main, say, wait, zgp
from storage import Disk, Site, need_power

MIB = 1 << 20
VALUE = b"x" * 100000


def connect(cluster, node):
    return zgp.Peer(cluster.context, node.endpoint, 30)


def redis(node, command):
    with socket.create_connection((node.host, node.client_port), 30) as connection, connection.makefile("rb") as replies:
        connection.sendall(command.encode() + b"\r\n")
        return replies.readline().decode().strip()


def used(path):
    total = 0
    for name in os.listdir(path):
        with contextlib.suppress(FileNotFoundError):
            total += os.path.getsize(os.path.join(path, name))
    return total


def store(peer, name, count):
    for number in range(count):
        reply = peer.ask("PUT", name, b"%d" % number, VALUE)
        check(reply.status == zgp.OK, "PUT: %r" % (reply,))


def fill(peer, name="default"):
    """Adds keys until the disk is full. Returns their number."""
    for number in range(2000):
        reply = peer.ask("PUT", name, b"%d" % number, VALUE)
        if reply.status == zgp.UNAVAILABLE:
            check("the disk is full" in repr(reply), "the error has another cause: %r" % (reply,))
            return number
    return check(False, "the disk never becomes full")


def check_transaction_is_refused(node):
    """The keys share a partition. Neither the deletion nor the announcement may happen without the write."""
    commands = ["MULTI", "SET {1}new value", "DEL 1", "EXEC", "PUBLISH channel news", "EXISTS 1"]
    with socket.create_connection((node.host, node.client_port), 30) as connection, connection.makefile("rb") as replies:
        connection.sendall("".join(command + "\r\n" for command in commands).encode())
        answers = [replies.readline().decode().split()[0] for _ in commands]
    check(answers[3:] == ["-MISCONF", "-MISCONF", ":1"], "a transaction on a full disk gets %s" % answers)


def check_new_watch_loads(peer):
    cursor, keys, state = None, [], {"snapshot": True}
    while state["snapshot"]:
        reply = peer.ask("CHANGES", "default", b"99", cursor, {"prefix": True, "snapshot": cursor is None})
        check(reply.status == zgp.OK, "a new watch on a full disk gets %r" % (reply,))
        cursor, changes, state = reply.value
        keys += [change[1] for change in changes]
    check(b"99" in keys, "the snapshot has %s" % keys)


def empties_full_disk(how):
    with Disk(power=True, sets={"storage.log_bytes": "2MiB"}) as disk:
        disk.begin()
        if how == "ap":
            disk.admin("map", "default", "mode", "ap")
        with connect(disk, disk.node) as peer:
            store(peer, "default", 100)
            #  Less than the twentieth that has to be free is left after the log has been compacted
            with open(os.path.join(disk.data, "other"), "wb") as other:
                other.truncate(120 * MIB - used(disk.data))
            disk.power.fault("room %d" % (121 * MIB))
            count = max(100, fill(peer))
            for command in ("SET key value", "COPY 1 copy", "MSETNX a 1 b 2 c 3")[:1 if how == "ap" else None]:
                answer = redis(disk.node, command)
                check(answer.startswith("-MISCONF") and "the disk is full" in answer, "%s gets: %s" % (command, answer))
            if how == "delete":
                check_transaction_is_refused(disk.node)
                check_new_watch_loads(peer)
            if how == "flush":
                check(redis(disk.node, "FLUSHALL") == "+OK", "FLUSHALL is rejected")
            for number in range(1, count) if how != "flush" else ():
                reply = peer.ask("DEL", "default", b"%d" % number)
                check(reply.status == zgp.OK, "DEL: %r" % (reply,))
        wait("writes are accepted again", lambda: redis(disk.node, "SET key value") == "+OK", 30)
        disk.node.kill()
        disk.begin()
        check(redis(disk.node, "DBSIZE") == (":1" if how == "flush" else ":2"), "the removals were not durable")


def shrinks(how):
    """Nothing is written after the removal. The log is not large enough for ordinary snapshots."""
    with Disk(sets={"storage.log_bytes": "32MiB"}) as disk:
        disk.begin()
        empty = used(disk.data)
        with connect(disk, disk.node) as peer:
            store(peer, "kept", 2)
            store(peer, "removed", 250)
            check(used(disk.data) > empty + 10 * MIB, "the data takes no space")
            if how == "expiry":
                #  All must expire together, because a remainder of less than 4 MiB gets no second pass.
                replies = peer.batch([("PEXPIRE", "removed", b"%d" % number, 3000) for number in range(250)])
                check(all(reply.status == zgp.OK for reply in replies), "PEXPIRE: %r" % (replies[0],))
            else:
                check(peer.ask("DESTROY", "removed").status == zgp.OK, "DESTROY")
        if how == "restart":
            disk.node.kill()
            disk.begin()
        wait("the files shrink after " + how, lambda: used(disk.data) < empty + MIB, 33)
        disk.node.kill()
        disk.begin()
        with connect(disk, disk.node) as peer:
            check([peer.ask("SIZE", name).value for name in ("kept", "removed")] == [2, 0], "other data after " + how)


def members_shrink():
    with Site(sets={"storage.log_bytes": "4MiB"}, profile="lan") as site:
        site.begin_all()
        site.wait_safe(3)
        empty = max(used(site.path(name)) for name in site.names)
        with connect(site, site.nodes["n1"]) as peer:
            store(peer, "kept", 2)
            store(peer, "removed", 200)
            check(peer.ask("DESTROY", "removed").status == zgp.OK, "DESTROY")
        wait("the files of all members shrink", lambda: all(used(site.path(name)) < empty + MIB for name in site.names), 30)
        site.end(*site.names)
        site.begin_all()
        site.wait_safe(3)
        with connect(site, site.nodes["n1"]) as peer:
            check([peer.ask("SIZE", name).value for name in ("kept", "removed")] == [2, 0], "other data after a restart")


def empties_full_cluster():
    """Members with disks of the same size fill up at about the same time."""
    with Site(power=True, sets={"storage.log_bytes": "2MiB"}, profile="lan") as site:
        for power in site.powers.values():
            power.fault("room %d" % (16 * MIB))
        site.begin_all()
        site.wait_safe(3)
        node = site.nodes["n1"]
        with connect(site, node) as peer:
            fill(peer)
        wait("FLUSHALL is accepted", lambda: redis(node, "FLUSHALL") == "+OK", 30)
        wait("all disks have room", lambda: not any(found["name"] == "disk" for found in node.state(10)["findings"]), 30)
        site.wait_safe(3, 90)
        check(redis(node, "DBSIZE") == ":0" and redis(node, "SET key value") == "+OK", "the cluster was not emptied")


def use_up_reserve(peer: zgp.Peer) -> None:
    """With the fault "full", the space that the reserve releases cannot be allocated either."""
    peer.batch([("PUT", "filler", b"%d" % number, VALUE) for number in range(150)])


def watch_names_exhausted_disk() -> None:
    """The reason must arrive before the deadline, at which a client stops listening."""
    with Site(1, 1, power=True) as site:
        site.begin_all()
        site.powers["n1"].fault("full")
        with connect(site, site.nodes["n1"]) as peer:
            use_up_reserve(peer)
            reply = peer.ask("CHANGES", "config", b"", None, {"prefix": True, "snapshot": True, "deadline": 60000})
        check("the disk is full" in repr(reply), "a new watch gets %r" % (reply,))


def idle_claim_needs_no_disk() -> None:
    with Disk(power=True, sets={"storage.log_bytes": "1MiB"}) as disk:
        disk.begin()
        check(redis(disk.node, "XGROUP CREATE jobs workers $ MKSTREAM") == "+OK", "the group cannot be created")
        disk.power.fault("full")
        with connect(disk, disk.node) as peer:
            use_up_reserve(peer)
        answer = redis(disk.node, "XAUTOCLAIM jobs workers ann 1000 0")
        check(answer == "*3", "an empty claim gets " + answer)


def starts_on_full_disk(sync):
    """Another program has taken all free space while the member was down. Its new process ID is longer than the old one."""
    with Site(1, 1, power=True, sets={"storage.sync": sync}, profile="lan") as site:
        site.begin_all()
        node, path = site.nodes["n1"], site.path("n1")
        check(redis(node, "SET key value") == "+OK" and node.leave() == 0, "cannot write and stop")
        with open(os.path.join(path, "lock"), "w", encoding="ascii") as lock:
            lock.write("1\n")
        site.powers["n1"].fault("room %d" % used(path))
        site.begin_all()
        wait("the key can be read", lambda: redis(node, "STRLEN key") == ":5", 20)
        check(redis(node, "DEL key") == ":1", "the key cannot be deleted")


def reserve_holds_space(fault):
    """If fallocate allocates nothing, the reserve gets content that survives compression and deduplication."""
    with Disk(power=True, sets={"storage.log_bytes": "2MiB"}) as disk:
        path = os.path.join(disk.data, "reserve")
        disk.power.fault(fault)
        disk.begin()
        written = os.stat(path)
        with open(path, "rb") as file:
            content = file.read()
        check(written.st_blocks * 512 >= len(content) == 4 * MIB, "the reserve is sparse with " + fault)
        check(len(zlib.compress(content, 1)) >= len(content), "the reserve can be compressed")
        check(len({content[at:at + 4096] for at in range(0, len(content), 4096)}) == 1024, "blocks of the reserve repeat")
        disk.node.kill()
        disk.begin()
        check(os.stat(path).st_mtime_ns == written.st_mtime_ns, "a restart writes the reserve again")
        disk.node.kill()
        os.truncate(path, MIB)
        os.truncate(path, 4 * MIB)
        disk.begin()
        check(os.stat(path).st_blocks * 512 >= 4 * MIB, "a partly written reserve is kept")


def peak(node):
    with open("/proc/%d/status" % node.process.pid, encoding="ascii") as status:
        return next(int(line.split()[1]) << 10 for line in status if line.startswith("VmHWM"))


def replays_within_limit():
    """The log has 80 MB of destroyed entries, and its last file is mostly unused."""
    with Disk(sets={"memory.process": "64MiB"}) as disk:
        disk.begin()
        with connect(disk, disk.node) as peer:
            for _ in range(8):
                for key in range(100):  # Memory may be short until the last round is freed
                    wait("room for a write", lambda key=key: peer.ask("PUT", "removed", b"%d" % key, VALUE).status == zgp.OK, 30)
                check(peer.ask("DESTROY", "removed").status == zgp.OK, "DESTROY")
        disk.node.kill()
        disk.begin()
        say("the replay needed %d MiB" % (peak(disk.node) // MIB))
        check(peak(disk.node) < 64 * MIB, "the replay exceeds memory.process")


def scenario():
    need_power()
    replays_within_limit()
    with concurrent.futures.ThreadPoolExecutor(8) as pool:  # They mostly wait
        parts = [pool.submit(shrinks, how) for how in ("restart", "destroy", "expiry")]
        parts += [pool.submit(members_shrink), pool.submit(empties_full_cluster)]
        parts += [pool.submit(watch_names_exhausted_disk), pool.submit(idle_claim_needs_no_disk)]
        parts += [pool.submit(empties_full_disk, how) for how in ("flush", "delete", "ap")]
        parts += [pool.submit(starts_on_full_disk, sync) for sync in ("always", "second")]
        parts += [pool.submit(reserve_holds_space, fault) for fault in ("sparse", "no fallocate")]
        for part in parts:
            part.result()


main("disk space", scenario)
