"""sentinel_mode: three members in sentinel mode on loopback addresses, with persistence and authentication.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import re

import servers
from job_queues import JobSite
from wire import Closed, Wire

NAME = "mymaster"


def pairs(reply):
    return {name.decode(): value.decode() for name, value in zip(reply[::2], reply[1::2])}


def info_fields(text):
    return dict(re.findall(r"^(\w+):(.*)\r$", text.decode(), re.M))


class ModeSite(JobSite):
    """The numbers of partitions and copies are left unset unless `sets` has them. `mode` applies to the next start."""

    def __init__(self, sets=None):
        super().__init__({"gateway.sentinel_names": NAME}, profile="lan")
        for name in "cluster.partitions", "cluster.copies":
            position = next(at for at, flag in enumerate(self.flags) if flag.startswith(name + "="))
            del self.flags[position - 1:position + 1]
        for name, value in (sets or {}).items():
            self.flags += ["--set", "%s=%s" % (name, value)]
        self.mode = "sentinel"
        self.sentinels = {name: (node.host, node.client_port) for name, node in self.nodes.items()}
        self.servers = {name: (node.host, servers.cluster.free_ports(node.host, 1)[0]) for name, node in self.nodes.items()}

    def start(self, name, *flags):
        return super().start(name, "--set", "gateway.mode=" + self.mode, "--set",
                             "gateway.endpoint=tcp://%s:%d" % self.servers[name], *flags)

    def connect(self, address, admin=False):
        with open(self.admin_key, encoding="ascii") as file:
            key = dict(line.split() for line in file)
        wire = Wire(address, 30 * servers.PATIENCE)
        wire.value("AUTH", *((key["user"], key["secret"]) if admin else ("jobs", self.password)))
        return wire

    def master(self):
        """Returns the name of the member that a running Sentinel calls the master, or None."""
        with contextlib.suppress(OSError, Closed), self.connect(self.sentinels[self.living[0].name]) as wire:
            reply = wire.value("SENTINEL", "get-master-addr-by-name", NAME)
            return reply and next(name for name, (_, port) in self.servers.items() if port == int(reply[1]))
        return None
