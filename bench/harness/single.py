#  single: the same plain connections at zgridd, redis-server, memcached and an echo, in turns.
#  SPDX-License-Identifier: MPL-2.0
from functools import cache, partial

from . import load, servers
from .bench import Bench
from .lines import MICROSECONDS, THOUSANDS, Line, field
from .load import Shape

#  What, connections, requests in flight on each, the native protocol, and the targets of PUT and GET
FORMS = (('single request, p50', 1, 1, 'zgrid', (1.1, 1.1)),
         ('50 connections, unpipelined', 50, 1, 'zgrid', (1.0, 1.0)),
         ('50 connections, pipeline of 64', 50, 64, 'zgrid', (0.85, 1.0)),
         ('50 connections, batch of 64', 50, 64, 'batch', (1.7, 2.0)))


def single (bench: Bench) -> list [Line]:
    """Requests of plain connections, without any client library."""
    zgrid = cache (partial (servers.Zgrid, bench))
    peers = {'redis-server': cache (partial (servers.redis, bench, 'redis-server')),
             'memcached': cache (partial (servers.memcached, bench)), 'TCP echo': cache (partial (servers.echo, bench))}

    @bench.once_per_round
    def figures (peer_or_protocol: str, shape: Shape) -> load.Figures:
        peer = peers.get (peer_or_protocol)
        return load.run (bench, peer () if peer else zgrid ().target (peer_or_protocol), shape)

    lines = []
    for what, connections, depth, native, targets in FORMS:
        unit, figure = (MICROSECONDS, 'p50_us') if connections == 1 else (THOUSANDS, 'per_second')
        for mix, target in zip (('put', 'get'), targets):
            shape = Shape (mix, connections, depth)
            baseline = {'redis-server': field (partial (figures, 'redis-server', shape), figure)}
            for label, server in (('zgrid, native protocol', native), ('zgrid, Redis protocol', 'redis'),
                                  ('memcached', 'memcached'), ('TCP echo', 'TCP echo')):
                lines.append (Line (f'{mix.upper ()}, {what}: {label}', unit, field (partial (figures, server, shape), figure),
                                    baseline, target if server == native else None, of_zgrid=server not in peers))
    return lines
