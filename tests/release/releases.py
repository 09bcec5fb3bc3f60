"""releases: builds the previous release, and runs the programs of any build. Importing this module makes the helpers in
tests/system and tests/redis importable.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import sys

sys.path[:0] = (os.path.join(os.environ.get("ZGRID_SOURCE", "."), "tests", name) for name in ("system", "redis"))
from cluster import BUILD, SANITIZED, SOURCE, check  # noqa: E402
from wire import Closed, Error, Wire, plain, request  # noqa: E402, F401

PREVIOUS = "0.7"


def build_previous() -> str:
    """Returns the directory with the previous release's sources and programs. Exits if the test cannot run."""
    if SANITIZED:
        print("this test runs only in the build without sanitizers")
        sys.exit(77)
    directory = os.path.join(os.path.abspath(BUILD), "release-" + PREVIOUS)
    code = subprocess.run(["sh", os.path.join(SOURCE, "tests", "release", "build.sh"), PREVIOUS, directory],
                          env={**os.environ, "srcdir": SOURCE}, check=False).returncode
    if code:
        sys.exit(code)
    return directory


def run(directory: str, *words: str, data: bytes | None = None, code: int = 0, env: dict[str, str] | None = None) -> bytes:
    """Runs a program from `directory` with `data` as its input, and returns its output."""
    done = subprocess.run([os.path.join(directory, words[0]), *words[1:]], input=data, capture_output=True, timeout=120,
                          env={**os.environ, **(env or {})}, check=False)
    check(done.returncode == code, f"{directory} {' '.join(words)}: exit {done.returncode}: {done.stderr}")
    return done.stdout


def current_level() -> int:
    """The newest format level of the current sources."""
    with open(os.path.join(SOURCE, "src", "core", "cluster", "view", "view.h"), encoding="utf-8") as header:
        return next(int(line.split()[2]) for line in header if line.startswith("#define VIEW_LEVEL "))


def format_version(*path: str) -> int:
    """The version in the header of a file in a data directory or backup."""
    with open(os.path.join(*path), "rb") as file:
        return int.from_bytes(file.read(12)[10:], "little")


def file_states(directory: str) -> dict[str, tuple[int, int]]:
    """The size and modification time of each file in a data directory. Any process that opens it rewrites `lock`."""
    return {one.name: (one.stat().st_size, one.stat().st_mtime_ns) for one in os.scandir(directory) if one.name != "lock"}
