"""guides: finds the examples in README.md and in the guides, and runs them as they are written.

The language of a fenced block decides what happens to it:

    sh          is run, and every command must succeed
    console     the same for the lines that start with "$ "; the other lines are the expected standard output
    c, python   is run as a program; the `output` block that follows has its expected standard output
    text        is not an example: a diagram or a formula

All blocks of a page run in one shell, in order. In expected output, "..." stands for any text, and the width of spaces
is ignored. Standard error is never compared, so the wording of error messages can change. A comment on the line before
a block changes how it is run:

    <!-- file: PATH -->       saves the block as a file instead of running it
    <!-- output varies -->    ignores numbers, IDs and the order of lines in the output
    <!-- on: MACHINE -->      runs it on that machine of a cluster instead of the first one; check_guides.py skips it
    <!-- setup: COMMANDS -->  first runs commands that the text describes in words
    <!-- not run: REASON -->  skips it; the reason names the test that covers it instead

SPDX-License-Identifier: MPL-2.0
"""
import dataclasses
import os
import re
import select
import shlex
import signal
import subprocess
import tempfile

from cluster import PATIENCE, SOURCE, Failed, check, wait

#  check_guides.py runs these pages on one machine, and check_operations.py runs those on a cluster of machines.
LOCAL_PAGES = ("README.md", "doc/getting-started.md", "doc/install.md", "doc/concepts.md", "doc/comparison.md",
               "doc/reference/protocol-tutorial.md",
               "doc/c-api.md", "doc/czmq.md", "doc/embedding.md", "doc/recipes.md", "doc/queues.md",
               "doc/cache.md", "doc/migrating.md", "doc/sentinel.md", "doc/storage.md", "doc/discovery.md",
               "doc/supervising.md", "doc/owned-tables.md", "doc/integrations.md")
CLUSTER_PAGES = ("doc/deploying.md", "doc/security.md", "doc/reference/security.md", "doc/monitoring.md",
                 "doc/troubleshooting.md", "doc/operations.md", "doc/upgrading.md")
OBJECT_STORAGE_PAGE = "doc/object-storage.md"  # check_object_storage.py runs it
MARK = r"<!-- (file|output varies|on|setup|not run)(?:: (.*))? -->"
TIMEOUT = 90


@dataclasses.dataclass
class Block:
    place: str
    heading: str
    language: str
    text: str
    marks: dict
    output: str = ""


def read_blocks(page):
    """The examples of a page. Anything that looks like an example and could not be run is an error."""
    blocks, heading, marks = [], "", {}
    with open(os.path.join(SOURCE, page), encoding="utf-8") as file:
        lines = enumerate(file.read().splitlines(), 1)
    for number, line in lines:
        place = "%s:%d" % (page, number)
        if line.startswith("```"):
            text = "".join(one + "\n" for one in iter(lambda: next(lines)[1], "```"))
            if line == "```output":
                blocks[-1].output = text
            elif line != "```text":
                check(line[3:] in ("sh", "console", "c", "python") or "file" in marks, place + ": cannot run " + line)
                blocks.append(Block(place, heading, line[3:], text, marks))
            marks = {}
        elif line.startswith("<!--"):
            mark = re.fullmatch(MARK, line)
            check(mark, place + ": unknown mark")
            marks[mark[1]] = mark[2]
        else:
            check(not marks, place + ": a mark must be followed by its block")
            check(not re.match(r" {4}| +```", line), place + ": indented examples are not run; use a fenced block")
            if line.startswith("## "):
                heading = line[3:]
    return blocks


def matches(expected, actual, varies):
    def normalize(text):
        lines = [" ".join(line.split()) for line in text.strip().splitlines()]
        return "\n".join(sorted(re.sub(r"\b[0-9a-f]{16}\b|\d+", "0", line) for line in lines) if varies else lines)
    return re.fullmatch(".*".join(map(re.escape, normalize(expected).split("..."))), normalize(actual), re.S)


class Shell:
    """A bash process that keeps its variables, working directory and background jobs from one block to the next."""

    def __init__(self, prefix, environment, directory):
        self.scratch, self.count = tempfile.TemporaryDirectory(prefix="zgrid-shell-"), 0
        self.process = subprocess.Popen([*prefix, "bash", "-e", "-o", "pipefail"], stdin=subprocess.PIPE, text=True,
                                        stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=environment,
                                        start_new_session=True)
        self.run("cd " + shlex.quote(directory))

    def close(self):
        """Kills the shell and its background jobs, which share its process group."""
        os.killpg(self.process.pid, signal.SIGKILL)
        self.process.communicate()
        self.scratch.cleanup()

    def save(self, name, text):
        path = os.path.join(self.scratch.name, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return shlex.quote(path)

    def read(self, stream):
        """What the last command has written to "out" or "err" so far."""
        with open(os.path.join(self.scratch.name, "%d.%s" % (self.count, stream)), encoding="utf-8",
                  errors="replace") as file:
            return file.read()

    def run(self, commands):
        self.count += 1
        files = [self.save("%d.%s" % (self.count, name), text) for name, text in (("sh", commands), ("out", ""), ("err", ""))]
        self.process.stdin.write(". %s >> %s 2>> %s < /dev/null; echo done\n" % tuple(files))
        self.process.stdin.flush()
        ready = select.select([self.process.stdout], [], [], TIMEOUT * PATIENCE)[0]
        if not ready or os.read(self.process.stdout.fileno(), 64) != b"done\n":
            raise Failed("%s:\n%s\n%s%s" % ("failed" if ready else "timed out", commands, self.read("out")[-2000:],
                                            self.read("err")[-2000:]))
        return self.read("out")

    def expect(self, commands, expected, varies):
        self.run(commands)
        try:
            #  A background job prints its output some time after the command has returned.
            wait("output", lambda: matches(expected, self.read("out"), varies), 30 if "&\n" in commands else 0)
        except Failed:
            raise Failed("%s\nprinted:\n%s\ninstead of:\n%s\n%s"
                         % (commands, self.read("out"), expected, self.read("err")[-2000:])) from None

    def play(self, block):
        try:
            if "setup" in block.marks:
                self.run(block.marks["setup"])
            for commands, expected in self.steps(block):
                self.expect(commands, expected, "output varies" in block.marks)
        except Failed as failure:
            raise Failed("%s: %s" % (block.place, failure)) from None

    def steps(self, block):
        """The commands of a block, each with its expected output."""
        if "not run" in block.marks:
            tests = re.findall(r"[\w.]+/[\w./-]*\w", block.marks["not run"])
            check(tests and all(os.path.exists(os.path.join(SOURCE, test)) for test in tests), "no test covers this block")
            return []
        if "file" in block.marks:
            return [("cat %s > %s" % (self.save("file", block.text), block.marks["file"]), "")]
        if block.language == "python":
            return [("python3 " + self.save("example.py", block.text), block.output)]
        if block.language == "c":
            package = "zgrid" if "zgrid_node_" in block.text else "zgrid-client"
            return [("cc -I. %s $(pkg-config --cflags --libs %s) -o example\n./example"
                     % (self.save("example.c", block.text), package), block.output)]
        if block.language == "sh":
            return [(block.text, "...")]
        check(block.text.startswith("$ "), "a console block must start with a command")
        return [re.fullmatch(r"((?:[^\n]*\\\n)*[^\n]*\n)(.*)", step, re.S).groups()
                for step in re.split(r"^\$ ", block.text, flags=re.M)[1:]]
