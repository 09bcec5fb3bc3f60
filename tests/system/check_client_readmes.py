#!/usr/bin/python3 -B
"""check_client_readmes: the example programs in the READMEs of the Python, Node.js, Go and Java clients run as written
and print the output shown there. Only the server's port is changed. A language that is not installed is skipped.

tools/release.sh passes the directory where it has installed the clients' packages. The examples then use those instead of
the sources, and no language may be skipped.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import importlib.util
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from client_builds import QUICK_START, java_classes
from cluster import BUILD, PATIENCE, SANITIZED, SOURCE, check, main, say
from toolchains import GO, JAVA, NODE

CLIENTS = pathlib.Path(SOURCE).resolve() / "clients"
INSTALLED = pathlib.Path(sys.argv[1]).resolve() if len(sys.argv) > 1 else None
URL = "zgrid://127.0.0.1/"


def run(directory, *command, **variables):
    """Runs a command that must succeed, and returns its standard output."""
    done = subprocess.run(command, cwd=directory, env=dict(os.environ, **variables), stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=180 * PATIENCE, check=False)
    check(done.returncode == 0, "%s exited with %d:\n%s" % (command[0], done.returncode, done.stderr[-3000:]))
    return done.stdout


def run_python(directory, program):
    return run(directory, sys.executable, "-B", "-c", program, PYTHONPATH=str((INSTALLED or CLIENTS) / "python"))


def run_node(directory, program):
    (directory / "node_modules").mkdir()
    (directory / "node_modules" / "zgrid").symlink_to(INSTALLED / "node_modules" / "zgrid" if INSTALLED else CLIENTS / "node")
    (directory / "example.mjs").write_text(program)
    return run(directory, "node", "example.mjs", FORCE_COLOR="0")


def run_go(directory, program):
    (directory / "main.go").write_text(program)
    (directory / "go.mod").write_text(
        'module example\ngo 1.27\nrequire zgrid v0.0.0\nreplace zgrid => "%s"\n' % ((INSTALLED or CLIENTS) / "go"))
    cache = {} if "HOME" in os.environ else {"GOCACHE": os.path.join(os.path.abspath(BUILD), "go-cache")}
    return run(directory, "go", "run", ".", GOFLAGS="-mod=mod", GOPROXY="off", GOTOOLCHAIN="local", GO111MODULE="on",
               GOWORK="off", **cache)


def run_java(directory, program):
    (directory / "Example.java").write_text(program)
    library = str(INSTALLED / "zgrid-client.jar") if INSTALLED else java_classes()
    return run(directory, "java", *QUICK_START, "-cp", library, "Example.java")


#  The client's directory, the tag of its code blocks, whether its tools are installed, and how to run a program
LANGUAGES = (
    ("python", "python", lambda: importlib.util.find_spec("msgpack"), run_python),
    ("node", "js", lambda: NODE.installed, run_node),
    ("go", "go", lambda: GO.installed, run_go),
    ("java", "java", lambda: JAVA.installed, run_java),
)


def examples(client, tag):
    """Pairs of a program and its expected output."""
    text = (CLIENTS / client / "README.md").read_text(encoding="utf-8")
    programs, outputs = (re.findall(r"^```%s\n(.*?)^```" % kind, text, re.M | re.S) for kind in (tag, "text"))
    check(programs and len(programs) == len(outputs), "%s: every example needs a block with its output" % client)
    return zip(programs, outputs)


@contextlib.contextmanager
def empty_server():
    """Starts a standalone node and yields its URL."""
    server = subprocess.Popen([os.path.join(BUILD, "zgridd"), "--client", "tcp://127.0.0.1:*", "--set", "log.level=error"],
                              stdout=subprocess.PIPE, text=True)
    try:
        ready = re.search(r"client=tcp://(\S+)", server.stdout.readline())
        check(ready, "zgridd did not start")
        yield "zgrid://%s/" % ready[1]
    finally:
        server.kill()
        server.communicate()


def scenario():
    passed = []
    for client, tag, installed, run_program in LANGUAGES:
        if not installed():
            check(not INSTALLED, "cannot test the %s package: its tools are missing or too old" % client)
            say("skipping %s: its tools are not installed" % client)
            continue
        for program, expected in examples(client, tag):
            check(URL in program, "%s: the example does not connect to %s" % (client, URL))
            with empty_server() as url, tempfile.TemporaryDirectory() as directory:
                printed = run_program(pathlib.Path(directory), program.replace(URL, url))
            check(printed == expected, "%s: the README shows\n%sbut the example printed\n%s" % (client, expected, printed))
        passed.append(client)
    if not passed:
        sys.exit(77)
    return "ran the examples for " + ", ".join(passed)


if SANITIZED:
    print("this test runs only without sanitizers")
    sys.exit(77)
main("the client READMEs", scenario, 240)
