#!/usr/bin/python3 -B
"""check_backup: `zgrid backup` of three members under load, restored by `zgrid restore` into one member and into four,
with other numbers of partitions: equal entry by entry. And each folder that is no good backup is refused in words.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import json
import os
import pty
import re
import shutil
import subprocess
import tempfile
import time

from cluster import BUILD, SANITIZED, SOURCE, Cluster, check, main, say, wait, zgp
from storage import POWER, Disk, from_the_future

STILL = 4000  # Entries that nobody changes
TTL_MS = 3000000
CLOCKS_MS = 100  # By how much an expiry time may differ: two clocks are read, in milliseconds


def tool(cluster, *words, wanted=0, json_wanted=False):
    """Runs zgrid; what it says on stderr, or its JSON."""
    command = [os.path.join(BUILD, "zgrid"), "--server", cluster.living[0].endpoint, *words]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    check(done.returncode == wanted, "zgrid %s ends with %d: %s%s" % (
        " ".join(words), done.returncode, done.stdout, done.stderr))
    return json.loads(done.stdout) if json_wanted else done.stderr.strip()


def value_of(number):
    """Of all sizes, and any bytes."""
    return bytes([number % 251]) * (300000 if number == 7 else number % 400)


def fill(peer):
    requests = []
    for number in range(STILL):
        options = {"px": TTL_MS + number * 100} if number % 3 == 0 else None
        requests.append(("PUT", "still", b"k%d\0\xff" % number, value_of(number), options))
    for at in range(0, STILL, 500):
        replies = peer.batch(requests[at:at + 500])
        check(all(reply.status == zgp.OK for reply in replies), "PUT: %r" % (replies[0],))


def entries(peer, name):
    """Value, version and expiry time of all entries of a map, by key."""
    keys, cursor = [], 0
    while True:
        page = peer.ask("SCAN", name, None, None, {"cursor": cursor, "count": 1000})
        check(page.status == zgp.OK, "SCAN: %r" % (page,))
        keys += page.value
        cursor = page.meta["cursor"]
        if cursor == 0:
            break
    found = {}
    for at in range(0, len(keys), 200):
        some = keys[at:at + 200]
        values = peer.batch([("GET", name, key) for key in some])
        times = peer.batch([("TTL", name, key, None, {"withttl": True}) for key in some])
        found.update({key: (got.value, got.version, when.meta.get("at", 0))
                      for key, got, when in zip(some, values, times)})
    return found


def same(one, other, what, versions=True, transit=0):
    """`transit` is the most seconds that an entry can have spent on its way to a disk or a server. Those receive the
    remaining TTL, so the entry may expire that much later, but never earlier."""
    check(one.keys() == other.keys(), "%s: %d entries, not %d" % (what, len(other), len(one)))
    for key, (value, version, at) in one.items():
        found = other[key]
        check(found[0] == value and (found[1] == version or not versions)
              and -CLOCKS_MS <= found[2] - at <= CLOCKS_MS + 1000 * transit,
              "%s: %r is %r, not %r" % (what, key, (found[0][:50], found[1:]), (value[:50], version, at)))


def one_map(cluster, peer, directory, still, near):
    """One map is saved, and restored beside the others from its own backup or from a whole one."""
    peer.ask("PUT", "other", b"key", b"after the backup")
    for name, wanted in ("still", still), ("near", near):
        saved = tool(cluster, "--json", "--map", name, "backup", directory + name, "--verify", "--fast", json_wanted=True)
        check(saved["entries"] == len(wanted) and saved["map"] == name, str(saved))
        check("restore it with --map " + name in tool(cluster, "restore", directory + name, wanted=2), "taken as a whole")
        check("--merge" in tool(cluster, "--map", name, "restore", directory + name, wanted=5), "the map is not empty")
        #  Entries without a TTL must not get the default one
        cluster.admin("map", name, "ttl", str(TTL_MS))
        peer.ask("DESTROY", name)
        began = time.monotonic()
        said = tool(cluster, "--map", name, "restore", directory + name)
        transit = time.monotonic() - began
        check("keeps its current ttl" in said, said)
        same(wanted, entries(peer, name), name, versions=False, transit=transit)
        changed, deleted = sorted(wanted)[:2]
        peer.ask("PUT", name, changed, b"newer")
        peer.ask("DEL", name, deleted)
        merged = tool(cluster, "--json", "--map", name, "restore", directory, "--merge", json_wanted=True)
        check((merged["entries"], merged["kept"]) == (1, len(wanted) - 1), str(merged))
        check([peer.ask("GET", name, key).value for key in (changed, deleted)] == [b"newer", wanted[deleted][0]], "merged")
    check(peer.ask("GET", "other", b"key").value == b"after the backup", "another map has changed")
    check("does not contain" in tool(cluster, "--map", "typo", "restore", directory, wanted=1), "an unknown map")
    check("check its name" in tool(cluster, "--map", "typo", "backup", directory + "typo", wanted=1), "an unknown map")
    check(not os.path.exists(directory + "typo.unfinished"), "a refused backup leaves a directory")


def full_cache(directory: str) -> None:
    """The backup passes the check of its size, but does not fit with its hash tables. The tool's advice must work."""
    backup, entries = os.path.join(directory, "cache"), os.path.join(directory, "cache.jsonl")
    with open(entries, "w", encoding="ascii") as file:
        file.writelines('{"key":"k%05d","value":"%0400d"}\n' % (number, 0) for number in range(5000))
    with Cluster(copies=1, partitions=8) as source:
        source.up(1)
        tool(source, "load", entries)
        tool(source, "backup", backup, "--fast")
        used = wait("statistics", lambda: source.living[0].ask(10, "STATS"), 20).value["used_bytes"]
    with Cluster(copies=1, partitions=8, sets={"memory.limit": used, "memory.policy": "lru"}) as cluster:
        cluster.up(1)
        said = tool(cluster, "restore", backup, wanted=6)
        check("clients can use it" in said and "destroy the maps" in said and "evicted meanwhile" in said, said)
        tool(cluster, "destroy", "--yes")
        check("--merge" in tool(cluster, "--map", "default", "restore", backup, wanted=6), "no advice for one map")


