"""cachelib: a cache for whatever takes one of cachelib, such as Flask-Session. For Flask-Caching, see zgrid.flask.

    cache = zgrid.cachelib.ZgridCache("zgrid://127.0.0.1/")

SPDX-License-Identifier: MPL-2.0
"""
import re
from datetime import timedelta
from itertools import islice
from typing import Any, Dict, List, Optional, Union

from cachelib.base import BaseCache

from ._caches import dumps, loads, map_of
from ._plans import PAGE
from ._url import Url

Timeout = Union[float, timedelta, None]


class ZgridCache(BaseCache):
    """url: as for zgrid.connect, which also takes the other options. map: its name. default_timeout: seconds; 0: entries
    stay. key_prefix: put before every key; clear removes only the keys that have it.

    Values are pickled unless `serializer` is set, so it is for clusters in which everybody who writes is trusted."""

    serializer: Any = None

    def __init__(self, url: Url = None, map: str = "cache", default_timeout: Timeout = 300, *,
                 key_prefix: Optional[str] = None, ignore_delete_many_errors: bool = True, **options: Any) -> None:
        BaseCache.__init__(self, default_timeout)
        self.ignore_delete_many_errors = ignore_delete_many_errors
        self.key_prefix = key_prefix or ""
        self._map = map_of(url, map, **options)

    def _ttl(self, timeout: Timeout) -> Optional[float]:
        """None: the entry stays. A negative time has already passed, so the entry gets the shortest life."""
        given = self.default_timeout if timeout is None else timeout
        seconds = given.total_seconds() if isinstance(given, timedelta) else given
        return max(float(seconds), 0.001) if seconds else None

    def _dumps(self, value: Any) -> Any:
        return dumps(value) if self.serializer is None or type(value) is int else self.serializer.dumps(value)

    def _loads(self, data: Optional[bytes]) -> Any:
        if data is None:
            return None
        return loads(data) if self.serializer is None or re.fullmatch(rb"-?\d+", data) else self.serializer.loads(data)

    def get(self, key: str) -> Any:
        return self._loads(self._map.get(self.key_prefix + key))

    def get_many(self, *keys: str) -> List[Any]:
        names = [self.key_prefix + key for key in keys]
        found = self._map.get_many(names)
        return [self._loads(found.get(name)) for name in names]

    def has(self, key: str) -> bool:
        return self._map.exists(self.key_prefix + key)

    def set(self, key: str, value: Any, timeout: Timeout = None) -> bool:
        return self._map.set(self.key_prefix + key, self._dumps(value), ttl=self._ttl(timeout))

    def add(self, key: str, value: Any, timeout: Timeout = None) -> bool:
        return self._map.set(self.key_prefix + key, self._dumps(value), ttl=self._ttl(timeout), if_absent=True)

    def set_many(self, mapping: Dict[str, Any], timeout: Timeout = None) -> List[str]:
        values: Dict[Any, Any] = {self.key_prefix + key: self._dumps(value) for key, value in mapping.items()}
        self._map.set_many(values, ttl=self._ttl(timeout))
        return list(mapping)

    def delete(self, key: str) -> bool:
        return self._map.delete(self.key_prefix + key)

    def delete_many(self, *keys: str) -> List[str]:
        self._map.delete_many([self.key_prefix + key for key in keys])
        return list(keys)

    def clear(self) -> bool:
        if not self.key_prefix:
            self._map.clear()
            return True
        entries = self._map.scan(re.sub(r"[\\*?\[\]]", r"\\\g<0>", self.key_prefix) + "*", values=False)
        while keys := [key for key, _ in islice(entries, PAGE)]:
            self._map.delete_many(keys)
        return True

    def inc(self, key: str, delta: int = 1) -> int:
        return int(self._map.add(self.key_prefix + key, delta, ttl=self._ttl(None)))

    def dec(self, key: str, delta: int = 1) -> int:
        return self.inc(key, -delta)
