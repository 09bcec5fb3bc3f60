"""redis_py_app: writes through Sentinel with redis-py. ../sentinel_apps.py describes how it is run.

SPDX-License-Identifier: MPL-2.0
"""
import os

from redis.sentinel import Sentinel

import common

login = {"username": "jobs", "password": os.environ["SENTINEL_PASSWORD"], "ssl": True}
addresses = [(host, int(os.environ["SENTINEL_PORT"])) for host in os.environ["SENTINEL_HOSTS"].split()]
primary = Sentinel(addresses, sentinel_kwargs=login, **login).master_for("mymaster")
common.produce(lambda number: primary.sadd("redis-py", number))
