#  admission: bursts of TLS handshakes and of logins at a fresh server, and what a connected client notices meanwhile.
#  SPDX-License-Identifier: MPL-2.0
import contextlib
import functools
import multiprocessing
import multiprocessing.synchronize
import resource
import selectors
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

from . import processes

HOST = '127.0.0.1'
HANDSHAKES = 5000
LOGINS = 1000
PATIENCE = 120  # Seconds for a burst
PASSWORD = 'correct-horse-battery'
LOGIN = f'AUTH app {PASSWORD}\r\n'.encode ()
#  The child processes inherit objects that cannot be pickled, so they must be forked.
FORK = multiprocessing.get_context ('fork')


def _make_keys (build: str, folder: str) -> None:
    tool = [f'{build}/zgrid', 'keys']
    processes.output ([*tool, 'new', f'{folder}/keys', '--members', HOST, '--key', f'{folder}/admin.key'])
    for name in 'app', 'watcher':
        subprocess.run ([*tool, 'user', name, 'read,write:default', '--password', '--dir', f'{folder}/keys'],
                        input=PASSWORD.encode (), stdout=subprocess.DEVNULL, check=True)


@contextlib.contextmanager
def _zgrid (build: str, folder: str) -> Iterator [tuple [int, int]]:
    """Yields the plaintext port and the TLS port of a new server."""
    process, endpoint = processes.start_server ([f'{build}/zgridd', '--client', f'tcp://{HOST}:*', '--set',
                                                 f'node.keys={folder}/keys', '--set', f'log.file={folder}/log'])
    yield processes.port_of (endpoint), processes.port_of (endpoint)
    processes.stop (process)


@contextlib.contextmanager
def _valkey (program: str, folder: str) -> Iterator [tuple [int, int]]:
    """The same with zgrid's certificate. The TLS port is 0 if Valkey was built without TLS."""
    users = [word for name in ('app', 'watcher') for word in ('--user', name, 'on', f'>{PASSWORD}', '+@all', '~*')]
    port = processes.free_port ()
    try:
        server = processes.Redis (*users, '--tls-port', str (port), '--tls-cert-file', f'{folder}/keys/tls.crt',
                                  '--tls-key-file', f'{folder}/keys/tls.key', '--tls-auth-clients', 'no', program=program)
    except processes.Failed:
        server, port = processes.Redis (*users, program=program), 0
    yield server.port, port
    server.stop ()


class _TlsClient:
    """Prepares its first message in advance, so that one process can stand for many clients."""

    def __init__ (self, context: ssl.SSLContext) -> None:
        self.incoming, self.outgoing = ssl.MemoryBIO (), ssl.MemoryBIO ()
        self.tls = context.wrap_bio (self.incoming, self.outgoing)
        self.link = socket.socket ()
        self.has_asked = False
        self.advance ()

    def advance (self) -> bool:
        """Returns True once the server has replied to a command."""
        try:
            if not self.has_asked:
                self.tls.do_handshake ()
                self.has_asked = self.tls.write (b'PING\r\n') > 0
            return bool (self.tls.read ())
        except ssl.SSLWantReadError:
            return False

    def receive (self) -> bool:
        data = self.link.recv (1 << 16)
        if not data:
            raise ConnectionResetError
        self.incoming.write (data)
        return self.advance ()


def _prepare_handshakes (port: int) -> Callable [[], int]:
    """Returns a function that connects all clients, and returns the number of attempts that had to be repeated."""
    context = ssl.SSLContext (ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    clients = [_TlsClient (context) for _ in range (HANDSHAKES)]
    selector = selectors.DefaultSelector ()

    def connect (client: _TlsClient) -> None:
        client.link.setblocking (False)
        client.link.connect_ex ((HOST, port))
        selector.register (client.link, selectors.EVENT_WRITE, client)

    def burst () -> int:
        failures, limit = 0, time.monotonic () + PATIENCE
        for client in clients:
            connect (client)
        while selector.get_map ():
            if time.monotonic () > limit:
                raise processes.Failed (f'{len (selector.get_map ())} clients are not connected after {PATIENCE} s')
            for key, _ in selector.select (1):
                client = key.data
                try:
                    if not (key.events == selectors.EVENT_READ and client.receive ()):
                        client.link.send (client.outgoing.read ())
                        selector.modify (client.link, selectors.EVENT_READ, client)
                        continue
                except OSError:
                    failures += 1
                    connect (_TlsClient (context))
                selector.unregister (client.link)
                client.link.close ()
        return failures

    return burst


def _log_in (port: int) -> int:
    """Sends the right password on all connections. Returns the number of refusals."""
    with contextlib.ExitStack () as stack:
        links = [stack.enter_context (socket.create_connection ((HOST, port), PATIENCE)) for _ in range (LOGINS)]
        for link in links:
            link.sendall (LOGIN)
        replies = [link.recv (200) for link in links]
    return sum (reply != b'+OK\r\n' for reply in replies)


def _watch (link: socket.socket, over: multiprocessing.synchronize.Event,
            results: 'multiprocessing.Queue [list [float]]') -> None:
    times: list [float] = []
    while not times or not over.is_set ():
        began = time.monotonic ()
        link.sendall (b'SET small v\r\n')
        link.recv (200)
        times.append (time.monotonic () - began)
        time.sleep (0.0005)
    results.put (sorted (times))


def _measure (name: str, plain_port: int, burst: Callable [[], int]) -> None:
    over = FORK.Event ()
    results: multiprocessing.Queue [list [float]] = FORK.Queue ()
    with socket.create_connection ((HOST, plain_port), PATIENCE) as link:
        link.sendall (f'AUTH watcher {PASSWORD}\r\n'.encode ())
        if link.recv (200) != b'+OK\r\n':
            raise processes.Failed ('the watching client cannot log in')
        watcher = FORK.Process (target=_watch, args=(link, over, results), daemon=True)
        watcher.start ()
        began = time.monotonic ()
        failures = burst ()
        took = time.monotonic () - began
        over.set ()
        times = results.get ()
        watcher.join ()
    print (f'{name:40}{took * 1e3:9.0f}{times [len (times) * 99 // 100] * 1e3:9.1f}{times [-1] * 1e3:9.1f}{failures:9}',
           flush=True)


def report (build: str, valkey: str | None) -> None:
    """Prints a table with both bursts. valkey: the program to compare with, if there is one."""
    resource.setrlimit (resource.RLIMIT_NOFILE, (min (resource.getrlimit (resource.RLIMIT_NOFILE) [1], 65536),) * 2)
    print (f'{"bursts of clients; milliseconds":40}{"took":>9}{"p99":>9}{"slowest":>9}{"failures":>9}')
    with tempfile.TemporaryDirectory () as folder:
        _make_keys (build, folder)
        servers = {'zgrid': _zgrid (build, folder)}
        if valkey:
            servers ['Valkey'] = _valkey (valkey, folder)
        for name, server in servers.items ():
            with server as (plain_port, tls_port):
                _measure (f'{LOGINS} logins, {name}', plain_port, functools.partial (_log_in, plain_port))
                if tls_port:
                    _measure (f'{HANDSHAKES} TLS handshakes, {name}', plain_port, _prepare_handshakes (tls_port))
                else:
                    print (f'{name} was built without TLS')
