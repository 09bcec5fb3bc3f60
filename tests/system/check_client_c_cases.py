#!/usr/bin/python3 -B
"""check_client_c_cases: the C client follows the scenarios of clients/cases.json.

case_player.c runs the client on a simulated clock, and this script plays the servers over Unix sockets. The scenarios spell
out how the other four clients, which share one design, find their servers. The C client does that in its own way, so when it
connects and when it sends HELLO and ROUTES is not compared. Everything that the program's requests cause is: the endpoint,
time, order, ID, session and ack of each record, the results, the connection state and the near cache.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import json
import os
import subprocess
import sys
import tempfile

from cluster import BUILD, SOURCE, Failed, check, zgp
from scripted_server import ScriptedServer

Request = collections.namedtuple("Request", "endpoint record session sent ack")

DISCOVERY = "HELLO", "ROUTES"
START_MS = 2**32 - 7  # Each scenario crosses the point at which a 32-bit clock would wrap.
LAG_MS = 1000         # How much longer the C client may take to open a connection, or to react when one has ended
WRITES = ("PUT", "DEL", "GETDEL", "GETPUT", "CAS", "INCR", "INCRBYFLOAT", "LOCK", "UNLOCK", "TAKE", "ACK", "UPDATE", "RENAME",
          "EXEC", "TRANSACT", "KEEP", "LEASE")
NO_CANCEL = "destroying a future in C does not withdraw its write"
NO_DISCOVERY = "it is only about finding a server"
SKIPPED = {
    "cancelling a parked write releases the requests behind it": NO_CANCEL,
    "what the program gives up before it is sent never is; a write in flight may have been executed": NO_CANCEL,
    "what was given up while it waited for the window is not sent when the connection ends": NO_CANCEL,
    "a TRANSACT that is cancelled while it is held is never sent, and the next one still waits for its turn": NO_CANCEL,
    "reads do not go back in time: one without `track` that finds a newer value, or no entry any more, ends the copy":
        "a C client with a near cache tracks every read",
    "a write that is given up may have happened, too": NO_CANCEL,
    "a distant server: connecting may take the whole timeout, and HELLO is sent once": NO_DISCOVERY,
    "a connection attempt ends with the timeout, and the next one begins": NO_DISCOVERY,
}
SILENT_SERVER = "a silent server counts as disconnected after one round of the search has found nobody"
RENAME = "DESTROY and RENAME change more than one key"
#  In these scenarios, the C client may send a request later or more often, but must still send it and get the same results.
RELAXED = {
    "a read parks with its own options, but not near its deadline": "it limits a server's pause to one second",
    "a write to a locked key is parked, later ones follow once it is answered, and other keys do not wait":
        "a write that has to wait holds up other keys for 5 ms",
    "a retry waits for the replies to the other writes to its key, which may be rejected too":
        "the option `after` lets it retry without waiting",
    "a LOCK that nobody waits for any more is still asked for, so the server must keep its result":
        "it doubles the time between two resends",
    "no request waits for an owner whose connection attempt still goes on": "it tries a silent owner again after 2 s",
    "a distant owner is used once its connection is open": "a new connection still delivers the read that was queued for it",
    SILENT_SERVER: "it resends its request to a silent server",
    RENAME: "RENAME waits for earlier reads of its keys",
}
#  The C client reports a silent server as disconnected when its next HELLO times out, which is this many milliseconds later.
STATE_LAG_MS = {SILENT_SERVER: 2500}
#  The C client does not cache the reads of these keys, because it discards its copies as soon as a RENAME is made.
UNCACHED = {RENAME: ["l"]}
#  The C client avoids a storage endpoint that has rejected its session, so it sends the retry to the router.
DETOURS = {"an expired session: nothing has happened, so the write is a new request under a new session": {"$a2": "tcp://a:3320"}}
#  The C client sends HELLO again after it has adopted a cluster or has had no reply, so the server repeats these replies.
REPEATED = {"the only server was restarted: what was in flight is in doubt, the rest is sent under the new session": "$s2",
            SILENT_SERVER: "$s3"}
REPETITIONS = 4
#  The C client also probes its router during a long poll. The servers answer this many probes that a scenario does not list.
PROBES = {"a waiting CHANGES is alone in its message, has no session, and does not hold back the ack": 4}


def plain(value):
    """Converts a value from the wire to its form in cases.json."""
    if isinstance(value, bytes):
        return {"bytes": len(value)} if len(value) > 1000 else value.decode()
    if isinstance(value, list):
        return [plain(one) for one in value]
    if isinstance(value, dict):
        return {plain(name): plain(one) for name, one in value.items()}
    return value


def normalize(record):
    """Leaves out trailing nulls, and the options that only the C client sends: a deadline that changes nothing, and the
    name of an earlier write to the same key."""
    number, op, name, key, value, options = record + [None] * (6 - len(record))
    ignored = ["after", "session", "ack"] + ["deadline"] * ("wait" in (options or {}) or (options or {}).get("deadline") == 5000)
    return [number, op, name or None, key, value, {key: one for key, one in (options or {}).items() if key not in ignored}]


def requests_in(messages):
    """Flattens messages, without the requests for discovery."""
    found = []
    for endpoint, *records in sorted(messages, key=lambda message: message[0]):
        guard = next((record[5] for record in records if record[1] == "WITH"), {})
        for record in records:
            if record[1] not in ("WITH", *DISCOVERY):
                own = guard if record[1] in WRITES else {}
                found.append(Request(endpoint, normalize(record), own.get("session"), own.get("sent"), own.get("ack")))
    return found


class Player:
    def __init__(self, stack, steps, name):
        self.folder, self.stack = stack.enter_context(tempfile.TemporaryDirectory()), stack
        self.servers, self.ids, self.sent, self.done, self.cancelled = {}, {}, [], [], set()
        self.discovery = {record[0]: record[1] for step in steps for message in step.get("expect", {}).get("send", ())
                          for record in message[1:] if record[1] in DISCOVERY}
        self.keys = {step["record"][2] for step in steps if step.get("record", [])[4:] == [{"track": True}]}
        self.due, self.state, self.has_cache = -1, None, False
        self.is_relaxed, self.is_lagging, self.probes = name in RELAXED, False, PROBES.get(name, 0)
        self.state_lag, self.uncached = STATE_LAG_MS.get(name, 0), UNCACHED.get(name, ())
        self.detours, self.repeated = DETOURS.get(name, {}), REPEATED.get(name)
        self.owed = []         # In a relaxed scenario: the expected requests that have not been sent yet
        self.settled = set()   # The IDs of answered requests and of long polls, which must not hold back the ack
        self.early_steps = []  # None once the client has connected
        seeds = ",".join(self.server(name).endpoint for name in steps[0].get("servers", ["tcp://a:3320"]))
        self.client = stack.enter_context(subprocess.Popen([os.path.join(BUILD, "tests", "system", "case_player"), seeds,
                                                            str(START_MS)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                           text=True))
        stack.callback(self.client.kill)

    def server(self, name):
        if name not in self.servers:
            path = os.path.join(self.folder, str(len(self.servers)))
            self.servers[name] = self.stack.enter_context(contextlib.closing(ScriptedServer(path)))
        return self.servers[name]

    def real(self, value):
        """Converts a value from cases.json to its form on the wire."""
        if isinstance(value, list):
            return [self.real(one) for one in value]
        if isinstance(value, dict) and isinstance(value.get("owners"), list):
            return b"".join(index.to_bytes(2, "big") for index in value["owners"])
        if isinstance(value, dict):
            return bytes(value["bytes"]) if "bytes" in value else {name: self.real(one) for name, one in value.items()}
        return self.server(value).endpoint if isinstance(value, str) and value.startswith("tcp://") else value

    def command(self, *words):
        """Returns the values that the command has printed, apart from results."""
        print(*words, file=self.client.stdin, flush=True)
        values = []
        while (line := self.client.stdout.readline().split())[:1] != ["idle"]:
            check(line, "case_player has ended")
            if line[0] == "done":
                self.done.append([line[1], int(line[2]), line[3]])
            else:
                values.append(line[1])
        self.due, self.state = int(line[1]), line[2]
        return values

    def pump(self):
        """Lets the client and the servers work until they would need time to pass."""
        for _ in range(1000):
            self.command("run")
            active = [server.serve() for server in self.servers.values()]
            for name, server in self.servers.items():
                self.sent += [[name, *plain(records)] for records in server.take_messages()]
            if self.due != 0 and not any(active):
                return
        raise Failed("the client is in a busy loop")

    def wait(self, left, until=lambda: False):
        self.pump()
        while left and not until():
            step = left if self.due < 0 else min(left, self.due)
            self.command("wait", step)
            left -= step
            self.pump()

    def ask(self, step):
        if self.early_steps is not None:  # A C program normally waits for its client to connect.
            self.early_steps.append(step)
            return
        if step["record"][4:] == [{"track": True}] and not self.has_cache:
            self.has_cache = True
            self.command("cache")
        self.command("ask", step["ask"], step.get("timeout", 0), zgp.pack([1, *self.real(step["record"])]).hex())

    def reply(self, step):
        server, records = self.server(self.detours.get(step["records"][0][0], step["reply"])), []
        self.await_owed({record[0] for record in step["records"]})
        for name, *rest in self.real(step["records"]):
            if name in self.discovery:
                for _ in range(REPETITIONS if name == self.repeated else 1):
                    server.answer_next(self.discovery[name], rest)
            else:
                records.append([self.ids.get(name, name), *rest])
        self.pump()
        if self.early_steps is not None and self.state == "connected":
            steps, self.early_steps = self.early_steps, None
            for early in steps:
                self.ask(early)
        if records:
            self.settled.update(record[0] for record in records)
            server.send(records, step.get("half", False))
            self.pump()

    def match(self, wanted, found):
        """Compares, and gives each variable its value when it is first seen."""
        if isinstance(wanted, str) and wanted.startswith("$"):
            if wanted not in self.ids and found not in self.ids.values():
                self.ids[wanted] = found
            return self.ids.get(wanted) == found
        if isinstance(wanted, list) and isinstance(found, list):
            return len(wanted) == len(found) and all(map(self.match, wanted, found))
        if isinstance(wanted, dict) and isinstance(found, dict):
            return wanted.keys() == found.keys() and all(self.match(wanted[name], found[name]) for name in wanted)
        return wanted == found

    def compare(self, what, wanted, found):
        check(self.match(wanted, found), "%s:\n    wanted %s\n    found  %s" % (what, wanted, found))

    def is_same(self, wanted, found):
        """The C client's ack may be lower, because it also waits for reads, and higher if the request is sent later."""
        known = dict(self.ids)
        if self.match(list(wanted[:4]), list(found[:4])):
            ack = self.ids.get(wanted.ack)
            if found.ack == ack or (found.ack < ack and found.ack not in self.settled):
                return True
            if self.is_relaxed and ack < found.ack <= found.record[0] and self.settled.issuperset(range(ack, found.ack)):
                return True
        self.ids = known
        return False

    def await_owed(self, names):
        def are_sent():
            sent = requests_in(self.sent)
            self.owed = [wanted for wanted in self.owed if not any(self.is_same(wanted, found) for found in sent)]
            return not any(request.record[0] in names for request in self.owed)
        self.wait(LAG_MS, are_sent)
        check(are_sent(), "the client does not send %s, but %s" % (self.owed, requests_in(self.sent)))

    def expect_requests(self, wanted):
        found = requests_in(self.sent)
        check(len(wanted) == len(found) and all(map(self.is_same, wanted, found)),
              "send:\n    wanted %s\n    found  %s\n    %s" % (wanted, found, self.ids))
        self.settled.update(request.record[0] for request in found if request.record[1] in ("CHANGES", "WAIT"))

    def expect(self, wanted):
        requests = [request._replace(endpoint=self.detours.get(request.record[0], request.endpoint))
                    for request in requests_in(wanted.get("send", []))]
        results = [[name, status, printed(value)] for name, status, value in wanted.get("done", []) if name not in self.cancelled]
        self.wait(LAG_MS * self.is_lagging, lambda: len(requests_in(self.sent)) >= len(requests)
                  and len(self.done) >= len(results) and wanted.get("state") in (None, self.state))
        self.is_lagging = self.is_lagging and not requests
        if self.is_relaxed:
            self.owed += requests
            self.await_owed(())
        elif wanted.get("sent") != "any":
            self.expect_requests(requests)
        self.compare("done", results, self.done)
        if "state" in wanted:
            self.wait(self.state_lag, lambda: self.state == wanted["state"])
            self.compare("state", wanted["state"], self.state)
        if "copies" in wanted:
            self.compare("copies", {key: [printed(value)] for key, value in wanted["copies"].items() if key not in self.uncached},
                         {key: found for key in self.keys if (found := self.command("copy", key))})
        self.sent, self.done = [], []

    def step(self, step):
        if "ask" in step:
            self.ask(step)
        elif "cancel" in step:
            self.cancelled.add(step["cancel"])
            self.command("cancel", step["cancel"])
        elif "open" in step:
            server = self.server(step["open"])
            server.open()
            self.wait(LAG_MS, lambda: server.links)
            check(server.links, "the client does not connect")
        elif "close" in step:
            self.server(step["close"]).close()
            self.is_lagging = True
            self.pump()
        elif "progress" in step:
            self.server(step["progress"]).report_progress(step.get("relaying"))
            self.pump()
        elif "reply" in step:
            self.reply(step)
        elif "wait" in step:
            if step["wait"]:  # A server that the scenario leaves silent from now on must not use an old answer.
                for server in self.servers.values():
                    server.reset_answers(self.probes)
            self.wait(step["wait"])
        elif "expect" in step:
            self.expect(step["expect"])


