#  datatypes: the speed and memory use of lists, hashes, sets, sorted sets and streams, through the Redis protocol.
#  SPDX-License-Identifier: MPL-2.0
import json
import subprocess
import time
from functools import cache, partial
from typing import NamedTuple

from . import cpu, load, processes, servers
from .bench import Bench
from .lines import BYTES, NANOSECONDS, THOUSANDS, WHOLE_MICROSECONDS, Line, field
from .load import Shape, Target

SMALL, MEDIUM, LARGE, HUGE = 100, 10000, 1000000, 10000000
SETTLE_SECONDS = 2  # Until freed memory has been given back to the system
WINDOW_SECONDS = 2  # The period over which one p99 is taken
WINDOWS_MAX = 90
SLACK_BYTES = 16 << 20  # For the sessions and buffers of the other clients
DELAY_SECONDS = 0.3  # From the start of the first window to the removal

#  The commands that add one element. `bench-load` explains the placeholders; values have 100 bytes and names 16.
ADD = {'list': 'RPUSH key %v', 'hash': 'HSET key %k %v', 'set': 'SADD key %k', 'sorted set': 'ZADD key %r %k',
       'stream': 'XADD key * field %v'}

SMALL_KEYS, SMALL_ELEMENTS = 100000, 10
#  The commands that create a small collection, and the arguments for each of its elements
CREATE_SMALL = {'Lists': ('RPUSH', 'element{0}'), 'Hashes': ('HSET', 'field{0} value{0}'), 'Sets': ('SADD', 'member{0}'),
                'Sets of integers': ('SADD', '100{0}'), 'Sorted sets': ('ZADD', '{0} member{0}')}


class Workload (NamedTuple):
    """Commands that take turns, and leave the size of the collection as it is."""

    kind: str
    commands: tuple [str, ...]
    new_names: bool = False  # Whether %k should name elements that do not exist yet

    def __str__ (self) -> str:
        return ' and '.join (command.split () [0] for command in self.commands)


WORKLOADS = [
    Workload ('list', ('LPUSH key %v', 'RPOP key')),
    Workload ('list', ('LINDEX key %r',)),
    Workload ('hash', ('HSET key %k %v',)),
    Workload ('hash', ('HGET key %k',)),
    Workload ('set', ('SADD key %k', 'SPOP key'), new_names=True),
    Workload ('set', ('SISMEMBER key %k',)),
    Workload ('sorted set', ('ZADD key %r %k',)),
    Workload ('sorted set', ('ZADD key %t %k', 'ZPOPMIN key'), new_names=True),
    Workload ('sorted set', ('ZSCORE key %k',)),
    Workload ('stream', ('XADD key MAXLEN SIZE * field %v',)),
    Workload ('stream', ('XREVRANGE key + - COUNT 1',))]


class Server:
    """A standalone zgrid node, or Valkey."""

    def __init__ (self, bench: Bench, is_zgrid: bool) -> None:
        self.bench = bench
        if is_zgrid:
            self.process, self.endpoint = bench.zgridd ()
            self.port = processes.port_of (self.endpoint)
        else:
            valkey = processes.Redis (program=bench.options.valkey)
            self.process, self.port = valkey.process, valkey.port
        self._filled: set [str] = set ()

    def call (self, *words: str) -> str:
        return processes.output (['redis-cli', '-e', '-p', str (self.port), *words])

    def used_memory (self) -> int:
        return int (self.call ('INFO', 'memory').split ('used_memory:') [1].split () [0])

    def _target (self, commands: tuple [str, ...], key: str, size: int) -> Target:
        texts = (command.replace (' key', f' {key}').replace ('SIZE', str (size)) for command in commands)
        return Target ('redis', self.port, tuple (word for text in texts for word in ('-c', text)))

    def fill (self, command: str, key: str, size: int) -> None:
        load.run (self.bench, self._target ((command,), key, size), Shape ('fill', 1, 100), keys=size)

    def prepare (self, workload: Workload, size: int) -> Target:
        """Fills a separate collection for the workload, which later rounds use again."""
        key = f'{WORKLOADS.index (workload)}:{size}'
        if key not in self._filled:
            self.fill (ADD [workload.kind], key, size)
            self._filled.add (key)
        return self._target (workload.commands, key, size)

    def run (self, workload: Workload, size: int, connections: int, depth: int) -> load.Figures:
        keys = 10 ** 15 if workload.new_names else size
        return load.run (self.bench, self.prepare (workload, size), Shape ('put', connections, depth), keys=keys)


def commands (bench: Bench) -> list [Line]:
    """Requests per second on collections of 10,000 elements."""
    server = cache (partial (Server, bench))

    def rate (is_zgrid: bool, workload: Workload, connections: int, depth: int) -> float:
        return server (is_zgrid).run (workload, MEDIUM, connections, depth) ['per_second']

    targets = {'list': (0.9, 0.6), 'hash': (0.9, 0.6), 'stream': (0.9, 0.6), 'sorted set': (None, 0.5), 'set': (None, None)}
    peer = servers.release_name (bench.options.valkey)
    return [Line (f'{workload.kind.capitalize ()}, {workload}: {label}', THOUSANDS, partial (rate, True, workload, *shape),
                  {peer: partial (rate, False, workload, *shape)}, targets [workload.kind] [shape [1] > 1])
            for label, shape in (('1 connection', (1, 1)), ('50 connections', (50, 1)), ('50 x 64 in flight', (50, 64)))
            for workload in WORKLOADS]


