"""wrong_clock: gives a process a wall clock that a test can set at any time, without root. Only clock_gettime is affected, so
certificates stay valid.

    clock = WrongClock(site.path("clock"), site.nodes["n3"])
    clock.set(2 * HOUR)

SPDX-License-Identifier: MPL-2.0
"""
import os
import struct
import sys

from cluster import BUILD, SANITIZED

LIBRARY = os.path.join(os.path.abspath(BUILD), "tests", "system", ".libs", "wrong_clock.so")
HOUR = 3600


class WrongClock:
    """A clock that is stored in `path`. The nodes use it from their next start, as does any command that follows `words`."""

    def __init__(self, path, *nodes):
        if SANITIZED or not os.path.exists(LIBRARY):
            print("shifting the clock needs a build with shared libraries and without sanitizers")
            sys.exit(77)
        self.path = path
        self.words = ["env", "WRONG_CLOCK=" + path, "LD_PRELOAD=" + LIBRARY]
        with open(path, "wb") as file:
            file.write(bytes(8))
        for node in nodes:
            preloaded = [word.partition("=")[2] for word in node.where if word.startswith("LD_PRELOAD=")]
            node.where = node.where + self.words[:-1] + [":".join(self.words[-1:] + preloaded[-1:])]

    def set(self, seconds):
        """Puts the clock this far ahead of the true time, or behind it if the number is negative."""
        with open(self.path, "r+b") as file:
            file.write(struct.pack("q", seconds))
