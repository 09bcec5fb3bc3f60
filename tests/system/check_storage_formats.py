#!/usr/bin/python3 -B
"""check_storage_formats: folders that earlier releases have written open for ever. storage-format-N.tar.gz is a folder of
format N: with snapshots, a log of several files, and an end that no process has closed. That of format 2 is the only
member's of a cluster, and has a map in ap mode. So is that of format 3, whose member came back after the second
values were written, and was sent only what differed. Format 4 has the collections of sample_collections.py, and a lease
and a list that have since expired.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil

import sample_collections
from cluster import SOURCE, check, main, zgp
from storage import Disk


def begin(disk, number, *flags):
    if number == 1:
        disk.begin(*flags)
    else:
        disk.node.start("--path", disk.data, *flags).ready()


def adopt(disk, number):
    shutil.unpack_archive(os.path.join(SOURCE, "tests", "system", "storage-format-%d.tar.gz" % number), disk.disk)
    shutil.move(os.path.join(disk.disk, "storage"), disk.data)
    begin(disk, number, "--adopt")


def opens(number):
    with Disk() as disk:
        adopt(disk, number)
        for _ in range(2):  # Also what this release has made of it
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


def opens_collections():
    with Disk() as disk:
        adopt(disk, 4)
        with zgp.Peer(disk.context, disk.node.endpoint, 10) as one:
            sample_collections.verify(one)
        disk.node.kill()
        begin(disk, 4)
        with zgp.Peer(disk.context, disk.node.endpoint, 10) as one:
            sample_collections.verify(one)
            sample_collections.remove(one, disk.node.endpoint)


def scenario():
    for number in (1, 2, 3):
        opens(number)
    opens_collections()


main("folders of earlier releases", scenario)
