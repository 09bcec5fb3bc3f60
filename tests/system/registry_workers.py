"""registry_workers: one program for each client, which must stay registered while a test operates the cluster.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
from collections.abc import Callable

from cluster import Failed, check, wait
from registrants import Registrants

LEASE_MS = 60000  # This outlasts any restart, but not the whole test.


class Workers:
    """Each keeps an entry and follows a table in the map `registry`, and observes an election in the map `work`."""

    def __init__(self, stack: contextlib.ExitStack, clients: dict[str, list[str]], url: str, zgrid: Callable[[str], str]) -> None:
        self.zgrid, self.names, self.generation = zgrid, list(clients), 0
        self.leases: list[str] = []
        self.programs = Registrants()
        self.programs.start(stack, clients, url)
        self._start("entry registry workers/NAME 3000")
        self._start("table registry config/generation 0")
        self._start("observer work leader 0")
        self.expect_complete()

    def _start(self, work: str) -> None:
        self.programs.send(f"start {work} print")
        answers = self.programs.answers()
        check(all(words == ["0"] for words in answers.values()), f"cannot start {work}: {answers}")

    def take_leases(self) -> None:
        """From now on, each worker must also hold a lock and a job, until the test clears `leases`."""
        for name in self.names:
            self.zgrid(f"--map work queue push job/{name} task")
        self.leases = ["lock", "job"]
        for kind in self.leases:
            self._start(f"{kind} work {kind}/NAME {LEASE_MS}")

    def _states(self, kind: str) -> dict[str, list[str]]:
        self.programs.send("show " + kind)
        states: dict[str, list[str]] = self.programs.answers()
        check(all(len(words) >= 3 for words in states.values()), f"a program has exited: {states}")
        return states

    def _problems(self, value: str) -> list[str]:
        wanted = {"entry": "-", "table": value, "observer": value, **dict.fromkeys(self.leases, "-")}
        problems = [f"{name} {kind}: {' '.join(words)}" for kind, shown in wanted.items()
                    for name, words in self._states(kind).items() if words[:3] != ["up", "0", shown]]
        if problems:
            return problems
        listed = self.zgrid("--map registry scan").split()
        return [name + " is not listed" for name in self.names if "workers/" + name not in listed]

    def expect_complete(self) -> None:
        """Waits until every worker is listed, reports no error, and has seen a new change."""
        self.generation += 1
        value = f"v{self.generation}"
        self.zgrid(f"--map registry put config/generation {value}")
        self.zgrid(f"--map work put leader '{self.generation} {value}'")
        try:
            wait("the registry is complete", lambda: not self._problems(value), 45)
        except Failed as failure:
            raise Failed("\n".join([f"{failure}, with {value}", *self._problems(value)])) from None

    def expect_down(self) -> None:
        wait("every entry is down", lambda: all(words[0] == "down" for words in self._states("entry").values()), 30)
