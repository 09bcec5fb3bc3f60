#!/usr/bin/python3 -B
"""check_integration_tooz: the tooz driver passes the suite of tooz, and its memberships, locks and leaderships last as long
as their process, even if a member of the cluster is killed.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import functools
import multiprocessing
import os
import subprocess
import sys
import time
import unittest.mock
from collections.abc import Callable, Iterator
from typing import Any

from cluster import PATIENCE, check, say, wait
from integration_site import IntegrationSite, run

#  The skipped tests need shared locks (5), calls of `heartbeat` (3), `break_`, or a private method of other drivers.
UPSTREAM_COUNTS = "72 passed, 10 skipped, 1 deselected"
LEASE = 5 * PATIENCE
GROUP, ANN, BOB = "web/* %é".encode(), "ann/[1] é".encode(), b"bob"
HOLDER = f"""
import sys
from tooz import coordination
coordinator = coordination.get_coordinator(sys.argv[1], {ANN!r})
coordinator.start()
coordinator.join_group_create({GROUP!r}, {{"weight": 2}})
coordinator.watch_elected_as_leader({GROUP!r}, lambda event: None)
coordinator.run_watchers()
lock = coordinator.get_lock(b"job")
lock.acquire()
print("ready", flush=True)
for line in sys.stdin:
    print(lock.is_still_owner(), flush=True)
