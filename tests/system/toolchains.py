"""toolchains: checks that a language is installed in the version that the project requires. Debian 12 has only older
versions, so tests must do without them. tools/toolchains.sh makes the same checks for shell scripts.

SPDX-License-Identifier: MPL-2.0
"""
import dataclasses
import functools
import os
import re
import shutil
import subprocess
import sys


@dataclasses.dataclass
class Toolchain:
    name: str
    command: tuple[str, ...]
    pattern: str  # Finds the number that is compared with `minimum` in the command's output
    minimum: int

    @functools.cached_property
    def installed(self) -> bool:
        """The first use prints a message if the toolchain is missing. ./runtests accepts it as the reason for a skip."""
        found = None
        if shutil.which(self.command[0]):
            #  Without GOTOOLCHAIN, an older Go might download a newer one, which the builds would then not use.
            done = subprocess.run(self.command, env=dict(os.environ, GOTOOLCHAIN="local"), stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True, check=False)
            found = re.search(self.pattern, done.stdout, re.M)
        if found and int(found[1]) >= self.minimum:
            return True
        print(f"{self.name} or later is not installed", flush=True)
        return False

    def require(self) -> None:
        """Skips the test if the toolchain is missing."""
        if not self.installed:
            sys.exit(77)


GO = Toolchain("Go 1.27", ("go", "version"), r"^go version go1\.(\d+)", 27)
JAVA = Toolchain("Java 25", ("javac", "-version"), r"^javac (\d+)", 25)
NODE = Toolchain("Node.js 26", ("node", "--version"), r"^v(\d+)", 26)
RUST = Toolchain("Rust 1.100", ("cargo", "--version"), r"^cargo 1\.(\d+)", 100)
