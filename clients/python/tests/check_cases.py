"""check_cases: the state machine does what clients/cases.json says, without a server.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import random
import ssl
import sys
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, ".."))
import msgpack  # noqa: E402
import zgrid  # noqa: E402
from zgrid import _core, _near, _ordering, _plans, _queues, _runtime, _transactions, _url, _watches, _wire, codecs  # noqa: E402
from zgrid._identity import Identity  # noqa: E402
from zgrid._network import describe  # noqa: E402
from zgrid._safety import Safety  # noqa: E402
from zgrid._topics import Attempts, Topics  # noqa: E402

READY = (b"\xff" + bytes(7) + b"\x01\x7f\x03\x00NULL").ljust(64, b"\0") + b"\x04\x06\x05READY"
#  Each scenario also runs with a clock and request IDs that start just below 2^31 and 2^32.
STARTS = (0, 2**31 - 7, 2**32 - 7)
KINDS = {"LOCK": _core.WAITS, "CHANGES": _core.POLLS, "WAIT": _core.POLLS, "RENEW": _core.READ,
         "PUBLISH": _core.UNGUARDED, "DESTROY": _core.UNGUARDED}


def plain(value):
    """As JSON has it."""
    if isinstance(value, bytes):
        return {"bytes": len(value)} if len(value) > 1000 else value.decode()
    if isinstance(value, (list, tuple)):
        return [plain(one) for one in value]
    if isinstance(value, dict):
        return {plain(name): plain(one) for name, one in value.items()}
    return value


def real(value):
    """As a server or a program has it."""
    if isinstance(value, dict) and "owners" in value and isinstance(value["owners"], list):
        return b"".join(index.to_bytes(2, "big") for index in value["owners"])
    if isinstance(value, dict) and "bytes" in value:
        return bytes(value["bytes"])
    if isinstance(value, dict):
        return {name: real(one) for name, one in value.items()}
    return value.encode() if isinstance(value, str) and value.startswith("session-") else value


class Player:
    def __init__(self, start=0):
        self.start = start
        self.now, self.machine, self.names, self.ids, self.calls = start / 1000, None, {}, {}, {}
        self.pipelines, self.asked_for_progress = False, set()
        self.servers, self.near = ["tcp://a:3320"], _near.Near()
        self.near.use()
        self.connected = False
        self.begin_anew()

    def begin_anew(self):
        self.did = {"connect": [], "close": [], "send": [], "done": []}

    def pump(self):
        """What the client does without time passing."""
        machine = self.machine
        while machine:
            machine.flush(self.now)
            for link in machine.closes:
                self.did["close"].append(link.endpoint)
            for link in machine.connects:
                self.did["connect"].append(link.endpoint)
                assert link.out[0] == link.frames.begin()
                link.out = []
            for link in machine.sends:
                if link.out:
                    self.take(link.endpoint, b"".join(link.out))
                    link.out = []
            for call in machine.finished:
                name, request = self.calls[call]
                self.did["done"].append([name, request.status, plain(request.value)])
            if not (machine.closes or machine.connects or machine.sends or machine.finished):
                if machine.next_at() > self.now:
                    return
                machine.tick(self.now)
            machine.closes, machine.connects, machine.sends, machine.finished = [], [], [], []

    def take(self, endpoint, data):
        if b"\x04\x0f\x04PING\0\0progress" in data:
            self.asked_for_progress.add(endpoint)
        frames = _wire.Frames()
        frames.greeted = frames.open = True
        for parts in frames.feed(data):
            unpacker = msgpack.Unpacker(raw=False, max_buffer_size=2**31 - 1)
            assert parts[0][:3] == b"ZG\x01"
            unpacker.feed(parts[0][3:])
            self.did["send"].append([endpoint] + [plain(record) for record in unpacker])

    def match(self, wanted, found, where):
        """Binds variables."""
        if isinstance(wanted, str) and wanted.startswith("$"):
            assert isinstance(found, int), "%s: no id: %r" % (where, found)
            known = self.ids.setdefault(wanted, found)
            assert known == found, "%s: %s is %r, found %r" % (where, wanted, known, found)
        elif isinstance(wanted, list) and isinstance(found, list):
            assert len(wanted) == len(found), "%s:\n  wanted %r\n  found  %r" % (where, wanted, found)
            #  The ids of records first: an ack may name one that follows
            order = sorted(range(len(wanted)), key=lambda at: isinstance(wanted[at], list) and wanted[at][:1] == [1])
            for at in order:
                self.match(wanted[at], found[at], where)
        elif isinstance(wanted, dict) and isinstance(found, dict):
            assert sorted(wanted) == sorted(found), "%s:\n  wanted %r\n  found  %r" % (where, wanted, found)
            for name, value in wanted.items():
                self.match(value, found[name], where)
        else:
            assert wanted == found, "%s:\n  wanted %r\n  found  %r" % (where, wanted, found)

    def step(self, step, where):
        if "servers" in step:
            self.servers = step["servers"]
            return
        if self.machine is None:
            self.machine = _core.Machine(self.servers)
            self.machine.read_gate = _ordering.ReadGate()
            self.machine.runs = _ordering.Runs(self.machine.open) if self.pipelines else None
            self.machine.last_id += self.start
            self.near.watch(self.machine)
            self.machine.on_connected = lambda connected: setattr(self, "connected", connected)
        machine = self.machine
        if "ask" in step:
            record = tuple(real(one) for one in step["record"])
            slot = _core.POLL_SLOT if record[0] == "CHANGES" else -1
            if len(record) > 2 and record[2] is not None:
                record = record[:2] + (record[2].encode(),) + record[3:]
                if record[0] not in ("PUBLISH", "CHANGES"):
                    slot = _wire.slot_of(record[2])
            kind = KINDS.get(record[0], _core.READ if record[0] in _plans.READS else _core.WRITE)
            if record[0] == "TRANSACT" and all(one[1] == "GET" for one in record[3][1]):
                kind = _core.READ
            request = _core.Request(record, slot, kind)
            if "timeout" in step:
                request.set_timeout(step["timeout"] / 1000)
            if record[4:] == ({"track": True},):
                request.stamp = self.near.stamp(record[2])
            call = _core.Call([request])
            self.calls[call] = step["ask"], request
            machine.ask(call, self.now)
        elif "cancel" in step:
            machine.abandon(next(call for call, known in self.calls.items() if known[0] == step["cancel"]), self.now)
        elif "open" in step:
            machine.receive(machine.links[step["open"]], READY, self.now)
        elif "close" in step:
            machine.closed(machine.links[step["close"]], _wire.Cause("it has ended"), self.now)
        elif "progress" in step:
            assert step["progress"] in self.asked_for_progress, where
            context = b"relaying" if step.get("relaying") else b"progress"
            machine.receive(machine.links[step["progress"]], b"\x04\x0d\x04PONG" + context, self.now)
        elif "reply" in step:
            records = [[self.ids.get(record[0], record[0])] + [real(one) for one in record[1:]]
                       for record in step["records"]]
            body = _wire.SIGNATURE + b"".join(msgpack.packb(record, use_bin_type=True) for record in records)
            data = _wire.frame(body)
            machine.receive(machine.links[step["reply"]], data[:len(data) // 2] if step.get("half") else data, self.now)
        elif "wait" in step:
            end = self.now + step["wait"] / 1000
            self.pump()
            while machine.next_at() <= end + 1e-6:
                self.now = max(self.now, machine.next_at())
                machine.tick(self.now)
                self.pump()
            self.now = end
        else:
            self.pump()
            wanted = step["expect"]
            for what in ("connect", "close", "send", "done"):
                if what == "send" and wanted.get("sent") == "any":
                    continue
                hoped, found = wanted.get(what, []), self.did[what]
                if what != "done":  # By endpoint
                    hoped, found = [sorted(some, key=lambda one: one[0] if what == "send" else one)
                                    for some in (hoped, found)]
                self.match(hoped, found, "%s, %s" % (where, what))
            if "state" in wanted:
                self.match(wanted["state"], "connected" if self.connected else "disconnected", where)
            if "copies" in wanted:
                copies = {key: reply.value for (_, key), reply in self.near.copies.items()}
                self.match(wanted["copies"], plain(copies), where)
            self.begin_anew()


def play(scenario, scenarios, start, pipelines=False):
    player = Player(start)
    player.pipelines = pipelines
    steps = []
    if "after" in scenario:
        steps += next(one for one in scenarios if one["name"] == scenario["after"])["steps"]
    steps += scenario["steps"]
    for number, step in enumerate(steps):
        player.step(step, "step %d of %r: %s" % (number + 1, scenario["name"], json.dumps(step)))


def departed_members():
    machine, topics = _core.Machine(["tcp://a:3320"]), Topics(["news"])
    topics.connect(0, 1)
    topics.receive(READY, 0)
    for member in range(1500):
        machine.closed(machine.link("tcp://m%d:3320" % member), _wire.Cause("refused"), 0)
        machine.trim()
        topics.receive(b"\x01\x06cnews\0" + _wire.frame(_wire.SIGNATURE + msgpack.packb([member, b"news", 1, b""])), 0)
    assert not machine.links and not machine.search.causes
    assert (len(topics.messages), topics.lost) == (1500, 1) and len(topics.numbers) < 1024


def reused_storage_address(start):
    """A read goes to the router instead of a storage endpoint that another cluster has taken over."""
    player, storage = Player(), "tcp://a:4000"
    for step in start["steps"]:
        player.step(step, start["name"])
    player.machine.identity.name = "orders"
    hello = {"cluster": "c2", "cluster_name": "staging", "level": 7}
    with unittest.TestCase().assertLogs("zgrid"):
        for step in ({"close": storage}, {"ask": "a", "record": ["GET", "m", "k"]}, {"expect": {"connect": [storage]}},
                     {"open": storage}, {"expect": {"send": [[storage, ["$probe", "HELLO"]]]}},
                     {"reply": storage, "records": [["$probe", 0, hello, 0, None]]},
                     {"expect": {"close": [storage], "send": [["tcp://a:3320", ["$a", "GET", "m", "k"]]]}}):
            player.step(step, "a reused storage address")


def renamed_cluster():
    identity = Identity()
    for cluster, name in ("c1", "orders"), ("c1", "sales"), ("c2", "sales"):
        identity.verify({"level": 7, "cluster": cluster, "cluster_name": name})
        identity.learn({"cluster": cluster, "cluster_name": name})
    assert identity.name == "sales"


def error_command(text: str) -> bytes:
    return bytes((4, 7 + len(text))) + b"\x05ERROR" + bytes((len(text),)) + text.encode()


def peer_text_decides_nothing() -> None:
    """A server that ends an open connection can send any text, including the client's own messages."""
    for text in _wire.REFUSED, "wrong cluster", "the TLS handshake failed", "out of local resources":
        machine, request = _core.Machine(["tcp://a:3320"]), _core.Request(("PING",))
        request.background = True
        machine.receive(machine.link("tcp://a:3320"), READY + error_command(text), 0)
        meta = {"error": "cannot reach a zgrid server (tcp://a:3320: %s)" % text}
        assert not machine.search.denied() and machine.search.explain(request, False) == (zgrid.errors.UNAVAILABLE, meta), text


