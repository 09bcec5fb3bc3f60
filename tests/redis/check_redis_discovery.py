#!/usr/bin/python3 -B
"""check_redis_discovery: redis-py uses the members as Sentinels, with TLS and a password. It follows a master that is
moved and one that is killed, and gets no answer from a member without a quorum.

SPDX-License-Identifier: MPL-2.0
"""
from typing import Any

import redis.sentinel

import servers
from servers import Wire, check, wait
from secured import SecuredSite

Node = servers.cluster.Node
PATIENCE = 30 * servers.PATIENCE


def address(node: Node) -> tuple[str, int]:
    return node.host, node.client_port


def credentials(site: SecuredSite, user: str, key: str) -> dict[str, Any]:
    with open(key, encoding="ascii") as file:
        secret = dict(line.split() for line in file)["secret"]
    return {"username": user, "password": secret, "ssl": True, "ssl_ca_certs": site.keys + "/tls.crt",
            "socket_timeout": PATIENCE, "decode_responses": True}


def answer(node: Node, login: dict[str, Any]) -> Any:
    with redis.Redis(*address(node), **login) as client:
        found = client.sentinel_get_master_addr_by_name("jobs")
    return found and tuple(found)


def agreed_master(site: SecuredSite, login: dict[str, Any]) -> Node:
    wait("all members name the primary",
         lambda: {answer(node, login) for node in site.living} == {address(site.primary(b"count"))}, 30)
    return site.primary(b"count")


def check_move(site: SecuredSite, login: dict[str, Any]) -> None:
    master = agreed_master(site, login)
    with Wire(address(master), PATIENCE) as wire:
        check("NOAUTH" in repr(wire.value("SENTINEL", "masters")), "no password was needed")
        wire.value("AUTH", "app", login["password"])
        spare = next(node for node in site.living if node.name not in site.newest()["table"][0][3])
        site.tool("move", "0", master.name, spare.name)
        check(wire.is_closed() == b"", "the former master has kept its client")
    site.wait_safe(3)


def check_kill(site: SecuredSite, login: dict[str, Any]) -> None:
    master = agreed_master(site, login)
    other = address(next(node for node in site.living if node is not master))
    with redis.Redis(*other, **login).pubsub() as events:
        events.subscribe("+switch-master")
        check(events.get_message(timeout=PATIENCE)["type"] == "subscribe", "the subscription has failed")
        redis.Redis(*other, **credentials(site, "admin", site.admin_key)).publish("+switch-master", "forged")
        master.kill()
        event = events.get_message(timeout=PATIENCE)["data"]
    expected = "jobs %s %d %s %d" % (*address(master), *address(agreed_master(site, login)))
    check(event == expected, "the event is %r instead of %r" % (event, expected))


def check_standalone() -> None:
    with servers.one_node(shared=True) as grid:
        grid.up()
        check(redis.sentinel.Sentinel([grid.address]).discover_master("mymaster") == grid.address, "wrong standalone address")


def scenario() -> None:
    check_standalone()
    sets = {"node.routers": 2, "cluster.partitions": 1, "gateway.sentinel_names": "jobs"}
    with SecuredSite(sets=sets, profile="lan") as site:
        site.serve()
        login = credentials(site, "app", site.app_key)
        sentinels = redis.sentinel.Sentinel([address(node) for node in site.living], 2, login, **login)
        client = sentinels.master_for("jobs")
        client.set("count", 0)
        for count, change in enumerate((check_move, check_kill), 1):
            change(site, login)
            check(client.incr("count") == count, "a write was lost")
            check(sentinels.slave_for("jobs").get("count") == str(count), "a replica is behind")
        site.living[0].kill()
        wait("the last member names no master", lambda: answer(site.living[0], login) is None, 30)


servers.cluster.main("members as Sentinels", scenario)
