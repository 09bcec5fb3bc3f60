#  storage: what it costs to keep data on disk, and how fast it is read back.
#  SPDX-License-Identifier: MPL-2.0
import os
import time
from functools import cache, partial

from . import machine, processes
from .lines import MEGABYTES, MILLIONS, Line

FLAGS = ('--mix', 'put', '--window', '4096', '--batch', '256', '--requests')
WAYS = (('second', 'everysec', 0.85), ('always', 'always', 0.7))  # storage.sync, appendfsync, target


def zgridd (bench, folder, sync):
    return bench.zgridd ('--data-dir', folder, '--set', f'storage.sync={sync}')


def puts (bench, disk):
    """Pipelined PUTs with each storage.sync, against memory only; and what the same costs redis-server."""
    count = str (bench.size (1000000))

    @cache
    def endpoint (sync):
        _, endpoint = zgridd (bench, disk (), sync) if sync else bench.zgridd ()
        bench.load (endpoint)
        return endpoint

    @cache
    def port (sync):
        settings = ('--appendonly', 'yes', '--appendfsync', sync, '--dir', disk ()) if sync else ()
        return processes.Redis (*settings).port

    @bench.once_per_round
    def ours (sync):
        return bench.zgrid_bench ('-s', endpoint (sync), *FLAGS, count) ['records_per_second']

    @bench.once_per_round
    def theirs (sync):
        return bench.redis_benchmark (port (sync), '-P', '64', '-c', '50', '-n', count, tests='set') ['SET']

    return [Line (f'Pipelined PUT, `storage.sync={sync}`', MILLIONS, partial (ours, sync),
                  {'zgrid without persistence': partial (ours, None)}, target) for sync, _, target in WAYS] + [
        Line (f'Pipelined SET, `appendfsync {sync}`: redis-server', MILLIONS, partial (theirs, sync),
              {'redis-server without persistence': partial (theirs, None)}, of_zgrid=False) for _, sync, _ in WAYS]


def files (folder):
    """Those that a start may read: the space that is held back has no content."""
    return [name for name in os.listdir (folder) if name != 'reserve']


def read_all (folder):
    """Bytes a second at which the disk delivers all files."""
    total, began = 0, time.monotonic ()
    for name in files (folder):
        with open (os.path.join (folder, name), 'rb', buffering=0) as file:
            while some := len (file.read (1 << 20)):
                total += some
    return total / (time.monotonic () - began)


def forget (folder):
    """The next process has to read the files from the disk."""
    for name in files (folder):
        with open (os.path.join (folder, name), 'rb') as file:
            os.fsync (file.fileno ())
            os.posix_fadvise (file.fileno (), 0, 0, os.POSIX_FADV_DONTNEED)


def recovery (bench, disk):
    """The time until a node serves again, against that of reading its files: both from the disk, not from memory."""
    @cache
    def stored ():
        folder = disk ()
        process, endpoint = zgridd (bench, folder, 'second')
        bench.load (endpoint, keys=bench.size (3000000))
        processes.stop (process)
        return folder

    def replay ():
        forget (stored ())
        size = sum (os.path.getsize (os.path.join (stored (), name)) for name in files (stored ()))
        began = time.monotonic ()
        process, _ = zgridd (bench, stored (), 'second')
        seconds = time.monotonic () - began
        processes.stop (process)
        return size / seconds

    def read ():
        forget (stored ())
        return read_all (stored ())

    return [Line ('Replay at startup, 3 M entries', MEGABYTES, replay, {'reading the same files': read}, 0.7)]


def storage (bench):
    touch_memory = cache (machine.touch_memory)

    def disk ():
        touch_memory (bench.size (8 << 30))  # What is written goes through the system's memory
        return bench.directory ()

    return puts (bench, disk) + recovery (bench, disk)