def refused_login() -> None:
    machine = _core.Machine(["tcp://a:3320"])
    link = machine.link("tcp://a:3320")
    link.frames = _wire.Frames(user=("app", "secret"))
    machine.receive(link, link.frames.begin()[:64] + error_command("400"), 0)
    assert machine.search.denied()


def subscriber_causes() -> None:
    for kind, wanted in (_wire.CauseKind.OTHER, zgrid.Unavailable), (_wire.CauseKind.WRONG_CLUSTER, zgrid.ClusterMismatch):
        attempts = Attempts(0, Safety(), [], Identity())
        attempts.failed("tcp://a:3320", _wire.Broken("handshake rejected: wrong cluster", kind))
        with unittest.TestCase().assertRaises(wanted) as raised:
            attempts.left()
        assert type(raised.exception) is wanted


def tls_causes() -> None:
    mismatch = ssl.SSLCertVerificationError(ssl.SSL_ERROR_SSL, "the certificate is not valid for 'GEOFF'")
    assert describe(mismatch).kind is _wire.CauseKind.HANDSHAKE_FAILED
    stopped = ssl.SSLError(ssl.SSL_ERROR_SSL, "any wording")
    stopped.reason = "UNEXPECTED_EOF_WHILE_READING"
    assert describe(stopped) == _wire.Cause("any wording")


