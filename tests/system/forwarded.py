"""forwarded: a distant forwarded port, which is the only thing that the zgrid tool can reach.

The tool runs in an empty network namespace, and connects through a Unix socket to a delaying proxy. The proxy counts round
trips as the longest chain of requests that each followed a reply. That depends much less on the machine's load than time does.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import queue
import socket
import subprocess
import sys
import threading
import time

from cluster import BUILD, PATIENCE

ISOLATE = ["unshare", "--map-root-user", "--net"]


def need_namespaces():
    with contextlib.suppress(OSError):
        if subprocess.run([*ISOLATE, "true"], check=False).returncode == 0:
            return
    print("this machine does not allow network namespaces")
    sys.exit(77)


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


class ForwardedPort:
    def __init__(self, path, node, round_trip=0.03):
        self.endpoint, self.target, self.round_trip = "ipc://" + path, (node.host, node.client_port), round_trip
        self.round_trips = self.arrived = self.answered = 0
        self.process = self.kill_after = None
        self.listener = socket.create_server(path, family=socket.AF_UNIX)
        in_background(self._accept)

    def run(self, *words, kill_after=None):
        """Returns the tool's exit status and output. It is killed once it has sent the requests of round trip `kill_after`."""
        self.round_trips = self.arrived = self.answered = 0
        self.kill_after = kill_after
        self.process = subprocess.Popen([*ISOLATE, os.path.join(BUILD, "zgrid"), "--server", self.endpoint, *words], text=True,
                                        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        try:
            output = self.process.communicate(timeout=120 * PATIENCE)[0]
        finally:
            self.process.kill()
        return self.process.returncode, output

    def _accept(self):
        while True:
            tool = self.listener.accept()[0]
            member = socket.create_connection(self.target)
            member.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for source, target in (tool, member), (member, tool):
                in_flight = queue.Queue(1024)
                in_background(self._receive, source, in_flight, source is tool)
                in_background(self._deliver, target, in_flight, source is tool)

    def _receive(self, source, in_flight, is_request):
        with contextlib.suppress(OSError):
            while chunk := source.recv(1 << 18):
                number = self.answered + 1 if is_request else self.arrived
                self.round_trips = max(self.round_trips, number)
                in_flight.put((time.monotonic() + self.round_trip / 2, number, chunk))
                if self.kill_after and number >= self.kill_after:
                    self.process.kill()
        in_flight.put(None)

    def _deliver(self, target, in_flight, is_request):
        while item := in_flight.get():
            due, number, chunk = item
            time.sleep(max(0, due - time.monotonic()))
            if is_request:
                self.arrived = number
            else:
                self.answered = number
            with contextlib.suppress(OSError):
                target.sendall(chunk)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)
