#!/usr/bin/python3 -B
"""check-situations: for each situation in clients/cases.json, every client names tests that ./runtests runs by default
or in its step `upgrades`, or gives the reason why the situation cannot arise.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import pathlib
import re
import subprocess
import sys
from typing import Any, Iterator

SOURCE = pathlib.Path(os.environ.get("ZGRID_SOURCE", "."))
CLIENTS = "python", "node", "go", "java", "c", "czmq"
# Each pattern matches the code that makes a suite run a test: a definition that it discovers, or else a use.
PATTERNS = {".py": r"def (?=test_|check_)NAME\(", ".js": r"^(  async|await) NAME\(", ".go": r"^func (?=Test)NAME\(",
            ".java": r"::NAME\b", ".c": r"^TEST(_LOOP)? \(NAME\b|^    NAME \("}


def read(path: str) -> str:
    return (SOURCE / path).read_text(encoding="utf-8") if (SOURCE / path).is_file() else ""


def is_run(path: str, suites: dict[str, str], default_run: list[str]) -> bool:
    stem, suffix = os.path.splitext(path)
    if path not in suites:
        return stem in default_run
    mention = "build_go(" if suffix == ".go" else os.path.basename(path if suffix in (".py", ".js") else stem) + '"'
    return suites[path] in default_run and mention in read(suites[path])


def problems(entry: Any, suites: dict[str, str], default_run: list[str]) -> Iterator[str]:
    if isinstance(entry, dict) and entry.get("not_applicable"):
        return
    if not entry or not isinstance(entry, list):
        yield "expected a list of tests, or not_applicable with a reason"
        return
    for test in entry:
        path, _, name = test.partition(":")
        pattern = PATTERNS[os.path.splitext(path)[1]].replace("NAME", re.escape(name))
        if not name or not re.search(pattern, read(path), re.MULTILINE):
            yield "%s has no test '%s'" % (path, name)
        elif not is_run(path, suites, default_run):
            yield "./runtests does not run %s; check its entry in `suites`" % path


def main() -> int:
    cases = json.loads(read("clients/cases.json"))
    groups = ["print-DEFAULT_TESTS", "print-GROUP_UPGRADES"]
    default_run = subprocess.check_output(["make", "-s", "-o", "Makefile", *groups], text=True,
                                          cwd=os.environ.get("ZGRID_BUILD", "."), env=dict(os.environ, MAKEFLAGS="")).split()
    found = ["%s, %s: %s" % (situation["id"], client, problem) for situation in cases["situations"] for client in CLIENTS
             for problem in problems(situation.get(client), cases["suites"], default_run)]
    print("\n".join(found) or "%d situations are covered" % len(cases["situations"]))
    return 1 if found else 0


sys.exit(main())
