#!/usr/bin/python3 -B
"""check_storage: a node alone keeps entries, times to live, locks, sessions and settings of maps in storage.path. Folders
that it must not use, and disks that fail, are told in words, and nothing is changed.

SPDX-License-Identifier: MPL-2.0
"""
import hashlib
import json
import os
import re
import shutil
import struct
import subprocess

from cluster import BUILD, SANITIZED, check, main, wait, zgp
from storage import STORAGE_VERSION, Disk, from_the_future


def peer(disk):
    return zgp.Peer(disk.context, disk.node.endpoint, 10)


def ask(disk, op, key, value=None, **options):
    with peer(disk) as one:
        return one.ask(op, "m", key, value, options or None)


def ok(reply):
    check(reply.status == zgp.OK, "%r" % (reply,))
    return reply


def told(disk, *words):
    """What `zgrid storage` says of the node."""
    command = [os.path.join(BUILD, "zgrid"), "-s", disk.node.endpoint, *words, "storage"]
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=60, check=True).stdout


def row(disk):
    return json.loads(told(disk, "--json"))["rows"][0]


def refused(disk, pattern, *flags, folder=None, where=()):
    """A start that must fail with these words, and leave the folder as it is."""
    folder = folder or disk.data

    def files():
        found = {}
        for name in sorted(os.listdir(folder)) if os.path.isdir(folder) else ():
            with open(os.path.join(folder, name), "rb") as file:
                found[name] = hashlib.sha256(file.read()).digest()
        found.pop("lock", None)
        return found
    before = files()
    command = [*where, os.path.join(BUILD, "zgridd"), "--client", "tcp://127.0.0.1:*", "--data-dir", folder, "--set",
               "cluster.partitions=32", *flags]
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=60, check=False)
    said = done.stderr.strip().split("\n")[-1]
    check(done.returncode in (1, 2) and re.search(pattern, said), "%s: %d, %s" % (pattern, done.returncode, done.stderr))
    check(files() == before, "%s: files were changed" % pattern)


def keeps_everything(disk):
    disk.begin()
    ok(ask(disk, "PUT", b"kept", b"1"))
    version = ok(ask(disk, "PUT", b"kept", b"2")).version
    ok(ask(disk, "PUT", b"short", b"1", px=60000))
    ok(ask(disk, "PUT", b"gone", b"1"))
    ok(ask(disk, "DEL", b"gone"))
    token = ok(ask(disk, "LOCK", b"lock", None, px=60000)).value
    with peer(disk) as one:
        session = ok(one.ask("HELLO")).value["session"]
    request = {"session": session, "ack": 0}
    with peer(disk) as one:
        one.next_id = 4
        first = ok(one.ask("INCR", "m", b"count", None, request)).value
    check(disk.admin("map", "m", "ttl", "3600000") is not False, "ADMIN")
    with peer(disk) as one:
        for number in range(100):
            ok(one.ask("PUT", "emptied", b"%d" % number, b"1"))
        ok(one.ask("DESTROY", "emptied"))
    disk.node.kill()
    disk.begin()
    with peer(disk) as one:
        check(ok(one.ask("SIZE", "emptied")).value == 0, "a map that was emptied has entries")
    found = ok(ask(disk, "GET", b"kept"))
    check(found.value == b"2" and found.version == version, "GET: %r" % (found,))
    check(ask(disk, "GET", b"gone").status == zgp.NOTFOUND, "a removed key is back")
    left = ok(ask(disk, "TTL", b"short")).value
    check(0 < left <= 60000, "TTL: %r" % left)
    with peer(disk) as one:
        one.next_id = 4
        again = ok(one.ask("INCR", "m", b"count", None, request)).value
    check(again == first, "a retried write was done twice: %r, %r" % (first, again))
    check(ask(disk, "TRYLOCK", b"lock").status == zgp.LOCKED, "the lock is free")
    ok(ask(disk, "UNLOCK", b"lock", token))
    check(ok(ask(disk, "LOCK", b"lock", None, px=1000)).value > token, "tokens do not grow")
    new = ok(ask(disk, "PUT", b"new", b"1"))
    check(new.version > version, "versions do not grow")
    check(0 < ok(ask(disk, "TTL", b"new")).value <= 3600000, "the map's settings are gone")


