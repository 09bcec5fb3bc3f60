#!/usr/bin/python3 -B
"""check_cluster_settings: one of three persistent, authenticated members returns with other settings. It joins, cannot
overrule the others, and `zgrid check` names the difference. A value that all members ask for takes effect.

SPDX-License-Identifier: MPL-2.0
"""
import concurrent.futures
import contextlib
import itertools
import signal
import threading
import time

from cluster import check, main, say, wait
from operated import OperatedSite

KEYS = 6000
NUMBERS = itertools.count()


class ConfiguredSite(OperatedSite):
    """Each member reads its memory settings from its own file, so that they can be reloaded."""

    def configure(self, name, **memory):
        memory.setdefault("entries", 100 * KEYS)
        with open(self.path(name + ".conf"), "w", encoding="ascii") as file:
            file.write("memory\n" + "".join("    %s = %s\n" % item for item in memory.items()))

    def begin(self, name, *flags, path=None):
        return super().begin(name, "--config", self.path(name + ".conf"), *flags, path=path)

    def restart(self, name, *settings):
        self.nodes[name].leave()
        self.begin(name, *("--set=" + setting for setting in settings)).ready(60)

    def reload(self, name, **memory):
        self.configure(name, **memory)
        self.nodes[name].send(signal.SIGHUP)

    def expect_findings(self, *texts):
        wait("check reports " + ", ".join(texts), lambda: all(map(self.tool("n1", "check")[1].__contains__, texts)), 60)

    def stat(self, name, key):
        return self.query(name, "stats")[key]

    def expect_all_keys(self):
        self.wait_balanced("n1")
        check(self.tool("n1", "size") == (0, "%d\n" % KEYS), "keys were evicted")


def start(site):
    for name in site.names:
        site.configure(name, policy="none")
    site.begin_all()
    site.wait_balanced("n1")
    with open(site.path("input.tsv"), "w", encoding="ascii") as file:
        file.writelines("key %d\t%s\n" % (number, "v" * 500) for number in range(KEYS))
    check(site.tool("n1", "load", site.path("input.tsv"))[0] == 0, "cannot load the keys")


def one_member_differs(site):
    site.configure("n3", policy="lru", limit=4096)
    site.restart("n3", "cluster.lease=40s", "cluster.detection=40s", "gateway.map=other", "limits.key_max=100")
    site.expect_findings("memory.policy is lru on member n3, but the cluster uses none", "is 40000 ms on member n3",
                         'gateway.map is "other" on member n3', 'limits.key_max is "100" on member n3',
                         "memory.limit is only 4096 bytes", "member n3 is too small")
    check(site.query("n3", "status")["lease_ms"] <= site.lease * 1000, "the member uses its own lease")
    check(not site.stat("n3", "evicting"), "the member uses its own policy")
    wait("n3 has given up its replicas", lambda: site.stat("n3", "entries") == 0, 60)
    site.expect_all_keys()
    check(site.tool("n1", "check")[0] == 1, "the cluster counts as healthy")


def all_members_reload(site):
    for name in site.names:
        site.reload(name, policy="lru")
    wait("the policy is in force", lambda: all(site.stat(name, "evicting") for name in site.names), 60)
    wait("n3 takes replicas again", lambda: site.stat("n3", "entries") > 0, 60)
    site.expect_all_keys()


def small_member_of_a_cache(site):
    for limit in {"entries": 200}, {"process": "8MiB"}:  # The second is less than an empty process needs
        site.configure("n3", policy="lru", **limit)
        site.restart("n3")
        site.expect_findings("member n3 is too small")
        wait("n3 has given up its replicas", lambda: site.stat("n3", "entries") == 0, 60)
        site.expect_all_keys()
        site.reload("n3", policy="lru")
        wait("the finding ends", lambda: [one["name"] for one in site.query("n1", "status")["findings"]] == ["no floor"], 60)
        site.wait_balanced("n1")


def implausible_reloads(site):
    for name, value in ("limit", 512), ("process", 2048), ("entries", 5):
        reason, before = "memory.%s is only %d" % (name, value), len(site.said("n2"))
        site.reload("n2", policy="lru", **{name: value})
        wait("SIGHUP is refused", lambda reason=reason, before=before: reason in site.said("n2")[before:], 30)
        status, text = site.tool("n1", "reload")
        check(status == 1 and "n2 keeps its current settings: " + reason in text, text)
    site.expect_all_keys()


