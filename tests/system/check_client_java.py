#!/usr/bin/python3 -B
"""check_client_java: the Java client of clients/java, compiled with javac alone: its state machine, one server, and a
cluster that another member joins before one is killed.

SPDX-License-Identifier: MPL-2.0
"""
import os
import sys
import tempfile

from client_builds import CLIENTS, build_java
from clients import play
from cluster import main


def scenario():
    with tempfile.TemporaryDirectory() as folder:
        java = build_java(folder)
        if not java:
            print("no javac of Java 17 or later is installed")
            sys.exit(77)
        return play([*java, "zgrid.CasesTest", os.path.join(CLIENTS, "cases.json")], [*java, "zgrid.Server"],
                    [*java, "zgrid.Kill"], [*java, "zgrid.History"])


main("the Java client", scenario, 120)