def keeps_ap_maps(disk):
    """Also when the log in front of them was deleted."""
    for name in ("near", "emptied too"):
        check(disk.admin("map", name, "mode", "ap") is not False, "ADMIN")
    with peer(disk) as one:
        for number in range(4000):
            ok(one.ask("PUT", "near", b"%d" % (number % 100), b"%d " % number + b"x" * 1000))
            if number < 100:
                ok(one.ask("PUT", "emptied too", b"%d" % number, b"1"))
        version = ok(one.ask("PUT", "near", b"1", b"last", {"px": 60000})).version
        ok(one.ask("DEL", "near", b"2"))
        ok(one.ask("DESTROY", "emptied too"))
    for end in (disk.node.kill, disk.node.leave):
        end()
        disk.begin()
        with peer(disk) as one:
            found = ok(one.ask("GET", "near", b"1"))
            check(found.value == b"last" and found.version == version, "GET: %r" % (found,))
            check(0 < ok(one.ask("TTL", "near", b"1")).value <= 60000, "TTL")
            check(one.ask("GET", "near", b"2").status == zgp.NOTFOUND, "a removed key is back")
            check(ok(one.ask("GET", "near", b"99")).value.startswith(b"3999 "), "an old value is back")
            sizes = [ok(one.ask("SIZE", name)).value for name in ("near", "emptied too")]
            check(sizes == [99, 0], "SIZE: %r" % sizes)
    check(row(disk)["log_bytes"] < 3 << 20, "the log is never written anew: %r" % row(disk))


def tells_its_disk(disk):
    about = row(disk)
    check(about["path"] == disk.data and about["state"] == "ok" and about["sync"] == "always", "%r" % about)
    check(about["unsynced_bytes"] == 0 and about["halts"] == 0 and about["format"] == STORAGE_VERSION, "%r" % about)
    logs = sum(os.path.getsize(os.path.join(disk.data, name)) for name in os.listdir(disk.data) if name.startswith("log-"))
    check(about["log_bytes"] == logs, "the log has %d bytes: %r" % (logs, about))
    check(0 < about["sync_ns"] and 0 < about["slowest_ns"] and 0 < about["free_bytes"], "%r" % about)
    head, line = told(disk).splitlines()
    check(head.split()[0] == "NODE" and line.split()[:3] == ["n1", "ok", "always"] and line.endswith(disk.data), line)


def refuses_files(disk, copy, logs):
    def changed(pattern, change, *names):
        for name in names:
            shutil.copy(name, copy + ".kept." + os.path.basename(name))
        change(*names)
        refused(disk, pattern, "--adopt", folder=copy)
        for name in names:
            shutil.move(copy + ".kept." + os.path.basename(name), name)

    def swap(one, other):
        os.rename(one, one + "x")
        os.rename(other, one)
        os.rename(one + "x", other)

    parts = sorted(os.path.join(copy, name) for name in os.listdir(copy) if name.startswith("part-"))
    later = r"was written by a later release \(format %d; this one reads up to %d\)" % (STORAGE_VERSION + 1, STORAGE_VERSION)
    for name in (os.path.join(copy, "folder"), logs[-1], parts[0]):
        changed(later, lambda name: from_the_future(name, STORAGE_VERSION + 1), name)
    changed("log-\\w+ belongs to another data directory or was renamed", swap, *logs[-2:])
    changed(r"part-\S+ is damaged at byte 0: ", swap, *parts[:2])
    changed(r"part-\S+ is missing: ", os.remove, parts[0])
    for name in (logs[-1], logs[-2], parts[0]):
        with open(name, "rb") as file:
            first, = struct.unpack_from("<I", file.read(68), 64)
        changed(os.path.basename(name) + r" is damaged at byte \d+: ",
                lambda name, size=first: os.truncate(name, 60 + size), name)
    # A truncated log can make a snapshot seem to be missing, so the log is named as the cause
    changed(os.path.basename(logs[-1]) + " is damaged at byte ", lambda log, part: (os.truncate(log, 200), os.remove(part)),
            logs[-1], parts[0])
    changed("register.0 and register.1 are damaged or missing", lambda *names: [os.truncate(name, 70) for name in names],
            os.path.join(copy, "register.0"), os.path.join(copy, "register.1"))
    #  Root has all rights, unless it gives them up
    where = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"] if os.getuid() == 0 else []
    if not where or (shutil.which("setpriv") and subprocess.run([*where, "true"], check=False).returncode == 0):
        os.mkdir(copy + ".closed", 0o500)
        refused(disk, r"cannot write to \S+closed: Permission denied", folder=copy + ".closed", where=where)


