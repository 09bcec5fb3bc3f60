"""progress_clients: how the applications of the progress test reach the cluster.

SPDX-License-Identifier: MPL-2.0
"""
import dataclasses
import os
import socket
import ssl
import sys

from cluster import PATIENCE, SOURCE

sys.path += [os.path.join(os.path.abspath(SOURCE), *path) for path in (("tests", "redis"), ("clients", "python"))]
import zgrid  # noqa: E402
from wire import Closed, Error, Wire, plain, request  # noqa: E402

REDIS_TIMEOUT = 15 * PATIENCE


class Setback(Exception):
    """A request failed or took too long. An application would try again."""


SETBACKS = (Setback, zgrid.Error)


@dataclasses.dataclass
class Access:
    """An application's configuration. Clients start with the first of the addresses, which are HOST:PORT."""
    addresses: list
    key_file: str
    certificate: str

    def native(self):
        return zgrid.connect("zgrids://%s/" % ",".join(self.addresses), key=self.key_file, ca=self.certificate,
                             codec="text", timeout=5 * PATIENCE)


class Redis:
    """A Redis client behind a TCP load balancer. It stays with its member whatever errors it gets, and tries the next one
    only if the connection breaks or the member is loading. It is therefore stuck unless the member sends it away."""

    def __init__(self, access):
        self.access, self.turn, self.wire = access, 0, None
        self.tls = ssl.create_default_context(cafile=access.certificate)
        with open(access.key_file, encoding="ascii") as file:
            self.login = dict(line.split() for line in file if not line.startswith("#"))

    def _connect(self):
        host, port = self.access.addresses[self.turn % len(self.access.addresses)].split(":")
        self.wire = Wire((host, int(port)), REDIS_TIMEOUT)
        self.wire.socket = self.tls.wrap_socket(self.wire.socket, server_hostname=host)
        if isinstance(self.wire.value("AUTH", self.login["user"], self.login["secret"]), Error):
            raise Closed

    def close(self):
        if self.wire:
            self.wire.close()
        self.wire = None

    def interrupt(self):
        """Ends a blocking command of another thread."""
        if wire := self.wire:
            try:
                socket.socket.shutdown(wire.socket, socket.SHUT_RDWR)
            except OSError:
                pass

    def pipeline(self, *commands):
        """Sends all commands before it reads a reply, as libraries do. Raises Setback if any reply is an error."""
        try:
            if not self.wire:
                self._connect()
            self.wire.send(b"".join(request(*command) for command in commands))
            replies = [plain(self.wire.reply()) for _ in commands]
        except (OSError, Closed) as error:
            self._move_on()
            raise Setback("connection lost: %r" % error) from error
        errors = [reply for reply in replies if isinstance(reply, Error)]
        if any(error.startswith("LOADING") for error in errors):
            self._move_on()
        if errors:
            raise Setback(errors[0])
        return replies

    def _move_on(self):
        self.close()
        self.turn += 1

    def __call__(self, *words):
        return self.pipeline(words)[0]
