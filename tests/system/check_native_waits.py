#!/usr/bin/python3 -B
"""check_native_waits: on three members with persistence and authentication, a reload ends the watches and lock waits of a
user who has lost the permission, and queues stay exempt from a map's TTL through restarts and restores.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os

from check_cluster_keys import context_of, tool
from cluster import PATIENCE, check, main, say, wait, zgp
from secured import SecuredSite


def value_of(peer, *request):
    reply = peer.ask(*request)
    check(reply.status == zgp.OK, "%r is answered with %r" % (request, reply))
    return reply.value


def park(peer, *request):
    record = peer.request(*request)
    peer.send(zgp.body(record))
    return peer, record[0]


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
        primary = site.primary(b"door")
        wait("all lock requests are queued", lambda: primary.ask(5, "STATS").value["lock_waiters"] == len(peers), 20)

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
        value_of(admin, "UNLOCK", "orders", b"door", token)
        value_of(admin, "LOCK", "orders", b"door", None, {"wait": 10000})
        value_of(admin, "PUT", "news", b"today", b"rain")
        check(b"rain" in allowed[0].wait([allowed[1]])[0].value[1][0], "the permitted watch has ended too")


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


def scenario():
    with SecuredSite() as site:
        site.serve()
        keep_queues(site)
        say("the queues are still queues")
        with connect(site) as admin:
            revoke_while_waiting(site, admin)


main("native queues and waiting requests", scenario, 120)
