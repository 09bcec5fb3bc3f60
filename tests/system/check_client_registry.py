#!/usr/bin/python3 -B
"""check_client_registry: kept entries and followed tables of all five clients meet refusals, a full map, an expired cursor,
the size limit, restored disks and a partial outage. The clients go through each situation together.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import itertools
import os
import pathlib
import shutil
import tempfile
import time

from check_cluster_keys import tool
from cluster import PATIENCE, STRICT, check, main, say, wait, zgp
from registrants import Registrants, commands
from secured import HOSTS, SecuredSite

#  A table is stale within 5 s. The rest is for a loaded machine.
STALE_SECONDS = 5 if STRICT else 5 + 2
#  A frozen member stays in the view, and a few large values push a cursor out of the history.
SETTINGS = {"cluster.detection": 60000, "memory.history": 1 << 20}
MAPS = "loose", "full", "services", "large", "busy", "restored"


def run(peer, *request):
    reply = peer.ask(*request)
    check(reply.status == zgp.OK, "%s is answered with %r" % (request[:3], reply))
    return reply.value


def check_refusals(site, clients):
    site.tool("map", "create", "loose", "--mode", "ap")
    for map_name, status in ("secret", zgp.DENIED), ("loose", zgp.NOT_IN_AP_MODE):
        clients.open(map_name)
        clients.expect("both report %s" % zgp.STATUSES[status], is_up=False, entry_status=status, is_stale=True,
                       table_status=status)


def rejects_new_key(peer, key):
    """A full map still lets an entry be overwritten, so one that was accepted must go before the next attempt."""
    status = peer.ask("PUT", "full", key, "x").status
    if status == zgp.OK:
        run(peer, "DEL", "full", key)
    return status == zgp.NOMEM


def check_full_map(site, peer, clients):
    run(peer, "PUT", "full", "config/a", "1")
    site.tool("map", "set", "full", "max_bytes", "1B", "--yes")
    wait("every member enforces the limit",
         lambda: all(rejects_new_key(peer, "workers/" + name) for name in clients.programs), 30)
    clients.open("full")
    clients.expect("entries report NOMEM, and tables work", is_up=False, entry_status=zgp.NOMEM, is_stale=False,
                   table={"config/a": "1"})
    site.tool("map", "set", "full", "max_bytes", "0")
    clients.expect("entries are stored once there is room", is_up=True, entry_status=0)
    check(all(run(peer, "GET", "full", "workers/" + name) == b"here" for name in clients.programs), "an entry is missing")


def check_expired_cursor(site, peer, clients):
    def count_expired():
        return sum(node.ask(20, "STATS").value["watch_expired"] for node in site.living)

    for key in "same", "changed", "removed":
        run(peer, "PUT", "services", "config/" + key, "old")
    clients.open("services")
    clients.expect("tables are synced", is_up=True, is_stale=False, changes=3)
    with clients.frozen():
        #  A request that was already waiting gets only the first of these changes, which is no difference.
        cursor = run(peer, "CHANGES", "services")[0]
        for _ in range(3):
            run(peer, "PUT", "services", "config/same", "old")
        wait("the waiting requests have ended", lambda: not any(
            node.ask(20, "STATS").value["watchers"] for node in site.living), 30)
        for _ in range(40):
            run(peer, "PUT", "services", "config/changed", bytes(1 << 16))
        run(peer, "PUT", "services", "config/changed", "new")
        run(peer, "PUT", "services", "config/added", "new")
        run(peer, "DEL", "services", "config/removed")
        check(peer.ask("CHANGES", "services", None, cursor).status == zgp.CURSOR_EXPIRED, "the history is too long")
        before = count_expired()
    clients.expect("tables report only the three differences", is_up=True, is_stale=False, table_status=0, changes=6,
                   table={"config/same": "old", "config/changed": "new", "config/added": "new"})
    check(count_expired() >= before + len(clients.programs), "not every client has seen its cursor expire")


def check_table_near_its_limit(peer, clients):
    """The map never has more than 90 keys, but a paused follower gets the changes one partition at a time."""
    old, new = ({"config/%s%d" % (name, number): "1" for number in range(90)} for name in ("old", "new"))
    for key in old:
        run(peer, "PUT", "large", key, "1")
    clients.open("large")
    clients.expect("tables are synced", is_stale=False, table=old)
    for _ in range(3):
        with clients.frozen():
            for key in old:
                run(peer, "DEL", "large", key)
            for key in new:
                run(peer, "PUT", "large", key, "1")
        clients.expect("tables have the other keys", is_stale=False, table=new)
        old, new = new, old


def check_restored_disks(site, peer, clients):
    """The snapshots have ordinary values under the owners' keys, which nobody has written since the owners took over."""
    keys = ["workers/" + name for name in clients.programs]

    def copy_disks(source, target):
        for node in site.living:
            node.kill()
        for name in site.names:
            #  Files are overwritten in place, because a member rejects a directory that was copied.
            for path in pathlib.Path(site.path(name + target)).glob("*"):
                if not os.path.exists(os.path.join(site.path(name + source), path.name)):
                    path.unlink()
            shutil.copytree(site.path(name + source), site.path(name + target), dirs_exist_ok=True)
        site.serve()

    for key in keys:
        run(peer, "PUT", "restored", key, "older")
    copy_disks("", ".saved")
    clients.open("restored")
    clients.expect("entries are up", is_up=True)
    copy_disks(".saved", "")
    wait("the owners have put their entries back", lambda: all(
        peer.ask("GET", "restored", key).value == b"here" for key in keys), 30)
    clients.expect("entries are up again", is_up=True, entry_status=0)


