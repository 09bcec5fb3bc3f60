#!/usr/bin/python3 -B
"""check_redis_app_matrix: the main Redis libraries work with their default options, in single mode and through Sentinel, and
lose no acknowledged write when their server is killed, stopped or cut off. It prints the longest pause of each.

Arguments select libraries by the start of their names, such as `jedis` or `jedis-8`. MODES and FAILURES select columns.
VALKEY names a valkey-server to run instead of zgrid; the results are then only printed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys

import servers  # This puts tests/system on the path
import net
from job_queues import Library
from library_matrix import FAILURES, LIBRARIES, Matrix, Outcome
from matrix_sites import open_deployment


def chosen_libraries() -> list[Library]:
    chosen = [library for library in LIBRARIES if library.name.startswith(tuple(sys.argv[1:]) or "")]
    for library in chosen:
        if not library.has_toolchain:
            print(f"{library.name} is left out")
        elif not library.installed:
            print(f"{library.name} is missing; run `make redis-applications`")
            sys.exit(77)
    return [library for library in chosen if library.installed]


def scenario() -> str:
    libraries = chosen_libraries()
    servers.check(libraries, "no installed library has such a name")
    columns: dict[tuple[str, str], dict[str, Outcome]] = {}
    for mode in os.environ.get("MODES", "standalone single sentinel").split():
        with net.Net() as network, open_deployment(network, mode) as site, Matrix(site) as matrix:
            site.serve()
            for library in libraries:
                matrix.start(library)
            for failure in os.environ.get("FAILURES", "").split() or FAILURES:
                if failure != "cut" or len(site.names) > 1:
                    columns[mode, failure] = matrix.endure(failure)
    rows = [[library.name, *(str(column[library.name]) for column in columns.values())] for library in libraries]
    for row in ["Library", *map(", ".join, columns)], ["---"] * (len(columns) + 1), *rows:
        print("| " + " | ".join(row) + " |")
    problems = [f"{name} ({mode}, {failure}): {outcome}" for (mode, failure), column in columns.items()
                for name, outcome in column.items() if outcome.lost or outcome.misread or outcome.verdict != "ok"]
    servers.check(not problems or os.environ.get("VALKEY"), "; ".join(problems))
    return f"{len(libraries)} programs"


net.enter()
if os.environ.get("CUTS") != "namespaces":
    print("this test needs network namespaces")
    sys.exit(77)
servers.cluster.main("library matrix", scenario, 900)
