#!/usr/bin/python3 -B
"""check_release_0_5: what was written for or by release 0.5 keeps working: its tools, programs, Python client, dumps, data
directories and backups. A cluster is upgraded member by member under the load of upgrades.py and level_5_workers.py.

SPDX-License-Identifier: MPL-2.0
"""
import functools
import os
import subprocess
import tempfile

from releases import build, run
from deployment import NAMES, Deployment
from level_5_workers import LEVEL_5_WORKERS
from upgrades import Samples, try_release
import level_5_samples
from cluster import BUILD, check, main, wait, zgp

OLD = build("0.5")


class Level5Samples(Samples):
    def __init__(self, deployment):
        super().__init__(deployment)
        with deployment.peer() as peer, deployment.redis(deployment.living[0]) as wire:
            level_5_samples.fill(peer, wire, functools.partial(deployment.tool, deployment.old))

    def verify(self, deployment):
        super().verify(deployment)
        with deployment.peer() as peer, deployment.redis(deployment.living[0]) as wire:
            level_5_samples.verify(peer, wire)


def try_volatile_lru(deployment):
    """n3 is configured with a policy that the old n2 does not know. n2 must see a request for none, and no map may get it."""
    done = subprocess.run([os.path.join(BUILD, "zgrid"), "-s", deployment.endpoints, "--key", deployment.key, "map", "set",
                           "cache", "policy", "volatile-lru"], capture_output=True, timeout=60, check=False)
    check(done.returncode != 0 and b"policy" in done.stderr, "the map has accepted the policy: %r" % done.stderr)
    for name, is_expected in ("n3", True), ("n2", False):
        text = run(BUILD, "zgrid", "-s", deployment.nodes[name].endpoint, "--key", deployment.key, "--json", "status")
        check((b"memory.policy" in text) == is_expected and b"limits.value_max" in text, "%s reports %r" % (name, text))


def try_moves_with_different_limits():
    """The cluster stays at level 5. A primary with a lower limit than the gateway's must not pop what it cannot push."""
    with tempfile.TemporaryDirectory(prefix="zgrid-release-") as scratch, Deployment(OLD, scratch, NAMES) as deployment:
        deployment.launch(OLD, *NAMES)
        tags = zgp.tag_for_each_partition(deployment.newest()["partitions"])
        with deployment.redis(deployment.nodes["n1"]) as wire:
            for tag in tags:
                wire.value("RPUSH", tag + b"source", bytes(20000))
        deployment.relaunch(BUILD, "n1", crash=False)
        deployment.nodes["n3"].leave()
        deployment.launch(BUILD, "n3", flags=["--set=limits.value_max=4096", "--set=memory.policy=volatile-lru"])
        tag = wait("n3 to be a primary", lambda: next((one for one in tags if deployment.primary(one).name == "n3"), None), 60)
        with deployment.redis(deployment.nodes["n1"]) as wire:
            moved = wire.value("LMOVE", tag + b"source", tag + b"target", "LEFT", "LEFT")
            elements = wire.value("LLEN", tag + b"source") + wire.value("LLEN", tag + b"target")
        check(deployment.newest()["level"] == 5 and elements == 1, "LMOVE gives %.80r, and leaves %d" % (moved, elements))
        try_volatile_lru(deployment)


def scenario():
    try_moves_with_different_limits()
    return try_release(OLD, "0.5.0", Level5Samples, LEVEL_5_WORKERS)


main("compatibility with release 0.5", scenario, 400)
