#  imports: `zgrid import` from a redis-server, against loading the same keys with `redis-cli --pipe`.
#  SPDX-License-Identifier: MPL-2.0
import os
import subprocess
import time
from functools import cache, partial
from typing import IO

from . import processes, servers
from .bench import KEYS, VALUE_SIZE, Bench
from .lines import THOUSANDS, Line, Unit, field

PEAK = Unit ('MB', 1e6, lower_is_better=True)


def _timed (command: list [str], stdin: IO [bytes] | None = None) -> tuple [float, int]:
    """The seconds and the peak resident bytes of a program. The peak is sampled, because the one that the kernel
    reports at the end includes the memory of the Python process that started it."""
    began, peak = time.monotonic (), 0
    process = processes.start (command, stdin=stdin, stdout=subprocess.DEVNULL)
    while process.poll () is None:
        with open (f'/proc/{process.pid}/status') as status:
            peak = max ([peak, *(int (line.split () [1]) * 1024 for line in status if line.startswith ('VmHWM:'))])
        time.sleep (0.005)
    if process.returncode:
        raise processes.Failed (f'{command [0]}: exit code {process.returncode}')
    return time.monotonic () - began, peak


def imports (bench: Bench) -> list [Line]:
    """The time of an import includes its verification."""
    count = bench.size (KEYS)

    def pipe (port: int, ttls: bool) -> float:
        with open (commands (ttls), 'rb') as file:
            return count / _timed (['redis-cli', '-p', str (port), '--pipe'], file) [0]

    @cache
    def commands (ttls: bool) -> str:
        path = os.path.join (bench.directory (), 'commands')
        words, options = (5, '$2\r\nEX\r\n$5\r\n86400\r\n') if ttls else (3, '')
        with open (path, 'w', newline='') as file:
            file.writelines (f'*{words}\r\n$3\r\nSET\r\n$16\r\nk{key:015d}\r\n${VALUE_SIZE}\r\n{"v" * VALUE_SIZE}\r\n{options}'
                             for key in range (count))
        return path

    @cache
    def source (ttls: bool) -> processes.Redis:
        redis = processes.Redis ()
        pipe (redis.port, ttls)
        return redis

    @cache
    def cluster (members: int) -> servers.Zgrid:
        return servers.Zgrid (bench, members=members, synced=members > 1)

    def empty_target (members: int) -> str:
        bench.ask (cluster (members).endpoint, 'destroy', '--yes')
        return cluster (members).endpoint

    def baseline (members: int, ttls: bool) -> float:
        return pipe (processes.port_of (empty_target (members)), ttls)

    @bench.once_per_round
    def measure (members: int, ttls: bool) -> tuple [float, int]:
        url = f'redis://127.0.0.1:{source (ttls).port}'
        seconds, peak = _timed ([bench.program ('zgrid'), '--json', '-s', empty_target (members), 'import', url])
        return count / seconds, peak

    lines = [Line (f'Import of 1 M keys{" with TTLs" if ttls else ""} into {setup}', THOUSANDS,
                   field (partial (measure, members, ttls), 0), {'`redis-cli --pipe`': partial (baseline, members, ttls)}, 0.5)
             for members, setup in ((1, 'a standalone node'), (3, '3 synced members')) for ttls in (False, True)]
    return [*lines, Line ('Import of 1 M keys into a standalone node: peak memory', PEAK, field (partial (measure, 1, False), 1))]
