#!/usr/bin/python3 -B
"""check_write_faults_all: the attempts in write_faults.py that check_write_faults leaves out.

SPDX-License-Identifier: MPL-2.0
"""
from write_faults import ATTEMPTS, SHORT, write_faults_main

write_faults_main([name for name in ATTEMPTS if name not in SHORT])
