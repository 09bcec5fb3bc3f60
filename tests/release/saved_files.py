"""saved_files: opens the backup and the data directory in files-VERSION.tar.xz, which that release wrote. The directory
belongs to a cluster's only member, which was killed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import shutil

from releases import run
from deployment import Wire, format_version
from cluster import BUILD, SOURCE, check, wait, zgp
from storage import STORAGE_VERSION, Disk


class SavedFiles:
    """`samples` is the module that describes their data. `level` is the release's format level."""

    def __init__(self, version, level, samples, backup_version=None):
        self.archive = os.path.join(SOURCE, "tests", "release", "files-%s.tar.xz" % version)
        self.level, self.samples, self.backup_version = level, samples, backup_version or level

    def unpack(self, disk, name):
        directory = os.path.join(disk.disk, "unpacked")
        shutil.unpack_archive(self.archive, directory)
        return os.path.join(directory, name)

    def verify(self, disk, **options):
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer, Wire((disk.node.host, disk.node.client_port), 30) as wire:
            self.samples.verify(peer, wire, **options)

    def open_directory(self, finishes_upgrade, name="storage", **options):
        with Disk() as disk:
            path = self.unpack(disk, name)
            disk.node.start("--path", path, "--adopt").ready()
            check(format_version(path, "folder") == self.level + 1,
                  "the storage version was raised without `zgrid upgrade finish`")
            if finishes_upgrade:
                zgrid(disk, "upgrade", "finish")
                wait("the new storage version", lambda: format_version(path, "folder") == STORAGE_VERSION, 20)
                disk.node.kill()
                disk.node.start("--path", path).ready()
            self.verify(disk, **options)

    def restore(self, *flags, **options):
        with Disk() as disk:
            path = self.unpack(disk, "backup")
            check(format_version(path, "manifest") == self.backup_version,
                  "the backup does not have version %d" % self.backup_version)
            disk.begin()
            zgrid(disk, *flags, "restore", path)
            self.verify(disk, **options)


def zgrid(disk, *words):
    run(BUILD, "zgrid", "-s", disk.node.endpoint, "--timeout", "30s", *words)
