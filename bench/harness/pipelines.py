#  pipelines: pipelined commands on one key, and pipelined scripts.
#  SPDX-License-Identifier: MPL-2.0
import glob
import socket
from functools import cache, partial
from pathlib import Path

from . import processes, servers
from .bench import Bench
from .lines import MICROSECONDS, Line
from .several_keys import FILL_WAITING, Workload, throughput_lines

PUSHES = 400
REPEATS = 50
RATE_LIMITER = "local count = redis.call('INCR', KEYS[1]) if count == 1 then redis.call('EXPIRE', KEYS[1], 60) end return count"
WORKLOADS = [
    Workload ('LPUSH on one list, 50 x 16', ('LPUSH', 'list', 'job'), "redis.call('DEL', 'list')", (1.1, 0.45, 1.2), 16),
    Workload ('ZADD on one set, 50 x 16', ('ZADD', 'set', '__rand_int__', 'member:__rand_int__'), 'return',
              (0.8, 0.55, 0.65), 16),
    Workload ("A rate limiter's script, 50 x 16", ('EVAL', RATE_LIMITER, '1', 'user:__rand_int__'), 'return',
              (1.1, 0.2, 1.0), 16),
    Workload ('LMOVE between two lists, 50 x 16', ('LMOVE', 'waiting', 'active', 'RIGHT', 'LEFT'), FILL_WAITING,
              (1.1, None, 1.1), 16)]


def _cpu_nanoseconds (cluster: servers.Zgrid) -> int:
    return sum (int (Path (path).read_text ().split () [0])
                for process in cluster.processes for path in glob.glob (f'/proc/{process.pid}/task/*/schedstat'))


def pipelines (bench: Bench) -> list [Line]:
    cluster = cache (partial (servers.Zgrid, bench, members=3))

    def cost (lists: int) -> float:
        with socket.create_connection (('127.0.0.1', cluster ().target ('redis').port)) as connection:
            replies = connection.makefile ('rb')
            before = _cpu_nanoseconds (cluster ())
            for repeat in range (REPEATS):  # The single list varies, so that each member gets to be its primary
                connection.sendall (b''.join (b'RPUSH list%d job\r\n' % (repeat + push % lists) for push in range (PUSHES)))
                if not all (replies.readline ().startswith (b':') for _ in range (PUSHES)):
                    raise processes.Failed ('a push has failed')
            return (_cpu_nanoseconds (cluster ()) - before) / 1000 / PUSHES / REPEATS

    return [*throughput_lines (bench, WORKLOADS),
            Line (f'3 members: server CPU time per push, {PUSHES} pipelined to one list', MICROSECONDS, partial (cost, 1),
                  {'to different lists': partial (cost, PUSHES)}, 2)]
