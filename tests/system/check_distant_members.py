#!/usr/bin/python3 -B
"""check_distant_members: with 100 ms between its members, a cluster forms, serves every kind of write, delivers messages,
survives a crash and takes the member back. Distance alone is not reported as a problem.

SPDX-License-Identifier: MPL-2.0
"""
import os
import time

from cluster import check, main, say, wait
from distant import CHANNELS, DistantSite
from every_write import EveryWrite
from progress_clients import plain

ROUND_TRIP = 0.1


def takes_at_least(round_trips, what, action):
    """A lower bound holds on a machine of any speed."""
    began = time.monotonic()
    result = action()
    found = (time.monotonic() - began) / ROUND_TRIP
    say("%s took %.1f round trips" % (what, found))
    check(found >= round_trips, "%s has bypassed the delay" % what)
    return result


def check_delays(site, writes):
    primary = site.names.index(site.primary(b"key").name)
    with writes.connect(primary) as near, writes.connect(primary + 1) as far:
        check(takes_at_least(1, "a replicated write", lambda: near.value("SET", "key", 1)) == b"OK", "SET has failed")
        check(takes_at_least(2, "a forwarded write", lambda: far.value("INCR", "key")) == 2, "INCR has failed")
        with open(site.admin_key, encoding="ascii") as file:
            admin = dict(line.split() for line in file)
        for wire in near, far:
            wire.value("AUTH", admin["user"], admin["secret"])
        far.value("SUBSCRIBE", "news")
        wait("the subscription is known", lambda: near.value("PUBSUB", "NUMSUB", "news")[1], 30)
        message = takes_at_least(0.5, "a message", lambda: (near.value("PUBLISH", "news", "hello"), plain(far.reply()))[1])
        check(message == [b"message", b"news", b"hello"], "the subscriber got %r" % message)


def check_slow_link(site, writes):
    """A value that takes many resend intervals to arrive must cross the link only once."""
    value = os.urandom(1 << 20)
    first_port, _ = CHANNELS["node.storage_peer"]
    with writes.connect(site.names.index(site.primary(b"large").name)) as wire:
        site.net.traffic.clear()
        site.net.bandwidth = 2.5e6
        check(wire.value("SET", "large", value) == b"OK", "SET has failed")
        check(wire.value("DEL", "large") == 1, "DEL has failed")
        site.net.bandwidth = None
    copies = sum(site.net.traffic[first_port + actor] for actor in range(site.actors)) / len(value)
    check(1 <= copies < 1.5, "the value was sent %.1f times" % copies)


def scenario():
    with DistantSite(ROUND_TRIP, sets={"cluster.partitions": 6}) as site:
        site.serve()
        with EveryWrite(site) as writes:
            writes.write(2)
            check_delays(site, writes)
            check_slow_link(site, writes)
            site.tool("check")
            with writes.running(pause=0.5):
                victim = site.coordinator()
                victim.kill()
                writes.await_progress()
                say("the cluster serves without %s" % victim.name)
                site.begin(victim.name).ready()
                site.wait_settled(3)
                say("%s is back" % victim.name)
            writes.verify()


main("members that are far apart", scenario)
