# client.py ENDPOINT BLOCK...: asks a router for blocks, and prints the replies.
# SPDX-License-Identifier: MPL-2.0
import sys

import zmq

socket = zmq.Context().socket(zmq.REQ)
socket.setsockopt(zmq.LINGER, 0)
socket.connect(sys.argv[1])
for block in sys.argv[2:]:
    socket.send_string(block)
    if not socket.poll(15_000):
        sys.exit("no reply in 15 s: check that the router and its workers are running")
    print(socket.recv_string())