def growth (bench: Bench) -> list [Line]:
    """The server's CPU time per pipelined command, on a large collection against a small one."""
    server = cache (partial (Server, bench, True))

    def cost (workload: Workload, size: int) -> float:
        server ().prepare (workload, size)
        before = cpu.thread_times ([server ().process])
        requests = server ().run (workload, size, 4, 64) ['requests']
        return (cpu.thread_times ([server ().process]) - before).total () / requests

    large = bench.size (LARGE)
    return [Line (f'{workload.kind.capitalize ()} of {large:,} elements, {workload}: CPU time per command', NANOSECONDS,
                  partial (cost, workload, large), {f'{SMALL} elements': partial (cost, workload, SMALL)}, 3)
            for workload in WORKLOADS]


def memory (bench: Bench) -> list [Line]:
    """Bytes per element of one large collection in a new server, including the element itself."""
    size = bench.size (LARGE)

    @bench.once_per_round
    def per_element (is_zgrid: bool, kind: str) -> dict [str, float]:
        server = Server (bench, is_zgrid)
        used, resident = server.used_memory (), processes.resident_bytes (server.process)
        server.fill (ADD [kind], 'key', size)
        time.sleep (SETTLE_SECONDS)
        figures = {'used_memory': (server.used_memory () - used) / size,
                   'resident': (processes.resident_bytes (server.process) - resident) / size}
        processes.stop (server.process)
        return figures

    peer = servers.release_name (bench.options.valkey)
    return [Line (f'{kind.capitalize ()} of {size:,} elements: memory per element, {measure}', BYTES,
                  field (partial (per_element, True, kind), measure),
                  {peer: field (partial (per_element, False, kind), measure)}, 1.2)
            for kind in ADD for measure in ('used_memory', 'resident')]


def small_memory (bench: Bench) -> list [Line]:
    """Resident bytes for short elements, which Valkey packs tightly."""
    count = bench.size (SMALL_KEYS)

    def per_command (is_zgrid: bool, command: str, times: int) -> float:
        server = Server (bench, is_zgrid)
        before = processes.resident_bytes (server.process)
        server.fill (command, 'key', times)
        time.sleep (SETTLE_SECONDS)
        resident = processes.resident_bytes (server.process) - before
        processes.stop (server.process)
        return resident / times

    loads = {f'{kind} with {SMALL_ELEMENTS} short elements: memory per key':
             (' '.join ([name, '%k', *map (element.format, range (SMALL_ELEMENTS))]), count)
             for kind, (name, element) in CREATE_SMALL.items ()}
    loads ['Stream of short entries: memory per entry'] = ('XADD key * sensor 17 temperature 21', count * SMALL_ELEMENTS)
    peer = servers.release_name (bench.options.valkey)
    return [Line (f'{what}, resident', BYTES, partial (per_command, True, *fill), {peer: partial (per_command, False, *fill)})
            for what, fill in loads.items ()]


def _p99 (server: Server, command: tuple [str, ...] = ()) -> float:
    """The p99 of other clients in one window, during which the command is sent. They send at a fixed rate, so every
    request that a stall delays is counted."""
    traffic = processes.start ([server.bench.program ('zgrid-bench'), '--json', '-s', server.endpoint, '--mix', 'get=80,put=20',
                                '--keys', str (load.KEYS), '--value-size', '100', '--rate', '20000', '--form', 'future',
                                '--window', '64', '--seconds', str (WINDOW_SECONDS)], stdout=subprocess.PIPE)
    if command:
        time.sleep (DELAY_SECONDS)
        server.call (*command)
    text = processes.printed (traffic)
    if traffic.returncode != 0:
        raise processes.Failed (f'zgrid-bench: exit code {traffic.returncode}')
    return float (max (json.loads (text) ['latency_us'] [kind] ['p99'] for kind in ('get', 'put')))


def removal (bench: Bench) -> list [Line]:
    """The worst p99 of the windows that pass until the system has a huge collection's memory back. The baseline is
    the worst of as many windows with the collection in place, because a machine may stall more when it holds more."""
    size = bench.size (HUGE)

    @bench.once_per_round
    def p99s (add: str, command: tuple [str, ...]) -> tuple [float, float]:
        server = Server (bench, True)
        bench.load (server.endpoint, keys=load.KEYS)
        empty = processes.resident_bytes (server.process)
        server.fill (add, 'key', size)
        nearly_empty = empty + (processes.resident_bytes (server.process) - empty) / 10 + SLACK_BYTES
        time.sleep (SETTLE_SECONDS)
        during = [_p99 (server, command)]
        while processes.resident_bytes (server.process) > nearly_empty:
            if len (during) == WINDOWS_MAX:
                raise processes.Failed (f'the memory is not back {WINDOWS_MAX * WINDOW_SECONDS} s after {command [0]}')
            during.append (_p99 (server))
        server.fill (add, 'key', size)
        time.sleep (SETTLE_SECONDS)
        #  Starting redis-cli takes a core from the other clients, so the baseline has to start it too
        later = [_p99 (server, ('PING',)), *(_p99 (server) for _ in during [1:])]
        processes.stop (server.process)
        return max (during), max (later)

    #  A hundred short elements per command, to fill the collection in a few seconds
    adds = {'list': 'RPUSH key' + ' %k' * 100, 'sorted set': 'ZADD key' + ' %r %k' * 100}
    return [Line (f'{kind.capitalize ()} of {size:,} elements, {how}: p99 of 20,000 other requests per second',
                  WHOLE_MICROSECONDS, field (partial (p99s, add, command), 0),
                  {'without the removal': field (partial (p99s, add, command), 1)}, 2)
            for kind, add in adds.items () for how, command in (('DEL', ('DEL', 'key')), ('expiry', ('PEXPIRE', 'key', '100')))]
