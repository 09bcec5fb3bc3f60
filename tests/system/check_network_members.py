#!/usr/bin/python3 -B
"""check_network_members: three members with persistence recover from dead connections and from an outage, and client-side
caches are flushed whenever an invalidation may have been lost.

SPDX-License-Identifier: MPL-2.0
"""
import os
import re
import subprocess
import sys
import time

import sandbox
from cluster import BUILD, PATIENCE, SOURCE, check, free_ports, main, rounds, say, wait
from storage import Site

sys.path.insert(0, os.path.join(SOURCE, "tests", "redis"))
from wire import Closed, Wire, plain, request  # noqa: E402

KEYS = ["key%d" % number for number in range(24)]  # Every storage actor owns some
OUTAGE = 7  # Seconds. TCP's own next retransmission would come more than 5 s after its end


def redis(node):
    return Wire((node.host, node.client_port), 20 * PATIENCE)


def write_all(node, value):
    with redis(node) as client:
        client.send(b"".join(request("SET", key, value) for key in KEYS))
        return all(plain(client.reply()) == b"OK" for _ in KEYS)


class Cache:
    """The keys that a Redis client with CLIENT TRACKING may still serve."""

    def __init__(self, node):
        self.client, self.keys = redis(node), set()
        self.ask("HELLO", 3)
        check(self.ask("CLIENT", "TRACKING", "ON") == b"OK", "CLIENT TRACKING has failed")

    def ask(self, *words):
        reply = self.client.ask(*words)
        while reply[0] == b">":
            invalid = plain(reply)[1]
            self.keys = self.keys - {key.decode() for key in invalid} if invalid else set()
            reply = self.client.reply()
        return plain(reply)

    def size(self):
        self.ask("PING")
        return len(self.keys)

    def fill(self):
        def is_full():
            for key in set(KEYS) - self.keys:
                self.ask("GET", key)
                self.keys.add(key)
            return self.size() == len(KEYS)
        wait("all keys are cached", is_full, 15)


def messages_flow(nodes):
    """True if a message from each member reaches a subscriber of each member."""
    subscribers = [redis(node) for node in nodes]
    try:
        for subscriber in subscribers:
            subscriber.ask("SUBSCRIBE", "channel")
            subscriber.patience(0.3 * PATIENCE)
        for node in nodes:
            with redis(node) as publisher:
                publisher.ask("PUBLISH", "channel", "text")
        return all(subscriber.reply() for subscriber in subscribers for _ in nodes)
    except (OSError, Closed):  # A member without a quorum disconnects its clients
        return False
    finally:
        for subscriber in subscribers:
            subscriber.close()


def wait_for_service(nodes, seconds):
    began = time.monotonic()
    wait("writes and messages at every member", lambda: messages_flow(nodes) and all(write_all(node, 1) for node in nodes),
         seconds)
    check(time.monotonic() < began + seconds * PATIENCE, "the members took more than %d s" % seconds)
    return time.monotonic() - began


def check_redis_keepalive(node):
    with redis(node) as client:
        client.ask("PING")
        ends = "sport = :%d and dport = :%d" % (node.client_port, client.socket.getsockname()[1])
        timer = wait("the keepalive timer runs", lambda: re.search(
            r"keepalive,(?:(\d+)min)?", subprocess.check_output(["ss", "-tnoH", ends], text=True)), 5)
        check(int(timer.group(1) or 0) < 5, "the first probe of a Redis client comes after 300 s")


def restore(site, nodes, cache):
    """Both kinds of cache hold the absence of keys that the restore brings back."""
    def tool(*words):
        subprocess.run([os.path.join(BUILD, "zgrid"), "-s", nodes[0].endpoint, *words], check=True, stdout=subprocess.DEVNULL)

    def read_near():
        print("0 near key 0 0", file=near.stdin, flush=True)
        return near.stdout.readline().split()[1:]
    tool("--map", "near", "put", "key", "7")
    tool("backup", site.path("backup"))
    tool("--map", "near", "del", "key")
    cache.ask("FLUSHALL")
    with subprocess.Popen([os.path.join(BUILD, "tests", "system", "c_client"), nodes[0].endpoint], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as near:
        cache.fill()
        check(read_near() == ["nothing"], "the deleted key is found")
        tool("restore", site.path("backup"))
        wait("the caches are flushed after a restore", lambda: cache.size() == 0 and read_near() == ["ok", "7"], 2)


def reset_mesh(nodes, cache, mesh_port):
    cache.fill()
    sandbox.filter_packets("tcp sport %d reject with tcp reset" % mesh_port)
    check(write_all(nodes[1], 2), "writes fail while only the mesh is down")
    sandbox.filter_packets()
    wait("the cache is flushed after a reset", lambda: cache.size() == 0, 2)


def interrupt(nodes, cache):
    """Only this test's own connections to the client ports pass."""
    cache.fill()
    ports = ", ".join(str(node.client_port) for node in nodes)
    sandbox.filter_packets("tcp sport { %s } accept" % ports, "tcp dport { %s } accept" % ports, "meta l4proto tcp drop")
    began = time.monotonic()
    wait("the cache is flushed at a member that is cut off", lambda: cache.size() == 0, 2)
    time.sleep(max(0, began + OUTAGE - time.monotonic()))
    sandbox.filter_packets()
    say("the members work %.1f s after an outage" % wait_for_service(nodes, 5))


def forget_connections(site, nodes):
    pids, ports = {node.process.pid for node in nodes}, sandbox.listening_ports()
    dead = {end for end in sandbox.connections() if end[0] in pids and end[2] in ports}  # The ends that connect
    check(len(dead) >= 18, "the control, data or mesh connections are missing")
    sandbox.forget(dead)
    began = time.monotonic()
    wait("every dead connection is closed", lambda: not dead & sandbox.connections(), 25)
    wait_for_service(nodes, 5)
    say("%d dead connections were replaced in %.1f s" % (len(dead), time.monotonic() - began))
    site.wait_safe(3)
    sandbox.filter_packets()


def scenario():
    with Site(profile="lan") as site:
        nodes = list(site.nodes.values())
        mesh_port = free_ports(nodes[0].host, 1)[0]
        for node in nodes:
            site.begin(node.name, "--set", "pubsub.mesh_endpoint=tcp://%s:%d" % (node.host, mesh_port))
        for node in nodes:
            node.ready()
        site.wait_safe(3)
        check_redis_keepalive(nodes[0])
        cache = Cache(nodes[0])
        wait_for_service(nodes, 10)
        restore(site, nodes, cache)
        for _ in range(rounds(1)):
            reset_mesh(nodes, cache, mesh_port)
            interrupt(nodes, cache)
            site.wait_safe(3)
            forget_connections(site, nodes)


sandbox.enter()
main("members with dead connections", scenario)
