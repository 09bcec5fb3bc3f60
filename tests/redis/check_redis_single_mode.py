#!/usr/bin/python3 -B
"""check_redis_single_mode: in single mode, every member passes the probes of Redis libraries as one plain server. In the
default mode, a standalone node answers cluster clients, but never sends CROSSSLOT.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import subprocess
from pathlib import Path

import servers
from job_queues import JobSite
from sentinel_mode import info_fields
from servers import check, one_node
from wire import Closed, Wire

SEVERAL_SLOTS = [("MSET left 1 right 2", b"OK"), ("MGET left right", [b"1", b"2"]), ("RENAME left other", b"OK"),
                 ("WATCH other right", b"OK"), ("MULTI", b"OK"), ("INCR other", b"QUEUED"), ("INCR right", b"QUEUED"),
                 ("EXEC", [2, 3]), ("EVAL return(redis.call('DEL',unpack(KEYS))) 2 other right", 2)]


def expect(wire: Wire, lines: list) -> None:
    for command, wanted in lines:
        reply = wire.value(*command.split())
        check(reply == wanted, f"{command}: {reply!r}")


def check_settings() -> None:
    for settings, phrase in ((["gateway.mode=single", "gateway.redirect=always"], "no cluster support"),
                             (["gateway.mode=single", "gateway.sentinel_names=jobs"], "rejects SENTINEL"),
                             (["gateway.version=7.4.x"], "three numbers"), (["gateway.version=7.4.0.1"], "three numbers")):
        done = subprocess.run([os.path.join(servers.BUILD, "zgridd"), "--check-config", *(f"--set={one}" for one in settings)],
                              capture_output=True, text=True, check=False)
        check(done.returncode and phrase in done.stderr, f"{settings}: {done.stderr}")


def check_members() -> None:
    with JobSite({"gateway.mode": "single", "gateway.version": "7.4.0"}, profile="lan") as site:
        site.serve()
        for node in site.living:
            with Wire((node.host, node.client_port), 30 * servers.PATIENCE) as wire:
                wire.value("AUTH", "jobs", site.password)
                for probe in "CLUSTER INFO", "CLUSTER NODES", "CLUSTER SLOTS":
                    check("cluster support disabled" in wire.value(*probe.split()), f"{probe} is answered")
                check("unknown command" in wire.value("SENTINEL", "MASTERS"), "SENTINEL is answered")
                info = info_fields(wire.value("INFO"))
                facts = [info[name] for name in ("redis_mode", "cluster_enabled", "role", "redis_version")]
                check(facts == ["standalone", "0", "master", "7.4.0"], f"INFO says {facts}")
                check({b"standalone", b"7.4.0"} <= set(wire.value("HELLO", 2)[:-1]), "HELLO disagrees with INFO")
                expect(wire, SEVERAL_SLOTS)
        check_silent_reconnect(site)


def check_silent_reconnect(site: JobSite) -> None:
    """When its command meets a closed connection, phpredis 5 reconnects and waits for the reply without asking again."""
    node, *others = site.living
    address = node.host, node.client_port

    def is_isolated() -> bool:
        with contextlib.suppress(Closed, ConnectionError), Wire(address, 30 * servers.PATIENCE) as wire:
            wire.value("AUTH", "jobs", site.password)
            return wire.value("PING") != b"PONG"
        return True

    for other in others:
        other.pause()
    servers.wait("the isolation", is_isolated, 60)
    with Wire(address, 30 * servers.PATIENCE) as silent:
        check(is_isolated(), "the member has regained its quorum")
        for other in others:
            other.resume()
        check(silent.is_closed() == b"", "the silent connection got a reply")


def check_standalone() -> None:
    with one_node(shared=True, **{"log.level": "info"}) as grid:
        grid.up()
        node = grid.living[0]
        for _ in range(2):
            with Wire(grid.addresses[node.name]) as wire:
                check(b"myself,master" in wire.value("CLUSTER", "NODES"), "cluster clients get no topology")
                expect(wire, SEVERAL_SLOTS)
                expect(wire, [("MULTI", b"OK"), ("CLIENT REPLY OFF", "ERR Command not allowed inside a transaction"),
                              ("EXEC", "EXECABORT Transaction discarded because of previous errors.")])
        log = Path(node.log)
        servers.wait("the hint", lambda: "gateway.mode=single" in log.read_text(encoding="utf-8"), 30)
        check(log.read_text(encoding="utf-8").count("gateway.mode=single") == 1, "the hint is repeated")


def scenario() -> None:
    check_settings()
    check_members()
    check_standalone()


servers.cluster.main("single mode", scenario)
