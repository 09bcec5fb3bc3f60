#!/usr/bin/python3 -B
"""check_c_features: watches, transactions, elections, queues and get_or_load in the C library and the tool, on three
members with persistence and authentication, while candidates and members fail.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import signal
import subprocess
import sys
import threading
import time

from check_cluster_keys import tool
from cluster import BUILD, PATIENCE, SOURCE, check, main, say, stand_still, wait
from secured import HOSTS, SecuredSite

ZGRID = os.path.join(BUILD, "zgrid")
LEASE = 1.0 * PATIENCE
NO, USAGE, REFUSED = 1, 2, 5  # Exit codes of the tool


class Program:
    """A child process whose output is collected in `lines`. The site ends it."""

    def __init__(self, site, *words):
        self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.name, self.lines = os.path.basename(words[0]), []
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()
        site.loads.append(self)

    def _read(self):
        for line in self.process.stdout:
            self.lines.append(line.rstrip("\n"))

    def wait_lines(self, count):
        wait("%d lines from %s" % (count, self.name), lambda: len(self.lines) >= count, 60)
        return self.lines[:count]

    def finish(self, code=0):
        self.process.stdin.close()
        self.reader.join()
        check(self.process.wait() == code, "%s exits with %d: %s" % (self.name, self.process.returncode, self.lines))
        return self.lines

    def end(self):
        self.process.kill()
        self.process.wait()


def example(site, name, *words):
    return Program(site, os.path.join(BUILD, "examples", name), site.url(), *words)


def start_tool(site, *words):
    return Program(site, ZGRID, "--server", site.url(), *words)


def examples(site):
    site.tool("--map", "users", "transact", "put", "eu:ann", "1", "put", "us:bob", "2", "map", "accounts", "put", "ann", "4")
    first, cursor = example(site, "watch", "1").finish()
    check(first == "put eu:ann [1]", first)
    site.tool("--map", "users", "put", "eu:ann", "3")
    site.tool("--map", "users", "del", "us:bob", "eu:ann")
    resumed = example(site, "watch", "2", cursor).finish()
    check(resumed[:2] == ["put eu:ann [3]", "delete eu:ann []"], resumed)

    results = [program.finish() for program in [example(site, "transfer") for _ in range(2)]]
    check(sorted(results) == [["insufficient funds"], ["transferred"]], results)
    check([site.tool("--map", "accounts", "get", key) for key in ("ann", "bob")] == ["1\n", "3\n"], "the balances are wrong")

    for program in [example(site, "election") for _ in range(2)]:
        check(program.finish() == ["backup: OK", "report: OK", "cleanup: OK"], program.lines)
    site.tool("leader", "scheduler", code=NO)

    lines = sum((program.finish() for program in [example(site, "get_or_load") for _ in range(4)]), [])
    check(sorted(lines) == ["<h1>home</h1>"] * 4 + ["rendering"], lines)
    check(0 < int(site.tool("--map", "cache", "ttl", "home")) <= 60000, "the page has no TTL")
    return cursor


def commands(site, cursor):
    reader = site.path("reader.key")
    tool("keys", "user", "reader", "read:users", "--dir", site.keys, "--members", HOSTS, "--key", reader)
    site.tool("reload")
    lines = tool("--server", site.endpoints, "--key", reader, "--map", "users", "watch", "--cursor", cursor, "--count", "2")
    expected = [[kind, "map=users", "key=eu:ann"] for kind in ("put", "delete")]
    check([line.split()[2:5] for line in lines.splitlines()] == expected, lines)
    for encoding in "utf-8-sig", "utf-16":
        with open(site.path("edited.cursor"), "w", encoding=encoding) as file:
            file.write("\r\n %s \r\n" % cursor)
        lines = site.tool("--map", "users", "watch", "--cursor-file", site.path("edited.cursor"), "--count", "2")
        check([line.split()[2:5] for line in lines.splitlines()] == expected, lines)
    tool("--server", site.endpoints, "--key", reader, "--map", "jobs", "watch", code=REFUSED)
    check("cursor" in site.tool("--map", "users", "watch", "--cursor", "garbled", code=USAGE), "the cause is not named")
    site.tool("--map", "jobs", "watch", "--cursor", cursor, code=USAGE)

    site.tool("map", "create", "loose", "--mode", "ap")
    wait("the AP map", lambda: all(any(one["name"] == "loose" for one in site.state(node)["maps"]) for node in site.living), 30)
    site.tool("--map", "loose", "put", "k", "v")
    check("AP" in site.tool("--map", "loose", "watch", "--snapshot", code=REFUSED), "the cause is not named")
    check(site.tool("--map", "loose", "watch", "k", "--count", "1").endswith("  v\n"), "a key of an AP map is not polled")
    check("map set loose events all" in site.tool("--map", "loose", "watch", code=NO), "an AP map needs events")
    site.tool("transact", "put", "t", "1", "map", "loose", "put", "k", "w", code=REFUSED)
    site.tool("transact", "put", "t", "1", "put", "u", code=USAGE)
    site.tool("transact", "if", "t", "0", "put", "t", "2")
    site.tool("transact", "if", "t", "0", "put", "t", "3", code=NO)
    check(site.tool("get", "t") == "2\n", "a failed transaction has written")

    site.tool("incr", "hits", "--initial-ttl", "1h")
    site.tool("incr", "hits", "--initial-ttl", "9h")
    check(0 < int(site.tool("ttl", "hits")) <= 3600000, "the TTL of an existing counter has changed")

    observer = start_tool(site, "leader", "cron", "--watch", "--count", "3")
    check(observer.wait_lines(1) == ["(no leader)"], observer.lines)
    leader = start_tool(site, "elect", "cron", "--identity", "me", "--", "sh", "-c", "echo $ZGRID_TOKEN; cat; exit 7")
    token = leader.wait_lines(1)[0]
    check(json.loads(site.tool("--json", "leader", "cron")) == {"token": int(token), "identity": "me"}, "the wrong leader")
    site.tool("elect", "cron", "--wait", "20", "--", "true", code=NO)
    leader.finish(7)
    check(observer.finish() == ["(no leader)", token + " me", "(no leader)"], observer.lines)

    ignoring = "import os, signal as s, sys; s.signal(s.SIGCHLD, s.SIG_IGN); os.execv(sys.argv[1], sys.argv[1:])"
    program = os.path.join(BUILD, ".libs", "zgrid")  # The shell of libtool's wrapper would reset the signal
    libraries = "LD_LIBRARY_PATH=" + os.path.dirname(program)
    locker = Program(site, "env", libraries, sys.executable, "-c", ignoring, program if os.path.exists(program) else ZGRID,
                     "--server", site.url(), "lock", "unnoticed", "--", "sh", "-c", "exit 7")
    wait("zgrid lock to end with SIGCHLD ignored", lambda: locker.process.poll() is not None, 30)
    locker.finish(7)

    orphan = 'trap "echo ended; exit" TERM; echo running; while sleep 0.1; do :; done'
    killed = start_tool(site, "elect", "orphans", "--", "sh", "-c", orphan)
    killed.wait_lines(1)
    killed.process.kill()
    check(killed.wait_lines(2) == ["running", "ended"], "the program outlives zgrid elect")


class Candidate:
    """A candidate that reaches the cluster only through its own proxy, so that pausing the proxy cuts it off."""

    def __init__(self, site, number):
        node, front = site.nodes["n%d" % number], "127.0.4.%d" % number
        self.site, self.name, self.runs = site, "c%d" % number, []
        self.endpoint = "tcp://%s:%d" % (front, node.client_port)
        self.proxy = Program(site, sys.executable, "-B", os.path.join(SOURCE, "tests", "system", "proxy.py"))
        print("member", node.name, node.host, front, node.process.pid, file=self.proxy.process.stdin, flush=True)
        self.start()

    def start(self):
        self.runs.append(Program(self.site, os.path.join(BUILD, "tests", "system", "candidate"), self.endpoint,
                                 self.site.app_key, self.name, str(int(LEASE * 1000))))

    def events(self, *kinds):
        """Returns (token, began, ended, self) for each event of these kinds."""
        rows = [line.split() for run in self.runs for line in list(run.lines)]
        return [(int(token), float(began), float(ended), self) for kind, token, began, ended in rows if kind in kinds]


def elections(site):
    writes = start_tool(site, "--map", "jobs", "--json", "watch", "owner")
    writes.wait_lines(1)
    candidates = [Candidate(site, number) for number in (1, 2, 3)]

    def events(*kinds):
        return sorted((event for one in candidates for event in one.events(*kinds)), key=lambda event: event[:3])

    def reported(candidate, kind, token):
        return lambda: any(event[0] == token for event in candidate.events(kind))

    for fault in ("killed", "paused", "cut off"):
        for one in candidates:
            one.runs[-1].wait_lines(1)
        token, _, _, leader = wait("a leader writes", lambda: events("wrote"), 60)[-1]
        victim = (leader.proxy if fault == "cut off" else leader.runs[-1]).process
        began = time.monotonic()
        if fault == "killed":
            leader.runs[-1].end()
        else:
            stand_still(victim.pid)
        wait("a new leader writes", lambda: events("wrote")[-1][0] > token, 60)
        elected = next(event[2] for event in events("elected") if event[0] > token)
        say("leader %s: a new one after %.2f s, with a lease of %g s" % (fault, elected - began, LEASE))
        if fault == "killed":
            leader.start()
            continue
        if fault == "cut off":
            wait("the leader learns of its loss while it is cut off", reported(leader, "lost", token), 60)
        victim.send_signal(signal.SIGCONT)
        wait("the old leader learns of its loss", reported(leader, "lost", token), 60)
        wait("the old leader's write is refused", reported(leader, "fenced", token), 60)
    for one in candidates:
        one.runs[-1].end()
        one.proxy.end()

    accepted = events("read", "wrote")
    for token, began, _, _ in events("wrote"):
        check(not any(other > token and ended < began for other, _, ended, _ in accepted),
              "a write with token %d was accepted after a request with a larger one" % token)
    last = str(events("wrote")[-1][0])
    wait("the watch has the last leader's write", lambda: any(last in line for line in writes.lines), 60)
    tokens = [int(json.loads(line)["value"]) for line in writes.lines[1:]]
    check(tokens == sorted(tokens) and len(set(tokens)) >= 4, "the order of the committed writes: %s" % tokens)
    writes.end()


def failover(site):
    """The member that a watcher, a bank and a worker are connected to hangs and then dies. The watcher is also restarted."""
    queue = next(key for key in map(str, range(1000)) if site.tool("owner", key).startswith("n1:"))
    site.tool("queue", "push", queue, "before")
    receipt = site.tool("queue", "take", queue, "--lease", "1h").split()[0]
    worker = Program(site, ZGRID, "--server", site.url("n1"), "queue", "take", queue, "--wait", "1h")
    site.tool("--map", "accounts", "transact", *(word for number in range(10) for word in ("put", "a%d" % number, "100")))
    words = ("--map", "transfers", "--json", "watch", "--snapshot", "--values", "--cursor-file", site.path("cursor"))
    first = Program(site, ZGRID, "--server", site.url("n1"), *words)
    wait("the first cursor", lambda: os.path.exists(site.path("cursor")), 60)
    banks = [Program(site, os.path.join(BUILD, "tests", "system", "bank"), site.url("n1"), name) for name in "ab"]
    for bank in banks:
        bank.wait_lines(12)
    site.nodes["n1"].pause()
    seen = len(first.lines)
    site.nodes["n1"].kill()
    first.wait_lines(seen + 20)
    first.process.terminate()
    first.finish(-signal.SIGTERM)
    second = start_tool(site, *words)
    second.wait_lines(20)
    site.tool("--timeout", "1m", "queue", "release", queue, receipt)
    check(worker.wait_lines(2)[1] == "before", "the waiting worker got %s" % worker.lines)
    site.tool("queue", "ack", queue, worker.finish()[0])
    for name, bank in zip("ab", banks):
        lines = bank.finish()
        check({line for line in lines if line.startswith("total")} == {"total 1000"}, "a wrong total: %s" % lines)
        count = int(site.tool("--map", "transfers", "get", name))
        check(lines.count("ok") <= count <= lines.count("ok") + lines.count("maybe"), "%d transfers for %s" % (count, lines))

        def values(key=name):
            return [int(event["value"]) for event in map(json.loads, first.lines + second.lines) if event["key"] == key]
        wait("the watcher catches up", lambda: count in values(), 60)
        check(values() == list(range(1, count + 1)), "changes were missed or repeated: %s" % values())


def scenario():
    with SecuredSite(profile="lan") as site:
        site.serve()
        commands(site, examples(site))
        say("the examples and commands work")
        elections(site)
        failover(site)


if __name__ == "__main__":
    main("check_c_features", scenario)
