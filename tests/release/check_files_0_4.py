#!/usr/bin/python3 -B
"""check_files_0_4: files that release 0.4.0 wrote still open. This test needs no git history.

files-0.4.tar.xz has a backup (version 4) and the data directory (version 5) of a cluster's only member, which was killed.
Both contain the data of level_4_samples.py.

SPDX-License-Identifier: MPL-2.0
"""
from saved_files import SavedFiles
import level_4_samples
from cluster import main


def scenario():
    files = SavedFiles("0.4", 4, level_4_samples)
    files.open_directory(finishes_upgrade=False)
    files.open_directory(finishes_upgrade=True)
    files.restore()
    files.restore("--map", level_4_samples.MAP, keeps_attempts=False)  # Restoring one map resets them (ADR 74).


main("files of release 0.4", scenario)
