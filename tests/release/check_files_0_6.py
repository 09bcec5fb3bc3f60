#!/usr/bin/python3 -B
"""check_files_0_6: files that release 0.6.0 wrote still open. This test needs no git history.

files-0.6.tar.xz has a backup (version 5) and the data directory (version 7) of a cluster's only member, which was restarted
once and then killed. `compacted` is the same directory after further writes had replaced its log with snapshots. All three
contain the data of level_6_samples.py.

SPDX-License-Identifier: MPL-2.0
"""
from saved_files import SavedFiles
import level_6_samples
from cluster import main


def scenario() -> None:
    files = SavedFiles("0.6", 6, level_6_samples, backup_version=5)
    files.open_directory(finishes_upgrade=False, has_history=True)
    files.open_directory(finishes_upgrade=True, has_history=True)
    files.open_directory(finishes_upgrade=True, name="compacted")
    files.restore(is_restored=True)


main("files of release 0.6", scenario)
