#!/usr/bin/python3 -B
#  SPDX-License-Identifier: MPL-2.0
"""Checks that the tables of README.md and doc/benchmarks.md agree with the published results in bench/results.json.

It generates the tables as bench/publish does, and measures nothing. A table without its markers is an error.
"""
import difflib
import os
import sys
from pathlib import Path

SOURCE = Path(os.environ.get("srcdir") or Path(__file__).parent.parent)
sys.path.insert(0, str(SOURCE / "bench"))
from harness import pages, processes  # noqa: E402

try:
    expected = pages.generate(SOURCE, pages.Results.load(SOURCE / pages.RESULTS))
except (OSError, processes.Failed) as error:
    sys.exit(f"cannot generate the tables: {error}")

differences = [line for name, text in expected.items()
               for line in difflib.unified_diff((SOURCE / name).read_text(encoding="utf-8").splitlines(), text.splitlines(),
                                                name, f"generated from {pages.RESULTS}", n=0, lineterm="")]
if differences:
    print("\n".join(differences))
    sys.exit("the tables differ from the published results; run `bench/publish --tables`. "
             "To change their wording, edit bench/harness/published.py first")
print(f"{len(expected)} pages agree with {pages.RESULTS}")
