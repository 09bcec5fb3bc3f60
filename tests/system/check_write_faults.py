#!/usr/bin/python3 -B
"""check_write_faults: a short selection of the attempts in write_faults.py.

SPDX-License-Identifier: MPL-2.0
"""
from write_faults import SHORT, write_faults_main

write_faults_main(SHORT)
