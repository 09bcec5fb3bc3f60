"""fake_queue: lists and the reliable queue for the fake server. A list is an entry whose value is a tuple.

SPDX-License-Identifier: MPL-2.0
"""
import re
import time

from fake_store import Refused
from zgp import MALFORMED, MISMATCH, NOTFOUND, OK, SIGNATURE, WRONGTYPE, pack

OPS = ("QUERY", "UPDATE", "TAKE", "ACK", "WAIT")
LEASE, WAIT_MAX = 30000, 2000


def now():
    return time.monotonic() * 1000


def lease_of(options, default):
    lease = options["ex"] * 1000 if "ex" in options else options.get("px", default)
    if lease == 0:
        raise Refused(MALFORMED, "a lease of 0")
    return lease


class Queues:
    def __init__(self, store):
        self.store, self.wrong = store, store.wrong
        self.leases, self.waiting = {}, []  # Leases are (end, element), by (map, key, receipt)
        self.receipts = 0

    def read(self, name, key):
        entry = self.store.find(name, key)
        if entry and not entry.is_list:
            raise Refused(WRONGTYPE, "not a list")
        return (entry.value, entry.version) if entry else ((), 0)

    def write(self, name, key, elements):
        version = self.store.put(name, key, elements, None).version
        if not elements:
            del self.store.maps[name][key]
        return version

    def execute(self, op, name, key, value, options, reply_to):
        """Returns the reply, or None if it is sent later."""
        self.turn()
        if op == "WAIT":
            wait = 0 if 95 in self.wrong else min(options.get("wait", WAIT_MAX), WAIT_MAX)
            self.waiting.append((reply_to, name, key, now() + wait))
            return None
        if op == "TAKE":
            return self.take(name, key, lease_of(options, LEASE))
        if op == "ACK":
            return self.ack(name, key, value, options)
        if not isinstance(value, list) or not value:
            raise Refused(MALFORMED, "no command")
        elements, version = self.read(name, key)
        if options.get("ifversion", version) != version:
            raise Refused(MISMATCH, None, None, version)
        if (op, value) == ("QUERY", [b"LLEN"]):
            return OK, len(elements), version, None
        if (op, value) == ("QUERY", [b"LRANGE", b"0", b"-1"]):
            return OK, list(elements), 0 if 91 in self.wrong else version, None
        if (op, value[0]) == ("UPDATE", b"RPUSH") and len(value) > 1:
            return OK, len(elements) + len(value) - 1, self.write(name, key, elements + tuple(value[1:])), None
        if (op, value[:2]) == ("UPDATE", [b"LSET", b"0"]):
            if not elements:
                raise Refused(MISMATCH, "ERR no such key")
            return OK, "OK", self.write(name, key, (value[2],) + elements[1:]), None
        raise Refused(MALFORMED, "ERR syntax error")

    def take(self, name, key, lease):
        elements, _ = self.read(name, key)
        if not elements:
            raise Refused(NOTFOUND)
        self.receipts += 1
        receipt = "%016x" % self.receipts
        self.leases[name, key, receipt.encode()] = (now() + lease, elements[0])
        return OK, [receipt, elements[0]], self.write(name, key, elements[1:]), {"ttl": lease}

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
            self.write(name, key, (element,) + self.read(name, key)[0])
        return OK, None, 0, {"ttl": lease} if lease else None

    def turn(self):
        """Ends the leases and the waits that are over."""
        for (name, key, receipt), (end, element) in list(self.leases.items()):
            if end <= now():
                del self.leases[name, key, receipt]
                elements = self.read(name, key)[0]
                self.write(name, key, elements + (element,) if 93 in self.wrong else (element,) + elements)
        for waiter in list(self.waiting):
            (number, (socket, route, envelope)), name, key, end = waiter
            found = self.store.find(name, key)
            if found or end <= now():
                self.waiting.remove(waiter)
                reply = [number, OK, len(found.value), found.version, None] if found else [number, NOTFOUND, None, 0, None]
                socket.send_multipart([route, *envelope, SIGNATURE + pack(reply)])