def streams(case):
    frames, messages, out = _wire.Frames(user=tuple(case["user"]) if "user" in case else None), [], b""
    out = frames.begin() if "user" in case else b""
    try:
        for piece in case["in"]:
            messages += [[part.hex() for part in parts] for parts in frames.feed(bytes.fromhex(piece))]
            out, frames.answer = out + frames.answer, b""
    except _wire.Broken:
        messages = None
    assert messages == case["messages"], "%s: %r" % (case["name"], messages)
    assert out.hex() == case.get("out", ""), "%s: %r" % (case["name"], out.hex())


def urls(url, endpoints, options):
    try:
        assert _url.parse(url) == (endpoints, options), "%s: %r" % (url, _url.parse(url))
    except ValueError as fault:
        assert endpoints is None and "secret" not in str(fault), fault


def errors(op, status, name):
    request = _core.Request((op, "m"), -1, KINDS.get(op, _core.READ if op in _plans.READS else _core.WRITE))
    request.reply = (1, status, None, 0, None)
    fault = _plans.failure(request)
    if (op, status) == ("CHANGES", zgrid.errors.CLUSTER_MISMATCH):
        assert isinstance(fault, getattr(zgrid, name)) and isinstance(fault, zgrid.CursorExpired), repr(fault)
    else:
        assert type(fault).__name__ == name, "%s with status %d: %r" % (op, status, fault)


