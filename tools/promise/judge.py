"""judge: builds and runs the Go program that passes a history to Porcupine.

SPDX-License-Identifier: MPL-2.0
"""
import dataclasses
import glob
import json
import os
import shutil
import subprocess

from cluster import Failed, check

MODULE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "porcupine")
GO_ENVIRONMENT = dict(os.environ, GOFLAGS="-mod=readonly -buildvcs=false", GOTOOLCHAIN="local", GOWORK="off", CGO_ENABLED="0")
BUILD_SECONDS = 600


@dataclasses.dataclass
class Verdict:
    """The judge's counts of keys, and the names of those that are not linearizable."""
    keys: int
    illegal: int
    undecided: int
    illegal_keys: list[str]


def find_go() -> str | None:
    """Debian's versioned packages and Go's own archive install it outside PATH."""
    return shutil.which("go") or next(iter(glob.glob("/usr/lib/go-*/bin/go") + glob.glob("/usr/local/go/bin/go")), None)


class Judge:
    def __init__(self, directory: str, seconds: float) -> None:
        """Builds the program in `directory`. Porcupine gets `seconds` for each history."""
        self.program, self.seconds = os.path.join(directory, "judge"), seconds
        go = find_go()
        if not go:
            raise Failed("cannot build Porcupine, because Go is not installed; install Go 1.19 or later "
                         "(on Debian or Ubuntu: sudo apt-get install golang-go)")
        built = subprocess.run([go, "build", "-o", self.program, "."], cwd=MODULE, env=GO_ENVIRONMENT, text=True,
                               capture_output=True, timeout=BUILD_SECONDS, check=False)
        check(built.returncode == 0, "cannot build Porcupine; it needs Go 1.19 or later, and the first build downloads it:\n"
              + built.stderr.rstrip())

    def decide(self, history: str, page: str) -> Verdict:
        done = subprocess.run([self.program, "-timeout", f"{self.seconds:f}s", "-page", page, history], text=True,
                              capture_output=True, check=False)
        check(done.returncode == 0, f"cannot check {history}: {done.stderr.strip() or 'the judge was killed'}")
        return Verdict(**json.loads(done.stdout))
