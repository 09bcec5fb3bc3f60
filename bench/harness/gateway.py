#  gateway: Redis clients at zgridd against the same at redis-server, in turns: redis-benchmark is the client of both.
#  SPDX-License-Identifier: MPL-2.0
import csv
import io
import socket
import time
from functools import cache, partial

from . import processes
from .lines import THOUSANDS, Line, field

#  What 50 connections do is in the row `single`
FORMS = (('one request in flight each, 3,000 connections', ('-P', '1', '-c', '3000'), 200000, 100, None),
         ('values of 1 MiB, 8 connections', ('-P', '1', '-c', '8', '-r', '100'), 4000, 1 << 20, 0.5))
SETS = 10  # In a transaction, which a client sends as a whole
QUEUED = b'+OK\r\n' + b'+QUEUED\r\n' * SETS + b'*%d\r\n' % SETS + b'+OK\r\n' * SETS


def measure (bench, port, flags, count, size):
    """Requests a second by test name."""
    text = processes.output (['redis-benchmark', '-h', '127.0.0.1', '-p', str (port), '-t', 'set,get', '--csv', '-n',
                              str (bench.size (count)), '-r', str (bench.size (100000)), '-d', str (size), *flags])
    return {line ['test']: float (line ['rps']) for line in csv.DictReader (io.StringIO (text))}


def transaction (number):
    sets = (f'*3\r\n$3\r\nSET\r\n$16\r\nkey:{number * SETS + at:012d}\r\n$100\r\n{"v" * 100}\r\n' for at in range (SETS))
    return ('*1\r\n$5\r\nMULTI\r\n' + ''.join (sets) + '*1\r\n$4\r\nEXEC\r\n').encode ()


def transactions (port, count, flying):
    """Transactions a second of one connection, with so many in flight."""
    asked, sent, done, unread = [transaction (number) for number in range (1000)], 0, 0, b''
    with socket.create_connection (('127.0.0.1', port), 60) as link:
        link.setsockopt (socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        began = time.perf_counter ()
        while done < count:
            more = min (count, done + flying) - sent
            if more:
                link.sendall (b''.join (asked [(sent + at) % len (asked)] for at in range (more)))
                sent += more
            some = link.recv (1 << 16)
            unread += some
            while unread.startswith (QUEUED):
                unread, done = unread [len (QUEUED):], done + 1
            if not some or not QUEUED.startswith (unread):
                raise processes.Failed (f'a transaction is answered with {unread [:200]!r}')
        return count / (time.perf_counter () - began)


def gateway (bench):
    """redis-benchmark at the gateway of a node, and at redis-server."""
    @cache
    def ours ():
        port = processes.free_port ()
        bench.zgridd ('--set', f'gateway.endpoint=tcp://127.0.0.1:{port}')
        return port

    @cache
    def theirs ():
        return processes.Redis ('--maxclients', '10000').port

    @bench.once_per_round
    def rates (port, flags, count, size):
        return measure (bench, port (), flags, count, size)

    def transaction_rate (port, flying):
        return transactions (port (), bench.size (40000), flying)

    lines = [Line (f'Redis clients, {what}: {test}', THOUSANDS, field (partial (rates, ours, *form), test),
                   {'redis-server': field (partial (rates, theirs, *form), test)}, target)
             for what, *form, target in FORMS for test in ('SET', 'GET')]
    return lines + [Line (f'Redis clients, MULTI of ten SETs on one connection, {flying} in flight', THOUSANDS,
                          partial (transaction_rate, ours, flying),
                          {'redis-server': partial (transaction_rate, theirs, flying)}, 0.5) for flying in (1, 16)]
