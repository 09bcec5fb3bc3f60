#!/usr/bin/python3 -B
"""check_proxies: REQ, DEALER and SUB sockets and the tool work through ROUTER/DEALER and XPUB/XSUB proxies, with a standalone
node and with a cluster that needs CURVE. Only the proxies have a key for that cluster, so no client can bypass them.

SPDX-License-Identifier: MPL-2.0
"""
import json
import os
import select
import subprocess
import tempfile

from cluster import BUILD, PATIENCE, Cluster, check, main, wait, zgp, zmq
from zmq.devices import ThreadProxy

CONTEXT = zmq.Context()


def command(*words):
    return [os.path.join(BUILD, "zgrid"), "--timeout", "30s", *words]


def tool(*words, status=0):
    done = subprocess.run(command(*words), text=True, capture_output=True, check=False)
    check(done.returncode == status, "%r exits with %d: %s" % (words, done.returncode, done.stderr))
    return done.stderr if status else done.stdout


def start_proxy(server, options=(), kinds=(zmq.ROUTER, zmq.DEALER)):
    proxy = ThreadProxy(*kinds)
    for option in options:
        proxy.setsockopt_out(*option)
    port = proxy.bind_in_to_random_port("tcp://127.0.6.5")
    proxy.connect_out(server)
    proxy.start()
    return "tcp://127.0.6.5:%d" % port


def connect(endpoint, kind=zmq.DEALER):
    return zgp.Peer(CONTEXT, endpoint, 30 * PATIENCE, kind)


def send(peer, *requests):
    records = [peer.request(*request) for request in requests]
    peer.send(zgp.body(*records))
    return [record[0] for record in records]


def check_sockets(proxy):
    for endpoint in proxy, start_proxy(proxy):
        for kind in zmq.REQ, zmq.DEALER:
            with connect(endpoint, kind) as peer:
                replies = peer.batch([("PUT", "m", b"%d" % key, b"v") for key in range(20)] + [("GET", "m", b"7")])
                check(replies[-1].value == b"v", "a wrong reply: %r" % (replies[-1],))
    with connect(proxy) as one, connect(proxy) as two:
        #  Both use the same request IDs
        ids = [[send(peer, ("INCR", "m", key, step))[0] for _ in range(100)]
               for peer, key, step in ((one, b"a", 1), (two, b"b", 2))]
        for peer, step in (one, 1), (two, 2):
            check([reply.value for reply in peer.wait(ids[0])] == list(range(step, 101 * step, step)), "replies are mixed up")
        token = one.ask("TRYLOCK", "m", b"lock", None, {"ex": 600}).value
        lock, read = send(two, ("LOCK", "m", b"lock", None, {"wait": 60000}), ("GET", "m", b"a"))
        check(two.wait([read])[0].value == b"100", "a waiting LOCK holds back the other replies")
        one.ask("UNLOCK", "m", b"lock", token)
        check(two.wait([lock])[0].status == zgp.OK, "the lock does not pass on")
        cursor = two.ask("CHANGES", "m", b"watched").value[0]
        one.ask("PUT", "m", b"watched", b"new")
        wait("the change arrives", lambda: two.ask("CHANGES", "m", None, cursor, {"wait": 1000}).value[1], 30)


def check_cluster_frame(proxy):
    """A message with a cluster frame is executed only by that cluster."""
    with connect(proxy) as peer:
        cluster = peer.ask("HELLO").value["cluster"]
        frame = b"\0cluster" + (cluster.encode() if isinstance(cluster, str) else cluster)
        peer.ask("DEL", "m", b"count")
        record = peer.request("INCR", "m", b"count", 1)
        for wrong in frame[:-1], frame + b"x", frame[:-1] + bytes([frame[-1] ^ 1]):
            peer.send(wrong, zgp.body(record))
            check(b"expected cluster" in peer.receive()[0], "a message for another cluster is not refused")
        peer.send(frame, zgp.body(record))
        check(peer.wait([record[0]])[0].value == 1, "a refused message was executed")


def check_tool(proxy, messages):
    tool("-s", proxy, "put", "k", "v")
    check(tool("-s", proxy, "get", "k") == "v\n" and tool("-s", proxy, "scan") == "k\n", "the entry is missing")
    tool("-s", proxy, "lock", "k", "--", "true")
    tool("-s", proxy, "queue", "push", "q", "job", "--delay", "200ms")
    tool("-s", proxy, "queue", "ack", "q", tool("-s", proxy, "queue", "take", "q", "--wait", "30s").split()[0])
    check("n1" in tool("-s", proxy, "--json", "stats", "--all"), "statistics are missing")
    words = "-s", proxy, "subscribe", "news", "--pubsub", messages, "--count", "1", "--wait", "60s"
    with connect(messages, zmq.SUB) as sub, subprocess.Popen(command(*words), stdout=subprocess.PIPE, text=True) as process:
        sub.socket.subscribe(b"cnews\0")
        wait("both subscribers get a message",
             lambda: tool("-s", proxy, "publish", "news", "hi") and sub.receive(0.1) and process.poll() is not None, 60)
        check(process.stdout.read() == "news\thi\n", "the tool has printed no message")


