"""library_matrix: runs the programs in matrix/ simultaneously, while the server that they use fails.

Each program uses one release of one library, with its default options. It connects to the HOST:PORT in ADDRESSES. If MASTER
is set, those are the Sentinels of that master. It reads requests from its standard input, and answers each with a line:

    MSET KEY VALUE KEY VALUE   "ok"
    MGET KEY KEY               "ok VALUE VALUE"

If the library reports an error, the answer is "failed REASON". A step writes two new keys, and reads them back. The keys have
no hash tag, so they are in different slots.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import dataclasses
import itertools
import os
import sys
import threading
import time
from collections.abc import Callable

import servers  # This puts tests/system on the path
from job_queues import Library, Program
from matrix_sites import OpenValkey, OpenZgrid
from sentinel_applications import PACKAGES
from servers import Failed, check, say, wait
from toolchains import GO, JAVA, NODE, RUST

SOURCES = os.path.join(servers.HERE, "matrix")
FAILURES = ("kill", "stop", "cut")
PAUSE = 0.1  # Seconds between two steps
STREAK = 5  # A library works if this many steps in a row succeed
RECOVERY_SECONDS = 45
OUTAGE_SECONDS = 5  # How long a server stays away at least
TOOLCHAINS = {"ioredis": NODE, "node-redis": NODE, "go-redis": GO, "rueidis": GO, "jedis": JAVA, "lettuce": JAVA,
              "redis-rs": RUST}


def _libraries() -> list[Library]:
    with open(os.path.join(SOURCES, "releases.txt"), encoding="ascii") as file:
        names = ["-".join(line.split()) for line in file if not line.startswith("#")]
    return [*(Library(name, f"{PACKAGES}/matrix/{name}", {}, (f"{PACKAGES}/matrix/{name}/run",),
                      toolchain=TOOLCHAINS.get(name.rpartition("-")[0])) for name in names),
            Library("stackexchange-replay", SOURCES, {"PYTHONPATH": servers.HERE},
                    (sys.executable, f"{SOURCES}/stackexchange_replay.py"))]


LIBRARIES = _libraries()


@dataclasses.dataclass
class Outcome:
    verdict: str  # "ok", "stuck", "exited", or "no start" if a new process fails
    pause: float  # The longest time without a successful step
    lost: int  # Acknowledged writes that are missing afterward
    misread: int  # Steps that did not read what they had just written

    def __str__(self) -> str:
        counts = [f"{count} {what}" for count, what in ((self.lost, "lost"), (self.misread, "misread")) if count]
        return ", ".join([f"{self.pause:.1f} s" if self.verdict == "ok" else self.verdict, *counts])


class Client(contextlib.ExitStack):
    """One process of a library's program, which a thread keeps working."""
    serial = itertools.count(1)

    def __init__(self, library: Library, site: OpenZgrid | OpenValkey, first: str) -> None:
        super().__init__()
        self.library, self.site, self.prefix = library, site, f"{library.name}:{next(self.serial)}"
        self.acknowledged: list[int] = []  # The steps whose MSET succeeded
        self.successes: dict[int, float] = {}  # When each successful step ended
        self.streak: list[float] = []  # When each step since the last failed one began
        self.misreads: list[float] = []
        self.program = self.enter_context(Program(library, library.client, "", os.path.join(site.folder, f"{library.name}.log"),
                                                  piped=True, **site.addresses(first)))
        threading.Thread(target=self._work, daemon=True).start()

    def _keys(self, number: int) -> tuple[str, str]:
        return f"{self.prefix}:{number}:a", f"{self.prefix}:{number}:b"

    def _ask(self, request: str) -> str:
        os.write(self.program.process.stdin.fileno(), f"{request}\n".encode())
        return self.program.process.stdout.readline().strip()

    def _work(self) -> None:
        reasons = set()
        with contextlib.suppress(BrokenPipeError):
            for number in itertools.count(1):
                start = time.monotonic()
                first, second = self._keys(number)
                answer = self._ask(f"MSET {first} {number} {second} {number}")
                if answer == "ok":
                    self.acknowledged.append(number)
                    answer = self._ask(f"MGET {first} {second}")
                if answer == f"ok {number} {number}":
                    self.successes[number] = time.monotonic()
                    self.streak.append(start)
                else:
                    self.streak = []
                    if answer.startswith("ok"):
                        self.misreads.append(time.monotonic())
                    if answer and answer[:60] not in reasons:
                        reasons.add(answer[:60])
                        say(f"{self.library.name}, step {number}: {answer[:200]}")
                time.sleep(PAUSE)  # This sets the rate of the load

    def starts(self) -> bool:
        with contextlib.suppress(Failed):
            wait("the first step", lambda: self.successes or not self.program.alive, RECOVERY_SECONDS)
        return bool(self.successes)

    def works_since(self, start: float) -> bool:
        return sum(began > start for began in self.streak) >= STREAK

    def count_lost(self) -> int:
        numbers = self.acknowledged.copy()
        keys = [key for number in numbers for key in self._keys(number)]

        def read() -> list[bytes | None] | None:
            address = self.site.primary_address()
            reply = address and self.site.ask(*address, "MGET", *keys)
            return reply if isinstance(reply, list) else None
        values = wait(f"the keys of {self.library.name} can be read", read, 30) if keys else []
        return sum(pair != (b"%d" % number,) * 2 for number, pair in zip(numbers, zip(values[::2], values[1::2])))

    def outcome(self, recovered: bool, start: float, end: float) -> Outcome:
        times = [start, *(at for at in self.successes.copy().values() if start < at < end)]
        pause = max((later - earlier for earlier, later in itertools.pairwise(times)), default=0)
        verdict = "exited" if not self.program.alive else "ok" if recovered else "stuck"
        return Outcome(verdict, pause, self.count_lost(), sum(at > start for at in self.misreads))


