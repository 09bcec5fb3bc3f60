#  several_keys: commands and scripts on two keys without a hash tag, from 50 connections of redis-benchmark. Against three
#  members, Valkey has a replica but does not wait for it.
#  SPDX-License-Identifier: MPL-2.0
import csv
from functools import cache, partial
from typing import NamedTuple

from . import processes, servers
from .bench import Bench
from .lines import THOUSANDS, Line

TRIAL_REQUESTS = 2000  # redis-benchmark takes a count, so a short trial finds the one that fills a round


class Workload (NamedTuple):
    name: str
    command: tuple [str, ...]
    setup: str  # A script that prepares for ARGV[1] requests
    targets: tuple [float | None, ...]  # For each of DEPLOYMENTS
    depth: int = 1  # Requests in flight on each connection


DEPLOYMENTS = ['standalone', '3 members', '3 members, 1 partition, at the primary']
FILL_WAITING = ("redis.call('DEL', 'waiting', 'active') local jobs = {} for i = 1, 1000 do jobs[i] = 'job' end "
                "for _ = 0, ARGV[1] / 1000 do redis.call('LPUSH', 'waiting', unpack(jobs)) end")
WORKLOADS = [
    Workload ('RPOPLPUSH between two lists', ('RPOPLPUSH', 'waiting', 'active'), FILL_WAITING, (0.6, 0.25, 0.6)),
    Workload ('Script on two random keys', ('EVAL', "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])", '2',
                                            'a:__rand_int__', 'b:__rand_int__'), 'return', (0.65, 0.25, 0.6)),
    Workload ('SINTER of two sets of 1,000', ('SINTER', 'readers', 'writers'),
              "for i = 1, 1000 do redis.call('SADD', 'readers', 'u' .. i) redis.call('SADD', 'writers', 'u' .. i + 900) end",
              (0.45, 0.2, None))]


def _run (port: int, workload: Workload, requests: int) -> float:
    processes.output (['redis-cli', '-e', '-p', str (port), 'EVAL', workload.setup, '0', str (requests)])
    table = processes.output (['redis-benchmark', '--csv', '-p', str (port), '-c', '50', '-r', '100000', '-n', str (requests),
                               '-P', str (workload.depth), *workload.command])
    return float (list (csv.reader (table.splitlines ())) [-1] [1])


def several_keys (bench: Bench) -> list [Line]:
    return throughput_lines (bench, WORKLOADS)


def throughput_lines (bench: Bench, workloads: list [Workload]) -> list [Line]:
    @cache
    def port (is_zgrid: bool, deployment: int) -> int:
        if not is_zgrid:
            return servers.redis (bench, bench.options.valkey, replicas=min (deployment, 1)).port
        if deployment == 2:
            return servers.one_partition (bench).target ('redis').port
        return servers.Zgrid (bench, members=3 if deployment else 1).target ('redis').port

    def rate (is_zgrid: bool, deployment: int, workload: Workload) -> float:
        run = partial (_run, port (is_zgrid, deployment), workload)
        return run (max (TRIAL_REQUESTS, int (run (TRIAL_REQUESTS * workload.depth) * bench.options.seconds)))

    peer = servers.release_name (bench.options.valkey)
    return [Line (f'{workload.name}: {label}', THOUSANDS, partial (rate, True, deployment, workload),
                  {peer: partial (rate, False, deployment, workload)}, workload.targets [deployment])
            for workload in workloads for deployment, label in enumerate (DEPLOYMENTS) if workload.targets [deployment]]