def check_reconnection(node):
    """Subscribers learn that their proxy has reconnected, even if no message follows. New ones see no gap."""
    with CONTEXT.socket(zmq.XPUB) as front, CONTEXT.socket(zmq.XSUB) as back:
        front.linger = back.linger = 0
        endpoint = "tcp://127.0.6.5:%d" % front.bind_to_random_port("tcp://127.0.6.5")
        back.connect(node.endpoint)

        def relay():
            for source, target in (front, back), (back, front):
                while source.poll(0):
                    target.send_multipart(source.recv_multipart())

        def next_line(output, publishes=False):
            def is_ready():
                relay()
                if publishes:
                    peer.ask("PUBLISH", None, b"alerts", b"hi")
                return select.select([output], [], [], 0)[0]
            wait("the tool prints a line", is_ready, 60)
            return json.loads(output.readline())

        words = "-s", node.endpoint, "--json", "subscribe", "alerts", "--pubsub", endpoint
        with connect(node.endpoint) as peer, subprocess.Popen(command(*words), stdout=subprocess.PIPE, bufsize=0) as process:
            try:
                check(next_line(process.stdout, publishes=True) == {"channel": "alerts", "message": "hi"}, "a gap at the start")
                peer.ask("PUBLISH", None, b"alerts", b"last")
                while (line := next_line(process.stdout)).get("message") != "last":
                    check(line == {"channel": "alerts", "message": "hi"}, line)
                back.disconnect(node.endpoint)
                back.connect(node.endpoint)
                check(next_line(process.stdout) == {"gap": True}, "the subscriber is not told of the gap")
            finally:
                process.kill()


def check_all(node, options=()):
    proxy = start_proxy(node.endpoint, options)
    check_sockets(proxy)
    check_cluster_frame(proxy)
    check_tool(proxy, start_proxy(node.endpoint, options, (zmq.XPUB, zmq.XSUB)))
    return proxy


def check_tracking(proxy):
    """Each client of a proxy before a storage endpoint gets its own invalidations."""
    with connect(proxy) as writer:
        storage = start_proxy(writer.ask("ROUTES").value["endpoints"][0])
        check_cluster_frame(storage)
        with connect(storage) as one, connect(storage) as two:
            for peer in one, two:
                peer.ask("GET", "m", b"a", None, {"track": True})
            writer.ask("DEL", "m", b"a")
            check(all(b"INVALIDATE" in (peer.receive() or [b""])[0] for peer in (one, two)), "an invalidation is missing")


def check_log(node, proxy):
    with connect(proxy) as peer, open(node.log, encoding="utf-8") as log:
        peer.send(b"not a request")
        peer.send(b"\0" * 300, zgp.body([1, "PING"]))
        stats = peer.stats()
        check((stats["foreign"], stats["envelopes"]) == (1, 1), "discarded messages are not counted")
        wait("the server logs the message", lambda: "it has no zgrid request" in log.read(), 30)
        with connect(node.endpoint, zmq.XPUB):
            wait("the server logs a reversed proxy", lambda: "the socket type is not" in log.read(), 30)


def curve_options(key):
    lines = [line.split() for line in tool("keys", "show", key, "--z85").splitlines()]
    return [(getattr(zmq, name[len("ZMQ_"):]), value.encode()) for name, value in lines]


def secured(folder):
    keys, admin, app = (os.path.join(folder, name) for name in ("keys", "admin.key", "app.key"))
    tool("keys", "new", keys, "--members", "127.0.0.1", "--key", admin)
    tool("keys", "user", "app", "read,write,lock:m", "read,write,lock:default", "publish,subscribe:*", "monitor",
         "--dir", keys, "--members", "127.0.0.1", "--key", app)
    context = zmq.Context()
    for option in curve_options(admin):
        context.setsockopt(*option)
    with Cluster(partitions=8, sets={"node.keys": keys, "cluster.name": "orders"}, context=context) as cluster:
        proxy = check_all(cluster.up(3).nodes["n1"], curve_options(app))
        with connect(proxy) as peer:
            check(peer.ask("GET", "private", b"k").status == zgp.DENIED, "a client has more permissions than its proxy")
        for name in "orders", "staging":
            tool("-s", proxy + "?cluster=" + name, "context", "add", name)
        check('"orders"' in tool("--context", "staging", "del", "k", status=5), "the error does not name the cluster")
        tool("--context", "orders", "get", "k")


def scenario():
    with Cluster(partitions=8, sets={"node.peer": "", "storage.actors": 1}) as cluster:
        cluster.add("n1")
        node = cluster.nodes["n1"]
        node.start().ready()
        proxy = check_all(node)
        check_tracking(proxy)
        check_reconnection(node)
        check_log(node, proxy)
    with tempfile.TemporaryDirectory() as folder:
        os.environ["XDG_CONFIG_HOME"] = folder
        secured(folder)


main("ZeroMQ proxies", scenario)
