#!/usr/bin/python3 -B
"""check_old_members: a cluster that is older than the previous release cannot be upgraded member by member. A new member exits
without converting its directory while an old one answers, and all of them start once the old ones have stopped.

The previous release's server plays the old members, because it keeps the format level of the directories that it opens.

SPDX-License-Identifier: MPL-2.0
"""
import signal
import threading

from releases import build_previous, file_states
from fixture_servers import Servers
from stored_fixtures import expect_version_after_start, finish_upgrade, read_fixtures, verify_contents
from cluster import BUILD, check, main, say

OLD = build_previous()


def expect_exit(cluster: Servers, name: str) -> None:
    before = file_states(cluster.paths[name])
    node = cluster.launch(name, program=BUILD)
    check(not node.ready(60, wanted=False), f"{name} has started next to an old member")
    check(node.process.wait(30) > 0, f"{name} has ended with status {node.process.returncode}")
    with open(node.log, encoding="utf-8") as log:
        check("stop all members" in log.read().rpartition("---- start")[2], f"{name} does not say how to upgrade")
    check(file_states(cluster.paths[name]) == before, f"{name} has changed its directory")
    say(f"{name} has exited")


def scenario() -> None:
    fixture = read_fixtures()["0.6/members"]
    with fixture.servers() as cluster:
        cluster.program = OLD
        cluster.serve("--adopt")
        cluster.nodes["n3"].kill()
        expect_exit(cluster, "n3")
        cluster.launch("n3")
        cluster.wait_ready()
        check(cluster.versions() == {fixture.version}, "the old members have not kept their storage version")

        for name in "n2", "n3":  # The last old member counts even without a quorum
            cluster.nodes[name].kill()
        stalled = cluster.nodes["n1"].process  # It also counts if it answers late
        stalled.send_signal(signal.SIGSTOP)
        threading.Timer(5, stalled.send_signal, [signal.SIGCONT]).start()
        expect_exit(cluster, "n2")

        cluster.kill_all()
        cluster.program = BUILD
        cluster.serve()
        expect_version_after_start(cluster, fixture)
        finish_upgrade(cluster, fixture)
        verify_contents(cluster, fixture)


main("a new member among old ones", scenario)
