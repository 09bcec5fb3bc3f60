#  failover: the time from a member's failure until one MSET has written to every partition through another member. The three
#  members sync every write. A stopped process stands for a silent machine, because it neither answers nor refuses connections.
#  SPDX-License-Identifier: MPL-2.0
import random
import signal
import socket
import time
from functools import partial

from . import processes, servers
from .bench import Bench
from .lines import Line, Unit

KEYS = 2000
PATIENCE_SECONDS = 30
PRECISE_SECONDS = Unit ('s', digits=2, lower_is_better=True)
MSET = b'MSET ' + b' '.join (b'key%d 1' % number for number in range (KEYS)) + b'\r\n'


def write_all (connection: socket.socket) -> float:
    started_at = time.monotonic ()
    with connection.makefile ('rb') as replies:
        while time.monotonic () - started_at < PATIENCE_SECONDS:
            connection.sendall (MSET)
            if replies.readline () == b'+OK\r\n':
                return time.monotonic () - started_at
    raise processes.Failed ('the keys have not become writable')


def _measure (bench: Bench, failure: signal.Signals, of_coordinator: bool) -> float:
    cluster = servers.Zgrid (bench, members=3, synced=True)
    coordinator = bench.ask (cluster.endpoint, 'status') ['coordinator']
    victim = next (name for name in cluster.endpoints if (name == coordinator) == of_coordinator)
    survivor = next (endpoint for name, endpoint in cluster.endpoints.items () if name != victim)
    with socket.create_connection (('127.0.0.1', processes.port_of (survivor)), PATIENCE_SECONDS) as connection:
        write_all (connection)
        time.sleep (1 + random.random () / 4)  # The failure may come at any point between two heartbeats
        cluster.processes [list (cluster.endpoints).index (victim)].send_signal (failure)
        seconds = write_all (connection)
    cluster.kill ()
    return seconds


def failover (bench: Bench) -> list [Line]:
    return [Line (f'3 members synced: failover after {who} {what}', PRECISE_SECONDS,
                  partial (_measure, bench, failure, of_coordinator), target=target)
            for what, failure, target in (('is killed', signal.SIGKILL, 0.7), ('goes silent', signal.SIGSTOP, 1.2))
            for who, of_coordinator in (('a member', False), ('the coordinator', True))]
