#!/usr/bin/python3 -B
"""check_redis_wrong_clock: one member's wrong wall clock moves no TTL, lease or delay, whether it is wrong at a start, before a
stop or in between, and `zgrid check` names that member.

SPDX-License-Identifier: MPL-2.0
"""
import os
import subprocess
import time

import servers
from cluster import BUILD, check, main, say, wait, zgp
from secured import SecuredSite
from wrong_clock import HOUR, WrongClock

TAGS = range(16)  # Enough keys for every member to be the primary of some
SLACK = 5  # Seconds
RELOADED = "reloading the data directory"


class Data:
    """Keys, jobs and locks that all last for an hour. Every request goes through the member with the wrong clock."""

    def __init__(self, site):
        self.site, self.node = site, site.nodes["n3"]
        self.deadlines = {}  # The earliest and latest true time at which each (map, key) expires

    def native(self):
        return zgp.Peer(self.site.context, self.node.endpoint, 30)

    def redis(self):
        return servers.log_in(self.site, self.node)

    def fill(self):
        with self.native() as peer, self.redis() as client:
            for tag in TAGS:
                for name in ("default", "loose"):
                    begin = time.time()
                    ask(peer, "PUT", name, b"session%d" % tag, b"x", {"ex": HOUR})
                    self.deadlines[name, b"session%d" % tag] = begin + HOUR, time.time() + HOUR
                client.value("RPUSH", b"jobs%d" % tag, "leased")
                ask(peer, "TAKE", "default", b"jobs%d" % tag, None, {"ex": HOUR})
                ask(peer, "UPDATE", "default", b"jobs%d" % tag, ["RPUSH", "delayed"], {"queue": True, "delay": HOUR * 1000})
                ask(peer, "LOCK", "default", b"lock%d" % tag, None, {"ex": HOUR})

    def use_absolute_times(self):
        begin = time.time()
        deadline = int(begin) + HOUR
        with self.redis() as client:
            times = [client.value("TIME")[0]]
            for tag in TAGS:
                plain, first, second, stream = (b"%s%d" % (name, tag) for name in (b"plain", b"first", b"second", b"stream"))
                client.value("SET", plain, "x", "EXAT", deadline)
                times.append(client.value(
                    "EVAL", "redis.call('SET', KEYS[1], 'x', 'EXAT', ARGV[1]) redis.call('SET', KEYS[2], 'x') "
                    "redis.call('EXPIREAT', KEYS[2], ARGV[1]) return redis.call('TIME')[1]", 2, first, second, deadline))
                times.append(int(client.value("XADD", stream, "*", "f", "v").split(b"-")[0]) // 1000)
                check(abs(client.value("EXPIRETIME", plain) - deadline) <= SLACK, "EXPIRETIME follows the wrong clock")
                self.deadlines.update({("default", key): (deadline, deadline) for key in (plain, first, second)})
            check(all(begin - SLACK <= int(seen) <= time.time() + SLACK for seen in times), "wrong times: %r" % times)

    def check_ttls(self, when):
        with self.native() as peer:
            for (name, key), (earliest, latest) in self.deadlines.items():
                begin = time.time()
                left = ask(peer, "TTL", name, key) / 1000
                check(earliest - time.time() - SLACK <= left <= latest - begin + SLACK,
                      "%s: %s %r has %.0f s left instead of %.0f" % (when, name, key, left, latest - begin))
        say(when)

    def check_all(self, when):
        self.check_ttls(when)
        with self.native() as peer:
            for tag in TAGS:
                jobs = ask(peer, "JOBS", "default", b"jobs%d" % tag)
                check((jobs["ready"], jobs["leased"], jobs["delayed"]) == (0, 1, 1), "%s: the jobs are %r" % (when, jobs))
                reply = peer.ask("LOCK", "default", b"lock%d" % tag, None, {"ex": HOUR, "wait": 0})
                check(reply.status == zgp.LOCKED, "%s: LOCK returns %r" % (when, reply))


def ask(peer, *request):
    reply = peer.ask(*request)
    check(reply.status == zgp.OK, "%r returns %r" % (request, reply))
    return reply.value


def run_tool(site, clock, *words):
    return subprocess.run([*clock.words, os.path.join(BUILD, "zgrid"), "-s", site.endpoints, "--key", site.admin_key, *words],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def wait_for_finding(site, clock, direction):
    def is_named():
        lines = [line for line in run_tool(site, clock, "check").stdout.splitlines() if "the clock of member" in line]
        return lines and all("member n3 " in line and direction in line for line in lines)
    wait("check reports that the clock of n3 is " + direction, is_named, 30)


def restart(site, clock, error, *names):
    site.end(*names)
    clock.set(error)
    site.serve()


def back_up_and_restore(site, clock):
    """The tool runs on the machine with the wrong clock."""
    for error, words in ((-2 * HOUR, ("backup", site.path("backup"))),
                         (2 * HOUR, ("--map", "loose", "destroy", "--yes")),
                         (2 * HOUR, ("restore", site.path("backup"), "--map", "loose"))):
        clock.set(error)
        done = run_tool(site, clock, *words)
        check(done.returncode == 0, "%s: %s" % (words[0], done.stdout))


def scenario():
    with SecuredSite(sets={"cluster.lease": 2000, "cluster.detection": 3000, "cluster.slow_wait": 0}) as site:
        clock, data = WrongClock(site.path("clock"), site.nodes["n3"]), Data(site)
        site.serve()
        site.admin("map", "loose", "mode", "ap")
        site.wait_settled(3)
        data.fill()

        restart(site, clock, 2 * HOUR, "n3")
        wait_for_finding(site, clock, "ahead")
        check(RELOADED in site.said("n3"), "the member does not log its wrong clock")
        data.use_absolute_times()
        data.check_all("one member has started with a clock that is ahead")

        clock.set(-2 * HOUR)
        wait_for_finding(site, clock, "behind")
        data.use_absolute_times()
        data.check_all("its clock was set back while it ran")

        site.end(*site.names)
        clock.set(48 * HOUR)
        site.begin("n3")
        wait("the member has loaded its data", lambda: "waiting for voters" in site.said("n3"), 60)
        restart(site, clock, 0, "n3")
        data.check_all("it has started once without a quorum, and then with the right time")

        restart(site, clock, 2 * HOUR, *site.names)
        data.check_all("all members have restarted, one with a clock that is ahead")

        back_up_and_restore(site, clock)
        data.check_ttls("a map was backed up and restored")


main("one wrong clock", scenario)