"""


def url_of(site: IntegrationSite) -> str:
    return site.url(options=f"&timeout=20&membership_timeout={LEASE}&lock_timeout={LEASE}&leader_timeout={LEASE}")


@contextlib.contextmanager
def coordinator(url: str, member: bytes) -> Iterator[Any]:
    from tooz import coordination
    driver = coordination.get_coordinator(url, member)
    driver.start()
    try:
        yield driver
    finally:
        driver.stop()


def error_of(function: Callable[[], object]) -> str:
    """The name of the tooz error that a call raises, or an empty string."""
    import tooz
    try:
        function()
    except tooz.ToozError as error:
        return type(error).__name__
    return ""


def check_options(site: IntegrationSite) -> None:
    for options in "&colour=red", "&membership_timeout=0", "&lock_timeout=soon":
        check(error_of(coordinator(site.url(options=options), BOB).__enter__) == "ToozError", f"{options} is accepted")
    with coordinator(url_of(site), BOB) as first, coordinator(url_of(site).replace("/?", "/other?"), BOB) as second:
        first.create_group(b"private").get()
        check(second.get_groups().get() == [], "the path of the URL does not select a map")


def check_delete_races_with_join(site: IntegrationSite) -> None:
    with coordinator(url_of(site), ANN) as ann, coordinator(url_of(site), BOB) as bob:
        for number in range(100):
            group = b"race %d" % number
            ann.create_group(group).get()
            deletion = bob.delete_group(group)
            for _ in range(number % 10):  # These round trips vary the order of the two calls' requests.
                ann.get_leader(group).get()
            errors = error_of(ann.join_group(group).get), error_of(deletion.get)
            check(errors in (("", "GroupNotEmpty"), ("GroupNotCreated", "")), f"joining and deleting end with {errors}")


def check_waiting_lock(site: IntegrationSite) -> None:
    with coordinator(url_of(site), BOB) as bob, concurrent.futures.ThreadPoolExecutor(1) as pool:
        lock = bob.get_lock(b"shared by threads")
        check(pool.submit(lock.acquire).result(), "the lock is not acquired")
        check(not lock.acquire(timeout=0.2) and not lock.acquire(0.2), "a wait does not time out")
        check(lock.acquired and lock.heartbeat(), "the lock does not report that it is held")
        check(lock.is_still_owner() and lock.release() and not lock.is_still_owner(), "another thread cannot release it")
        check(not lock.acquired and not lock.heartbeat(), "a released lock reports that it is held")


def check_fork(site: IntegrationSite) -> None:
    """A child can use and stop the coordinator, and its parent loses nothing."""
    with coordinator(url_of(site), ANN) as ann, ann.get_lock(b"parent's") as lock:
        ann.join_group_create(b"forked")

        def child() -> None:
            check(ann.get_members(b"forked").get() == {ANN}, "the child sees wrong members")
            check(not lock.is_still_owner() and not ann.get_lock(lock.name).acquire(blocking=False), "the child has the lock")
            for _ in range(2):
                check(error_of(ann.leave_group(b"forked").get) == "MemberNotJoined", "the child leaves for its parent")
            ann.stop()

        for target in child, ann.stop:
            process = multiprocessing.get_context("fork").Process(target=target, daemon=True)
            process.start()
            process.join(30 * PATIENCE)
            check(process.exitcode == 0, f"the child hangs or has failed: {process.exitcode}")
        check(ann.get_members(b"forked").get() == {ANN} and lock.is_still_owner(), "the parent has lost something")


def check_group_outlasts_flush(site: IntegrationSite) -> None:
    url = url_of(site).replace("/?", "/flushed?")
    with coordinator(url, ANN) as ann, coordinator(url, BOB) as bob:
        partitioner = ann.join_partitioned_group(GROUP)
        site.tool("--map", "flushed", "destroy", "--yes")
        wait("the group returns with its member", lambda: ann.get_groups().get() == [GROUP], 30)
        check(error_of(bob.delete_group(GROUP).get) == "GroupNotEmpty", "a group with a member is deleted")
        check(error_of(bob.create_group(GROUP).get) == "GroupAlreadyExist", "a group with a member is created again")
        check(error_of(bob.get_member_capabilities(GROUP, BOB).get) == "MemberNotJoined", "the group does not exist")
        ann.run_watchers()
        check(partitioner.belongs_to_self("work"), "the hash ring is empty")
        bob.join_group(GROUP).get()
        check(bob.get_members(GROUP).get() == {ANN, BOB}, "wrong members")


def check_large_group(site: IntegrationSite) -> None:
    """A listing has several pages, and does not visit every partition. Plain entries stand in for the members."""
    import zgrid
    members = {b"%d" % number for number in range(2500)}
    with coordinator(url_of(site), ANN) as ann, zgrid.connect(site.url(options="&timeout=20")) as grid:
        grid.map("tooz").set_many({b"{group/large}/" + member: b"" for member in members})
        with unittest.mock.patch.object(zgrid.Map, "scan", side_effect=AssertionError("the whole map is scanned")):
            check(ann.get_members(b"large").get() == members, "wrong members")


def check_ring_follows_listings(site: IntegrationSite) -> None:
    """Bob joins right after Ann has listed the group to build her ring."""
    with coordinator(url_of(site), ANN) as ann, coordinator(url_of(site), BOB) as bob:
        def list_and_join(method: str, group: bytes) -> Any:
            del ann.get_members, ann.get_members_with_capabilities
            listing = getattr(ann, method)(group)
            listing.get()
            bob.join_group(group, {"weight": 3}).get()
            return listing

        for method in "get_members", "get_members_with_capabilities":
            setattr(ann, method, functools.partial(list_and_join, method))
        partitioner = ann.join_partitioned_group(b"ring")
        for change, weights in ((lambda: None, {ANN: 1, BOB: 3}),
                                (lambda: bob.update_capabilities(b"ring", {"weight": 2}).get(), {ANN: 1, BOB: 2}),
                                (lambda: bob.leave_group(b"ring").get(), {ANN: 1})):
            change()
            ann.run_watchers()
            check(partitioner.ring.nodes == weights, f"the ring has {partitioner.ring.nodes} instead of {weights}")
        ann.leave_partitioned_group(partitioner)
        ann.run_watchers()
        check(partitioner.ring.nodes == {ANN: 1}, "a stopped ring changes")


def check_failing_callback(site: IntegrationSite) -> None:
    """Only the event whose callback has raised is reported again."""
    with coordinator(url_of(site), ANN) as ann, coordinator(url_of(site), BOB) as bob:
        calls = []

        def on_join(event: Any) -> None:
            calls.append(event.member_id)
            if len(calls) == 2:
                raise ZeroDivisionError

        ann.create_group(b"callback").get()
        ann.watch_join_group(b"callback", on_join)
        for member in ann, bob:
            member.join_group(b"callback").get()
        with contextlib.suppress(ZeroDivisionError):
            ann.run_watchers()
        check(len(calls) == 2, "the exception does not end run_watchers")
        ann.run_watchers()
        check(calls in ([ANN, BOB, BOB], [BOB, ANN, ANN]), f"wrong events: {calls}")


def check_failures(site: IntegrationSite) -> None:
    """Ann runs in another process. She keeps everything while each member is killed, and loses it when she is."""
    with subprocess.Popen([sys.executable, "-c", HOLDER, url_of(site)], env=site.environment, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as ann, contextlib.ExitStack() as stack:
        stack.callback(ann.kill)
        check(ann.stdout.readline() == "ready\n", "the other process has not started")
        bob, events = stack.enter_context(coordinator(url_of(site), BOB)), []
        bob.join_group(GROUP).get()
        bob.watch_leave_group(GROUP, events.append)
        bob.watch_elected_as_leader(GROUP, events.append)
        lock = bob.get_lock(b"job")

        def has_kept_all_until(end: float) -> bool:
            bob.run_watchers()
            check(not events and not lock.acquire(blocking=False), f"a live process has lost something: {events}")
            return time.monotonic() >= end

        for name in site.names:
            site.end(name)
            wait("a whole lease passes", functools.partial(has_kept_all_until, time.monotonic() + LEASE + 2), 2 * LEASE + 2)
            site.begin(name).ready()
            site.wait_safe(3)
        print(file=ann.stdin, flush=True)
        check(ann.stdout.readline() == "True\n", "the holder thinks that it has lost its lock")
        check(bob.get_members_with_capabilities(GROUP).get() == {ANN: {"weight": 2}, BOB: None}, "wrong members")
        check(bob.get_leader(GROUP).get() == ANN, "wrong leader")
        ann.kill()
        wait("the dead process leaves, and is succeeded", lambda: bob.run_watchers() is not None and len(events) >= 2, 30)
        bob.run_watchers()
        check(sorted((type(event).__name__, event.member_id) for event in events)
              == [("LeaderElected", BOB), ("MemberLeftGroup", ANN)], f"wrong events: {events}")
        check(lock.acquire(timeout=3 * LEASE), "the dead process keeps its lock")


def scenario(site: IntegrationSite) -> str:
    #  bad_host connects to a port that does not belong to this test.
    counts = site.pytest("--pyargs", "tooz.tests.test_coordination", "-k", "not bad_host",
                         TOOZ_TEST_URL=site.url(options="&timeout=20"))
    check(counts.startswith(UPSTREAM_COUNTS), f"expected {UPSTREAM_COUNTS}")
    ring_counts = site.pytest("--pyargs", "tooz.tests.test_partitioner", "-k", "not IPCTest and not FileTest",
                              TOOZ_TEST_URL=site.url(options="&timeout=20"))
    check(ring_counts.startswith("5 passed"), "expected 5 passed")
    sys.path[:0] = site.python_path
    os.environ["XDG_CACHE_HOME"] = site.environment["XDG_CACHE_HOME"]  # tooz caches its entry points there.
    for step in (check_options, check_delete_races_with_join, check_waiting_lock, check_fork, check_group_outlasts_flush,
                 check_large_group, check_ring_follows_listings, check_failing_callback, check_failures):
        step(site)
        say(step.__name__)
    return counts


run("tooz", scenario)
