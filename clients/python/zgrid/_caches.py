"""caches: what the adapters share: one handle for all threads, how values are stored, and scanning one partition.

SPDX-License-Identifier: MPL-2.0
"""
import pickle
import re
from functools import lru_cache
from typing import Any, Dict

from . import errors as E
from ._grid import Grid, Map
from ._plans import PAGE, Reply, text_of
from ._url import Url
from ._wire import SLOTS, slot_of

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


def _request(grid: Grid, operation: str, *arguments: Any, **options: Any) -> Reply:
    reply = grid.request(operation, *arguments, **options)
    if reply.status != E.OK:
        raise E.error_of(reply.status, operation, reply.meta)
    return reply


def scan_partition(map: Map, prefix: str, values: bool = False) -> Dict[str, Any]:
    """The keys with a prefix, which must contain a hash tag and no wildcards, each with its bytes or None. It scans only the
    tag's partition, which takes fewer round trips between servers than Map.scan."""
    partition = slot_of(prefix.encode()) * _request(map._grid, "ROUTES").value["partitions"] // SLOTS
    entries: Dict[str, Any] = {}
    cursor = 0
    while True:
        page = _request(map._grid, "SCAN", map.name, partition=partition, match=prefix.encode() + b"*", cursor=cursor, count=PAGE,
                        withvalues=values)
        pairs = zip(page.value[::2], page.value[1::2]) if values else ((key, None) for key in page.value)
        entries.update((text_of(key), value) for key, value in pairs)
        cursor = page.meta.get("cursor", 0)
        if not cursor:
            return entries


def dumps(value: Any) -> bytes:
    """Whole numbers are digits, so that the servers can count."""
    return b"%d" % value if type(value) is int else pickle.dumps(value)


def loads(data: bytes) -> Any:
    return pickle.loads(data) if data[:1] == b"\x80" else int(data)
