#!/usr/bin/python3 -B
#  SPDX-License-Identifier: MPL-2.0
"""Compares the tables of the Python, Go, Java and Node.js clients with op.def and zgrid_status.def.

It reads the sources as text, so it needs none of those languages' tools. A table that it cannot find is an error.
Operations have no numbers here, because the wire carries their names.
"""
import os
import re
import sys
from pathlib import Path
from typing import Callable, Dict, Iterator, List, NamedTuple, Set

SOURCE = Path(os.environ.get("srcdir") or Path(__file__).parent.parent)
JAVA = "java/src/main/java/zgrid/"


class Table(NamedTuple):
    """A list of names in a client's source."""
    file: str
    label: str
    pattern: str  # Its first group contains the names

    def text(self) -> str:
        found = re.search(self.pattern, (SOURCE / "clients" / self.file).read_text(encoding="utf-8"), re.DOTALL)
        if not found:
            sys.exit(f"{self}: not found; update its pattern in tools/check-client-tables.py")
        return found[1]

    def names(self) -> List[str]:
        return re.findall(r"\b[A-Z][A-Z_]+\b", self.text())

    def __str__(self) -> str:
        return f"clients/{self.file}: {self.label}"


class Operation(NamedTuple):
    routing: str
    writes: bool


def variable(file: str, name: str) -> Table:
    """Describes a variable whose value ends at the first closing bracket."""
    return Table(file, name, rf"\b{name} += (?:\[\]string)?([^)\]}}]*)")


#  In these, a name's position is its number.
STATUS_LISTS = [
    variable("python/zgrid/errors.py", "NAMES"),
    Table("python/zgrid/errors.py", "status constants", r"\n\(([^)]*)\) = range\(\d+\)"),
    variable("go/errors.go", "statusNames"),
    variable(JAVA + "Status.java", "NAMES"),
    variable("node/lib/errors.js", "NAMES"),
]
GO_CONSTANTS = Table("go/errors.go", "status constants", r"const \(\n\t(\w+ Status = iota\n[^)]*)\)")
JAVA_CONSTANTS = Table(JAVA + "Status.java", "status constants", r"final class Status \{(.*?)private ")

#  Each table comes with the operations that it could contain, but leaves out. A client sends an operation that is
#  missing from its reads like a write, which is always safe.
RARE_READS = {"WITH", "CHANGES", "POLL", "BACKUP", "BARRIER", "VERIFY", "CLAIM", "RENEW", "PROBE"}
READS = {
    variable("python/zgrid/_plans.py", "READS"): RARE_READS | {"WAIT", "HELD"},
    variable("go/grid.go", "readOps"): RARE_READS | {"HELD"},
    variable(JAVA + "Grid.java", "READS"): RARE_READS,
    variable("node/lib/grid.js", "READS"): RARE_READS | {"WAIT"},
}
RARE_KEYLESS = {"WITH", "CHANGES", "POLL", "BYE", "RELEASE"}
KEYLESS = {
    variable("python/zgrid/_plans.py", "WHOLE"): RARE_KEYLESS | {"TRANSACT"},
    variable("go/grid.go", "wholeOps"): RARE_KEYLESS,
    variable(JAVA + "Grid.java", "WHOLE"): RARE_KEYLESS,
    variable("node/lib/grid.js", "WHOLE"): RARE_KEYLESS | {"TRANSACT"},
}

#  These select a few operations for a purpose that op.def does not record.
SOME_READS = [variable(JAVA + "Step.java", "READS")]
SOME_WRITES = [
    variable("python/zgrid/_near.py", "MORE"),
    variable("go/near.go", "nearMore"),
    variable(JAVA + "Near.java", "MORE"),
    variable("node/lib/near.js", "MORE"),
    variable("node/lib/runs.js", "INDEPENDENT"),
]


def read_statuses() -> Dict[str, int]:
    text = (SOURCE / "include/zgrid_status.def").read_text(encoding="utf-8")
    return {name: int(number) for name, number in re.findall(r"^STATUS \((\w+), (\d+),", text, re.MULTILINE)}


def read_operations() -> Dict[str, Operation]:
    text = (SOURCE / "src/core/protocol/op.def").read_text(encoding="utf-8")
    rows = re.findall(r"^OP \((\w+), \d+, (\w+), ([01]),", text, re.MULTILINE)
    return {name: Operation(routing, writes == "1") for name, routing, writes in rows}


def compare_numbers(table: Table, found: Dict[str, int], statuses: Dict[str, int]) -> Iterator[str]:
    for name, number in found.items():
        if name not in statuses:
            yield f"{table}: {name} is not in zgrid_status.def"
        elif number != statuses[name]:
            yield f"{table}: {name} is {number}, but {statuses[name]} in zgrid_status.def"


def compare_list(table: Table, names: List[str], statuses: Dict[str, int]) -> Iterator[str]:
    yield from compare_numbers(table, {name: number for number, name in enumerate(names)}, statuses)
    yield from (f"{table}: {name} is missing" for name in statuses if name not in names)


def check_statuses(statuses: Dict[str, int]) -> Iterator[str]:
    for table in STATUS_LISTS:
        yield from compare_list(table, table.names(), statuses)

    #  Go spells NOT_IN_AP_MODE as StatusNotInAPMode.
    spellings = {"STATUS" + name.replace("_", ""): name for name in statuses}
    constants = re.findall(r"^\t?(\w+)", GO_CONSTANTS.text(), re.MULTILINE)
    yield from compare_list(GO_CONSTANTS, [spellings.get(name.upper(), name) for name in constants], statuses)

    #  Java declares only the constants that it uses. Negative ones are the client's own.
    declared = {name: int(number) for name, number in re.findall(r"int (\w+) = (\d+);", JAVA_CONSTANTS.text())}
    if not declared:
        yield f"{JAVA_CONSTANTS}: none found"
    yield from compare_numbers(JAVA_CONSTANTS, declared, statuses)


def check_operations(operations: Dict[str, Operation]) -> Iterator[str]:
    def check(table: Table, fits: Callable[[Operation], bool], objection: str) -> Iterator[str]:
        if not table.names():
            yield f"{table}: no names found"
        for name in table.names():
            if name not in operations:
                yield f"{table}: {name} is not in op.def"
            elif not fits(operations[name]):
                yield f"{table}: op.def says that {name} {objection}"

    def check_all(tables: Dict[Table, Set[str]], fits: Callable[[Operation], bool], objection: str) -> Iterator[str]:
        for table, omitted in tables.items():
            yield from check(table, fits, objection)
            missing = {name for name, operation in operations.items() if fits(operation)} - set(table.names())
            for name in sorted(missing - omitted):
                yield f"{table}: {name} is missing; add it, or list it as left out in tools/check-client-tables.py"
            for name in sorted(omitted - missing):
                yield f"{table}: {name} should no longer be listed as left out in tools/check-client-tables.py"

    yield from check_all(READS, lambda operation: not operation.writes, "writes")
    yield from check_all(KEYLESS, lambda operation: operation.routing != "KEY", "is routed by its key")
    for table in SOME_READS:
        yield from check(table, lambda operation: not operation.writes, "writes")
    for table in SOME_WRITES:
        yield from check(table, lambda operation: operation.writes, "does not write")


def main() -> int:
    errors = [*check_statuses(read_statuses()), *check_operations(read_operations())]
    for error in errors:
        print(error)
    return 1 if errors else 0


if __name__ == "__main__":
    sys.exit(main())
