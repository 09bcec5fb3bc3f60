#!/usr/bin/python3 -B
"""check_native_waits: on three members with persistence and authentication, a reload ends the watches and lock waits of a
user who has lost the permission, queues stay exempt from a map's TTL through restarts and restores, and `zgrid queue` obeys
--timeout during an outage.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import socket
import subprocess
import time

from check_cluster_keys import context_of, tool
from cluster import BUILD, PATIENCE, check, main, say, wait, zgp
from secured import SecuredSite


def value_of(peer, *request):
    reply = peer.ask(*request)
    check(reply.status == zgp.OK, "%r is answered with %r" % (request, reply))
    return reply.value


def park(peer, *request):
    record = peer.request(*request)
    peer.send(zgp.body(record))
    return peer, record[0]


def park_redis_lock(site, node, stack):
    """Returns the stream on which the reply to DM.LOCK arrives."""
    with open(site.app_key, encoding="ascii") as file:
        login = dict(line.split(None, 1) for line in file)
    client = stack.enter_context(socket.create_connection((node.host, node.client_port), 20 * PATIENCE))
    replies = stack.enter_context(client.makefile("rb"))
    client.sendall(b"AUTH app %s\r\nDM.LOCK orders door 60\r\n" % login["secret"].strip().encode())
    check(replies.readline() == b"+OK\r\n", "the Redis client cannot log in")
    return replies


def storage_endpoint(peer, key):
    routes = value_of(peer, "ROUTES")
    at = 2 * zgp.partition_of(key, routes["partitions"])
    return routes["endpoints"][int.from_bytes(routes["owners"][at:at + 2], "big")]


def revoke_while_waiting(site, admin):
    token = value_of(admin, "LOCK", "orders", b"door", None, {"ex": 600})
    context = context_of(site.app_key)
    routers = [node.endpoint for node in site.living]
    with contextlib.ExitStack() as stack:
        stack.callback(context.destroy)
        peers = [stack.enter_context(zgp.Peer(context, endpoint, 20 * PATIENCE))
                 for endpoint in [*routers, storage_endpoint(admin, b"door")]]
        parked = [park(peer, "LOCK", "orders", b"door", None, {"ex": 600, "wait": 60000}) for peer in peers]
        for peer in peers[:len(routers)]:
            cursor = value_of(peer, "CHANGES", "orders")[0]
            parked.append(park(peer, "CHANGES", "orders", None, cursor, {"wait": 60000}))
        allowed = park(peers[0], "CHANGES", "news", None, value_of(peers[0], "CHANGES", "news")[0], {"wait": 60000})
        redis_waiters = [park_redis_lock(site, node, stack) for node in site.living]
        waiters = len(peers) + len(redis_waiters)
        primary = site.primary(b"door")
        wait("all lock requests are queued", lambda: primary.ask(5, "STATS").value["lock_waiters"] == waiters, 20)

        users = os.path.join(site.keys, "users")
        with open(users, encoding="ascii") as file:
            text = file.read()
        with open(users, "w", encoding="ascii") as file:
            file.write(text.replace("lock:*", "lock:news"))
        for endpoint in routers:
            tool("--server", endpoint, "--key", site.admin_key, "reload")
        for peer, number in parked:
            reply = peer.wait([number])[0]
            check(reply.status == zgp.DENIED, "a waiting request ends with %r" % (reply,))
        for replies in redis_waiters:
            line = replies.readline()
            check(line.startswith(b"-NOPERM"), "a waiting DM.LOCK ends with %r" % line)
        value_of(admin, "UNLOCK", "orders", b"door", token)
        value_of(admin, "LOCK", "orders", b"door", None, {"wait": 10000})
        value_of(admin, "PUT", "news", b"today", b"rain")
        check(b"rain" in allowed[0].wait([allowed[1]])[0].value[1][0], "the permitted watch has ended too")


def remove_user_while_waiting(site, admin):
    """Without a reply, a client would take the closed connection for an outage, and wait for its end."""
    value_of(admin, "LOCK", "news", b"door", None, {"ex": 600})
    context = context_of(site.app_key)
    with contextlib.ExitStack() as stack:
        stack.callback(context.destroy)

        def as_app(endpoint):
            return stack.enter_context(zgp.Peer(context, endpoint, 20 * PATIENCE))
        routers = [node.endpoint for node in site.living]
        cursor = value_of(admin, "CHANGES", "news")[0]
        parked = [park(as_app(endpoint), "CHANGES", "news", None, cursor, {"wait": 60000}) for endpoint in routers]
        parked.append(park(as_app(storage_endpoint(admin, b"door")), "LOCK", "news", b"door", None, {"wait": 60000}))
        for peer, _ in parked:
            value_of(peer, "PING")
        users = os.path.join(site.keys, "users")
        with open(users, encoding="ascii") as file:
            others = [line for line in file if not line.startswith("app ")]
        with open(users, "w", encoding="ascii") as file:
            file.writelines(others)
        site.tool("reload")
        for peer, number in parked:
            reply = peer.wait([number])[0]
            check(reply.status == zgp.DENIED and "revoked" in repr(reply), "a removed user gets %r" % (reply,))


def check_marks(peer, when):
    """The queue `leased` has no waiting job, so a plain push shows whether its key is still a queue."""
    value_of(peer, "UPDATE", "cache", b"leased", ["RPUSH", "late"])
    ttls = [value_of(peer, "TTL", "cache", key) for key in (b"waiting", b"leased", b"plain")]
    check(ttls[0] == ttls[1] == -1 and ttls[2] > 0, "%s, the TTLs are %r" % (when, ttls))
    value_of(peer, "UPDATE", "cache", b"leased", ["RPOP"])


def connect(site):
    return zgp.Peer(site.context, site.living[0].endpoint, 20 * PATIENCE)


def is_idle_proof(site, peer):
    """Waits until the idle timeout has removed the ordinary list, and returns whether the queues have stayed."""
    site.admin("map", "cache", "idle", "1000")
    wait("the idle list is removed", lambda: peer.ask("SIZE", "cache").value < 3, 30)
    return all(peer.ask("EXISTS", "cache", key).status == zgp.OK for key in (b"waiting", b"leased"))


def keep_queues(site):
    site.admin("map", "cache", "ttl", "3600000")
    for key in "waiting", "leased":
        site.tool("--map", "cache", "queue", "push", key, "job")
    site.tool("--map", "cache", "queue", "take", "leased", "--lease", "30m")
    with connect(site) as peer:
        value_of(peer, "UPDATE", "cache", b"plain", ["RPUSH", "cached"])
    site.tool("backup", site.path("backup"))
    site.end(*site.names)
    site.serve()
    with connect(site) as peer:
        check_marks(peer, "after a restart")
        value_of(peer, "DESTROY", "cache")
        site.tool("restore", site.path("backup"))
        check_marks(peer, "after a restore")
        value_of(peer, "DESTROY", "cache")
        site.tool("--map", "cache", "restore", site.path("backup"))
        check(is_idle_proof(site, peer), "restoring one map has turned a queue into an ordinary list")


def give_up_in_time(site):
    def ask(*words, code=0):
        return site.tool("--timeout", "20s", "queue", *words, code=code)

    ask("push", "jobs", "a", "b")
    done, stuck = (ask("take", "jobs").split()[0] for _ in range(2))
    ask("extend", "jobs", done, "10m")
    ask("ack", "jobs", done)
    ask("ack", "jobs", done, code=1)
    primary = site.primary(b"jobs")
    site.end(*(name for name, node in site.nodes.items() if node is not primary))
    for words in ("ack", "jobs", stuck), ("extend", "jobs", stuck, "1m"):
        began = time.monotonic()
        finished = subprocess.run([os.path.join(BUILD, "zgrid"), "--server", primary.endpoint, "--key", site.admin_key,
                                   "--timeout", "1s", "queue", *words], check=False)
        check(finished.returncode and time.monotonic() - began < 20, "queue %s ignores --timeout" % words[0])


def scenario():
    with SecuredSite() as site:
        site.serve()
        keep_queues(site)
        say("the queues are still queues")
        with connect(site) as admin:
            revoke_while_waiting(site, admin)
            remove_user_while_waiting(site, admin)
        give_up_in_time(site)


main("native queues and waiting requests", scenario, 120)
