#!/usr/bin/python3 -B
"""check_client_python: the Python client of clients/python: its state machine, one server, and a cluster that
another member joins before one is killed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys

try:
    import msgpack  # noqa: F401
except ImportError:
    print("python3-msgpack is not installed")
    sys.exit(77)

from clients import play, run, sealed
from cluster import BUILD, SOURCE, main

TESTS = os.path.join(os.path.abspath(SOURCE), "clients", "python", "tests")
PACKAGES = os.path.join(os.environ.get("CLIENT_PACKAGES") or os.path.join(BUILD, "client-packages"), "python")


def scenario():
    run([sys.executable, "-B", os.path.join(TESTS, "check_settings.py")])
    run([sys.executable, "-B", os.path.join(TESTS, "check_ordering.py")])
    for suite, release in ("check_service.py", "release-0.3"), ("check_workers.py", "release-0.4"), \
            ("check_kept.py", "release-0.5"), ("check_tables.py", "release-0.6"):
        old = os.path.join(BUILD, release)
        builds = [BUILD, old] if os.path.exists(os.path.join(old, "done")) else [BUILD]
        run([sys.executable, "-B", os.path.join(TESTS, suite), *(os.path.join(one, "zgridd") for one in builds)], seconds=180)
    run([sys.executable, "-B", os.path.join(TESTS, "check_background.py"), os.path.join(BUILD, "zgridd")], seconds=180)
    if os.path.isdir(os.path.join(PACKAGES, "gevent")):
        with sealed() as server:
            run([sys.executable, "-B", os.path.join(TESTS, "check_gevent.py"), server.url],
                env=dict(os.environ, PYTHONPATH=os.path.abspath(PACKAGES)))
    return play(*([sys.executable, "-B", os.path.join(TESTS, "check_%s.py" % name)]
                  for name in ("cases", "server", "kill", "history")))


main("the Python client", scenario, 300)
