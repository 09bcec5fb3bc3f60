#!/usr/bin/python3 -B
"""check_subscribers: subscribers at the port for clients: SUB sockets of ZeroMQ and plain ones, with keys and without, inside
TLS and outside of it.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import os
import socket
import ssl
import subprocess
import tempfile

import msgpack
import zmq
from zmq.utils import z85

from cluster import BUILD, PATIENCE, check, zgp

HOST, WAIT = "127.0.0.1", 20 * PATIENCE


def tool(*words):
    done = subprocess.run([BUILD + "/zgrid", *words], capture_output=True, text=True, timeout=60, check=False)
    check(done.returncode == 0, (words, done))


def words_of(file):
    with open(file, encoding="ascii") as lines:
        return dict(line.split() for line in lines if len(line.split()) == 2)


@contextlib.contextmanager
def server(*flags):
    """The words of its first line."""
    command = [BUILD + "/zgridd", "--client", "tcp://%s:0" % HOST, "--set", "log.level=error", *flags]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield dict(word.split("=", 1) for word in process.stdout.readline().split()[1:])
        finally:
            process.terminate()
            check(process.wait(60) == 0, "the end of the server")


def command(name, body=b""):
    return bytes([4, len(name) + 1 + len(body), len(name)]) + name + body


SUB = b"\x0bSocket-Type\0\0\0\x03SUB"
XSUB = b"\x0bSocket-Type\0\0\0\x04XSUB"


class Sub:
    """A subscriber that speaks ZMTP itself."""

    def __init__(self, port, user=None, context=None, ready=SUB):
        self.link = socket.create_connection((HOST, port), WAIT)
        if context:
            self.link = context.wrap_socket(self.link, server_hostname=HOST)
        first = b"\xff" + bytes(8) + b"\x7f\x03\x00" + (b"PLAIN" if user else b"NULL")
        self.link.sendall(first.ljust(64, b"\0"))
        if user:
            self.link.sendall(command(b"HELLO", b"".join(bytes([len(word)]) + word.encode() for word in user)))
            check(self.read(64)[12:17] == b"PLAIN", "the mechanism")
            check(self.frame() == (4, b"\x07WELCOME"), "WELCOME")
            self.link.sendall(command(b"INITIATE", SUB))
        else:
            self.link.sendall(command(b"READY", ready))
            check(self.read(64)[12:16] == b"NULL", "the mechanism")
        check(self.frame() == (4, b"\x05READY\x0bSocket-Type\0\0\0\x04XPUB"), "READY")

    def read(self, size):
        got = bytearray()
        while len(got) < size:
            some = self.link.recv(size - len(got))
            if not some:
                raise EOFError
            got += some
        return bytes(got)

    def frame(self):
        flags, size = self.read(2)
        if flags & 2:
            size = int.from_bytes(bytes([size]) + self.read(7), "big")
        return flags & 5, self.read(size)

    def message(self):
        (more, topic), (last, body) = self.frame(), self.frame()
        check((more, last) == (1, 0), "a message has two frames")
        return topic, body

    def send(self, *topics, on=True):
        for topic in topics:
            self.link.sendall(bytes([0, len(topic) + 1, on]) + topic)

    def confirm(self, token):
        self.send(token)
        check(self.message() == (token, b"ZG\x01"), "the answer to a token")

    def is_closed(self):
        try:
            return self.link.recv(1) == b""
        except ConnectionError:
            return True


class Publisher:
    """A Redis client: it has the port in common, and says how many get a message."""

    def __init__(self, port, user=None):
        self.link = socket.create_connection((HOST, port), WAIT)
        if user:
            check(self.ask("AUTH %s %s" % user) == b"+OK\r\n", "AUTH")

    def ask(self, line):
        self.link.sendall(line.encode() + b"\r\n")
        return self.link.recv(4096)

    def publish(self, channel, message, count):
        said = self.ask("PUBLISH %s %s" % (channel, message))
        check(said == b":%d\r\n" % count, (channel, said))


def records(body):
    check(body[:3] == b"ZG\x01", body[:20])
    unpacker = msgpack.Unpacker(raw=False)
    unpacker.feed(body[3:])
    return list(unpacker)


def texts(body):
    return [(channel, data) for _, channel, _, data in records(body)]


def check_topics(sub, publisher):
    sub.send(b"cnews\0", b"pnews.*\0")
    sub.confirm(b"sfirst\0")
    publisher.publish("news", "1", 1)
    check(texts(sub.message()[1]) == [(b"news", b"1")], "a message of a channel")
    publisher.publish("news.today", "2", 1)
    publisher.publish("newsletter", "3", 0)
    topic, body = sub.message()
    check((topic, texts(body)) == (b"pnews.*\0", [(b"news.today", b"2")]), "a message of a pattern")
    sub.send(b"cnews\0", on=False)
    sub.confirm(b"ssecond\0")
    publisher.publish("news", "4", 0)


def check_socket(endpoint, publisher, user=None):
    """ZeroMQ's own."""
    context = zmq.Context()
    sub = context.socket(zmq.SUB)
    if user:
        secret, server_key = (z85.encode(bytes.fromhex(user[name])) for name in ("secret", "server"))
        sub.curve_publickey, sub.curve_secretkey, sub.curve_serverkey = zmq.curve_public(secret), secret, server_key
    sub.rcvtimeo = WAIT * 1000
    sub.connect(endpoint)
    sub.subscribe(b"pzmq.*\0")
    sub.subscribe(b"stoken\0")
    check(sub.recv_multipart() == [b"stoken\0", b"ZG\x01"], "the answer to a token")
    publisher.publish("zmq.1", "1", 1)
    topic, body = sub.recv_multipart()
    check((topic, texts(body)) == (b"pzmq.*\0", [(b"zmq.1", b"1")]), "a message of ZeroMQ")
    context.destroy(linger=0)


