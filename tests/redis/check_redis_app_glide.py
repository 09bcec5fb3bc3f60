#!/usr/bin/python3 -B
"""check_redis_app_glide: Valkey GLIDE's transactions and replica reads survive ten kills of the master.

SPDX-License-Identifier: MPL-2.0
"""
from sentinel_applications import APPLICATIONS, main

main(APPLICATIONS["glide"])
