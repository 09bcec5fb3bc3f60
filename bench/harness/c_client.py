#  c_client: the C client at a standalone node, against the clients of Redis and a ZeroMQ echo.
#  SPDX-License-Identifier: MPL-2.0
from functools import cache, partial
from typing import Any, Callable

from . import processes
from .bench import KEYS, Bench
from .lines import MICROSECONDS, MILLIONS, NANOSECONDS, THOUSANDS, Line, Probe, field

BATCH = 64  # Records per message where the peer is the echo
BATCHES_IN_FLIGHT = 64
TESTS = {'get': 'GET', 'put': 'SET'}  # The names that redis-benchmark uses
ECHO = 'ZeroMQ echo of as many bytes'


def _rate (bench: Bench, mix: str, requests: int, *flags: object) -> float:
    figures = bench.zgrid_bench ('-s', bench.server, '--mix', mix, *flags, '--requests', bench.size (requests))
    return float (figures ['records_per_second'])


def _p50 (bench: Bench, mix: str) -> float:
    figures = bench.zgrid_bench ('-s', bench.server, '--mix', mix, '--requests', bench.size (40000))
    return float (figures ['latency_us'] [mix] ['p50'])


def _redis_benchmark (bench: Bench, depth: int, requests: int) -> dict [str, dict [str, Probe]]:
    """The baselines of GET and PUT, from one run of redis-benchmark with 50 connections."""
    @cache
    def port () -> int:
        server = processes.Redis ()
        bench.redis_benchmark (server.port, '-P', '64', '-c', '50', '-n', str (bench.size (2000000)), tests='set')
        return server.port

    @bench.once_per_round
    def rates () -> dict [str, float]:
        return bench.redis_benchmark (port (), '-P', str (depth), '-c', '50', '-n', str (bench.size (requests)))

    return {mix: {f'redis-benchmark -P {depth} -c 50, {test}': field (rates, test)} for mix, test in TESTS.items ()}


def _echo (bench: Bench, batch: int, window: int, messages: int) -> Callable [[str], Any]:
    """Measures an echo whose messages are as large as zgrid's for the given mix."""
    @cache
    def endpoint () -> str:
        return processes.start_server ([bench.program ('bench-echo'), 'server']) [1]

    @cache
    def sizes (mix: str) -> list [int]:
        before, requests = bench.stats (bench.server), 200000
        _rate (bench, mix, requests, '--window', batch * BATCHES_IN_FLIGHT, '--batch', batch)
        after = bench.stats (bench.server)
        return [round ((after [name] - before [name]) / bench.size (requests) * batch) for name in ('bytes_in', 'bytes_out')]

    def measure (mix: str) -> Any:
        request, reply = sizes (mix)
        return bench.run ('bench-echo', 'client', endpoint (), '-q', request, '-r', reply, '-w', window, '-n',
                          bench.size (messages))

    return measure


def pipelined (bench: Bench) -> list [Line]:
    """Pipelined GET and PUT against redis-benchmark -P 64 -c 50."""
    def rate (mix: str) -> float:
        return bench.batched_rate (bench.server, mix)

    baselines = _redis_benchmark (bench, 64, 2000000)
    return [Line (f'Pipelined {mix.upper ()}, C client, batches of 256', MILLIONS, partial (rate, mix), baselines [mix], 2.0)
            for mix in TESTS]


def batches (bench: Bench) -> list [Line]:
    """Batches of 64 records against an echo that moves as many bytes."""
    messages = 64000
    echo = _echo (bench, BATCH, BATCHES_IN_FLIGHT, messages)

    def echo_rate (mix: str) -> float:
        return float (echo (mix) ['messages_per_second'] * BATCH)

    return [Line (f'{mix.upper ()} in batches of {BATCH}, {BATCHES_IN_FLIGHT} batches in flight', MILLIONS,
                  partial (_rate, bench, mix, messages * BATCH, '--window', BATCH * BATCHES_IN_FLIGHT, '--batch', BATCH),
                  {ECHO: partial (echo_rate, mix)}, 0.6) for mix in TESTS]