def check_slow(port, publisher):
    """Who does not read loses messages, learns how many, and delays nobody."""
    slow, quick = Sub(port), Sub(port)
    for sub in slow, quick:
        sub.send(b"cmany\0")
        sub.confirm(b"s%d\0" % id(sub))
    big, count, numbers = "x" * 60000, 500, []
    for _ in range(count):
        publisher.publish("many", big, 2)
        quick.message()
    slow.send(b"sread\0")
    topic, body = slow.message()
    while topic != b"sread\0":
        numbers += [number for _, _, number, _ in records(body)]
        topic, body = slow.message()
    check(0 < len(numbers) < count, "%d of %d messages have waited" % (len(numbers), count))
    publisher.publish("many", "last", 2)
    last = records(slow.message()[1])[0][2]
    check(last - numbers[0] == count, "the numbers show %d messages" % (last - numbers[0]))


def check_last_messages_lost(port, publisher):
    """No later message reveals the gap. A SUB is told and disconnected, and a proxy is only told."""
    sub, proxy = Sub(port), Sub(port, ready=XSUB)
    for slow in sub, proxy:
        slow.send(b"clast\0")
        check(slow is sub or slow.message() == (b"clast\0", b"ZG\x01"), "a proxy's subscription begins without a notice")
        slow.confirm(b"s%d\0" % id(slow))
    for _ in range(300):
        publisher.publish("last", "x" * 60000, 2)
    for slow in sub, proxy:
        count = sum(1 for _ in iter(slow.message, (b"clast\0", b"ZG\x01")))
        check(0 < count < 300, "%d messages have arrived before the notice" % count)
    check(sub.is_closed(), "the subscriber stays connected")
    proxy.confirm(b"sopen\0")


def check_largest(port):
    """With default limits, it reaches a native subscriber, and a Redis one twice: by its channel and by a pattern."""
    native, redis, publisher, size = Sub(port), Publisher(port), Publisher(port), 16 << 20
    native.send(b"clarge\0")
    native.confirm(b"slarge\0")
    redis.ask("SUBSCRIBE large")
    redis.ask("PSUBSCRIBE l*")
    for length, reply in (size + 1, b"-ERR TOOBIG"), (size, b":3"):
        publisher.link.sendall(b"*3\r\n$7\r\nPUBLISH\r\n$5\r\nlarge\r\n$%d\r\n%s\r\n" % (length, b"x" * length))
        check(publisher.link.recv(4096).startswith(reply), "PUBLISH of %d bytes" % length)
    check(texts(native.message()[1]) == [(b"large", b"x" * size)], "the native subscriber's message")
    with redis.link.makefile("rb") as lines:
        check([len(lines.readline()) for _ in range(16)].count(size + 2) == 2, "the Redis subscriber's messages")


def check_patient(port):
    """A DEALER that says nothing before the server has said what it is."""
    with socket.create_connection((HOST, port), WAIT) as link:
        link.sendall((b"\xff" + bytes(8) + b"\x7f\x03\x00NULL").ljust(64, b"\0"))
        said = b""
        while len(said) < 64 + 30:
            said += link.recv(4096) or check(False, "the server has closed the connection")
        check(said[64:] == b"\x04\x1c\x05READY\x0bSocket-Type\0\0\0\x06ROUTER", said)
        ping = b"ZG\x01" + msgpack.packb([1, "PING"])
        link.sendall(command(b"READY", b"\x0bSocket-Type\0\0\0\x06DEALER") + bytes([0, len(ping)]) + ping)
        check(link.recv(4096)[2:5] == b"ZG\x01", "the reply to PING")