def refuses_folders(disk):
    path = re.escape(disk.data)
    refused(disk, "%s is in use by process %d$" % (path, disk.node.process.pid))
    check(disk.node.leave() == 0, "SIGTERM")
    refused(disk, "belongs to a standalone node: start once with --bootstrap", "--peer", "tcp://127.0.0.1:*",
            "--seeds", "tcp://127.0.0.1:1")
    refused(disk, "has 32 partitions, but cluster.partitions is 64", "--set", "cluster.partitions=64")
    copy = disk.data + ".copy"
    shutil.copytree(disk.data, copy)
    refused(disk, r"%s\.copy was copied\. If the original .*, start once with --adopt" % path, folder=copy)
    refused(disk, "was not copied from a cluster member: start with --adopt", "--new-member", folder=copy)
    logs = [os.path.join(copy, name) for name in os.listdir(copy) if name.startswith("log-")]
    for log in logs:
        os.rename(log, os.path.join(copy, "was-" + os.path.basename(log)))
    refused(disk, "the write-ahead log is missing: .*--accept-data-loss", "--adopt", folder=copy)
    for log in logs:
        os.rename(os.path.join(copy, "was-" + os.path.basename(log)), log)
    refuses_files(disk, copy, sorted(logs))
    os.truncate(os.path.join(copy, "folder"), 0)
    refused(disk, "/folder is missing or empty", folder=copy)
    refused(disk, "cannot create /proc/nothing", folder="/proc/nothing")
    shutil.rmtree(copy)


def tells_damage(disk):
    """A bit of the log, in front of its end."""
    disk.begin()
    for number in range(50):
        ok(ask(disk, "PUT", b"k%d" % number, b"x" * 100))
    check(disk.node.leave() == 0, "SIGTERM")
    log = max(name for name in os.listdir(disk.data) if name.startswith("log-"))
    with open(os.path.join(disk.data, log), "r+b") as file:
        content = file.read()
        at = content.index(b"x" * 100)
        file.seek(at)
        file.write(b"y")
    refused(disk, r"%s is damaged at byte \d+: .*--accept-data-loss" % log)
    disk.begin("--accept-data-loss")
    found = [ask(disk, "GET", b"k%d" % number).status for number in range(50)]
    check(found.count(zgp.OK) >= 48, "%d of 50 are left" % found.count(zgp.OK))
    check(disk.node.leave() == 0, "SIGTERM")
    disk.begin()  # The loss was accepted once and for all
    check(disk.node.leave() == 0, "SIGTERM")
    os.remove(os.path.join(disk.data, min(name for name in os.listdir(disk.data) if name.startswith("part-"))))
    disk.begin("--accept-data-loss")
    check(disk.node.leave() == 0, "SIGTERM")
    disk.begin()  # So was that of a snapshot


