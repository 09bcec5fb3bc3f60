"""wrong_clock: gives processes clocks that a test can move at any time, without root. time() is not affected, so certificates
stay valid. Use `advance` only for C programs, because other runtimes wait for deadlines in ways that are not adjusted.

    clock = WrongClock(site.path("clock"), site.nodes["n3"])
    clock.set(2 * HOUR)         # Only the wall clock is wrong
    clock.advance(30 * DAY)     # A month passes on the wall, monotonic and boot clocks

SPDX-License-Identifier: MPL-2.0
"""
import mmap
import os
import sys
import time

from cluster import BUILD, SANITIZED

LIBRARY = os.path.join(os.path.abspath(BUILD), "tests", "system", ".libs", "wrong_clock.so")
HOUR = 3600
DAY = 24 * HOUR
WALL_ERROR, SKIPPED = range(2)  # The fields of shifts_t in wrong_clock.c


class WrongClock:
    """A clock that is stored in `path`. The nodes use it from their next start, as does any command that follows `words`."""

    def __init__(self, path, *nodes):
        if SANITIZED or not os.path.exists(LIBRARY):
            print("shifting the clock needs a build with shared libraries and without sanitizers")
            sys.exit(77)
        self.path = path
        self.words = ["env", "WRONG_CLOCK=" + path, "LD_PRELOAD=" + LIBRARY]
        with open(path, "w+b") as file:
            file.truncate(16)
            self.shifts = memoryview(mmap.mmap(file.fileno(), 16)).cast("q")
        for node in nodes:
            preloaded = [word.partition("=")[2] for word in node.where if word.startswith("LD_PRELOAD=")]
            node.where = node.where + self.words[:-1] + [":".join(self.words[-1:] + preloaded[-1:])]

    def set(self, seconds):
        """Puts the wall clock this far ahead of the true time, or behind it if the number is negative."""
        self.shifts[WALL_ERROR] = seconds

    def advance(self, seconds):
        """Moves all clocks forward by whole seconds. A process sees this as a pause, so a step that is longer than the lease
        may cause a failover. A sleeping thread notices only when it next wakes up."""
        self.shifts[SKIPPED] += seconds

    def uptime(self):
        """Returns the monotonic time that the processes see, in seconds."""
        return time.monotonic() + self.shifts[SKIPPED]

    def approach_wrap(self, bits, seconds):
        """Advances until `seconds` before the uptime in milliseconds reaches a multiple of 2 ** bits."""
        self.advance(int((-seconds - self.uptime()) % (2 ** bits / 1000)))
