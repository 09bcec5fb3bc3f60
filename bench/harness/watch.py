#  watch: what watchers cost the writers of three synced members, and how soon they get a change.
#  SPDX-License-Identifier: MPL-2.0
import json
import os
import time
from functools import cache, partial

from . import load, processes, servers
from .bench import Bench
from .deployments import RATE
from .lines import MICROSECONDS, Line, field
from .load import Shape

SETUP = '3 members synced'
IDLE_WATCHERS = 1000
SETTLE_SECONDS = 1


def _run (bench: Bench, cluster: servers.Zgrid, shape: Shape) -> load.Figures:
    """Waits first, because the cluster that was measured before may still be writing a snapshot."""
    time.sleep (SETTLE_SECONDS)
    os.sync ()
    return load.run (bench, cluster.target ('zgrid'), shape)


def watch (bench: Bench) -> list [Line]:
    """A map keeps its history once it has been watched, and the polls of stopped watchers stay for some seconds.
    So each kind of watcher has a cluster of its own. With --against and --only PUT, the baseline can also be a build
    that has no watches."""
    @cache
    def cluster (watchers: str) -> servers.Zgrid:
        return servers.Zgrid (bench, members=3, synced=True)

    @bench.once_per_round
    def unwatched (shape: Shape) -> float:
        return _run (bench, cluster ('none'), shape) ['per_second']

    def watched (shape: Shape, *mode: str) -> float:
        if not os.path.exists (os.path.join (bench.build, 'bench-watch')) and bench.build != bench.options.build:
            return unwatched (shape)
        watcher, _ = processes.start_server ([bench.program ('bench-watch'), cluster (mode [0]).endpoint, *mode])
        figures = _run (bench, cluster (mode [0]), shape)
        watcher.terminate ()
        changes = json.loads (processes.printed (watcher) or '{}').get ('changes')
        #  A watcher that falls far behind would cost less than one that works
        if changes is None or (mode == ('follow',) and changes < 0.8 * figures ['requests']):
            raise processes.Failed (f'the watcher got {changes} changes of {figures ["requests"]}')
        return figures ['per_second']

    @bench.once_per_round
    def latency () -> dict [str, float]:
        return dict (bench.run ('bench-watch', cluster ('follow').endpoint, 'latency', bench.options.seconds))

    lines = []
    for shape in (Shape ('put', 50), Shape ('put', 50, 64)):
        baseline = partial (unwatched, shape)
        lines.append (Line (f'{SETUP}: {shape}, map never watched', RATE, baseline))
        lines += [Line (f'{SETUP}: {shape}, {what}', RATE, partial (watched, shape, *mode), {'never watched': baseline}, 0.8)
                  for what, mode in (('one watcher', ['follow']),
                                     (f'{IDLE_WATCHERS:,} watchers of other prefixes', ['idle', str (IDLE_WATCHERS)]))]
    return [*lines, Line (f'{SETUP}: from a PUT\'s reply to its change, p50', MICROSECONDS, field (latency, 'change_us'),
                          {'a GET': field (latency, 'get_us')}, 2)]
