#  load: runs bench-load, the plain-socket load generator that serves as the client of zgrid and all its peers.
#  SPDX-License-Identifier: MPL-2.0
import contextlib
import dataclasses
import json
import os
import subprocess
import time
from typing import Iterable, Iterator, NamedTuple

from . import processes
from .bench import Bench

KEYS = 100000
PROTOCOLS = {'native': 'zgrid', 'Redis': 'redis'}  # The names of zgrid's protocols in the table and for bench-load
RAMP_UP_SECONDS = 0.1

Figures = dict [str, float]


class Target (NamedTuple):
    """A server, and the options that bench-load needs for it."""

    protocol: str
    port: int
    flags: tuple [str, ...] = ()


@dataclasses.dataclass (frozen=True)
class Shape:
    mix: str
    connections: int = 1
    depth: int = 1

    def __str__ (self) -> str:
        if self.depth > 1:
            return f'{self.mix.upper ()}, {self.connections} x {self.depth} in flight'
        return f'{self.mix.upper ()}, {self.connections} connection{"s" if self.connections > 1 else ""}'


def key (number: int) -> bytes:
    return b'k%015d' % number


def with_keys (bench: Bench, target: Target, numbers: Iterable [int]) -> Target:
    """The same target, restricted to some of the keys."""
    path = os.path.join (bench.directory (), 'keys')
    with open (path, 'w') as file:
        file.writelines (f'{number}\n' for number in numbers)
    return target._replace (flags=(*target.flags, '-k', path))


def command (bench: Bench, target: Target, shape: Shape, seconds: float | None = None, keys: int = KEYS) -> list [str]:
    words = (target.protocol, target.port, shape.connections, shape.depth, shape.mix, seconds or bench.options.seconds, keys)
    return [bench.program ('bench-load'), *target.flags, *map (str, words)]


def check (figures: Figures, target: Target, shape: Shape) -> Figures:
    """Errors and misses are cheaper than real work, so a measurement that has any is worthless."""
    if figures ['errors'] or figures ['misses']:
        raise processes.Failed (f'{shape} ({target.protocol}): {figures ["errors"]} errors and {figures ["misses"]} misses '
                                f'in {figures ["requests"]} requests')
    return figures


def run (bench: Bench, target: Target, shape: Shape, seconds: float | None = None, keys: int = KEYS) -> Figures:
    return check (processes.output_json (command (bench, target, shape, seconds, keys)), target, shape)


def fill (bench: Bench, target: Target) -> Target:
    """Stores every key, so that GETs hit and PUTs overwrite."""
    run (bench, target, Shape ('fill', 16, 128))
    return target


@contextlib.contextmanager
def in_background (bench: Bench, target: Target, shape: Shape) -> Iterator [None]:
    """Keeps up a load while the block runs."""
    process = processes.start (command (bench, target, shape, seconds=3600), stdout=subprocess.PIPE)
    time.sleep (RAMP_UP_SECONDS)
    yield
    process.terminate ()
    text = processes.printed (process)
    if process.returncode != 0:
        raise processes.Failed (f'{shape} in the background: exit code {process.returncode}')
    check (json.loads (text), target, shape)