def cursors(case):
    watch = _watches.WatchState(None, "m", codecs.CODECS["text"], None, None, False, case["cursor"])
    watch.in_snapshot = case["in_snapshot"]
    cursor, changes, state = case["reply"]
    watch.receive([cursor, [[kind, key.encode(), value and value.encode(), *rest] for kind, key, value, *rest in changes], state])
    found = [[watch.cursor, watch.in_snapshot]]
    for kind, key, value, version, ttl, *_ in changes:
        assert watch.take() == (kind, key, value, version, None if ttl < 0 else ttl / 1000), case["name"]
        found.append([watch.cursor, watch.in_snapshot])
    assert found == case["after"], "%s: %r" % (case["name"], found)


class Script:
    """A runtime that expects the records of a case, and answers with its replies."""

    timeout, identity = 5.0, Identity()

    def __init__(self, case):
        self.name, self.exchanges = case["name"], list(case["exchanges"])

    async def run(self, plan):
        for request in plan[0]:
            assert self.exchanges, "%s: unexpected %r" % (self.name, request.record)
            record, (status, value, version) = self.exchanges.pop(0)
            assert plain(request.record) == record, "%s: sent %r" % (self.name, request.record)
            request.reply = msgpack.unpackb(msgpack.packb([2, status, value, version, None]), raw=True)
        return plan[1](plan[0])

    async def sleep(self, seconds):
        pass


def transactions(case):
    async def function(attempt):
        values = []
        for action, *arguments in case["function"]:
            if action == "throw":
                raise ZeroDivisionError
            plans = _plans.Plans(arguments[0], codecs.CODECS["text"], None, _near.Near())
            if action == "get":
                values.append(await attempt.get(plans, arguments[1], None))
            elif action == "set":
                attempt.set(plans, *arguments[1:], None, False)
            elif action == "push":
                attempt.push(plans, arguments[1], [arguments[2]], arguments[3] / 1000)
            elif action == "ack":
                queue = _queues.QueueState(None, None, plans, arguments[1], 30)
                attempt.ack(zgrid.Job(_queues.JobState(queue, 30, arguments[2], b"", 1)))
            else:
                attempt.delete(plans, arguments[1])
        return values
    script = Script(case)
    try:
        result = _runtime.complete(_transactions.transact(script, function, 30, case.get("fence")))
    except ZeroDivisionError:
        result = "thrown"
    except zgrid.LeaseLost:
        result = "lease lost"
    except zgrid.Fenced:
        result = "fenced"
    assert (result, script.exchanges) == (case["result"], []), "%s: %r" % (case["name"], (result, script.exchanges))


def near():
    """Copies have a limit of bytes, too."""
    copies = _near.Near()
    copies.use()
    for number in range(200):
        request = _core.Request(("GET", "m", b"%d" % number))
        request.stamp, request.sent_at, request.link = copies.stamp(b"%d" % number), 1.0, _core.Link("tcp://a:1")
        request.reply, request.link.tells = (2, 0, bytes(1 << 20), 1, None), True
        copies.done(request)
    assert len(copies.copies) == 64 and copies.find("m", b"199", 0) and not copies.find("m", b"100", 0)
    copies.forget("m", b"199")
    assert copies.bytes == 63 << 20


