#!/usr/bin/python3 -B
"""check_release_0_4: what was written for or by release 0.4 keeps working: its tools, programs, Python client, dumps, data
directories and backups. A cluster is upgraded member by member under the load of upgrades.py and level_4_workers.py.

SPDX-License-Identifier: MPL-2.0
"""
from releases import build
from level_4_workers import LEVEL_4_WORKERS, Level4Samples
from upgrades import try_release
from cluster import main

OLD = build("0.4")

main("compatibility with release 0.4", lambda: try_release(OLD, "0.4.0", Level4Samples, LEVEL_4_WORKERS), 400)
