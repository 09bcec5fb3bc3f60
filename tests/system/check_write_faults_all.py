#!/usr/bin/python3 -B
"""check_write_faults_all: all attempts in write_faults.py.

SPDX-License-Identifier: MPL-2.0
"""
from write_faults import ATTEMPTS, write_faults_main

write_faults_main(ATTEMPTS)
