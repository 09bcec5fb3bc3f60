#  bullmq: BullMQ jobs per second on one node and on three members, against Valkey.
#  SPDX-License-Identifier: MPL-2.0
import os
from functools import cache, partial

from . import processes, servers
from .bench import Bench
from .lines import Line, Unit
from .load import Target

SOURCE = os.path.dirname (os.path.dirname (os.path.dirname (os.path.realpath (__file__))))
JOBS = Unit ('jobs/s', digits=0)


@cache
def _modules (build: str) -> str:
    directory = os.path.join (build, 'redis-recipes', 'queues', 'node')
    tests = os.path.join (SOURCE, 'tests', 'redis')
    processes.output (['sh', os.path.join (tests, 'node', 'install.sh'), directory, os.path.join (tests, 'queues', 'node')])
    return os.path.join (directory, 'node_modules')


def jobs_per_second (bench: Bench, port: int, prefix: str, flags: tuple [str, ...] = ()) -> float:
    program = ['env', f'NODE_PATH={_modules (bench.options.build)}', 'node', os.path.join (SOURCE, 'bench', 'bullmq.js')]
    login = [flags [flags.index (flag) + 1] for flag in ('-a', '-u') if flag in flags]
    return float (processes.output_json ([*program, str (port), prefix, str (bench.options.seconds), *login]) ['per_second'])


def synced (bench: Bench) -> list [Line]:
    """Both sides replicate, authenticate and sync every write. BullMQ does not wait for Valkey's replica."""
    partitioned = cache (partial (servers.Zgrid, bench, members=3, synced=True, authenticated=True))
    primary = cache (partial (servers.one_partition, bench, synced=True, authenticated=True))
    valkey = cache (partial (servers.redis, bench, bench.options.valkey, replicas=1, synced=True, authenticated=True))

    def rate (target: Target, prefix: str = 'bull') -> float:
        return jobs_per_second (bench, target.port, prefix, target.flags)

    peer = {f'{servers.release_name (bench.options.valkey)}, `appendfsync always`': lambda: rate (valkey ())}
    setup = 'BullMQ, 3 members synced and authenticated'
    return [Line (f'{setup}, with a hash tag, at another member', JOBS,
                  lambda: rate (partitioned ().target ('redis'), partitioned ().hash_tag (False)), peer),
            Line (f'{setup}, 1 partition, at the primary', JOBS, lambda: rate (primary ().target ('redis')), peer)]


def bullmq (bench: Bench) -> list [Line]:
    """Nothing is written to disk, and Valkey has no replica."""
    rate = partial (jobs_per_second, bench)

    @cache
    def zgrid (members: int) -> servers.Zgrid:
        return servers.Zgrid (bench, members=members)

    @cache
    def valkey () -> processes.Redis:
        return processes.Redis (program=bench.options.valkey)

    def ours (members: int, tag_is_local: bool | None) -> float:
        prefix = 'bull' if tag_is_local is None else zgrid (members).hash_tag (tag_is_local) if members > 1 else '{bull}'
        return rate (zgrid (members).target ('redis').port, prefix)

    cases = [('standalone, with a hash tag', 1, True, 0.5), ('standalone, without a hash tag', 1, None, 0.7),
             ('3 members in memory, with a hash tag, at its primary', 3, True, 0.2),
             ('3 members in memory, with a hash tag, at another member', 3, False, 0.2),
             ('3 members in memory, without a hash tag', 3, None, 0.12)]
    peer = {f'{servers.release_name (bench.options.valkey)}, no replica': lambda: rate (valkey ().port, 'bull')}
    primary = cache (partial (servers.one_partition, bench))
    return [*(Line (f'BullMQ, {what}', JOBS, partial (ours, members, local), peer, target)
              for what, members, local, target in cases),
            Line ('BullMQ, 3 members with 1 partition, without a hash tag, at the primary', JOBS,
                  lambda: rate (primary ().target ('redis').port, 'bull'), peer, 0.7)]
