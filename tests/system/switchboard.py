"""switchboard: a relay for the native protocol that chooses a server for each message. It lets a test place a restart
exactly between two requests of a client, which a real restart hits only by chance.

SPDX-License-Identifier: MPL-2.0
"""
import threading

import zmq

from cluster import zgp


class Switchboard:
    """`choose` gets the operations that a connection has sent so far, the newest last, and returns the endpoint for the
    newest. `edit` may change each reply record in place."""

    def __init__(self, choose, edit=lambda record: None):
        self.choose, self.edit = choose, edit
        self.context = zmq.Context()
        self.front = self.context.socket(zmq.ROUTER)
        #  A listener keeps the linger that it was bound with. With the default, a reply to a client that has just left
        #  can block the context's termination forever.
        self.front.linger = 0
        self.endpoint = "tcp://127.0.0.1:%d" % self.front.bind_to_random_port("tcp://127.0.0.1")
        self.poller = zmq.Poller()
        self.poller.register(self.front, zmq.POLLIN)
        self.history, self.links, self.clients = {}, {}, {}
        self.closing = threading.Event()
        self.thread = threading.Thread(target=self._run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.closing.set()
        self.thread.join()
        self.context.destroy(linger=0)

    def _forward(self, client, body, *attachments):
        history = self.history.setdefault(client, [])
        history += [record[1] for record in zgp.records_of(body)]
        route = client, self.choose(history)
        if route not in self.links:
            link = self.links[route] = self.context.socket(zmq.DEALER)
            link.connect(route[1])
            self.clients[link] = client
            self.poller.register(link, zmq.POLLIN)
        self.links[route].send_multipart([body, *attachments])

    def _return(self, link):
        body, *attachments = link.recv_multipart()
        records = zgp.records_of(body)
        for record in records:
            self.edit(record)
        self.front.send_multipart([self.clients[link], zgp.body(*records), *attachments])

    def _run(self):
        while not self.closing.is_set():
            for ready, _ in self.poller.poll(50):
                if ready is self.front:
                    self._forward(*self.front.recv_multipart())
                else:
                    self._return(ready)
