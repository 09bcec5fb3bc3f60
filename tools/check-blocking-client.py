#!/usr/bin/python3 -B
#  SPDX-License-Identifier: MPL-2.0
"""Checks that the Python client's blocking API is up to date. With --fix, it generates that API again.

Each blocking module is made from an asyncio module and from a file of additions in clients/python/blocking:

1. A statement, method or class whose first line ends with `# asyncio only` is left out.
2. The comment `# blocking only: STATEMENT` becomes that statement.
3. `async` is removed. `await call()` becomes `call()` if it matches BLOCKING_CALLS, and otherwise `complete(call())`.
4. The names in CODE and the phrases in PROSE are replaced.
5. The additions supply the module's docstring. Their classes extend those of the same name, and the rest is appended.
6. The imports of both files are merged, and the unused ones are dropped.

The unasync package only renames tokens, so it could not do steps 1, 2, 3, 5 and 6.
"""
import ast
import difflib
import os
import re
import sys
import textwrap
from pathlib import Path
from typing import Dict, List, Set

CLIENT = Path(os.environ.get("srcdir") or Path(__file__).parent.parent) / "clients/python"
LINE_WIDTH = 130

MODULES = {
    "aio": "_grid",
    "_async": "_blocking",
    "_async_collections": "_blocking_collections",
    "_async_transactions": "_blocking_transactions",
}

#  These are plain functions in the blocking client. Every other awaited call goes to the logic that both clients share,
#  which consists of coroutines in both (see _runtime.py).
BLOCKING_CALLS = re.compile(r"""
    self\.(?!_wait$)\w+     # The class's own methods. Table inherits _wait from the shared logic.
    | self\._grid\.\w+
    | self\._streams\.run
    | self\._runtime\.shut_down
    | this_map\.\w+
    | asyncio\.sleep
""", re.VERBOSE)

#  Regular expressions and their replacements
CODE = {
    r"\basync (def|for|with)\b": r"\1",
    r"\b__a(enter|exit|iter|next)__\b": r"__\1__",
    r"\bAsync(Iterator|Run)\b": r"\1",
    r"\bStopAsyncIteration\b": "StopIteration",
    r"\bAwaitable\[(\w+)\]": r"\1",
    r"\basyncio\.Event\b": "threading.Event",
    r"\basyncio\.sleep\b": "time.sleep",
    r"\bTaskRuntime\b": "ThreadRuntime",
    r"\._tasks import\b": "._threads import",
    r"(\._?)streams\b": r"\1sockets",
    r" +return _Done\(\)\n": "",
    r"\b_Done\(\)|\bDone\b": "None",
    r"-> _Connecting\b": "-> Grid",
    r"\b_Connecting\(": "_connected(",
    r"<zgrid\.aio\.": "<zgrid.",
    r"(\._runtime, self\._run),": r"\1_async,",  # The shared logic awaits the function that it is given.
    r"for (\w+) in (.+):\n +yield \1\n": r"yield from \2\n",
    **{rf"from \.{source} import": f"from .{target} import" for source, target in MODULES.items()},
}

#  Phrases of docstrings. A space also matches a line break.
PROSE = {
    ": await ": ": ",
    "An asynchronous iterator": "An iterator",
    "for one task": "for one thread",
    "Another task may": "Another thread or a signal handler may",
    "Tasks may share": "Threads may share",
    "tasks may share": "threads may share",
    "Tasks of one event loop share it.": "Threads may share it; after a fork each process opens new connections.",
    "`for channel, message in ...`.": "Iterates over (channel, message).",
    "It may be async.": "It runs in its own thread.",
    ", and may be async": "",
    " It opens with `with` or `await`, or when it is first read.": "",
    " It subscribes with `with`, or when it is first read.": "",
    " Other tasks run while the rows are encoded, so do not modify them during the call.": "",
    "cannot wait, so their commit follows in the background, and `wait_up` waits for it.":
        "wait for their commit like `update`.",
}

REPLACEMENTS = {**CODE, **{r"\s+".join(map(re.escape, old.split(" "))): new for old, new in PROSE.items()}}


def span(node: ast.stmt) -> slice:
    """The lines of a statement, including its decorators."""
    return slice(min(one.lineno for one in [node, *getattr(node, "decorator_list", [])]) - 1, node.end_lineno)


def select_blocking_lines(text: str) -> str:
    lines = text.splitlines(keepends=True)
    dropped: Set[int] = set()
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.stmt) and lines[node.lineno - 1].endswith("# asyncio only\n"):
            start = span(node).start
            while not lines[start - 1].strip():
                start -= 1
            dropped.update(range(start, span(node).stop))
    kept = "".join(line for index, line in enumerate(lines) if index not in dropped)
    return kept.replace("# blocking only: ", "")


