#!/usr/bin/python3
"""subscriber: listens to a channel with a plain SUB socket, written from doc/reference/protocol.md section 15 alone.
Usage: subscriber.py ENDPOINT CHANNEL COUNT. Servers with keys: ZGRID_CURVE=$(zgrid keys show --z85)
SPDX-License-Identifier: MPL-2.0
"""
import os
import sys

import msgpack
import zmq

for option, key in map(str.split, os.environ.get("ZGRID_CURVE", "").splitlines()):
    zmq.Context.instance().setsockopt(getattr(zmq, option[len("ZMQ_"):]), key.encode())  # Of all its sockets


def records(frame):
    unpacker = msgpack.Unpacker(raw=False)
    unpacker.feed(frame[3:])  # Behind the signature
    return list(unpacker)


def main(endpoint, channel, count):
    context = zmq.Context.instance()
    asker = context.socket(zmq.REQ)
    asker.connect(endpoint)
    asker.send(b"ZG\x01" + msgpack.packb([1, "HELLO"]))
    if not asker.poll(20000):  # ZeroMQ neither reports nor retries a rejected key.
        asker.close(linger=0)
        sys.exit("no reply in 20 s: check that the server is running and accepts the key in ZGRID_CURVE")
    hello = records(asker.recv())[0][2]
    sub = context.socket(zmq.SUB)
    sub.sndhwm = 0
    sub.connect(hello["pubsub"])
    sub.subscribe(b"c%s\0" % channel.encode())
    token = b"s%s\0" % os.urandom(8).hex().encode()
    sub.subscribe(token)
    numbers = {}
    while count:
        topic, body = sub.recv_multipart()
        if topic == token:  # All members know the subscription now
            print("listening", flush=True)
        elif not records(body):
            print("messages may have been lost", flush=True)
        for publisher, name, number, message in records(body):
            lost = number - numbers.get(publisher, number - 1) - 1
            numbers[publisher] = number
            print("%s: %s%s" % (name.decode(), message.decode(), " (%d lost)" % lost if lost else ""))
            count -= 1


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
