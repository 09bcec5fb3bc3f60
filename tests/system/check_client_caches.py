#!/usr/bin/python3 -B
"""check_client_caches: the caches of the clients for Python and Node.js pass the tests that cachelib, Keyv, and Django if it
is there, have for every cache, and work in Flask and Django. clients/packages.sh installs those;
CLIENT_PACKAGES tells where.

SPDX-License-Identifier: MPL-2.0
"""
import glob
import os
import shutil
import subprocess
import sys
import tempfile

from cluster import BUILD, PATIENCE, SANITIZED, SOURCE, Cluster, check, main
from toolchains import NODE

PACKAGES = os.path.abspath(os.environ.get("CLIENT_PACKAGES") or os.path.join(BUILD, "client-packages"))
if SANITIZED or not os.path.exists(os.path.join(PACKAGES, "installed")):
    print("it runs without sanitizers" if SANITIZED else "clients/packages.sh has not installed the tests of other caches")
    sys.exit(77 if SANITIZED or os.environ.get("REDIS_REQUIRED") != "yes" else 1)
CLIENTS = os.path.join(os.path.abspath(SOURCE), "clients")


def commands():
    """Name, command and folder of the tests: those of Python are where their packages were unpacked."""
    tests = os.path.join(CLIENTS, "python", "tests")
    for name in "cachelib", "Django":
        source = glob.glob(os.path.join(PACKAGES, "sources", name.lower() + "-*"))
        if not source and name == "Django":
            continue
        check(len(source) == 1, "no tests of %s" % name)
        yield name, [sys.executable, "-B", os.path.join(tests, "check_%s.py" % name.lower())], [
            os.path.join(source[0], "tests"), os.path.join(source[0], "src"), source[0], os.path.join(PACKAGES, "python")]
    yield "frameworks", [sys.executable, "-B", os.path.join(tests, "check_frameworks.py")], [os.path.join(PACKAGES, "python")]
    if NODE.installed:
        shutil.copy(os.path.join(CLIENTS, "node", "test", "keyv.test.js"), PACKAGES)
        yield "Keyv", ["node", os.path.join(PACKAGES, "keyv.test.js")], []


def scenario():
    with Cluster(copies=1) as cluster, tempfile.TemporaryDirectory() as folder:
        cluster.up(1)
        running = []
        for name, command, path in commands():
            with open(os.path.join(folder, name), "wb") as said:
                environment = dict(os.environ, PYTHONPATH=":".join(path), ZGRID_SERVER=cluster.endpoints,
                                   ZGRID_CLIENT=os.path.join(CLIENTS, "node"))
                running.append((name, subprocess.Popen(command, cwd=folder, env=environment, stdout=said,
                                                       stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)))
        failed = []
        for name, process in running:
            if process.wait(100 * PATIENCE) == 0:
                continue
            failed.append(name)
            with open(os.path.join(folder, name), encoding="utf-8", errors="replace") as said:
                print("==== %s\n%s" % (name, said.read()[-20000:]))
        check(not failed, "the tests of %s" % " and ".join(failed))
        return "the tests of %s" % ", ".join(name for name, _ in running)


main("the caches of the clients", scenario, 120)
