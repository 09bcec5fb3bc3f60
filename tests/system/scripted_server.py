"""scripted_server: a server endpoint on a Unix socket that sends only what a test tells it to. It never blocks, and a Unix
socket delivers at once, so a test knows exactly when the client has nothing more to say.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import socket

from cluster import check, zgp

GREETING_SIZE = 64
HANDSHAKE = ((b"\xff" + bytes(8) + b"\x7f\x03\x00NULL").ljust(GREETING_SIZE, b"\0")
             + b"\x04\x1c\x05READY\x0bSocket-Type\0\0\0\x06ROUTER")
LONG, COMMAND = 2, 4  # Flags of a ZMTP frame


class Link:
    """One connection from the client."""

    def __init__(self, connection):
        self.socket, self.input, self.is_greeted, self.has_ended = connection, bytearray(), False, False
        self.wants_progress = False
        self.unanswered = []  # Requests for which answer_next may still supply a reply

    def write(self, data):
        with contextlib.suppress(ConnectionError):
            self.socket.sendall(data)

    def send(self, records, half=False):
        body = zgp.body(*records)
        frame = bytes([LONG]) + len(body).to_bytes(8, "big") + body
        self.write(frame[:len(frame) // 2] if half else frame)

    def read(self):
        """Returns True if there was anything to read."""
        try:
            data = self.socket.recv(1 << 20, socket.MSG_DONTWAIT)
        except BlockingIOError:
            return False
        except ConnectionError:
            data = b""
        self.input += data
        self.has_ended = not data
        return True

    def messages(self):
        """Yields the records of each complete message. The client's greeting stays at the start of the input."""
        while len(self.input) >= GREETING_SIZE + 2:
            flags = self.input[GREETING_SIZE]
            start = GREETING_SIZE + (9 if flags & LONG else 2)
            end = start + int.from_bytes(self.input[GREETING_SIZE + 1:start], "big")
            if len(self.input) < end:
                return
            frame = bytes(self.input[start:end])
            del self.input[GREETING_SIZE:end]
            self.wants_progress |= frame == b"\x04PING\0\0progress"
            if not flags & COMMAND:
                yield zgp.records_of(frame)


class ScriptedServer:
    """It leaves connections without a greeting until `open`, and refuses them after `close`."""

    def __init__(self, path):
        self.path, self.endpoint = path, "ipc://" + path
        self.listener, self.is_up, self.links = None, False, []
        self.received, self.answers, self.last_hello = [], {}, None
        self._listen()

    def _listen(self):
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind(self.path)
        self.listener.listen()
        self.listener.setblocking(False)

    def open(self):
        self.is_up = True
        if not self.listener:
            self._listen()

    def close(self):
        for link in self.links:
            link.socket.close()
        if self.listener:
            self.listener.close()
            os.remove(self.path)
        self.listener, self.is_up, self.links, self.answers = None, False, [], {}

    def serve(self):
        """Accepts and reads. Returns True if anything has happened."""
        if not self.listener:
            return False
        is_active = False
        with contextlib.suppress(BlockingIOError):
            self.links.append(Link(self.listener.accept()[0]))
            is_active = True
        for link in list(self.links):
            is_active |= self._serve_link(link)
        return is_active

    def _serve_link(self, link):
        is_active = link.read()
        if self.is_up and not link.is_greeted:
            link.write(HANDSHAKE)
            is_active = link.is_greeted = True
        for records in link.messages():
            self.received.append(records)
            link.unanswered += records
        for request in list(link.unanswered):
            if answers := self.answers.get(request[1]):
                link.unanswered.remove(request)
                #  The C client takes a session only from a HELLO with options, so other replies can be used again.
                link.send([[request[0], *(answers.pop(0) if request[2:] else answers[-1])]])
                is_active = True
        if link.has_ended:
            link.socket.close()
            self.links.remove(link)
        return is_active

    def take_messages(self):
        messages, self.received = self.received, []
        return messages

    def answer_next(self, op, reply):
        """Uses this reply, which has no ID, for the next request with this operation, whether it has arrived or not."""
        if op == "HELLO":
            if isinstance(reply[1], dict):
                reply = [reply[0], {"level": zgp.LEVEL, **reply[1]}, *reply[2:]]
            self.last_hello = reply
        self.answers.setdefault(op, []).append(reply)

    def reset_answers(self, hellos):
        """Drops the unused replies, and answers this many more HELLO requests like the last one."""
        self.answers = {"HELLO": [self.last_hello] * hellos} if self.last_hello else {}

    def report_progress(self, is_relaying):
        check(self.links and self.links[-1].wants_progress, "the client has not asked for progress reports")
        self.links[-1].write(b"\x04\x0d\x04PONG" + (b"relaying" if is_relaying else b"progress"))

    def send(self, records, half):
        check(self.links, "the client is not connected to the server that replies")
        self.links[-1].send(records, half)
