#!/usr/bin/python3 -B
"""check_redis_long_waits: a gateway parks its WAITs for a minute, but its clients do not wait that long for a primary that is
cut off or paused. Their sockets would time out first. check_redis_blocking covers primaries that stop or are killed.

SPDX-License-Identifier: MPL-2.0
"""
from check_redis_blocking import Waiters, connect, statistic
from servers import Grid, cluster, say, wait
import net

PARKED = 40  # Waiters has 32 clients, and 8 of them wait for two keys.


def block(grid, prefix, name="n1"):
    wait("earlier WAITs to end", lambda: statistic(grid, "key_waiters") == 0, 30)
    waiters = Waiters(grid, name, prefix)
    wait("all WAITs to be parked", lambda: statistic(grid, "key_waiters") >= PARKED, 30)
    return waiters


def serve(grid, waiters, what, name="n2"):
    say(what)
    with connect(grid, name) as producer:
        waiters.serve(producer)
    say("all clients were served")


def scenario():
    with net.make() as network, Grid(shared=True, profile="lan", net=network) as grid:
        grid.up(3)
        serve(grid, block(grid, "healthy"), "all members are up")

        waiters = block(grid, "paused")
        grid.nodes["n3"].pause()
        grid.wait_healed(2, among=[grid.nodes["n1"], grid.nodes["n2"]])
        serve(grid, waiters, "a paused primary has been replaced")
        grid.nodes["n3"].resume()
        grid.wait_settled(3)

        #  Both ends of the cut must still reach the coordinator, so that no failover wakes the clients.
        producer = grid.coordinator().name
        gateway, primary = (name for name in grid.nodes if name != producer)
        waiters = block(grid, "cut", gateway)
        network.cut([gateway], [primary])
        serve(grid, waiters, "the gateway cannot reach a primary", producer)
    return "blocked clients were served despite a paused and an unreachable primary"


if __name__ == "__main__":
    net.enter()
    cluster.main("long waits", scenario)
