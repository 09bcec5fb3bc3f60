#!/usr/bin/python3 -B
"""check_files_0_5: files that release 0.5.0 wrote still open. This test needs no git history.

files-0.5.tar.xz has a backup (version 5) and the data directory (version 6) of a cluster's only member, which was restarted
once and then killed. Both contain the data of level_5_samples.py.

SPDX-License-Identifier: MPL-2.0
"""
from saved_files import SavedFiles
import level_5_samples
from cluster import main


def scenario():
    files = SavedFiles("0.5", 5, level_5_samples)
    files.open_directory(finishes_upgrade=False, has_history=True)
    files.open_directory(finishes_upgrade=True, has_history=True)
    files.restore()


main("files of release 0.5", scenario)
