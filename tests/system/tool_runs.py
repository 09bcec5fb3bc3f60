"""tool_runs: runs `zgrid` against a node, and connects Redis clients to it.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import sys

from cluster import BUILD, PATIENCE, SOURCE, Node, check
from storage import Disk

sys.path.insert(0, os.path.join(os.path.abspath(SOURCE), "tests", "redis"))
from wire import Wire  # noqa: E402

ZGRID = os.path.join(BUILD, "zgrid")


def start(disk: Disk, *flags: str) -> Node:
    """Starts a standalone node, and returns it."""
    disk.begin(*flags)
    return disk.node


def command(node: Node, *words: str) -> list[str]:
    return [ZGRID, "--server", node.endpoint, "--timeout", "30s", *words]


def run(node: Node, *words: str, code: int = 0, text: str = "") -> subprocess.CompletedProcess[str]:
    """Checks the exit status. `text` is the standard input."""
    done = subprocess.run(command(node, *words), input=text, text=True, capture_output=True, check=False)
    check(done.returncode == code, "%r exits with %d: %s" % (words, done.returncode, done.stderr))
    return done


def refuses(node: Node, reason: str, *words: str, code: int) -> None:
    said = run(node, *words, code=code).stderr
    check(reason in said and "warning" not in said, "%r says: %s" % (words, said))


def fill(node: Node, name: str, count: int) -> None:
    run(node, "--map", name, "load", "-", "--header", "no",
        text="".join("key%d\t%s\n" % (number, "x" * 100) for number in range(count)))


def size(node: Node, name: str) -> int:
    return int(run(node, "--map", name, "size").stdout)


def redis(node: Node) -> Wire:
    return Wire((node.host, node.client_port), 20 * PATIENCE)


def redis_url(node: Node) -> str:
    return "redis://%s:%d/0" % (node.host, node.client_port)
