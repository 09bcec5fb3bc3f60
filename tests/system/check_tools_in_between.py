#!/usr/bin/python3 -B
"""check_tools_in_between: every zgrid command that contacts a server either gives a true answer or fails with a reason
when the member is starting, restarts right after the tool has connected, or is stopping.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile

from cluster import BUILD, PATIENCE, SOURCE, Cluster, check, main, say, wait, zgp
from switchboard import Switchboard

ENTRIES = 200
NEVER = "(?!)"
FOLLOWS = "(?#runs until it is stopped)"
TIMED_OUT = 124  # The exit status of timeout(1)

#  A command line, and what its output must match if it succeeds. {tmp} is a new directory for each round.
COMMANDS = {
    "get key0": "^x{1000}$", "put new 1": "", "del missing": "^0$", "incr counter": r"^[1-9]", "ttl key0": "^-1$",
    "expire missing 1s": NEVER, "transact put a 1 put b 2": "",
    "lock door -- echo inside": "^inside$", "trylock gate --lease 1ms": r"^[1-9]", "unlock nothing 1": NEVER,
    "keep present 1 -- echo running": "^running$",
    "locks": "USER|no locks", "kept": "USER|no kept", "lapses": "CAUSE|no lapses", "revoke nothing": NEVER,
    "lease nothing 1 1s": NEVER, "elect chair -- echo leading": "^leading$", "leader nobody": NEVER,
    "queue push jobs a": "", "queue take empty": NEVER, "queue length empty": "^0$", "requeue empty": "^0$",
    "--map data scan": r"\A(key\d+\n){%d}\Z" % ENTRIES, "--map data size": "^%d$" % ENTRIES,
    "--map data dump --json": r'\A(\{"key".*\n){%d}' % ENTRIES, "--map unused destroy --yes": "^0$",
    "--map loaded load --header no {tmp}/../rows.tsv": "1 entr", "--map copy import redis://{other} --replace": "copied 1 key",
    "mirror {other} data --replace": FOLLOWS,
    "--map data backup {tmp}/map --fast --verify": "%d entries" % ENTRIES,
    "backup {tmp}/all --fast --verify": r"\b2\d\d entries", "restore {tmp}/../saved": NEVER,
    "--map data restore {tmp}/../saved --merge": "%d keys already existed" % ENTRIES, "restore --abort": NEVER,
    "publish news hello": "^0$", "subscribe weather": FOLLOWS, "channels": "", "numsub news": "0", "numpat": "^0$",
    "ping": "answered", "stats": r"^entries +[1-9]", "stats --all": r"^entries +[1-9]", "stats process": "rss_bytes",
    "top --once": "^n1 ", "hot": "key", "big": "key", "slow": "TOOK|no command has taken", "latency": "GET|PUT",
    "clients": "[1-9]", "queues": "READY|no queues", "watchers": "LAG|no watchers", "promote unmirrored": NEVER,
    "storage": "^n1 ", "disconnect 999999": NEVER, "routes": r"^partitions +32$",
    "members": "^n1 ", "partitions": r"^ +31 ", "owner key0": r"^n\d: ", "status": r"^partitions +32:",
    "status --watch": FOLLOWS, "events": FOLLOWS, "watch key0 --count 1": "x{100}", "watch": FOLLOWS,
    "check": NEVER, "check --nagios": NEVER, "ready": NEVER, "safe": NEVER,
    "upgrade": "^format level [1-9]", "upgrade finish": "already uses", "set on_lost refuse": "",
    "map list": r" data$", "map show data": r"^min_sync +1\n(.*\n)*ttl +1h|^ttl +1h", "map set unused ttl 1h": "",
    "move 0 nobody nowhere": NEVER, "failover nobody": NEVER, "init": NEVER,
    "verify --wait 1s": "32 equal|only one replica: 32", "repair 0 n1 --accept-data-loss --wait 1s": "0 repaired",
    "drain nobody": NEVER, "rebalance --wait 1s": NEVER, "rebalance --dry-run": r"^\d+ moves$",
    "recover 0 --accept-data-loss": NEVER, "whoami": r"^anonymous on n\d", "reload": "",
}


def zgrid(server, *words, before=()):
    done = subprocess.run([*before, os.path.join(BUILD, "zgrid"), "-s", server, *words], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
    return done.returncode, done.stdout


def check_that_all_are_listed():
    needed = {name for path in pathlib.Path(SOURCE, "src", "cmd").rglob("*.c")
              for name, fields in re.findall(r"^COMMAND \((\w+),(.*?)^\{", path.read_text(encoding="utf-8"), re.M | re.S)
              if ".is_local" not in fields}
    listed = {re.sub(r"^--map \w+ ", "", line).split()[0] for line in COMMANDS}
    check(len(needed) > 40 and needed <= listed, "commands that this test does not run: %s" % (needed - listed))


def run_all(server, scratch, other, timeout):
    """Runs every command, checks that none gives a false answer, and returns (exit status, output) for each."""
    directory = tempfile.mkdtemp(dir=scratch)

    def run(line):
        words = line.format(tmp=directory, other=other.removeprefix("tcp://")).split()
        limit = ["timeout", "-k", "5", str(3 * PATIENCE)] if COMMANDS[line] == FOLLOWS else []
        return zgrid(server, "--timeout", str(timeout * PATIENCE), *words, before=limit)

    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        results = dict(zip(COMMANDS, pool.map(run, COMMANDS)))
    wrong = []
    for line, (status, output) in results.items():
        if status == 0:
            right = COMMANDS[line] != FOLLOWS and re.search(COMMANDS[line], output, re.M)
        elif COMMANDS[line] == FOLLOWS and status in (TIMED_OUT, -signal.SIGKILL):
            right = "balanced" not in output
        else:
            right = 1 <= status <= 6 and output.strip() and "invalid reply" not in output and "usage" not in output
        if not right:
            wrong.append("zgrid %s exits with %d: %r" % (line, status, output[:300]))
    check(not wrong, "false or unexplained answers:\n" + "\n".join(wrong))
    for name, line in ("all", "backup {tmp}/all --fast --verify"), ("map", "--map data backup {tmp}/map --fast --verify"):
        check(os.path.exists(os.path.join(directory, name, "manifest")) == (results[line][0] == 0), "a failed backup is left")
    return results


def succeeded(results):
    return {line for line, (status, _) in results.items() if status == 0}


def replace(value, endpoints, replacement):
    """Replaces these endpoints wherever they occur in a reply."""
    if isinstance(value, (dict, list)):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            value[key] = replace(item, endpoints, replacement)
    return replacement if value in endpoints else value


def restart_after(operation, before, after, members=()):
    """A relay that behaves like a member that restarts once it has answered this operation. It hides the endpoints in
    `members`, because the tool switches to another member after a second of refusals."""
    return Switchboard(lambda history: after if operation in history[:-1] else before,
                       lambda record: replace(record, members, after))


def try_starting(members, starting, scratch, other):
    results = run_all(starting, scratch, other, 300)
    #  `keep` starts its program during an outage, and registers it afterward.
    check(succeeded(results) <= {"keep present 1 -- echo running"}, "a starting member serves: %s" % succeeded(results))
    say("starting")
    with restart_after("ROUTES", members[0], starting, members) as relay:
        results = run_all(relay.endpoint, scratch, other, 1000)
    for line in "backup {tmp}/all --fast --verify", "members", "status", "map list", "upgrade", "stats --all":
        status, output = results[line]
        check(status == 3 and "waiting for a cluster" in output, "zgrid %s exits with %d: %s" % (line, status, output))
    check(" lost=U;" in results["check --nagios"][1], "unknown values: %s" % results["check --nagios"][1])
    say("restarted after the tool has connected")


def try_restart_during_backup(first, second, scratch):
    """The server loses its data after the tool has described the cluster."""
    with restart_after("CLUSTER", first, second) as relay:
        status, output = zgrid(relay.endpoint, "backup", scratch + "/torn", "--fast", "--timeout", str(2000 * PATIENCE))
    check(status and not os.path.exists(scratch + "/torn/manifest"), "a backup of two clusters: %s" % output)


def try_upgrade_after_restart(serving):
    """The member that answers knows nothing about n2 yet, and still has the report of n3's previous release. The
    coordinator refuses once for the same reason."""
    refusals = [[zgp.MISMATCH, None, 0, {"error": "no known support: n3"}]]

    def outdate(record):
        value = record[2] if len(record) > 2 else None
        if isinstance(value, dict) and "level" in value and "members" in value:
            value["level"] -= 1
            for member in value["members"]:
                member["level_known"] = {"n2": 0, "n3": value["level"]}.get(member["name"], member["level_known"])
        elif "already uses" in str(value) and refusals:
            record[1:] = refusals.pop()

    with Switchboard(lambda _: serving, outdate) as relay:
        check(json.loads(zgrid(relay.endpoint, "--timeout", "30s", "--json", "upgrade")[1])["can_finish"], "members seem old")
        status, output = zgrid(relay.endpoint, "--timeout", "30s", "upgrade", "finish")
    check(status == 0 and not refusals, "upgrade finish exits with %d: %s" % (status, output))


def try_upgrade_halfway(serving: str) -> None:
    """The member that answers knows no level above the cluster's, but other members do."""
    def outdate(record: list) -> None:
        value = record[2] if len(record) > 2 else None
        if isinstance(value, dict) and "level" in value and "members" in value:
            value["level"] = value["level_known"] = value["level"] - 1

    with Switchboard(lambda _: serving, outdate) as relay:
        status, output = zgrid(relay.endpoint, "--timeout", "30s", "upgrade")
    check(status == 0 and "upgrade the members" in output, "halfway through an upgrade: %s" % output)


