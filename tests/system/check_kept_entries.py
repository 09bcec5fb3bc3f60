#!/usr/bin/python3 -B
"""check_kept_entries: KEEP, RENEW and UNKEEP from a plain socket, on one node and through the failures of a cluster.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import subprocess
import tempfile
import threading
import time

from cluster import BUILD, check, main, say, wait, zgp
from storage import Disk, Site
from switchboard import Switchboard

MAP = "services"
HOUR = 3600000


def expect(reply, status, what):
    check(reply.status == status, "%s: %r" % (what, reply))
    return reply


def keep(peer, key, value=b"here", **options):
    return expect(peer.ask("KEEP", MAP, key, value, dict({"px": HOUR}, **options)), zgp.OK, "KEEP")


def is_gone(peer, key):
    return peer.ask("GET", MAP, key).status == zgp.NOTFOUND


def changes(peer, cursor, **options):
    reply = expect(peer.ask("CHANGES", MAP, None, cursor, options), zgp.OK, "CHANGES")
    return [tuple(change[:2]) for change in reply.value[1]]


def check_life(peer):
    cursor = peer.ask("CHANGES", MAP).value[0]
    first = keep(peer, b"worker")
    expect(peer.ask("RENEW", MAP, b"worker", first.value), zgp.OK, "RENEW")
    entry = peer.ask("GET", MAP, b"worker")
    check((entry.value, entry.version) == (b"here", first.version), "a renewal has changed the entry: %r" % (entry,))
    check(peer.ask("TTL", MAP, b"worker").value == -1, "a kept entry has a TTL")
    check(keep(peer, b"worker", b"moved", owner=first.value, px=300).value == first.value, "the token has changed")
    wait("the entry lapses", lambda: is_gone(peer, b"worker"), 10)
    expect(peer.ask("RENEW", MAP, b"worker", first.value), zgp.NOTFOUND, "RENEW after the lapse")
    keep(peer, b"worker", owner=first.value)
    expect(peer.ask("UNKEEP", MAP, b"worker", first.value), zgp.OK, "UNKEEP")
    kinds = [kind for kind, _ in changes(peer, cursor)]
    check(kinds == ["put", "put", "expire", "put", "delete"], "a watcher sees %s" % kinds)
    check(all(kind != "put" for kind, _ in changes(peer, cursor, skipkept=True)), "skipkept reports a kept value")


def check_replacement(peer):
    def newer_owner_leaves(key):
        expect(peer.ask("UNKEEP", MAP, key, keep(peer, key).value), zgp.OK, "UNKEEP")

    writes = {b"put": lambda key: peer.ask("PUT", MAP, key, b"here"),
              b"del": lambda key: peer.ask("DEL", MAP, key),
              b"append": lambda key: peer.ask("APPEND", MAP, key, b"!"),
              b"expire": lambda key: peer.ask("EXPIRE", MAP, key, 3600),
              b"keep": lambda key: keep(peer, key),
              b"any": lambda key: expect(peer.ask("UNKEEP", MAP, key, "any"), zgp.OK, "UNKEEP of any owner"),
              b"leave": newer_owner_leaves}
    for key, write in writes.items():
        token = keep(peer, key).value
        write(key)
        before = peer.ask("GET", MAP, key).version
        expect(peer.ask("RENEW", MAP, key, token), zgp.REPLACED, "RENEW after %r" % key)
        expect(peer.ask("KEEP", MAP, key, b"back", {"owner": token}), zgp.REPLACED, "KEEP after %r" % key)
        expect(peer.ask("UNKEEP", MAP, key, token), zgp.REPLACED, "UNKEEP after %r" % key)
        check(peer.ask("GET", MAP, key).version == before, "a former owner has changed %r" % key)

    keep(peer, b"plain", px=100)
    peer.ask("PUT", MAP, b"plain", b"stays")
    keep(peer, b"later", px=100)
    wait("a later entry lapses", lambda: is_gone(peer, b"later"), 10)
    expect(peer.ask("UNKEEP", MAP, b"plain", "any"), zgp.NOTFOUND, "UNKEEP of an ordinary value")
    check(peer.ask("GET", MAP, b"plain").value == b"stays", "an ordinary value has lapsed")


def check_newer_owner_wins(peer):
    older, newer = (keep(peer, b"both", px=100).value for _ in range(2))
    wait("the older owner is forgotten", lambda: peer.ask("RENEW", MAP, b"both", older).status == zgp.NOTFOUND, 10)
    keep(peer, b"both", b"older", owner=older)
    keep(peer, b"both", b"newer", owner=newer)
    expect(peer.ask("RENEW", MAP, b"both", older), zgp.REPLACED, "RENEW of the older owner")
    check(keep(peer, b"forged", owner=2**62).value < 2**53, "a client can choose the next token")


def check_refusals(peer):
    for options in ({"px": 0}, {"px": 99}, {"ex": 3601}, {"ex": 2**63}, {"xx": True}, {"pxat": 1}):
        expect(peer.ask("KEEP", MAP, b"bad", b"value", options), zgp.MALFORMED, "KEEP with %s" % options)
    for token in (None, 0, -1, b"text"):
        expect(peer.ask("RENEW", MAP, b"bad", token), zgp.MALFORMED, "RENEW with %r" % (token,))
    expect(peer.ask("EXEC", MAP, b"bad", [[], [[1, "KEEP", MAP, b"bad", b"value"]]]), zgp.MALFORMED, "KEEP in EXEC")
    expect(peer.ask("KEEP", "m" * 255, b"bad", b"value"), zgp.TOOBIG, "a long map name")
    expect(peer.ask("KEEP", "eventual", b"bad", b"value"), zgp.NOT_IN_AP_MODE, "KEEP in an AP map")
    check(is_gone(peer, b"bad"), "a refused request has stored something")


def check_cache(disk, peer):
    """The map's TTL, idle timeout and eviction remove everything else."""
    disk.admin("map", "cache", "ttl", "300")
    disk.admin("map", "cache", "idle", "1000")
    disk.admin("map", "cache", "policy", "lru")
    disk.admin("map", "cache", "max_entries", "50")
    token = peer.ask("KEEP", "cache", b"kept", b"value", {"px": HOUR}).value
    for number in range(1000):
        expect(peer.ask("PUT", "cache", b"%d" % number, b"value", {"px": HOUR}), zgp.OK, "PUT")
    check(peer.ask("SIZE", "cache").value < 500, "nothing was evicted")
    wait("the others are idle", lambda: peer.ask("SIZE", "cache", None, None, {"skipkept": True}).value == 0, 30)
    expect(peer.ask("RENEW", "cache", b"kept", token), zgp.OK, "RENEW in a cache")
    scans = [peer.ask("SCAN", "cache", None, None, {"partition": zgp.partition_of(b"kept", 32), "skipkept": skips}).value
             for skips in (False, True)]
    check(scans == [[b"kept"], []], "SCAN returns %s" % scans)


