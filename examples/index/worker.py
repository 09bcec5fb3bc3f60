# worker.py NAME [BLOCK...]: serves blocks, and publishes which ones it holds in an owned table.
# SPDX-License-Identifier: MPL-2.0
import signal
import sys

import zgrid
import zmq

CAPACITY = 100_000

signal.signal(signal.SIGTERM, lambda *_: sys.exit())
name, *blocks = sys.argv[1:]
socket = zmq.Context().socket(zmq.REP)
socket.bind("tcp://127.0.0.1:*")
endpoint = socket.getsockopt_string(zmq.LAST_ENDPOINT)

with zgrid.Grid() as grid, grid.map("index").own(f"worker/{endpoint}", ttl=5) as mine:
    mine.load({block: "in memory" for block in blocks})
    mine.wait_up()
    print(name, "is ready", flush=True)
    while True:
        block = socket.recv_string()
        is_hit = block in mine
        if not is_hit:  # A real worker would compute or fetch the block here.
            if len(mine) >= CAPACITY:
                mine.popitem()
            mine[block] = "in memory"
        socket.send_string(f"{block}: {'hit' if is_hit else 'miss'} on {name}")
