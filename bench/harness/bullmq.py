#  bullmq: BullMQ jobs per second on one node and on three members, against one Valkey without a replica.
#  SPDX-License-Identifier: MPL-2.0
import os
from functools import cache, partial

from . import processes, servers
from .bench import Bench
from .lines import Line, Unit

SOURCE = os.path.dirname (os.path.dirname (os.path.dirname (os.path.realpath (__file__))))
JOBS = Unit ('jobs/s', digits=0)


def bullmq (bench: Bench) -> list [Line]:
    @cache
    def modules () -> str:
        directory = os.path.join (bench.options.build, 'redis-recipes', 'queues', 'node')
        tests = os.path.join (SOURCE, 'tests', 'redis')
        processes.output (['sh', os.path.join (tests, 'node', 'install.sh'), directory, os.path.join (tests, 'queues', 'node')])
        return os.path.join (directory, 'node_modules')

    def rate (port: int, prefix: str) -> float:
        program = ['env', f'NODE_PATH={modules ()}', 'node', os.path.join (SOURCE, 'bench', 'bullmq.js')]
        return float (processes.output_json ([*program, str (port), prefix, str (bench.options.seconds)]) ['per_second'])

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