def check_standalone():
    with Disk() as disk:
        disk.begin()
        disk.admin("map", "eventual", "mode", "ap")
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            for part in (check_life, check_replacement, check_newer_owner_wins, check_refusals):
                part(peer)
            check_cache(disk, peer)
            check_edits_warn(disk.node, peer)
            token = keep(peer, b"survivor", px=2000).value
        disk.node.kill()
        time.sleep(2.5)  # The outage has to outlast the TTL
        disk.begin()
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            expect(peer.ask("RENEW", MAP, b"survivor", token), zgp.OK, "RENEW after a restart")
            wait("the entry lapses after a restart", lambda: is_gone(peer, b"survivor"), 10)
    say("a standalone node passed")


def run_tool(node, *words):
    return subprocess.run([os.path.join(BUILD, "zgrid"), "--server", node.endpoint, *words], capture_output=True, text=True,
                          timeout=60, check=False)


def tool(node, *words):
    done = run_tool(node, *words)
    check(done.returncode == 0, "zgrid %s: %s" % (" ".join(words), done.stderr))
    return done.stdout + done.stderr


def check_edits_warn(node, peer):
    for command in "put edited 2", "incr edited", "expire edited 1h", "transact put plain 1 put edited 2":
        token = keep(peer, b"edited", b"1").value
        first, second = (run_tool(node, "--map", MAP, *command.split()) for _ in range(2))
        check(first.returncode == 0 and "kept entry" in first.stderr and not second.stderr, "%r, then %r" % (first, second))
        expect(peer.ask("RENEW", MAP, b"edited", token), zgp.REPLACED, "RENEW after " + command)


