#!/usr/bin/python3 -B
"""check_progress: the short form of the progress test (progress.py). Arguments select other scenarios.

SPDX-License-Identifier: MPL-2.0
"""
from progress import SHORT, progress_main

progress_main(SHORT)
