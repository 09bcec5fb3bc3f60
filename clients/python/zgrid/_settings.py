"""settings: combines the URL, the constructor's options, the environment and the key file.

SPDX-License-Identifier: MPL-2.0
"""
import os
from typing import Dict, List, NamedTuple, Optional, Union

from ._durations import Duration, seconds_of
from ._plans import milliseconds
from ._safety import Safety, read_key_file
from ._url import Url, parse, parse_hosts
from .codecs import Codec, codec_of

File = Union[str, "os.PathLike[str]", None]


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
        fields = read_key_file(options["key"])
        options.update(user=fields["user"], password=fields["secret"])
        endpoints = endpoints or _servers_of(options["key"], fields)
    if not endpoints:
        raise ValueError("the URL names no server; add a host, or a key file with ?key=FILE")
    seconds = options.get("timeout", 5.0) if timeout is None else seconds_of(timeout)
    milliseconds(seconds, "timeout")
    return Settings(endpoints, codec_of(codec or str(options.get("codec", "bytes"))), seconds, Safety(options),
                    cluster or options.get("cluster"))


def _servers_of(path: str, fields: Dict[str, str]) -> List[str]:
    hosts = [host for host in fields.get("endpoints", "").split(",") if host and not host.startswith("ipc://")]
    if not hosts:
        raise ValueError("%s names no TCP server; add a host to the URL" % path)
    return parse_hosts(",".join(hosts), path)
