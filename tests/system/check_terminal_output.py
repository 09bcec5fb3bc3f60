#!/usr/bin/python3 -B
"""check_terminal_output: stored data and names cannot control the terminal of whoever runs zgrid, or reorder the text on
it. Output to a pipe keeps its exact bytes.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import pty
import subprocess
import tempfile
import termios
import unicodedata

from cluster import BUILD, Cluster, check, main, wait, zgp

#  A window title, an 8-bit color sequence, a right-to-left override, an isolate, and a carriage return
DANGEROUS = ["\x1b]0;", "\x07", "\u009b", "\u202e", "\u2066", "\rX", "\x7f"]
TEXT = "marker é" + "".join(DANGEROUS) + " 日本"
NAME = "marker\u202e\u2066"  # Names cannot contain control characters


def command(node, *words):
    return [os.path.join(BUILD, "zgrid"), "-s", node.endpoint, "--timeout", "30s", *words]


def piped(node, *words):
    return subprocess.run(command(node, *words), stdout=subprocess.PIPE, timeout=60, check=True).stdout


def on_terminal(node, *words, meanwhile=None, columns=0):
    """Returns what the terminal receives on stdout and stderr."""
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (24, columns))
    shown = b""
    with subprocess.Popen(command(node, *words), stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        if meanwhile:
            wait("zgrid %s ends" % words[0], lambda: meanwhile() and process.poll() is not None, 30)
        with contextlib.suppress(OSError):  # A terminal without a writer reports an error instead of its end
            while more := os.read(ours, 65536):
                shown += more
    os.close(ours)
    return shown.decode()


def try_every_command(node, scratch):
    with open(scratch + "/bad.jsonl", "w", encoding="utf-8") as file:
        json.dump({"key": "k", "value": "v", TEXT: 1, "type": TEXT}, file)
    lines = [("get", TEXT), ("get", TEXT, "--raw"), ("get", TEXT, "--json"), ("scan", "--values"), ("scan", "--json"),
             ("dump",), ("dump", "--format", "csv"), ("watch", TEXT, "--count", "1"), ("big",), ("big", "--json"),
             ("watch", "--snapshot", "--values", "--count", "1"), ("watch", TEXT, "--count", "1", "--json"),
             ("--map", "jobs", "queue", "take", "q"), ("--map", "jobs", "queue", "take", "q", "--json"),
             ("--map", "locks", "elect", "e", "--identity", TEXT, "--", *command(node, "--map", "locks", "leader", "e")),
             ("members",), ("members", "--json"), ("partitions",), ("owner", "k"), ("status",), ("whoami",), ("upgrade",),
             ("storage",), ("top", "--once"), ("top", "--count", "1", "--interval", "100ms"), ("stats", "--all", "maps"),
             ("map", "list"), ("--map", NAME, "backup", scratch + "/saved", "--fast"), ("restore", scratch + "/saved"),
             ("restore", scratch + "/saved", "--json")]
    outputs = {words: on_terminal(node, *words) for words in lines}
    for words in ("subscribe", TEXT, "--count", "1"), ("subscribe", TEXT, "--count", "1", "--json"):
        outputs[words] = on_terminal(node, *words, meanwhile=lambda: piped(node, "publish", TEXT, TEXT))
    wrong = ["%r shows %r" % (words, shown[:300]) for words, shown in outputs.items()
             if "marker" not in shown or any(danger in shown for danger in DANGEROUS)]
    check(not wrong, "\n".join(wrong))
    for words in ("load", scratch + "/bad.jsonl"), ("complete", "zgrid -s %s --map " % node.endpoint):
        shown = on_terminal(node, *words)
        check(not any(danger in shown for danger in DANGEROUS), "%r shows %r" % (words, shown))


def try_exact_output(node):
    piped(node, "put", "lines", "é\ta\\b\n日本")
    check(on_terminal(node, "get", "lines") == "é\ta\\b\r\n日本\r\n", "harmless text is changed on a terminal")
    check(json.loads(on_terminal(node, "get", TEXT, "--json"))["value"] == TEXT, "JSON changes its meaning on a terminal")
    check(piped(node, "get", TEXT, "--raw") == TEXT.encode(), "get changes a value in a pipe")
    check(piped(node, "--map", "jobs", "queue", "take", "q", "--raw").endswith(TEXT.encode()), "a job is changed in a pipe")
    for words in ("scan",), ("dump",), ("dump", "--format", "csv"):
        check("\u202e\u2066".encode() in piped(node, *words), "%s escapes direction marks in a pipe" % words[0])


def width_of(line):
    return sum(0 if unicodedata.combining(one) else 2 if unicodedata.east_asian_width(one) == "W" else 1 for one in line)


def try_tables(node):
    key = "語e\u0301" * 15 + TEXT
    piped(node, "--map", "語" * 40, "queue", "push", key, "job")
    for columns in 40, 60, 80, 200:
        for line in ("members", "partitions", "status", "storage", "stats", "stats maps", "big", "latency", "clients",
                     "clients --all", "queues", "map list", "top --once --interval 10ms", "rebalance --help"):
            shown = on_terminal(node, *line.split(), columns=columns)
            check(max(map(width_of, shown.splitlines())) <= columns, "%s exceeds %d columns:\n%s" % (line, columns, shown))
            check(not any(danger in shown for danger in DANGEROUS), "%s shows %r" % (line, shown))
        check(on_terminal(node, "map", "list", columns=columns).count("語") == 40, "wrapping loses text")
    check(on_terminal(node, "--help", columns=80).splitlines() == piped(node, "--help").decode().splitlines(),
          "the short help wraps at 80 columns")
    check("ID" in on_terminal(node, "members", columns=60).partition("use a pipe")[2], "a column is hidden silently")
    check(len(set(map(width_of, on_terminal(node, "stats", "maps").splitlines()))) == 1, "columns are not aligned")


def scenario():
    with Cluster() as cluster, tempfile.TemporaryDirectory(prefix="zgrid-terminal-") as scratch:
        cluster.add("n1")
        node = cluster.nodes["n1"].start("--set", "node.peer=", "--set", "node.name=" + NAME)
        node.ready()
        with zgp.Peer(cluster.context, node.endpoint, 30) as peer:
            for name, text in ("default", TEXT), ("default", NAME), (NAME, TEXT):
                check(peer.ask("PUT", name, text.encode(), text.encode()).status == zgp.OK, "PUT")
        piped(node, "--map", "jobs", "queue", "push", "q", TEXT, TEXT, TEXT)
        try_every_command(node, scratch)
        try_exact_output(node)
        try_tables(node)


main("output on a terminal", scenario)
