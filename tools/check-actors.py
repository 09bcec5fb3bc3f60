#!/usr/bin/python3 -B
"""check-actors: every command that an actor recognizes on its pipe is listed in its header.

The header of a node's actor lists them in the paragraph of its opening comment that mentions the pipe. For a public
actor, they are in the comment on its function in zgrid_czmq.h.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import sys
from pathlib import Path
from typing import Iterator

#  Files that handle commands for an actor whose header has another name
DELEGATES = {"storage_command.c": "storage/storage_actor.h", "gateway_host.c": "router/router_actor.h"}
#  The function in zgrid_czmq.h for each file whose name is not simply that function's ending
PUBLIC_NAMES = {"subscriber_actor": "topic_actor", "actor_request": "client_actor", "actor_rows": "client_actor",
                "actor_task": "client_actor", "tagged_tasks": "client_actor"}
PIPE_HANDLER = re.compile(r"^\w*command \([^)]*\)\n\{.*?^\}", re.M | re.S)
COMPARISON = re.compile(r'(?:strn?cmp|streq) \((?:[^,;]+), ("[^"]+"|[A-Z_]+\b)|\{ ("[A-Z]+"), zgrid_')


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8") if path.exists() else ""


def find_commands(code: str, definitions: str) -> set[str]:
    """Returns the upper-case words that the code compares with, whether as literals, macros or rows of a table."""
    macros = dict(re.findall(r'^#define (\w+) ("[^"]+")', definitions, re.M))
    operands = (compared or row for compared, row in COMPARISON.findall(code))
    words = (macros.get(operand, operand).strip('" ') for operand in operands)
    return {word for word in words if word.isupper()}


def pipe_paragraph(header: Path) -> str:
    paragraphs = read(header).partition("SPDX")[0].split("\n//\n")
    return "".join(paragraph for paragraph in paragraphs if "On its pipe" in paragraph)


def node_actors() -> Iterator[tuple[Path, set[str], Path, str]]:
    """Yields a source file, its commands, its header, and the text that must list them."""
    for source in sorted(Path("src/actors").rglob("*.c")):
        code, own_header = read(source), source.with_suffix(".h")
        commands = find_commands("".join(PIPE_HANDLER.findall(code)), code + read(own_header))
        if commands or re.search(r"^const actor_spec_t ", code, re.M):
            header = Path("src/actors", DELEGATES[source.name]) if source.name in DELEGATES else own_header
            yield source, commands, header, pipe_paragraph(header)


def public_actors() -> Iterator[tuple[Path, set[str], Path, str]]:
    """Does the same for the actors of zgrid_czmq.h, whose opening comment covers $TERM."""
    header = Path("include/zgrid_czmq.h")
    comments = {name: comment for comment, name
                in re.findall(r"((?:^//.*\n)+)ZGRID_EXPORT .*\nzgrid_(?:czmq_)?(\w+_actor) ", read(header), re.M)}
    for source in [Path("src/node/node_actor.c"), *sorted(Path("src/client/actors").glob("*.c"))]:
        commands = find_commands(read(source), read(source)) - {"$TERM"}
        if commands:
            yield source, commands, header, comments.get(PUBLIC_NAMES.get(source.stem, source.stem), "")


def main() -> int:
    os.chdir(os.environ.get("srcdir") or ".")
    problems, count = [], 0
    for source, commands, header, text in [*node_actors(), *public_actors()]:
        count += len(commands)
        if not text:
            problems.append(f"{header}: does not describe the pipe of {source}")
        for command in sorted(commands - set(re.findall(r"[$\w]+", text))):
            problems.append(f"{header}: does not list the command {command}, which {source} handles")
    if count < 40:
        problems.append(f"found only {count} commands; update the patterns in tools/check-actors.py")
    print("\n".join(problems) or f"{count} commands are listed")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
