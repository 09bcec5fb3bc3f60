"""disk_failures: attempts to break each row of the failure table in doc/storage.md, with every kind of write.

Each attempt gets a settled cluster and its workload, and leaves all members running.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import fcntl
import glob
import os
import shutil
import signal
import subprocess

from check_cluster_keys import tool
from cluster import BUILD, check, say, wait, zgp
from every_write import EveryWrite, Plain
from secured import SecuredSite
from storage import Disk

PAGE = 4096


def take_snapshot(site, name):
    """Copies a member's files at one moment, as a hypervisor would."""
    node, snapshot = site.nodes[name], site.path(name + ".snapshot")
    shutil.rmtree(snapshot, ignore_errors=True)
    if node.alive:
        node.pause()
    shutil.copytree(site.path(name), snapshot)
    if node.alive:
        node.resume()


def roll_back(site, name):
    """The file `folder` keeps its inode, so the directory does not look like a copy."""
    for path in files(site, name, "*"):
        if os.path.basename(path) != "folder":
            os.remove(path)
    shutil.copytree(site.path(name + ".snapshot"), site.path(name), dirs_exist_ok=True)


def files(site, name, pattern):
    return sorted(glob.glob(os.path.join(site.path(name), pattern)))


def used_bytes(path):
    with open(path, "rb") as file:
        return len(file.read().rstrip(b"\0"))


def command(site, *arguments):
    words = [os.path.join(BUILD, "zgrid"), "--server", site.endpoints, "--key", site.admin_key, *arguments]
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60, check=False)


def health(site):
    return command(site, "check")


def await_finding(site, text):
    wait("check says '%s'" % text, lambda: text in health(site).stdout, 60)


def restart(site, name):
    site.end(name)
    site.begin(name).ready()
    site.wait_settled(3)


def start_together(site):
    """No member may be late, or the others would continue without comparing their logs with it."""
    for name in site.names:
        site.begin(name, "--set", "cluster.detection=10000")
    site.begin_all()


def power_failure(site, writes, harm):
    """Kills all members in the middle of their writes, harms the disks, and starts them again."""
    with writes.running(pause=0.02):
        writes.await_progress()
        writes.await_progress()
        site.end(*site.names)
        harm()
        start_together(site)


def await_logged(site):
    """Returns once every member has written its earlier log records to a file, which storage.sync=second delays."""
    marker = os.urandom(8).hex()

    def has_marker(name):
        with open(files(site, name, "log-*")[-1], "rb") as file:
            return marker.encode() in file.read()

    def logged():
        command(site, "put", os.urandom(8).hex(), marker)
        return all(has_marker(name) for name in site.names)
    wait("the logs are written", logged, 60)


def discard_diverged(site):
    for name in site.names:
        for path in files(site, name, "diverged-*"):
            shutil.rmtree(path)


def check_saved(site, lost):
    """The lost keys must be reported, and be in the backups of the diverged replicas."""
    await_finding(site, "member n3 had committed writes that the cluster has continued without")
    check(health(site).returncode != 0, "the cluster counts as healthy")
    with Disk() as spare:
        spare.begin()
        for backup in files(site, "n2", "diverged-*") + files(site, "n3", "diverged-*"):
            tool("--server", spare.endpoints, "restore", backup, "--map", "default", "--merge")
        for key in lost:
            check(tool("--server", spare.endpoints, "get", key).split() == ["0", "1"], "%s was not saved" % key)
    discard_diverged(site)


def one_member_stops(site, writes):
    with writes.running():
        site.end("n1")
        writes.await_progress()
        site.begin_all()


def all_stop_together(site, writes):
    power_failure(site, writes, lambda: None)


def all_stop_one_by_one(site, writes):
    with writes.running():
        site.end("n2")
        writes.await_progress()
        site.end("n3")
        site.end("n1")
        site.begin_all(1)


def one_directory_is_lost(site, writes):
    power_failure(site, writes, lambda: shutil.rmtree(site.path("n3")))


