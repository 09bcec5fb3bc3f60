"""caches: what the adapters for cachelib and Django share: one handle for all threads, and how values are stored.

SPDX-License-Identifier: MPL-2.0
"""
import pickle
import re
from functools import lru_cache
from typing import Any

from ._grid import Grid, Map
from ._url import Url

OPTIONS = ("timeout", "key", "ca", "cert", "cert_key", "cluster")  # Passed on to Grid
_grid_of = lru_cache(maxsize=None)(Grid)  # Frameworks make a cache for each thread; a handle serves them all


def map_of(url: Url, name: str, **options: Any) -> Map:
    """url may also list several servers or URLs in one string, separated by commas or semicolons."""
    for option in options:
        if option not in OPTIONS:
            raise TypeError("unknown cache option %r; the options for connecting are %s" % (option, ", ".join(OPTIONS)))
    if isinstance(url, str):
        url = re.split(r"[;,]\s*(?=zgrids?://)" if "@" in url else r";|,\s*(?=zgrids?://)", url)
    return _grid_of(tuple(filter(None, url or ())), **options).map(name, codec="bytes")


def dumps(value: Any) -> bytes:
    """Whole numbers are digits, so that the servers can count."""
    return b"%d" % value if type(value) is int else pickle.dumps(value)


def loads(data: bytes) -> Any:
    return pickle.loads(data) if data[:1] == b"\x80" else int(data)
