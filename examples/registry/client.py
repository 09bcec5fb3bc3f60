# client.py ENDPOINT NAME...: sends each name to the broker, and prints the replies.
# SPDX-License-Identifier: MPL-2.0
import sys

import zmq


def connect() -> "zmq.Socket[bytes]":
    new: zmq.Socket[bytes] = zmq.Context.instance().socket(zmq.REQ)
    new.setsockopt(zmq.LINGER, 0)
    new.connect(sys.argv[1])
    return new


socket = connect()
for name in sys.argv[2:]:
    for timeout in 500, 500, 1000, 1000, 2000, 2000, 4000, 4000:
        socket.send_string(name)
        if socket.poll(timeout):  # Unlike RCVTIMEO, this timeout does not start over after a signal
            print(socket.recv_string())
            break
        socket.close()  # A new socket has no queued requests, and gets no late replies
        socket = connect()
    else:
        sys.exit("no reply in 15 s: check that the broker and a worker are running")
