"""progress_remote: a worker on another machine, for the condition "silent client". It waits for Redis jobs on several
connections and prints each one that arrives. When it reads a line, it takes a native job and the leadership, keeps both, and
prints "holding". It ends with its input.

    progress_remote.py KEY_FILE CERTIFICATE REDIS_QUEUE NATIVE_QUEUE ELECTION ADDRESS...

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import sys
import threading

from progress_clients import Access, Redis, Setback
from progress_workload import LEASE

CONNECTIONS = 3


def pop(access, queue):
    client = Redis(access)
    with contextlib.suppress(Setback):
        while True:
            os.write(1, client("BRPOP", queue, 0)[1] + b"\n")


def main(key_file, certificate, redis_queue, native_queue, election, *addresses):
    access = Access(addresses, key_file, certificate)
    for first in range(CONNECTIONS):
        rotated = Access(addresses[first:] + addresses[:first], key_file, certificate)
        threading.Thread(target=pop, args=(rotated, redis_queue), daemon=True).start()
    grid = access.native()
    sys.stdin.readline()
    grid.queue(native_queue, lease=LEASE).take()
    with grid.map("watched").watch(), grid.election(election, lease=LEASE):
        os.write(1, b"holding\n")
        sys.stdin.read()
        os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