def printed(value):
    """Returns a result in the form that case_player prints."""
    if value is None or isinstance(value, int):
        return str(value or 0)
    return "x" + (value.encode() if isinstance(value, str) else zgp.pack(value)).hex()


def steps_of(scenario, scenarios):
    return (steps_of(scenarios[scenario["after"]], scenarios) if "after" in scenario else []) + scenario["steps"]


def play(steps, name):
    with contextlib.ExitStack() as stack:
        player = Player(stack, steps, name)
        for number, step in enumerate(steps):
            try:
                player.step(step)
            except Failed as failure:
                raise Failed("step %d of %d: %s" % (number + 1, len(steps), failure)) from None
        player.await_owed({request.record[0] for request in player.owed})


def main():
    with open(os.path.join(SOURCE, "clients", "cases.json"), encoding="utf-8") as file:
        cases = json.load(file)
    scenarios = {one["name"]: one for group in ("scenarios", "feature_scenarios", "queue_scenarios") for one in cases[group]}
    unknown = {*SKIPPED, *RELAXED, *PROBES, *DETOURS, *REPEATED} - scenarios.keys()
    check(not unknown, "these scenarios do not exist: %s" % unknown)
    failures = 0
    for name, scenario in scenarios.items():
        if name in SKIPPED:
            print("skipped: %s, because %s" % (name, SKIPPED[name]))
            continue
        try:
            play(steps_of(scenario, scenarios), name)
        except Failed as failure:
            print("FAILED: %s: %s" % (name, failure))
            failures += 1
    print("%d passed, %d failed" % (len(scenarios) - len(SKIPPED) - failures, failures))
    return 1 if failures else 0


sys.exit(main())
