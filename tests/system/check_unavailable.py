#!/usr/bin/python3 -B
"""check_unavailable: after a crash of all members with storage.sync=second, a replica may be incomplete, so it waits for the
other replica. If that one never returns, every health report must say so, and one command must bring all partitions back.

SPDX-License-Identifier: MPL-2.0
"""
from cluster import check, main, wait
from operated import OperatedSite

KEYS = ["order:%d" % number for number in range(6)]


def reports_outage(site, name, waiting):
    def reported():
        states = {row["partition"]: row["state"] for row in site.query(name, "partitions")}
        return {partition for partition, state in states.items() if state == "unavailable"} == waiting
    wait("%s lists the waiting partitions" % name, reported, 30)
    status, text = site.tool(name, "check")
    check(status == 1 and "%d partitions are unavailable" % len(waiting) in text and "is waiting for n3;" in text
          and "`zgrid recover --all --accept-data-loss`" in text, text)
    health = site.query(name, "status")["health"]
    check(health["lost"] == health["unavailable"] == len(waiting), repr(health))
    check("unavailable  %d partitions" % len(waiting) in site.tool(name, "status")[1], "status hides the outage")
    check("is waiting for n3" in site.tool(name, "safe")[1], "safe does not name the member")
    check(site.tool(name, "ready")[0] == 0, "ready describes more than the member")


def scenario():
    with OperatedSite(sets={"storage.sync": "second"}) as site:
        site.begin_all()
        site.wait_balanced("n1")
        for key in KEYS:
            check(site.tool("n1", "put", key, "paid")[0] == 0, "cannot write " + key)
        waiting = {row["partition"] for row in site.query("n1", "partitions") if "n3" in row["copies"]}
        site.end(*site.names)
        for node in [site.begin("n1"), site.begin("n2")]:
            node.ready()
        for name in "n1", "n2":
            reports_outage(site, name, waiting)

        status, text = site.tool("n2", "recover", "--all")
        check(status == 2 and "--accept-data-loss" in text, text)
        wait("recover accepts all partitions", lambda: site.tool("n2", "recover", "--all", "--accept-data-loss")[0] == 0, 30)
        wait("all partitions answer", lambda: site.query("n1", "status")["health"]["unavailable"] == 0, 30)
        for key in KEYS:
            check(site.tool("n1", "get", key) == (0, "paid\n"), key + " is gone")
        return "%d partitions were reported and recovered" % len(waiting)


main("unavailable partitions", scenario)
