#  bench: the programs, sizes and scratch directories with which one row measures one build of zgrid.
#  SPDX-License-Identifier: MPL-2.0
import csv
import dataclasses
import functools
import io
import json
import os
import shutil
import tempfile
from typing import Any, Callable, TypeVar

from . import processes

KEYS = 1000000
VALUE_SIZE = 100
#  These do not link libzgrid, so two builds that are compared can share them
INSTRUMENTS = ('bench-echo', 'bench-hiredis', 'bench-load')

T = TypeVar ('T')


@dataclasses.dataclass (frozen=True)
class Options:
    build: str
    rounds: int
    scale: float
    seconds: float
    valkey: str
    peers: str = ''  # The directory with the Redis clients of each language


class Bench:
    def __init__ (self, options: Options, build: str) -> None:
        self.options, self.build = options, build
        self.round = -1
        self._directories: list [str] = []
        self._cache_clears: list [Callable [[], None]] = []

    def once_per_round (self, measure: Callable [..., T]) -> Callable [..., T]:
        """Lets several lines share a measurement: calls with the same arguments run once in each round."""
        cached = functools.cache (measure)
        self._cache_clears.append (cached.cache_clear)
        return cached

    def begin_round (self) -> None:
        self.round += 1
        for clear in self._cache_clears:
            clear ()

    def directory (self) -> str:
        """A new scratch directory. It is in the build directory, because /tmp may be in memory."""
        self._directories.append (tempfile.mkdtemp (prefix='zgrid-bench-', dir=self.options.build))
        return self._directories [-1]

    def remove_directories (self) -> None:
        for path in self._directories:
            shutil.rmtree (path, ignore_errors=True)

    def size (self, number: int) -> int:
        return max (1, int (number * self.options.scale))

    def program (self, name: str) -> str:
        path = os.path.join (self.options.build if name in INSTRUMENTS else self.build, name)
        if not os.access (path, os.X_OK):
            raise processes.Failed (f'{path} is missing: make && make bench-programs')
        return path

    def run (self, name: str, *arguments: object) -> Any:
        """The last JSON object that a program of the build prints."""
        return processes.output_json ([self.program (name), *map (str, arguments)])

    def zgridd_command (self, *flags: str, port: str = '*') -> list [str]:
        """The server runs in memory unless the flags name a data directory."""
        return [self.program ('zgridd'), '--client', f'tcp://127.0.0.1:{port}', '--set', 'log.level=error',
                '--set', 'storage.path=', *flags]

    def zgridd (self, *flags: str) -> tuple [processes.Process, str]:
        return processes.start_server (self.zgridd_command (*flags))

    @functools.cached_property
    def server (self) -> str:
        """The endpoint of a standalone node that holds all of zgrid-bench's keys."""
        _, endpoint = self.zgridd ()
        self.load (endpoint)
        return endpoint

    def zgrid_bench (self, *flags: object, keys: int | None = None) -> Any:
        return self.run ('zgrid-bench', '--json', '--value-size', VALUE_SIZE, '--keys', keys or self.size (KEYS), *flags)

    def load (self, endpoint: str, *flags: str, keys: int | None = None) -> None:
        self.zgrid_bench ('-s', endpoint, '--load', '--requests', 0, *flags, keys=keys)

    def batched_rate (self, endpoint: str, mix: str, requests: int = 2000000) -> float:
        """Requests per second of the C client, in batches of 256."""
        return float (self.zgrid_bench ('-s', endpoint, '--mix', mix, '--window', 4096, '--batch', 256, '--requests',
                                        self.size (requests)) ['records_per_second'])

    def redis_benchmark (self, port: int, *flags: str, tests: str = 'set,get') -> dict [str, float]:
        """Requests per second by test name."""
        text = processes.output (['redis-benchmark', '-h', '127.0.0.1', '-p', str (port), '-t', tests, '--csv', *flags,
                                  '-r', str (self.size (KEYS)), '-d', str (VALUE_SIZE)])
        return {line ['test']: float (line ['rps']) for line in csv.DictReader (io.StringIO (text))}

    def ask (self, endpoint: str, *words: str) -> Any:
        """The output of a command of the zgrid tool, or None if the node does not answer yet."""
        text = processes.output ([self.program ('zgrid'), '-s', endpoint, '--json', *words], codes=(0, 3))
        return json.loads (text) if text else None

    def stats (self, endpoint: str) -> Any:
        stats = self.ask (endpoint, 'stats')
        if not stats:
            raise processes.Failed (f'{endpoint} does not answer')
        return stats

    def is_balanced (self, endpoint: str, members: int, *flags: str, copies: int = 2) -> bool:
        if not self.is_safe (endpoint, members, *flags, copies=copies):
            return False
        state = self.ask (endpoint, *flags, 'status')
        primaries = [member ['primaries'] for member in state ['members']]
        return not state ['moves'] ['left'] and bool (max (primaries) - min (primaries) <= 2)

    def is_safe (self, endpoint: str, members: int, *flags: str, copies: int = 2) -> bool:
        """True if this many members are up, and every partition has this many copies."""
        state = self.ask (endpoint, *flags, 'status')
        if not state:
            return False
        up = [one for one in state ['members'] if one ['status'] == 'UP']
        safe = state.get ('safe_orderly', state ['safe'])  # Two members have a single voter
        return len (up) == members and state ['copies_now'] == copies and bool (safe)
