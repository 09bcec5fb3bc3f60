# router.py ENDPOINT: sends each request to a worker that holds its block, or else to the one that holds the fewest.
# SPDX-License-Identifier: MPL-2.0
import sys
from collections import Counter
from contextlib import suppress
from typing import Optional

import zgrid
import zmq

PREFIX = "worker/"


def log_commit(changes: list[zgrid.Change]) -> None:
    for (kind, key), count in Counter((change.kind, change.key) for change in changes).items():
        print(kind, key, "changes:", count, flush=True)


def choose(workers: zgrid.Table, block: bytes) -> Optional[str]:
    if not workers.stale and not any(block in rows for rows in workers.values()):
        workers.sync(timeout=0.5)  # A worker may have stored the block a moment ago.
    ranking = [(block not in rows, len(rows), key) for key, rows in workers.items()]
    return min(ranking)[2] if ranking else None


context, poller = zmq.Context(), zmq.Poller()
frontend = context.socket(zmq.ROUTER)
frontend.bind(sys.argv[1])
poller.register(frontend, zmq.POLLIN)
backends: dict[str, "zmq.Socket[bytes]"] = {}

with zgrid.Grid() as grid, grid.map("index").follow(PREFIX, rows=True, on_commit=log_commit) as workers:
    workers.sync()
    while True:
        for socket, _ in poller.poll():
            message = socket.recv_multipart()
            if socket is not frontend:
                frontend.send_multipart(message)
            elif key := choose(workers, message[-1]):
                if key not in backends:
                    backends[key] = context.socket(zmq.DEALER)
                    backends[key].connect(key.removeprefix(PREFIX))
                    poller.register(backends[key], zmq.POLLIN)
                with suppress(zmq.Again):  # The worker's queue is full, so the client will time out.
                    backends[key].send_multipart(message, zmq.NOBLOCK)
            else:
                frontend.send_multipart([*message[:-1], b"no workers"])
        for gone in [key for key in backends if key not in workers]:
            poller.unregister(backends[gone])
            backends.pop(gone).close(linger=0)