def lower_limit_with_safer_policy(site):
    """No key has a TTL, so none may go, whether one member has the new file or all of them."""
    site.reload("n1", policy="volatile-lru", entries=KEYS // 2)
    site.configure("n2", policy="none", entries=KEYS // 2)
    site.restart("n2")
    for name in "n1", "n2":
        wait(name + " follows its own policy", lambda name=name: not site.stat(name, "evicting"), 60)
    site.expect_findings("memory.policy is", "but the cluster uses lru")
    check(site.stat("n3", "evicting"), "two members have overruled the third")
    for name in site.names:
        site.reload(name, policy="volatile-lru", entries=KEYS // 2)
    wait("the policy is in force", lambda: all(site.stat(name, "evicting_volatile") for name in site.names), 60)
    check(site.tool("n1", "size") == (0, "%d\n" % KEYS), "keys without a TTL were evicted")
    for name in site.names:
        site.reload(name, policy="lru")
    wait("lru is back", lambda: all(site.stat(name, "evicting") for name in site.names), 60)
    site.expect_all_keys()


def expect_nearly_full(site, limit):
    wait("all members evict", lambda: all(site.stat(name, "entries") <= limit for name in site.names), 60)
    entries = [site.stat(name, "entries") for name in site.names]
    say("%s of %d entries" % (entries, limit))
    check(min(entries) >= limit * 0.85, "too much was evicted")


def plausible_reloads(site):
    """The members get a lower limit one after another, and each spares the partitions that have shrunk already."""
    limit = KEYS // 10
    for name in site.names:
        site.reload(name, policy="lru", entries=limit)
        wait(name + " evicts", lambda name=name: site.stat(name, "entries") <= limit, 60)
    expect_nearly_full(site, limit)


def refill(site):
    for name in site.names:
        site.configure(name, policy="lru")
    check(site.tool("n1", "reload")[0] == 0, "cannot raise the limits")
    check(site.tool("n1", "load", site.path("input.tsv"), "--allow-eviction")[0] == 0, "cannot load the keys")
    site.wait_balanced("n1")


def expect_reduced(site, limit):
    """Returns the number of keys that are left."""
    site.wait_balanced("n1")
    wait("all members evict", lambda: all(site.stat(name, "entries") <= limit for name in site.names), 60)
    return int(site.tool("n1", "size")[1])


@contextlib.contextmanager
def writing(site, name):
    """Stores new keys through that member, and fails if any is rejected."""
    is_over = threading.Event()

    def write():
        while not is_over.is_set():
            with open(site.path("more.tsv"), "w", encoding="ascii") as file:
                file.writelines("more %d\t%s\n" % (next(NUMBERS), "v" * 500) for _ in range(50))
            status, text = site.tool(name, "load", site.path("more.tsv"), "--allow-eviction")
            check(status == 0, "a write was rejected: " + text)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            is_over.set()
        writer.result()


def rolling_changes_under_writes(site):
    """A full cache gets a lower limit by reloads, and then a lower one again by restarts."""
    refill(site)
    for name, other in zip(site.names, "n2 n3 n1".split()):
        with writing(site, other):
            site.reload(name, policy="lru", entries=2000)
            wait(name + " evicts", lambda name=name: site.stat(name, "entries") <= 2000 * 1.03, 60)
    expect_nearly_full(site, 2000)
    for name, other in zip(site.names, "n2 n3 n1".split()):
        with writing(site, other):
            site.configure(name, policy="lru", entries=1400)
            site.restart(name)
            site.wait_balanced(other)
    with writing(site, "n1"):
        wait("the cache refills", lambda: all(site.stat(name, "entries") >= 1400 * 0.9 for name in site.names), 60)
    expect_nearly_full(site, 1400)


def reload_while_a_member_stalls(site):
    """The others must not evict in place of a member that will catch up with its own evictions."""
    limit = KEYS // 10
    refill(site)
    site.nodes["n3"].pause()
    for name in site.names:
        site.reload(name, policy="lru", entries=limit)
    time.sleep(2)  # The stall has to last for many rounds of eviction, but end before the lease does
    site.nodes["n3"].resume()
    wait("all members evict", lambda: all(site.stat(name, "entries") <= limit for name in site.names), 60)
    n1, n2, n3 = (site.stat(name, "entries") for name in site.names)
    without_n3 = (n1 + n2 - n3) // 2  # Each key is on two members
    check(without_n3 > limit // 20, "the partitions that n3 does not hold were emptied: %d, %d, %d" % (n1, n2, n3))


def restart_with_a_lower_limit(site):
    limit = KEYS // 10
    refill(site)
    site.end(*site.names, power=False)
    for name in site.names:
        site.configure(name, policy="lru", entries=limit)
    site.begin_all()
    keys = expect_reduced(site, limit)
    check(keys > limit * 3 // 4, "only %d keys are left" % keys)


def member_misses_a_reduction(site):
    """What it brings along has been evicted already, so nothing else has to make room for it."""
    limit = KEYS // 10
    refill(site)
    site.nodes["n3"].kill()
    site.configure("n3", policy="lru", entries=limit)
    for name in "n1", "n2":
        site.reload(name, policy="lru", entries=limit)
    wait("the others evict", lambda: all(site.stat(name, "entries") <= limit for name in ("n1", "n2")), 60)
    site.begin("n3").ready(60)
    keys = expect_reduced(site, limit)
    check(keys > limit // 2, "only %d keys are left" % keys)


def scenario():
    with ConfiguredSite(sets={"cluster.move_rate": 0, "cluster.moves": 8, "cluster.slow_wait": 0}) as site:
        for step in (start, one_member_differs, all_members_reload, small_member_of_a_cache, implausible_reloads,
                     lower_limit_with_safer_policy, plausible_reloads, rolling_changes_under_writes,
                     reload_while_a_member_stalls, restart_with_a_lower_limit, member_misses_a_reduction):
            step(site)
            say(step.__name__)


if __name__ == "__main__":
    main("check_cluster_settings", scenario)