def random_rejections(start, seed):
    """Pipelined writes and transactions keep their order, although the server rejects some, and some are cancelled."""
    player, dice, executed, replies, asked = Player(), random.Random(seed), {"k": [], "l": []}, [], 0
    for step in start["steps"]:
        player.step(step, start["name"])
    machine = player.machine
    machine.runs, machine.timeout, machine.window = _ordering.Runs(machine.open), 600, dice.choice((5, 8192))
    done, cancelled = set(), set()
    machine.learn_soon = machine.search.refused = machine._look = lambda: setattr(machine, "look_at", _core.NEVER)
    while asked < 600 or not machine.is_idle():
        assert player.now < 60, "seed %d: requests are stuck" % seed
        for _ in range(dice.choice((0, 1, 3, 600 if seed % 5 == 0 else 8)) if asked < 600 else 0):
            asked += 1
            record = ["PUT", "m", dice.choice("kl"), asked]
            if seed % 2 and dice.random() < 0.1:
                record = ["TRANSACT", None, None, [[], [[1, *record]]]]
            player.step({"ask": asked, "record": record}, "")
        player.step({"wait": 2}, "")
        for endpoint, *records in player.did["send"]:
            for record in records[1:]:
                options = {**records[0][5], **(record[5] if len(record) > 5 else {})}  # The first record is WITH.
                follows = "after" not in options or options["after"] in done or options["after"] < options["ack"]
                accepted = follows and dice.random() < 0.95
                if record[1] == "PUT" and seed % 4 == 0 and dice.random() < 0.05:
                    cancelled.add(record[4])
                    machine.abandon(machine.open[record[0]].call, machine.now)
                if accepted:
                    done.add(record[0])
                    write = record[4][1][0] if record[1] == "TRANSACT" else record
                    executed[write[3]].append(write[4])
                replies.append({"reply": endpoint, "records": [[record[0], 0 if accepted else 12, None, 0, None]]})
        player.begin_anew()
        dice.shuffle(replies)
        for _ in range(dice.randint(0, len(replies))):
            player.step(replies.pop(), "")
    assert all(values == sorted(set(values)) for values in executed.values()), "seed %d: writes were reordered" % seed
    assert len(cancelled.union(*executed.values())) == asked and machine.gate is None


def main():
    with open(os.path.join(HERE, "..", "..", "cases.json"), encoding="utf-8") as file:
        cases = json.load(file)
    tests = [(lambda key=key, slot=slot: check_slot(key, slot)) for key, slot in cases["slots"]]
    tests += [(lambda case=case: urls(*case)) for case in cases["urls"]]
    tests += [(lambda case=case: errors(*case)) for case in cases["errors"] + cases["feature_errors"]]
    tests += [(lambda case=case: streams(case)) for case in cases["streams"]]
    tests += [(lambda case=case, start=start: play(case, cases["scenarios"], start)) for start in STARTS
              for case in cases["scenarios"] + cases["feature_scenarios"] + cases["queue_scenarios"]]
    tests += [(lambda case=case: play(case, cases["pipeline_scenarios"], 0, pipelines=True))
              for case in cases["pipeline_scenarios"]]
    tests += [(lambda case=case: cursors(case)) for case in cases["cursors"] + cases["collection_cursors"]]
    tests += [(lambda case=case: transactions(case)) for case in cases["transactions"] + cases["queue_transactions"]]
    tests += [near, departed_members] + [(lambda seed=seed: random_rejections(cases["scenarios"][0], seed)) for seed in range(30)]
    tests += [renamed_cluster, lambda: reused_storage_address(cases["scenarios"][0])]
    tests += [peer_text_decides_nothing, refused_login, subscriber_causes, tls_causes]
    failed = 0
    for test in tests:
        try:
            test()
        except AssertionError as fault:
            failed += 1
            print("FAILED: %s" % fault)
    print("cases: %d passed, %d failed" % (len(tests) - failed, failed))
    return 1 if failed else 0


def check_slot(key, slot):
    assert _wire.slot_of(bytes.fromhex(key)) == slot, "the slot of %s" % key


if __name__ == "__main__":
    sys.exit(main())