def check_memory_limit():
    """A node that evicts must refuse kept entries, because it cannot evict them, and must report that."""
    with Disk(sets={"memory.limit": "8MiB", "memory.policy": "lru"}) as disk:
        disk.begin()
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            statuses = [peer.ask("KEEP", MAP, b"%d" % number, b"x" * 100000, {"px": HOUR}).status for number in range(200)]
            check(set(statuses) == {zgp.OK, zgp.NOMEM} and 40 < statuses.count(zgp.OK) < 90,
                  "%d entries of 100 KB were stored" % statuses.count(zgp.OK))
            wait("no memory counts as evictable", lambda: peer.ask("STATS").value["evictable_bytes"] == 0, 10)
            wait("check reports the limit", lambda: peer.ask("KEEP", MAP, b"more", b"x" * 900000).status == zgp.NOMEM
                 and "memory.limit" in run_tool(disk.node, "check").stdout, 10)


def check_entry_limits():
    """Limits on the number of entries hold too, although their policies find nothing to evict."""
    with Disk(sync="no", sets={"memory.entries": 300, "memory.policy": "lru"}) as disk:
        disk.begin()
        disk.admin("map", "small", "policy", "lru")
        disk.admin("map", "small", "max_entries", "100")
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            #  Each storage actor may exceed a limit by one entry.
            for name, most in ("small", 116 + disk.storage_actors), (MAP, 236 + disk.storage_actors):
                stored = sum(peer.ask("KEEP", name, b"%d" % number, b"x", {"px": HOUR}).status == zgp.OK for number in range(500))
                check(most / 2 < stored <= most, "map %s has taken %d kept entries" % (name, stored))
            for number in range(500):
                peer.ask("DEL", MAP, b"%d" % number)
            for number in range(1000):
                expect(peer.ask("PUT", "cache", b"%d" % number, b"x"), zgp.OK, "PUT")
            wait("a full cache takes a kept entry", lambda: peer.ask("KEEP", MAP, b"late", b"x").status == zgp.OK, 10)


def check_saved_values_win():
    """Every way of bringing back a saved value replaces a kept entry, so the value outlives the entry's owner."""
    keys = (b"string", b"small", b"large")
    with Disk() as disk, tempfile.TemporaryDirectory() as directory:
        disk.begin()
        backup, dump = os.path.join(directory, "backup"), os.path.join(directory, "dump")
        with zgp.Peer(disk.context, disk.node.endpoint, 30) as peer:
            peer.ask("PUT", MAP, b"string", b"saved")
            expect(peer.ask("UPDATE", MAP, b"small", ["RPUSH", "a"]), zgp.OK, "RPUSH")
            for _ in range(30):
                expect(peer.ask("UPDATE", MAP, b"large", ["RPUSH"] + ["x" * 1000] * 100), zgp.OK, "RPUSH")
            tool(disk.node, "backup", backup)
            with open(dump, "w", encoding="utf-8") as file:
                file.write(run_tool(disk.node, "--map", MAP, "dump").stdout)
            for words, notice in ((("restore", backup, "--map", MAP), "3 kept entries were replaced"),
                                  (("restore", backup, "--map", MAP, "--merge"), "3 kept entries were replaced"),
                                  (("--map", MAP, "load", dump), ""),
                                  (("restore", backup), "removes 4 kept entries")):
                tokens = {key: keep(peer, key).value for key in keys}
                other = keep(peer, b"other").value
                wait("the replaced list is freed", lambda: peer.ask("STATS").value["used_bytes"] < 1000000, 30)
                said = tool(disk.node, *words)
                check(notice in said and "already existed" not in said, "%s says: %s" % (words, said))
                for key, token in tokens.items():
                    expect(peer.ask("UNKEEP", MAP, key, token), zgp.REPLACED, "UNKEEP of %r after %s" % (key, words))
                    expect(peer.ask("EXISTS", MAP, key), zgp.OK, "%r after %s" % (key, words))
                check(peer.ask("GET", MAP, b"string").value == b"saved", "%s has not stored the value" % (words,))
                keep(peer, b"other", owner=other)
            peer.ask("PUT", MAP, b"string", b"newer")
            said = tool(disk.node, "restore", backup, "--map", MAP, "--merge")
            check("3 keys already existed" in said and peer.ask("GET", MAP, b"string").value == b"newer", said)


