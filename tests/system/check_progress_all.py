#!/usr/bin/python3 -B
"""check_progress_all: the progress test (progress.py) under every condition, alone and with one kill -9.

SPDX-License-Identifier: MPL-2.0
"""
from progress import ALL, progress_main

progress_main(ALL)
