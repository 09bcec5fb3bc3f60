#  sustained: measures synced writes for long enough to include the snapshots that compact zgrid's write-ahead log.
#  SPDX-License-Identifier: MPL-2.0
import time
from typing import Callable

from . import processes, servers
from .bench import Bench
from .load import Figures

#  This is a quarter of zgrid's default, which takes too long to fill. Valkey first rewrites its log at this size.
LOG_BYTES = 64 << 20
LOG_BYTES_MIN = 1 << 20  # The lowest value of storage.log_bytes
LENGTH_FACTOR = 5
MARGIN = 1.1
ATTEMPTS = 4  # The log may also grow to the size of the data, so each attempt lasts twice as long as the last


def seconds (bench: Bench) -> float:
    """The length of a peer's measurement, and the minimum for zgrid."""
    return LENGTH_FACTOR * bench.options.seconds


def through_snapshots (bench: Bench, start: Callable [..., servers.Zgrid],
                       write: Callable [[servers.Zgrid, float], Figures]) -> Figures:
    """Starts a cluster with the given flags, and writes for as long as its logs take to fill. A short trial finds that time.
    The cluster is killed afterward, because it would compact its logs while the next store is being measured."""
    log_bytes = max (LOG_BYTES_MIN, bench.size (LOG_BYTES))
    cluster = start ('--set', f'storage.log_bytes={log_bytes}')

    def run (length: float) -> tuple [Figures, bool, float]:
        """Also returns whether every member wrote snapshots, and the time that the slowest log takes to fill."""
        before, began = [bench.stats (endpoint) for endpoint in cluster.endpoints.values ()], time.monotonic ()
        figures = write (cluster, length)
        elapsed, after = time.monotonic () - began, [bench.stats (endpoint) for endpoint in cluster.endpoints.values ()]
        snapshots, written = (min (new [name] - old [name] for old, new in zip (before, after))
                              for name in ('journal_snapshots', 'journal_bytes'))
        return figures, snapshots > 0, elapsed * log_bytes / max (1, written)

    try:
        _, _, cycle = run (bench.options.seconds)
        for attempt in range (ATTEMPTS):
            figures, has_snapshots, cycle = run (max (seconds (bench), MARGIN * cycle) * 2 ** attempt)
            if has_snapshots:
                return figures
        raise processes.Failed (f'a member wrote no snapshot in {ATTEMPTS} measurements')
    finally:
        cluster.kill ()
