#!/usr/bin/python3 -B
"""check_redis_volatile: under volatile-lru, three persistent, authenticated members evict only keys that have a TTL, for
the node's limits, for a map's, and on behalf of a replica. The policy of a map survives a backup.

SPDX-License-Identifier: MPL-2.0
"""
import servers
from wire import Error
from cluster import Failed, check, main, say, wait
from operated import OperatedSite

VALUE = "v" * 4000
JOBS = 100
MIB = 1 << 20


class VolatileSite(OperatedSite):
    def __init__(self, **options):
        super().__init__(**options)
        self.admin_key = self.key

    def begin(self, name, *flags, path=None):
        """One member has less memory, so that it must ask the primaries of its replicas to evict."""
        return super().begin(name, "--set=memory.limit=%d" % (6 * MIB if name == "n3" else 8 * MIB), *flags, path=path)

    def run(self, *words):
        status, text = self.tool("n1", *words)
        check(status == 0, text)
        return text

    def total(self, statistic):
        return sum(self.query(name, "stats")[statistic] for name in self.names)


def expect_policy(client, policy):
    check(client.value("CONFIG", "GET", "maxmemory-policy")[1] == policy, "CONFIG GET reports another policy")
    check(b"maxmemory_policy:%s\r" % policy in client.value("INFO", "memory"), "INFO reports another policy")


def store(client, *command):
    """A member that holds only replicas of the evictable keys rejects a write until their primaries have made room."""
    wait("%s is accepted" % command[0], lambda: not isinstance(client.value(*command), Error), 30)


def fill(client, most):
    """Writes keys without a TTL until one is rejected, and returns their number."""
    for number in range(most):
        reply = client.value("SET", "lasting:%d" % number, VALUE)
        if reply != b"OK":
            check("OOM" in str(reply), "the write fails with %r" % (reply,))
            return number
    raise Failed("the limit does not hold")


def try_node_limit(site, client):
    wait("the policy is agreed", lambda: site.total("evicting_volatile") == 3, 60)
    expect_policy(client, b"volatile-lru")
    site.run("map", "create", "loose", "--mode", "ap")
    site.run("--map", "loose", "put", "key", "value", "--ttl", "1h")
    client.value("RPUSH", "queue", *[VALUE] * JOBS)
    check(site.total("evictable_bytes") == 0, "a list without a TTL counts as evictable")
    client.value("RPUSH", "cached list", *[VALUE] * JOBS)
    client.value("EXPIRE", "cached list", "3600")
    wait("the list's elements count as evictable", lambda: site.total("evictable_bytes") > JOBS * len(VALUE), 30)
    for number in range(1000):
        store(client, "SET", "cached:%d" % number, VALUE * 4, "EX", "3600")
    wait("every member is within its limit", lambda: all(
        stats["used_bytes"] <= stats["capacity_bytes"] for stats in (site.query(name, "stats") for name in site.names)), 60)
    check(client.value("EXISTS", "cached list") == 0, "the oldest key with a TTL is still there")
    stored = fill(client, 24 * MIB // len(VALUE))
    check(stored > 2 * MIB // len(VALUE), "only %d keys have displaced the cache" % stored)
    check(client.value("LLEN", "queue") == JOBS, "jobs were evicted")
    check(site.run("--map", "loose", "get", "key") == "value\n", "an entry of an AP map was evicted")
    check(client.value("DEL", *("lasting:%d" % number for number in range(stored))) == stored, "lasting keys were evicted")
    client.value("FLUSHDB")


def try_map_limit(site, client):
    site.run("map", "set", "default", "policy", "lru")
    wait("the map's policy applies", lambda: client.value("CONFIG", "GET", "maxmemory-policy")[1] == b"allkeys-lru", 30)
    site.run("map", "set", "default", "policy", "volatile-lru", "max_entries", "300", "--yes")
    wait("the map's policy applies", lambda: client.value("CONFIG", "GET", "maxmemory-policy")[1] == b"volatile-lru", 30)
    client.value("RPUSH", "queue", "job")
    for number in range(600):
        store(client, "SET", "cached:%d" % number, "v", "EX", "3600")
    stored = fill(client, 320)
    check(stored > 150, "only %d keys have displaced the cache" % stored)
    check(client.value("DEL", "queue", *("lasting:%d" % number for number in range(stored))) == stored + 1,
          "keys without a TTL were evicted")


def try_backup(site, client):
    client.value("FLUSHDB")
    client.value("SET", "key", "value")
    site.run("backup", site.path("backup"))
    check("without a TTL may be evicted" in site.run("map", "set", "default", "policy", "lru"), "there is no warning")
    site.run("map", "reset", "default")
    client.value("FLUSHDB")
    site.run("restore", site.path("backup"), "--map", "default")
    check("volatile-lru" in site.run("map", "show", "default"), "the restored map has another policy")


def scenario():
    with VolatileSite(sets={"memory.policy": "volatile-lru", "storage.sync": "no"}) as site:
        site.begin_all()
        site.wait_balanced("n1")
        with servers.log_in(site, site.nodes["n1"]) as client:
            for step in try_node_limit, try_map_limit, try_backup:
                step(site, client)
                say(step.__name__)


main("volatile-lru", scenario)
