"""settings: combines the URL, the constructor's options, the environment and the key file.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
from typing import Dict, List, NamedTuple, Optional, Union

from ._durations import Duration, seconds_of
from ._plans import milliseconds
from ._safety import Safety, read_file, safety_of
from ._url import Url, parse, parse_hosts
from .codecs import Codec, codec_of

File = Union[str, "os.PathLike[str]", None]
KEY_FILE_MAX = 65536


class Settings(NamedTuple):
    endpoints: List[str]
    codec: Codec
    timeout: float
    safety: Safety
    cluster: Optional[str]


def settings_of(url: Url, codec: Union[str, Codec, None], timeout: Optional[Duration], cluster: Optional[str] = None,
                **files: File) -> Settings:
    """The constructor's options override those in the URL."""
    if not isinstance(cluster, (str, type(None))):
        raise TypeError("cluster must be a str, not %s" % type(cluster).__name__)
    if cluster == "":
        raise ValueError("the cluster name must not be empty")
    overrides = {name: os.fspath(path) for name, path in files.items() if path is not None}
    named = url or os.environ.get("ZGRID_SERVER")
    default_key = os.environ.get("ZGRID_KEY")
    if not named and default_key:
        overrides.setdefault("key", default_key)
    endpoints, options = parse(named or ([] if "key" in overrides else "127.0.0.1"), overrides)
    if default_key and "key" not in options and "user" not in options and (options.get("tls") or not url or not endpoints):
        options.update(key=default_key, tls=True)
    if "key" in options:
        fields = _read_key_file(options["key"])
        options.update(user=fields["user"], password=fields["secret"])
        endpoints = endpoints or _servers_of(options["key"], fields)
        beside = os.path.join(os.path.dirname(options["key"]), "tls.crt")
        if os.path.lexists(beside):
            options.setdefault("ca", beside)
    if not endpoints:
        raise ValueError("the URL names no server; add a host, or a key file with ?key=FILE")
    seconds = options.get("timeout", 5.0) if timeout is None else seconds_of(timeout)
    milliseconds(seconds, "timeout")
    return Settings(endpoints, codec_of(codec or str(options.get("codec", "bytes"))), seconds, safety_of(options),
                    cluster or options.get("cluster"))


def _read_key_file(path: str) -> Dict[str, str]:
    data = read_file("key", path, KEY_FILE_MAX)
    fields: Dict[str, str] = {}
    for number, line in enumerate(data.decode("utf-8-sig", "replace").splitlines(), 1):
        words = line.split()
        if not words or words[0].startswith("#") or words[0] == "server":
            continue
        if len(words) != 2 or words[0] not in ("user", "secret", "endpoints") or words[0] in fields:
            raise ValueError("%s:%d: not a zgrid key file; create one with `zgrid keys user`" % (path, number))
        fields[words[0]] = words[1]
    for name, pattern in ("user", r"[\w.@-]{1,64}"), ("secret", r"[0-9a-fA-F]{64}"):
        if not re.fullmatch(pattern, fields.get(name, ""), re.ASCII):
            raise ValueError("%s: the `%s` line is missing or damaged; copy the key file again" % (path, name))
    return fields


def _servers_of(path: str, fields: Dict[str, str]) -> List[str]:
    hosts = [host for host in fields.get("endpoints", "").split(",") if host and not host.startswith("ipc://")]
    if not hosts:
        raise ValueError("%s names no TCP server; add a host to the URL" % path)
    return parse_hosts(",".join(hosts), path)
