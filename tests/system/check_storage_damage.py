#!/usr/bin/python3 -B
"""check_storage_damage: a member with damage in its folder starts with what is sound, and fetches the rest from others. A
damaged copy never serves, unless an operator says so. And what people are told while members are missing, or a folder is
the wrong one.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import re
import subprocess

from cluster import BUILD, Cluster, check, main, wait, zgp
from storage import Site

KEYS = 300


def ask_all(site, op, *value, name="m"):
    with zgp.Peer(site.context, site.living[0].endpoint, 20) as peer:
        return peer.batch([(op, name, b"%d" % key, *value) for key in range(KEYS)])


def fill(site, value):
    """Something follows it in the log: damage in the last block cannot be told from a torn end."""
    for name, what in (("m", value), ("later", b"1")):
        check(all(reply.status == zgp.OK for reply in ask_all(site, "PUT", what, name=name)), "a write was refused")


def has(site, value):
    def served():
        """Partitions refuse until a member that has not come back is suspected."""
        replies = ask_all(site, "GET")
        return all(reply.status not in (zgp.UNAVAILABLE, zgp.TIMEOUT) for reply in replies) and replies
    replies = wait("all partitions serve", served, 30)
    found = [reply for reply in replies if reply.status != zgp.OK or reply.value != value]
    check(not found, "%d entries are missing or wrong: %.200r" % (len(found), found[:1]))


def files(site, name, prefix):
    """Files of the log, or the snapshots that certainly count."""
    found = sorted(file for file in os.listdir(site.path(name)) if file.startswith(prefix))
    if prefix == "part-" and found:
        newest = max(found, key=lambda file: int(file.split("-")[2]))
        found = [file for file in found if file.split("-")[1] != newest.split("-")[1]]
    return [os.path.join(site.path(name), file) for file in found]


def find(site, name, prefix, value):
    """The files that have a value, and where."""
    for path in files(site, name, prefix):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
            at = file.read().find(value)
            if at >= 0:
                yield path, at


def flip(site, name, prefix, value):
    path, at = next(find(site, name, prefix, value))
    with open(path, "r+b") as file:
        file.seek(at)
        file.write(b"?")
    return path


def cut(site, name, prefix, value):
    path, at = next(find(site, name, prefix, value))
    os.truncate(path, at | 1)
    return path


def remove(site, name, prefix, value):
    path, _ = next(find(site, name, prefix, value))
    os.remove(path)
    return path


def fetches(site, harm, prefix, words):
    """All members end, so that n2 is still among the copies in sync when it returns."""
    value = b"%s %s." % (harm.__name__.encode(), prefix.encode())
    if prefix == "part-":
        wait("snapshots have it", lambda: fill(site, value * 300) or len(list(find(site, "n2", prefix, value))) > 3, 30)
    fill(site, value)
    ids = site.ids()
    for node in site.nodes.values():
        node.pause()
    for node in site.nodes.values():
        node.kill()
    path = harm(site, "n2", prefix, value)
    site.begin_all()
    found = re.search(re.escape(path) + words + r": (\d+) partitions will be fetched from other members", site.said("n2"))
    check(found and (int(found[1]) == 1 if prefix == "part-" else int(found[1]) > 1), "n2 says: " + site.said("n2"))
    has(site, value)
    site.wait_safe(3)
    check(site.ids() == ids, "a member has another id")
    return value


def is_whole_again(site, value):
    """What it has fetched is on its disk, and is all that counts there."""
    site.end("n1", "n2", "n3")
    site.begin("n2")
    wait("n2 says whom it waits for", lambda: re.search(
        r"waiting for voters.*1 of 3 voters are back; missing: n\d \(tcp://.*\), n\d \(tcp://", site.said("n2")), 20)
    site.begin("n3").ready()
    site.nodes["n2"].ready()
    check("fetched" not in site.said("n2"), "the damage is found again")
    has(site, value)


def checked(site):
    command = [os.path.join(BUILD, "zgrid"), "-s", site.living[0].endpoint, "check"]
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False).stdout


def last_copies(site):
    """n1 is away, and n2 has the only copy of some partitions."""
    site.end("n1")
    wait("the others go on", lambda: all(reply.status == zgp.OK for reply in ask_all(site, "PUT", b"1")), 30)
    fill(site, b"first of all")
    fill(site, b"last")
    table = site.newest()["table"]
    keys = [b"%d" % key for key in range(KEYS) if table[zgp.partition_of(b"%d" % key, site.partitions)][3] == ["n2"]]

    def get():
        with zgp.Peer(site.context, site.nodes["n3"].endpoint, 20) as peer:
            return peer.batch([("GET", "m", key, None, {"deadline": 500}) for key in keys])
    site.end("n2")
    site.begin("n1").ready()
    wait("`zgrid check` names n2", lambda: re.search(
        r"partition (\d+) is waiting for n2; start or reconnect them; .* run `zgrid recover \1 --accept-data-loss",
        checked(site)), 20)
    flip(site, "n2", "log-", b"first of all")
    for _ in range(2):  # The second start does not find the damage, and remembers it
        site.begin("n2").ready()
        wait("`zgrid check` names the damage", lambda: "member n2 has a corrupt replica of partition" in checked(site), 20)
        check(all(reply.status in (zgp.UNAVAILABLE, zgp.TIMEOUT) for reply in get()), "a damaged copy serves")
        site.end("n2")
    site.begin("n2", "--accept-data-loss").ready()
    site.wait_safe(3)
    has(site, b"last")


def another_cluster(site):
    """The folder of a member, with the seeds of another cluster. Neither takes anything of the other."""
    site.end(*site.names)
    with Cluster(copies=1) as other:
        other.up(1)
        site.nodes["n2"].start("--data-dir", site.path("n2"), "--seeds", other.nodes["n1"].peer)
        wait("n2 says so", lambda: "another cluster" in site.said("n2"), 20)
        check(len(other.newest()["members"]) == 1, "it was taken in")
        with zgp.Peer(other.context, other.living[0].endpoint, 10) as peer:
            check(peer.ask("PUT", "m", b"1", b"1").status == zgp.OK, "PUT")
        other.nodes["n1"].leave()
        with open(other.nodes["n1"].log, encoding="utf-8") as log:
            check(re.search("the last member is stopping; its entries are lost.*entries=1.*storage.path is not set", log.read()),
                  "a member without a folder ends without a word")
    if site.nodes["n2"].alive:
        site.end("n2")
    site.begin_all()
    site.wait_safe(3)
    with zgp.Peer(site.context, site.nodes["n2"].endpoint, 10) as peer:
        check(peer.ask("SIZE", "m").value == KEYS, "entries are missing")


def scenario():
    with Site(profile="lan") as site:
        site.begin_all()
        site.wait_safe(3)
        fetches(site, flip, "log-", r" is damaged at byte \d+")
        fetches(site, cut, "log-", r" is damaged at byte \d+")
        fetches(site, flip, "part-", r" is damaged at byte \d+")
        is_whole_again(site, fetches(site, remove, "part-", " is missing"))
    #  Without snapshots: a partition that has one from after the damage is sound
    with Site(sets={"storage.log_bytes": "64MiB"}, profile="lan") as site:
        site.begin_all()
        site.wait_safe(3)
        last_copies(site)
        another_cluster(site)


main("damage in the folders of members", scenario)
