#!/usr/bin/python3 -B
"""check_blocked_ports_all: the whole matrix of check_blocked_ports.py, and disturbances that must not be reported as
blocked ports.

SPDX-License-Identifier: MPL-2.0
"""
from check_blocked_ports import HARMLESS, MATRIX, ports_main

ports_main(HARMLESS + MATRIX, hold=True)
