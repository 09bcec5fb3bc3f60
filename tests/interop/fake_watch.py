"""fake_watch: CHANGES for the fake server. It finds changes by comparing each watched map with its earlier content.

SPDX-License-Identifier: MPL-2.0
"""
import re
import time
from functools import partial

from fake_store import Refused
from zgp import MALFORMED, OK, SIGNATURE, pack


def describe(before, elements):
    """The value of a change of kind "elements", or None unless the list has only been pushed to or only popped from."""
    old, previous, _ = before if before and isinstance(before[0], tuple) else ((), 0, None)
    if elements[:len(old)] == old:
        commands = [["RPUSH", *elements[len(old):]]] if elements != old else []
    elif elements == old[-len(elements):]:
        commands = [["LTRIM", str(len(old) - len(elements)), "-1"]]
    else:
        return None
    return {"type": "list", "previous": previous, "queue": True, "commands": commands}


class Watches:
    """A cursor is "WATCH-POSITION_", and a mark ".POSITION_". Positions count the watch's snapshot, then its changes."""

    def __init__(self, store, queues, owners):
        self.store, self.queues, self.owners, self.wrong = store, queues, owners, store.wrong
        self.commit_ends = {}  # By map: the length of its history after each request
        self.known, self.history, self.leases = {}, {}, {}  # By map
        self.notes = {}  # By map, key and version
        self.watches, self.waiting = [], []

    def record(self):
        """Call it after each request."""
        for name, known in self.known.items():
            present = {key: (entry.value, entry.version, entry.end) for key, entry in self.store.maps.get(name, {}).items()}
            for key in sorted(known.keys() - present.keys()):
                end = known[key][2]
                expired = end is not None and end <= time.time() * 1000 and 87 not in self.wrong
                self.history[name].append(("expire" if expired else "delete", key, None, self.store.clock, None))
            self.history[name] += [("put", key, *entry) for key, entry in present.items() if known.get(key) != entry]
            for key, (value, version, _) in present.items():
                if isinstance(value, tuple) and known.get(key) != present[key]:
                    self.notes[name, key, version] = describe(known.get(key), value)
            self.known[name] = present
            self.record_leases(name)
            self.commit_ends.setdefault(name, set()).add(len(self.history[name]))

    def record_leases(self, name):
        known = self.leases.get(name, {})
        present = {place[1:]: bytes(job) for place, (_, job) in self.queues.leases.items() if place[0] == name}
        self.history[name] += [self.lease(place, present.get(place)) for place in sorted(known.keys() ^ present.keys())]
        self.leases[name] = present

    def lease(self, place, job):
        state = {"ended": True} if job is None else {"command": "LPOP", "queue": True, "jobs": [job]}
        return "lease", place[0], {"receipt": place[1].decode(), **state}, self.store.clock, None

    def execute(self, number, name, key, cursor, options, arrival):
        """The answer, or None if it comes later."""
        if options.get("wait", 0) > 60000:
            raise Refused(MALFORMED, "wait")
        scope = (key or b"", key is None or "prefix" in options)
        wants_commits = "commits" in options or "rows" in options
        if cursor is None:
            self.known.setdefault(name, {})
            self.history.setdefault(name, [])
            self.record()
            existing = [("put", key, *entry) for key, entry in self.known[name].items()] if "snapshot" in options else []
            existing += [self.lease(*item) for item in self.leases[name].items() if "snapshot" in options]
            self.watches.append((name, scope, existing, len(self.history[name])))
            state = {"snapshot": "snapshot" in options, "more": False, **({"ends": []} if wants_commits else {})}
            return OK, ["%d-0_" % (len(self.watches) - 1), [], state], 0, None
        match = re.fullmatch(rb"(\d+)-(?:\d+_\.)*(\d+)_", cursor)
        watch = self.watches[int(match[1])] if match else None
        if not watch or watch[0] != name or (key is not None and scope != watch[1]):
            raise Refused(MALFORMED, "the cursor")
        if "release" in options:
            return OK, [], 0, None
        wait = 0 if 90 in self.wrong else options.get("wait", 0)
        checkpoints = "checkpoints" in options and 103 not in self.wrong
        request = (int(match[1]), int(match[2]), options.get("count", 4096), time.monotonic() + wait / 1000, checkpoints,
                   "elements" in options and 104 not in self.wrong)
        read = partial(self.read_commits, "rows" in options, *request) if wants_commits else partial(self.read, *request)
        answer = read()
        if not answer:
            self.waiting.append((number, arrival, read))
        return answer

    def read_commits(self, wants_rows, index, position, *request):
        """Adds the ends of commits to a plain reply, whose marks are positions, and turns owned tables into rows."""
        answer = self.read(index, position, *request)
        if not answer:
            return None
        name, _, existing, start = self.watches[index]
        _, found, state = answer[1]
        after = [int(change[5][1:-1]) - len(existing) for change in found]
        state["ends"] = [number + 1 for number, place in enumerate(after)
                         if place >= 0 and (start + place in self.commit_ends[name] or 114 in self.wrong)]
        state.update(reachable=True, more=state["more"] and not (115 in self.wrong and state["ends"]))
        for change in found:
            table = self.owners.table(name, change[1]) if wants_rows and 116 not in self.wrong else None
            if table:
                words = [word for row in table[3].items() for word in row]
                change[0], change[2] = "rows", {"reset": True, "owned": True, "loading": False, "rows": words}
            change[5:] = [""]
        return answer

    def read(self, index, position, count, until, checkpoints, elements):
        name, (wanted, is_prefix), existing, start = self.watches[index]
        later = self.history[name][start:]
        changed = set() if 89 in self.wrong else {change[1] for change in later}
        items, found = existing + later, []
        while position < len(items) and len(found) < count:
            kind, key, value, version, end = items[position]
            position += 1
            if kind == "lease" and not elements:
                continue
            if elements and position > len(existing) and self.notes.get((name, key, version)) and kind == "put":
                kind, value = "elements", self.notes[name, key, version]
            elif isinstance(value, tuple):
                kind, value = "put" if 96 in self.wrong else "collection", b"list"
            if (key.startswith(wanted) if is_prefix else key == wanted) and (position > len(existing) or key not in changed):
                ttl = -1 if end is None else max(1, int(end - time.time() * 1000))
                found.append([kind, key, value, version, ttl, ".%d_" % (position - (88 in self.wrong))])
                if checkpoints and position % 300 == 0:
                    found[-1].append("%d-%d_" % (index, position))
        if not found and time.monotonic() < until:
            return None
        state = {"snapshot": position < len(existing), "more": position < len(items)}
        return OK, ["%d-%d_" % (index, position), found, state], 0, None

    def turn(self):
        for waiter in list(self.waiting):
            number, (socket, route, envelope), read = waiter
            answer = read()
            if answer:
                self.waiting.remove(waiter)
                socket.send_multipart([route, *envelope, SIGNATURE + pack([number, *answer])])