def unpipelined (bench: Bench) -> list [Line]:
    """50 clients with one request in flight each."""
    baselines = _redis_benchmark (bench, 1, 100000)
    lines = [Line (f'Unpipelined {mix.upper ()}, 50 C clients', THOUSANDS,
                   partial (_rate, bench, mix, 200000, '--connections', 50), baselines [mix], 1.0) for mix in TESTS]
    #  The same number in flight through one handle: what a program with 50 callers would do
    return lines + [Line (f'Unbatched {mix.upper ()}, one C client with 50 requests in flight', THOUSANDS,
                          partial (_rate, bench, mix, 1000000, '--window', 50, '--form', 'future'), baselines [mix])
                    for mix in TESTS]


def latency (bench: Bench) -> list [Line]:
    """One request at a time, against the echo."""
    echo = _echo (bench, 1, 1, 40000)
    return [Line (f'Single {mix.upper ()}, C client, p50 (echo comparison)', MICROSECONDS, partial (_p50, bench, mix),
                  {ECHO: field (partial (echo, mix), 'p50_us')}, 1.15) for mix in TESTS]


def client (bench: Bench) -> list [Line]:
    """One request at a time, against hiredis with redis-server."""
    redis = cache (processes.Redis)

    def hiredis (mix: str) -> float:
        return float (bench.run ('bench-hiredis', redis ().port, mix, bench.size (40000)) ['p50_us'])

    return [Line (f'Single {mix.upper ()}, C client, p50', MICROSECONDS, partial (_p50, bench, mix),
                  {'hiredis with redis-server': partial (hiredis, mix)}, 1.25) for mix in ('put', 'get')]


def near (bench: Bench) -> list [Line]:
    """GETs that a client answers from its near cache, against uthash and the server, one at a time."""
    @bench.once_per_round
    def figures () -> Any:
        return bench.run ('bench-near', '-s', bench.server, '-k', bench.size (100000), '-n', bench.size (2000000), '-m',
                          bench.size (20000), '-r', 1)

    return [Line ('GET answered by the near cache, one at a time', NANOSECONDS, field (figures, 'hit_ns'),
                  {'uthash, find and copy': field (figures, 'uthash_get_ns')}),
            Line ('for comparison: the same GET asks the server over TCP', NANOSECONDS, field (figures, 'remote_ns'))]


def _operations (bench: Bench, mode: str, clients: int, number: int) -> float:
    return float (bench.run ('bench-operations', mode, '-s', bench.server, '-c', clients, '-n', bench.size (number))
                  ['per_second'])


def locks (bench: Bench) -> list [Line]:
    """A contended lock, and uncontended ones."""
    return [Line (what, THOUSANDS, partial (_operations, bench, mode, clients, number)) for what, mode, clients, number in (
        ('one lock and 8 clients that wait for it: hand-overs', 'hand-over', 8, 100000),
        ('8 clients with a lock each: taken and given back', 'pairs', 8, 100000),
        ('one client with a lock: taken and given back', 'pairs', 1, 20000))]


def mix (bench: Bench) -> list [Line]:
    """Every operation on keys, pipelined, against pipelined PUTs of the same form."""
    puts = partial (_rate, bench, 'put', 2000000, '--window', 4096, '--form', 'future')
    return [Line ('a mix of all operations on keys, 4,096 in flight on one handle', MILLIONS,
                  partial (_operations, bench, 'mix', 1, 2000000), {'zgrid-bench --form future, PUT': puts})]


def scan (bench: Bench) -> list [Line]:
    """Iterators over all keys: 16 partitions at a time against one, and the cost of filters and values."""
    @bench.once_per_round
    def rate (partitions: int, *flags: str) -> float:
        """Keys examined per second, whether or not they match."""
        return bench.size (KEYS) / float (bench.run ('bench-scan', '-s', bench.server, '-k', partitions, *flags) ['seconds'])

    lines = [Line ('SCAN by iterator, 16 partitions at a time, keys looked at', MILLIONS, partial (rate, 16),
                   {'one partition at a time': partial (rate, 1)})]
    return lines + [Line (f'for comparison: with {what}', MILLIONS, partial (rate, 16, *flags), {'without': partial (rate, 16)})
                    for what, flags in (('a glob', ['-g', '*7*']), ('a regular expression', ['-x', '7.*7$']),
                                        ('values', ['-v']))]
