"""url: where the servers are, and what the program wants of them: zgrid://host,host:3321/?codec=json&timeout=2,
zgrids://user:password@host/?ca=tls.crt, zgrids:///?key=app.key

Error messages never quote the URL, because a typing error can put the password in any part of it.

SPDX-License-Identifier: MPL-2.0
"""
import re
from typing import Any, Dict, List, Optional, Sequence, Tuple, Union
from urllib.parse import unquote, unquote_plus

Url = Union[str, Sequence[str], None]
PORT = 3320
OPTIONS = {"codec": str, "timeout": float, "ca": str, "key": str, "cert": str, "cert_key": str, "cluster": str}


def parse(url: Union[str, Sequence[str]], overrides: Optional[Dict[str, Any]] = None) -> Tuple[List[str], Dict[str, Any]]:
    """The endpoints and options of a URL, or of a list of URLs for one cluster. There may be no endpoints."""
    endpoints: List[str] = []
    options: Dict[str, Any] = {}
    for one in [url] if isinstance(url, (str, bytes)) else url:
        if not isinstance(one, str):
            raise TypeError("the URL must be a str or a list of str, not %s" % type(one).__name__)
        more, its_options = _split(one.strip())
        endpoints += more
        for name, value in its_options.items():
            if options.setdefault(name, value) != value:
                raise ValueError("the URLs have different values for %s; they must name one cluster" % name)
    options.update(overrides or {})
    if "key" in options:
        if "user" in options:
            raise ValueError("give either a key file or a user and password, not both")
        options["tls"] = True
    if not options.get("tls"):
        if "user" in options:
            raise ValueError("a password requires TLS; use zgrids://")
        for name in "ca", "cert":
            if name in options:
                raise ValueError("the %s option requires TLS; use zgrids://" % name)
    if "cert_key" in options and "cert" not in options:
        raise ValueError("the cert_key option requires the cert option")
    if not endpoints and not options:
        raise ValueError("the URL names no server; use zgrid://HOST")
    return endpoints, options


def _split(url: str) -> Tuple[List[str], Dict[str, Any]]:
    if re.match(r"(?!zgrids?://|tcp://)\w+://", url):
        raise ValueError("the URL must begin with zgrid:// or zgrids://")
    hosts, _, query = re.sub(r"^zgrids?://", "", url).partition("?")
    hosts, _, path = (hosts, "", "") if "tcp://" in hosts else hosts.partition("/")
    if path:
        raise ValueError("the URL must not have a path; select a map with grid.map, and write / in a password as %2F")
    options: Dict[str, Any] = {"tls": True} if url.startswith("zgrids://") else {}
    user, at, hosts = hosts.rpartition("@")
    if at:
        options["user"], _, options["password"] = (unquote(word) for word in user.partition(":"))
        if max(len(options[name].encode()) for name in ("user", "password")) > 255:
            raise ValueError("user name and password are limited to 255 bytes each")
    for pair in filter(None, query.split("&")):
        name, equals, value = (unquote_plus(word) for word in pair.partition("="))
        if name not in OPTIONS:
            shown = " %r" % name if equals and "@" not in query else ""
            raise ValueError("unknown option%s in the URL; valid options: %s" % (shown, ", ".join(OPTIONS)))
        if not value:
            raise ValueError("the %s option in the URL has no value" % name)
        try:
            options[name] = OPTIONS[name](value)
        except ValueError:
            raise ValueError("the %s option in the URL is not a number" % name) from None
    return parse_hosts(hosts, "the URL") if hosts else [], options


def parse_hosts(hosts: str, source: str) -> List[str]:
    """Turns a comma-separated list into endpoints of the form tcp://host:port. source names the list in errors."""
    endpoints = []
    for number, host in enumerate(hosts.split(","), 1):
        found = re.fullmatch(r"(?:tcp://)?(\[[0-9a-fA-F:.%\w]+\]|[\w.-]+)(?::(\d+))?", unquote(host.strip()))
        if not found or int(found[2] or PORT) not in range(1, 65536):
            raise ValueError("server %d in %s is not a valid host or host:port" % (number, source))
        endpoints.append("tcp://%s:%s" % (found[1], found[2] or PORT))
    return endpoints


def address(endpoint: str) -> Tuple[str, int]:
    """Host and port of an endpoint."""
    host, _, port = endpoint[len("tcp://"):].rpartition(":")
    return host.strip("[]"), int(port)
