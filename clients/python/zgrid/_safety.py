"""safety: who a program is, and how its connections are encrypted: by Python's own TLS.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import ssl
from time import monotonic
from typing import Any, Dict, List, Optional, Type

from ._wire import Login, User

PEM_MAX = 16 << 20
KEY_FILE_MAX = 65536
REREAD_PAUSE = 1.0  # Seconds


def _socket_class() -> Type[ssl.SSLSocket]:
    """The class is not defined at import, because gevent may replace its base class later."""
    class _Socket(ssl.SSLSocket):
        """Waits as plain sockets do, and leaves nothing behind that its selector would not tell of."""

        def recv(self, size: int = 65536, flags: int = 0) -> bytes:
            try:
                data = super().recv(size, flags)
                while self.pending():
                    data += super().recv(self.pending(), flags)
            except (ssl.SSLWantReadError, ssl.SSLWantWriteError):
                raise BlockingIOError from None
            return data

        def send(self, data: Any, flags: int = 0) -> int:
            try:
                sent = super().send(data, flags)
            except (ssl.SSLWantReadError, ssl.SSLWantWriteError):
                raise BlockingIOError from None
            if data and not sent:  # gevent returns 0 instead of raising.
                raise BlockingIOError
            return sent
    return _Socket


class Safety:
    """The credentials that all connections of a client share. It has no mutex, because rereading twice does no harm."""

    def __init__(self, options: Optional[Dict[str, Any]] = None) -> None:
        options = options or {}
        self.user: User = Login(options["user"], options["password"]) if "user" in options else None
        self.context: Optional[ssl.SSLContext] = None  # None for plain connections
        self.paths: Dict[str, str] = {
            name: _absolute(options[name]) for name in ("key", "ca", "cert", "cert_key") if name in options}
        self.contents: List[bytes] = []  # The files that the context was made from
        self.socket_class: object = None
        self.is_suspect, self.reread_at = False, 0.0
        if options.get("tls"):
            self._load_context()

    def handshake_failed(self) -> None:
        self.is_suspect = self.context is not None
        self.login()
        self.is_suspect = self.context is not None  # The files may also change before the next attempt.

    def login(self) -> User:
        """Call it before each connection. After a failed handshake, it rereads the files, and ignores unusable ones."""
        if self.is_suspect and monotonic() >= self.reread_at:
            self.is_suspect, self.reread_at = False, monotonic() + REREAD_PAUSE
            with contextlib.suppress(ValueError):
                if os.path.isfile(self.paths.get("key", "")):  # Opening a pipe again could block forever.
                    fields = read_key_file(self.paths["key"])
                    self.user = Login(fields["user"], fields["secret"])
            with contextlib.suppress(ValueError):
                self._load_context()
        return self.user

    def seal(self, sock: Any, host: str) -> Any:
        """The socket with TLS, before its handshake."""
        if self.socket_class is not ssl.SSLSocket:  # A context from before gevent patched the ssl module no longer works.
            self._load_context()
        assert self.context
        return self.context.wrap_socket(sock, server_hostname=host, do_handshake_on_connect=False)

    def _load_context(self) -> None:
        paths = dict(self.paths)
        if "key" in paths and os.path.lexists(beside := os.path.join(os.path.dirname(paths["key"]), "tls.crt")):
            paths.setdefault("ca", beside)
        contents = [read_file(name, path, PEM_MAX) for name, path in paths.items() if name != "key"]
        if contents != self.contents or self.socket_class is not ssl.SSLSocket:
            self.context, self.paths, self.contents, self.socket_class = _context_of(paths), paths, contents, ssl.SSLSocket


def _absolute(path: str) -> str:
    """Symbolic links stay unresolved, because replacing one is a common way to rotate a file."""
    return path if os.path.isabs(path) else os.path.join(os.getcwd(), path)


def read_file(option: str, path: str, limit: int) -> bytes:
    """Reads the file that an option names. The error omits a name that looks like a secret passed by mistake."""
    try:
        with open(path, "rb") as file:
            data = file.read(limit + 1)
    except OSError as fault:
        shown = "" if re.search(r"[0-9a-fA-F]{64}|\n|-----", path) else " " + path
        raise ValueError("cannot read the %s file%s: %s" % (option, shown, fault.strerror)) from None
    if len(data) > limit:
        raise ValueError("the %s file %s is larger than %d bytes; check its name" % (option, path, limit))
    return data


def read_key_file(path: str) -> Dict[str, str]:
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


def _context_of(options: Dict[str, Any]) -> ssl.SSLContext:
    try:
        context = ssl.create_default_context(cafile=options.get("ca"))
    except OSError as fault:
        raise ValueError("the ca file %s has no valid PEM certificate: %s" % (options.get("ca"), fault)) from None
    if "ca" in options:  # Every certificate in the file is trusted, even without its authority.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if "cert" in options:
        try:
            #  The empty password keeps OpenSSL from prompting on the terminal.
            context.load_cert_chain(options["cert"], options.get("cert_key"), password="")
        except OSError as fault:
            raise ValueError("cannot use the client certificate %s; it needs a matching, unencrypted PEM key in the same "
                             "file or in cert_key: %s" % (options["cert"], fault)) from None
    context.sslsocket_class = _socket_class()
    return context