class Matrix(contextlib.ExitStack):
    def __init__(self, site: OpenZgrid | OpenValkey) -> None:
        super().__init__()
        self.site = site
        self.clients: dict[str, Client] = {}

    def start(self, library: Library) -> None:
        """Starting all programs at once could starve the servers of CPU time, so this waits for the first step."""
        master = wait("a master", self.site.primary_name, 60)
        self.clients[library.name] = self.enter_context(Client(library, self.site, master))
        check(self.clients[library.name].starts(), f"{library.name} does not work with healthy servers")

    def _can_start(self, library: Library, victim: str) -> bool:
        """Whether a new process finds the master, although the first Sentinel in its list has failed."""
        with Client(library, self.site, victim) as client:
            return client.starts()

    def _working(self, names: set[str]) -> set[str]:
        """Waits until these libraries work, and returns those that do so in time."""
        start, working = time.monotonic(), set()

        def all_decided() -> bool:
            working.update(name for name in names if self.clients[name].works_since(start))
            return not any(self.clients[name].program.alive for name in names - working)
        with contextlib.suppress(Failed):
            wait("all libraries work", all_decided, RECOVERY_SECONDS)
        return working

    def endure(self, failure: str) -> dict[str, Outcome]:
        """Sentinel clients must recover while the old master is away, and new ones must be able to start. The others must
        recover when their server is back. A program that does not recover is restarted for the next failure."""
        site, working, unable_to_start = self.site, set(self.clients), set()
        victim = wait("a master", site.primary_name, 60)
        actions: dict[str, Callable[[str], None]] = {
            "kill": site.kill, "stop": site.stop,
            "cut": lambda name: site.net.cut([name], [other for other in site.names if other != name])}
        say(f"{site.mode}: {failure} {victim}")
        start = time.monotonic()
        actions[failure](victim)
        outage_end = time.monotonic() + OUTAGE_SECONDS
        if site.mode == "sentinel":
            #  A master that is cut off may keep serving for a moment, which must not count as a recovery.
            site.witness = next(name for name in site.names if name != victim)
            wait("a new master", lambda: site.primary_name() not in (None, victim), 60)
            working = self._working(working)
            unable_to_start = {name for name, client in self.clients.items() if not self._can_start(client.library, victim)}
        time.sleep(max(0, outage_end - time.monotonic()))  # The outage has a fixed length
        site.net.heal()
        if failure != "cut":
            site.begin(victim)
        wait("the servers recover", site.is_healthy, 120)
        working = self._working(working)
        end = time.monotonic()
        outcomes = {name: client.outcome(name in working, start, end) for name, client in self.clients.items()}
        for name, outcome in outcomes.items():
            if outcome.verdict != "ok":
                say(f"{name}: {outcome}; {self.clients[name].program.last_error()}")
                self.clients[name].close()
                self.start(self.clients[name].library)
            elif name in unable_to_start:
                outcome.verdict = "no start"
        return outcomes
