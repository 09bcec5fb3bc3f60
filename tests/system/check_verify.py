#!/usr/bin/python3 -B
"""check_verify: `zgrid verify` is quiet under load, and finds one changed byte in a member's memory. A majority or a
checksum repairs it. Otherwise `zgrid check` names the command that chooses a replica. A replica that is
replaced or drained is saved first.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import glob
import os
import shutil
import tempfile

from check_cluster_keys import tool
from cluster import SANITIZED, check, main, say, wait, zgp
from divergence import PATIENT, VerifiedSite
from scripted_server import ScriptedServer

KEYS = 2000


def reports(site, name):
    state = site.living[0].state(10)
    return state and any(finding["name"] == name for finding in state["findings"])


def expect_value(site, key, value, map_name="default"):
    found = site.tool(*PATIENT, "--map", map_name, "get", key).strip()
    check(found == value, "%s is %s instead of %s" % (key, found, value))


def expect_saved(site, member):
    """The member whose replica was replaced has saved it, and the health check fails until the backup is gone."""
    wait("the saved replica is reported", lambda: reports(site, "diverged"), 30)
    backups = glob.glob(os.path.join(site.path(member), "diverged-*"))
    check(len(backups) == 1, "%s has saved %r" % (member, backups))
    check("warning: member %s had committed writes" % member in site.tool("verify"), "verify does not name it")
    check("warning: member %s had" % member in site.tool("drain", member, "--no-wait"), "drain does not name it")
    site.tool("drain", "--cancel", member)
    shutil.rmtree(backups[0])
    wait("that finding ends", lambda: reports(site, "diverged") is False, 30)
    check("warning" not in site.tool("verify"), "verify still warns")


def operator_chooses(site, replica):
    partition, member, value = site.corrupt("chosen", replica)
    intact = next(name for name in site.row(partition) if name != member)
    text = site.tool("verify", code=1)
    say(text)
    check(value in text and value[:-1] + "X" in text and '"chosen"' in text, "the difference is not shown")
    wait("the health check reports it", lambda: reports(site, "replicas differ"), 30)
    check("zgrid repair %d MEMBER" % partition in site.tool("check", code=1), "check does not name the command")
    site.tool("repair", str(partition), intact, code=2)
    site.tool("repair", str(partition), "nobody", "--accept-data-loss", code=1)
    check("1 repaired" in site.tool("repair", str(partition), intact, "--accept-data-loss"), "nothing was repaired")
    expect_value(site, "chosen", value)
    expect_saved(site, member)
    wait("the finding ends", lambda: reports(site, "replicas differ") is False, 30)


def evidence_decides(site, replica, map_name):
    before = site.total("verify_repairs")
    partition, member, value = site.corrupt("decided", replica, map_name)
    say(site.tool("verify"))
    wait("the replicas have converged", lambda: not site.verify(str(partition))["unconverged"], 60)
    check(site.total("verify_repairs") == before + 1, "there was not exactly one repair")
    expect_value(site, "decided", value, map_name)
    if map_name == "default":
        expect_saved(site, member)


def failed_member_is_not_forgotten(site, member):
    """The report survives the member and a restart of the others. It returns with the member, even after the override."""
    site.end(*site.names)
    others = [name for name in site.names if name != member]
    for name in others:
        site.begin(name)
    for name in others:
        site.nodes[name].ready()
    wait("the failed member's backup is reported", lambda: reports(site, "diverged and unreachable"), 60)
    check("are given up" in site.tool("drain", member, "--accept-data-loss"), "the override is not confirmed")
    wait("that finding ends", lambda: reports(site, "diverged and unreachable") is False, 30)
    site.begin_all()
    wait("the backup is reported again", lambda: reports(site, "diverged"), 60)
    site.wait_settled(3)


def drain_saves_the_intact_replica(site):
    site.tool("set", "copies", "2")
    partition, _, _ = site.corrupt("drained", 0)
    intact = site.row(partition)[1]
    check("leaves only once this is resolved" in site.tool("drain", intact, code=1), "the drain does not say why it waits")
    check(reports(site, "diverged"), "the health check does not report the drained member")
    manifests = glob.glob(os.path.join(site.path(intact), "diverged-*", "manifest"))
    check(len(manifests) == 1, "the drain has saved %r" % manifests)
    others = [node for name, node in site.nodes.items() if name != intact]
    wait("another member coordinates",  # The drained one may have done so until it lost its vote
         lambda: all((node.state(10) or {}).get("coordinator") in {other.name for other in others} for node in others), 30)
    site.tool("drain", intact, "--accept-data-loss", code=1)
    failed_member_is_not_forgotten(site, intact)
    site.tool("drain", intact, code=1)

    def has_left():
        #  The member may save that partition again, because it has rejoined while the other replicas still differ.
        for manifest in glob.glob(os.path.join(site.path(intact), "diverged-*[0-9]", "manifest")):
            backup = os.path.dirname(manifest)
            os.rename(backup, backup + "-unconfirmed")  # Such a backup is only a hint, and does not keep its member
        return (site.nodes[intact].state(10) or {}).get("state") == "LEFT"

    wait("the member has left", has_left, 30)
    departed = ("--server", site.nodes[intact].endpoint, "--key", site.admin_key)
    check("has left the cluster" in tool(*departed, "verify", code=3), "verify does not say that the member has left")
    check("diverged-*-unconfirmed" in tool(*departed, "check", code=1), "the node that has left hides its backup")


def replaced_member_is_retained():
    """A failed member is forgotten after a minute, or at once if a new one takes its address, unless it has saved a replica."""
    with VerifiedSite(profile="lan", sets={"cluster.moves": 32}) as site:
        site.serve()
        member = site.names[-1]
        old_id = site.ids()[member]
        override = ("drain", old_id, "--accept-data-loss")
        site.tool("backup", os.path.join(site.path(member), "diverged-1-0"))
        site.end(member)

        def row():
            return {row["id"]: row for row in wait("a view", site.newest, 30)["members"]}.get(old_id)

        def mark_and_kill():
            site.serve()
            wait("the member is marked", lambda: row()["diverged"], 30)
            site.end(member)
            wait("the failed member's backup is reported", lambda: reports(site, "diverged and unreachable"), 30)

        mark_and_kill()
        wait("the override is possible", lambda: row()["status"] == "SUSPECT" and not row()["primaries"], 30)
        check("balancing waits until member" in site.tool("rebalance", "--wait", "100ms", code=3), "rebalance hides why it waits")
        check("are given up" in site.tool(*override), "the override is not confirmed")
        check("no diverged replicas" in site.tool(*override), "the repeated override has found something to give up")
        mark_and_kill()
        shutil.rmtree(site.path(member))
        site.begin(member)
        site.wait_settled(3, 30)  # Waiting for the replaced member would take a minute
        check(row()["status"] == "SUSPECT", "the replaced member was forgotten")
        check(" ".join(override) in site.tool("check", code=1), "check does not name the override")
        site.tool("safe")
        check("are given up" in site.tool(*override), "the override is not confirmed for a retained member")
        wait("the member is forgotten", lambda: row() is None, 30)
        wait("the finding ends", lambda: reports(site, "diverged and unreachable") is False, 30)


def repair_outlasts_a_handover():
    """The new primary may answer before it knows that its only replica is the result of this repair."""
    hello = {"cluster": "c1", "epoch": 1, "era": 1, "session": b"session-000000-1", "window": [8192, 1 << 22], "batch": 1024,
             "frame": 1 << 27, "partitions": 1}
    with tempfile.TemporaryDirectory() as folder, contextlib.closing(ScriptedServer(folder + "/server")) as server:
        server.open()
        routes = {"epoch": 1, "partitions": 1, "endpoints": [server.endpoint], "owners": bytes(2), "routers": []}
        cluster = {"partitions": 1, "copies_now": 2, "health": {}, "members": [{}], "table": [], "maps": []}
        for op, value in ("HELLO", hello), ("ROUTES", routes), ("CLUSTER", cluster):
            for _ in range(100):
                server.answer_next(op, [zgp.OK, value, 0, None])
        for state in "different", "rebuilding", "single", "equal":
            server.answer_next("VERIFY", [zgp.OK, {"state": state, "repaired": int(state == "rebuilding")}, 0, None])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            repair = pool.submit(tool, "--server", server.endpoint, "repair", "0", "n1", "--accept-data-loss")
            while concurrent.futures.wait([repair], 0.005).not_done:
                server.serve()
    check("1 repaired" in repair.result(), "the repair has not waited for the rebuild")


def scenario():
    repair_outlasts_a_handover()
    with VerifiedSite() as site:
        site.serve()
        site.fill(KEYS)
        check(site.verify()["entries"] == KEYS, "not every entry was compared once")
        site.tool("verify", str(site.partitions), code=2)
        tool("--server", site.endpoints, "--key", site.app_key, "verify", code=5)
        say("quiet in %d runs" % site.stays_quiet(0, 200))
        if SANITIZED:  # Their shadow memory is too large to search
            return
        for replica in (0, 1):
            operator_chooses(site, replica)
        check(any("VERIFY keep" in site.said(name) for name in site.names), "the choice is not in the audit log")
        evidence_decides(site, 0, "available")
        site.tool("set", "copies", "3")
        evidence_decides(site, 0, "default")
        site.wait_settled(3)
        site.end(*site.names)
        site.serve()
        check(site.verify()["equal"] == site.partitions, "the replicas differ after a restart")
        drain_saves_the_intact_replica(site)
    replaced_member_is_retained()


main("verify", scenario)
