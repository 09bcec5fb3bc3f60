"""zgrid_cache: a cache module for Salt, which lets several masters share grains, pillar and mine data.

    cache: zgrid
    cache.zgrid.url: zgrids://a,b,c/?key=/etc/salt/zgrid.key
    cache.zgrid.map: salt

Each bank is one hash. A field's value is the time of the write, a space, and the data in Salt's own serialization. Salt
implements `expires` itself.

    {grains}/              the bank "grains"
    {jobs}/loads/          the bank "jobs/loads"; the hash tag puts a bank and its sub-banks into one partition
    {jobs/returns/JID}/    the results of one job, which have their own tag so that they spread over the cluster

Sub-banks are found by scanning, usually one partition. There is no index of them, because it could be lost while they remain.
Names are percent-encoded, so they contain no braces or wildcards.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import time
from typing import Any, Dict, Iterable, Iterator, List, Optional, Tuple
from urllib.parse import quote, unquote

import salt.payload
from salt.exceptions import SaltCacheError

#  Salt loads this file outside its package, so relative imports do not work.
from zgrid import Error, Map
from zgrid._caches import map_of, scan_partition
from zgrid.errors import TOOBIG

__virtualname__ = "zgrid"
__func_alias__ = {"list_": "list"}
__opts__: Dict[str, Any]  # Salt's loader sets it.

RETURNS = ["jobs", "returns"]  # This bank has a sub-bank for every job.


def __virtual__() -> str:
    return __virtualname__


@contextlib.contextmanager
def _banks() -> Iterator[Map]:
    """Provides the map of banks, and turns the client's errors into the one that Salt expects."""
    settings = __opts__  # noqa: F821
    if not settings.get("cache.zgrid.url"):
        raise SaltCacheError("the setting cache.zgrid.url is missing; add the cluster's URL to the master's configuration")
    try:
        banks = map_of(settings["cache.zgrid.url"], settings.get("cache.zgrid.map", "salt"))
    except (Error, OSError, TypeError, ValueError) as error:
        raise SaltCacheError("cannot use the setting cache.zgrid.url: %s" % error) from error
    try:
        yield banks
    except Error as error:
        raise SaltCacheError("the zgrid cache failed: %s" % error) from error


def _names(bank: str) -> List[str]:
    return [name for name in bank.split("/") if name not in ("", ".")]


def _path(bank: str) -> str:
    """The key of a bank. It ends with a slash, so that only its sub-banks have it as a prefix."""
    names = [quote(name, errors="surrogateescape") for name in _names(bank)]
    tagged = len(RETURNS) + 1 if names[:len(RETURNS)] == RETURNS and names != RETURNS else 1
    return "{%s}/%s" % ("/".join(names[:tagged]), "".join(name + "/" for name in names[tagged:]))


def _sub_banks(banks: Map, bank: str) -> Iterator[Tuple[str, str]]:
    """The banks at any depth below a bank. Each comes as its key, and the name of the direct sub-bank that leads to it."""
    parent = _names(bank)
    if parent == RETURNS[:len(parent)]:  # Its sub-banks have different hash tags.
        keys: Iterable[str] = (key for key, _ in banks.scan("{*}/*", values=False))
    else:
        keys = scan_partition(banks, _path(bank))
    for key in keys:
        names = _names(unquote(key[1:].replace("}", ""), errors="surrogateescape"))
        if names[:len(parent)] == parent and names != parent:
            yield key, names[len(parent)]


def _keys(banks: Map, path: str) -> List[str]:
    """Iterating over the hash would also transfer the values."""
    return [field.decode("utf-8", "surrogateescape") for field in banks.hash(path).command("HKEYS")]


def _records(banks: Map, path: str) -> Dict[str, Optional[bytes]]:
    """A record is None if it was removed meanwhile."""
    try:
        return dict(banks.hash(path).items())
    except Error as error:
        if error.status != TOOBIG:
            raise
    #  A page with several very large values can exceed the limit of a reply.
    return {key: banks.hash(path).get(key) for key in _keys(banks, path)}


def _read(bank: str, key: str) -> Optional[bytes]:
    with _banks() as banks:
        record: Optional[bytes] = banks.hash(_path(bank)).get(str(key))
    return record


def _data_of(record: bytes) -> Any:
    return salt.payload.loads(record.partition(b" ")[2], encoding="utf-8")


def store(bank: str, key: str, data: Any) -> None:
    record = b"%d %s" % (time.time(), salt.payload.dumps(data, use_bin_type=True))
    with _banks() as banks:
        banks.hash(_path(bank)).set(str(key), record)


def fetch(bank: str, key: str) -> Any:
    """Returns an empty dict if the key does not exist."""
    record = _read(bank, key)
    return {} if record is None else _data_of(record)


def updated(bank: str, key: str) -> Optional[int]:
    """The Unix time of the key's last write, by the writer's clock."""
    record = _read(bank, key)
    return None if record is None else int(record.partition(b" ")[0])


def flush(bank: str, key: Optional[str] = None) -> bool:
    """Removes a key, or a bank with its sub-banks, and returns whether anything was removed."""
    path = _path(bank)
    with _banks() as banks:
        if key is not None:
            return banks.hash(path).delete(str(key)) > 0
        return banks.delete_many([path, *dict(_sub_banks(banks, bank))]) > 0


def list_(bank: str) -> List[str]:
    """The names of a bank's keys and of its direct sub-banks."""
    with _banks() as banks:
        names = set(_keys(banks, _path(bank)))
        names.update(name for _, name in _sub_banks(banks, bank))
    return sorted(names)


def list_all(bank: str, include_data: bool = False) -> Dict[str, Any]:
    """A bank's keys, each with its data or an empty dict."""
    path = _path(bank)
    with _banks() as banks:
        if include_data:
            return {key: _data_of(record) for key, record in _records(banks, path).items() if record is not None}
        return {key: {} for key in _keys(banks, path)}


def contains(bank: str, key: Optional[str] = None) -> bool:
    """Whether the key exists or, without one, whether the bank or one of its sub-banks has any key."""
    path = _path(bank)
    with _banks() as banks:
        if key is not None:
            return banks.hash(path).exists(str(key))
        return banks.exists(path) or any(_sub_banks(banks, bank))
