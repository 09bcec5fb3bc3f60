#  copies: two members: what the second copy costs a write, and how fast a new copy is filled.
#  SPDX-License-Identifier: MPL-2.0
import time
import urllib.request
from functools import cache, partial

from . import load, machine, processes
from .bench import VALUE_SIZE, Bench
from .lines import MEGABYTES, MICROSECONDS, MILLIONS, Line, field


def copies (bench: Bench) -> list [Line]:
    """PUT with two copies on two members, against one copy on one."""
    @cache
    def members () -> list [str]:
        peer = f'tcp://127.0.0.1:{processes.free_port ()}'
        endpoints = [bench.zgridd ('--peer', peer) [1], bench.zgridd ('--peer', 'tcp://127.0.0.1:*', '--seeds', peer) [1]]
        processes.until ('two copies of everything', lambda: bench.is_safe (endpoints [1], 2))
        return endpoints

    def p50 (protocol: str, port: int) -> float:
        return load.run (bench, load.Target (protocol, port), load.Shape ('put'), keys=1) ['p50_us']

    def at_primary () -> float:
        """All requests are for one key, so the faster member is its primary."""
        return min (p50 ('zgrid', processes.port_of (endpoint)) for endpoint in members ())

    standalone, redis = cache (bench.zgridd), cache (processes.Redis)
    return [Line ('Pipelined PUT, two members and two replicas', MILLIONS, lambda: bench.batched_rate (members () [0], 'put'),
                  {'standalone zgrid': lambda: bench.batched_rate (standalone () [1], 'put')}, 0.4),
            Line ('Single PUT to the primary, two replicas, p50', MICROSECONDS, at_primary,
                  {'redis-server, SET': lambda: p50 ('redis', redis ().port)}, 5)]


def _move (bench: Bench) -> dict [str, float]:
    """Loads a node and has another one join it, without a rate limit. Returns the bytes per second from the first
    batch to the last, and the size of a batch."""
    keys, peer, page = bench.size (2000000), f'tcp://127.0.0.1:{processes.free_port ()}', processes.free_port ()
    few = [word for flag in ('cluster.partitions=4', 'cluster.moves=4', 'cluster.move_rate=0', 'storage.actors=1')
           for word in ('--set', flag)]
    server, endpoint = bench.zgridd ('--peer', peer, '--set', f'http.endpoint=tcp://127.0.0.1:{page}', *few)
    bench.load (endpoint, keys=keys)
    machine.touch_memory (keys * 300)
    other, _ = bench.zgridd ('--peer', 'tcp://127.0.0.1:*', '--seeds', peer, *few)
    began = last = time.monotonic ()
    before = 0

    def is_done () -> bool:
        nonlocal began, last, before
        now = time.monotonic ()
        with urllib.request.urlopen (f'http://127.0.0.1:{page}/metrics') as answer:
            sent = int (answer.read ().split (b'\nzgrid_move_bytes_total ') [1].split () [0])
        if sent == 0:
            began = now
        if sent > before:
            before, last = sent, time.monotonic ()
            return False
        return before >= keys * VALUE_SIZE and bench.is_safe (endpoint, 2)

    processes.until ('a copy of everything', is_done, pause=0.02)
    stats = bench.stats (endpoint)
    processes.stop (other)
    processes.stop (server)
    return {'rate': stats ['move_bytes'] / (last - began), 'batch': stats ['move_bytes'] // stats ['move_sent']}


def moves_stream (bench: Bench) -> list [Line]:
    """Moves without a limit, and their channel alone, against bare PUSH and PULL with messages as large."""
    move = bench.once_per_round (partial (_move, bench))

    @bench.once_per_round
    def stream (mode: str) -> float:
        size = int (move () ['batch'])
        return float (bench.run ('bench-stream', mode, '-s', size, '-n', max (1, bench.size (4000000000) // size))
                      ['bytes_per_second'])

    return [Line (f'entries of {VALUE_SIZE}-byte values streamed to a new copy, no limit', MEGABYTES, field (move, 'rate'),
                  {'bare PUSH and PULL': partial (stream, 'bare')}, 0.3),
            Line ('for comparison: the channel alone, between two rebalancers', MEGABYTES, partial (stream, 'channel'),
                  {'bare PUSH and PULL': partial (stream, 'bare')})]