def smaller_targets(directory):
    """A backup that cannot fit is refused before it is copied, and a cache can be allowed to keep what fits."""
    for sets, text in (({"limits.value_max": 1000}, "limits.value_max is 1000"),
                       ({"memory.entries": 2000, "memory.policy": "lru"}, "add --allow-eviction")):
        with Cluster(copies=1, profile="lan", partitions=8, sets=sets) as cluster:
            cluster.up(1)
            said = tool(cluster, "restore", directory, wanted=5)
            check(text in said, said)
            if "memory.policy" in sets:
                said = tool(cluster, "restore", directory, "--allow-eviction")
                check("were evicted" in said, said)
            tool(cluster, "put", "clients", "are served")


def back_up(folder):
    """A backup under load, and what has to be in it."""
    with Cluster(copies=2, partitions=24) as cluster:
        cluster.up(3)
        cluster.admin("map", "still", "max_entries", "1000000")
        cluster.admin("map", "near", "mode", "ap")
        with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as peer:
            fill(peer)
            for number in range(100):
                peer.ask("PUT", "near", b"n%d" % number, b"%d" % number, {"px": TTL_MS} if number % 2 else None)
            lock = peer.ask("TRYLOCK", "still", b"lock", None, {"px": 3600000})
            check(lock.status == zgp.OK, "TRYLOCK: %r" % (lock,))
            load = cluster.load()
            #  The backup begins among writes
            time.sleep(0.5)
            said = tool(cluster, "backup", folder, "--verify", "--fast")
            say(said)
            check("AP maps" in said and "warning" not in said, "backup says: " + said)
            #  Two at once: one waits for the other
            more = [subprocess.Popen([os.path.join(BUILD, "zgrid"), "--server", cluster.living[0].endpoint, "backup",
                                      folder + name], stderr=subprocess.DEVNULL) for name in ("2", "3")]
            check([process.wait() for process in more] == [0, 0], "two backups at once")
            load.finish(0.01)
            still, near = entries(peer, "still"), entries(peer, "near")
            check(len(still) == STILL and len(near) == 100, "%d and %d entries" % (len(still), len(near)))
            refused = tool(cluster, "backup", folder, wanted=2)
            check("already exists; choose a new directory" in refused, refused)
            refused = tool(cluster, "restore", folder, wanted=5)
            check("entries; restore requires an empty cluster" in refused, refused)
            check(peer.ask("GET", "still", b"k1\0\xff").status == zgp.OK, "clients are kept out")
            one_map(cluster, peer, folder, still, near)
        return still, near, lock.value


