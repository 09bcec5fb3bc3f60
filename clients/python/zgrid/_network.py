"""network: looks up host names and connects in the background, and makes the kernel close dead connections.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import errno
import os
import selectors
import socket
import ssl
import threading
from concurrent import futures
from concurrent.futures import Future
from time import monotonic
from typing import Callable, Dict, List, Tuple, cast

from ._wire import Cause, CauseKind

REFRESH = 0.5  # Seconds after a lookup until a new connection starts the next one
STAGGER = 0.25  # Seconds until the next address of a host is tried as well
NAMES = 1024   # Beyond this, the oldest name is forgotten

#  Keepalive probes find a dead idle connection, and the user timeout one with unacknowledged data. Each system has
#  only some of these options.
TCP_OPTIONS = (("TCP_KEEPIDLE", 5), ("TCP_KEEPALIVE", 5), ("TCP_KEEPINTVL", 2), ("TCP_KEEPCNT", 3),
               ("TCP_USER_TIMEOUT", 10000))


def _is_disconnect(fault: ssl.SSLError) -> bool:
    """With OpenSSL 3, some Python releases report the end of the stream as a plain SSLError with this reason code."""
    return isinstance(fault, (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError)) \
        or getattr(fault, "reason", None) == "UNEXPECTED_EOF_WHILE_READING"


def describe(fault: Exception, was_open: bool = False) -> Cause:
    """Why a connection has failed. A server that merely stops during a handshake has not rejected it."""
    text = getattr(fault, "strerror", None) or str(fault) or "connection closed by the server"
    if isinstance(fault, ssl.SSLError):
        if was_open or _is_disconnect(fault):
            return Cause(text)
        if isinstance(fault, ssl.SSLCertVerificationError):
            text += "; put the cluster's current tls.crt beside the key file, or name it in the ca option"
        return Cause("the TLS handshake failed: " + text, CauseKind.HANDSHAKE_FAILED)
    if getattr(fault, "errno", None) in (errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.ENOBUFS, errno.EAGAIN):
        return Cause("out of local resources: " + text, CauseKind.SHORTAGE)
    return Cause(text)


def in_background(name: str, run: Callable[[], None], may_block: bool = True) -> None:
    """Uses a daemon thread, so that the program can exit meanwhile, and no pool, which the program may have filled."""
    try:
        threading.Thread(target=run, name="zgrid " + name, daemon=True).start()
    except RuntimeError:  # The process cannot start threads
        if not may_block:
            raise OSError(errno.EAGAIN, "cannot start a thread") from None
        run()


def start_connecting(numeric: str, port: int) -> socket.socket:
    """Returns a non-blocking socket, which becomes writable when the attempt has ended."""
    family, kind, protocol, _, where = socket.getaddrinfo(numeric, port, type=socket.SOCK_STREAM,
                                                          flags=socket.AI_NUMERICHOST)[0]
    sock = socket.socket(family, kind, protocol)
    with contextlib.suppress(OSError):
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in TCP_OPTIONS:
        with contextlib.suppress(OSError, AttributeError):
            sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
    try:
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(BlockingIOError):
            sock.connect(where)
    except BaseException:
        sock.close()
        raise
    return sock


def is_numeric(host: str) -> bool:
    with contextlib.suppress(OSError, ValueError):
        socket.inet_pton(socket.AF_INET6 if ":" in host else socket.AF_INET, host.partition("%")[0])
        return True
    return False


def _resolved(addresses: List[str]) -> "Future[List[str]]":
    future: "Future[List[str]]" = Future()
    future.set_result(addresses)
    return future


class Resolver:
    """A name keeps its last addresses until a later lookup succeeds, so only its first connection waits for DNS."""

    def __init__(self) -> None:
        self.lock = threading.RLock()  # A signal handler may need it again.
        self.known: Dict[str, Tuple[List[str], float]] = {}  # Addresses, and when the last lookup ended
        self.running: Dict[str, "Future[List[str]]"] = {}

    def lookup(self, host: str) -> "Future[List[str]]":
        """The numeric addresses of a host. The future fails with OSError, and cannot be cancelled."""
        if is_numeric(host):
            return _resolved([host])
        with self.lock:
            addresses, ended_at = self.known.get(host, ([], 0.0))
            if addresses and (host in self.running or monotonic() - ended_at < REFRESH):
                return _resolved(addresses)
            if host in self.running:
                return self.running[host]
            future = self.running[host] = Future()
            future.set_running_or_notify_cancel()
        in_background("resolver", lambda: self._run(host, future))
        return _resolved(addresses) if addresses else future

    def _run(self, host: str, future: "Future[List[str]]") -> None:
        found: List[str] = []
        why = "no address"
        try:
            found = [str(info[4][0]) for info in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)]
        except (OSError, ValueError) as fault:
            why = str(fault)
        with self.lock:
            last = self.known.pop(host)[0] if host in self.known else []
            self.known[host] = found or last, monotonic()
            if len(self.known) > NAMES:
                del self.known[next(iter(self.known))]
            del self.running[host]
        if found:
            future.set_result(found)
        else:
            future.set_exception(OSError("cannot resolve %s: %s" % (host, why)))


def dial(resolver: Resolver, host: str, port: int, seconds: float, may_block: bool = True) -> "Future[socket.socket]":
    """Connects in the background. The future has a non-blocking socket, or an OSError. Use `discard` to give it up."""
    future: "Future[socket.socket]" = Future()
    end = monotonic() + seconds

    def run() -> None:
        try:
            sock = _race(resolver, host, port, lambda: 0.0 if future.cancelled() else end - monotonic())
        except OSError as fault:
            if future.set_running_or_notify_cancel():
                future.set_exception(fault)
            return
        future.add_done_callback(lambda _: sock.close() if future.cancelled() else None)
        with contextlib.suppress(futures.InvalidStateError):
            future.set_result(sock)
    in_background("connect", run, may_block)
    return future


def discard(dialing: "Future[socket.socket]") -> None:
    """Ends a connection attempt whose socket nobody has taken."""
    if not dialing.cancel():
        dialing.add_done_callback(lambda _: None if dialing.exception() else dialing.result().close())


def _race(resolver: Resolver, host: str, port: int, left: Callable[[], float]) -> socket.socket:
    """Tries the addresses side by side (RFC 8305), including those that a later lookup finds after a host has moved."""
    lookup = resolver.lookup(host)
    while not futures.wait([lookup], max(0.0, min(STAGGER, left()))).done:
        if left() <= 0:
            raise OSError("cannot resolve %s: the name server did not answer in time" % host)
    untried, tried = list(dict.fromkeys(lookup.result())), set()
    failure = OSError("not responding")
    with selectors.DefaultSelector() as selector:
        try:
            while (untried or selector.get_map()) and left() > 0:
                if untried:
                    tried.add(untried[0])
                    try:
                        selector.register(start_connecting(untried.pop(0), port), selectors.EVENT_WRITE)
                    except OSError as fault:
                        failure = fault
                        continue
                for key, _ in selector.select(min(STAGGER, left())):
                    sock = cast(socket.socket, selector.unregister(key.fileobj).fileobj)
                    code = sock.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
                    if not code:
                        return sock
                    sock.close()
                    failure = OSError(code, os.strerror(code))
                lookup = resolver.lookup(host)
                if not untried and lookup.done() and not lookup.exception():
                    untried = [one for one in dict.fromkeys(lookup.result()) if one not in tried]
        finally:
            for key in list(selector.get_map().values()):
                cast(socket.socket, key.fileobj).close()
    raise failure
