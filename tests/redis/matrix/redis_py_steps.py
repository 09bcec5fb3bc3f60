"""redis_py_steps: the program for redis-py.

SPDX-License-Identifier: MPL-2.0
"""
import redis

import steps

client = redis.Sentinel(steps.ADDRESSES).master_for(steps.MASTER) if steps.MASTER else redis.Redis(*steps.ADDRESSES[0])
steps.run(client.mset, client.mget)
