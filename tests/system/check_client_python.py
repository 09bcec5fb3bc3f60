#!/usr/bin/python3 -B
"""check_client_python: the Python client of clients/python: its state machine, one server, and a cluster that
another member joins before one is killed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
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
SYSTEM_PYTHON = "/usr/bin/python3"
COMPILE_ALL = """import pathlib, sys
for path in pathlib.Path(sys.argv[1]).rglob("*.py"):
    compile(path.read_bytes(), path, "exec")"""


def check_system_python() -> None:
    """Debian 12 has Python 3.11, the oldest that the package admits."""
    if os.path.realpath(sys.executable) == os.path.realpath(SYSTEM_PYTHON):
        return
    if not os.path.exists(SYSTEM_PYTHON) or subprocess.call([SYSTEM_PYTHON, "-c", "import msgpack, zmq"]):
        print(f"{SYSTEM_PYTHON} is left out, because it needs python3-msgpack and python3-zmq")
        return
    run([SYSTEM_PYTHON, "-c", COMPILE_ALL, os.path.join(TESTS, "..", "zgrid")])
    run([SYSTEM_PYTHON, "-B", os.path.join(TESTS, "check_cases.py")])
    run([SYSTEM_PYTHON, "-B", os.path.join(TESTS, "check_kept.py"), os.path.join(BUILD, "zgridd")], seconds=180)


def scenario():
    check_system_python()
    run([sys.executable, "-B", os.path.join(TESTS, "check_settings.py")])
    run([sys.executable, "-B", os.path.join(TESTS, "check_ordering.py")])
    for suite in "check_service.py", "check_workers.py", "check_kept.py", "check_tables.py", "check_background.py":
        run([sys.executable, "-B", os.path.join(TESTS, suite), os.path.join(BUILD, "zgridd")], seconds=180)
    if os.path.isdir(os.path.join(PACKAGES, "gevent")):
        with sealed() as server:
            run([sys.executable, "-B", os.path.join(TESTS, "check_gevent.py"), server.url],
                env=dict(os.environ, PYTHONPATH=os.path.abspath(PACKAGES)))
    return play(*([sys.executable, "-B", os.path.join(TESTS, "check_%s.py" % name)]
                  for name in ("cases", "server", "kill", "history")))


main("the Python client", scenario, 300)
