#  monitoring: what it costs to keep statistics, and to have them scraped.
#  SPDX-License-Identifier: MPL-2.0
import contextlib
import threading
import urllib.request
from functools import cache, partial
from typing import Iterator

from . import processes
from .bench import Bench
from .lines import Line, Unit

RATE = Unit ('M/s', 1e6, digits=3)


def statistics (bench: Bench) -> list [Line]:
    """A server that times, samples and counts, against one with stats.sampling 0."""
    @cache
    def server (sampling: int) -> str:
        _, endpoint = bench.zgridd ('--set', f'stats.sampling={sampling}')
        bench.load (endpoint)
        return endpoint

    def rate (sampling: int, mix: str, batched: bool) -> float:
        if batched:
            return bench.batched_rate (server (sampling), mix)
        return float (bench.zgrid_bench ('-s', server (sampling), '--mix', mix, '--connections', 50, '--requests',
                                         bench.size (200000)) ['records_per_second'])

    return [Line (f'{what}, with statistics', RATE, partial (rate, 64, mix, batched),
                  {'the same with `stats.sampling` 0': partial (rate, 0, mix, batched)}, 0.98)
            for what, mix, batched in (('GET in batches of 256', 'get', True), ('PUT in batches of 256', 'put', True),
                                       ('50 clients with one GET in flight each', 'get', False))]


@contextlib.contextmanager
def _scraped (url: str) -> Iterator [None]:
    """Reads a page at once and then every second, while the block runs."""
    done, pages = threading.Event (), []

    def read () -> None:
        while True:
            with urllib.request.urlopen (url) as answer:
                pages.append (len (answer.read ()))
            if done.wait (1):
                return

    reader = threading.Thread (target=read)
    reader.start ()
    try:
        yield
    finally:
        done.set ()
        reader.join ()
    if len (pages) < 2:
        raise processes.Failed (f'{url} was read only {len (pages)} times; use a larger --scale')


def scrape (bench: Bench) -> list [Line]:
    """A monitoring system reads /metrics each second while clients keep the node busy."""
    @cache
    def server () -> tuple [str, str]:
        page = processes.free_port ()
        _, endpoint = bench.zgridd ('--set', f'http.endpoint=tcp://127.0.0.1:{page}')
        bench.load (endpoint)
        return endpoint, f'http://127.0.0.1:{page}/metrics'

    def rate (mix: str, scraped: bool) -> float:
        endpoint, url = server ()
        with _scraped (url) if scraped else contextlib.nullcontext ():
            return bench.batched_rate (endpoint, mix, 6000000)

    return [Line (f'{mix.upper ()} in batches of 256, `/metrics` read each second', RATE, partial (rate, mix, True),
                  {'the same, not read': partial (rate, mix, False)}, 0.98) for mix in ('get', 'put')]
