#!/usr/bin/python3 -B
"""check_storage_formats: data directories of storage versions 1 to 5 still open. tests/release/check_fixtures.py has more.

storage-format-N.tar.gz is a directory of version N with snapshots and a log of several segments, whose server was killed.
Version 1 is a standalone node's, and the others belong to a cluster's only member. Versions 2 and 3 have an AP map, and the
member of version 3 received its second values by an incremental resync. Version 4 has the collections of
sample_collections.py, and a lease and a list that have since expired. Version 5 has those collections and a lease too, a map
that clients track, and lists in a map with a default TTL of 50 years: three queues, one list with that TTL, and one with an
explicit TTL.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil

import sample_collections
from cluster import SOURCE, check, main, zgp
from storage import STORAGE_VERSION, Disk


def begin(disk, number, *flags):
    if number == 1:
        disk.begin(*flags)
    else:
        disk.node.start("--data-dir", disk.data, *flags).ready()


def adopt(disk, number):
    shutil.unpack_archive(os.path.join(SOURCE, "tests", "system", "storage-format-%d.tar.gz" % number), disk.disk)
    shutil.move(os.path.join(disk.disk, "storage"), disk.data)
    begin(disk, number, "--adopt")
    with open(os.path.join(disk.data, "folder"), "rb") as file:
        version = int.from_bytes(file.read(12)[10:], "little")
    #  A member waits for `zgrid upgrade finish` before it takes the last step.
    check(version == STORAGE_VERSION - (number > 1), "version %d was converted to version %d" % (number, version))


def opens(number):
    with Disk() as disk:
        adopt(disk, number)
        for _ in range(2):  # The second time after its conversion
            with zgp.Peer(disk.context, disk.node.endpoint, 10) as one:
                for key in range(100):
                    found = one.ask("GET", "m", b"k%d" % key)
                    value = b"%s %d" % (b"second" if 10 <= key < 20 else b"first", key)
                    check(found.status == zgp.NOTFOUND if key == 7 else found.value == value, "k%d: %r" % (key, found))
                check(one.ask("SIZE", "other").value == 20, "the other map")
                check(one.ask("GET", "m", b"count").value == b"2", "the counter")
                check(one.ask("TRYLOCK", "m", b"lock").status == zgp.LOCKED, "the lock is free")
                check(number == 1 or one.ask("SIZE", "gone-wild").value == 19, "the map in ap mode")
            disk.node.kill()
            begin(disk, number)


def verify_queue_marks(peer):
    for key, mark in (b"early", 1), (b"large", 1), (b"late", 1), (b"plain", 0), (b"timed", 0):
        found = peer.ask("QUERY", "cache", key, ["ISQUEUE"]).value, peer.ask("TTL", "cache", key).value == -1
        check(found == (mark, mark), "%r: its mark and lack of a TTL are %r" % (key, found))
    for key in b"plain", b"timed":
        peer.ask("UPDATE", "cache", key, ["RPUSH", "job"], {"queue": True})
    check(peer.ask("TTL", "cache", b"plain").value == -1, "a new queue keeps the default TTL")
    check(peer.ask("TTL", "cache", b"timed").value > 0, "a new queue loses its explicit TTL")
    check(any(one.get("tracking") for one in peer.ask("CLUSTER").value["maps"]), "no map is tracked")


def opens_collections(number):
    with Disk() as disk:
        adopt(disk, number)
        with zgp.Peer(disk.context, disk.node.endpoint, 10) as one:
            sample_collections.verify(one)
        disk.node.kill()
        begin(disk, number)
        with zgp.Peer(disk.context, disk.node.endpoint, 10) as one:
            sample_collections.verify(one)
            if number == 5:
                verify_queue_marks(one)
            sample_collections.remove(one, disk.node.endpoint)


def scenario():
    for number in (1, 2, 3):
        opens(number)
    for number in (4, 5):
        opens_collections(number)


main("data directories of earlier releases", scenario)