def check_plain():
    with server("--set", "pubsub.queue_bytes=1M") as words:
        port = int(words["client"].rsplit(":", 1)[1])
        publisher = Publisher(port)
        check_topics(Sub(port), publisher)
        check_socket(words["client"], publisher)
        check_slow(port, publisher)
        check_last_messages_lost(port, publisher)
        check_patient(port)
        check_largest(port)
        sub = Sub(port)
        sub.send(b"what is this")
        sub.confirm(b"sjunk\0")
        sub.link.sendall(b"\0\xff" + b"\1" * 255)  # A topic that is too long, or none
        sub.link.sendall(b"\2" + (1 << 40).to_bytes(8, "big"))
        check(sub.is_closed(), "a frame of a terabyte")


def check_keys(folder):
    keys, admin = os.path.join(folder, "keys"), os.path.join(folder, "admin.key")
    tool("keys", "new", keys, "--members", HOST, "--key", admin)
    users = {}
    for name, rights in ("app", "publish,subscribe:*"), ("news", "subscribe:news*"):
        file = os.path.join(folder, name + ".key")
        tool("keys", "user", name, rights, "--dir", keys, "--members", HOST, "--key", file)
        users[name] = words_of(file)
    with server("--set", "node.keys=" + keys) as words:
        port = int(words["client"].rsplit(":", 1)[1])
        publisher = Publisher(port, ("app", users["app"]["secret"]))
        check_socket(words["client"], publisher, users["app"])
        certificate = os.path.join(keys, "tls.crt")
        context = ssl.create_default_context(cafile=certificate) if os.path.exists(certificate) else None
        if context:
            news = ("news", users["news"]["secret"])
            sub = Sub(port, news, context)
            check_topics(sub, publisher)
            for topic in b"cweather\0", b"p*\0", b"czgrid.events\0":
                other = Sub(port, news, context)
                other.send(topic)
                check(other.frame() == (4, b"\x05ERROR\x22the user may not subscribe to this"), "the reason")
                check(other.is_closed(), "%r is allowed" % topic)
            sub.confirm(b"sthird\0")
            reload = ("-s", words["client"], "--key", admin, "reload")
            tool("keys", "rotate", keys)
            tool("keys", "tls", keys, "--members", HOST)
            for _ in range(3):
                tool(*reload)
            check_topics(sub, publisher)  # Renewed keys of servers are no matter of who is connected
            with open(os.path.join(keys, "users"), encoding="utf-8") as file:
                lines = file.read()
            with open(os.path.join(keys, "users"), "w", encoding="utf-8") as file:
                file.write(lines.replace("subscribe:news*", "subscribe:new*"))
            tool(*reload)
            check(sub.is_closed(), "who has other rights stays connected")


def curve_context(user):
    context = zmq.Context()
    secret = z85.encode(bytes.fromhex(user["secret"]))
    context.curve_serverkey = z85.encode(bytes.fromhex(user["server"]))
    context.curve_publickey, context.curve_secretkey, context.linger = zmq.curve_public(secret), secret, 0
    return context


def check_pushes_after_reload(directory):
    """Two users receive invalidations and cluster events, and then one of them loses its permissions."""
    keys, admin = os.path.join(directory, "keys"), os.path.join(directory, "admin.key")
    for name in "loser", "keeper":
        tool("keys", "user", name, "read:cached", "monitor", "--dir", keys, "--members", HOST, "--key",
             os.path.join(directory, name + ".key"))
    with server("--set", "node.keys=" + keys, "--set", "storage.actors=1") as words, contextlib.ExitStack() as stack:
        boss, caches, listeners = ("-s", words["client"], "--key", admin), {}, {}
        for name in "loser", "keeper":
            context = stack.enter_context(curve_context(words_of(os.path.join(directory, name + ".key"))))
            listeners[name] = stack.enter_context(zgp.Peer(context, words["client"], WAIT))
            check(listeners[name].ask("HELLO", None, None, None, {"events": True}).status == 0, "HELLO with events")
            caches[name] = stack.enter_context(zgp.Peer(context, listeners[name].ask("ROUTES").value["endpoints"][0], WAIT))
            caches[name].ask("GET", "cached", b"secret", None, {"track": True})
        with open(os.path.join(keys, "users"), "r+", encoding="utf-8") as file:
            lines = [line.replace("read:cached monitor", "read:other") if line.startswith("loser ") else line for line in file]
            file.seek(0)
            file.truncate()
            file.writelines(lines)
        tool(*boss, "reload")
        tool(*boss, "--map", "cached", "put", "secret", "1")
        check(b"secret" in caches["keeper"].receive()[0], "the invalidation names no key")
        check(zgp.records_of(caches["loser"].receive()[0])[0][1:3] == ["INVALIDATE", None], "the cache is not emptied")
        tool(*boss, "map", "set", "cached", "max_entries", "1", "--yes")
        for number in range(2):
            subprocess.run([BUILD + "/zgrid", *boss, "--map", "cached", "put", str(number), "1"], capture_output=True,
                           timeout=60, check=False)
        check(b"EVENT" in listeners["keeper"].receive()[0], "a full map raises no event")
        listeners["loser"].send(zgp.body([99, "PING"]))
        check(zgp.records_of(listeners["loser"].receive()[0])[0][0] == 99, "an event arrives without permission")


