"""imports: runs `zgrid import` and `zgrid mirror` for tests.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import signal
import subprocess
import tempfile

from servers import BUILD, PATIENCE, check, wait
from wire import Error, plain, request


class Tool:
    """A running `zgrid --json` command. It is killed when its `with` block ends."""

    def __init__(self, *words, **environment):
        self.words = words
        self.out, self.err = tempfile.TemporaryFile(), tempfile.TemporaryFile()
        self.process = subprocess.Popen([os.path.join(BUILD, "zgrid"), "--json", *words], stdin=subprocess.DEVNULL,
                                        stdout=self.out, stderr=self.err, env={**os.environ, **environment})

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    @staticmethod
    def read(file):
        text = os.pread(file.fileno(), 1 << 26, 0).decode()
        return text[:text.rfind("\n") + 1]

    @property
    def lines(self):
        return [json.loads(line) for line in self.read(self.out).splitlines()]

    @property
    def errors(self):
        return self.read(self.err)

    def listed(self, problem):
        return {line["key"]: line["reason"] for line in self.lines if line.get("problem") == problem}

    def until(self, what, condition):
        """Waits for a condition, during which the command must keep running."""
        def holds():
            check(self.process.poll() is None, "%s ended before %s: %s" % (self.words, what, self.errors))
            return condition()
        return wait(what, holds, 60)

    def until_following(self):
        self.until("it follows", lambda: {"stage": "following"} in self.lines)

    def ends(self, code, status=None, *phrases):
        """Waits for the exit code, and checks the status and the text of the error."""
        self.process.wait(90 * PATIENCE)
        check(self.process.returncode == code and all(phrase in self.errors for phrase in phrases)
              and (status is None or '"status":"%s"' % status in self.errors),
              "%s: exit code %d: %s%s" % (self.words, self.process.returncode, self.errors, self.lines[-5:]))
        return self

    def stop(self, code=0):
        self.process.send_signal(signal.SIGTERM)
        return self.ends(code)


def start_import(grid, url, *flags, **environment):
    return Tool("-s", grid.endpoints, "import", url, *flags, **environment)


def send_all(wire, commands):
    """Sends commands in pipelines, and returns their replies. None of them may fail."""
    commands, replies = list(commands), []
    for first in range(0, len(commands), 500):
        part = commands[first:first + 500]
        wire.send(b"".join(request(*command) for command in part))
        replies += [plain(wire.reply()) for _ in part]
    errors = [reply for reply in replies if isinstance(reply, Error)]
    check(not errors, "a command failed: %s" % errors[:1])
    return replies


def dump(name, *target):
    """The entries of a map, as {key: (value, whether it has a TTL)}. A collection's value is its type and elements."""
    found, elements = {}, []
    for line in Tool(*target, "--map", name, "dump").ends(0).lines:
        if "type" in line and not line["elements"] and "last_id" not in line and "part" not in line:
            found.pop(line["key"], None)  # The collection has been withdrawn
            continue
        if "type" in line:
            elements = (elements if line.get("part", 1) > 1 else []) + line["elements"]
            ordered = elements if line["type"] in ("list", "stream") else sorted(elements, key=str)
            line["value"] = (line["type"], ordered, line.get("last_id"))
        found[line["key"]] = (line["value"], "ttl_ms" in line)
    return found


def collections(prefix, count):
    """Commands that create one collection of each type, with binary elements, infinite scores and a TTL."""
    names = [b"\xff\0", b"", *(b"element %d" % number for number in range(count))]
    for first in range(0, len(names), 1000):
        part = list(enumerate(names[first:first + 1000], first))
        yield ("RPUSH", prefix + "list", *(name for _, name in part))
        yield ("SADD", prefix + "set", *(name for _, name in part))
        yield ("HSET", prefix + "hash", *(word for _, name in part for word in (name, name)))
        yield ("ZADD", prefix + "zset", *(word for number, name in part for word in (repr(number / 7), name)))
    for number, name in enumerate(names[:1500]):
        yield ("XADD", prefix + "stream", "%d-%d" % (1 + number // 2, number % 2), "a", name, "a", "again")
    yield ("XSETID", prefix + "stream", "9000-7")
    yield ("ZADD", prefix + "zset", "-inf", "lowest", "inf", "highest")
    yield ("XADD", prefix + "empty", "MAXLEN", 0, "5-5", "a", "b")
    yield ("EXPIRE", prefix + "hash", 5000)


def contents(wire, prefix):
    """What `collections` has created, read with Redis commands."""
    members, fields, *rest = send_all(wire, [
        ("SMEMBERS", prefix + "set"), ("HGETALL", prefix + "hash"), ("LRANGE", prefix + "list", 0, -1),
        ("XRANGE", prefix + "stream", "-", "+")])
    scores = wire.value("ZRANGE", prefix + "zset", 0, -1, "WITHSCORES")
    streams = [wire.value("XINFO", "STREAM", prefix + key) for key in ("stream", "empty")]
    return [set(members), dict(zip(fields[::2], fields[1::2])), *rest, scores[::2], [float(score) for score in scores[1::2]],
            [info[info.index(b"last-generated-id") + 1] for info in streams],
            [round(wire.value("TTL", prefix + key), -3) for key in ("hash", "list", "stream")]]