def try_restart_during_drain(cluster, starting):
    """Migrations are slow, so the member still has its data when the tool loses sight of it."""
    with restart_after("ADMIN", cluster.nodes["n1"].endpoint, starting) as relay:
        status, output = zgrid(relay.endpoint, "--timeout", "%ds" % PATIENCE, "drain", "n3", "--wait", "1s")
    check(status == 3, "a drain seems to have finished: %s" % output)


def try_stopping(cluster, scratch, other):
    """A member without persistence stops only after its data has migrated, which the rate limit prevents."""
    node = cluster.nodes["n3"]
    node.send(signal.SIGTERM)
    wait("n3 is leaving", lambda: any(member["name"] == "n3" and member["status"] == "LEAVING"
                                      for member in node.state(10)["members"]), 20)
    results = run_all(node.endpoint, scratch, other, 10000)
    check(node.alive, "the member has stopped too early for this test")
    failed = {"get key0", "put new 1", "--map data size", "members", "backup {tmp}/all --fast --verify"} - succeeded(results)
    check(not failed, "a stopping member does not serve: %s" % {line: results[line] for line in failed})
    say("stopping")


def fill(cluster, scratch):
    server = cluster.nodes["n1"].endpoint
    with zgp.Peer(cluster.context, server, 30) as peer:
        replies = peer.batch([("PUT", "data", b"key%d" % number, b"x" * 1000) for number in range(ENTRIES)]
                             + [("PUT", "default", b"key0", b"x" * 1000)])
    check(all(reply.status == zgp.OK for reply in replies), "PUT")
    with open(scratch + "/rows.tsv", "w", encoding="ascii") as file:
        file.write("apple\t1\n")
    for words in ["map", "set", "data", "ttl", "1h"], ["backup", scratch + "/saved", "--fast"], \
            ["rebalance", "--rate", "1", "--no-wait"]:
        status, output = zgrid(server, "--timeout", "30s", *words)
        check(status == 0, output)
    check(json.loads(zgrid(server, "--json", "status")[1])["moves"]["rate"] == 1, "migrations are not limited")