def check_keyspace_counts(directory):
    """The number of subscribers of a keyspace channel would confirm the name of a key."""
    keys, file = os.path.join(directory, "keys"), os.path.join(directory, "counter.key")
    tool("keys", "user", "counter", "read,write:app", "monitor", "publish,subscribe:*", "--dir", keys, "--members", HOST,
         "--key", file)
    admin, counter = words_of(os.path.join(directory, "admin.key")), words_of(file)
    with server("--set", "node.keys=" + keys, "--set", "gateway.map=app") as words, curve_context(counter) as context, \
            zgp.Peer(context, words["client"], WAIT) as peer:
        port = int(words["client"].rsplit(":", 1)[1])
        listener, redis = Publisher(port, ("admin", admin["secret"])), Publisher(port, ("counter", counter["secret"]))
        channels = {"__keyspace@0__:secret": True, "__keyspace@1__:secret": False}
        for verb, channel in itertools.product(("SUBSCRIBE ", "SSUBSCRIBE "), channels):
            listener.ask(verb + channel)
        for channel, may_read in channels.items():
            for line in "PUBSUB NUMSUB news %s", "PUBSUB SHARDNUMSUB %s", "PUBLISH %s x", "SPUBLISH %s x":
                said = redis.ask(line.replace("%s", channel))
                check(said.endswith(b":1\r\n") if may_read else said.startswith(b"-NOPERM"), (line, said))
            for reply in (peer.ask("NUMSUB", None, None, ["news", channel]), peer.ask("NUMSUB", None, None, ["\1" + channel]),
                          peer.ask("PUBLISH", None, channel.encode(), b"x")):
                check(reply.status == (zgp.OK if may_read else zgp.DENIED), reply)
        for verb in "PUBLISH", "SPUBLISH":
            said = redis.ask("EVAL \"return redis.call(unpack(ARGV))\" 0 %s __keyspace@1__:secret x" % verb)
            check(said == b":0\r\n", "a script counts %r" % said)


def check_two_server_keys(folder):
    """At pubsub.endpoint, too: either key is served, and a forbidden channel ends the connection."""
    keys, file = os.path.join(folder, "keys"), os.path.join(folder, "news.key")
    old = words_of(file)
    tool("keys", "server", "add", keys)
    tool("keys", "server", "update", file, "--dir", keys)
    check(old["server"] != words_of(file)["server"], "the key file is as it was")
    for optional in "no", "yes":
        with server("--set", "node.keys=" + keys, "--set", "node.keys_optional=" + optional, "--set",
                    "pubsub.endpoint=tcp://%s:*" % HOST) as words:
            for user in old, words_of(file):
                with curve_context(user) as context:
                    with zgp.Peer(context, words["client"], WAIT) as peer:
                        endpoint = peer.ask("HELLO").value["pubsub"]
                    check(endpoint != words["client"], endpoint)
                    with context.socket(zmq.SUB) as sub, sub.get_monitor_socket(zmq.EVENT_DISCONNECTED) as monitor:
                        sub.connect(endpoint)
                        sub.subscribe(b"stoken\0")
                        check(sub.poll(WAIT * 1000) and not monitor.poll(0), "no answer to a token")
                        sub.subscribe(b"cweather\0")
                        check(monitor.poll(WAIT * 1000), "a user without the right stays subscribed")
                        sub.disable_monitor()


if __name__ == "__main__":
    check_plain()
    with tempfile.TemporaryDirectory() as place:
        check_keys(place)
        check_pushes_after_reload(place)
        check_keyspace_counts(place)
        check_two_server_keys(place)
