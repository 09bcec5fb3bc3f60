"""plain_redis: a redis-py client that sends each command once, for tests whose subject is the server.

Recent releases of redis-py give up on a reply after five seconds and then send the command again, up to ten times. That
would hide a dropped connection, and make a slow write look as if the server had applied it twice.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

DEFAULTS: dict[str, Any] = {"retry": Retry(NoBackoff(), 0), "socket_timeout": None, "socket_connect_timeout": None}


def connect(host: str, port: int, **options: Any) -> redis.Redis:
    client = redis.Redis(host, port, **(DEFAULTS | options))
    #  A subscription must stay open after the client has been garbage collected.
    client.auto_close_connection_pool = False
    return client
