"""fake_queue: lists and the reliable queue for the fake server. A list is an entry whose value is a tuple.

SPDX-License-Identifier: MPL-2.0
"""
import re
import time

from fake_store import Refused
from zgp import CURSOR_EXPIRED, MALFORMED, MISMATCH, NOTFOUND, OK, SIGNATURE, WRONGTYPE, pack

OPS = ("QUERY", "UPDATE", "TAKE", "ACK", "WAIT", "JOBS")
LEASE, WAIT_MAX = 30000, 2000


def now():
    return time.monotonic() * 1000


def lease_of(options, default):
    lease = options["ex"] * 1000 if "ex" in options else options.get("px", default)
    if lease == 0:
        raise Refused(MALFORMED, "a lease of 0")
    return lease


def dead_letters(key):
    if re.match(rb"[^{]*{[^}]+}", key):
        return key + b":dead"
    if not key or b"}" in key:
        raise Refused(MALFORMED, "the name cannot become a hash tag")
    return b"{%s}.dead" % key


class Job(bytes):
    """An element that has been taken."""

    attempts, limit = 0, None


class Queues:
    def __init__(self, store):
        self.store, self.wrong = store, store.wrong
        self.leases, self.waiting = {}, []  # Leases are (end, element), by (map, key, receipt)
        self.receipts = 0
        self.delayed = {}  # Lists of (due time, element), by (map, key)
        self.kept = {}  # Lists, by (map, key, version)

    def read(self, name, key):
        entry = self.store.find(name, key)
        if entry and not entry.is_list:
            raise Refused(WRONGTYPE, "not a list")
        return (entry.value, entry.version) if entry else ((), 0)

    def write(self, name, key, elements, end=None):
        version = self.store.put(name, key, elements, end).version
        if not elements:
            del self.store.maps[name][key]
        return version

    def execute(self, op, name, key, value, options, reply_to=None):
        """Returns the reply, or None if it is sent later."""
        self.turn()
        if op == "JOBS":
            return OK, self.count(name, key), 0, None
        if op == "WAIT":
            if self.ready(name, key):
                return OK, self.ready(name, key), 0, None
            wait = 0 if 95 in self.wrong else min(options.get("wait", WAIT_MAX), WAIT_MAX)
            self.waiting.append((reply_to, name, key, now() + wait))
            return None
        if op == "TAKE":
            return self.take(name, key, lease_of(options, LEASE), options.get("attempts"))
        if op == "ACK":
            return self.ack(name, key, value, options)
        if not isinstance(value, list) or not value:
            raise Refused(MALFORMED, "no command")
        elements, version = self.read(name, key)
        if options.get("asof") == 0 and 105 not in self.wrong:
            self.kept[name, key, version] = elements
        elif options.get("asof", version) not in (0, version):
            version = options["asof"]
            if (name, key, version) not in self.kept:
                raise Refused(CURSOR_EXPIRED, "that version is not kept")
            elements = self.kept[name, key, version]
        if options.get("ifversion", version) != version:
            raise Refused(MISMATCH, None, None, version)
        if (op, value) == ("QUERY", [b"LLEN"]):
            return OK, len(elements), version, None
        if (op, value) == ("QUERY", [b"LRANGE", b"0", b"-1"]):
            return OK, list(elements), 0 if 91 in self.wrong else version, None
        if (op, value[0]) == ("UPDATE", b"RPUSH") and len(value) > 1:
            if "delay" in options:
                if "queue" not in options or not dead_letters(key):
                    raise Refused(MALFORMED, "a delay needs a queue")
                return OK, self.delay(name, key, value[1:], options["delay"]), 0, None
            end = self.store.end_of_life(options, self.store.find(name, key), True)
            return OK, len(elements) + len(value) - 1, self.write(name, key, elements + tuple(value[1:]), end), None
        if (op, value[0], value[2:]) == ("UPDATE", b"LTRIM", [b"-1"]):
            return OK, "OK", self.write(name, key, elements[int(value[1]):]), None
        if (op, value[:2]) == ("UPDATE", [b"LSET", b"0"]):
            if not elements:
                raise Refused(MISMATCH, "ERR no such key")
            return OK, "OK", self.write(name, key, (value[2],) + elements[1:]), None
        raise Refused(MALFORMED, "ERR syntax error")

    def delay(self, name, key, elements, delay):
        waiting = self.delayed.setdefault((name, key), [])
        waiting += [(now() + (0 if 99 in self.wrong else delay), element) for element in elements]
        waiting.sort(key=lambda job: job[0])
        return len(waiting)

    def due(self, name, key):
        return tuple(element for when, element in self.delayed.get((name, key), ()) if when <= now())

    def ready(self, name, key):
        found = self.store.find(name, key)
        return len(found.value if found else ()) + len(self.due(name, key))

    def count(self, name, key):
        return {
            "ready": self.ready(name, key),
            "leased": sum(lease[:2] == (name, key) for lease in self.leases if 100 not in self.wrong),
            "delayed": len(self.delayed.get((name, key), ())) - len(self.due(name, key)),
            "dead": self.ready(name, dead_letters(key)),
        }

    def give_back(self, name, key, job, delay=0):
        if job.limit and job.attempts >= job.limit and 98 not in self.wrong:
            self.write(name, dead_letters(key), self.read(name, dead_letters(key))[0] + (bytes(job),))
        elif delay:
            self.delay(name, key, [job], delay)
        else:
            elements = self.read(name, key)[0]
            self.write(name, key, elements + (job,) if 93 in self.wrong else (job,) + elements)

    def destroy(self, name):
        self.leases = {place: lease for place, lease in self.leases.items() if place[0] != name}
        self.delayed = {place: jobs for place, jobs in self.delayed.items() if place[0] != name}

    def take(self, name, key, lease, limit):
        due = self.due(name, key)
        elements = self.read(name, key)[0] + due
        del self.delayed.get((name, key), [])[: len(due)]
        if not elements:
            raise Refused(NOTFOUND)
        self.receipts += 1
        receipt = "%016x" % self.receipts
        job = Job(elements[0])
        job.attempts, job.limit = getattr(elements[0], "attempts", 0) + 1, limit
        self.leases[name, key, receipt.encode()] = (now() + lease, job)
        meta = {"ttl": lease, "attempts": job.attempts} if job.attempts > 1 else {"ttl": lease}
        return OK, [receipt, elements[0]], self.write(name, key, elements[1:]), meta

    def ack(self, name, key, receipt, options):
        if not isinstance(receipt, bytes) or not re.fullmatch(rb"[0-9a-f]{16}", receipt):
            raise Refused(MALFORMED, "not a receipt")
        lease = lease_of(options, None)
        if (name, key, receipt) not in self.leases:
            raise Refused(NOTFOUND)
        _, element = self.leases.pop((name, key, receipt))
        if lease:
            self.leases[name, key, receipt] = (now() + lease, element)
        elif "release" in options and 94 not in self.wrong:
            element.attempts -= "unseen" in options
            self.give_back(name, key, element, options.get("delay"))
        return OK, None, 0, {"ttl": lease} if lease else None

    def turn(self):
        """Ends the leases and the waits that are over."""
        for (name, key, receipt), (end, element) in list(self.leases.items()):
            if end <= now():
                del self.leases[name, key, receipt]
                self.give_back(name, key, element)
        for waiter in list(self.waiting):
            (number, (socket, route, envelope)), name, key, end = waiter
            found = self.ready(name, key)
            if found or end <= now():
                self.waiting.remove(waiter)
                reply = [number, OK, found, 0, None] if found else [number, NOTFOUND, None, 0, None]
                socket.send_multipart([route, *envelope, SIGNATURE + pack(reply)])
