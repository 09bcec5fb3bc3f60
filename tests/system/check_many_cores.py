#!/usr/bin/python3 -B
"""check_many_cores: members with 64, 4 and 1 cores size themselves accordingly, and serve every kind of write together. After
a crash of all members, each data directory opens on a machine of another size, and nothing is lost.

SPDX-License-Identifier: MPL-2.0
"""
import json

from cluster import check, main, say
from every_write import EveryWrite
from many_cores import DEFAULT_THREADS, with_cores
from secured import SecuredSite

ACTORS = {1: 1, 4: 4, 64: 16}


def serve_with(site, *cores):
    for node, count in zip(site.nodes.values(), cores):
        node.where = with_cores(count, files=4096)
    site.serve()
    endpoints = json.loads(site.tool("--json", "routes"))["endpoints"]
    actors = tuple(sum("//%s:" % node.host in endpoint for endpoint in endpoints) for node in site.nodes.values())
    check(actors == tuple(map(ACTORS.get, cores)), "members with %r cores have %r storage actors" % (cores, actors))
    say("the members have %r cores" % (cores,))


def scenario():
    with SecuredSite(sets={**DEFAULT_THREADS, "cluster.partitions": 64}) as site:
        serve_with(site, 64, 4, 1)
        with EveryWrite(site) as writes:
            writes.write(2)
            site.tool("check")
            with writes.running():
                writes.await_progress()
                site.end(*site.names)
                serve_with(site, 4, 1, 64)
            writes.verify()


main("members with many cores", scenario)
