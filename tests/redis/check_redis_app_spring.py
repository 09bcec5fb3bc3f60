#!/usr/bin/python3 -B
"""check_redis_app_spring: Spring Session and Lettuce with ReadFrom survive ten kills of the master.

SPDX-License-Identifier: MPL-2.0
"""
from sentinel_applications import APPLICATIONS, main

main(APPLICATIONS["spring"])