def survives_disks(disk):
    """A full disk refuses writes until there is room; after a failed sync nothing more is written."""
    ok(ask(disk, "PUT", b"before", b"1"))
    disk.power.fault("full")
    statuses = set()
    wait("a full disk refuses writes", lambda: statuses.add(ask(disk, "PUT", b"large", b"x" * 200000).status)
         or zgp.UNAVAILABLE in statuses, 60)
    check(ok(ask(disk, "GET", b"before")).value == b"1", "a full disk cannot be read")
    wait("`zgrid check` says so", lambda: any(finding["name"] == "disk" for finding in disk.node.state()["findings"]), 20)
    about = row(disk)
    check(about["state"] == "full" and about["halts"] == 1, "%r" % about)
    disk.power.fault("")
    wait("writes are accepted again", lambda: ask(disk, "PUT", b"after", b"1").status == zgp.OK, 20)
    disk.power.fault("broken")
    wait("a broken disk refuses writes", lambda: ask(disk, "PUT", b"lost", b"1").status == zgp.UNAVAILABLE, 20)
    check(ok(ask(disk, "GET", b"after")).value == b"1", "a broken disk cannot be read")
    about = row(disk)
    check(about["state"] == "failed" and about["halts"] == 2, "%r" % about)
    disk.node.kill()
    disk.power.fault("")
    disk.begin()
    check(ok(ask(disk, "GET", b"after")).value == b"1", "what was acknowledged is gone")


def is_full(disk):
    return row(disk)["state"] == "full"


def makes_room():
    """The space that was held back takes what was under way, and snapshots; then old files of the log can go."""
    with Disk(power=True, sets={"storage.log_bytes": "64MiB"}) as disk:
        disk.power.fault("room %d" % (56 << 20))  # For two files of the log, the reserve, and not for a third
        disk.begin()
        with peer(disk) as one:
            statuses = {one.ask("PUT", "m", b"%d" % (number % 4), b"x" * 500000).status for number in range(80)}
        check(statuses <= {zgp.OK, zgp.UNAVAILABLE}, "what was under way has no answer: %r" % statuses)
        wait("it goes on by itself", lambda: row(disk)["halts"] and not is_full(disk), 20)
        ok(ask(disk, "PUT", b"after", b"1"))
        #  Others have filled a large disk: it starts, and serves reads
        disk.node.kill()
        used = sum(os.path.getsize(os.path.join(disk.data, name)) for name in os.listdir(disk.data))
        disk.power.fault("room %d" % (2 << 30))
        with open(os.path.join(disk.data, "other"), "wb") as other:  # With a hole: the real disk stays empty
            other.truncate((2 << 30) - used)
            disk.begin()
            wait("writes are refused", lambda: is_full(disk), 20)
            refusal = ask(disk, "PUT", b"after", b"2")
            check(refusal.status == zgp.UNAVAILABLE and "the disk is full" in repr(refusal), "%r" % (refusal,))
            check(ok(ask(disk, "GET", b"after")).value == b"1", "a full disk cannot be read")
            other.truncate((2 << 30) * 96 // 100 - used // 2)
            looked = row(disk)["free_bytes"]
            wait("it has seen that", lambda: row(disk)["free_bytes"] > max(32 << 20, looked - 1), 20)
            check(is_full(disk), "it goes on with less than 5 % free")
            other.truncate((2 << 30) * 90 // 100)
            wait("writes are accepted again", lambda: ask(disk, "PUT", b"after", b"2").status == zgp.OK, 20)


def scenario():
    with Disk(power=True, sets={"storage.log_bytes": "1MiB"}) as disk:
        keeps_everything(disk)
        keeps_ap_maps(disk)
        tells_its_disk(disk)
        refuses_folders(disk)
        tells_damage(disk)
        if not SANITIZED:
            survives_disks(disk)
    if not SANITIZED:
        makes_room()


main("storage.path", scenario)
