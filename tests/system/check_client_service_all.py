#!/usr/bin/python3 -B
"""check_client_service_all: check_client_service.py with 10,000 jobs for each language.

SPDX-License-Identifier: MPL-2.0
"""
from check_client_service import service_main

service_main(10000)
