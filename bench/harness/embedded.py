#  embedded: reads and writes of a program that embeds a node.
#  SPDX-License-Identifier: MPL-2.0
from functools import partial
from typing import Any

from .bench import KEYS, Bench
from .lines import MILLIONS, WHOLE_MICROSECONDS, Line, Unit, field


def embedded (bench: Bench) -> list [Line]:
    """Embedded reads of local keys against uthash, in one process."""
    @bench.once_per_round
    def reads () -> Any:
        return bench.run ('bench-local', '-k', bench.size (KEYS), '-n', bench.size (2000000), '-r', 1)

    def put () -> float:
        figures = bench.zgrid_bench ('--embedded', '--mix', 'put', '--requests', bench.size (500000))
        return float (figures ['latency_us'] ['put'] ['p50'])

    return [Line ('Embedded GET, value copied', MILLIONS, field (reads, 'get'),
                  {'uthash, find and copy': field (reads, 'uthash_get')}, 1.0),
            Line ('Embedded mget of 16 keys, values copied', MILLIONS, field (reads, 'mget16'),
                  {'uthash, find': field (reads, 'uthash_find')}, 2.5),
            Line ('Embedded PUT, p50', Unit ('µs', digits=2, lower_is_better=True), put, target=1.5)]


def grow (bench: Bench) -> list [Line]:
    """PUTs while the table grows. The table that does not grow shows what the machine adds to the slowest ones."""
    def slowest (entries: int, requests: int, *form: str) -> float:
        figures = bench.zgrid_bench ('--embedded', '--mix', 'put', '--distribution', 'sequential', *form, '--requests',
                                     requests, keys=entries)
        return float (figures ['latency_us'] ['put'] ['p99.99'])

    keys = bench.size (5000000)
    #  With one request in flight, 5 M would take minutes. Each is a separate message, and waits behind the others.
    eight = ('--form', 'future', '--window', '8')
    return [Line ('Embedded PUT, 8 in flight, table growing to 5 M entries, p99.99', WHOLE_MICROSECONDS,
                  partial (slowest, keys, keys, *eight), target=1000),
            Line ('Embedded PUT, 8 in flight, fixed table of 1,000 entries, p99.99', WHOLE_MICROSECONDS,
                  partial (slowest, 1000, keys // 10, *eight)),
            Line ('Embedded PUT, 1 in flight, table growing to 500,000 entries, p99.99', WHOLE_MICROSECONDS,
                  partial (slowest, keys // 10, keys // 10))]