def restore(folder, members, partitions, wanted):
    """Restores into a new cluster; everything in it."""
    still, near, token = wanted
    with Cluster(copies=2, partitions=partitions) as cluster:
        cluster.up(members)
        said = tool(cluster, "restore", folder)
        say(said)
        check("warning" not in said, "restore says: " + said)
        with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as peer:
            same(still, entries(peer, "still"), "still")
            same(near, entries(peer, "near"), "near", versions=False)
            settings = {one["name"]: one for one in cluster.state(cluster.living[0])["maps"]}
            check(settings["still"]["max_entries"] == 1000000 and settings["near"]["mode"] == "ap", str(settings))
            check(peer.ask("TRYLOCK", "still", b"lock").status == zgp.LOCKED, "the lock is free")
            check(peer.ask("UNLOCK", "still", b"lock", token).status == zgp.OK, "its token does not count")
            newer = peer.ask("TRYLOCK", "still", b"lock")
            check(newer.value > token, "token %r after %r" % (newer.value, token))
            largest = max(version for _, version, _ in still.values())
            written = peer.ask("PUT", "still", b"new", b"1")
            check(written.version > largest, "version %r after %r" % (written.version, largest))
            peer.ask("DEL", "still", b"new")
            return entries(peer, "default")


def on_disk(folder, wanted):
    """A node with storage.path has what was restored after a crash, with the same times to live."""
    with Disk() as disk:
        disk.begin()
        began = time.monotonic()
        tool(disk, "restore", folder)
        transit = time.monotonic() - began
        for _ in range(2):
            disk.node.kill()
            disk.begin()
            with zgp.Peer(disk.context, disk.node.endpoint, 20) as peer:
                same(wanted[0], entries(peer, "still"), "after a crash", transit=transit)


def on_disks(folder, wanted):
    """The same for members: one has old entries, and is away while all partitions begin anew."""
    names = ("n1", "n2", "n3")
    with tempfile.TemporaryDirectory(prefix="zgrid-storage-") as disks, Cluster(copies=2, profile="lan") as cluster:
        def start(*some):
            for name in some:
                cluster.start(name, "--set", "cluster.expect=3", "--data-dir", os.path.join(disks, name))
            for name in some:
                cluster.nodes[name].ready()
            cluster.wait_safe(3)

        cluster.add(*names)
        start(*names)
        with zgp.Peer(cluster.context, cluster.nodes["n1"].endpoint, 20) as peer:
            for number in range(100):
                check(peer.ask("PUT", "old", b"%d" % number, b"x").status == zgp.OK, "PUT")
            check(peer.ask("DESTROY", "old").status == zgp.OK, "DESTROY")
        cluster.nodes["n3"].kill()
        began = time.monotonic()
        tool(cluster, "restore", folder)
        start("n3")
        transit = time.monotonic() - began
        for name in names:
            cluster.nodes[name].kill()
        start(*names)
        with zgp.Peer(cluster.context, cluster.nodes["n3"].endpoint, 20) as peer:
            same(wanted[0], entries(peer, "still"), "after a crash of all members", transit=transit)
            check(peer.ask("SIZE", "old").value == 0, "old entries are back")


def earlier_formats():
    """Backups of each version ever released."""
    for number, words in (1, ()), (2, ("--map", "m")):
        with Cluster(copies=1, partitions=8) as cluster, tempfile.TemporaryDirectory(prefix="zgrid-backup-") as place:
            cluster.up(1)
            shutil.unpack_archive(os.path.join(SOURCE, "tests", "system", "backup-format-%d.tar.gz" % number), place)
            said = tool(cluster, "restore", os.path.join(place, "backup"), *words)
            check("not one moment" in said, "restore does not warn that the backup may have split transactions")
            with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as peer:
                found = entries(peer, "m")
                value, version, expiry = found[b"k7"]
                check(len(found) == 100 and (value, expiry) == (b"value 7", 0) and (version == 2 or number == 2),
                      "%d entries, k7: %r" % (len(found), found[b"k7"]))
                check(len(entries(peer, "near")) == (10 if number == 1 else 0), "the map in ap mode")


