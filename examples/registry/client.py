# client.py ENDPOINT NAME...: sends each name to the broker, and prints the replies.
# SPDX-License-Identifier: MPL-2.0
import sys

import zmq

socket = zmq.Context().socket(zmq.REQ)
socket.setsockopt(zmq.REQ_RELAXED, 1)    # Allow a resend
socket.setsockopt(zmq.REQ_CORRELATE, 1)  # Discard late replies
socket.setsockopt(zmq.LINGER, 0)
socket.connect(sys.argv[1])

for name in sys.argv[2:]:
    for timeout in 500, 500, 1000, 1000, 2000, 2000, 4000, 4000:
        socket.setsockopt(zmq.RCVTIMEO, timeout)  # poll() would also report a late reply, which recv() then discards
        socket.send_string(name)
        try:
            print(socket.recv_string())
            break
        except zmq.Again:
            continue
    else:
        sys.exit("no reply in 15 s: check that the broker and a worker are running")
