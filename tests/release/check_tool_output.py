#!/usr/bin/python3 -B
"""check_tool_output: scripts depend on what `zgrid` prints to a pipe, so every command must keep the text and the JSON that
tool-output.txt pins. Each of the two formats gets a new cluster. This test needs no git history.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import select
import signal
import subprocess

from deployment import Wire
from pinned_output import read_pins
from cluster import BUILD, PATIENCE, SOURCE, Cluster, check, main, wait
from secured import SecuredSite

PINS = os.path.join(SOURCE, "tests", "release", "tool-output.txt")
FUNCTIONS = """set -e
plain () { "$TOOL" --timeout 30s "$@"; }
zgrid () { plain $FORMAT "$@"; }
quiet () { plain "$@" > /dev/null; }
await () { pattern=$1; shift; until plain "$@" | grep -q "$pattern"; do sleep 0.1; done; }
use_other () { unset ZGRID_KEY; ZGRID_SERVER=tcp://$OTHER; }
"""


class Shell:
    def __init__(self, site, other, as_json):
        self.directory = site.path("scratch")
        os.mkdir(self.directory)
        self.environment = {**os.environ, "TOOL": os.path.abspath(os.path.join(BUILD, "zgrid")),
                            "FORMAT": "--json" if as_json else "", "ZGRID_SERVER": site.nodes["n1"].endpoint,
                            "ZGRID_KEY": site.admin_key, "OTHER": other.endpoints[len("tcp://"):]}

    @contextlib.contextmanager
    def running(self, command):
        with subprocess.Popen(["sh", "-c", FUNCTIONS + command], cwd=self.directory, env=self.environment,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True) as process:
            try:
                yield process
            finally:
                if process.poll() is None:
                    os.killpg(process.pid, signal.SIGKILL)

    def run(self, command, trigger=""):
        """Returns the exit status and the output. With a trigger, the output is only the first line."""
        with self.running(command) as process:
            if trigger:
                wait("`%s` prints a line" % command,
                     lambda: self.run(trigger) and select.select([process.stdout], [], [], 0.1)[0], 60)
                return 0, process.stdout.readline().decode()
            output = process.communicate(timeout=90 * PATIENCE)[0]
            return process.returncode, output.decode()


def add_redis_activity(site, wire):
    """Some tables omit their empty columns, so this provides a named client, a consumer group and each kind of collection."""
    with open(site.admin_key, encoding="ascii") as file:
        login = dict(line.split() for line in file)
    for command in ("AUTH %(user)s %(secret)s" % login, "CLIENT SETNAME shop", "HSET profile name ann", "SADD tags red",
                    "ZADD scores 1.5 ann", "XADD orders 1-1 item pen", "XGROUP CREATE orders billing 0", "SUBSCRIBE news"):
        check(wire.ask(*command.split())[0] != b"-", "%s has failed" % command.split()[0])


def run_commands(pins, as_json):
    """Yields each pin with the exit status and output of its command."""
    settings = {"cluster.partitions": 4, "stats.slow": 1, "stats.sampling": 1}
    with SecuredSite(sets=settings) as site, Cluster(copies=1, partitions=4) as other:
        site.serve()
        shell, node = Shell(site, other.up(1), as_json), site.nodes["n1"]
        with Wire((node.host, node.client_port), 30) as wire, shell.running("quiet --map watched watch --prefix eu:"):
            add_redis_activity(site, wire)
            for pin in pins:
                yield pin, *shell.run(pin.command, pin.trigger)


def commands_without_pin(pins):
    listing = subprocess.check_output([os.path.join(BUILD, "zgrid"), "complete", "zgrid "], text=True, timeout=60)
    commands = {line.split()[0] for line in listing.splitlines()}
    check(len(commands) > 50, "cannot read the list of commands")
    return sorted(commands - {name for pin in pins for name in re.findall(r"\bzgrid (?:--\w+ \S+ )*(\w+)", pin.command)})


def scenario():
    pins, changed = read_pins(PINS), 0
    for as_json in False, True:
        for pin, status, output in run_commands(pins, as_json):
            if status != pin.status or not pin.matches(output, as_json):
                changed += 1
                print("CHANGED: `%s`%s exited with %d and printed:" % (pin.command, " with --json" if as_json else "", status))
                print(output[:3000], *(pin.json_differences(output) if as_json and pin.example else ()), sep="\n", flush=True)
    check(not changed, "%d outputs differ from %s; keep the released output, and add new columns at the end" % (changed, PINS))
    missing = commands_without_pin(pins)
    check(not missing, "these commands have no pinned output: %s; add them to %s" % (", ".join(missing), PINS))
    return "%d command lines" % len(pins)


if __name__ == "__main__":
    main("the output of zgrid", scenario)