def bad_folders(folder):
    """What is no good backup is refused with its own message, and changes nothing."""
    with Cluster(copies=1, profile="lan", partitions=8) as cluster:
        cluster.up(1)

        def refuses(change, text):
            copy = folder + ".bad"
            shutil.copytree(folder, copy)
            change(copy)
            said = tool(cluster, "restore", copy, wanted=2)
            check(text in said, "%r, not %r" % (said, text))
            shutil.rmtree(copy)

        def write(name, at, data):
            def change(copy):
                with open(os.path.join(copy, name), "r+b") as file:
                    file.seek(at, os.SEEK_SET if at >= 0 else os.SEEK_END)
                    file.write(data)
            return change

        def swap(copy):
            one, other = os.path.join(copy, "part-00001"), os.path.join(copy, "part-00002")
            os.rename(one, one + "x")
            os.rename(other, one)
            os.rename(one + "x", other)

        def later(name):
            return lambda copy: from_the_future(os.path.join(copy, name), 7)

        for name in ("manifest", "part-00003"):
            refuses(later(name), "%s was written by a later release (format 7; this one reads up to 6)" % name)
        refuses(lambda copy: os.remove(os.path.join(copy, "manifest")), "is not a complete backup: it has no manifest")
        refuses(lambda copy: os.remove(os.path.join(copy, "part-00003")), "the backup is not complete")
        refuses(write("part-00003", 200, b"\0\1\2\3"), "part-00003 is damaged at byte 144")
        refuses(write("manifest", 100, b"\0\1\2\3"), "manifest is damaged")
        refuses(write("manifest", 0, b"ZGRIDXXX"), "manifest is not a backup manifest")
        refuses(lambda copy: os.truncate(os.path.join(copy, "part-00003"), 5000), "part-00003 is damaged")
        refuses(swap, "part-00001 does not belong to this backup")
        check("no such directory" in tool(cluster, "restore", folder + ".none", wanted=2), "a folder that is not there")
        with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as peer:
            check(peer.ask("SIZE", "still").value == 0, "something was restored")
            check(peer.ask("PUT", "still", b"1", b"1").status == zgp.OK, "clients are kept out")


def on_a_terminal(disk, *words, where=()):
    """What zgrid shows there."""
    master, slave = pty.openpty()
    with subprocess.Popen([*where, os.path.join(BUILD, "zgrid"), "-s", disk.node.endpoint, *words], stderr=slave) as process:
        os.close(slave)
        seen = b""
        with contextlib.suppress(OSError):  # The terminal is closed
            while some := os.read(master, 65536):
                seen += some
    os.close(master)
    check(process.returncode == 0, "zgrid %s: %r" % (words[0], seen))
    return seen


def shows_progress(folder):
    """Syncs take as long as the pause between two pictures of the bar."""
    with Disk(power=True, sets={"cluster.partitions": 128}) as disk:  # More batches than are sent at a time
        disk.begin()
        disk.power.fault("slow")
        seen = on_a_terminal(disk, "restore", folder)
        check(re.search(rb"\[[#.]+\] +\d+%  restored \d+ entries", seen), "restore shows %r" % seen)
    with Disk(power=True, sets={"cluster.partitions": 4}) as disk:
        disk.begin()
        tool(disk, "restore", folder)
        disk.power.fault("slow")
        seen = on_a_terminal(disk, "backup", folder + ".slow", "--fast", where=disk.power.words)
        check(re.search(rb"\[[#.]+\] +\d+%  backed up \d+ entries", seen), "backup shows %r" % seen)


