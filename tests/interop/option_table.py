"""option_table: the options of each operation, read from the tables of doc/reference/protocol.md.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re

COMMON = {"session", "ack", "deadline", "sent", "attach", "must", "announce", "mirror"}
TTLS = {"ex", "px", "exat", "pxat"}
EXPIRY = TTLS | {"keepttl", "newttl"}
CRITICAL = EXPIRY | set("nx xx gt lt ifversion ifeq load fence match regex type prefix delay attempts offset into".split())
#  The critical options that cannot change the result of these writes
HARMLESS = {
    "DEL": EXPIRY | {"xx"},
    "GETDEL": EXPIRY | {"xx"},
    "PERSIST": {"xx"},
    "DESTROY": EXPIRY,
    "PUBLISH": EXPIRY,
    "LOCK": {"nx", "keepttl"},
    "TRYLOCK": {"nx", "keepttl"},
    "UNLOCK": EXPIRY | {"xx", "fence"},
    "LEASE": {"xx", "fence"},
    "TAKE": {"xx", "keepttl"},
    "ACK": {"keepttl"},
}


def section(table: str) -> str:
    path = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "doc", "reference", "protocol.md")
    with open(path, encoding="utf-8") as file:
        return file.read().split("<!-- table %s -->" % table)[1].split("<!--")[0]


def rows(table: str) -> dict[str, list[str]]:
    """The other cells of each row, by the name in its first cell."""
    return {name: rest.split(" | ") for name, rest in re.findall(r"^\| `(\w+)` \| (.*)", section(table), re.M)}


def listed(label: str) -> set[str]:
    """The operations in a list item below their table."""
    return set(re.findall(r"`(\w+)`", section("operations").split("* " + label)[1].splitlines()[0]))


#  These change nothing themselves, but serve writes, so they refuse options as a write does.
READS = listed("Never changes") - {"WITH", "HELD", "PREVIEW", "CLAIM", "RENEW"}
KEY_READS = READS - listed("Only a map") - listed("No map")
UNFENCED = READS - KEY_READS | set("DESTROY BYE WITH LOCK TRYLOCK UNLOCK LEASE PUBLISH HELD PREVIEW CLAIM".split())
UNFENCED |= {"KEEP", "RENEW", "UNKEEP", "OWN"}
TYPES = {name: cells[0] for name, cells in rows("options").items()}


def honored(op: str, effect: str, arguments: str) -> set[str]:
    parts = [part for part in arguments.split("; ") if not part.startswith(("key", "value"))]
    names = COMMON | {word for part in parts for word in part.split(":")[0].split()}
    if op not in UNFENCED:
        names.add("fence")
    if op in KEY_READS or op in ("SCAN", "SIZE"):
        names.add("read")
    if "keeps the TTL" in effect:
        names.add("keepttl")
    return names


HONORED = {op: honored(op, *cells[:2]) for op, cells in rows("operations").items()}


def is_refused(op: str, option: str) -> bool:
    return op not in READS and option in CRITICAL - HONORED[op] - HARMLESS.get(op, set())