def remove_awaits(text: str) -> str:
    """Also realigns the continuation lines of signatures, which move left when `async` is removed."""
    lines = text.encode().splitlines(keepends=True)  # The columns of a syntax tree count bytes.
    edits = []  # Line, column, the number of bytes to remove, and their replacement
    for node in ast.walk(ast.parse(text)):
        if isinstance(node, ast.AsyncFunctionDef):
            start = f"async def {node.name}"
            shift = len(start) - len(replace_names(start, set()))
            edits += [(line, 0, shift, b"") for line in range(node.lineno + 1, (node.returns or node).lineno + 1)]
        elif isinstance(node, ast.Await):
            if isinstance(node.value, ast.Call) and BLOCKING_CALLS.fullmatch(ast.unparse(node.value.func)):
                edits.append((node.lineno, node.col_offset, len("await "), b""))
            else:
                assert node.end_lineno and node.end_col_offset
                edits.append((node.lineno, node.col_offset, len("await "), b"complete("))
                edits.append((node.end_lineno, node.end_col_offset, 0, b")"))
    for line, column, size, new in sorted(edits, reverse=True):
        lines[line - 1] = lines[line - 1][:column] + new + lines[line - 1][column + size:]
    return b"".join(lines).decode()


def replace_names(text: str, used: Set[str]) -> str:
    for pattern, new in REPLACEMENTS.items():
        text, count = re.subn(pattern, new, text)
        if count:
            used.add(pattern)
    return text


def split_imports(text: str, imports: List[ast.stmt]) -> str:
    """Moves a module's imports to the list, and returns the code that follows them."""
    found = [node for node in ast.parse(text).body if isinstance(node, (ast.Import, ast.ImportFrom))]
    imports += found
    return "".join(text.splitlines(keepends=True)[found[-1].end_lineno:])


def merge_additions(text: str, additions: str) -> str:
    lines, added = text.splitlines(keepends=True), additions.splitlines(keepends=True)
    extensions = {node.name: node for node in ast.parse(additions).body if isinstance(node, ast.ClassDef)}
    for node in ast.parse(text).body:
        if isinstance(node, ast.ClassDef) and (extension := extensions.get(node.name)):
            if extension.bases:
                lines[node.lineno - 1] = added[extension.lineno - 1]
            lines[span(node).stop - 1] += "\n" + "".join(added[extension.lineno:extension.end_lineno])
            additions = additions.replace("".join(added[span(extension)]), "")
    return re.sub(r"\n{4,}", "\n\n\n", "".join(lines) + "\n\n" + additions).rstrip() + "\n"


def format_imports(imports: List[ast.stmt], code: str) -> str:
    """The imports that the code uses, sorted, with the standard library first."""
    used = {node.id for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Name)}
    modules: Set[str] = set()
    members: Dict[str, Set[str]] = {}
    for node in imports:
        if isinstance(node, ast.Import):
            modules.update(alias.name for alias in node.names if alias.name in used)
        elif isinstance(node, ast.ImportFrom):
            for alias in node.names:
                if (alias.asname or alias.name) in used:
                    members.setdefault("." * node.level + (node.module or ""), set()).add(ast.unparse(alias))
    standard, local = [f"import {module}\n" for module in sorted(modules)], []
    for module, names in sorted(members.items()):
        start, listed = f"from {module} import ", ", ".join(sorted(names))
        line = start + listed
        if len(line) > LINE_WIDTH:
            line = textwrap.fill(f"{start}({listed})", LINE_WIDTH, subsequent_indent=" " * (len(start) + 1))
        if module.startswith("."):
            local.append(line + "\n")
        else:
            standard.append(line + "\n")
    return "".join([*standard, "\n", *local])


def generate(source: str, target: str, used: Set[str]) -> str:
    text = (CLIENT / f"zgrid/{source}.py").read_text(encoding="utf-8")
    additions = (CLIENT / f"blocking/{target}.py.in").read_text(encoding="utf-8")
    text = replace_names(remove_awaits(select_blocking_lines(text)), used)
    if stray := re.search(r".*#.*\b(asyncio|blocking) only\b.*", text):
        sys.exit(f"clients/python/zgrid/{source}.py: this marker is misplaced or misspelled: {stray[0].strip()}")
    imports: List[ast.stmt] = []
    code = merge_additions(split_imports(text, imports), split_imports(additions, imports))
    return (f"#  Do not edit. `tools/check-blocking-client.py --fix` generates this file from {source}.py\n"
            f"#  and ../blocking/{target}.py.in.\n"
            f'"""{ast.get_docstring(ast.parse(additions))}\n"""\n{format_imports(imports, code)}{code}')


def main() -> int:
    if sys.argv[1:] not in ([], ["--fix"]):
        sys.exit("usage: check-blocking-client.py [--fix]")
    used: Set[str] = set()
    generated = {CLIENT / f"zgrid/{target}.py": generate(source, target, used) for source, target in MODULES.items()}
    #  A phrase that was reworded in the source would otherwise reach the blocking client's docstrings unnoticed.
    problems = [f"nothing matches {pattern}; update it in tools/check-blocking-client.py"
                for pattern in REPLACEMENTS if pattern not in used]
    for path, new in generated.items():
        old = path.read_text(encoding="utf-8") if path.exists() else ""
        if old == new:
            continue
        if "--fix" in sys.argv:
            path.write_text(new, encoding="utf-8")
        else:
            sys.stdout.writelines(difflib.unified_diff(old.splitlines(True), new.splitlines(True), path.name, "generated"))
            problems.append(f"clients/python/zgrid/{path.name} is out of date or was edited; change the files that its "
                            "first lines name, and run tools/check-blocking-client.py --fix")
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
