#!/usr/bin/python3 -B
"""check_year_all: the simulated year (year.py) in every configuration, with more load.

SPDX-License-Identifier: MPL-2.0
"""
from year import CONFIGURATIONS, year_main

year_main(list(CONFIGURATIONS), rounds=3)
