#!/usr/bin/python3 -B
"""check_year: the short form of the simulated year (year.py).

SPDX-License-Identifier: MPL-2.0
"""
from year import year_main

year_main(["sync-second"], rounds=1)
