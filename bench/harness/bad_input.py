#  bad_input: what clients that misbehave at the port of node.client cost one that does not.
#  SPDX-License-Identifier: MPL-2.0
import contextlib
import functools
import resource
import socket
import threading

from . import load, processes
from .lines import MICROSECONDS, Line

SILENT = 1000
PAUSE = 0.005  # Seconds between two rounds of all kinds
OPEN = b'\xff' + bytes (8) + b'\x7f\x03\x00NULL' + bytes (48) + b'\x04\x1c\x05READY\x0bSocket-Type\0\0\0\x06DEALER'
PING = b'ZG\x01\x92\x01\xa4PING'
#  Each on a connection of its own
ONCE = (OPEN [:20], OPEN + b'\x02' + (1 << 40).to_bytes (8, 'big'), b'POST / HTTP/1.1\r\nHost: localhost\r\n\r\n',
        b'*1\r\n$x\r\n')
#  How a connection begins, and what it sends again and again without reading
AGAIN = ((OPEN, b'\x01\x01x' * 1000), (OPEN, (bytes ([0, len (PING)]) + PING) * 100), (b'', b'PING\r\n' * 100))


def connect (port, first=b''):
    link = socket.create_connection (('127.0.0.1', port))
    link.sendall (first)
    link.setblocking (False)
    return link


def misbehave (port, begun, ended):
    silent = [connect (port) for _ in range (SILENT)]
    steady = [connect (port, first) for first, _ in AGAIN]
    begun.set ()
    while not ended.wait (PAUSE):
        for first in ONCE:
            connect (port, first).close ()
        for at, (first, more) in enumerate (AGAIN):
            try:
                steady [at].sendall (more)
            except OSError:  # It was disconnected, or is not read
                steady [at].close ()
                steady [at] = connect (port, first)
    for link in silent + steady:
        link.close ()


@contextlib.contextmanager
def bad_clients (port):
    begun, ended = threading.Event (), threading.Event ()
    thread = threading.Thread (target=misbehave, args=(port, begun, ended))
    thread.start ()
    try:
        if not begun.wait (30):
            raise processes.Failed (f'no {SILENT} connections to port {port}')
        yield
    finally:
        ended.set ()
        thread.join ()


def bad_input (bench):
    """The bad clients use a core as well: so the peer is the same node while they are at another one."""
    @functools.cache
    def port (node):
        resource.setrlimit (resource.RLIMIT_NOFILE, (resource.getrlimit (resource.RLIMIT_NOFILE) [1],) * 2)
        return processes.port_of (bench.zgridd () [1])

    def p99 (disturbed):
        target = load.Target ('zgrid', port ('measured'))
        with bad_clients (port (disturbed)):
            return load.run (bench, target, load.Shape ('put'), seconds=2 * bench.options.seconds) ['p99_us']

    return [Line ('Single PUT while the port receives bad input, p99', MICROSECONDS, lambda: p99 ('measured'),
                  {'bad input sent to another node': lambda: p99 ('other')}, 2)]