def locks_come_last(directory):
    """No lease runs while entries are stored: here the last of them find no room."""
    with Cluster(copies=1, profile="lan", partitions=8, sets={"memory.entries": STILL}) as cluster:
        cluster.up(1)
        refused = tool(cluster, "restore", directory, wanted=5)
        check("memory.entries" in refused and "Nothing was restored" in refused, refused)
        #  With a map that evicts, the tool cannot know in advance that nothing will make room
        cluster.admin("map", "cache", "policy", "lru")
        refused = tool(cluster, "restore", directory, "--allow-eviction", wanted=5)
        check("clients are still locked out; raise the limit" in refused, refused)
        stats = wait("statistics", lambda: cluster.living[0].ask(10, "STATS"), 20).value
        check(stats["entries"] > STILL / 2 and stats["locks"] == 0, "%(locks)d locks beside %(entries)d entries" % stats)


def abort_and_wait(cluster, partitions):
    """Partitions refuse clients for a moment after the end of a restore, so the tool must read from each before it exits."""
    def requests():
        return wait("statistics", lambda: cluster.living[0].ask(10, "STATS"), 20).value["records"]

    before = requests()
    tool(cluster, "restore", "--abort")
    check(requests() - before >= partitions, "--abort has not waited for the partitions")


def interrupted(folder):
    """A restore that was killed keeps clients out until it is repeated, or given up."""
    with Cluster(copies=1, profile="lan", partitions=8) as cluster:
        cluster.up(1)
        with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as peer:
            peer.ask("PUT", "own", b"1", b"1")
            check("no backup is being restored" in tool(cluster, "restore", "--abort", wanted=5), "nothing to abort")
            cluster.admin("restore", "begin", "4")
            abort_and_wait(cluster, 8)
            check(peer.ask("GET", "own", b"1").value == b"1", "the cluster's own entries are gone")
            peer.ask("DEL", "own", b"1")
        for abort in (True, False):
            cluster.admin("restore", "begin", "4")
            cluster.admin("restore", "empty", "1")
            refused = tool(cluster, "restore", folder, wanted=5)
            check("another backup is being restored" in refused, refused)
            with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as peer:
                answer = peer.ask("GET", "still", b"1", None, {"deadline": 500})
                check(answer.status in (zgp.UNAVAILABLE, zgp.TIMEOUT), "clients are not kept out: %r" % (answer,))
                check(any(one["name"] == "restoring" for one in cluster.state(cluster.living[0])["findings"]), "a finding")
                if abort:
                    abort_and_wait(cluster, 8)
                    check(peer.ask("GET", "still", b"1").status == zgp.NOTFOUND, "clients are still kept out")
        cluster.admin("restore", "end")
        process = subprocess.Popen([os.path.join(BUILD, "zgrid"), "--server", cluster.living[0].endpoint, "restore",
                                    folder], stderr=subprocess.DEVNULL)
        wait("it begins", lambda: cluster.state(cluster.living[0])["maps"], 20)
        process.kill()
        process.wait()
        #  It may have been faster: then its beginning is played once more
        with open(os.path.join(folder, "manifest"), "rb") as manifest:
            number = int.from_bytes(manifest.read(24)[16:], "little") & 0xfffffffffffe | 2
        cluster.admin("restore", "begin", str(number))
        cluster.admin("restore", "empty", "1000")
        tool(cluster, "restore", folder, wanted=0)
        with zgp.Peer(cluster.context, cluster.living[0].endpoint, 20) as peer:
            check(peer.ask("SIZE", "still").value == STILL, "not everything is there")


def scenario():
    with tempfile.TemporaryDirectory(prefix="zgrid-backup-") as place:
        folder = os.path.join(place, "backup")
        wanted = back_up(folder)
        one, many = restore(folder, 1, 5, wanted), restore(folder, 4 if SANITIZED else 7, 64, wanted)
        same(one, many, "what the load has written")
        on_disk(folder, wanted)
        on_disks(folder, wanted)
        if not SANITIZED and os.path.exists(POWER):
            shows_progress(folder)
        locks_come_last(folder)
        smaller_targets(folder)
        full_cache(place)
        interrupted(folder)
        bad_folders(folder)
        earlier_formats()
        return "%d entries, %d of the load" % (STILL, len(one))


main("backup and restore", scenario)