def check_partial_outage(site, peer, clients):
    """The map stays busy throughout, so the tables never get an empty reply and cannot rely on one."""
    state = site.newest()
    lost = next(node for node in site.serving() if node.name not in ("n1", state["coordinator"]))
    key = next(key for key in (b"config/%d" % number for number in itertools.count()) if site.primary(key) is not lost)
    values = map(str, itertools.count())

    def others_while_busy(**wanted):
        run(peer, "PUT", "busy", key, next(values))
        return clients.others(**wanted)

    run(peer, "PUT", "busy", key, "first")
    clients.open("busy")
    clients.expect("tables are synced", is_stale=False)
    lost.pause()
    #  The clock is read before the request, so a slow answer cannot make this check fail.
    deadline = time.monotonic() + STALE_SECONDS
    while True:
        is_late = time.monotonic() > deadline
        if not (synced := others_while_busy(is_stale=True)):
            break
        check(not is_late, "these tables are not stale after %d s: %s" % (STALE_SECONDS, synced))
        time.sleep(0.02)
    say("tables are stale")
    for value in "second", "third":
        run(peer, "PUT", "busy", key, value)
        clients.expect("changes of other partitions still arrive", is_stale=True, table={key.decode(): value})
    lost.resume()
    wait("busy tables are synced again", lambda: not others_while_busy(is_stale=False, table_status=0), 30)
    clients.expect("entries are up", is_up=True)


def add_worker(site):
    """Returns a URL with the secret of a new user, who may use every map of this test except "secret"."""
    key_file, first = site.path("worker.key"), site.nodes["n1"]
    tool("keys", "user", "worker", *("read,write:" + name for name in MAPS),
         "--dir", site.keys, "--members", HOSTS, "--key", key_file)
    with open(key_file, encoding="ascii") as file:
        secret = next(line.split()[1] for line in file if line.startswith("secret"))
    return "zgrids://worker:%s@%s:%d/?ca=%s/tls.crt" % (secret, first.host, first.client_port, site.keys)


def check_lazy_start(site, stack, clients, command, url):
    """With a secret in its URL, the C client has to learn the cluster's key from a server that does not run yet."""
    rejected = Registrants()
    with contextlib.ExitStack() as own_stack:
        if os.path.exists(os.path.join(site.keys, "tls.crt")):  # Otherwise `serve` skips the test.
            clients.start(stack, {"C": command}, url)
            rejected.start(own_stack, {"C": command}, url.replace("worker:", "nobody:"))
        for group in clients, rejected:
            group.open("services")
            group.expect("a lazy client starts without servers", is_up=False, entry_status=0, is_stale=True, table_status=0)
        site.serve()
        clients.expect("it connects once they run", is_up=True, is_stale=False)
        rejected.expect("an unknown user is denied", is_up=False, entry_status=zgp.DENIED, table_status=zgp.DENIED)


def scenario():
    with contextlib.ExitStack() as stack:
        installed = dict(commands(stack.enter_context(tempfile.TemporaryDirectory())))
        site = stack.enter_context(SecuredSite(SETTINGS, copies=1))
        clients, url = Registrants(), add_worker(site)
        if "C" in installed:
            check_lazy_start(site, stack, clients, installed.pop("C"), url)
        else:
            site.serve()
        clients.start(stack, installed, url)
        peer = stack.enter_context(zgp.Peer(site.context, site.nodes["n1"].endpoint, 20 * PATIENCE))
        check_refusals(site, clients)
        check_full_map(site, peer, clients)
        check_expired_cursor(site, peer, clients)
        check_table_near_its_limit(peer, clients)
        check_partial_outage(site, peer, clients)
        check_restored_disks(site, peer, clients)


if __name__ == "__main__":
    main("kept entries and followed tables in trouble", scenario, 240)
