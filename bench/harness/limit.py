#  limit: zgrid's share of the rate that bench-minimal reaches, a server that only moves the bytes.
#  SPDX-License-Identifier: MPL-2.0
from functools import cache, partial

from . import load, processes, servers
from .bench import Bench
from .lines import THOUSANDS, Line
from .load import Shape, Target


def _lines (bench: Bench, setup: str, mixes: tuple [str, ...], members: int, synced: bool = False) -> list [Line]:
    @cache
    def zgrid () -> Target:
        return servers.Zgrid (bench, members=members, synced=synced).target ('redis')

    @cache
    def minimal () -> Target:
        directory = [bench.directory ()] if synced else []
        _, endpoint = processes.start_server ([bench.program ('bench-minimal'), str (members), *directory])
        return Target ('redis', processes.port_of (endpoint))

    def rate (is_zgrid: bool, shape: Shape) -> float:
        return load.run (bench, zgrid () if is_zgrid else minimal (), shape) ['per_second']

    return [Line (f'{setup}: {shape}, Redis protocol, share of the limit', THOUSANDS, partial (rate, True, shape),
                  {'minimal server': partial (rate, False, shape)})
            for shape in (Shape (mix, 50, depth) for mix in mixes for depth in (1, 64))]


def limit (bench: Bench) -> list [Line]:
    """Reads do not touch the disk, so the synced cluster has only writes."""
    return [*_lines (bench, 'Standalone in memory', ('put', 'get'), members=1),
            *_lines (bench, '3 members in memory', ('put', 'get'), members=3),
            *_lines (bench, '3 members synced', ('put',), members=3, synced=True)]