def the_last_replicas_are_lost(site, writes):
    """The partitions continue from the older replicas of a member that had stopped, and lose only what came later."""
    with EveryWrite(site, prefix="recent") as recent:
        check(site.nodes["n1"].leave() == 0, "the member has not stopped cleanly")
        recent.write()
        site.end("n2")
        shutil.rmtree(site.path("n2"))
        site.begin_all()
        await_finding(site, "--accept-data-loss")
        wait("the loss is accepted", lambda: command(site, "recover", "--all", "--accept-data-loss").returncode == 0, 60)
        recent.write()


def one_log_is_corrupt(site, writes):
    def harm():
        for path in files(site, "n1", "log-*") + files(site, "n1", "part-*"):
            with open(path, "r+b") as file:
                file.seek(used_bytes(path) // 2)
                file.write(b"garbage!")
    power_failure(site, writes, harm)


def one_log_loses_its_end(site, writes):
    def harm():
        newest = files(site, "n2", "log-*")[-1]
        os.truncate(newest, used_bytes(newest) // 2 // PAGE * PAGE)
    power_failure(site, writes, harm)


def one_log_loses_its_newest_file(site, writes):
    restart(site, "n3")  # This starts another file.
    power_failure(site, writes, lambda: os.remove(files(site, "n3", "log-*")[-1]))


def one_disk_is_rolled_back(site, writes):
    """The snapshot has unfinished transactions, and lacks the member's last start."""
    with writes.running(pause=0):
        writes.await_progress()
        take_snapshot(site, "n1")
    restart(site, "n1")
    power_failure(site, writes, lambda: roll_back(site, "n1"))
    await_finding(site, "member n1 returned without committed writes")


def an_older_copy_stays_rejected(site, writes):
    take_snapshot(site, "n2")
    for _ in range(2):
        restart(site, "n2")
    writes.write()
    site.end("n2")
    roll_back(site, "n2")
    for _ in range(4):
        check(site.begin("n2").process.wait(timeout=60) != 0, "an older copy was accepted")
        check("an older copy" in site.said("n2"), "the member does not say why it stops")
    site.begin("n2", "--new-member").ready()
    site.wait_settled(3)
    restart(site, "n2")


def an_absent_replica_has_more(site, writes):
    """The cluster continues from a rolled-back disk. Every lost write must be in the absent member's backups."""
    take_snapshot(site, "n1")
    with EveryWrite(site, kinds=[Plain], width=32, prefix="late") as late:
        late.write(2)  # The second write records that the first is committed.
        site.end(*site.names)
        roll_back(site, "n1")
        for node in [site.begin(name, "--set", "cluster.detection=3000") for name in ("n1", "n2")]:
            node.ready()
        check(late.verify(may_lose=True), "the rollback has lost nothing")
        lost = {writer.keys[0] for writer in late.writers if 0 not in writer.numbers("acknowledged")}
    site.begin_all()
    site.wait_settled(3)
    restart(site, "n3")
    check_saved(site, lost)


def lose_last_write(site, prefix):
    """Writes a key of n1 and n3, kills all members before a disk records the commit, and rolls back n1."""
    table = site.newest()["table"]
    keys = ("%s-%d" % (prefix, number) for number in range(1000))
    key = next(key for key in keys if {"n1", "n3"} <= set(table[zgp.partition_of(key.encode(), len(table))][3]))
    take_snapshot(site, "n1")
    #  The command-line client would end its session, and that log entry would record the commit.
    with zgp.Peer(site.context, site.nodes["n1"].endpoint, 30) as peer:
        check(peer.ask("PUT", "default", key.encode(), b"kept").status == zgp.OK, "the write has failed")
        site.end(*site.names)
    roll_back(site, "n1")
    return key


def await_out_of_sync(site, name):
    wait(name + " has left the in-sync sets", lambda: all(name not in row[3] for row in site.newest()["table"]), 60)


def an_absent_replica_has_the_last_write(site, writes):
    """The write must be in a backup, whether or not a disk knows that it was committed."""
    key = lose_last_write(site, "tail")
    for node in [site.begin(name) for name in ("n1", "n2")]:
        node.ready()
    await_out_of_sync(site, "n3")
    wait("the cluster continues without the write", lambda: command(site, "get", key).returncode == 1, 60)
    site.begin_all()
    site.wait_settled(3)
    with Disk() as spare:
        spare.begin()
        for name in site.names:
            for backup in files(site, name, "diverged-*"):
                say(os.path.basename(backup))
                notice = "diverged-*-unconfirmed" if backup.endswith("-unconfirmed") else "diverged-* "
                wait("`zgrid check` names the backup", lambda: notice in health(site).stdout, 60)
                tool("--server", spare.endpoints, "restore", backup, "--map", "default", "--merge")
        check(tool("--server", spare.endpoints, "get", key).strip() == "kept", "%s was not saved" % key)
    discard_diverged(site)


def the_intact_member_loads_slowly(site, writes):
    """A lease on a file blocks every open() of it, so n3 keeps loading until the others have removed its replicas."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    key = lose_last_write(site, "slow")
    with contextlib.ExitStack() as leases:
        for path in files(site, "n3", "log-*"):
            fcntl.fcntl(leases.enter_context(open(path, "rb")), fcntl.F_SETLEASE, fcntl.F_WRLCK)
        for node in [site.begin(name) for name in ("n3", "n1", "n2")][1:]:
            node.ready()
        await_out_of_sync(site, "n3")
        check(command(site, "--timeout", "2s", "get", key).returncode > 2, "the partition does not wait for n3")
        check(health(site).returncode != 0, "the cluster counts as healthy")
    site.begin_all()
    site.wait_settled(3)
    check(command(site, "get", key).stdout.strip() == "kept", "%s is lost" % key)


def the_last_replica_is_rolled_back(site, writes):
    """The intact member has left the in-sync sets, but is running when the rolled-back one returns."""
    take_snapshot(site, "n1")
    with EveryWrite(site, kinds=[Plain], width=32, prefix="last") as late:
        late.write(2)
        check(site.nodes["n3"].leave() == 0, "the member has not stopped cleanly")
        await_out_of_sync(site, "n3")
        site.end("n1")
        roll_back(site, "n1")
        site.begin("n3").ready()
        site.begin_all()
        site.wait_settled(3)
        late.verify()


def a_cleanly_stopped_disk_is_restored(site, writes):
    """With storage.sync=second, the restored disk looks complete, and the newer ones that have crashed do not."""
    check(site.nodes["n1"].leave() == 0, "the member has not stopped cleanly")
    take_snapshot(site, "n1")
    site.begin_all()
    site.wait_settled(3)
    with EveryWrite(site, kinds=[Plain], width=32, prefix="clean") as late:
        late.write(2)
        await_logged(site)
        site.end(*site.names)
        roll_back(site, "n1")
        start_together(site)
        late.verify()


def all_disks_are_rolled_back(site, writes):
    """The members are stopped in turn for their snapshots. Later writes may be lost or torn, but earlier ones may not."""
    with EveryWrite(site, prefix="staggered") as later:
        with later.running():
            for name in site.names:
                later.await_progress()
                site.end(name)
                take_snapshot(site, name)
                site.begin(name).ready()
                site.wait_settled(3)
        site.end(*site.names)
        for name in site.names:
            roll_back(site, name)
        start_together(site)
        later.write()
    await_finding(site, "committed writes")
    site.wait_settled(3)
    discard_diverged(site)


def a_standalone_node_loses_its_newest_file():
    with Disk() as disk:
        for key in ("older", "newer"):  # Each start begins another file.
            disk.begin()
            tool("--server", disk.endpoints, "put", key, "value")
            disk.node.kill()
        os.remove(sorted(glob.glob(os.path.join(disk.data, "log-*")))[-1])
        for _ in range(2):
            disk.node.start("--set", "node.peer=", "--data-dir", disk.data)
            check(not disk.node.ready(60, wanted=False), "the node serves without its newest writes")
            check(disk.node.process.wait(timeout=60) != 0, "the node does not report a failure")
        for flags in (["--accept-data-loss"], []):
            disk.begin(*flags)
            check(tool("--server", disk.endpoints, "get", "older").strip() == "value", "the older write is lost too")
            disk.node.kill()


def play(*attempts, **options):
    with SecuredSite(**options) as site:
        site.serve()
        with EveryWrite(site) as writes:
            writes.write()
            for attempt in attempts:
                say(attempt.__name__.replace("_", " "))
                attempt(site, writes)
                writes.verify()
                site.wait_settled(3)
                wait("the cluster is healthy", lambda: health(site).returncode == 0, 60)
    return "%d attempts" % len(attempts)
