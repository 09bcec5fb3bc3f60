#!/usr/bin/python3 -B
"""check_c_background: the parts of the contract for background work that only the C client's registrant can play. With a secret
in its URL, that client learns the server's key over TLS, and has to learn it again when it changes.

SPDX-License-Identifier: MPL-2.0
"""
import contextlib
import os
import resource
import shutil

from check_client_background import CLIENT_PORT, Player
from cluster import BUILD, check, main, say, zgp

INSTALLED = {"C": [os.path.join(BUILD, "tests", "system", "registrant")]}


def check_large_value(player: Player) -> None:
    """The upload takes longer than the leases."""
    player.start("entry lock job", 3000, "none")
    player.up("entry lock job")
    player.bandwidth(500000)
    player.clients.send("grow 2000000")
    player.clients.answers()
    status = zgp.TIMEOUT
    while status == zgp.TIMEOUT:
        for kind in "entry", "lock", "job":
            player.clients.send("show " + kind)
            answer = player.clients.answers()["C"]
            check(answer[0] == "up", "the %s is %s" % (kind, answer))
        player.clients.send("wait entry 100")
        status = int(player.clients.answers()["C"][0])
    check(status == zgp.OK, "the large value gets the status %d" % status)
    say("renewals pass a large value of a kept entry")


def check_new_server_key(player: Player, stack: contextlib.ExitStack) -> None:
    """The server gets a new key and certificate, but the user's secret stays."""
    lines = (player.root / "app.key").read_text().splitlines()
    secret = next(line.split()[1] for line in lines if line.startswith("secret"))
    trusted = player.root / "tls.crt"
    player.clients.programs["C"].kill()
    url = "zgrids://app:%s@%s:%d/?ca=%s" % (secret, player.node.host, player.proxies[CLIENT_PORT], trusted)
    player.clients.start(stack, INSTALLED, url, player.server.folder)
    player.start("entry table observer", 3000, "none")
    player.up("entry table observer")

    old = player.secrets / "keys"
    player.kill()
    player.credentials("damage")
    player.credentials("replace")
    new = player.secrets / "keys"
    users = [line for keys, name in ((new, "admin "), (old, "app "))
             for line in (keys / "users").read_text().splitlines(True) if line.startswith(name)]
    (new / "users").write_text("".join(users))
    player.serve()
    player.down("entry table observer", "DENIED", "certificate is not trusted")
    trusted.write_text((old / "tls.crt").read_text() + (new / "tls.crt").read_text())
    player.up("entry table observer")
    say("an appended certificate is trusted, and the new key is learned")

    player.kill()
    shutil.move(trusted, player.root / "moved.crt")
    player.credentials("revert")
    player.serve()
    player.current()
    say("both certificates stay trusted without their file")


def check_no_descriptors(player: Player) -> None:
    """The reason must not blame the cluster, which is running."""
    player.start("entry table observer", 3000, "none")
    player.up("entry table observer")
    pid = player.clients.programs["C"].pid
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    player.kill()
    player.serve()
    player.down("entry table observer", "UNAVAILABLE", "out of file descriptors")
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    player.up("entry table observer")
    say("a shortage of descriptors is named, and the work outlasts it")


def scenario() -> None:
    with contextlib.ExitStack() as stack:
        check_no_descriptors(Player(stack, INSTALLED))
    with contextlib.ExitStack() as stack:
        check_large_value(Player(stack, INSTALLED))
    with contextlib.ExitStack() as stack:
        check_new_server_key(Player(stack, INSTALLED), stack)


if __name__ == "__main__":
    main("the C client's background work", scenario, 180)
