#  processes: starts programs, reads what they say, and stops every one of them by its process id.
#  SPDX-License-Identifier: MPL-2.0
import itertools
import json
import os
import random
import select
import socket
import subprocess
import time
from typing import Any, Callable

Process = subprocess.Popen [bytes]

READY_SECONDS = 30
STOP_SECONDS = 10
PORTS = range (10000, 32768)  # Below the ports that Linux assigns, which any connection could take before our server does

_running: list [Process] = []
_ports = itertools.cycle (random.sample (PORTS, 1000))


class Failed (Exception):
    """A program did not do what it was started for."""


def start (command: list [str], **options: Any) -> Process:
    try:
        process = subprocess.Popen (command, **options)
    except OSError as error:
        raise Failed (f'{command [0]}: {error.strerror}')
    _running.append (process)
    return process


def stop (process: Process) -> None:
    if process.poll () is None:
        process.terminate ()
        try:
            process.wait (STOP_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill ()
            process.wait ()
    if process.stdout:
        process.stdout.close ()
    if process in _running:
        _running.remove (process)


def printed (process: Process) -> str:
    """What it prints until it ends."""
    text = process.communicate () [0].decode ()
    _running.remove (process)
    return text


def stop_all ():
    for process in list (reversed (_running)):
        stop (process)


def kill_all () -> None:
    """Stops everything at once. A member that is asked to stop would first move its data to the others."""
    for process in _running:
        process.kill ()
    stop_all ()


def output (command: list [str], codes: tuple [int, ...] = (0,)) -> str:
    """What a program prints, once it has ended."""
    process = start (command, stdout=subprocess.PIPE, stdin=subprocess.DEVNULL)
    text = process.communicate () [0].decode ()
    _running.remove (process)
    if process.returncode not in codes:
        raise Failed (f'{" ".join (command)}: exit code {process.returncode}')
    return text


def output_json (command: list [str]) -> Any:
    """The last JSON object that a program prints."""
    return output_json_lines (command) [-1]


def output_json_lines (command: list [str]) -> list [Any]:
    lines = [json.loads (line) for line in output (command).splitlines () if line.startswith ('{')]
    if not lines:
        raise Failed (f'{" ".join (command)}: printed no JSON')
    return lines


def start_servers (commands: list [list [str]]) -> list [tuple [Process, str]]:
    """Starts servers that say `ready client=ENDPOINT …`, and may wait for each other first. Returns the process and
    endpoint of each."""
    started = [start (command, stdout=subprocess.PIPE, stdin=subprocess.DEVNULL) for command in commands]
    return [_await_ready (process, command) for process, command in zip (started, commands)]


def start_server (command: list [str]) -> tuple [Process, str]:
    return start_servers ([command]) [0]


def _await_ready (process, command):
    said, limit = b'', time.monotonic () + READY_SECONDS
    while b'\n' not in said:
        if not select.select ([process.stdout], [], [], max (0, limit - time.monotonic ())) [0]:
            raise Failed (f'{command [0]}: not ready after {READY_SECONDS} s')
        some = os.read (process.stdout.fileno (), 4096)
        if not some:
            raise Failed (f'{command [0]}: ended before it was ready')
        said += some
    for word in said.split (b'\n') [0].decode ().split ():
        if word.startswith ('client='):
            return process, word [len ('client='):]
    raise Failed (f'{command [0]}: did not say where it listens: {said!r}')


def free_port () -> int:
    """A port that is not in use."""
    for port in itertools.islice (_ports, 100):
        with socket.socket () as probe:
            try:
                probe.bind (('127.0.0.1', port))
                return port
            except OSError:
                pass
    raise Failed (f'found no free port from {PORTS [0]} to {PORTS [-1]}')


def port_of (endpoint: str) -> int:
    return int (endpoint.rsplit (':', 1) [1])


def is_listening (port: int) -> bool:
    with socket.socket () as probe:
        return probe.connect_ex (('127.0.0.1', port)) == 0


def until (what: str, condition: Callable [[], bool], pause: float = 0.1) -> None:
    """Waits until it is so."""
    limit = time.monotonic () + READY_SECONDS
    while not condition ():
        if time.monotonic () > limit:
            raise Failed (f'{what}: not after {READY_SECONDS} s')
        time.sleep (pause)


def resident_bytes (process: Process) -> int:
    """VmRSS of a process."""
    with open (f'/proc/{process.pid}/status') as status:
        for line in status:
            if line.startswith ('VmRSS:'):
                return int (line.split () [1]) * 1024
    raise Failed (f'process {process.pid} is gone')


class Redis:
    """A redis-server or valkey-server, by default without persistence, and a connection to it."""

    def __init__ (self, *settings: str, program: str = 'redis-server') -> None:
        self.program = program
        if not any (self._started (settings) for _ in range (5)):  # Another program may have taken its port
            raise Failed (f'{program}: does not accept connections')

    def _started (self, settings):
        self.port: int = free_port ()
        self.process = start ([self.program, '--port', str (self.port), '--bind', '127.0.0.1', '--save', '',
                               '--appendonly', 'no', *settings], stdout=subprocess.DEVNULL)
        limit = time.monotonic () + READY_SECONDS
        while self.process.poll () is None and time.monotonic () < limit:
            try:
                self.link = socket.create_connection (('127.0.0.1', self.port), 1)
            except OSError:
                time.sleep (0.02)
                continue
            self.link.settimeout (60)
            self.unread = b''
            if self.info ('server').get ('process_id') == str (self.process.pid):
                return True
            self.link.close ()
            break
        stop (self.process)
        return False

    def line (self) -> bytes:
        while b'\r\n' not in self.unread:
            some = self.link.recv (1 << 16)
            if not some:
                raise Failed (f'{self.program}: closed the connection')
            self.unread += some
        line, self.unread = self.unread.split (b'\r\n', 1)
        if line.startswith (b'-'):
            raise Failed (f'{self.program}: {line.decode ()}')
        return line

    def configure (self, name: str, value: str) -> None:
        self.link.sendall (f'CONFIG SET {name} {value}\r\n'.encode ())
        self.line ()

    def info (self, section: str) -> dict [str, str]:
        """The fields of INFO."""
        self.link.sendall (f'INFO {section}\r\n'.encode ())
        size = int (self.line () [1:])
        while len (self.unread) < size + 2:
            self.unread += self.link.recv (1 << 16)
        text, self.unread = self.unread [:size].decode (), self.unread [size + 2:]
        return dict (line.split (':', 1) for line in text.split ('\r\n') if ':' in line)

    def store (self, count: int, value_size: int, seconds: int) -> None:
        """SET with EX of as many keys of 16 bytes."""
        value = 'v' * value_size
        for first in range (0, count, 1000):
            last = min (count, first + 1000)
            self.link.sendall (''.join (
                f'*5\r\n$3\r\nSET\r\n$16\r\nk{key:015d}\r\n${value_size}\r\n{value}\r\n$2\r\nEX\r\n'
                f'${len (str (seconds))}\r\n{seconds}\r\n' for key in range (first, last)).encode ())
            for _ in range (first, last):
                self.line ()

    def stop (self) -> None:
        self.link.close ()
        stop (self.process)
