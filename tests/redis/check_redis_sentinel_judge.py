#!/usr/bin/python3 -B
"""check_redis_sentinel_judge: puts the same questions to Redis with Sentinel and to zgrid in sentinel mode, before, during
and after a failover. The answers and events must be equal, apart from the differences that are listed here.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import shutil
import subprocess
import tempfile
import time

import servers
from sentinel_mode import NAME, ModeSite, info_fields, pairs
from servers import check, say, wait
from wire import Closed, Error, Wire, plain

#  Each pattern matches the label of an answer or the text of an event, and must match at least once.
DIFFERENCES = {
    r"(replica|old master) SET$": "a replica forwards writes to the master, so a client with one address keeps working",
    r"(replica|old master) WAIT$": "since it accepts writes, it also answers WAIT",
    r"INFO slave_read_only$": "for the same reason, it does not claim to be read-only",
    r"Sentinel PUBLISH$": "members do not find each other through hello messages, so PUBLISH is unknown",
    r"^failed over .* old master (master-host|master-port|role-reported|runid)$":
        "Sentinel knows nothing yet about a replica that it has never reached in that role",
}
#  zgrid elects a master in one decision of its quorum, and never reconfigures a server.
STEPS_OF_SENTINEL = {"+new-epoch", "+try-failover", "+vote-for-leader", "+elected-leader", "+selected-slave", "-odown",
                     "+promoted-slave", "+failover-end", "+config-update-from", "+convert-to-slave", "+role-change",
                     "-role-change", "+fix-slave-config", "+reboot", "+monitor", "+tilt", "-tilt"}
STEP_PREFIXES = ("+failover-state-", "+slave-reconf-", "-failover-abort-", "+failover-end-")
#  Only the presence of these is compared.
VOLATILE = re.compile(r"link-.*|last-.*|.*-time|info-refresh|.*-epoch|voted-leader|.*offset|failover-timeout|parallel-syncs|"
                      r"master_repl.*|repl_backlog.*|master_last_io_seconds_ago|id|version|down-after-milliseconds")


class RealSite(contextlib.ExitStack):
    """Three servers, each with a Sentinel that fails together with it."""

    def __init__(self):
        super().__init__()
        self.program = shutil.which("redis-server") or shutil.which("redis-check-rdb") or servers.absent("redis-server")
        self.folder = self.enter_context(tempfile.TemporaryDirectory(prefix="zgrid-judge-"))
        ports = servers.cluster.free_ports("127.0.0.1", 6)
        self.names, self.processes = ["n1", "n2", "n3"], {}
        self.servers = {name: ("127.0.0.1", port) for name, port in zip(self.names, ports)}
        self.sentinels = {name: ("127.0.0.1", port) for name, port in zip(self.names, ports[3:])}

    def serve(self):
        first = "%s %d" % self.servers["n1"]
        for name in self.names:
            os.mkdir(os.path.join(self.folder, name))
            self.configure(name, "server", self.servers[name], "save ''", "repl-diskless-sync-delay 0",
                           "" if name == "n1" else "replicaof " + first)
            self.configure(name, "sentinel", self.sentinels[name], "sentinel monitor %s %s 2" % (NAME, first),
                           "sentinel down-after-milliseconds %s 2000" % NAME, "sentinel failover-timeout %s 5000" % NAME)
            self.begin(name)
            self.callback(self.end, name)
        for address in [*self.servers.values(), *self.sentinels.values()]:
            servers.answers(address)

    def configure(self, name, kind, address, *lines):
        with open(os.path.join(self.folder, name, kind + ".conf"), "w", encoding="ascii") as file:
            print("bind %s\nport %d" % address, *lines, sep="\n", file=file)

    def begin(self, name):
        self.processes[name] = [
            subprocess.Popen(["redis-server", *words], executable=self.program, cwd=os.path.join(self.folder, name),
                             stdout=subprocess.DEVNULL) for words in (["server.conf"], ["sentinel.conf", "--sentinel"])]

    def end(self, name):
        for process in self.processes[name]:
            process.kill()
            process.wait()

    @staticmethod
    def connect(address, admin=False):
        return Wire(address, 30)


def ask(site, address, *words):
    with site.connect(address, admin=True) as wire:
        return wire.value(*words)


def master_at(site, name):
    reply = ask(site, site.sentinels[name], "SENTINEL", "get-master-addr-by-name", NAME)
    return reply and next(other for other, (_, port) in site.servers.items() if port == int(reply[1]))


def is_quiet(site, alive):
    """True once every Sentinel and the master know what is running."""
    master, dead = master_at(site, alive[0]), 3 - len(alive)
    if master not in alive or ask(site, site.servers[master], "INFO", "replication").count(b"=online") != len(alive) - 1:
        return False
    for name in alive:
        lists = [ask(site, site.sentinels[name], "SENTINEL", kind, NAME) for kind in ("replicas", "sentinels")]
        if master_at(site, name) != master or any(isinstance(one, Error) or len(one) != 2 for one in lists):
            return False
        if not pairs(ask(site, site.sentinels[name], "SENTINEL", "MASTER", NAME))["runid"]:
            return False
        for entries in ([pairs(entry) for entry in one] for one in lists):
            working = [entry for entry in entries if "," not in entry["flags"]]
            if sum("s_down" in entry["flags"] for entry in entries) != dead or len(working) != 2 - dead:
                return False
            if any(entry.get("master-link-status", "ok") != "ok" or entry.get("role-reported") == "master"
                   or int(entry.get("master-port", site.servers[master][1])) != site.servers[master][1] for entry in working):
                return False
    return True


def wait_quiet(site, alive):
    def condition():
        with contextlib.suppress(OSError, Closed):
            return is_quiet(site, alive)
    wait("%s agree" % " ".join(alive), condition, 90)


class Labels:
    """Replaces what differs between any two deployments, such as ports and IDs, by the roles that it stands for."""

    def __init__(self, site, roles):
        self.site, self.roles = site, roles

    def text(self, value):
        value = value.decode() if isinstance(value, bytes) else str(value)
        for name, role in self.roles.items():
            value = re.sub(r"\b%d\b" % self.site.servers[name][1], role, value)
            value = re.sub(r"\b%d\b" % self.site.sentinels[name][1], role + "'s Sentinel", value)
        return re.sub(r"[0-9a-f]{40}", "ID", re.sub(r"127\.0\.\d+\.\d+", "HOST", re.sub(r"(offset|lag)=-?\d+", r"\1", value)))

    def value(self, reply):
        if isinstance(reply, Error):
            return "error: " + re.sub(r",? with args.*", "", reply)
        return [self.value(part) for part in reply] if isinstance(reply, list) else self.text(reply)

    def fields(self, label, fields):
        return {"%s %s" % (label, name): "present" if VOLATILE.fullmatch(name) else self.text(value)
                for name, value in fields.items()}


def hello_of(wire):
    reply = wire.value("HELLO", 2)
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}


def question_sentinel(wire, labels):
    answers = {}
    for question in ("ROLE", "PING", "GET key", "SELECT 1", "MULTI", "CLUSTER INFO", "CONFIG GET port", "PUBLISH a b"):
        answers[question.split()[0]] = labels.value(wire.value(*question.split()))
    for words in (["get-master-addr-by-name", NAME], ["CKQUORUM", NAME], ["MYID"],
                  *([one, "other"] for one in ("get-master-addr-by-name", "MASTER", "REPLICAS", "SENTINELS", "CKQUORUM",
                                               "FAILOVER"))):
        label = "SENTINEL " + " ".join(words[:1] if words[0] == "FAILOVER" else words)
        answers[label] = labels.value(wire.value("SENTINEL", *words))
    answers.update(labels.fields("HELLO", hello_of(wire)))
    master = pairs(wire.value("SENTINEL", "MASTER", NAME))
    answers.update(labels.fields("MASTER fields", master), **{"MASTER order": list(master)})
    answers["CLIENT TRACKING"] = [labels.value(wire.value("CLIENT", *words.split()))
                                  for words in ("TRACKING ON OPTIN", "CACHING YES", "TRACKING OFF")]
    answers["MASTERS"] = [labels.text(pairs(entry)["port"]) for entry in wire.value("SENTINEL", "MASTERS")]
    for kind in "REPLICAS", "SENTINELS":
        for entry in map(pairs, wire.value("SENTINEL", kind, NAME)):
            answers.update(labels.fields("%s %s" % (kind, labels.text(entry["port"])), entry))
            answers["%s %s order" % (kind, labels.text(entry["port"]))] = list(entry)
    info = wire.value("INFO")
    answers["INFO sections"] = sorted(re.findall(rb"# (\w+)", info))
    answers.update(labels.fields("INFO", {name: value for name, value in info_fields(info).items()
                                          if re.match("sentinel_|master0|redis_mode|tcp_port", name)}))
    return answers


def question_server(wire, labels, replicas):
    answers = {label: labels.value(wire.value(*words)) for label, words in (
        ("SET", ["SET", "key", "value"]), ("WAIT", ["WAIT", replicas, 20000]), ("GET", ["GET", "key"]),
        ("CLUSTER", ["CLUSTER", "INFO"]), ("ASKING", ["ASKING"]), ("READONLY", ["READONLY"]),
        ("SENTINEL", ["SENTINEL", "MASTERS"]))}
    role = wire.value("ROLE")
    answers["ROLE"] = labels.value(role[:4]) if role[0] == b"slave" else \
        ["master", *sorted(labels.value(replica[:2]) for replica in role[2])]
    answers.update(labels.fields("HELLO", hello_of(wire)))
    fields = info_fields(wire.value("INFO", "replication"))
    answers["INFO replicas"] = sorted(labels.text(fields.pop(name)) for name in list(fields) if re.match(r"slave\d", name))
    everything = info_fields(wire.value("INFO"))
    fields.update({name: everything[name] for name in ("redis_mode", "cluster_enabled", "tcp_port")})
    answers.update(labels.fields("INFO", fields))
    return answers, everything["run_id"]


def question_all(site, phase, roles, alive):
    wait_quiet(site, alive)
    answers, labels, master = {}, Labels(site, roles), master_at(site, alive[0])
    for name in sorted(alive, key=lambda name: name != master):
        with site.connect(site.servers[name], admin=True) as wire:
            of_server, run_id = question_server(wire, labels, len(alive) - 1)
        with site.connect(site.sentinels[name], admin=True) as wire:
            of_sentinel = question_sentinel(wire, labels)
            of_server["is the master by its run ID"] = pairs(wire.value("SENTINEL", "MASTER", NAME))["runid"] == run_id
        answers.update({"%s %s %s" % (phase, roles[name], label): value for label, value in of_server.items()})
        answers.update({"%s %s's Sentinel %s" % (phase, roles[name], label): value for label, value in of_sentinel.items()})
    return answers


def watch_failover(site, old, survivors):
    """Kills the master, and returns the flags with which Sentinels describe it from the first sign of trouble on."""
    seen = set()
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(site.connect(site.sentinels[name])) for name in survivors]
        site.end(old)

        def has_switched():
            replies = [wire.value("SENTINEL", "MASTER", NAME) for wire in wires]
            entries = [pairs(reply) for reply in replies if not isinstance(reply, Error)]
            stale = [entry["flags"] for entry in entries if int(entry["port"]) == site.servers[old][1]]
            seen.update(flags.replace(",failover_in_progress", "") for flags in stale)
            return len(entries) == 2 and not stale
        wait("the failover", has_switched, 90)
    return seen - {"master"}


def read_events(wire, labels):
    wire.send(b"PING\r\n")
    events = set()
    while (reply := plain(wire.reply()))[0] != b"pong":
        events.add(labels.text(b" ".join(reply[2:])))
    return events


def observe(site):
    """Returns the answers by their labels, the flags during the failover, and the events."""
    site.serve()
    wait_quiet(site, site.names)
    old = master_at(site, "n1")
    survivors = [name for name in site.names if name != old]
    answers = question_all(site, "healthy", {old: "master", **dict.fromkeys(survivors, "replica")}, site.names)
    with contextlib.ExitStack() as stack:
        listeners = [stack.enter_context(site.connect(site.sentinels[name])) for name in survivors]
        for listener in listeners:
            listener.value("PSUBSCRIBE", "*")
        began = time.monotonic()
        flags = watch_failover(site, old, survivors)
        say("failed over in %.1f s, with the flags %s" % (time.monotonic() - began, sorted(flags)))
        wait_quiet(site, survivors)
        roles = {old: "old master", **dict.fromkeys(survivors, "replica"), master_at(site, survivors[0]): "master"}
        answers.update(question_all(site, "failed over", roles, survivors))
        site.begin(old)
        answers.update(question_all(site, "returned", roles, site.names))
        return answers, flags, set().union(*(read_events(listener, Labels(site, roles)) for listener in listeners))


def compare_answers(ours, theirs):
    differing = sorted(label for label in {*ours, *theirs} if ours.get(label) != theirs.get(label))
    unexplained = [label for label in differing if not any(re.search(pattern, label) for pattern in DIFFERENCES)]
    check(not unexplained, "\n".join("%s: %r, but Redis says %r" % (label, ours.get(label), theirs.get(label))
                                     for label in unexplained))
    for pattern in DIFFERENCES:
        check(any(re.search(pattern, label) for label in differing), "this is no longer a difference: " + pattern)
    say("%d of %d answers are equal" % (len(theirs) - len(differing), len(theirs)))


def scenario():
    with RealSite() as real:
        their_answers, their_flags, their_events = observe(real)
    with ModeSite() as site:
        answers, flags, events = observe(site)
    compare_answers(answers, their_answers)
    #  Either kind may pass through a state too quickly for it to be seen.
    possible = {"master,disconnected", "s_down,master,disconnected", "s_down,o_down,master,disconnected"}
    #  A real Sentinel omits "disconnected" while it tries to reconnect.
    their_flags = {one.removesuffix(",disconnected") + ",disconnected" for one in their_flags}
    check(flags | their_flags <= possible, "the flags were %s, and with Redis %s" % (flags, their_flags))
    wanted = {event for event in their_events
              if event.split()[0] not in STEPS_OF_SENTINEL and not event.startswith(STEP_PREFIXES)}
    #  A Sentinel that notices the death of its neighbor late names the new master in that event.
    events, wanted = ({re.sub(r"(\+sdown sentinel .*) @ .*", r"\1", event) for event in one} for one in (events, wanted))
    check(events == wanted, "additional events: %s; missing ones: %s" % (events - wanted, wanted - events))


servers.cluster.main("sentinel mode against a real Sentinel", scenario, 400)
