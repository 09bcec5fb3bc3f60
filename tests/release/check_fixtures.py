#!/usr/bin/python3 -B
"""check_fixtures: everything that earlier releases stored opens whole, even if the server is killed while it converts a
directory. This test needs no git history. Arguments select cases, as in `check_fixtures.py 0.2/ backup`.

SPDX-License-Identifier: MPL-2.0
"""
from functools import partial

from stored_fixtures import (OPENERS, copy_lookalike, copy_unswept_hashes, interrupt_sweep, open_directory, read_fixtures,
                             restore, run_cases)
from cluster import main


def scenario() -> str:
    fixtures = read_fixtures()
    clusters, others = [], []
    for name, fixture in fixtures.items():
        if fixture.kind == "members":
            clusters.append((name, partial(open_directory, fixture, restarts=False)))
        else:
            (clusters if len(fixture.members) > 1 else others).append((name, partial(OPENERS[fixture.kind], fixture)))
    others += [("0.2/node, killed during its first starts", partial(open_directory, fixtures["0.2/node"], kills=(1, 1, 2, 3))),
               ("0.7-from-0.2/node, killed during the sweep", partial(interrupt_sweep, fixtures["0.7-from-0.2/node"], 0.1)),
               ("0.7-from-0.2/node, copied before the sweep", partial(copy_unswept_hashes, fixtures["0.7-from-0.2/node"])),
               ("files-0.4/backup, one map", partial(restore, fixtures["files-0.4/backup"], "default")),
               ("a string that looks like an old hash", copy_lookalike)]
    #  Adopted members wait 50 seconds before they vote, so all clusters start at once.
    return run_cases(clusters, others, threads=len(clusters))


main("fixtures of earlier releases", scenario, 400)
