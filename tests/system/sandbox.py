"""sandbox: a private network with only a loopback interface, a firewall, and a name server that the test controls.

The test runs in network and mount namespaces of its own, so nothing of this is visible outside.

SPDX-License-Identifier: MPL-2.0
"""
import atexit
import os
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import threading

NAME_SERVER = "127.0.0.53"
A, AAAA = 1, 28


def enter():
    """Runs the program again in new namespaces, and returns there. Skips the test if that is not possible."""
    if os.environ.get("ZGRID_SANDBOX"):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        return
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    unshare = ["unshare", "-mn" if os.geteuid() == 0 else "-Urmn"]
    if not all(map(shutil.which, ("unshare", "mount", "ip", "ss", "nft"))) or \
            subprocess.run(unshare + ["nft", "list", "ruleset"], capture_output=True, check=False).returncode:
        print("needs network namespaces, iproute2 and nftables")
        sys.exit(77)
    os.environ["ZGRID_SANDBOX"] = "1"
    os.execvp("unshare", unshare + [sys.executable, "-B"] + sys.argv)


def connections():
    """The established TCP connections, once for each end: (process id, local port, remote port)."""
    found = set()
    for line in subprocess.check_output(["ss", "-tnpH", "state", "established"], text=True).splitlines():
        if "pid=" in line:
            local, remote = (int(address.rpartition(":")[2]) for address in line.split()[2:4])
            found.add((int(line.partition("pid=")[2].partition(",")[0]), local, remote))
    return found


def listening_ports():
    return {int(line.split()[3].rpartition(":")[2]) for line in subprocess.check_output(["ss", "-tlnH"], text=True).splitlines()}


def filter_packets(*rules):
    """Replaces the rules of the firewall; without any, all packets pass."""
    chain = "table inet test {\nchain input {\ntype filter hook input priority 0\n%s\n}\n}\n" % "\n".join(rules)
    subprocess.run(["nft", "-f", "-"], input="flush ruleset\n" + chain, text=True, check=True)


def forget(ends):
    """Silently drops the packets of these connections, like a firewall that has forgotten them."""
    pairs = {pair for _, local, remote in ends for pair in ((local, remote), (remote, local))}
    filter_packets("tcp sport . tcp dport { %s } drop" % ", ".join("%d . %d" % pair for pair in pairs))


class NameServer:
    """Answers from `records`, which maps names to lists of addresses, after `delay` seconds; never if that is None."""

    def __init__(self, records, address=NAME_SERVER):
        self.records, self.delay = records, 0
        for path, text in ("/etc/resolv.conf", "nameserver %s\n" % address), ("/etc/nsswitch.conf", "hosts: dns\n"):
            #  The file stays until the test ends, because nothing can be mounted on top of a deleted one.
            file = tempfile.NamedTemporaryFile("w")
            atexit.register(file.close)
            file.write(text)
            file.flush()
            if os.path.exists(path):
                subprocess.run(["mount", "--bind", file.name, path], check=True)
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((address, 53))
        threading.Thread(target=self._serve, daemon=True).start()

    def _answer(self, query):
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        kind, = struct.unpack_from(">H", query, at + 1)
        known = self.records.get(".".join(labels))
        packed = [socket.inet_pton(socket.AF_INET6 if kind == AAAA else socket.AF_INET, address)
                  for address in known or () if kind == (AAAA if ":" in address else A)]
        header = query[:2] + struct.pack(">5H", 0x8580 if known else 0x8583, 1, len(packed), 0, 0)
        return header + query[12:at + 5] + b"".join(struct.pack(">3HIH", 0xc00c, kind, 1, 0, len(data)) + data
                                                    for data in packed)

    def _serve(self):
        while True:
            query, client = self.socket.recvfrom(1024)
            delay = self.delay
            if delay is not None:
                timer = threading.Timer(delay, self.socket.sendto, (self._answer(query), client))
                timer.daemon = True
                timer.start()
