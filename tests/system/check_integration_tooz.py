#!/usr/bin/python3 -B
"""check_integration_tooz: the tooz driver passes the suite of tooz, and its memberships, locks and leaderships last as long
as their process, even if a member of the cluster is killed.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import os
import subprocess
import sys
import time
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
            time.sleep(number / 10000)  # This varies the order of the two calls' requests.
            errors = error_of(ann.join_group(group).get), error_of(deletion.get)
            check(errors in (("", "GroupNotEmpty"), ("GroupNotCreated", "")), f"joining and deleting end with {errors}")


def check_waiting_lock(site: IntegrationSite) -> None:
    with coordinator(url_of(site), BOB) as bob, concurrent.futures.ThreadPoolExecutor(1) as pool:
        lock = bob.get_lock(b"shared by threads")
        check(pool.submit(lock.acquire).result(), "the lock is not acquired")
        check(not lock.acquire(timeout=0.2) and not lock.acquire(0.2), "a wait does not time out")
        check(lock.is_still_owner() and lock.release() and not lock.is_still_owner(), "another thread cannot release it")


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
        for name in site.names:
            site.end(name)
            end = time.monotonic() + LEASE + 2
            while time.monotonic() < end:
                bob.run_watchers()
                check(not events and not lock.acquire(blocking=False), f"a live process has lost something: {events}")
                time.sleep(0.2)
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
    sys.path[:0] = site.python_path
    os.environ["XDG_CACHE_HOME"] = site.environment["XDG_CACHE_HOME"]  # tooz caches its entry points there.
    for step in check_options, check_delete_races_with_join, check_waiting_lock, check_failures:
        step(site)
        say(step.__name__)
    return counts


run("tooz", scenario)
