#!/usr/bin/python3 -B
"""check_sessions: any number of one-shot clients can write to one key. Their duplicates are never executed, whether or not
they have ended their sessions, and the sessions go away even if the servers keep crashing. SESSIONS sets their number.

SPDX-License-Identifier: MPL-2.0
"""
import os

from cluster import check, main, say, wait, zgp
from secured import SecuredSite
from storage import Site
from wrong_clock import WrongClock

CLIENTS, BATCH = int(os.environ.get("SESSIONS", 70000)), 500
KEY, ERA_SECONDS = b"visits", 600
RETRY = (zgp.TRYAGAIN, zgp.TIMEOUT, zgp.UNAVAILABLE, zgp.MAYBE, zgp.MOVED)


def send(site, requests, direct):
    """Retries until every request has a final reply. Their IDs are the same in every call."""
    def exchange(endpoint):
        with zgp.Peer(site.context, endpoint, 60) as peer:
            peer.send(zgp.body(*([number, *request] for number, request in enumerate(requests, 1))))
            return peer.wait(range(1, len(requests) + 1))

    def attempt():
        node = site.living[0]
        replies = exchange(node.ask(30, "ROUTES").value["endpoints"][0] if direct else node.endpoint)
        if replies[0].status == zgp.MOVED:
            replies = exchange(replies[0].meta["owner"])
        return all(reply.status not in RETRY for reply in replies) and replies
    return wait("final replies", attempt, 90)


def expect(site, requests, status, direct=False):
    replies = send(site, requests, direct)
    wrong = [reply for reply in replies if reply.status != status]
    check(not wrong, "expected %s for %s, but got %s" % (zgp.STATUSES[status], requests[0][0], wrong[:1]))
    return [reply.value for reply in replies]


def visit(site, ends=False):
    """Lets a batch of clients count one visit each. Returns their requests and results."""
    hellos = expect(site, [["HELLO"]] * BATCH, zgp.OK)
    requests = [["INCR", "default", KEY, 1, {"session": hello["session"]}] for hello in hellos]
    #  A router would commit them one by one, because they share a connection and a key but not a session.
    results = expect(site, requests, zgp.OK, direct=not ends)
    if ends:
        check(hellos[0]["bye"] == 1, "HELLO does not offer BYE")
        place = {"partition": zgp.partition_of(KEY, hellos[0]["partitions"])}
        for incomplete in (place, requests[0][4]):
            expect(site, [["BYE", None, None, None, incomplete]], zgp.MALFORMED)
        expect(site, [["BYE", None, None, None, dict(place, **request[4])] for request in requests], zgp.OK)
    return requests, results


def sessions(site):
    return sum(node.ask(30, "STATS").value["sessions"] for node in site.living)


def expire_in_crash_loop(site, clock, restart):
    """No process lives as long as an era."""
    for elapsed in range(3):
        site.end(*site.names)
        clock.set(elapsed * 2 * ERA_SECONDS)
        restart()
        wait("the next era", lambda era=elapsed: expect(site, [["HELLO"]], zgp.OK)[0]["era"] >= era, 30)
        yield elapsed
    wait("the sessions are dropped", lambda: sessions(site) == 0, 30)


def replicated():
    with SecuredSite() as site:
        clock = WrongClock(site.path("clock"), *site.nodes.values())
        site.serve()
        (ended, _), (abandoned, results) = visit(site, ends=True), visit(site)
        for _ in range(CLIENTS // BATCH - 2):
            visit(site)
        say("the replicas hold %d sessions" % sessions(site))

        def send_duplicates():
            expect(site, ended, zgp.SESSION_EXPIRED)
            check(expect(site, abandoned, zgp.OK) == results, "a duplicate got another result")

        partition = zgp.partition_of(KEY, site.partitions)
        _, _, primary, holders, *_ = site.newest()["table"][partition]
        site.tool("move", str(partition), primary, next(name for name in site.names if name not in holders))
        site.wait_settled(3)
        send_duplicates()
        site.primary(KEY).kill()
        send_duplicates()
        site.begin_all()
        for era in expire_in_crash_loop(site, clock, site.begin_all):
            if era < 2:
                send_duplicates()
        expect(site, abandoned, zgp.SESSION_EXPIRED)
        check(max(visit(site)[1]) == CLIENTS + BATCH, "the count is wrong")


def standalone(sync):
    with Site(1, sets={"storage.sync": sync, "node.peer": ""}) as site:
        clock = WrongClock(site.path("clock"), *site.nodes.values())

        def start():
            site.nodes["n1"].start("--data-dir", site.path("n1")).ready()

        start()
        ended, _ = visit(site, ends=True)
        site.nodes["n1"].leave()  # Syncs under every policy
        start()
        check(sessions(site) == BATCH, "the sessions were not loaded")
        for _ in expire_in_crash_loop(site, clock, start):
            expect(site, ended, zgp.SESSION_EXPIRED)
        check(max(visit(site)[1]) == 2 * BATCH, "the count is wrong")


def scenario():
    for sync in ("always", "second", "no"):
        standalone(sync)
    replicated()


main("sessions", scenario, 480)