def check_copies():
    """Dumps, backups and mirrors omit a kept entry. It does not hinder a restore, after which its owner puts it back."""
    with Disk() as source, Disk() as target, tempfile.TemporaryDirectory() as directory:
        source.begin()
        target.begin()
        backup = os.path.join(directory, "backup")
        with zgp.Peer(source.context, source.node.endpoint, 30) as old, zgp.Peer(target.context, target.node.endpoint, 30) as new:
            old.ask("PUT", MAP, b"config", b"plain")
            keep(old, b"worker")
            dump = tool(source.node, "--map", MAP, "dump")
            check("config" in dump and "worker" not in dump, "the dump is " + dump)
            tool(source.node, "backup", backup)
            token = keep(new, b"local").value
            tool(target.node, "restore", backup)
            check(new.ask("GET", MAP, b"config").value == b"plain" and is_gone(new, b"worker"), "the backup has other entries")
            expect(new.ask("RENEW", MAP, b"local", token), zgp.NOTFOUND, "RENEW after a restore")
            token = keep(new, b"local", owner=token).value
            check_mirror(source, target, old, new)
            expect(new.ask("RENEW", MAP, b"local", token), zgp.OK, "RENEW at the mirror's target")
            old.ask("PUT", "default", b"config", b"plain")
            expect(old.ask("KEEP", "default", b"worker", b"here", {"px": HOUR}), zgp.OK, "KEEP")
            tool(target.node, "import", source.node.endpoint.replace("tcp", "redis"))
            check(new.ask("SIZE", "default").value == 1, "the import has copied a kept entry")
            tool(target.node, "--map", "olric", "import", source.node.endpoint.replace("tcp", "olric") + "/default")
            check(new.ask("SIZE", "olric").value == 1, "the import over Olric's protocol has copied a kept entry")
        check_closed_start(backup)
    say("dumps, backups and mirrors passed")


def check_closed_start(backup):
    """A new cluster serves nobody until it is restored, not even after a restart or a restore that was given up."""
    with Site(sets={"cluster.await_restore": "true", "cluster.partitions": 6}, profile="lan") as site:
        for _ in range(2):
            site.end(*[node.name for node in site.living])
            site.begin_all()
            wait("a coordinator", lambda: site.settled(3, None, False), 60)
            site.admin("restore", "begin", "2")
            site.admin("restore", "abort")
            with zgp.Peer(site.context, site.living[0].endpoint, 30) as peer:
                for request in (("GET", MAP, b"config", None), ("CHANGES", MAP, None, None), ("KEEP", MAP, b"k", b"v")):
                    status = peer.ask(*request, {"deadline": 300}).status
                    check(status in (zgp.UNAVAILABLE, zgp.TIMEOUT), "%s gets status %d" % (request[0], status))
        ready = run_tool(site.living[0], "ready")
        check((ready.returncode, ready.stdout) == (1, "no\n") and "zgrid restore" in ready.stderr, "ready says %r" % (ready,))
        check(site.living[0].state()["ready"], "a probe would keep the restore from reaching the member")
        tool(site.living[0], "restore", backup)
        wait("the cluster is ready", lambda: run_tool(site.living[0], "ready").returncode == 0, 10)
        check("plain" in tool(site.living[0], "--map", MAP, "get", "config"), "the restore has lost an entry")
    with Disk(sets={"cluster.await_restore": "true"}) as disk:
        disk.begin()
        tool(disk.node, "restore", "--abort")
        tool(disk.node, "put", "key", "value")


