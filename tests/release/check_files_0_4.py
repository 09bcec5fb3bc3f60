#!/usr/bin/python3 -B
"""check_files_0_4: files that release 0.4.0 wrote still open. This test needs no git history.

files-0.4.tar.xz has a backup (version 4) and the data directory (version 5) of a cluster's only member, which was killed.
Both contain the data of level_4_samples.py.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil

from releases import run
from deployment import Wire, format_version
import level_4_samples
from cluster import BUILD, SOURCE, check, main, wait, zgp
from storage import STORAGE_VERSION, Disk


def unpack(disk, name):
    directory = os.path.join(disk.disk, "unpacked")
    shutil.unpack_archive(os.path.join(SOURCE, "tests", "release", "files-0.4.tar.xz"), directory)
    return os.path.join(directory, name)


def zgrid(disk, *words):
    run(BUILD, "zgrid", "-s", disk.node.endpoint, "--timeout", "30s", *words)


def verify(disk, **options):
    with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer, Wire((disk.node.host, disk.node.client_port), 30) as wire:
        level_4_samples.verify(peer, wire, **options)


def open_directory(finishes_upgrade):
    with Disk() as disk:
        path = unpack(disk, "storage")
        disk.node.start("--path", path, "--adopt").ready()
        check(format_version(path, "folder") == 5, "the storage version was raised without `zgrid upgrade finish`")
        if finishes_upgrade:
            zgrid(disk, "upgrade", "finish")
            wait("the new storage version", lambda: format_version(path, "folder") == STORAGE_VERSION, 20)
            disk.node.kill()
            disk.node.start("--path", path).ready()
        verify(disk)


def restore(*flags, **options):
    with Disk() as disk:
        path = unpack(disk, "backup")
        check(format_version(path, "manifest") == 4, "the backup does not have version 4")
        disk.begin()
        zgrid(disk, *flags, "restore", path)
        verify(disk, **options)


def scenario():
    open_directory(finishes_upgrade=False)
    open_directory(finishes_upgrade=True)
    restore()
    restore("--map", level_4_samples.MAP, keeps_attempts=False)  # Restoring one map resets them (ADR 74).


main("files of release 0.4", scenario)
