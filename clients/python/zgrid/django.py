"""django: a cache for Django 4.2 and later.

    CACHES = {"default": {"BACKEND": "zgrid.django.ZgridCache", "LOCATION": "zgrid://127.0.0.1/"}}

LOCATION may be a list. OPTIONS takes `map` ("cache" by default), which clear empties, and the options of zgrid.connect.
Values are pickled, so it is for clusters in which everybody who writes is trusted.

SPDX-License-Identifier: MPL-2.0
"""
import random
import time
import warnings
from typing import Any, Dict, Iterable, List, Mapping, Optional, Sequence, Union

from asgiref.sync import sync_to_async
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache

from ._caches import OPTIONS, dumps, loads, map_of
from .errors import Conflict, Timeout


class ZgridCache(BaseCache):
    def __init__(self, location: Union[str, Sequence[str]], params: Dict[str, Any]) -> None:
        super().__init__(params)
        given = params.get("OPTIONS", {})
        # Django accepts the last two for every backend. Others may be left over from another backend, so they only warn.
        for name in given.keys() - {*OPTIONS, "map", "MAX_ENTRIES", "CULL_FREQUENCY"}:
            warnings.warn("zgrid ignores the cache option %r; its options are map, %s" % (name, ", ".join(OPTIONS)))
        self._map = map_of(location, given.get("map", "cache"), **{name: given[name] for name in OPTIONS if name in given})

    def _ttl(self, timeout: Any) -> Optional[float]:
        """None: it stays. 0: it is not stored at all."""
        seconds = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        return None if seconds is None else max(0, seconds)

    def get(self, key: str, default: Any = None, version: Optional[int] = None) -> Any:
        data = self._map.get(self.make_and_validate_key(key, version=version))
        return default if data is None else loads(data)

    def get_many(self, keys: Iterable[str], version: Optional[int] = None) -> Dict[str, Any]:
        names = {self.make_and_validate_key(key, version=version): key for key in keys}
        return {names[name]: loads(data) for name, data in self._map.get_many(names).items()}

    def has_key(self, key: str, version: Optional[int] = None) -> bool:
        return self._map.exists(self.make_and_validate_key(key, version=version))

    def set(self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> None:
        self.set_many({key: value}, timeout, version)

    def set_many(self, data: Mapping[str, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: Optional[int] = None) -> List[str]:
        values = {self.make_and_validate_key(key, version=version): dumps(value) for key, value in data.items()}
        ttl = self._ttl(timeout)
        if ttl == 0:
            self._map.delete_many(values)
        else:
            self._map.set_many(values, ttl=ttl)
        return []

    def add(self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> bool:
        name, data, ttl = self.make_and_validate_key(key, version=version), dumps(value), self._ttl(timeout)
        return not self._map.exists(name) if ttl == 0 else self._map.set(name, data, ttl=ttl, if_absent=True)

    def touch(self, key: str, timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> bool:
        name, ttl = self.make_and_validate_key(key, version=version), self._ttl(timeout)
        return self._map.delete(name) if ttl == 0 else self._map.expire(name, ttl)

    def incr(self, key: str, delta: int = 1, version: Optional[int] = None) -> int:
        """Not by adding on the server: an entry that expired meanwhile would begin anew, and stay for ever."""
        name = self.make_and_validate_key(key, version=version)
        began = time.monotonic()
        while True:
            data, number = self._map.entry(name)
            if data is None:
                raise ValueError("no such key %r" % key)
            value = loads(data)
            if type(value) is not int:
                raise TypeError("the value of %r is not an integer" % key)
            try:
                self._map.replace(name, dumps(value + delta), version=number, keep_ttl=True)
            except Conflict:
                waited = time.monotonic() - began
                if waited > self._map._grid.timeout:
                    raise Timeout("too many clients are changing %r at once; count with zgrid.Map.add" % key) from None
                time.sleep(random.uniform(0, min(waited, 0.02)))  # Another client has counted, so avoid the next clash.
                continue
            return value + delta

    def delete(self, key: str, version: Optional[int] = None) -> bool:
        return self._map.delete(self.make_and_validate_key(key, version=version))

    def delete_many(self, keys: Iterable[str], version: Optional[int] = None) -> None:
        self._map.delete_many([self.make_and_validate_key(key, version=version) for key in keys])

    def clear(self) -> None:
        self._map.clear()

    #  The base class would increment without atomicity and reset the TTL, and make one round trip for each key.

    async def aincr(self, key: str, delta: int = 1, version: Optional[int] = None) -> Any:
        return await sync_to_async(self.incr)(key, delta, version)

    async def ahas_key(self, key: str, version: Optional[int] = None) -> Any:
        return await sync_to_async(self.has_key)(key, version)

    async def aget_many(self, keys: Iterable[str], version: Optional[int] = None) -> Any:
        return await sync_to_async(self.get_many)(keys, version)

    async def aset_many(self, data: Mapping[str, Any], timeout: Any = DEFAULT_TIMEOUT, version: Optional[int] = None) -> Any:
        return await sync_to_async(self.set_many)(data, timeout, version)

    async def adelete_many(self, keys: Iterable[str], version: Optional[int] = None) -> None:
        await sync_to_async(self.delete_many)(keys, version)