def check_mirror(source, target, old, new):
    command = [os.path.join(BUILD, "zgrid"), "--server", source.node.endpoint, "--map", MAP, "mirror", target.node.endpoint,
               "--replace"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as mirror:
        try:
            old.ask("PUT", MAP, b"first", b"plain")
            wait("the mirror's snapshot", lambda: not is_gone(new, b"first"), 60)
            # An owner that has moved to the target must survive the removal of its entry from the source.
            expect(old.ask("UNKEEP", MAP, b"local", keep(old, b"local").value), zgp.OK, "UNKEEP")
            keep(old, b"first")
            wait("the mirror removes the replaced value", lambda: is_gone(new, b"first"), 60)
            check(is_gone(new, b"worker"), "the mirror has copied a kept entry")
        finally:
            mirror.terminate()


@contextlib.contextmanager
def owners(site, tokens):
    """Renews all entries through every member, and fails if any of them has left."""
    ends, faults = threading.Event(), []

    def renew(endpoint):
        with zgp.Peer(site.context, endpoint, 0.5) as peer:
            while not ends.wait(0.2):
                for key, token in tokens.items():
                    with contextlib.suppress(zgp.Failure):
                        if peer.ask("RENEW", MAP, key, token, {"deadline": 100}).status in (zgp.NOTFOUND, zgp.REPLACED):
                            faults.append(key)

    threads = [threading.Thread(target=renew, args=(node.endpoint,)) for node in site.living]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        ends.set()
        for thread in threads:
            thread.join()
    check(not faults, "live entries have left: %s" % sorted(set(faults)))


def check_cluster():
    with Site(sets={"cluster.partitions": 6}, profile="lan") as site:
        site.begin_all()
        site.wait_settled(3)
        with zgp.Peer(site.context, site.nodes["n1"].endpoint, 30) as peer:
            check_life(peer)
            check_replacement(peer)
            flushed = {b"f%d" % number: keep(peer, b"f%d" % number, px=HOUR).value for number in range(24)}
            expect(peer.ask("DESTROY", MAP), zgp.OK, "DESTROY")
            tokens = {b"w%d" % number: keep(peer, b"w%d" % number, px=4000).value for number in range(12)}
        with owners(site, tokens):
            for name in site.names:
                site.end(name)
                wait("the failover", lambda: all(row[2] != name for row in site.newest()["table"]), 60)
                site.begin_all()
                site.wait_settled(3)
            for node in site.nodes.values():
                node.pause()
            time.sleep(5)  # Both outages have to outlast the TTL
            for node in site.nodes.values():
                node.resume()
            site.wait_settled(3)
            site.end(*site.names)
            time.sleep(5)
            site.begin_all()
            site.wait_settled(3)
        with zgp.Peer(site.context, site.nodes["n1"].endpoint, 30) as peer:
            for key, token in tokens.items():
                expect(peer.ask("RENEW", MAP, key, token), zgp.OK, "RENEW after all failures")
            for key, token in flushed.items():
                expect(peer.ask("RENEW", MAP, key, token), zgp.NOTFOUND, "RENEW after a flush and all failures")
            wait("the entries lapse without their owners", lambda: all(is_gone(peer, key) for key in tokens), 30)


class SlowCommits(Switchboard):
    """Reports the first renewal as lapsed. From then on, a KEEP takes 1.2 s, which is longer than a renewal may take."""

    def __init__(self, endpoint):
        super().__init__(lambda _: endpoint, self.edit_reply)
        self.first_renewal, self.arrivals, self.routes, self.has_resumed = None, {}, set(), False

    def edit_reply(self, record):
        if record[0] == self.first_renewal:
            record[1] = zgp.NOTFOUND
        elif record[0] in self.routes:  # With routes, the client would bypass the relay.
            record[1:3] = zgp.BADOP, None

    def _forward(self, client, body, *attachments):
        for number, operation, *_ in zgp.records_of(body):
            if operation == "KEEP" and self.first_renewal:
                if time.monotonic() < self.arrivals.setdefault(number, time.monotonic()) + 1.2:
                    return  # The client sends it again.
            elif operation == "ROUTES":
                self.routes.add(number)
            elif operation == "RENEW":
                self.first_renewal = self.first_renewal or number
                self.has_resumed = bool(self.arrivals)
        super()._forward(client, body, *attachments)


def check_slow_commits():
    with Disk() as disk:
        disk.begin()
        with SlowCommits(disk.node.endpoint) as relay, subprocess.Popen(
                [os.path.join(BUILD, "zgrid"), "-s", relay.endpoint, "keep", "slow", "here", "--ttl", "3s", "--", "cat"],
                stdin=subprocess.PIPE):
            wait("the C client restores its entry and renews it again", lambda: relay.has_resumed, 30)


def scenario():
    check_slow_commits()
    check_standalone()
    check_memory_limit()
    check_entry_limits()
    check_saved_values_win()
    check_copies()
    check_cluster()


main("kept entries", scenario)
