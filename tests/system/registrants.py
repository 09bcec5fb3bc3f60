"""registrants: drives one program for each client, which does background work on command.

A registrant takes a URL, creates one client without waiting for a server, and answers each command with one line. Statuses are
numbers, with 0 for none.

    open MAP KEY
        Closes the entry and table of the previous `open`, keeps the value "here" under the key with a TTL of 3 s, and follows
        up to 100 keys with the prefix "config/". The answer to this and to any unknown command is:
        up|down  STATUS_OF_ENTRY  synced|stale  STATUS_OF_TABLE  NUMBER_OF_CHANGES  KEY=VALUE...
    start KIND MAP KEY MILLISECONDS CALLBACKS
        Starts one kind of work, at most once, and answers with a status. `entry` keeps "here" with that TTL. `table` follows
        the key as a prefix. `observer` observes that election. `lock` and `job` take a lock, or a job from that queue, and
        renew that lease; only these two wait for the server. CALLBACKS is `none`; `print`, for an error callback that prints
        one line with the key and the reason on standard error; or `throw`, for callbacks that all throw. It is ignored where
        the client has no such callback.
    wait entry|owned|table MILLISECONDS
        Waits until it is up or synced, and answers with a status, which is TIMEOUT if the time ran out.
    show KIND
        Answers `up|down STATUS VALUE REASON...` without waiting. Up also means synced or held, and for an observer that it
        has a leader and no error. VALUE is the table's value of the key or the leader's identity, read after the state, and
        otherwise "-". REASON is the text of the present error, if any.
    upload MAP KEY COUNT BYTES
        Starts to write that many values of that size under KEY0, KEY1 and so on, with the same client and in one bulk call.
        Answers 0 without waiting, and ignores the result.

These commands use owned tables, rows and claims. Fields and values are text without spaces.

    own MAP KEY MILLISECONDS FREE
        Starts to own a table with that TTL, and answers 0. FREE is 1 for if_free, and otherwise 0. `wait owned` and `show owned`
        work as for an entry.
    update WORD...
        Makes one update, in which FIELD=VALUE sets a row and -FIELD removes one. A client that needs a call for each kind sets
        the rows first. Answers 0 if it was stored, TIMEOUT if it is pending, or the error's status.
    load COUNT BYTES
        Loads the rows row0, row1 and so on, with values of that many x. Answers like `update` when the call returns.
    disown
        Closes the owned table, and answers 0.
    follow MAP PREFIX
        Closes the table of an earlier `follow`, follows the prefix with rows, and answers 0. Each on_commit adds up the integer
        values of the table's keys that contain "account", if there are any, and remembers the total.
    sync MILLISECONDS
        Calls sync on that table, and answers with a status, which is TIMEOUT if the time ran out.
    value KEY
        Answers with that table's plain value, or "-".
    rows KEY
        Answers `COUNT LOADING`, where LOADING is 0 or 1, or "-" if the table has no such hash.
    row KEY FIELD
        Answers with the row's value, or "-".
    counts
        Answers `COMMITS CHANGES TOTAL...`: the calls of on_commit, the changes that they got, and the distinct totals. They may
        include those of earlier tables.
    claim MAP MILLISECONDS NAME...
        Closes an earlier claim, and claims the first free name with the value "here" and that TTL. Answers `0 NAME TOKEN`, or
        `STATUS - 0`.
    fenced MAP KEY VALUE
        Writes the value in a transaction whose fence is that claim, and answers with a status.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import importlib.util
import os
import signal
import subprocess
import sys

from client_builds import CLIENTS, build_go, build_java
from cluster import BUILD, Failed, check, say, stand_still, wait
from toolchains import NODE

Report = collections.namedtuple("Report", "is_up entry_status is_stale table_status changes table")


def commands(folder):
    """Yields the name and command of each installed client. CLIENTS selects some, as in CLIENTS="C Go"."""
    wanted = os.environ.get("CLIENTS", "C Python Node.js Go Java").split()
    if "C" in wanted:
        yield "C", [os.path.join(BUILD, "tests", "system", "registrant")]
    if "Python" in wanted and importlib.util.find_spec("msgpack"):
        yield "Python", [sys.executable, "-B", os.path.join(CLIENTS, "python", "tests", "registrant.py")]
    if "Node.js" in wanted and NODE.installed:
        yield "Node.js", ["node", os.path.join(CLIENTS, "node", "test", "registrant.js")]
    if "Go" in wanted and (go := build_go(folder)):
        yield "Go", ["env", "REGISTRANT=yes", *go, "-test.run=^TestRegistrant$"]
    if "Java" in wanted and (java := build_java()):
        yield "Java", [*java, "zgrid.Registrant"]


class Registrants:
    def __init__(self):
        self.programs, self.reports = {}, {}

    def start(self, stack, installed, url, logs=None):
        """With `logs`, each program's standard error goes to NAME.log in that directory."""
        for name, command in installed.items():
            log = logs and stack.enter_context(open(os.path.join(logs, name + ".log"), "ab"))
            self.programs[name] = stack.enter_context(
                subprocess.Popen([*command, url], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log))
            stack.callback(self.programs[name].kill)

    def send(self, line):
        for name, program in self.programs.items():
            print(line.replace("NAME", name), file=program.stdin, flush=True)

    def answers(self):
        return {name: program.stdout.readline().split() for name, program in self.programs.items()}

    def ask(self, line):
        self.send(line)
        for name, words in self.answers().items():
            check(len(words) >= 5 and words[0] in ("up", "down"), "the %s registrant prints %s" % (name, words))
            self.reports[name] = Report(words[0] == "up", int(words[1]), words[2] == "stale", int(words[3]), int(words[4]),
                                        dict(word.split("=") for word in words[5:]))

    def open(self, map_name):
        self.ask("open %s workers/NAME" % map_name)

    def others(self, **wanted):
        """Returns the reports that differ from these fields."""
        self.ask("report")
        return {name: report for name, report in self.reports.items() if report._replace(**wanted) != report}

    def expect(self, what, **wanted):
        try:
            wait(what, lambda: not self.others(**wanted), 30)
        except Failed as failure:
            raise Failed("%s; wanted %s, but %s" % (failure, wanted, self.others(**wanted))) from None
        say(what)

    @contextlib.contextmanager
    def frozen(self):
        for program in self.programs.values():
            stand_still(program.pid)
        yield
        for program in self.programs.values():
            program.send_signal(signal.SIGCONT)
