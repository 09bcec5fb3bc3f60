#!/usr/bin/python3 -B
"""check_progress_all: the scenarios of the progress test (progress.py) that check_progress leaves out.

SPDX-License-Identifier: MPL-2.0
"""
from progress import ALL, SHORT, progress_main

progress_main([name for name in ALL if name not in SHORT])
