#!/usr/bin/python3 -B
"""check_redis_app_node_redis: node-redis's transactions, replica reads and subscriptions survive ten kills of the master.

SPDX-License-Identifier: MPL-2.0
"""
from sentinel_applications import APPLICATIONS, main

main(APPLICATIONS["node-redis"])
