"""latency: delays the packets between the members of a net.Net, but not those of clients. It routes them through a TUN
device, because many kernels lack netem.

SPDX-License-Identifier: MPL-2.0
"""
import collections
import contextlib
import fcntl
import multiprocessing
import os
import pathlib
import select
import struct
import subprocess
import time
from collections.abc import Iterator

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
MAX_PACKETS = 10000


def _relay(device: int, seconds: float) -> None:
    packets: collections.deque[tuple[float, bytes]] = collections.deque(maxlen=MAX_PACKETS)
    while True:
        if select.select([device], [], [], max(0, packets[0][0] - time.monotonic()) if packets else None)[0]:
            packets.append((time.monotonic() + seconds, os.read(device, 65536)))
        while packets and packets[0][0] <= time.monotonic():
            os.write(device, packets.popleft()[1])


def _ip(command: str) -> None:
    subprocess.run(["ip", *command.split()], check=True)


@contextlib.contextmanager
def delayed(members: int, seconds: float) -> Iterator[None]:
    """The delay applies in each direction. Cuts that are made later take precedence."""
    with open("/dev/net/tun", "r+b", buffering=0) as device, contextlib.ExitStack() as stack:
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"delay", IFF_TUN | IFF_NO_PI))
        for path in pathlib.Path("/proc/sys/net/ipv4/conf").glob("*/rp_filter"):
            path.write_text("0")
        _ip("link set delay up")
        _ip("route add default dev delay table 100")
        for number in range(1, members + 1):
            _ip(f"rule add iif m{number} table 100")
            stack.callback(_ip, f"rule del iif m{number} table 100")
        relay = multiprocessing.get_context("fork").Process(target=_relay, args=(device.fileno(), seconds))
        relay.start()
        stack.callback(relay.join)
        stack.callback(relay.kill)
        yield
