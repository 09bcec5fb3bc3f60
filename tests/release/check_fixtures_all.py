#!/usr/bin/python3 -B
"""check_fixtures_all: the variants of check_fixtures.py. Every directory is also read without `zgrid upgrade finish`, and
opened after kills at each step of its first start. Full nodes are also opened with eviction.

SPDX-License-Identifier: MPL-2.0
"""
import itertools
from collections.abc import Iterator
from functools import partial

from stored_fixtures import (PREVIOUS_VERSION, Case, Fixture, interrupt_sweep, open_directory, open_full, open_mirror,
                             read_fixtures, run_cases)
from cluster import main


def kill_at_each_step(fixture: Fixture) -> None:
    for count in itertools.count(1):
        if not open_directory(fixture, kills=[count], restarts=False):
            break


def variants(fixture: Fixture) -> Iterator[Case]:
    if fixture.kind in ("node", "members"):
        yield "without a finished upgrade", partial(open_directory, fixture, finishes=False)
        yield "killed during its first starts", partial(open_directory, fixture, kills=(1, 1, 2, 3, 5, 8))
    if fixture.kind == "node" and fixture.version < PREVIOUS_VERSION:
        yield "killed at each step", partial(kill_at_each_step, fixture)
    if fixture.kind in ("node", "members") and "0.2" in fixture.archive.name:  # Only these store hashes as strings
        for share in 0, 0.5, 0.9:
            yield f"killed at {share:.0%} of the sweep", partial(interrupt_sweep, fixture, share)
    if fixture.kind == "full":
        yield "with eviction", partial(open_full, fixture, "lru")
        for count in range(1, 2 if fixture.members else 5):
            yield f"killed at step {count}", partial(open_full, fixture, kills=[count, 1])
    if fixture.kind == "mirror":
        yield "resumed from its source", partial(open_mirror, fixture, has_source=True)


def scenario() -> str:
    return run_cases((f"{name}, {variant}", function)
                     for name, fixture in read_fixtures().items() for variant, function in variants(fixture))


main("variants of the fixtures of earlier releases", scenario, 1800)
