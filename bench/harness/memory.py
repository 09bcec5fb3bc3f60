#  memory: the memory that an entry takes beyond its key and value, with TTL and eviction on.
#  SPDX-License-Identifier: MPL-2.0
import time
from functools import partial

from . import processes, servers
from .bench import KEYS, VALUE_SIZE, Bench
from .lines import BYTES, Line, field

DATA = 16 + VALUE_SIZE
SETTLE_SECONDS = 2  # Until tables that were outgrown are given back to the system


def _zgrid (bench: Bench) -> dict [str, float]:
    keys = bench.size (KEYS)
    server, endpoint = bench.zgridd ('--set', 'memory.policy=lru', '--set', 'memory.limit=8589934592')
    bench.stats (endpoint)
    before = processes.resident_bytes (server)
    bench.load (endpoint, '--ttl', '3600000')
    stats = bench.stats (endpoint)
    if stats ['entries'] != keys or stats ['expiring'] != keys or stats ['data_bytes'] != keys * DATA:
        raise processes.Failed (f'zgridd holds other entries than were stored: {stats}')
    time.sleep (SETTLE_SECONDS)
    resident = processes.resident_bytes (server) - before
    processes.stop (server)
    return {'allocated': stats ['reserved_bytes'] / keys - DATA, 'resident': resident / keys - DATA}


def _redis (bench: Bench) -> dict [str, float]:
    keys = bench.size (KEYS)
    redis = processes.Redis ('--maxmemory', '8gb', '--maxmemory-policy', 'allkeys-lru')
    before = processes.resident_bytes (redis.process)
    used = int (redis.info ('memory') ['used_memory'])
    redis.store (keys, VALUE_SIZE, 3600)
    used = int (redis.info ('memory') ['used_memory']) - used
    time.sleep (SETTLE_SECONDS)
    resident = processes.resident_bytes (redis.process) - before
    redis.stop ()
    return {'allocated': used / keys - DATA, 'resident': resident / keys - DATA}


def memory (bench: Bench) -> list [Line]:
    ours, theirs = (bench.once_per_round (partial (measure, bench)) for measure in (_zgrid, _redis))
    what, peer = 'Memory overhead per entry, with TTL and eviction', servers.release_name ('redis-server')
    lines = [Line (f'{what}, {kind}', BYTES, field (ours, kind), target=limit)
             for kind, limit in (('allocated', 40), ('resident', 48))]
    return lines + [Line (f'{what}, {kind}, against {source}', BYTES, field (ours, kind), {peer: field (theirs, kind)}, 1.0)
                    for kind, source in (('allocated', 'used_memory'), ('resident', 'VmRSS'))]
