"""zgrid_cache: a cache module for Salt, which lets several masters share grains, pillar and mine data.

    cache: zgrid
    cache.zgrid.url: zgrids://a,b,c/?key=/etc/salt/zgrid.key
    cache.zgrid.map: salt

Each bank is one hash, such as "/jobs/loads/". A field's value is the time of the write, a space, and the data in Salt's
own serialization. Sub-banks are found by scanning the map, which has only one key per bank. Salt implements `expires` itself.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import re
import time
from typing import Any, Dict, Iterator, List, Optional

import salt.payload
from salt.exceptions import SaltCacheError

#  Salt loads this file outside its package, so relative imports do not work.
from zgrid import Error, Map
from zgrid._caches import map_of

__virtualname__ = "zgrid"
__func_alias__ = {"list_": "list"}
__opts__: Dict[str, Any]  # Salt's loader sets it.


def __virtual__() -> str:
    return __virtualname__


@contextlib.contextmanager
def _banks() -> Iterator[Map]:
    """Provides the map of banks, and turns the client's errors into the one that Salt expects."""
    settings = __opts__  # noqa: F821
    try:
        banks = map_of(settings.get("cache.zgrid.url"), settings.get("cache.zgrid.map", "salt"))
    except (Error, OSError, TypeError, ValueError) as error:
        raise SaltCacheError("cannot use the setting cache.zgrid.url: %s" % error) from error
    try:
        yield banks
    except Error as error:
        raise SaltCacheError("the zgrid cache failed: %s" % error) from error


def _path(bank: str) -> str:
    """The key of a bank. It ends with a slash, so that only its sub-banks have it as a prefix."""
    return "/" + "".join(name + "/" for name in bank.split("/") if name not in ("", "."))


def _sub_banks(banks: Map, path: str) -> Iterator[str]:
    """The keys of the banks at any depth below a path."""
    pattern = re.sub(r"[\\*?\[\]]", r"\\\g<0>", path) + "?*"
    return (key for key, _ in banks.scan(pattern, values=False))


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
        return banks.delete_many([path, *_sub_banks(banks, path)]) > 0


def list_(bank: str) -> List[str]:
    """The names of a bank's keys and of its direct sub-banks."""
    path = _path(bank)
    with _banks() as banks:
        #  Iterating over the hash would also transfer the values.
        names = {field.decode("utf-8", "surrogateescape") for field in banks.hash(path).command("HKEYS")}
        names.update(key[len(path):].partition("/")[0] for key in _sub_banks(banks, path))
    return sorted(names)


def list_all(bank: str, include_data: bool = False) -> Dict[str, Any]:
    """A bank's keys, each with its data or an empty dict."""
    with _banks() as banks:
        return {key: _data_of(record) if include_data else {} for key, record in banks.hash(_path(bank)).items()}


def contains(bank: str, key: Optional[str] = None) -> bool:
    """Whether the key exists or, without one, whether the bank or one of its sub-banks has any key."""
    path = _path(bank)
    with _banks() as banks:
        if key is not None:
            return banks.hash(path).exists(str(key))
        return banks.exists(path) or any(_sub_banks(banks, path))