def scenario():
    check_that_all_are_listed()
    with Cluster(profile="wan", sets={"limits.leave": 600000}) as cluster, Cluster() as others, \
            tempfile.TemporaryDirectory(prefix="zgrid-tools-") as scratch:
        others.add("waiting", "absent", "standalone")
        waiting = others.start("waiting", "--expect", "3", "--witness")  # A witness rejects `init`.
        starting = "tcp://%s:%d" % (waiting.host, waiting.client_port)
        standalone = others.nodes["standalone"].start("--set", "node.peer=")
        standalone.ready()
        check(zgrid(standalone.endpoint, "put", "only", "1")[0] == 0, "PUT")
        status, output = zgrid(standalone.endpoint, "--timeout", "30s", "check")
        check(status == 0 and "node has only one replica" in output, "the advice for a standalone node: %s" % output)
        cluster.up(3)
        fill(cluster, scratch)
        serving = cluster.nodes["n1"].endpoint
        try_starting([node.endpoint for node in cluster.nodes.values()], starting, scratch, standalone.endpoint)
        try_restart_during_backup(serving, standalone.endpoint, scratch)
        try_upgrade_after_restart(serving)
        try_upgrade_halfway(serving)
        try_restart_during_drain(cluster, starting)
        try_stopping(cluster, scratch, standalone.endpoint)


main("tools against members that start or stop", scenario)
